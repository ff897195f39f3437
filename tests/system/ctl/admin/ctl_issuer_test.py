"""holdfastctl issuer, JWTs in token files, and people as authors."""

import json
import time

import pytest

from api_client import Api
from credentials import Authority
from ctl import next_line
from issuers import Issuer
from nodes import read_text, wait_until
from people import EVERYTHING, Team
from sign_on import Company, DeviceIssuer

IS_SET = ("the issuer corp is set, and has 1 key\n", "")


@pytest.fixture
def company(nodes):
    with DeviceIssuer() as issuer:
        yield Company(nodes, issuer)


def test_an_issuer_is_set_shown_listed_and_deleted(company):
    ctl, issuer = company.ctl(), company.issuer
    shown = ctl("issuer show corp").out
    assert json.loads(shown) == ctl.json("issuer show corp") == ctl.json("issuer list")["issuers"][0]
    assert "line 1 is not UTF-8" in ctl("issuer set corp -", 2, shown.encode("utf-16")).err
    assert "line 1: JSON has no comments" in ctl("issuer set corp -", 2, b"// ours\n" + shown.encode()).err
    for encoding in "utf-8", "utf-8-sig":
        assert ctl("issuer set corp -", stdin=shown.replace("\n", "\r\n").encode(encoding))[:2] == IS_SET
    assert ctl("issuer show corp").out == shown
    assert ctl("issuer list").out.splitlines()[1].split() == ["corp", issuer.url, "holdfast-test", "1", "1", "-"]

    company.save("lost.json", json.dumps(json.loads(shown) | {"keys_url": f"{issuer.url}/lost"}))
    assert "404" in ctl("issuer set corp lost.json").err
    assert "404" in ctl("issuer list").out
    assert ctl("suggest fish", stdin=b"holdfastctl issuer show c").out == "corp\n"
    assert "Delete the issuer corp" in ctl.answering("issuer delete corp", b"n\n", status=1).err
    assert ctl("issuer delete corp").out == "deleted 1\n"
    assert "issuer list" in ctl("issuer show corp", status=3).err


def test_bad_input_is_named(company):
    ctl = company.ctl()
    for text, said in (b"", "not JSON"), (b'{\n"a" 1}', "line 2"), (b"[]", "one JSON object"), (b'{"a":1,"a":2}', "duplicate"):
        assert said in ctl("issuer set x -", 2, text).err
    assert "cannot read absent" in ctl("issuer set x absent", 1).err
    definition = json.dumps(company.issuer.definition(({"groups": "ops"}, "nobody"), audience="other")).encode()
    assert "rules[0].principal" in ctl("issuer set x -", 3, definition).err
    company.save("key.pem", company.issuer.keys[0].private_pem())
    assert "no private key" in ctl("issuer set x - --issuer-ca key.pem", 2, definition).err
    assert "--by-issuer needs --by" in ctl("history k --by-issuer corp", 2).err


def test_a_private_ca_comes_from_a_file(nodes):
    team, authority = Team(nodes), Authority(nodes)
    with Issuer(certificate=[authority.issue("127.0.0.1")]) as issuer:
        definition = json.dumps(issuer.definition(({"groups": "ops"}, "root"))).encode()
        assert "certificate" in team.ctl()("issuer set corp -", stdin=definition).err
        assert team.ctl()(f"issuer set corp - --issuer-ca {authority.path}", stdin=definition)[:2] == IS_SET
        assert "keeps its private CA" in team.ctl()("issuer set corp -", stdin=definition).err
        assert "problem" not in team.root("GET /v1/issuers/corp")["fetch"]
        team.ctl()("issuer set corp -", stdin=json.dumps(json.loads(definition) | {"ca": None}).encode())
        assert "ca" not in team.root("GET /v1/issuers/corp")
        team.ctl()(f"issuer set corp - --issuer-ca {authority.path}", stdin=definition)
    assert team.root("GET /v1/issuers/corp")["ca"] == read_text(authority.path)


def test_whois_says_whom_a_token_names(company):
    ctl, token = company.ctl(), company.issuer.token()
    assert "line 1 is not UTF-8" in ctl("issuer whois", 2, token.encode("utf-16")).err
    said = ctl("issuer whois", stdin=f"{token}\r\n".encode("utf-8-sig")).out
    assert said.split()[:6] == ["principal", "operators", "person", "corp\\ann", "rule", "rules[0]"]
    company.save("old", company.issuer.token(exp=1))
    assert "expired" in ctl("issuer whois old", 7).err
    assert ctl.json("issuer whois old", status=7)["accepted"] is False
    assert token not in ctl(f"issuer whois {token}", 2).err
    assert "get a new token from its issuer" in ctl("whoami --token-file old", 7).err


def test_a_token_file_may_have_16_kib(company):
    token = company.issuer.token(padding="x" * 11900)
    assert 16000 < len(token) <= 16384
    for encoding in "utf-8", "utf-8-sig":
        company.save("token", f"{token}\r\n".encode(encoding))
        assert company.user.json("whoami --token-file token")["by"] == "ann"
    company.save("token", "x" * 16385)
    assert "more than 16384 bytes" in company.user("whoami --token-file token", 2).err


def test_watches_and_locks_outlast_a_projected_token(company):
    ctl, first = company.user, company.issuer.token(exp=int(time.time()) + 4)
    ctl.env["HOLDFAST_TOKEN_FILE"] = company.save("token", first)
    watch = ctl.start("watch k --since 1 -n 1")
    holder = ctl.start("lock job --ttl 6s -- sh -c 'echo held; read line'")
    assert next_line(holder) == "held"
    waiter = ctl.start("lock job -- echo next")
    wait_until(lambda: len(company.root("GET /v1/leases")["leases"]) == 2, "the waiter's lease")
    company.save("token", company.issuer.token())
    wait_until(lambda: not company.root("POST /v1/whois", {"token": first})["accepted"], "the expiry")
    ctl("put k later")
    assert "later" in ctl.finish(watch).out
    ctl.finish(holder, stdin=b"\n")
    assert ctl.finish(waiter).out == "next\n"


def test_two_people_of_one_group_are_told_apart(company):
    ctl, (ann, bob) = company.ctl(), (Api(company.node, company.issuer.token(sub=name)) for name in ("ann", "bob"))
    namesake = company.add("ann")
    start = company.root("PUT /v1/kv/start", "", 201)["revision"]
    for who, key in (ann, "a"), (bob, "b"), (namesake, "c"), (ann, "d"), (namesake, "d"), (namesake, "e"), (ann, "e"):
        ctl(f"put {key} {'principal' if who is namesake else 'person'}", HOLDFAST_TOKEN=who.token)

    def changes(line):
        return [(row.split()[2], row.split()[-1]) for row in ctl(f"history --long {line}").out.splitlines()[1:]]

    assert changes("--by ann --by-issuer corp") == [("corp\\ann", key) for key in "eda"]
    assert changes("--by bob --by-issuer corp") == [("corp\\bob", "b")]
    assert changes("--by ann") == changes("--by ann --by-issuer ''") == [("ann", key) for key in "edc"]
    assert "--by-issuer" in ctl("history --by bob", 3).err
    assert "--by-issuer" in ctl(f"revert --by bob --to {start} --yes").err
    assert "corp\\ann" not in ctl("history a").out + ctl("list").out

    assert "ann has written it since (issuer corp)" in ctl(f"revert e --by ann --to {start} --dry-run").out
    assert "1 skipped" in ctl(f"revert --by ann --by-issuer corp --to {start} --yes").err
    values = {key: record["value"] for key, record in company.root.keys().items()}
    assert values == {"start": "", "b": "person", "c": "principal", "d": "principal", "e": "principal"}


def test_no_principal_looks_like_a_person(company):
    ctl = company.ctl()
    Api(company.node, company.issuer.token())("PUT /v1/kv/k1", "v", 201)
    Api(company.node, company.issuer.token(sub="x5cann"))("PUT /v1/kv/k2", "v", 201)
    company.root("POST /v3/auth/user/add", {"name": "corp\\ann", "password": "secret"})
    company.root("PUT /v1/roles/all", EVERYTHING, 201)
    company.root("POST /v3/auth/user/grant", {"user": "corp\\ann", "role": "all"})
    token = Api(company.node)("POST /v3/auth/authenticate", {"name": "corp\\ann", "password": "secret"})["token"]
    Api(company.node, token)("PUT /v1/kv/k3", "v", 201)

    names = ["corp\\ann", "corp\\\\x785cann", "corp\\x5cann"]
    assert [line.split("\t")[1] for line in ctl("list --long").out.splitlines()] == names
    assert [line.split("\t")[3] for line in ctl("watch --since 1 -n 3 --long").out.splitlines()] == names
    assert [ctl(f"get k{n} --long").out.split()[-2] for n in (1, 2, 3)] == names
    assert ", by corp\\ann\r\n" in ctl.on_terminal("get k1")
    assert [ctl.json(f"get k{n}").get("by_issuer") for n in (1, 3)] == ["corp", None]
    assert ctl("watch --since 1 -n 3 -- sh -c 'echo \"<$HOLDFAST_BY_ISSUER>\"'").out.split() == ["<corp>", "<corp>", "<>"]
    assert "corp" not in ctl("export").out
    ctl("import", stdin=ctl("list --values -o json").raw)
    assert "by_issuer" not in ctl.json("get k1")


def test_all_settings_are_printed(company):
    ctl, others = company.ctl(), "strict_rights=no removal_ends_logins=no show_authors=no etcd_jwts=no"
    assert ctl("access settings").out == ctl("access settings --long").out == f"{others} refuse_passwords=no\n"
    assert ctl("access settings refuse_passwords=yes").out == f"{others} refuse_passwords=yes\n"
