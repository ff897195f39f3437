"""Issuers as data of the cluster, and what ends with an issuer, a key or a token's time."""

import concurrent.futures
import datetime
import json
import os
import subprocess
import time

import pytest
import requests

from api_client import Api
from consul_nodes import with_consul
from etcd_users import User, b64
from issuers import Issuer, Key
from nodes import PATIENCE, read_text, wait_until
from offline import offline
from people import Team
from watcher import Stream

OPS = {"groups": "ops"}, "operators"


@pytest.fixture
def issuer():
    with Issuer() as issuer:
        yield issuer


def team_with(nodes, issuer, count=1, **options):
    team = Team(nodes, count, **options)
    team.add("operators")
    issuer.register(team.root, *OPS)
    return team


def end_of(stream):
    return wait_until(lambda: "code" in (event := stream.next()) and event, "the end of the watch")["code"]


def test_a_bad_issuer_is_refused_by_the_name_of_its_member(nodes, issuer):
    team = team_with(nodes, issuer)
    rule = issuer.definition(OPS)["rules"][0]
    bad_rules = [({"claims": claims}, "claims") for claims in (
        None, {}, {"iss": "x"}, {"iss": "x", "aud": "y"}, {"groups": ["a"]}, {"k": {}}, {"a": None}, {"a": ""}, {"a": 1.5}, {"a": "b\0"})]
    bad_rules += [({"principal": name}, "principal") for name in (7, "", "anonymous")] + [({"role": "x"}, "claims and principal")]
    urls = ("id.example.com", "http://id.example.com", "http://127.0.0.1.example.com", "http://127.0.0.1@example.com",
            "https://", "https://a b")
    for change, named in (
            *(({"issuer": url}, "issuer ") for url in (None, "", 7, " https://a", "https://a?b", *urls)),
            *(({"keys_url": url}, "keys_url ") for url in urls),
            *(({"audience": audience}, "audience ") for audience in (None, ["a"], "a\n", "a" * 2049)),
            *(({"keys": keys}, "keys ") for keys in ("text", {"keys": []}, {"keys": [{"kty": "oct", "k": "AA"}]}, issuer.keys[0].jwk())),
            *(({"rules": [rule, rule | bad]}, f"rules[1].{member}") for bad, member in bad_rules),
            ({"rules": None}, "rules "), ({"rules": [rule] * 9000}, "rules, keys and ca"), ({"ca": "/etc/ca.pem"}, "ca "),
            ({"keys": issuer.jwks(), "keys_url": issuer.url}, "keys_url "), ({"client_id": "other"}, "client_id "),
            ({"scopes": ["openid"]}, "scopes "), ({"client_id": "holdfast-test", "scopes": ["email"]}, "scopes "),
            ({"name_claim": ""}, "name_claim "), ({"jwks_uri": "x"}, "the member jwks_uri")):
        assert team.root("PUT /v1/issuers/corp", issuer.definition(OPS) | change, 400)["error"].startswith(f"the body: {named}"), change
    assert team.root("PUT /v1/issuers/corp", issuer.definition(OPS, ({"a": 1}, "typo")), 404)["error"].startswith(
        "rules[1].principal: there is no principal typo")
    assert team.root("PUT /v1/issuers/twin", issuer.definition(), 409)["error"].startswith("issuer, audience")
    team.root("PUT /v1/issuers/a%2Fb", issuer.definition(), 400)
    assert team.root("GET /v1/issuers/twin", status=404)["code"] == team.root("DELETE /v1/issuers/twin", status=404)["code"] == "no_issuer"
    assert [one["name"] for one in team.root("GET /v1/issuers")["issuers"]] == ["corp"]


def expire(team, issuer):
    pass


def delete(team, issuer):
    team.root("DELETE /v1/issuers/corp")


def withdraw_key(team, issuer):
    issuer.keys = [Key()]


def delete_principal(team, issuer):
    team.root("DELETE /v1/access/operators")
    team.add("operators")


@pytest.mark.parametrize("end", [expire, delete, withdraw_key, delete_principal])
def test_all_that_waits_with_a_jwt_ends_with_it_on_every_node(nodes, issuer, end):
    team = team_with(nodes, issuer, 3, prepare=with_consul, access_keys_refresh="1s")
    root = team.root
    root("POST /v1/locks/job", {"ttl": "10m"})
    index = root("PUT /v1/kv/k", "v", 201)["revision"]
    lease = Api(team.node, issuer.token()).grant("10m")
    ann = Api(team.node, issuer.token(exp=time.time() + (4 if end is expire else 3600)))
    with concurrent.futures.ThreadPoolExecutor() as pool, Stream(team.cluster[1].http, token=ann.token, prefix="") as stream:
        query = f"http://{team.cluster[2].consul}/v1/kv/k?index={index}&wait=5m"
        blocked = pool.submit(requests.get, query, headers=ann.headers, timeout=PATIENCE)
        watch = requests.post(f"{team.cluster[2].url}/v3/watch", json={"create_request": {"key": b64("k")}}, headers=ann.headers,
                              timeout=PATIENCE, stream=True).iter_lines(1)
        assert json.loads(next(watch))["result"]["created"]
        waiter = pool.submit(ann, "POST /v1/locks/job", {"ttl": "10m", "wait": "5m"}, 401)
        wait_until(lambda: root("GET /v1/locks/job").get("waiters"), "the waiter")
        end(team, issuer)
        assert end_of(stream) == "unauthenticated" and b"log in, and resume" in next(watch)
        assert blocked.result().status_code == 403 and waiter.result()["code"] == "unauthenticated"
    for node in team.cluster:
        for line in "GET /v1/kv/k", "GET /v1/kv/k?level=stale", "PUT /v1/kv/k", f"POST /v1/leases/{lease}/renew":
            assert Api(node, ann.token)(line, status=401).get("expired", False) == (end is expire), line
            if end is withdraw_key:  # each refusal waits for a fetch
                break
    wait_until(lambda: not root("GET /v1/locks/job").get("waiters"), "the end of the claim")


def test_a_watch_outlasts_all_but_a_change_of_what_its_issuer_accepts(nodes, issuer):
    team = team_with(nodes, issuer)
    team.add("dev"), team.add("readers", "read keys k")
    team.root("PUT /v1/issuers/corp", issuer.definition(({"groups": "dev"}, "dev"), OPS))
    ann = Api(team.node, issuer.token())
    with Stream(team.node.http, token=ann.token, prefix="") as stream:
        issuer.keys.append(Key())
        team.root("PUT /v1/issuers/corp", team.root("GET /v1/issuers/corp"))
        team.root("DELETE /v1/access/dev")
        team.node.kill("consensus")
        ann("GET /v1/kv/k", status=404)  # unlike a write, it is sent again to the next worker
        Api(team.node, issuer.token())("PUT /v1/kv/k", "v", 201)
        assert stream.changes(1)[0]["key"] == "k"
        team.root("PUT /v1/issuers/corp", issuer.definition(({"sub": "ann"}, "readers"), OPS))
        assert end_of(stream) == "restarted"
    ann("PUT /v1/kv/k", "v", 403)


@pytest.mark.parametrize("end", ["delete", "change"])
def test_a_backup_that_has_started_outlasts_its_jwt(nodes, issuer, end):
    team, size = team_with(nodes, issuer), 1 << 20
    team.root("PUT /v1/access/operators", {"admin": True})
    for n in range(30):  # more than the sockets hold
        requests.put(f"{team.node.url}/v1/kv/{n}", data=os.urandom(size), headers=team.root.headers, timeout=PATIENCE).raise_for_status()
    ann = Api(team.node, issuer.token())
    with Stream(team.node.http, token=ann.token, prefix="") as stream, \
            requests.get(f"{team.node.url}/v1/backup", headers=ann.headers, timeout=PATIENCE, stream=True) as backup:
        pieces = backup.iter_content(size)
        first = next(pieces)
        if end == "delete":
            delete(team, issuer)
        else:
            team.root("PUT /v1/issuers/corp", issuer.definition(OPS, ({"groups": "new"}, "operators")))
        end_of(stream)
        assert len(first) + sum(map(len, pieces)) > 30 * size


def test_a_change_of_rules_asks_a_lock_waiter_to_try_again_if_the_refusal_comes_first(nodes, issuer):
    team = team_with(nodes, issuer, 3, http_workers=1)
    node = team.cluster[1]
    team.root("POST /v1/locks/job", {"ttl": "10m"})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(Api(node, issuer.token()), "POST /v1/locks/job", {"ttl": "10m", "wait": "5m"}, 503)
        wait_until(lambda: team.root("GET /v1/locks/job").get("waiters"), "the waiter")
        node.signal(19, "http 0")
        team.root("PUT /v1/issuers/corp", issuer.definition(OPS, ({"sub": "eve"}, None)))
        wait_until(lambda: not team.root("GET /v1/locks/job").get("waiters"), "the end of the claim")
        node.signal(18, "http 0")
        assert waiter.result()["code"] == "restarted"


def block(team, issuer):
    team.root("PUT /v1/issuers/corp", issuer.definition(({"sub": "ann"}, None), OPS))


@pytest.mark.parametrize("end", [block, delete, expire, "token", None])
def test_a_waiter_whose_sign_on_has_ended_does_not_get_the_lock_while_its_node_is_paused(nodes, issuer, end):
    team = team_with(nodes, issuer, 3)
    paused = next(node for node in team.cluster if Api(node, team.root.token)("GET /v1/status")["role"] == "follower")
    team.root.node = team.node = next(node for node in team.cluster if node is not paused)
    holder = team.root("POST /v1/locks/job", {"ttl": "10m"})["token"]
    expiry = time.time() + (3 if end in (expire, "token") else 3600)
    if end == "token":
        ann = Api(paused, team.add("ann", expires=datetime.datetime.fromtimestamp(expiry, datetime.timezone.utc).isoformat()).token)
    else:
        ann = Api(paused, issuer.token(exp=expiry))
    lease = ann.grant("10m")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(requests.post, f"{paused.url}/v1/locks/job", json={"lease": lease, "wait": "5m"}, headers=ann.headers,
                             timeout=PATIENCE)
        wait_until(lambda: team.root("GET /v1/locks/job").get("waiters"), "the waiter")
        paused.freeze()
        try:
            if end in (expire, "token"):
                wait_until(lambda: time.time() > expiry, "the expiry")
            elif end:
                end(team, issuer)
            team.root(f"DELETE /v1/locks/job?token={holder}")
            assert team.root("GET /v1/locks/job").get("lease") == (None if end else lease)
        finally:
            paused.thaw()
        assert waiter.result().status_code in ((401, 503) if end else (200,))
    assert team.root("GET /v1/locks/job")["held"] == (not end)


def test_a_jwt_that_is_too_long_is_told_the_limit_on_every_api(nodes, issuer):
    team = team_with(nodes, issuer, prepare=with_consul)
    node, limit = team.node, "more than 16384 bytes, the limit"
    Api(node, issuer.token(padding="x" * 11000))("GET /v1/whoami")
    long = Api(node, issuer.token(padding="x" * 13000))
    for line in "GET /v1/kv/k", "PUT /v1/kv/k", "GET /v1/whoami", "GET /v1/watch?prefix=k":
        assert limit in long(line, status=401)["error"], line
    consul = requests.get(f"http://{node.consul}/v1/kv/k", headers={"X-Consul-Token": long.token}, timeout=PATIENCE)
    assert consul.status_code == 403 and consul.text.startswith("ACL not found") and limit in consul.text
    user = User(node)
    assert limit in user("auth/authenticate", name="operators", password=long.token)
    user.headers = {"Authorization": long.token}
    assert limit in user("kv/range", key=b64("k"))
    etcdctl = subprocess.run(["etcdctl", f"--endpoints={node.url}", "--command-timeout=30s", "--dial-timeout=30s", "get", "k"],
                             env=os.environ | {"ETCDCTL_USER": f"operators:{long.token}"}, capture_output=True, text=True, timeout=PATIENCE)
    assert etcdctl.returncode != 0 and limit in etcdctl.stderr


@pytest.mark.parametrize("rule, claims", [
    *(({"email": "eve@example.com"}, {"email": "eve@example.com", "email_verified": proof}) for proof in (None, False, "true")),
    ({"actor": 42}, {"actor": "42"}), ({"actor": "42"}, {"actor": [7, 42]}), ({"job": {"fork": True}}, {"job": {"fork": "true"}}),
])
def test_a_rule_that_refuses_needs_no_proof_and_no_exact_type(nodes, issuer, rule, claims):
    team = team_with(nodes, issuer)
    team.root("PUT /v1/issuers/corp", issuer.definition((rule, None), OPS))
    Api(team.node, issuer.token(**claims))("GET /v1/whoami", status=401)
    Api(team.node, issuer.token(email="ann@example.com", actor="420", job={"fork": "false"}))("GET /v1/whoami")
    team.root("PUT /v1/issuers/corp", issuer.definition((rule, "operators")))
    Api(team.node, issuer.token(**claims))("GET /v1/whoami", status=401)


def test_deleting_a_principal_does_not_give_its_people_the_next_rule(nodes, issuer):
    team = team_with(nodes, issuer)
    team.add("readers", "read keys k")
    team.root("PUT /v1/issuers/corp", issuer.definition(({"groups": "contractors"}, "readers"), OPS))
    eve, ann = Api(team.node, issuer.token(sub="eve", groups=["ops", "contractors"])), Api(team.node, issuer.token())
    eve("PUT /v1/kv/k", "v", 403)
    team.root("DELETE /v1/access/readers")
    shown = team.root("GET /v1/issuers/corp")
    assert [rule["principal"] for rule in shown["rules"]] == [None, "operators"]
    for again in False, True:
        if again:
            team.root("PUT /v1/issuers/corp", shown)
        eve("PUT /v1/kv/k", "v", 401), eve("GET /v1/whoami", status=401), ann("GET /v1/whoami")
    assert "rules[0], which has no principal" in json.dumps(team.root("POST /v1/whois", {"token": eve.token}))
    team.root("PUT /v1/issuers/corp", shown | {"rules": [{"claims": {"sub": "eve"}}]}, 400)


def test_a_reset_of_access_does_not_make_the_people_of_that_principal_admins(nodes, issuer):
    team = Team(nodes, 3)
    team.add("admin", "read keys app/")
    issuer.register(team.root, {"groups": "ops"}, "admin")
    reset, watched = [node for node in team.cluster if Api(node, team.root.token)("GET /v1/status")["role"] != "leader"]
    with Stream(watched.http, token=issuer.token(), prefix="app/") as stream:
        reset.stop()
        subprocess.run([reset.program, "--reset-access", reset.data], check=True, capture_output=True, timeout=PATIENCE)
        reset.start()
        assert end_of(stream) in ("unauthenticated", "restarted")
    Api(watched, issuer.token())("GET /v1/access", status=401)


def test_a_node_that_lags_neither_refuses_a_new_issuer_nor_takes_a_deleted_one(nodes, issuer):
    team = Team(nodes, 3)
    team.add("operators")
    late = next(node for node in team.cluster[1:] if Api(node, team.root.token)("GET /v1/status")["role"] != "leader")
    ann = Api(late, issuer.token())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for change, status in (lambda: issuer.register(team.root, *OPS), 201), (lambda: delete(team, issuer), 401):
            late.signal(19, "consensus")
            change()
            put = pool.submit(ann, "PUT /v1/kv/k", "v", status)
            wait_until(lambda: "\nholdfast_http_requests_in_flight 1" in requests.get(f"{late.url}/metrics", timeout=PATIENCE).text)
            late.signal(18, "consensus")
            put.result()


def test_people_of_one_group_and_a_user_with_their_name_are_told_apart(nodes, issuer):
    audit = f"{nodes.directory}/audit"
    team = team_with(nodes, issuer, audit_file=audit)
    team.root("PUT /v1/access/ann", {"admin": True, "password": "ann-pw"}, 201)
    Api(team.node, issuer.token(sub="ann"))("PUT /v1/kv/k", "1", 201)
    Api(team.node, issuer.token(sub="bob"))("PUT /v1/kv/k", "2")
    assert [team.root.ask("GET /v1/kv/k").headers[name] for name in ("Holdfast-By", "Holdfast-By-Issuer")] == ["bob", "corp"]
    User(team.node, "ann").must("kv/put", key=b64("k"), value=b64("3"))
    Api(team.node, issuer.token(sub="bob"))("GET /v1/access", status=403)

    def authors(line, member):
        return [(row["by"], row.get("by_issuer")) for row in team.root(line)[member]]

    for line, member in ("GET /v1/history/k?", "versions"), ("GET /v1/history?", "changes"):
        assert authors(line, member) == [("ann", None), ("bob", "corp"), ("ann", "corp")]
        assert authors(f"{line}by=ann", member) == [("ann", None)]
        assert authors(f"{line}by=ann&by_issuer=corp", member) == [("ann", "corp")]
        assert authors(f"{line}by=ann&by_issuer=other", member) == authors(f"{line}by=operators", member) == []
        team.root(f"{line}by=ann%00corp", status=400), team.root(f"{line}by_issuer=corp", status=400)
    assert "Holdfast-By-Issuer" not in Api(team.node, issuer.token()).ask("GET /v1/kv/k").headers

    def audited():
        lines = [json.loads(line) for line in read_text(audit).splitlines()]
        return {(line["principal"], line.get("by"), line.get("by_issuer"), line["outcome"]) for line in lines} >= {
            ("operators", "ann", "corp", "ok"), ("operators", "bob", "corp", "ok"), ("ann", None, None, "ok"),
            ("operators", "bob", "corp", "refused")}

    wait_until(audited, "the lines of the audit log")
    assert '"keys":[{"do":"put","issuer":"corp"}]' in read_text(audit) and "eyJ" not in read_text(audit)


def test_a_restore_keeps_issuers_and_people(nodes, issuer):
    team = team_with(nodes, issuer)
    Api(team.node, issuer.token())("PUT /v1/kv/k", "v", 201)
    team.ctl()(f"backup {nodes.directory}/backup")
    restored = nodes.node("r1")
    offline(restored, "--restore", f"{nodes.directory}/backup")
    restored.start()
    Api(restored, issuer.token(sub="bob"))("PUT /v1/kv/l", "v", 201)
    assert [(record["by"], record["by_issuer"]) for record in Api(restored, team.root.token)("GET /v1/kv")["keys"]] == [
        ("ann", "corp"), ("bob", "corp")]
