"""GET /openapi.json: the document itself, and the real answers of every route against it. The tests share one node."""
# thresholds: ci

import concurrent.futures
import re

import jsonschema
import pytest
import requests
import yaml

from issuers import AUDIENCE, Issuer
from nodes import PATIENCE, Nodes, free_port, new_directory, wait_until
from openapi import Described, objects_in, operations_of, resolve
from under_load import is_ready

OFFICIAL_SCHEMA = "/usr/share/openapi-specification/schemas/v3.0/schema.yaml"
NOT_UTF8 = "/w=="
LINES = {"Accept": "application/x-ndjson"}


@pytest.fixture(scope="module")
def api():
    nodes = Nodes(new_directory(), log_segment="8MiB", limits_request="30s", raft_election="20s")
    try:
        (node,) = nodes.cluster(1)
        requests.put(node.url + "/v1/kv/first", timeout=PATIENCE).raise_for_status()
        yield Described(node)
    finally:
        nodes.close()


# --- the document ---


def test_it_is_openapi_3(api):
    document = api.published
    with open(OFFICIAL_SCHEMA, encoding="utf-8") as f:
        jsonschema.Draft4Validator(yaml.safe_load(f)).validate(document)
    assert document["info"]["version"] == api("getVersion", 200)["version"]
    assert len(operations_of(document)) == sum(map(len, document["paths"].values())), "two operations have one id"
    for _, template, operation in operations_of(document).values():
        parameters = [resolve(document, p) for p in operation["parameters"]]
        assert len({p["name"] for p in parameters}) == len(parameters)
        assert [p["name"] for p in parameters if p["in"] == "path"] == re.findall(r"{(\w+)}", template)
        assert set(operation["tags"]) <= {tag["name"] for tag in document["tags"]}
        assert operation["tags"] == ["dialects"] or all(p["description"] for p in parameters)


def test_its_references_lead_somewhere_and_reach_every_component(api):
    references = [found for found in objects_in(api.published) if "$ref" in found]
    assert all(len(reference) == 1 and resolve(api.published, reference) for reference in references)
    kinds = {kind: names for kind, names in api.published["components"].items() if kind != "securitySchemes"}
    assert {r["$ref"] for r in references} == {f"#/components/{kind}/{name}" for kind, names in kinds.items() for name in names}


def test_its_schemas_leave_room_for_later_versions_and_those_of_this_test_do_not(api):
    for schema in objects_in(api.published["components"]["schemas"]):
        assert schema.get("additionalProperties") is not False
        assert set(schema.get("required", [])) <= set(schema.get("properties", []))
    page = {"$ref": "#/components/schemas/KeyPage"}
    later = api("listKeys", 200, prefix="first")
    later["keys"][0]["colour"] = "red"
    jsonschema.Draft4Validator(page, resolver=jsonschema.RefResolver.from_schema(api.published)).validate(later | {"next": "k"})
    with pytest.raises(jsonschema.ValidationError, match="colour"):
        api.validate(later, page)


def assert_has_the_routes_of(node):
    described = Described(node)
    operations = {(method, re.sub(r"{\w+}", "*", template)): op for method, template, op in described.operations.values()}
    for route in described("listRoutes", 200)["routes"]:
        keys = [key for key in operations if key[1] == route["path"] and route["method"] in (key[0], "any")]
        assert keys, f"worker/api/openapi/ does not describe {route['method']} {route['path']}"
        parameters = [resolve(described.document, p) for p in operations.pop(keys[0])["parameters"]]
        named = {place: {p["name"] for p in parameters if p["in"] == place} for place in ("query", "header")}
        assert named["header"] - {"Holdfast-Cluster", "Last-Event-ID"} == set(route.get("headers", []))
        assert "dialects" in route or named["query"] == set(route.get("parameters", []))
    assert operations == {}


def test_it_has_the_routes_of_the_tables(api):
    assert_has_the_routes_of(api.node)


def test_it_has_only_the_dialects_that_are_switched_on(nodes):
    # A reload reaches the HTTP workers one after the other.
    node = nodes.node(config=f"{nodes.directory}/conf", http_workers=1)
    for dialects, paths in (("m2", {"/set"}), ("hraft", {"/key"})):
        with open(f"{nodes.directory}/conf", "w", encoding="utf-8") as f:
            f.write(f"[http]\ndialects = {dialects}\n")
        node.hang_up() if node.process else node.start()
        wait_until(lambda: Described(node).published["paths"].keys() & {"/set", "/key"} == paths, f"the paths of {dialects}")
        assert_has_the_routes_of(node)


# --- the answers ---


def check_keys(api):
    lease = api("grantLease", 201, {"ttl": "1h"})["lease"]
    once = {"key": "app/a b?", "lease": lease, "flags": str(2**64 - 1), "if_none_match": "*", "idempotency_key": "1"}
    first = api("putKey", 201, b"\xff\x00", **once)["revision"]
    api("putKey", 201, b"\xff\x00", **once)
    assert api("getKey", 200, key="app/a b?", ttl=1, min_revision=first) == b"\xff\x00"
    api("getKey", 304, key="app/a b?", ttl=1, if_none_match=f'"{first}"')
    api("putKey", 200, b"{", key="app/a b?", ttl="1h", if_match=f'"{first}"', headers={"Content-Type": "application/json"})
    assert api("getKey", 200, key="app/a b?", level="stale") == b"{"
    api("putKey", 422, b"", key="app/b", idempotency_key="1")
    api("putKey", 412, b"", key="app/a b?", if_none_match="*")
    api("putKey", 412, b"", key="app/b", holdfast_fence="job=1")
    api("putKey", 404, b"", key="app/b", lease="1")
    api("putKey", 413, b"", key="app/b", holdfast_fence="n" * 5000 + "=1")
    api("getKey", 404, key="app/b", level="stale")
    api("getKey", 412, key="first", if_match='"99"')
    assert api("getKey", 400, key="first", revision=10**6)["code"] == "future"
    api("getKey", 410, key="first", holdfast_cluster="0123456789abcdef")
    api("getKey", 504, key="first", level="stale", min_revision=10**6, timeout="10ms")
    for name, body in (("putKey", b""), ("getKey", None), ("deleteKey", None), ("getHistory", None)):
        api(name, 414, body, key="k" * 5000)
    api("deleteKey", 412, key="first", if_match='"99"')
    api("deleteKey", 200, key="app/b")


def check_lists(api):
    puts = [{"put": {"key64": key, "value64": NOT_UTF8}, "if": {"absent": True}} for key in (NOT_UTF8, "//8=")]
    made = api("writeBatch", 200, [*puts, {"put": {"key": "list/a", "value": "1", "ttl": "1h"}}, {"delete": {"key": "none"}}])["revision"]
    assert api("writeBatch", 412, [{"delete": {"key": "list/a"}, "if": {"modify": 1}}])["step"] == 0
    api("writeBatch", 404, [{"put": {"key": "k", "value": "", "lease": "1"}}])
    assert api("listKeys", 200, reverse=1, limit=1, count=1)["next64"] == "//8="
    assert api("listKeys", 200, from_="a", to="z", after="app/", keys=1, limit=1, revision=made)["next"]
    assert api("listKeys", 200, separator="/")["folders"] == ["app/", "list/"]
    assert api("runTransaction", 200, {"then": [{"list": {"separator64": NOT_UTF8}}]})["results"][0]["folders64"] == [NOT_UTF8]
    api("listKeys", 400, prefix="a", to="z")
    assert api("deleteRange", 200, prefix="list/", limit=5)["more"] is False
    api("deleteRange", 400)


def check_transactions(api):
    lease = api("grantLease", 201, {"ttl": "1h"})["lease"]
    compares = [{"key": "first", field: {">": 0}} for field in ("create", "modify", "version")]
    compares += [{"key": "first", "lease": {"=": "0"}}, {"key": "first", "value": {"<": "a"}}, {"prefix": "txn/", "exists": False}]
    compares += [{"key64": NOT_UTF8, "value64": {"!=": ""}}, {"from": "x", "to": "y", "exists": False}]
    put = {"put": {"key": "txn/a", "value": "1", "content_type": "text/plain", "lease": lease, "flags": "1", "previous": True}}
    steps = [put, put, {"get": {"key": "txn/a"}}, {"get": {"key": "none"}}, {"list": {"prefix": "txn/", "count": True}}]
    steps += [{"txn": {"if": [{"lock": "job", "token": 1}], "else": [{"delete": {"key": "txn/a", "previous": True}}]}}]
    steps += [put, {"delete": {"prefix": "txn/", "limit": 1, "previous": True}}, {"put": {"key": "txn/b", "value": "", "ttl": "1h"}}]
    done = api("runTransaction", 200, {"if": compares, "then": steps})
    assert done["succeeded"] and done["results"][0]["previous"] is None and len(done["results"][7]["previous"]) == 1
    api("deleteKey", 200, key="txn/b")
    reads = [{"get": {"key": "txn/b"}}, {"list": {"from64": NOT_UTF8, "after64": NOT_UTF8, "limit": 1, "keys": True, "reverse": False}}]
    assert api("runTransaction", 200, {"then": reads}, revision=done["revision"])["results"][0]["expires"]
    assert not api("runTransaction", 200, {"if": [{"key": "none", "exists": True}], "then": [put]})["succeeded"]
    api("runTransaction", 404, {"then": [{"put": {"key": "k", "value": "", "lease": "1"}}]})
    api("runTransaction", 400, {"then": [put]}, level="stale")


def check_leases(api):
    api("grantLease", 201, {"ttl": "3600500ms", "id": "7", "end": "detach"})
    api("grantLease", 409, {"ttl": "1h", "id": "7"})
    api("writeBatch", 200, [{"put": {"key64": key, "value": "", "lease": "7"}} for key in ("bA==", "/g==", "/v4=")])
    api("renewLease", 200, id="7")
    assert api("getLease", 200, id="7", limit=2)["next64"] and api("getLease", 200, id="7", after="k")["next"] is None
    assert api("listLeases", 200, limit=1)["next"] == "7" and api("listLeases", 200, after="7")["next"] is None
    assert api("listLeases", 200, limit=1, verbose=1)["leases"][0]["key_count"] == 3
    assert api("listSessions", 200, limit=1, after="1") == {"sessions": [], "next": None}
    api("revokeLease", 200, id="7")
    for name in ("renewLease", "getLease", "revokeLease"):
        api(name, 404, id="7")


def check_locks(api):
    token = api("acquireLock", 200, {"ttl": "1h", "value": "me", "delay": "1s"}, name="jobs/a")["token"]
    assert api("acquireLock", 409, {"ttl": "1h", "wait": "0s"}, name="jobs/a")["holder_token"] == token
    api("acquireLock", 404, {"lease": "1"}, name="jobs/b")
    api("putLockValue", 200, b"\xff", name="jobs/a", token=token, holdfast_fence=f"jobs/a={token}")
    lease = api("grantLease", 201, {"ttl": "1h"})["lease"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(api, "acquireLock", 200, {"lease": lease, "wait": "30s"}, name="jobs/a")
        wait_until(lambda: api("getLock", 200, name="jobs/a", lease=lease).get("place"), "the waiter")
        assert api("listLocks", 200, prefix="jobs/", limit=1)["locks"][0]["value64"] == NOT_UTF8
        api("releaseLock", 200, name="jobs/a", token=token)
        assert waiter.result()["token"] > token
    api("releaseLock", 409, name="jobs/a", token=token)
    api("putLockValue", 409, b"", name="jobs/a", token=token)
    assert not api("getLock", 200, name="jobs/b")["held"]


def check_watches(api):
    """They get the changes that the checks above have made."""
    for keys, types in (({}, {"put", "delete"}), ({"lock": "jobs/a"}, {"held", "free"})):
        assert {event["type"] for event in api("watch", 200, since="0", previous=1, wait="30s", **keys)["events"]} <= types
        lines = api("watch", 200, since="0", previous=1, progress="100ms", headers=LINES, **keys)
        assert {event["type"] for event in lines} == {"start", "progress", *types}
        events = api("watch", 200, last_event_id="0", previous=1, progress="100ms", **keys)
        assert [e["modify"] for e in events if "modify" in e] == [e["modify"] for e in lines if "modify" in e]
    assert api("watch", 200, range=["key:a", "from:b", "to:c"], only="put", wait="1ms")["events"] == []


def check_usage(api):
    page = api("getUsage", 200, separator="/", depth=2, limit=1, count=1)
    rest = api("getUsage", 200, after=page["next"])
    assert rest["keys"] == page["count"] - 1 and page["folders"] + rest["folders"]


def check_history(api):
    assert api("getHistory", 200, key="txn/b", limit=1)["versions"][0]["deleted"]
    page = api("getHistory", 200, key="app/a b?", limit=1, keys=1)
    assert api("getHistory", 200, key="app/a b?", before=page["next"])["versions"][0]["flags"]
    assert api("getRevision", 200, time=api("getRevision", 200, revision=page["next"])["time"])["revision"] >= page["next"]
    changes = api("listChanges", 200, prefix="txn/", limit=1, only="delete")
    assert changes["changes"][0]["deleted"]
    changes = api("listChanges", 200, prefix="app/", limit=1, before=changes["revision"])
    assert api("listChanges", 200, prefix="app/", after=changes["next"])["changes"][-1]["created"]
    api("compact", 200, {"revision": api("putKey", 201, b"", key="last")["revision"]})
    oldest = api("getHistory", 200, key="first")["versions"][0]
    assert (oldest["time"], oldest["by"]) == (api("listKeys", 200, prefix="first")["keys"][0]["time"], None)
    api("getHistory", 410, key="first", before=2)
    assert api("getRevision", 410, time="2020-01-01T00:00:00Z")["floor"] > 1
    assert api("watch", 410, since="1", wait="30s")["oldest"] > 1
    api("compact", 400, {"revision": 10**6})
    wait_until(lambda: requests.post(api.node.url + "/v1/purge", timeout=PATIENCE).status_code == 200, "the purge")
    assert api("purgeNode", 200)["purged"] > 1


def check_node(api):
    for name in ("getOpenapi", "getStatus", "getConfig", "getLog", "getBackup", "getMetrics", "getVersion", "listRoutes", "listMembers"):
        api(name, 200)
    for name in ("checkLive", "checkLiveAsEtcd", "checkReady", "checkLeader", "checkHealth"):
        api(name, 200)
    api("checkOne", 200, check="room")
    api("checkOne", 404, check="none")
    api("listRoutes", 200, headers={"Accept": "text/html"})
    api("openPage", 301)
    for file in ("index.html", *re.findall(r'(?:src|href)="([\w/.-]+\.\w+)"', api("getPageFile", 200, file="index.html").decode())):
        api("getPageFile", 200, file=file)
    api("getPageFile", 404, file="none")


def check_dialects(api):
    api("m2Set", 200, key="m2", val="1")
    api("m2Set", 412, key="m2", val="1", holdfast_fence="job=1")
    api("m2Get", 200, key="m2")
    api("m2Get", 404, key="none")
    api("m2Delete", 200, key="m2")
    api("m2Status", 200)
    api("dialectPut", 200, {"a": "1"})
    api("dialectPutWithSlash", 200, {"key": "b", "value": "\0"})
    api("raftKvDemoGet", 200, key="b", level="stale")
    api("raftKvDemoGet", 404, key="none")
    api("raftKvDemoDelete", 200, key="b")
    api("raftdbGet", 200, key="none", level="consistent")
    api("raftdbDelete", 200, key="a")
    api("raftKvExamplePut", 200, {"value": "1"}, key="a")
    api("raftKvExamplePut", 412, {"value": "1"}, key="a", if_none_match="*")
    api("raftKvExampleGet", 200, key="none")
    api("raftKvExampleGetWithoutSlash", 301, key="a")
    api("raftKvExamplePutWithoutSlash", 307, {"value": "1"}, key="a")


def check_quotas(api):
    api("setQuota", 201, {"max_keys": 1, "max_bytes": None}, prefix="quota-")
    api("setQuota", 200, {"max_bytes": 3}, prefix="quota-")
    assert api("putKey", 413, b"", key="quota-a")["quota"]["limit"] == 3
    assert api("listQuotas", 200, prefix="q")["quotas"][0]["max_keys"] is None
    api("deleteQuota", 200, prefix="quota-")
    api("deleteQuota", 404, prefix="quota-")
    assert not api("disarmAlarm", 200)["disarmed"]


def check_issuers(api, issuer):
    issuer.discovery |= {f"{name}_endpoint": f"{issuer.url}/{name}" for name in ("authorization", "token", "device_authorization")}
    corp = issuer.definition(({"groups": "ops"}, "admin"), ({"a": {"b": 1, "c": True}}, "app"), client_id=AUDIENCE, scopes=["openid"])
    for status in 201, 200:
        api("putIssuer", status, corp, name="corp")
    assert api("putIssuer", 409, corp, name="other")["code"] == "audience_in_use"
    assert api("putIssuer", 404, issuer.definition(({"sub": "x"}, "nobody")), name="corp")["code"] == "no_principal"
    api("putIssuer", 201, issuer.definition(audience="down", keys_url=f"{issuer.url}/none", name_claim="email"), name="down")
    wait_until(lambda: api("getIssuer", 200, name="down")["fetch"].get("problem"), "a failed fetch")
    for i in range(31):
        api("putIssuer", 201 if i < 30 else 413, issuer.definition(audience=f"a{i}", keys=issuer.jwks()), name=f"fixed{i}")
    assert len(api("listIssuers", 200)["issuers"]) == 32
    wait_until(lambda: "token_endpoint" in api("listSignIns", 200)["issuers"][0], "the discovery")
    api("deleteIssuer", 200, name="down")
    for name in ("getIssuer", "deleteIssuer"):
        assert api(name, 404, name="down")["code"] == "no_issuer"


def check_a_person(api, issuer):
    assert api("whois", 200, {"token": issuer.token()})["rule"] == 0
    assert api("whois", 200, {"token": issuer.token(groups=None)})["reason"]
    admin, api.token = api.token, issuer.token()
    assert api("whoami", 200)["credential"] == "jwt"
    api("putKey", 201, b"", key="signed")
    api("getKey", 200, key="signed")
    assert api("getHistory", 200, key="signed", by="ann", by_issuer="corp")["versions"][0]["by_issuer"] == "corp"
    assert api("listChanges", 200, by="ann", by_issuer="corp")["changes"][0]["by_issuer"] == "corp"
    api.token = issuer.token(exp=1)
    assert api("whoami", 401)["expired"]
    api.token = admin


def check_access(api):
    api("switchAccessControl", 409, {"enabled": True})
    admin = api("putPrincipal", 201, {"admin": True}, name="admin")["token"]
    grants = [{"prefix": "app/", "allow": ["read", "write"]}, {"prefix64": NOT_UTF8, "on": "locks", "allow": ["read"]}]
    api("putPrincipal", 201, {"grants": grants, "certificate": "app.example"}, name="app")
    app = api("putPrincipal", 200, {"token": "new"}, name="app")["token"]
    api("putPrincipal", 404, {"token": "new"}, name="none")
    api("putPrincipal", 409, {"certificate": "app.example"}, name="other")
    api("switchAccessControl", 200, {"enabled": True})
    api("getOpenapi", 200)
    api("putKey", 401, b"", key="app/a")
    api("m2Get", 401, key="a")
    api.token = app
    api("getKey", 403, key="first")
    assert api("listKeys", 200)["partial"] and api("listLocks", 200)["partial"]
    api.token = admin
    assert api("listPrincipals", 200, limit=1)["next"] and api("listPrincipals", 200, after="admin")["next"] is None
    for status in 201, 200:
        api("putRole", status, {"grants": [{"key": "k", "allow": ["read"]}, {"from": "a", "to": "c", "allow": ["write"]}]}, name="shop")
    assert api("putPrincipal", 200, {"roles": ["shop"], "password": "secret"}, name="app")["has_password"]
    assert api("revokeLogins", 200)["epoch"] > 0
    assert api("dismissBackup", 200)["backup"] == "dismissed"
    assert api("changeSettings", 200, {"strict_rights": True}) == api("getSettings", 200)
    off = "removal_ends_logins", "show_authors", "etcd_jwts", "refuse_passwords"
    assert api("getSettings", 200) == {"strict_rights": True, **dict.fromkeys(off, False)}
    rights = {"grants": [{"prefix": "more/", "allow": ["read"]}]}
    for kind, name in ("Principal", "app"), ("Role", "shop"):
        api(f"grantTo{kind}", 200, rights, name=name)
        api(f"grantTo{kind}", 404, rights, name="nobody")
        for status in 200, 409:
            api(f"revokeFrom{kind}", status, rights, name=name)
    assert api("putPrincipal", 200, {"expires": "2099-01-01T00:00:00Z"}, name="app")["expires"]
    assert api("whoami", 200)["name"] == "admin"
    with Issuer() as issuer:
        check_issuers(api, issuer)
        check_a_person(api, issuer)
    assert api("listRoles", 200)["roles"] == [api("getRole", 200, name="shop")]
    api("deleteRole", 200, name="shop")
    for name in ("getRole", "deleteRole"):
        api(name, 404, name="shop")
    api("getPrincipal", 200, name="app")
    api("deletePrincipal", 200, name="app")
    api("deletePrincipal", 409, name="admin")
    for name in ("getPrincipal", "deletePrincipal"):
        api(name, 404, name="app")
    api("switchAccessControl", 200, {"enabled": False})


def check_a_node_without_a_leader(api, node):
    for name in ("checkReady", "checkLeader", "checkHealth"):
        api(name, 503, at=node)
    assert api("getStatus", 200, at=node)["leader"] is None
    api("listMembers", 200, at=node)
    api("getBackup", 409, at=node)
    api("getConfig", 503, at=node)


def check_members(api, n2, n3, n4):
    api("removeMember", 409, id="n1")
    api("removeMember", 404, id="none")
    api("transferLeadership", 404, {"id": "none"})
    api("addMember", 409, {"id": "wrong", "peer": n2.peer})
    api("addMember", 200, {"id": "n2", "peer": n2.peer, "http": n2.url, "replace": False}, wait="voter")
    wait_until(lambda: is_ready(n2), "the new member")
    api("getStatus", 200, at=n2)
    api("dialectPut", 307, {"a": "1"}, at=n2)
    api("transferLeadership", 200, {"id": "n1"})
    # Adding a member again changes nothing.
    api("m2Join", 200, nodeid="n2", addr=n2.peer)
    api("dialectJoin", 200, {"id": "n2", "addr": n2.peer})
    api("raftKvExampleJoin", 200, {"address": n2.peer})
    api("removeMember", 200, id="n2")
    for node, removal, parameter in ((n3, "m2Leave", "nodeid"), (n4, "raftKvDemoRemove", "id")):
        api("addMember", 200, {"id": node.id, "peer": node.peer}, wait="voter")
        api(removal, 200, **{parameter: node.id})


def test_every_route_answers_as_described(api):
    nodes = api.node.nodes
    others = [nodes.node(f"n{i}").launch() for i in (2, 3, 4)]
    waiting = nodes.node("n5")
    waiting.options["members"] = f"n5={waiting.peer}, n6=127.0.0.1:{free_port()}"
    waiting.launch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load, clients = (pool.submit(api, name, 200, seconds=1) for name in ("measureLoad", "measureClients"))
        for check in (check_keys, check_lists, check_transactions, check_leases, check_locks, check_watches, check_history):
            check(api)
        check_usage(api)
        check_node(api)
        check_quotas(api)
        check_dialects(api)
        for node in (waiting, *others):
            node.wait_workers()
        check_a_node_without_a_leader(api, waiting)
        check_members(api, *others)
        load.result()
        clients.result()
    check_access(api)
    assert set(api.operations) - api.succeeded == set(), "these operations were not tried"
