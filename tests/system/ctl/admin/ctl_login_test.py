"""holdfastctl login and logout: what is stored, how it is renewed, and who gets it."""

import contextlib
import os
import pty
import signal
import subprocess
import termios
import threading
import time

import pytest

from credentials import Authority
from ctl import Ctl, next_line
from issuers import AUDIENCE, Issuer, Key
from nodes import PATIENCE, free_port, is_asleep, read_text, wait_until
from sign_on import Company, DeviceIssuer


@pytest.fixture
def company(nodes):
    with DeviceIssuer() as issuer:
        yield Company(nodes, issuer)


@contextlib.contextmanager
def pretender(cluster, **how):
    """Answers like a node of `cluster`, which a test may change. `tokens()` are those that it has got."""
    with Issuer(**how) as node:
        node.cluster, node.answer = cluster, {"issuers": [], "token": "stored", "incarnation": "1", "node": "p", "members": []}
        node.tokens = lambda: {headers["Authorization"] for _, headers in node.requests if "Authorization" in headers}

        def reply(asked):
            asked.rfile.read(int(asked.headers.get("Content-Length", 0)))
            asked.reply(node.answer | {"cluster": node.cluster}, **{"Holdfast-Revision": 1, "Holdfast-Cluster": node.cluster})

        node.routes = dict.fromkeys(("/v1/sign-in", "/v1/whoami", "/v1/status", "/v3/auth/authenticate"), reply)
        yield node


@contextlib.contextmanager
def late_answer(company):
    """The issuer answers a renewal only after the block. Its refresh token works only once, so that answer must be stored."""
    issuer, gate, before = company.issuer, threading.Event(), company.stored()[0]
    issuer.routes["/token"] = lambda asked: gate.wait(3 * PATIENCE) and issuer.give_tokens(asked)
    issuer.requests.clear()
    try:
        yield lambda: wait_until(lambda: "/token" in dict(issuer.requests), "the renewal")
    finally:
        gate.set()
    wait_until(lambda: company.stored()[0]["token"] != before["token"], "the new token")
    assert issuer.refresh_tokens == {company.stored()[0]["refresh_token"]}


def start_job(ctl, then="true"):
    lock = ctl.start(f"lock job --ttl 10m --grace 1s -- sh -c 'echo held; read line; {then}'")
    assert next_line(lock) == "held"
    return lock


def test_a_person_logs_in_works_and_logs_out(company):
    ctl, issuer = company.user, company.issuer
    assert "--token-file" in ctl("put k v", 7).err
    assert not company.file.parent.exists()
    issuer.polls, issuer.code["user_code"] = ["authorization_pending"], "WDJB\x1b[2J"
    ran = ctl("login", HOLDFAST_TOKEN=company.root.token)
    assert f"open {issuer.url}/verify and enter the code WDJB\\x1b[2J\n" in ran.err
    assert "HOLDFAST_TOKEN" in ran.err
    assert ran.out.split()[:6] == ["principal", "operators", "person", "corp\\ann", "credential", "jwt"]
    poll = {"client_id": AUDIENCE, "grant_type": "urn:ietf:params:oauth:grant-type:device_code", "device_code": "a&b=c"}
    assert issuer.forms == [{"client_id": AUDIENCE, "scope": "openid groups"}, poll, poll]
    assert not any("Authorization" in headers for _, headers in issuer.requests)
    assert [path.stat().st_mode & 0o777 for path in (company.file, company.file.parent)] == [0o600, 0o700]

    ctl("put k v")
    assert ctl.json("whoami", HOLDFAST_TOKEN=company.root.token)["name"] == "root"
    ctl("get k", 7, XDG_STATE_HOME=f"{ctl.directory}/elsewhere")
    for path, mode in (company.file, 0o640), (company.file.parent, 0o750):
        path.chmod(mode)
        assert f"chmod go= {path}\n" in ctl("get k", 1).err
        path.chmod(mode & 0o700)
    assert ctl("get k").out == "v"
    assert ctl("logout").out == "logged out\n"
    assert not os.listdir(company.file.parent)
    ctl("get k", 7)
    assert "not logged in" in ctl("logout").out


def test_a_login_that_fails_stores_nothing(company):
    ctl, issuer = company.user, company.issuer
    assert "these issuers: corp" in ctl("login other", 3).err
    issuer.polls = ["access_denied", "expired_token"]
    assert "denied: the issuer says access_denied: no\\x1b[2J" in ctl("login corp", 7).err
    assert "the code has expired" in ctl("login", 1).err
    issuer.person = {"groups": ["guests"]}
    refusal = ctl("login", 7).err
    assert "nothing was stored" in refusal and '"groups":["guests"]' in refusal
    # After slow_down, the next poll would come too late for this code.
    issuer.polls, issuer.code["expires_in"], issuer.person = ["slow_down"], 6, {}
    assert "the code has expired" in ctl("login", 1).err
    issuer.code["verification_uri"] = "file:///etc/passwd"
    assert "HTTPS verification_uri" in ctl("login", 1).err
    issuer.routes["/device"] = lambda asked: issuer.take_form(asked) and asked.reply({}, 307, Location=f"{issuer.url}/moved")
    assert "HTTP 307" in ctl("login", 1).err
    assert "/moved" not in dict(issuer.requests)
    issuer.routes["/device"] = lambda asked: issuer.take_form(asked) and asked.reply(b" " * (2 << 20))
    assert "more than" in ctl("login", 1).err
    issuer.routes["/device"] = issuer.hang
    assert "timed out" in ctl("login --timeout 1s", 1).err
    assert not company.file.exists()


def test_an_issuer_in_plain_text_must_be_on_loopback(nodes):
    with pretender("1" * 16) as node:
        url = node.url.replace("http", "ftp")
        node.answer["issuers"] = [{"name": "corp", "token_endpoint": url, "device_authorization_endpoint": url}]
        assert "neither HTTPS nor on loopback" in Ctl(nodes)(f"login -e {node.url}", 1).err
    with DeviceIssuer() as issuer, pretender("1" * 16) as node:
        node.answer["issuers"] = [{"name": "corp", "client_id": AUDIENCE} | issuer.discovery]
        issuer.code["verification_uri"] = "http://127.0.0.1@issuer.invalid/"
        assert "HTTPS verification_uri" in Ctl(nodes)(f"login -e {node.url}", 1).err


def test_a_failed_login_shows_no_secret_of_the_proxy_or_the_url(nodes):
    with DeviceIssuer() as issuer, pretender("1" * 16) as node:
        # The first is no loopback URL for holdfastctl, so it goes to the proxy. It would not leave this machine either.
        for url, problem in (("https://0.0.0.0:1/", "percent-encode"), (f"{issuer.url}/absent", "HTTP 404"),
                             ("ftp://127.0.0.1/", "neither")):
            secret = url.replace("://", "://svc:SECRET@") + "?key=SECRET"
            node.answer["issuers"] = [{"name": "corp", "token_endpoint": secret, "device_authorization_endpoint": secret}]
            said = Ctl(nodes)(f"login -e {node.url}", 1, https_proxy="http://svc:SECRET/SECRET@127.0.0.1:1", no_proxy="", NO_PROXY="").err
            assert problem in said and f"{url}?..." in said and "SECRET" not in said


def test_login_passes_over_a_node_that_has_not_reached_the_issuer(nodes):
    with DeviceIssuer() as issuer, pretender("1" * 16) as cut_off, pretender("1" * 16) as node:
        cut_off.answer["issuers"] = node.answer["issuers"] = [{"name": "corp", "client_id": AUDIENCE}]
        line = f"login -e {cut_off.url},{node.url}"
        assert "has not told the node its endpoints" in Ctl(nodes)(line, 1).err
        node.answer["issuers"] = [{"name": "corp", "client_id": AUDIENCE} | issuer.discovery]
        Ctl(nodes)(line)
        assert node.tokens()


def test_commands_share_one_renewal(company):
    ctl, issuer = company.user, company.issuer
    ctl("login")
    company.make_renewal_due()
    commands = []

    def answer_late(asked):
        """The first renewal stays open until all commands have read the file."""
        wait_until(lambda: len(commands) == 4 and all(is_asleep(command.pid) for command in commands), "the commands to wait")
        issuer.give_tokens(asked)

    issuer.routes["/token"] = answer_late
    commands += [ctl.start("whoami") for _ in range(4)]
    for process in commands:
        assert ctl.finish(process).err == ""
    assert issuer.renewals() == 1
    assert issuer.refresh_tokens == {company.stored()[0]["refresh_token"]}


def test_a_silent_issuer_holds_up_no_command_while_the_token_is_valid(company):
    ctl = company.user
    ctl("login")
    company.make_renewal_due(int(time.time() * 1000))
    with late_answer(company):
        lock = ctl.start("lock job --timeout 10m -- sh -c 'echo held; read line'")
        assert next_line(lock) == "held"
        assert ctl.finish(lock, stdin=b"\n").err == ""


@pytest.mark.parametrize("is_valid", [True, False])
def test_a_renewal_outlasts_a_short_timeout(company, is_valid):
    company.user("login")
    company.make_renewal_due(int(time.time() * 1000) if is_valid else 1)
    with late_answer(company) as await_request:
        company.user.start("whoami --timeout 500ms").communicate(timeout=PATIENCE)
        await_request()
        time.sleep(1)


def test_a_renewal_does_not_keep_the_sign_ins_locked_for_a_long_timeout(company):
    ctl, issuer = company.user, company.issuer
    ctl("login")
    company.make_renewal_due(int(time.time() * 1000))
    issuer.routes["/token"] = issuer.hang
    issuer.requests.clear()
    ctl("whoami --timeout 10m")
    wait_until(lambda: "/token" in dict(issuer.requests), "the renewal")
    assert ctl("logout --timeout 15s").out == "logged out\n"


def test_a_renewal_survives_sigterm(company):
    company.user("login")
    company.make_renewal_due(int(time.time() * 1000))
    with late_answer(company) as await_request:
        watch = company.user.start("watch k")
        await_request()
        os.kill(int(read_text(f"/proc/{watch.pid}/task/{watch.pid}/children")), signal.SIGTERM)
        watch.kill()
        watch.communicate()


def test_a_command_in_a_job_leaves_no_renewal_behind(company):
    ctl, issuer = company.user, company.issuer
    ctl("login")
    lock = start_job(ctl, "holdfastctl put k v")
    company.make_renewal_due(int(time.time() * 1000))
    issuer.routes["/token"] = issuer.hang
    assert ctl.finish(lock, stdin=b"\n").err == ""

    issuer.routes["/token"] = issuer.give_tokens
    lock = start_job(ctl, "holdfastctl put k v")
    wait_until(lambda: issuer.refresh_tokens == {company.stored()[0]["refresh_token"]} and issuer.renewals() == 1, "its own renewal")
    company.make_renewal_due()
    assert ctl.finish(lock, stdin=b"\n").err == ""
    assert issuer.renewals() == 2


@pytest.mark.parametrize("is_due", [True, False])
def test_a_running_command_that_cannot_renew_follows_a_new_login(company, is_due):
    ctl, issuer = company.user, company.issuer
    issuer.renews = is_due
    ctl("login")
    old = company.stored()[0]["token"]
    issuer.refresh_tokens.clear()
    if is_due:
        company.make_renewal_due()
    lock = start_job(ctl)
    assert "refresh_token" not in company.stored()[0]
    issuer.person = {"sub": "bob"}
    ctl("login")
    company.root("PUT /v1/issuers/corp", issuer.definition(({"sub": "bob"}, "operators"), client_id=AUDIENCE))
    wait_until(lambda: not company.root("POST /v1/whois", {"token": old})["accepted"], "the refusal")
    assert "cannot revoke" not in ctl.finish(lock, stdin=b"\n").err


def test_a_refused_sign_in_is_renewed_once_and_then_ends(company):
    ctl, issuer = company.user, company.issuer
    ctl("login")
    for count, command in enumerate(("put k v", "status"), 1):
        issuer.keys = [Key()]
        issuer.register(company.root, {"groups": "ops"}, "operators", status=200)
        wait_until(lambda: not company.root("POST /v1/whois", {"token": company.stored()[0]["token"]})["accepted"], "the withdrawal")
        ctl(command)
        assert issuer.renewals() == count

    company.make_renewal_due()
    issuer.routes["/token"] = lambda asked: issuer.take_form(asked) and asked.reply({}, 503)
    assert "cannot renew your sign-in" in ctl("get k").err
    issuer.routes["/token"] = issuer.give_tokens
    assert ctl("get k").err == ""

    company.root("DELETE /v1/issuers/corp")
    before = issuer.renewals()
    assert "log in again" in ctl("get k", 7).err
    assert issuer.renewals() == before + 1
    issuer.refresh_tokens.clear()
    assert "your sign-in has ended; log in again" in ctl("status", 7).err
    assert "refresh_token" not in company.stored()[0]


def test_a_watch_and_a_lock_outlast_their_tokens(company):
    ctl, issuer = company.user, company.issuer
    issuer.lifetime = 3
    ctl("login")
    watch, lock = ctl.start("watch k --since 1 -n 1"), ctl.start("lock job --ttl 6s -- sh -c 'echo held; read line'")
    assert next_line(lock) == "held"
    token = company.stored()[0]["token"]
    wait_until(lambda: not company.root("POST /v1/whois", {"token": token})["accepted"] and issuer.renewals() >= 2, "two renewals")
    company.root("PUT /v1/kv/k", "later", 201)
    assert "later" in ctl.finish(watch).out
    ctl.finish(lock, stdin=b"\n")


def test_the_issuers_ca_is_remembered(nodes):
    authority = Authority(nodes)
    with DeviceIssuer(certificate=[authority.issue("127.0.0.1")]) as issuer:
        company = Company(nodes, issuer, ca=read_text(authority.path))
        assert "--issuer-ca" in company.user("login", 1).err
        company.user(f"login --issuer-ca {company.save('ca', read_text(authority.path))}")
        os.remove(f"{nodes.directory}/ca")
        company.make_renewal_due()
        assert company.user("whoami").err == ""
        assert issuer.renewals() == 1


def test_a_password_is_neither_shown_nor_stored(company):
    ctl = company.user
    company.add("cat", password="open sesame")
    assert "authentication failed" in ctl("login --user cat --password-file -", 7, b"wrong\n").err
    assert "--password-file" in ctl("login --user cat", 2).err
    assert "sesame" not in ctl("login --user cat:sesame", 2).err
    assert not company.file.exists()
    assert "line 1 is not UTF-8" in ctl("login --user cat --password-file -", 2, "open sesame\r\n".encode("utf-16")).err
    assert ctl.json("login --user cat --password-file -", stdin="open sesame\r\n".encode("utf-8-sig"))["name"] == "cat"
    ctl("logout")

    master, slave = pty.openpty()
    with open(master, "wb", 0) as keyboard, open(slave, "rb") as terminal:
        for status in -signal.SIGTERM, 0:
            words, pipe = ["holdfastctl", "login", "--user", "cat"], subprocess.PIPE
            process = subprocess.Popen(words, 0, None, terminal, pipe, pipe, env=ctl.env)
            wait_until(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, "the end of the echo")
            if status:
                process.terminate()
            else:
                keyboard.write(b"open sesame\n")
            ctl.finish(process, status, None)
            assert termios.tcgetattr(terminal)[3] & termios.ECHO
    ctl("put k v")
    assert "sesame" not in company.file.read_text()
    company.root("DELETE /v1/logins")
    assert "log in again" in ctl("get k", 7).err


def log_in(ctl, options):
    ctl(f"login --user cat --password-file - {options}", stdin=b"any\n")


def test_only_the_endpoints_of_the_login_get_it(nodes):
    ctl = Ctl(nodes)
    with pretender("1" * 16) as ours, pretender("1" * 16) as other:
        log_in(ctl, f"-e {ours.url}")
        for endpoints in other.url, f"{other.url},{ours.url}":
            ctl(f"whoami -e {endpoints}")
        assert not other.tokens()
        other.answer["token"] = "second"
        log_in(ctl, f"-e {other.url}")
        ctl(f"logout -e {other.url}")
        ours.requests.clear()
        ctl(f"whoami -e {ours.url}")
        assert (ours.tokens(), other.tokens()) == ({"Bearer stored"}, {"Bearer second"})


def test_another_cluster_at_the_same_address_does_not_get_it(nodes):
    ctl = Ctl(nodes)
    with pretender("1" * 16) as node, pretender("1" * 16) as member:
        log_in(ctl, f"-e {node.url}")
        node.requests.clear()
        node.cluster, node.answer["members"] = "2" * 16, [{"id": "m", "http": member.url}]
        ctl(f"whoami -e {node.url}")
        ctl(f"status -e {node.url}", 9)
        assert member.requests
        assert not node.tokens() | member.tokens()
        node.cluster = "1" * 16
        ctl(f"status -e {node.url}", 9)
        assert node.tokens() == member.tokens() == {"Bearer stored"}


def test_a_node_under_another_ca_does_not_get_it(nodes):
    ctl, ours, other = Ctl(nodes), Authority(nodes), Authority(nodes)
    with pretender("1" * 16, certificate=[ours.issue("127.0.0.1")]) as node:
        log_in(ctl, f"-e {node.url} --tls-ca {ours.path}")
        node.requests.clear()
        both = f"{nodes.directory}/both.pem"
        with open(both, "w", encoding="utf-8") as file:
            file.write(read_text(ours.path) + read_text(other.path))
        ctl(f"whoami -e {node.url} --tls-ca {both}")
        assert not node.tokens()
        ctl(f"whoami -e {node.url} --tls-ca {ours.path}")
        assert node.tokens() == {"Bearer stored"}


def test_it_serves_all_members_and_survives_a_node(nodes):
    with DeviceIssuer() as issuer:
        company = Company(nodes, issuer, 3)
        ctl = company.user
        ctl("login")
        ctl(f"status -e {company.node.http}")
        company.node.stop()
        ctl("put k v")
        assert "not made for all these endpoints" in ctl(f"get k -e {company.cluster[1].http},127.0.0.1:{free_port()}", 7).err
