"""Fills a cluster of the old build with all that it can store, and looks for that in a cluster of today."""

import base64
import glob
import json
import os
import urllib.parse

from answers import as_json
from either import b64, log_in, many_writes, request, run, wait_for
from nodes import PATIENCE, bearer, wait_until
from verdict import unless

TYPES = [None, "text/plain; charset=utf-8", "image/png", "text/caf\xe9", "a/" + "b" * 1022]
ODD_KEYS = [bytes(range(256)), b"\0", b"\xff\xfe", b"k" * 4096, "ключ/é".encode(), b"a b+c%2F?#", b"a\r\nb"]
ODD_VALUES = [b"", bytes(range(256)), b"x" * (1 << 20), "é".encode()]


def storing(old):
    """Arguments with which the old build stores all that it can. With so little memory, most of the past is in the archive."""
    args = ["--consul-listen", "CONSUL", "--window-memory", "1MiB"] * old.has("[consul] listen")
    return args + ["--state-quota", "1GiB", "--etcd-max-request-bytes", "3MiB", "--access-bcrypt-cost", "4"] * old.has("/v1/roles")


def quote(key):
    return urllib.parse.quote(key, safe="")


def bytes_of(holder, name):
    return base64.b64decode(holder[name + "64"]) if name + "64" in holder else holder[name].encode()


def changes(then, now, path=""):
    """What of a JSON value is not in a later one. Stored data has no value that may vary."""
    if isinstance(then, dict) and isinstance(now, dict):
        return [fault for name in then for fault in changes(then[name], now.get(name), f"{path}.{name}")]
    if isinstance(then, (list, tuple)) and isinstance(now, (list, tuple)) and len(then) == len(now):
        return [fault for i in range(len(then)) for fault in changes(then[i], now[i], f"{path}[{i}]")]
    return unless(then == now, f"{path} {then!r:.80} -> {now!r:.80}")


class Stored:
    """A view is a request whose answer must stay: (method, path, body, the member of the answer that counts)."""

    def __init__(self, node, old, writes):
        self.old, self.auth, self.token, self.repeats, self.views, self.past = old, {}, "", [], [], []
        self.put_keys(node)
        for words, fill in (("/v1/locks", self.put_leases), ("/v1/compact", self.make_past), ("[consul] listen", self.use_other_apis),
                            ("/v1/roles", self.share), ("/v1/access", self.put_principals), ("/v1/logins", self.revoke)):
            if old.has(words):
                fill(node)
        self.remember(node, "early")
        if writes:
            many_writes(node, writes)
            wait_for(lambda: node.status()["first"] > 100, "a compaction of the log")
        self.remember(node, "late")
        if self.auth:
            node.json("PUT", "/v1/access", {"enabled": True})
        self.keys = self.read(node)
        self.views, self.past = ([(view, self.look(node, *view)) for view in views] for views in (self.views, self.past))
        assert [(view, seen) for view, seen in self.views + self.past if seen[0] != 200 or not seen[1]] == []

    # --- what the old build stores ---

    def put_keys(self, node):
        for i, key in enumerate(ODD_KEYS):
            for value in b"first", ODD_VALUES[i % 4]:
                request(node.http, "PUT", "/v1/kv/" + quote(key), value, {"Content-Type": TYPES[i % 5]} if TYPES[i % 5] else {})
        node.json("POST", "/v1/batch", [{"put": {"key": f"batch/{i}", "value": str(i)}} for i in range(2500)])
        node.json("DELETE", "/v1/kv?prefix=batch/1")
        node.get("/set?key=m2&val=1")

    def put_leases(self, node):
        node.json("POST", "/v1/leases", {"ttl": "1h", "id": "7"})
        node.json("PUT", "/v1/kv/leased?lease=7", 1)
        node.json("PUT", "/v1/kv/expires?ttl=1h", 1)
        self.lock = node.json("POST", "/v1/locks/job", {"lease": "7", "value": "alice"})["token"]

    def make_past(self, node):
        """It also leaves garbage in value files. Values have 1 to 4,000 bytes."""
        for turn in range(4):
            batch = [{"put": {"key": f"past/{i % 7}/{i}", "value": str(turn) * (1 + i * i % 4000)}} for i in range(0, 300, 1 + turn % 2)]
            revision = node.json("POST", "/v1/batch", batch + [{"delete": {"key": "past/1/1"}}] * (turn == 1))["revision"]
            self.past.append(("GET", f"/v1/kv?prefix=past/&level=stale&revision={revision}", None, "keys"))
        self.past.append(("GET", f"/v1/watch?prefix=past/1/&level=stale&previous=1&wait=1s&since={revision - 3}", None, "events"))
        if self.old.has("/v1/history"):
            self.past.append(("GET", "/v1/history/past/1/1?level=stale", None, "versions"))
            self.past.append(("GET", f"/v1/revision?level=stale&revision={revision}", None, "time"))
            self.views.append(("GET", "/v1/kv?prefix=past/&separator=/", None, "folders"))

    def use_other_apis(self, node):
        def consul(path, body):
            return json.loads(request(node.consul, "PUT", "/v1/" + path, body)[2])

        def is_archived():
            node.json("PUT", "/v1/kv/first", 1)
            return min(os.listdir(node.data + "/window")).endswith(".segment") and glob.glob(node.data + "/state/values.*")

        bodies = {"Name": "é", "TTL": "1h", "LockDelay": "59s"}, {"Node": "there", "Behavior": "delete"}
        a, b = self.sessions = [consul("session/create", json.dumps(body))["ID"] for body in bodies]
        for path in f"flags?flags={2**64 - 1}", f"held?acquire={b}", f"held?release={b}", f"held?acquire={a}&flags=7", f"other?acquire={b}":
            assert consul("kv/consul/" + path, "v" * 200), path
        for path in "kv/consul/?recurse", f"session/info/{a}", f"session/info/{b}":
            self.views.append(("GET", "CONSUL/v1/" + path, None, None))
        for lease, ttl in (1, 3600), (2**63 - 1, 9 * 10**9):
            node.json("POST", "/v3/lease/grant", {"ID": lease, "TTL": ttl})
            node.json("POST", "/v3/kv/put", {"key": b64(f"etcd/{lease}"), "lease": lease})
            self.views += [("POST", "/v3/lease/timetolive", {"ID": lease, "keys": True}, member) for member in ("grantedTTL", "keys")]
        self.views.append(("POST", "/v3/kv/range", {"key": b64("etcd/"), "range_end": b64("etcd0")}, "kvs"))
        many_writes(node, 3000)
        wait_for(is_archived, "value files, and a past that only the archive has")

    def share(self, node):
        """Quotas; etcd's users, roles and passwords; a negative lease; and a value above the former limit."""
        def grant(kind, *ends):
            return {"name": "shop", "perm": {"permType": kind, **dict(zip(("key", "range_end"), map(b64, ends)))}}

        node.json("PUT", "/v1/quotas/shop/", {"max_bytes": 10**6, "max_keys": 2})
        node.json("PUT", "/v1/quotas/%FF", {"max_keys": 0})
        node.json("POST", "/v3/lease/grant", {"ID": -7, "TTL": 3600})
        node.json("POST", "/v3/kv/put", {"key": b64("shop/leased"), "lease": -7})
        node.json("PUT", "/v1/kv/shop/a", 1)
        node.json("PUT", "/v1/kv/large", "x" * (2 << 20))
        for path, body in (
            ("role/add", {"name": "shop"}), ("role/grant", grant("READWRITE", "shop/", "shop0")), ("role/grant", grant("READ", "m2")),
            ("user/add", {"name": "ann é", "password": "first"}), ("user/changepw", {"name": "ann é", "password": "sécret"}),
            ("user/grant", {"user": "ann é", "role": "shop"}), ("user/add", {"name": "bot", "options": {"no_password": True}}),
        ):
            node.json("POST", "/v3/auth/" + path, body)
        grants = [{"from": "m", "to": "n", "allow": ["read"]}, {"prefix": "j", "on": "locks", "allow": ["write"]}]
        node.json("PUT", "/v1/roles/range", {"grants": grants})
        node.json("PUT", "/v1/access/bob", {"roles": ["range"], "password": "other", "grants": [{"key": "shop/a", "allow": ["read"]}]})
        self.views += [
            ("GET", "/v1/quotas?prefix=shop", None, "quotas"), ("GET", "/v1/quotas?prefix=%FF", None, "quotas"),
            ("GET", "/v1/roles", None, "roles"), ("GET", "/v1/access", None, "principals"),
            ("POST", "/v3/auth/role/get", {"role": "shop"}, "perm"), ("GET", "/v1/usage?prefix=past/", None, "folders"),
            ("POST", "/v3/lease/timetolive", {"ID": -7, "keys": True}, "keys"),
        ]
        self.past.append(("GET", "/v1/history?prefix=past/1/&level=stale", None, "changes"))

    def put_principals(self, node):
        self.token = node.json("PUT", "/v1/access/admin", {"admin": True})["token"]
        self.auth = bearer(self.token)
        self.app = bearer(node.json("PUT", "/v1/access/app", {"grants": [{"prefix": "m", "allow": ["read"]}]})["token"])

    def revoke(self, node):
        self.revoked = bearer(node.json("PUT", "/v1/access/gone", {"admin": True})["token"])
        node.json("PUT", "/v1/access/gone", {"token": "none"})
        self.epoch = node.json("DELETE", "/v1/logins")["epoch"]

    def remember(self, node, name):
        """Writes whose repetition must get the first answer."""
        batch = json.dumps([{"put": {"key": f"{name}/{i}", "value": "1"}} for i in range(3)] + [{"delete": {"key": "none"}}])
        for i, (method, path, body, headers) in enumerate((
            ("PUT", "/v1/kv/" + name, "1", {}), ("PUT", "/v1/kv/first", "1", {"If-None-Match": "*"}), ("POST", "/v1/batch", batch, {}),
            ("DELETE", f"/v1/kv/{name}/0", None, {}), ("DELETE", f"/v1/kv?prefix={name}/1", None, {}),
        )):
            line = method, path, body, headers | self.auth | {"Idempotency-Key": f"{name}-{i}"}
            self.repeats.append((line, request(node.http, *line)))

    def copies(self, node):
        """{name: path} of the files in which the old build hands out its data."""
        files = {"backup": node.root + "/backup"}
        with open(files["backup"], "wb") as file:
            file.write(node.get("/v1/backup", self.auth)[2])
        if self.old.has("etcdctl snapshot save"):
            files["snapshot of etcdctl"] = node.root + "/saved.db"
            assert run(node.etcdctl("--user", "admin:" + self.token, "snapshot", "save", files["snapshot of etcdctl"]))[0] == 0
        if self.old.has_ctl:
            files["export"] = node.root + "/export"
            assert run([self.old.ctl, "-e", node.http, "export", "", files["export"]], env={"HOLDFAST_TOKEN": self.token})[0] == 0
        return files

    # --- what a node has of it ---

    def read(self, node):
        """{key: (value, create, modify, version, lease, flags)}. The odd keys also have their content type."""
        keys, query = {}, ""
        while query is not None:
            page = node.json("GET", "/v1/kv" + query, None, self.auth)
            for one in page["keys"]:
                keys[bytes_of(one, "key")] = bytes_of(one, "value"), *map(one.get, ("create", "modify", "version", "lease", "flags"))
            query = "?after=" + quote(bytes_of(page, "next")) if page.get("next") or page.get("next64") else None
        for key in ODD_KEYS:
            status, headers, _ = node.get("/v1/kv/" + quote(key), self.auth)
            assert status < 500, status
            keys[key] = *keys.get(key, ()), headers.get("content-type")
        return keys

    def look(self, node, method, path, body, member):
        to = node.consul if path.startswith("CONSUL") else node.http
        status, _, text = request(to, method, path.removeprefix("CONSUL"), body and json.dumps(body), self.auth)
        return status, json.loads(text).get(member) if member and status == 200 else as_json(text.decode())

    def view_faults(self, node, views):
        return [f"{view[1]:.60}: {fault}" for view, then in views for fault in changes(then, self.look(node, *view))[:1]]

    def past_faults(self, group):
        """One node with the whole past is enough. One that has received a snapshot has none, or is still fetching it."""
        try:
            wait_until(lambda: any(not self.view_faults(node, self.past) for node in group), seconds=PATIENCE)
        except AssertionError:
            return min((self.view_faults(node, self.past) for node in group), key=len)
        return []

    def repeat_faults(self, node):
        for line, (status, _, body) in self.repeats:
            again, headers, answer = request(node.http, *line)
            first = {name: value for name, value in json.loads(body).items() if name != "error"}
            if (again, headers.get("holdfast-replayed")) != (status, "true") or any(json.loads(answer).get(k) != first[k] for k in first):
                yield f"{line[:2]} repeated: {status} {body!r} -> {again} {answer!r}"

    def user_faults(self, node):
        """A password still logs in, its roles give what they gave, and a quota still refuses."""
        answers = []
        for name, password in ("ann é", "sécret"), ("bob", "other"):
            login = log_in(node, name, password)
            for method, key in ("GET", "m2"), ("GET", "shop/a"), ("GET", "first"), ("PUT", "shop/b"):
                answers.append(request(node.http, method, "/v1/kv/" + key, None, login)[0])
        return unless(answers == [200, 200, 403, 413, 200, 200, 403, 403], f"users, their roles and a quota: {answers}")

    def access_faults(self, node):
        answers = [node.get("/v1/kv/" + key, headers)[0] for key, headers in (("m2", {}), ("m2", self.app), ("first", self.app))]
        faults = unless(answers == [401, 200, 403], f"access control has changed: {answers}")
        if self.old.has("/v1/roles"):
            faults += self.user_faults(node)
        if self.old.has("/v1/logins"):
            faults += unless(node.get("/v1/kv/m2", self.revoked)[0] == 401, "a revoked token is back")
            wait_for(lambda: node.json("GET", "/v1/status", None, self.app)["hash"].strip("0"), "the secret for the digest of the hash")
        return faults

    def faults(self, node, restored=False, load=None):
        """A restore keeps neither locks nor the answers of writes. The keys in load/ were written later, by a Load or a test."""
        now = self.read(node)
        faults = [f"{key!r:.40}: {then!r:.80} -> {now.get(key)!r:.80}" for key, then in self.keys.items() if now.get(key) != then]
        faults += [f"{key!r:.40} has appeared" for key in now if key not in self.keys and not key.startswith(b"load/")]
        if load:
            faults += load.faults(now)
        if not restored:
            faults += self.repeat_faults(node)
        if self.old.has("/v1/locks"):
            faults += unless("holdfast-ttl" in node.get("/v1/kv/expires?ttl=1", self.auth)[1], "a key has lost its time to live")
            faults += unless(restored or node.json("GET", "/v1/locks/job", None, self.auth).get("token") == self.lock, "the lock is lost")
        if self.auth:
            faults += self.access_faults(node)
        return faults + self.view_faults(node, self.views)

    def session_faults(self, node):
        a, b = self.sessions
        steps = (f"kv/consul/held?acquire={b}", f"session/destroy/{a}", f"kv/consul/held?acquire={b}", f"session/destroy/{b}",
                 "kv/consul/other?cas=0")
        answers = [self.look(node, "PUT", "CONSUL/v1/" + step, None, None)[1] for step in steps]
        return unless(answers == [False, True, False, True, True], f"sessions, their lock delay and their end: {answers}")

    def later_faults(self, node):
        """An old ETag still guards a write, and a session its key. Revisions rise, and a count agrees with the list. It changes keys."""
        revision = node.json("PUT", "/v1/kv/m2", 2, self.auth | {"If-Match": f'"{self.keys[b"m2"][2]}"'})["revision"]
        count = wait_for(lambda: node.json("GET", "/v1/kv?count=1&limit=1", None, self.auth), "a higher feature level")["count"]
        keys = self.read(node)
        faults = unless(all(one[2] < revision for key, one in keys.items() if key != b"m2"), f"revision {revision} is given out twice")
        faults += unless(count == len(keys), f"count {count}, but {len(keys)} keys")
        if self.old.has("[consul] listen"):
            faults += self.session_faults(node)
        if self.old.has("/v1/logins"):
            faults += unless(node.json("DELETE", "/v1/logins", None, self.auth)["epoch"] > self.epoch, "the epoch of logins has fallen")
        return faults
