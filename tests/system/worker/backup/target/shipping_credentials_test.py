"""Where the keys for S3 come from, and what a node does without them."""

import collections
import datetime
import http.server
import json
import os
import pathlib
import shutil
import threading
import time
import urllib.parse

import pytest

from ctl import Ctl, ready
from nodes import BUILD, is_alive, wait_until
from offline import offline
from s3_mock import BUCKET, KEY_ID, REGION, S3, SECRET
from shipping import Target, private_file, put, ship, wait_shipped
from under_load import metric_of

URL = f"s3://{BUCKET}/prod"
ROLE, WEB_TOKEN = "arn:aws:iam::123456789012:role/backup", "eyJ+web/identity.token="
KEYS = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_REGION": REGION}
NO_KEYS = {"aws_access_key_id": "", "aws_secret_access_key": "", "aws_session_token": ""}
WAITS = "the continuous backup waits for its keys.*"


def keys_of(s3, seconds=None):
    keys = {"AccessKeyId": KEY_ID, "SecretAccessKey": SECRET, "SessionToken": s3.token}
    if seconds:
        keys["Expiration"] = datetime.datetime.fromtimestamp(time.time() + seconds, datetime.timezone.utc).isoformat()
    return keys


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
        self.server.calls.append(form or self.path)
        status, text = self.server.faults.popleft() if self.server.faults else self.server.judge(form)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = do_PUT = do_CONNECT = answer


class STS(http.server.ThreadingHTTPServer):
    """Gives the present keys of a mock of S3 for the web identity `token`, and refuses all else. `calls` has every request."""

    def __init__(self, s3=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.s3, self.token, self.seconds, self.calls, self.faults = s3, WEB_TOKEN, 3600, [], collections.deque()
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def judge(self, form):
        wanted = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE, "WebIdentityToken": self.token}
        if not self.s3 or not wanted.items() <= form.items() or not form.get("RoleSessionName"):
            error = f"<Code>InvalidIdentityToken</Code><Message>we do not know '{form.get('WebIdentityToken')}'</Message>"
            return 400, f"<ErrorResponse><Error>{error}</Error></ErrorResponse>"
        keys = "".join(f"<{name}>{value}</{name}>" for name, value in keys_of(self.s3, self.seconds).items())
        result = f"<AssumeRoleWithWebIdentityResult><Credentials>{keys}</Credentials></AssumeRoleWithWebIdentityResult>"
        return 200, f"<AssumeRoleWithWebIdentityResponse xmlns='sts'>{result}</AssumeRoleWithWebIdentityResponse>"

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@pytest.fixture(autouse=True)
def elsewhere(nodes, monkeypatch):
    """The server of the variables, and the proxy for Amazon. It must get no request."""
    with STS() as server:
        for name in [name for name in os.environ if name.upper().startswith(("AWS_", "S3_", "NO_PROXY"))]:
            monkeypatch.delenv(name)
        environment = nodes.environment
        monkeypatch.setattr(nodes, "environment", lambda: environment() | {"https_proxy": server.endpoint})
        yield server
        assert server.calls == []


@pytest.fixture
def s3():
    with S3() as server:
        server.token = "first/token+="
        yield server


@pytest.fixture
def sts(s3):
    with STS(s3) as server:
        yield server


def replace(path, text, mode=0o600):
    private_file(path.with_name("new"), text).chmod(mode)
    return path.with_name("new").rename(path)


def wait_failing(node, value):
    wait_until(lambda: metric_of(node, "backup_credentials_failing") == value)


def findings_of(ctl):
    return [finding["code"] for finding in ctl.json("doctor --read-only")["findings"]]


def test_a_node_serves_without_its_file_and_ships_once_that_comes(nodes, s3, elsewhere, monkeypatch):
    for name, value in (KEYS | {"AWS_ENDPOINT_URL": elsewhere.endpoint}).items():
        monkeypatch.setenv(name, value)
    target = Target(nodes, URL, s3.credentials())
    target.keys["credentials"].unlink()
    ctl, node = ready(nodes, **target.options, supervisor_certificate_poll="never")
    put(node, "a"), node.wait_log(WAITS + "No such file"), wait_failing(node, 1)
    assert "continuous_backup_credentials" in findings_of(ctl)
    replace(target.keys["credentials"], s3.credentials())
    assert wait_shipped(node) == target.point()
    assert "continuous_backup_credentials" not in findings_of(ctl)


def test_no_bad_file_stops_a_reload_and_the_check_still_reports_each(nodes, s3):
    target, conf = Target(nodes, URL, s3.credentials()), pathlib.Path(nodes.directory, "holdfast.conf")
    path, good = target.keys["credentials"], s3.credentials()
    path.write_text(""), conf.touch()
    node = nodes.node(**target.options, config=conf).start()
    for keep, (spoil, status, cause) in enumerate([
        (lambda: replace(path, ""), 78, "there is no aws_access_key_id"),
        (lambda: replace(path, good[: good.index("_access_key =")]), 78, "line 3 is not NAME = VALUE"),
        (lambda: replace(path, good + "\0"), 78, "is not a text file"),
        (lambda: replace(path, good + "#" * 100000), 78, "is too large"),
        (lambda: replace(path, good, 0o666), 77, "other users have access"),
        (lambda: replace(path, s3.credentials(**NO_KEYS, sso_session="x")), 78, "sso_session is not supported.*credential_process"),
        (lambda: (path.unlink(), os.mkfifo(path)), 78, "is not a regular file"),
        (path.unlink, 78, "No such file"),
    ], 10):
        spoil(), conf.write_text(f"[backup]\nkeep = {keep}\n")
        assert f"was reloaded changes=1: [backup] keep = {keep}" in node.hang_up()
        put(node, "a"), node.wait_log(WAITS + cause), wait_failing(node, 1)
        assert offline(node, "--test")[0] == status
    assert not s3.counts
    replace(path, good), wait_shipped(node), wait_failing(node, 0)
    path.unlink()
    assert "was reloaded" in node.hang_up() and "the old ones stay in use" in node.log()
    ship(node, "b"), wait_failing(node, 1)
    assert SECRET not in node.log()


def test_the_old_file_does_not_serve_a_new_target(nodes, s3):
    conf, path = pathlib.Path(nodes.directory, "holdfast.conf"), pathlib.Path(nodes.directory, "s3")
    conf.write_text(f"[backup]\ntarget = {URL}\n")
    node = nodes.node(config=conf, credentials=replace(path, s3.credentials())).start()
    ship(node, "a"), path.unlink(), conf.write_text(f"[backup]\ntarget = s3://{BUCKET}/other\n")
    assert "was reloaded" in node.hang_up()
    node.wait_log("cannot use the target.*No such file")
    assert not any(key.startswith("other") for key in s3.objects)


def test_keys_that_s3_refuses_are_reported_until_it_takes_them(nodes, s3):
    target = Target(nodes, URL, s3.credentials(aws_secret_access_key="new"))
    node = nodes.node(**target.options).start()
    put(node, "a"), wait_failing(node, 1)
    s3.secret = "new"
    wait_shipped(node), wait_failing(node, 0)


def test_a_missing_ca_bundle_is_reported_until_it_comes(nodes):
    bundle = pathlib.Path(nodes.directory, "ca.pem")
    text = f"aws_access_key_id = a\naws_secret_access_key = b\nendpoint_url = https://127.0.0.1:1\nca_bundle = {bundle}"
    node = nodes.node(**Target(nodes, URL, text).options).start(no_proxy="127.0.0.1")
    node.wait_log("cannot read the ca_bundle"), wait_failing(node, 1)
    assert offline(node, "--test")[0] == 0
    bundle.write_text("x"), wait_failing(node, 0)


def test_a_standby_waits_for_a_mounted_secret_and_starts_without_it_once_promoted(nodes, s3):
    target, mount = Target(nodes, URL, s3.credentials(), encrypted=True), pathlib.Path(nodes.directory, "secret")
    node = nodes.node(**target.options).start()
    ship(node, "a"), node.stop(), (mount / "..1").mkdir(parents=True), (mount / "..data").symlink_to("..1")
    for name in target.keys:
        (mount / name).symlink_to(f"..data/{name}")
    standby = target.standby(**{name: mount / name for name in target.keys}).start()
    standby.wait_log(WAITS + "identity_file"), wait_failing(standby, 1)
    replace(mount / "..1/credentials", s3.credentials(), 0o644), wait_failing(standby, 0)
    replace(mount / "..1/identity", target.keys["identity"].read_text(), 0o644)
    wait_until(lambda: metric_of(standby, "standby_revision") == 2)
    assert "other users can read" in standby.log() and offline(standby, "--test")[0] == 77
    assert offline(standby, "--promote", "--force")[0] == 0
    standby.stop(), shutil.rmtree(mount), put(standby.start(), "b")


def command_for(nodes, s3):
    """(the credentials with a command, a function that makes it print the present keys)"""
    folder = pathlib.Path(nodes.directory, "an agent")
    folder.mkdir(), replace(folder / "command", '#!/bin/sh\nid -u >&2; echo "$1" >&2; exec cat "${0%/*}/keys"\n', 0o755)

    def issue(seconds=None):
        replace(folder / "keys", json.dumps({"Version": 1} | keys_of(s3, seconds)), 0o644)

    issue()
    return s3.credentials(**NO_KEYS, credential_process=f'"{folder}/command" --password={SECRET}'), issue


def web_identity_for(nodes, s3, sts):
    path = replace(pathlib.Path(nodes.directory, "token"), WEB_TOKEN + "\n")
    services = f"[services ours]\nsts =\n  endpoint_url = {sts.endpoint}\ns3 =\n  endpoint_url = {s3.endpoint}\n"
    return s3.credentials(**NO_KEYS, endpoint_url="", role_arn=ROLE, web_identity_token_file=path, services="ours") + services


@pytest.mark.parametrize("way", ["file", "command", "web identity"])
def test_every_program_goes_on_when_its_keys_end(nodes, s3, sts, way):
    text, issue = command_for(nodes, s3)
    target = Target(nodes, URL, {"file": s3.credentials(), "command": text, "web identity": web_identity_for(nodes, s3, sts)}[way])

    def rotate(token):
        s3.token = f"{token}/token+="
        issue(), way == "file" and replace(target.keys["credentials"], s3.credentials())

    def interrupted(token, run):
        rule, results = s3.hold("get"), []
        thread = threading.Thread(target=lambda: results.append(run()))
        thread.start(), wait_until(lambda: rule.keys), rotate(token), rule.end(), thread.join()
        return results[0]

    options = {"supervisor_certificate_poll": "never", "log_level": "debug"}
    node, standby = nodes.node(**target.options, **options).start(), target.standby(**options).start()
    ship(node, "a"), wait_until(lambda: metric_of(standby, "standby_revision") == 2), rotate("second")
    point = ship(node, "b")
    wait_until(lambda: metric_of(standby, "standby_revision") == 3), standby.stop(), node.stop()
    assert interrupted("third", target.point) == point
    said = interrupted("fourth", lambda: Ctl(nodes)(f"backup --verify {URL} {target.flags}"))
    assert not any(secret in node.log() + standby.log() + said.err for secret in (SECRET, "/token+=", WEB_TOKEN))


def test_a_web_identity_of_the_variables_is_renewed_with_its_new_token(nodes, s3, sts):
    path, sts.seconds = replace(pathlib.Path(nodes.directory, "token"), "old." + WEB_TOKEN), 4
    variables = {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(path), "AWS_REGION": REGION}
    variables |= {"AWS_ENDPOINT_URL_STS": sts.endpoint, "AWS_ENDPOINT_URL": s3.endpoint}
    assert "400 InvalidIdentityToken" in Ctl(nodes)(f"backup --list {URL}", status=7, **variables).err
    node = nodes.node(backup_target=URL).start(**variables)
    node.wait_log("cannot get credentials.*400 InvalidIdentityToken"), wait_failing(node, 1)
    replace(path, WEB_TOKEN), wait_failing(node, 0)
    calls = len(sts.calls)
    wait_until(lambda: len(sts.calls) > calls, "a renewal")
    sts.seconds = 3600
    ship(node, "a"), node.stop()
    sts.faults += [(503, "<html/>"), (400, "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>")]
    assert " 1-2 " in Ctl(nodes)(f"backup --list {URL}", **variables).out and WEB_TOKEN not in node.log()
    assert "is empty" in Ctl(nodes)(f"backup --list {URL} --credentials {replace(path, '')}", status=2, **variables).err


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become somebody else")
def test_the_command_runs_as_the_user_of_the_node_and_ends_with_it(nodes, s3):
    os.chmod(nodes.directory, 0o755)
    for name in ("holdfastd", "holdfast-worker"):
        shutil.copy(os.path.join(BUILD, name), nodes.directory)
    target = Target(nodes, URL, s3.credentials(**NO_KEYS, credential_process="sleep 1000"))
    node = nodes.node(program=os.path.join(nodes.directory, "holdfastd"), node_user="nobody", **target.options).start()

    def find_command():
        lists = pathlib.Path(f"/proc/{node.workers().get('backup')}/task").glob("*/children")
        pids = [int(pid) for path in lists for pid in path.read_text().split()]
        return pids and pathlib.Path(f"/proc/{pids[0]}/comm").read_text() == "sleep\n" and pids[0]

    pid = wait_until(find_command)
    assert os.stat(f"/proc/{pid}").st_uid == 65534
    wait_until(lambda: sorted(os.listdir(f"/proc/{pid}/fd")) == ["0", "1", "2"])
    put(node, "a")
    assert node.stop() == 0 and "killing" not in node.log()
    wait_until(lambda: not is_alive(pid))


def test_no_command_is_run_from_a_file_that_others_can_write(nodes, s3):
    ran = pathlib.Path(nodes.directory, "ran")
    target = Target(nodes, URL, s3.credentials(**NO_KEYS, credential_process=f"touch {ran}"))
    target.keys["credentials"].chmod(0o660)
    assert "other users can change" in Ctl(nodes)(f"backup --list {URL} {target.flags}", status=1).err
    assert "other users have access" in target.restore(status=77)[1]
    node = nodes.node(**target.options, etcd_process="yes").start()
    node.wait_log("credential_process was not run, because other users can change the file"), wait_failing(node, 1)
    assert not ran.exists()
    target.keys["credentials"].chmod(0o644), node.hang_up(), wait_until(ran.exists)


def test_a_check_of_the_configuration_warns_of_a_program_that_others_can_change(nodes, s3):
    program = pathlib.Path(nodes.directory, "keys")
    program.touch()
    node = nodes.node(**Target(nodes, URL, s3.credentials(**NO_KEYS, credential_process=f"{program} word")).options)
    for mode in 0o755, 0o777:
        program.chmod(mode)
        code, said = offline(node, "-t")
        assert code == 0 and (f"other users can change {program};" in said) == (mode == 0o777)


def test_static_keys_win_with_a_warning(nodes, s3):
    target = Target(nodes, URL, s3.credentials(role_arn=ROLE))
    node = nodes.node(**target.options).start()
    ship(node, "a")
    for said in node.log(), target.restore()[1], Ctl(nodes)(f"backup --list {URL} {target.flags}").err:
        assert "role_arn without a web identity is ignored" in said


@pytest.mark.parametrize("more, variables, status, cause", [
    ("services = x\n[services x]\ns3 =\n  endpoint_url = http://{}\n", {}, 10, "no cluster has shipped"),
    ("host_base = {}\n", {}, 2, "it must say endpoint_url"),
    ("AWS_ENDPOINT={}\n", {}, 2, "it must say endpoint_url"),
    ("endpoint_url = http://{}\n", KEYS | {"AWS_PROFILE": "other"}, 2, "AWS_PROFILE names no section"),
], ids=["services", "host_base", "AWS_ENDPOINT", "AWS_PROFILE"])
def test_an_endpoint_is_used_or_refused(nodes, s3, elsewhere, more, variables, status, cause):
    target = Target(nodes, URL, s3.credentials(endpoint_url="") + more.format(s3.endpoint.removeprefix("http://")))
    said = Ctl(nodes)(f"backup --list {URL} {target.flags}", status=status, AWS_ENDPOINT_URL=elsewhere.endpoint, **variables)
    assert cause in said.err


@pytest.mark.parametrize("service", ["S3", "STS"])
def test_the_password_of_a_proxy_that_cannot_be_used_is_not_logged(nodes, s3, sts, service):
    token = replace(pathlib.Path(nodes.directory, "token"), WEB_TOKEN)
    identity = {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_REGION": REGION, "AWS_ENDPOINT_URL_STS": sts.endpoint}
    variables = (KEYS if service == "S3" else identity) | {"AWS_ENDPOINT_URL": s3.endpoint, "http_proxy": "http://svc:HID/DEN@127.0.0.1:1"}
    node = nodes.node(backup_target=URL).start(**variables)
    put(node, "k"), node.wait_log(f"cannot reach {service}")
    assert "percent-encode" in node.log() and "HID" not in node.log()


def test_the_lines_of_other_programs_do_not_stop_the_shipping(nodes, s3):
    target = Target(nodes, URL, s3.credentials(endpoint_url="") + "WALG_S3_PREFIX=s3://bucket/pg\nhost = db1\n")
    node = nodes.node(**target.options).start(AWS_ENDPOINT_URL=s3.endpoint)
    ship(node, "a")
    for said in node.log(), Ctl(nodes)(f"backup --list {URL} {target.flags}", AWS_ENDPOINT_URL=s3.endpoint).err:
        assert "has an address that is ignored" in said
