"""etcd's API, by etcdctl and by the JSON gateway, under both programs."""

import functools
import re

from answers import Record, as_json, on_both
from either import SMALL, b64, by_etcd, by_holdfastd, first_lines, guard, run
from nodes import bearer

LEASE = {"ID": str(2**63 - 1)}
KEY, ALL = {"key": b64("e/g")}, {"key": b64("e/"), "range_end": b64("e0")}


class Script:
    def __init__(self, build, like, form):
        self.build, self.form, self.record = build, form, Record()
        (self.node,) = form(build, 1, [*SMALL, "--access-bcrypt-cost", "4"], like)
        self.since = self.node.status()["revision"]
        self.etcdctl = functools.partial(self.record.etcdctl, self.node)
        self.stream = functools.partial(self.record.stream, self.node.http)

    def post(self, path, body, how="exact", token=None, name=None):
        headers = None if token is None else {"Authorization": token}
        name = name and f"POST /v3/{path} {name}".strip()
        return as_json(self.record.ask(self.node.http, "POST", "/v3/" + path, body, headers, how, name).body) or {}

    def each(self, *lines, **how):
        for line in lines:
            self.etcdctl(line, **how)

    def by_etcdctl(self):
        r, node, first = self.record, self.node, str(self.since + 1)
        for _ in range(2):
            self.post("lease/grant", LEASE | {"TTL": 3600})
        self.each("put e/a 1", "put e/a 2 --prev-kv", "put e/b 0 --lease 7fffffffffffffff", "put e/b 3 --ignore-lease",
                  "put e/a --ignore-value", "put e/c 1 --lease 1", "put e/none --ignore-value", "get e/a", "get e/none", "get e/ --prefix",
                  "get e/b --from-key --limit 1", "get e/a e/c --keys-only --consistency s",
                  "get e/ --prefix --sort-by VALUE --order DESCEND", "get e/ --prefix --sort-by MODIFY", "get e/a --rev 99999999",
                  "lease list", "lease keep-alive --once 7fffffffffffffff", "del e/a --prev-kv", "del e/none", "alarm list", "member list",
                  "lock e/job true")
        self.etcdctl("get e/a --rev", first)
        for value in "34":
            steps = f'value("e/b") = "{value}"\ncreate("e/t") = "0"\n\nput e/t 1\nget e/t\ndel e/t2\n\nget e/b\n\n'
            self.etcdctl("txn", stdin=steps.encode())
        r.note("etcdctl watch", 0, first_lines(node.etcdctl("watch", "e/a", "--prev-kv", "--rev", first), 18))
        r.note("etcdctl elect", 0, re.sub("/.*", "/LEASE", first_lines(node.etcdctl("elect", "vote", "alice"), 2)))
        self.each("lease timetolive 7fffffffffffffff --keys", "lease grant 60", "endpoint status", "endpoint health", "endpoint hashkv",
                  how="shape")
        self.each("defrag", "snapshot save saved.db", how="head")
        status = run([self.build.ctl, "-e", node.http, "backup", "--verify", "saved.db"], node.root)[0]
        r.fact("holdfastctl backup --verify of that", status)

    def keys_by_gateway(self):
        for prefix in "/v3beta", "/v3alpha":
            self.record.ask(self.node.http, "POST", prefix + "/kv/put", KEY | {"value": b64(prefix), "prevKv": True})
        for more in ({}, {"count_only": True}, {"limit": "1", "sort_order": "DESCEND", "sort_target": 1}, {"min_mod_revision": 99999999},
                     {"revision": 99999999}):
            self.post("kv/range", ALL | more, name=str(more))
        self.post("kv/txn", {
            "compare": [KEY | {"target": "VERSION", "result": "GREATER", "version": 1},
                        {"key": b64("e/b"), "target": "LEASE", "lease": LEASE["ID"]}],
            "success": [{"request_txn": {"success": [{"request_put": KEY | {"value": b64("3")}}]}}, {"request_range": KEY}],
        })
        self.post("kv/txn", {"success": [{"request_put": KEY}] * 2})
        self.post("kv/put", {})
        self.post("kv/deleterange", KEY | {"prev_kv": True})
        watch = KEY | {"start_revision": self.since, "filters": ["NOPUT"], "prev_kv": True, "watch_id": 5}
        self.stream("/v3/watch", {}, "DELETE", {"create_request": watch})

    def locks_and_leases_by_gateway(self):
        post, chair = self.post, {"name": b64("chair")}
        post("lock/unlock", {"key": post("lock/lock", {"name": b64("job"), "lease": LEASE["ID"]}).get("key")})
        leader = post("election/campaign", chair | {"lease": LEASE["ID"], "value": b64("alice")}).get("leader")
        post("election/proclaim", {"leader": leader, "value": b64("bob")}, name="by the leader")
        post("election/leader", chair)
        self.stream("/v3/election/observe", {}, "kv", chair)
        post("election/resign", {"leader": leader}, name="by the leader")
        post("election/leader", chair)
        for path in "lease/timetolive", "kv/lease/timetolive", "lease/leases", "maintenance/status":
            post(path, LEASE | {"keys": True}, "shape")
        for path in "cluster/member/list", "maintenance/alarm", "lease/keepalive", "lease/revoke", "kv/lease/revoke", "lease/timetolive":
            post(path, LEASE)
        self.etcdctl("get e/b")

    def compaction(self):
        self.etcdctl("compaction", str(self.since + 2), how="head")
        self.etcdctl("get e/a --rev", str(self.since + 1))
        self.stream("/v3/watch", {}, "compact_revision", {"create_request": KEY | {"start_revision": self.since}})

    def later_methods(self):
        self.post("kv/rangestream", ALL)
        self.post("maintenance/hash", {}, "shape")
        self.post("lease/grant", {"ID": -7, "TTL": 3600})
        self.post("kv/put", KEY | {"lease": -7})
        self.post("kv/range", KEY)
        self.post("lease/revoke", {"ID": -7})

    def users(self):
        """All of etcd's Auth. It leaves access control off, and no user."""
        self.each("auth enable", "user add root:top", "user add root:top", "role add root", "user grant-role root root",
                  "user add ann:secret", "user add bot --no-password", "role add shop", "role add shop",
                  "role grant-permission shop readwrite e/ --prefix", "role grant-permission shop read a m",
                  "role grant-permission shop write flag", "user grant-role ann shop", "user grant-role ann none", "user get ann",
                  "user list", "role get shop", "role list")
        self.post("auth/status", {})
        self.etcdctl("auth enable", how="head")
        for line in ("put e/u 1", "get b", "put b 1", "put flag 1", "get flag2 z", "user get ann", "user list", "lease grant 60",
                     "user add eve:x"):
            self.etcdctl(line + " --user ann:secret", how="shape" if "lease" in line else "exact")
        self.each("get b", "get b --user ann:wrong", "get b --user bot:x", "member list")
        token = self.post("auth/authenticate", {"name": "ann", "password": "secret"}, name="with a password").get("token", "")
        self.post("kv/range", {"key": b64("e/u")}, token=token, name="with its token")
        self.record.ask(self.node.http, "GET", "/v1/kv/e/u", None, bearer(token), name="GET /v1/kv with its token")
        self.etcdctl("user passwd ann --interactive=false --user root:top", stdin=b"other\n")
        self.post("kv/range", {"key": b64("e/u")}, token=token, name="after a new password")
        for line in *["role revoke-permission shop a m"] * 2, "user revoke-role ann shop", "user delete root", "role delete shop":
            self.etcdctl(line + " --user root:top")
        self.etcdctl("get e/u --user ann:other")
        self.etcdctl("auth disable --user root:top", how="head")
        self.each("user delete ann", "user delete bot", "user delete root", "role delete root", "user get ann")

    def principals(self):
        """Those of /v1, whose tokens serve as passwords."""
        self.post("lease/grant", {"ID": 99, "TTL": 3600})
        tokens = guard(self.node)
        app, root = f"app:{tokens['app']}", f"root:{tokens['root']}"
        self.each("get e/t", "get e/t --user app:wrong")
        self.etcdctl("get e/t --user", app)
        self.etcdctl("put e/t 2 --user", app)
        token = self.post("auth/authenticate", {"name": "root", "password": tokens["root"]}, name="with a token").get("token", "")
        self.post("kv/put", KEY, token=token, name="with that token")
        self.etcdctl("user get app --user", root)
        self.etcdctl("role get holdfast:app --user", root)
        if self.form is by_etcd:
            self.etcdctl("defrag --user", app)
            self.post("lease/keepalive", {"ID": 99}, name="of a lease from before access control, without a token")
        for body in {"version": "3.5"}, {"action": "CANCEL"}:
            self.post("maintenance/downgrade", body, token=token, name=str(body))


def play(build, like, form):
    script = Script(build, like, form)
    script.by_etcdctl()
    script.keys_by_gateway()
    script.locks_and_leases_by_gateway()
    script.compaction()
    script.record.ask(script.node.http, "GET", "/version", how="shape")
    script.later_methods()
    script.users()
    script.principals()
    return script.record, script.node


def test_holdfastd(old, new, verdict):
    on_both(verdict, "etcd", functools.partial(play, form=by_holdfastd), old, new)


def test_the_program_etcd(old, new, verdict):
    on_both(verdict, "the program etcd", functools.partial(play, form=by_etcd), old, new)
