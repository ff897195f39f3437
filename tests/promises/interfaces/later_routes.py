"""Requests to the native routes beyond keys and members. Each part adds its answers to a Record."""

import functools
import json
import re
import threading

from either import b64, log_in, request, wait_for
from nodes import bearer


def transactions(r, node, since):
    ask = functools.partial(r.ask, node.http)
    nested = {"if": [{"key": "w/1", "create": {"<": 1}}], "else": [{"delete": {"key": "w/2", "previous": True}}]}
    ask("POST", "/v1/txn", {
        "if": [{"key": "w/1", "value": {"=": "1"}}, {"prefix": "g/", "exists": False}, {"key": "w/1", "version": {">": 0}}],
        "then": [{"put": {"key": "w/2", "value": "a", "content_type": "a/b"}}, {"put": {"key": "w/1", "value": "b", "previous": True}},
                 {"get": {"key": "w/2"}}, {"get": {"key": "none"}}, {"list": {"prefix": "w/", "count": True, "reverse": True}},
                 {"txn": nested}],
    })
    for body in {"if": [{"key": "w/1", "modify": {"!=": 0}}], "then": [{"delete": {"prefix": "g/", "limit": 1}}]}, {}, {"than": []}:
        ask("POST", "/v1/txn", body)
    for path in "/v1/kv?from=w/&to=x&reverse=1&count=1", "/v1/kv?from=b&to=a", "/v1/kv/w/1?revision=99999999":
        ask("GET", path)
    ask("GET", f"/v1/kv/w/1?revision={since}", name="a read of the past")


def watches(r, node, since):
    for more in "", "&previous=1", "&only=delete":
        r.ask(node.http, "GET", f"/v1/watch?prefix=w/&since={since}&wait=1s{more}", name="a long poll" + more)
    for headers in {}, {"Accept": "application/x-ndjson"}:
        r.stream(node.http, f"/v1/watch?prefix=w/&since={since}", headers, "delete")


def leases(r, node, _since):
    grant = ["POST", "/v1/leases", {"ttl": "1h", "id": "7"}]
    for line in (grant, grant, ["PUT", "/v1/kv/l?lease=7", "1"], ["PUT", "/v1/kv/l?lease=8", "1"], ["PUT", "/v1/kv/t?ttl=1h", "1"],
                 ["GET", "/v1/kv/t?ttl=1"], ["GET", "/v1/kv/l"], ["POST", "/v1/leases/7/renew"], ["GET", "/v1/leases/7"],
                 ["GET", "/v1/leases"], ["DELETE", "/v1/leases/7"], ["GET", "/v1/leases/7"]):
        r.ask(node.http, *line)


def locks(r, node, _since):
    ask = functools.partial(r.ask, node.http)
    token = json.loads(ask("POST", "/v1/locks/job", {"ttl": "1h", "value": "alice"}).body)["token"]
    for line in (["POST", "/v1/locks/job", {"ttl": "1h", "wait": "50ms"}], ["GET", "/v1/locks/job"], ["GET", "/v1/locks?prefix=j"],
                 ["PUT", "/v1/kv/f", "1", {"Holdfast-Fence": "job=1"}], ["DELETE", "/v1/locks/job?token=1"]):
        ask(*line)
    ask("PUT", "/v1/kv/f", "1", {"Holdfast-Fence": f"job={token}"}, name="a write with a fence")
    ask("PUT", f"/v1/locks/job?token={token}", "bob", name="a new value of a lock")
    ask("DELETE", f"/v1/locks/job?token={token}", name="a release")
    ask("GET", f"/v1/watch?lock=job&since={token}&wait=1s", name="a watch of a lock")


def list_of_routes(r, node, _since):
    found = {}
    for route in node.json("GET", "/")["routes"]:
        words = [word for value in route.values() if isinstance(value, list) for word in value]
        found |= {f"{route['method']} {route['path']} {word}": 1 for word in ["", *words]}
    r.note("routes, parameters and headers of GET /", 200, json.dumps(found))


def browsing(r, node, _since):
    """Folders, flags, histories and times."""
    ask = functools.partial(r.ask, node.http)
    for key in "app/a", "app/b/", "app/b/1", "app/b/c/2", "app/c::d", "app/%FF/x":
        ask("PUT", "/v1/kv/" + key, "red", {"Content-Type": "text/plain"})
    red = node.status()["revision"]
    ask("PUT", f"/v1/kv/app/a?flags={2**64 - 1}", "blue")
    ask("POST", "/v1/batch", [{"put": {"key": "app/f", "value": "1", "flags": "7"}}, {"put": {"key": "app/g", "value": "1", "flags": 8}}])
    ask("POST", "/v1/txn", {"then": [{"get": {"key": "app/f"}}, {"list": {"prefix": "app/g"}}]})
    ask("GET", "/v1/kv/app/a")
    ask("DELETE", "/v1/kv/app/a")
    for query in "/", "::", "/&limit=1", "/&after=app/b/", "/&keys=1&count=1", "/&reverse=1":
        ask("GET", "/v1/kv?prefix=app/&separator=" + query)
    for path in "app/a", "app/a?limit=1", "app/a?keys=1", "app/a?level=stale", "app/%FF/x", "none":
        ask("GET", "/v1/history/" + path)
    ask("GET", f"/v1/kv?prefix=app/&separator=/&revision={red}", name="the folders of the past")
    ask("GET", f"/v1/history/app/a?before={red + 1}", name="a further page of a history")
    ask("GET", f"/v1/watch?key=app/a&since={red}&wait=1s", name="flags in an event")
    when = json.loads(ask("GET", f"/v1/revision?revision={red}", name="the time of a revision").body).get("time")
    r.fact("the form of a time", re.sub(r"\d", "0", when or ""))
    for query in "", "?time=2200-01-01T00:00:00Z", "?time=2020-01-01T12:00:00%2B01:00":
        ask("GET", "/v1/revision" + query)
    for cluster, name in (node.status()["cluster"], "its"), ("0123456789abcdef", "another"):
        ask("GET", "/v1/kv/app/f", None, {"Holdfast-Cluster": cluster}, name=f"a request that names {name} cluster")
    for tags, name in (f'"1", "{red}"', "its own"), ('"1", "2"', "others"):
        ask("PUT", "/v1/kv/app/%FF/x", "1", {"If-Match": tags}, name=f"If-Match with a list of ETags, {name}")
    ask("GET", "/v1/backup?level=linearizable&timeout=5s", how="head")


def quotas(r, node, _since):
    """Also usage, the history of a prefix, and the probes of etcd."""
    ask = functools.partial(r.ask, node.http)
    for line in (
        ["PUT", "/v1/kv/q/a/1", "12"], ["PUT", "/v1/quotas/q/", {"max_bytes": 100, "max_keys": 2}],
        ["PUT", "/v1/quotas/%FF", {"max_keys": 0}], ["PUT", "/v1/kv/q/b", "1", {"Content-Type": "a/b"}], ["PUT", "/v1/kv/q/c", "1"],
        ["PUT", "/v1/kv/q/b", "x" * 100], ["GET", "/set?key=q/c&val=1"], ["POST", "/v3/kv/put", {"key": b64("q/c")}],
        ["POST", "/v1/batch", [{"delete": {"key": "q/b"}}, {"put": {"key": "q/c", "value": "1"}}]],
        ["PUT", "/v1/quotas/q/", {"max_bytes": 200}], ["GET", "/v1/quotas"], ["GET", "/v1/quotas?prefix=q"], ["DELETE", "/v1/quotas/%FF"],
        ["DELETE", "/v1/quotas/none"], ["POST", "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}],
        ["PUT", "/v1/kv/other", "1"], ["GET", "/v1/quotas?prefix=none"], ["GET", "/health", None, None, "head"],
        ["GET", "/health?exclude=NOSPACE&serializable=true"], ["DELETE", "/v1/alarm"], ["DELETE", "/v1/alarm"],
        ["GET", "/livez/serializable_read"], ["GET", "/readyz/linearizable_read"],
    ):
        ask(*line)
    for query in "", "&depth=2", "&depth=0&count=1", "&separator=a", "&limit=1", "&after=q/a/1":
        ask("GET", "/v1/usage?prefix=q/" + query)
    for query in "", "&only=delete", "&limit=1":
        ask("GET", "/v1/history?prefix=q/" + query)


def roles_and_clients(r, node, _since):
    grants = [{"prefix": "q/", "allow": ["read"]}, {"key": "flag", "allow": ["write"]}]
    role = ["PUT", "/v1/roles/shop", {"grants": [*grants, {"from": "a", "to": "m", "allow": ["read", "write"]}]}]
    for line in (role, role, ["GET", "/v1/roles/shop"], ["GET", "/v1/roles"],
                 ["PUT", "/v1/access/ann", {"roles": ["shop"], "password": "secret"}], ["GET", "/v1/access/ann"],
                 ["DELETE", "/v1/roles/shop"], ["GET", "/v1/roles/shop"], ["GET", "/v1/access/ann"], ["DELETE", "/v1/access/ann"],
                 ["POST", "/v1/leases", {"ttl": "1h", "id": "-7"}], ["GET", "/v1/sessions"], ["DELETE", "/v1/leases/-7"]):
        r.ask(node.http, *line)
    # The list has a client only if one writes while the node measures.
    asking = threading.Thread(target=r.ask, args=(node.http, "GET", "/v1/clients?seconds=1"), kwargs={"how": "shape"})
    asking.start()
    while asking.is_alive():
        request(node.http, "PUT", "/v1/kv/first", "1")
        asking.join(0.2)


def compaction(r, node, since):
    r.ask(node.http, "POST", "/v1/compact", {"revision": since + 1}, name="a compaction")
    r.ask(node.http, "GET", f"/v1/kv/w/1?revision={since}", name="a read of what is compacted")


def purge(r, node, _since):
    wait_for(lambda: (done := node.json("POST", "/v1/purge"))["purged"] == done["compacted"], "the purge")
    r.ask(node.http, "POST", "/v1/purge", how="shape")


def access(r, node, _since):
    ask = functools.partial(r.ask, node.http)
    admin = bearer(json.loads(ask("PUT", "/v1/access/admin", {"admin": True}).body)["token"])
    app = bearer(json.loads(ask("PUT", "/v1/access/app", {"grants": [{"prefix": "w/", "allow": ["read"]}]}).body)["token"])
    ask("PUT", "/v1/access", {"enabled": True})
    for who, headers in ("nobody", None), ("app", app), ("admin", admin):
        for line in ("GET /v1/kv/w/1", "PUT /v1/kv/w/1", "GET /v1/kv?prefix=w&keys=1", "GET /get?key=first", "GET /v1/access",
                     "GET /v1/access/app", "DELETE /v1/access/admin", "DELETE /v1/access/app"):
            ask(*line.split(), "1" if line.startswith("PUT") else None, headers, name=f"{who}: {line}")
    ask("PUT", "/v1/access", {"enabled": False}, admin, name="access off")


def revocations(r, node, _since):
    """The end of a token and of all logins, and the digest of the state hash."""
    def digest(who):
        return node.json("GET", "/v1/status", None, who)["hash"]

    rights = {"adm": {"admin": True}, "ann": {"password": "secret", "grants": [{"prefix": "w/", "allow": ["read"]}]}}
    admin, ann = [bearer(node.json("PUT", "/v1/access/" + name, body)["token"]) for name, body in rights.items()]
    node.json("PUT", "/v1/access", {"enabled": True})
    login = log_in(node, "ann", "secret")
    wait_for(lambda: digest(ann).strip("0"), "a digest")
    r.fact("the form of a digest", f"{len(digest(ann))} digits; it is the hash: {digest(ann) == digest(admin)}")
    for who, headers, line, body in (
        ("admin", admin, "GET /v1/access/ann", None), ("admin", admin, "PUT /v1/access/ann", {"token": "none"}),
        ("a revoked token", ann, "GET /v1/kv/w/1", None), ("a login", login, "DELETE /v1/logins", None),
        ("admin", admin, "DELETE /v1/logins", None), ("a revoked login", login, "GET /v1/kv/w/1", None),
    ):
        r.ask(node.http, *line.split(), body, headers, name=f"{who}: {line}")
    node.json("PUT", "/v1/access", {"enabled": False}, admin)


def authors_and_rights(r, node, _since):
    """Also tokens that expire, the settings of the cluster, and issuers."""
    grant = {"grants": [{"prefix": "w/", "allow": ["read", "write"]}]}
    admin = bearer(node.json("PUT", "/v1/access/adm", {"token": "new"})["token"])
    eve = bearer(node.json("PUT", "/v1/access/eve", {"grants": [], "expires": "2100-01-01T00:00:00Z"})["token"])
    node.json("PUT", "/v1/roles/staff", {"grants": []})
    node.json("PUT", "/v1/access", {"enabled": True})
    for who, headers, line, body in (
        ("admin", admin, "POST /v1/roles/staff/grant", grant), ("admin", admin, "POST /v1/access/eve/grant", {"roles": ["staff"]}),
        ("eve", eve, "GET /v1/whoami", None), ("eve", eve, "PUT /v1/kv/w/by", "1"), ("eve", eve, "GET /v1/history/w/by", None),
        ("admin", admin, "GET /v1/history/w/by", None), ("admin", admin, "GET /v1/kv/w/by", None),
        ("admin", admin, "GET /v1/history?prefix=w/&by=eve", None), ("admin", admin, "POST /v1/access/eve/revoke", grant),
        ("admin", admin, "POST /v1/roles/staff/revoke", grant), ("admin", admin, "GET /v1/access/eve", None),
        ("admin", admin, "GET /v1/issuers", None), ("admin", admin, "DELETE /v1/issuers/none", None),
    ):
        r.ask(node.http, *line.split(), body, headers, name=f"{who}, with authors: {line}")
    node.json("PUT", "/v1/access", {"enabled": False}, admin)


# Each builds on the keys of those before it.
PARTS = (transactions, watches, leases, locks, list_of_routes, browsing, quotas, roles_and_clients, compaction, purge, access, revocations,
         authors_and_rights)


def ask_all(r, node):
    since = node.json("PUT", "/v1/kv/w/1", 1)["revision"]
    for path in "/", "/version", "/health", "/v1/config", "/v1/log", "/v1/hot?seconds=1", "/ui", "/ui/":
        r.ask(node.http, "GET", path, how="shape")
    for part in PARTS:
        part(r, node, since)
