"""Random requests of Consul's API, on few keys, so that they meet. They leave out what docs/move/CONSUL.md "Differences" lists.

Each store has its own ids of sessions and its own indexes. So a request names them by number, as SESSION_3 or INDEX_17.
"""

import base64
import collections
import json
import random
import re
import urllib.parse

Request = collections.namedtuple("Request", "method target body headers", defaults=(b"", {}))

# Prefixes of each other, folders, and characters that need an escape in a URL or in Go's JSON.
KEYS = ["a", "a/", "a/1", "a/2", "a/b/c", "a/b/d", "a0", "b", "b/.lock", "b-env:x", "<é & \"q\"?>"]
PREFIXES = ["", "a", "a/", "a/b", "b", "none"]
VALUES = [b"", b"", b"x", b"y", b"\0\xff", b'{"a": 1}\n', b"z" * 3000]
FLAGS = [0, 1, 42, 2**63, 16210313421097356768, 2**64 - 1]
UNKNOWN_SESSIONS = ["00000000-0000-0000-0000-000000000001", "adf4238a-882b-9ddc-4a9d-5b6758e4159e"]
FAR_INDEX = 10**15
# Both stores ignore this parameter. It marks a transaction that may write what a key has already.
REPEATS = "repeats"
VERBS = ["set", "cas", "lock", "unlock", "delete", "delete-cas", "delete-tree"]
READING_VERBS = ["get", "get-tree", "check-index", "check-session", "check-not-exists"]
HEADERS = [
    {"Content-Type": "application/json"},
    {"Content-Type": "application/x-www-form-urlencoded"},
    {"Content-Type": "application/octet-stream", "Accept": "*/*"},
    {"X-Consul-Token": ""},
    {"X-Consul-Token": "unused"},
    {"Authorization": "Bearer unused"},
    {"Cache-Control": "no-cache", "User-Agent": "Go-http-client/1.1"},
]
HARMLESS = ["dc=dc1", "dc=", "token=", "token=unused", "pretty", "unknown=1"]
BAD_NUMBERS = ["", "x", "-1", "1.5", "%2B1", "18446744073709551616"]
BAD_READS = ["index=x", "index=-1", "wait=x", "wait=5", "stale&consistent", "cached&consistent", "dc=other", "ns=other"]
BAD_WRITES = ["cas=1&acquire=x", "acquire=x&release=y", "cas=0&release=", "acquire=", "release=", "acquire=x", "release=x", "dc=other"]
BAD_SESSIONS = [
    *({"TTL": ttl} for ttl in ("5s", "86401s", "x", "10", 10)),
    *({"LockDelay": "x"}, {"Behavior": "x"}, {"Node": ""}, {"Checks": ["other"]}, {"Name": 1}, []),
]
BAD_OPERATIONS = [{"Verb": "other"}, {"Verb": ""}, {"Key": ""}, {"Value": "!"}, {"Flags": -1}, {"Flags": "1"}, {"Index": 1.5}, {"Key": 1}]


def encode_json(value):
    return re.sub(r'"(INDEX_\d+)"', r"\1", json.dumps(value)).encode()


class Requests:
    def __init__(self, seed):
        self.dice = random.Random(seed)
        self.begin("")

    def begin(self, folder):
        """Goes on in another folder, in an empty store. The caller keeps the other attributes up to date."""
        self.folder = folder
        self.sessions = []  # all names, also of those that have ended
        self.entries = {}  # by key, as in the last list of all

    def one_in(self, n):
        return self.dice.randrange(n) == 0

    def key(self):
        """Few keys are held, so those are drawn more often."""
        held = [key for key, entry in self.entries.items() if "Session" in entry]
        return self.dice.choice(held) if held and self.one_in(3) else self.folder + self.dice.choice(KEYS)

    def prefix(self):
        return "" if self.one_in(15) else self.folder + self.dice.choice(PREFIXES)

    def index(self, key):
        """Mostly the one that a check-and-set needs."""
        if not self.one_in(3):
            return self.entries.get(key, {}).get("ModifyIndex", 0)
        return self.dice.choice([0, FAR_INDEX, *(entry["CreateIndex"] for entry in self.entries.values())])

    def session(self, key=None):
        """Often the holder of the key."""
        if "Session" in self.entries.get(key, {}) and self.one_in(2):
            return self.entries[key]["Session"]
        return self.dice.choice(self.sessions[-3:] if self.sessions and not self.one_in(12) else UNKNOWN_SESSIONS)

    def flag(self, name):
        return name + self.dice.choice(["", "", "=", "=1", "=True", "=false"])

    def request(self, method, path, *parameters, body=b""):
        parameters = [*parameters, self.one_in(8) and self.dice.choice(HARMLESS)]
        query = "&".join(filter(None, parameters))
        target = "/v1/" + urllib.parse.quote(path) + (f"?{query}" if query else "")
        return Request(method, target, body, self.dice.choice(HEADERS) if self.one_in(4) else {})

    def consistency(self):
        return self.one_in(3) and self.flag(self.dice.choice(["stale", "consistent"]))

    def waiting(self, key):
        return self.one_in(8) and self.dice.choice([f"index={self.index(key)}&wait=5ms", "wait=10s", "index=&wait=", "index=0&wait=1.5m"])

    def get(self):
        key = self.key()
        return self.request("GET", "kv/" + key, self.one_in(4) and self.flag("raw"), self.consistency(), self.waiting(key))

    def list(self):
        separator = f"{self.dice.choice(['separator'] * 5 + ['seperator'])}={self.dice.choice(['/', '/', '%2F', '', 'b/', ':'])}"
        kinds = self.dice.choice([["recurse"], ["recurse"], ["keys"], ["keys"], ["keys"], ["keys", "recurse"], ["recurse", "raw"]])
        extras = [not self.one_in(3) and separator, self.consistency(), self.waiting(self.key())]
        return self.request("GET", "kv/" + self.prefix(), *map(self.flag, kinds), *extras)

    def put(self):
        key = self.key()
        how = [None, None, f"cas={self.index(key)}", f"release={self.session(key)}"]
        how += [f"acquire={self.session(key)}", f"acquire={self.session()}"]
        flags = self.one_in(3) and f"flags={self.dice.choice(FLAGS)}"
        return self.request("PUT", "kv/" + key, self.dice.choice(how), flags, body=self.dice.choice(VALUES))

    def delete(self):
        if self.one_in(5):
            return self.request("DELETE", "kv/" + self.prefix(), self.flag("recurse"))
        key = self.key()
        return self.request("DELETE", "kv/" + key, self.one_in(2) and f"cas={self.index(key)}")

    def create_session(self):
        """No TTL and no lock delay ends during the requests of one folder, so time does not matter."""
        fields = {"Name": self.dice.choice(["", "lock", "<é>"]), "TTL": self.dice.choice(["", "0s", "1h", "3600.0s", "24h"])}
        fields |= {"Behavior": self.dice.choice(["", "release", "delete", "delete"]), "Node": "n1", "Other": 1}
        fields |= {self.dice.choice(["Checks", "NodeChecks"]): self.dice.choice([[], ["serfHealth"], None])}
        fields = {name: value for name, value in fields.items() if self.one_in(2)}
        fields["LockDelay"] = self.dice.choice(["0s", "0s", "0ms", 0, "1m", "60000ms", 60])
        fields = {name.lower(): value for name, value in fields.items()} if self.one_in(4) else fields
        return self.request("PUT", "session/create", body=encode_json(fields))

    def use_session(self):
        method, what = self.dice.choice([("PUT", "renew"), ("PUT", "destroy"), ("GET", "info"), ("GET", "info")])
        return self.request(method, f"session/{what}/{self.session(self.key())}", method == "GET" and self.consistency())

    def list_sessions(self):
        return self.request("GET", "session/" + self.dice.choice(["list", "list", "node/n1", "node/n9"]), self.consistency())

    def operation(self, verbs, repeats):
        verb = self.dice.choice(verbs)
        key = self.prefix() if verb.endswith("-tree") else self.key()
        value = self.dice.choice(VALUES[:3]) if repeats else self.dice.choice(VALUES) + self.dice.randbytes(8)
        fields = {"Verb": verb, "Key": key, "Value": base64.b64encode(value).decode() or None}
        fields |= {"Flags": self.dice.choice(FLAGS) * self.one_in(3), "Index": self.index(key), "Session": self.session(key)}
        if self.one_in(60):
            fields |= self.dice.choice(BAD_OPERATIONS)
        if self.one_in(2):
            return {"KV": fields, "Node": None, "Service": None, "Check": None}
        return {"KV": {name: value for name, value in fields.items() if value}}

    def txn(self):
        verbs = self.dice.choice([READING_VERBS, VERBS + READING_VERBS, VERBS + READING_VERBS, ["set", "set", "get-tree", "delete"]])
        repeats = self.one_in(3)
        # A delete-tree that follows another write of its transaction can make Consul 1.7.3 crash later.
        later = [verb for verb in verbs if verb != "delete-tree"]
        count = self.dice.choice([0, 1, 1, 1, 1, 2, 2, 2, 3, 4, 8])
        operations = [self.operation(later if at > 0 else verbs, repeats) for at in range(count)]
        return self.request("PUT", "txn", repeats and REPEATS, self.consistency(), body=encode_json(operations))

    def large(self):
        """At a limit, or just above it."""
        more, put = self.dice.randrange(2), {"Verb": "set", "Key": self.key()}
        if self.one_in(3):
            return self.request("PUT", "kv/" + self.key(), body=bytes((512 << 10) + more))
        if self.one_in(2):
            return self.request("PUT", "txn", REPEATS, body=encode_json([{"KV": put}]).ljust((512 << 10) + more))
        count = 129 if more else 64  # the limit is 64 in Consul 1.7.3, and 128 in today's and in Holdfast
        return self.request("PUT", "txn", REPEATS, body=encode_json([{"KV": put | {"Flags": n}} for n in range(count)]))

    def bad(self):
        choose, key = self.dice.choice, "kv/" + self.key()
        return choose(
            [
                self.request("GET", choose([key, "session/list"]), choose(BAD_READS)),
                self.request("PUT", key, f"{choose(['flags', 'cas'])}={choose(BAD_NUMBERS)}", body=b"bad"),
                self.request("PUT", key, choose(BAD_WRITES), body=b"bad"),
                self.request("DELETE", key, choose(["recurse&cas=1", f"cas={choose(BAD_NUMBERS)}"])),
                self.request(choose(["GET", "PUT", "DELETE"]), "kv/"),
                self.request(choose(["GET", "PUT", "DELETE"]), choose(["kv", key.replace("/", "//", 1), key + "/../x", key + "%"])),
                self.request(*choose([("POST", key), ("GET", "txn"), ("POST", "txn"), ("GET", "session/create"), ("PUT", "session/list")])),
                self.request("PUT", "session/create", body=choose([b"{", b"x", *map(encode_json, BAD_SESSIONS)])),
                self.request(*choose([("GET", "session/info/"), ("PUT", "session/renew/"), ("PUT", "session/destroy/")])),
                self.request(*choose([("GET", "session/info/x"), ("PUT", "session/renew/x"), ("PUT", "session/destroy/x")])),
                self.request("PUT", "txn", body=choose([b"", b"{}", b"[", b"null", b"[{}]", b"[1]"])),
            ]
        )

    def any(self):
        weights = {self.get: 10, self.list: 10, self.put: 25, self.delete: 6, self.txn: 28, self.bad: 10, self.large: 0.5}
        weights |= {self.create_session: 4 if self.sessions else 40, self.use_session: 6, self.list_sessions: 2}
        return self.dice.choices(list(weights), list(weights.values()))[0]()
