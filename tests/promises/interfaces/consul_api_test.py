"""Consul's API."""

import json
import re
import threading

from answers import Record, as_json, on_both
from either import SMALL, b64, by_holdfastd, guard, request


def step(verb, key, **more):
    return {"KV": {"Verb": verb, "Key": key, **more}}


class Script:
    def __init__(self, build, like):
        self.record, self.varying = Record(), {}
        (self.node,) = by_holdfastd(build, 1, [*SMALL, "--consul-listen", "CONSUL"], like)

    def ask(self, method, path, body=None, headers=None, how="exact"):
        """{a} in the request stands for self.varying["a"], which is no part of the name."""
        def fill(text):
            return re.sub(r"\{(\w+)\}", lambda found: str(self.varying[found[1]]), text)

        text = json.dumps(body) if isinstance(body, (list, dict)) else body
        name = f"{method} {path} {headers or ''} {text or ''}"[:110].strip()
        filled = headers and {header: fill(value) for header, value in headers.items()}
        return as_json(self.record.ask(self.node.consul, method, fill(path), text and fill(text), filled, how, name).body)

    def keys(self):
        for path in ("e/a", f"e/a?flags={2**64 - 1}", "e/b/1", "e/b/", "e/c?cas=0", "e/c?cas=0", "e/c?cas=1", "e/d?dc=dc1", "e/d?dc=other",
                     "e/d?flags=x", ""):
            self.ask("PUT", "/v1/kv/" + path, "value")
        self.ask("PUT", "/v1/kv/e/empty")
        self.ask("PUT", "/v1/kv/large", "x" * (512 << 10))
        for path in ("e/a", "e/a?raw", "e/a?stale", "e/a?consistent", "e/a?pretty", "e/none", "e/?recurse", "e/?keys",
                     "e/?keys&separator=/", "none/?keys", "e/empty"):
            self.ask("GET", "/v1/kv/" + path)
        self.record.ask(self.node.http, "GET", "/v1/kv/e/a", name="the same key in /v1")

    def read_index(self, path):
        self.varying["i"] = self.ask("GET", path)[0]["ModifyIndex"]

    def indexes(self):
        self.read_index("/v1/kv/e/c")
        # The answer is the same if the write comes before the query.
        writer = threading.Timer(0.3, request, (self.node.consul, "PUT", "/v1/kv/e/c", "woken"))
        writer.start()
        self.read_index("/v1/kv/e/c?index={i}&wait=20s")
        writer.join()
        self.ask("GET", "/v1/kv/e/?recurse&index={i}&wait=50ms")
        self.ask("PUT", "/v1/kv/e/c?cas={i}", "swapped")
        self.ask("DELETE", "/v1/kv/e/c?cas={i}")
        self.read_index("/v1/kv/e/c")
        self.ask("DELETE", "/v1/kv/e/c?cas={i}")

    def sessions(self):
        bodies = {"Name": "a", "TTL": "1h", "LockDelay": "60s"}, {"Name": "b", "Node": "there", "Behavior": "delete", "LockDelay": "0s"}
        for body in bodies:
            self.varying[body["Name"]] = self.ask("PUT", "/v1/session/create", body)["ID"]
        self.record.fact("the form of a session's id", re.sub("[0-9a-f]", "0", self.varying["a"]))
        for path in "e/l?acquire={a}", "e/l?acquire={b}", "e/l?release={b}", "e/l?release={a}", "e/l?acquire={a}", "e/m?acquire={b}":
            self.ask("PUT", "/v1/kv/" + path, "holder")
        for path in "kv/e/l", "session/info/{a}", "session/node/there", "status/leader", "status/peers", "catalog/datacenters":
            self.ask("GET", "/v1/" + path)
        self.ask("GET", "/v1/session/list", how="shape")
        self.ask("GET", "/v1/agent/self", how="shape")
        self.ask("PUT", "/v1/session/renew/{a}")

    def transactions(self):
        self.ask("PUT", "/v1/txn", [
            step("set", "e/t", Value=b64("1"), Flags=3), step("cas", "e/u", Value=b64("1"), Index=0),
            *(step(verb, "e/v", Session="{b}") for verb in ("lock", "check-session", "unlock")), step("check-not-exists", "e/none"),
            step("get", "e/t"), step("get-tree", "e/b/"), step("delete", "e/u"), step("delete-tree", "e/b/"),
        ])
        self.ask("PUT", "/v1/txn", [step("get", "e/none"), step("check-index", "e/none", Index=1), step("delete-cas", "e/t", Index=1)])

    def later_routes(self):
        self.ask("PUT", "/v1/txn", [step("get-or-empty", "e/none")] * 128)
        self.ask("PUT", "/v1/catalog/register", {"Node": "there", "Address": "127.0.0.1"})
        self.record.ask(self.node.http, "GET", "/v1/sessions", how="shape")

    def ends(self):
        for line in (["PUT", "/v1/session/destroy/{a}"], ["PUT", "/v1/kv/e/l?acquire={b}"], ["PUT", "/v1/session/destroy/{b}"],
                     ["GET", "/v1/session/info/{a}"], ["PUT", "/v1/session/create", {"TTL": "1s"}], ["DELETE", "/v1/kv/e/d"],
                     ["DELETE", "/v1/kv/e/e?recurse"], ["GET", "/v1/kv/e/?recurse"]):
            self.ask(*line)
        self.ask("PUT", "/v1/session/renew/{a}", how="head")

    def tokens(self):
        self.varying |= guard(self.node)
        app = {"X-Consul-Token": "{app}"}
        for method, query, headers in (("GET", "", None), ("GET", "?token={app}", None), ("GET", "", app), ("GET", "?token=wrong", None),
                                       ("PUT", "", app), ("PUT", "", {"Authorization": "Bearer {root}"})):
            self.ask(method, "/v1/kv/e/t" + query, None, headers)


def play(build, like):
    script = Script(build, like)
    script.keys()
    script.indexes()
    script.sessions()
    script.transactions()
    script.later_routes()
    script.ends()
    script.tokens()
    return script.record, script.node


def test_consul(old, new, verdict):
    on_both(verdict, "Consul", play, old, new)
