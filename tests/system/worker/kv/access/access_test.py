"""Access control, through the followers of a real cluster."""

import concurrent.futures
import json
import re

import pytest
import requests
from api_client import Api, followers
from credentials import Authority, with_https
from nodes import PATIENCE, wait_until

PROBES = {"/livez", "/livez/serializable_read", "/readyz", "/leader", "/health", "/version", "/metrics", "/openapi.json"}
# They answer everybody alike. The page has no file named 1, and no check has that name.
FIXED = {"GET /leader": 503, "GET /ui": 200, "GET /ui/*": 404, "GET /readyz/*": 404}
FOR_ANY_PRINCIPAL = {"GET /", "GET /v1/status", "GET /v1/members", "GET /v1/revision", "GET /v1/quotas", "any /raft/status"}
# What makes the requests of these routes well-formed.
BODIES = {
    "POST /v1/batch": [{"delete": {"key": "k"}}],
    "POST /v1/txn": {"then": [{"get": {"key": "k"}}]},
    "POST /v1/leases": {"ttl": "1m"},
    "POST /v1/locks/*": {"ttl": "1m"},
    "POST /v1/compact": {"revision": 1},
    "POST /v1/members": {"id": "n9", "peer": "127.0.0.1:1"},
    "PUT /v1/access": {"enabled": False},
    **{f"POST /v1/{holders}/*/{verb}": {"grants": [{"prefix": "", "allow": ["read"]}]}
       for holders in ("access", "roles") for verb in ("grant", "revoke")},
    "PUT /v1/settings": {"strict_rights": False},
    "PUT /v1/issuers/*": {"issuer": "http://127.0.0.1:1", "audience": "a", "rules": []},
    "POST /v1/whois": {"token": "e.e.e"},
    "PUT /v1/quotas/*": {"max_keys": 1},
    "POST /key": {"k": "v"},
    "POST /key/": {"k": "v"},
    "POST /keys/*/": {"value": "v"},
    "POST /keys/*": {"value": "v"},
    "POST /cluster/join/": {"address": "127.0.0.1:1"},
}
QUERIES = {"DELETE /v1/kv": "prefix=k", "GET /v1/watch": "key=k", "PUT /v1/locks/*": "token=1", "DELETE /v1/locks/*": "token=1"}
DIALECT_QUERY = "key=k&val=v&id=n9&nodeid=n9&addr=127.0.0.1:1"


def protected(nodes, **options):
    """Returns the admin's client of one follower, and the other follower."""
    a, b = followers(nodes, **options)
    admin = a.protect()
    b("GET /v1/kv/k", status=401)
    return admin, b.node


def needs(client, *request):
    return client(*request, status=403)["needs"]


def test_no_route_serves_a_stranger_or_a_principal_without_grants(nodes):
    # The node must stay a follower, for GET /leader.
    admin, node = protected(nodes, raft_election="5s")
    routes = admin("GET /")["routes"]
    assert len(routes) > 50
    for token, refusal in ((None, 401), ("hf_guessed", 401), (admin.principal("idle"), 403)):
        for route in routes:
            name = f"{route['method']} {route['path']}"
            query = DIALECT_QUERY if "dialects" in route else QUERIES.get(name, "")
            served = route["path"] in PROBES or (refusal == 403 and name in FOR_ANY_PRINCIPAL)
            served |= name == "GET /v1/whoami" and token != "hf_guessed"
            served |= name == "GET /v1/sign-in"
            status = FIXED.get(name, 200 if served else refusal)
            print(name)
            answer = Api(node, token).ask(f"{name.replace('any', 'GET').replace('*', '1')}?{query}", BODIES.get(name), status)
            assert ("WWW-Authenticate" in answer.headers) == (status == 401)
            assert status != 403 or "(needs: " in answer.text
    Api(node)("GET /readyz?verbose", status=401)
    assert admin("GET /v1/status")["access"] is True


def test_a_restarted_node_gives_strangers_no_backup(nodes):
    node = nodes.node().start()
    admin = Api(node).protect()
    node.stop()
    node.start()

    def is_refused():
        """Until the node has elected itself, it cannot judge anybody."""
        answer = requests.get(node.url + "/v1/backup", timeout=PATIENCE)
        assert answer.status_code == 401 or (answer.status_code, answer.json()["code"]) == (503, "no_leader")
        return answer.status_code == 401

    wait_until(is_refused, "the refusal")
    admin("GET /v1/kv")


def test_probes_can_be_protected(nodes):
    anybody = Api(nodes.node(http_probes="protected").start())
    anybody.ask("GET /metrics")
    admin = anybody.protect()
    for path in PROBES:
        anybody(f"GET {path}", status=401)
        admin.ask(f"GET {path}")


@pytest.mark.smoke
def test_principals_are_managed_and_count_at_once_on_another_node(nodes):
    a, b = followers(nodes)
    assert a("PUT /v1/access", {"enabled": True}, 409)["code"] == "no_admin"
    b("GET /v1/kv", Authorization="Negotiate ignored")
    admin = a.protect()
    admin("DELETE /v1/access/root", status=409)
    body, token = {"grants": [{"prefix": "k", "on": "keys", "allow": ["read", "write"]}]}, admin.principal("app")
    for i in range(5):
        old, token = token, admin("PUT /v1/access/app", {**body, "token": "new"})["token"]
        assert re.fullmatch("hf_[0-9a-f]{64}", token)
        Api(b.node, token)(f"PUT /v1/kv/k{i}", "v", 201)
        Api(b.node, old)("GET /v1/kv", status=401)
    shown = {"name": "app", "admin": False, **body}
    assert admin("PUT /v1/access/app", body) == admin("GET /v1/access/app") == shown
    assert requests.get(b.node.url + "/v1/kv/k0", auth=("anything", token), timeout=PATIENCE).text == "v"
    assert admin("GET /v1/access?limit=1") == {"enabled": True, "principals": [shown], "next": "app"}
    assert [p["name"] for p in admin("GET /v1/access?after=app")["principals"]] == ["root"]
    for count, size, limit in ((101, 1, "100"), (17, 1000, "16384")):
        grants = [{"prefix": "p" * size, "allow": ["read"]}] * count
        assert admin("PUT /v1/access/app", {"grants": grants}, 413)["error"].endswith(f"the limit is {limit}")
    assert "token" not in admin("PUT /v1/access/anonymous", body)
    b("GET /v1/kv")
    b("GET /v1/kv", status=401, Authorization="Negotiate unknown")
    admin("PUT /v1/access", {"enabled": False})
    b("PUT /v1/kv/other", "v", 201)


def test_grants_limit_keys_in_every_dialect_and_nobody_is_redirected(nodes):
    admin, node = protected(nodes, http_on_follower="redirect")
    app = Api(node, admin.principal("app", "read,write keys app"))
    admin("PUT /v1/kv/ap", "hidden", 201)
    for line, body, right in (
        ("GET /set?key=@&val=v", "", "write"),
        ("GET /get?key=@", "", "read"),
        ("POST /key", '{"@":"v"}', "write"),
        ("GET /key/@", "", "read"),
        ("DELETE /key/@", "", "write"),
        ("POST /key", '{"key":"@","value":"v"}', "write"),
        ("GET /key?key=@", "", "read"),
        ("POST /keys/@/", '{"value":"v"}', "write"),
        ("GET /keys/@/", "", "read"),
        ("POST /v1/batch", '[{"put":{"key":"app2","value":""}},{"delete":{"key":"@"}}]', "write"),
        ("POST /v1/txn", '{"else":[{"txn":{"then":[{"get":{"key":"@"}}]}}]}', "read"),
    ):
        assert not app.ask(line.replace("@", "app"), body.replace("@", "app")).history
        assert f"(needs: {right} ap)" in app.ask(line.replace("@", "ap"), body.replace("@", "ap"), 403).text
    page = app("GET /v1/kv?count=1")
    assert ([r["key"] for r in page["keys"]], page["count"], page["partial"]) == (["app2"], 1, True)
    assert "partial" not in app("GET /v1/kv?prefix=app")
    assert needs(app, "DELETE /v1/kv?prefix=a").startswith("write")


@pytest.mark.parametrize("method, code", [("PUT", "forbidden"), ("DELETE", "unauthenticated")])
def test_watches_and_waiters_outlive_a_consensus_worker_but_not_their_grants(nodes, method, code):
    admin, node = protected(nodes)
    app = Api(node, admin.principal("app", "read keys app", "write locks job"))
    own, foreign = app.grant(), admin.grant()
    app(f"POST /v1/leases/{own}/renew")
    assert needs(app, f"DELETE /v1/leases/{foreign}") == "ownership of the lease"
    assert [lease["lease"] for lease in app("GET /v1/leases")["leases"]] == [own]
    assert "other" in needs(app, "POST /v1/locks/other", {"lease": own})
    held = admin("POST /v1/locks/job", {"lease": foreign})["token"]
    watch = requests.get(node.url + "/v1/watch?prefix=app", headers={**app.headers, "Accept": "application/x-ndjson"}, stream=True, timeout=PATIENCE)
    with watch, concurrent.futures.ThreadPoolExecutor() as pool:
        events = (e for e in map(json.loads, watch.iter_lines()) if e["type"] not in ("start", "progress"))
        waiter = pool.submit(app, "POST /v1/locks/job", {"lease": own, "wait": "1m"})
        wait_until(lambda: admin("GET /v1/locks/job")["waiters"] == 1)
        node.kill("consensus")
        admin("PUT /v1/kv/app1", "v", 201)
        assert next(events)["key"] == "app1"
        admin(f"DELETE /v1/locks/job?token={held}")
        assert waiter.result()["lease"] == own
        admin(f"{method} /v1/access/app")
        admin("PUT /v1/kv/app2", "v", 201)
        assert [(e["type"], e["code"]) for e in events] == [("forbidden", code)]


def test_a_certificate_stands_for_its_principal(nodes):
    authority = Authority(nodes)
    admin, node = protected(nodes, prepare=lambda n: with_https(n, authority), http_tls_clients="ask", http_tls_client_ca=authority.path)
    admin.principal("app", "write keys k", certificate="app.example")
    # An IP address counts only as the common name.
    admin.principal("common", certificate="10.0.0.1")

    def delete(*names, **more):
        url = f"https://{node.https}/v1/kv/k"
        return requests.delete(url, verify=authority.path, cert=authority.issue(*names), timeout=PATIENCE, **more).status_code

    assert delete("10.0.0.1", "app.example") == 200
    assert delete("10.0.0.1") == 403
    assert delete("app.example\0.evil.example") == 401
    assert delete("app.example", auth=("", "hf_guessed")) == 401


def test_the_pages_of_a_lease_do_not_spell_a_hidden_key(nodes):
    anybody = Api(nodes.node().start())
    lease = anybody.grant()
    for key in "a/", "b/1", "hidden", "z/1":
        anybody(f"PUT /v1/kv/{key}?lease={lease}", "v", 201)
    admin = anybody.protect()
    app = Api(admin.node, admin.principal("app", "read,write keys a/", "read keys b/", "write keys z/"))
    for page in "", "after=hiddem", "after=hidden", "limit=1":
        assert needs(app, f"GET /v1/leases/{lease}?{page}") == "a grant for each key of the lease"
    admin("PUT /v1/access/anonymous", {"grants": [{"prefix": "", "allow": ["write"]}]})
    assert len(anybody(f"GET /v1/leases/{lease}")["keys"]) == 4
    admin("DELETE /v1/kv/hidden")
    assert len(app(f"GET /v1/leases/{lease}")["keys"]) == 3


def test_a_reader_cannot_fill_the_log_with_empty_writes(nodes):
    admin = Api(nodes.node().start()).protect()
    reader = Api(admin.node, admin.principal("reader", "read keys a/"))
    before = admin("GET /v1/status")["last"]
    for _ in range(20):
        reader.ask("POST /key", {})
    assert admin("GET /v1/status")["last"] < before + 20
