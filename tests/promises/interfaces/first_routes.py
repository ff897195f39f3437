"""Requests to the routes that the first release had. Each function adds their answers to a Record."""

import functools
import json
import re


def put(key, value="1"):
    return {"put": {"key": key, "value": value}}


def keys(r, node):
    ask = functools.partial(r.ask, node.http)
    tag = ask("PUT", "/v1/kv/a", "1", {"Content-Type": "text/plain"}).headers["etag"]
    ask("GET", "/v1/kv/a", None, {"If-None-Match": tag}, name="GET If-None-Match: its ETag")
    ask("GET", "/v1/kv/a", None, {"If-None-Match": "W/" + tag}, name="GET If-None-Match: its weak ETag")
    ask("PUT", "/v1/kv/a", "2", {"If-Match": tag}, name="PUT If-Match: its ETag")
    ask("PUT", "/v1/kv/a", "3", {"If-Match": tag}, name="PUT If-Match: an old ETag")
    ask("DELETE", "/v1/kv/a", None, {"If-Match": tag}, name="DELETE If-Match: an old ETag")
    values = {"b/1": "é".encode(), "b/2": b"\xff\0", "%00%FF": b"", "b/a+b%20c": b"x", "k" * 4096: b"x", "k" * 4097: b"x", "": b"x",
              "%zz": b"x", "large": b"x" * (1 << 20), "larger": b"x" * (4 << 20)}
    for key, value in values.items():
        ask("PUT", "/v1/kv/" + key, value)
        ask("GET", "/v1/kv/" + key)


def parameters(r, node):
    ask = functools.partial(r.ask, node.http)
    levels = [f"level={level}" for level in ("stale", "leader", "linearizable", "default", "consistent", "STALE", "x")]
    timeouts = [f"timeout={timeout}" for timeout in ("2s", "500ms", "1m", "1h", "2")]
    for query in "", *levels, *timeouts, "min_revision=1", "min_revision=0", "min_revision=999999&timeout=50ms", "x=1":
        ask("GET", "/v1/kv/a?" + query)
        ask("HEAD", "/v1/kv/a?" + query)
    for query in ("", "&limit=1", "&limit=0", "&limit=1001", "&after=b/1", "&keys=1", "&keys=0", "&keys", "&keys=true", "&level=stale",
                  "&min_revision=1"):
        ask("GET", "/v1/kv?prefix=b/" + query)
    ask("GET", "/v1/kv?limit=1")
    for query in "min_revision=1", "timeout=2s":
        ask("PUT", "/v1/kv/first?" + query, "1")
        ask("DELETE", "/v1/kv/absent?" + query)
        ask("DELETE", "/v1/kv?prefix=absent&" + query)
        ask("POST", "/v1/batch?" + query, [put("first")])


def headers(r, node):
    ask = functools.partial(r.ask, node.http)
    for name, value in (
        ("If-Match", "*"), ("If-None-Match", "*"), ("If-Match", "3"), ("Content-Encoding", "identity"), ("Content-Encoding", "gzip"),
        ("Holdfast-Revision", "1"), ("Idempotency-Key", "x" * 257), ("Content-Type", "x" * 1025), ("Expect", "100-continue"),
        ("Authorization", "Basic dTpw"), ("Authorization", "Negotiate abc"), ("Host", "kv.example.com"), ("Host", "localhost:1"),
        ("Origin", "https://app.example.com"), ("Referer", "https://app.example.com/"), ("X-Request-Id", "1"),
    ):
        ask("PUT", "/v1/kv/first", "1", {name: value})
    for name, value in (
        ("Range", "bytes=0-"), ("If-Modified-Since", "Sat, 01 Jan 2000 00:00:00 GMT"), ("Idempotency-Key", "read"),
        ("Accept-Encoding", "gzip"), ("If-None-Match", "*"), ("If-Match", "*"), ("Host", "kv.example.com"),
        ("Origin", "https://app.example.com"),
    ):
        ask("GET", "/v1/kv/a", None, {name: value})
    ask("GET", "/v1/kv/a", "{}")
    ask("DELETE", "/v1/kv/absent", "{}", {"Content-Type": "application/json"})
    for value in "112":
        ask("PUT", "/v1/kv/once", value, {"Idempotency-Key": "t1"})


def batches(r, node):
    ask = functools.partial(r.ask, node.http)
    new_c = put("c") | {"if": {"absent": True}}
    for batch in (
        [new_c, {"put": {"key64": "AP8=", "value64": "AQID"}}, {"delete": {"key": "b/1"}}, {"delete": {"key": "z"}}],
        [put("d"), new_c], [put("c") | {"if": {"modify": 1}}], [put("z") | {"if": {"modify": 0}}], [put("c") | {"if": {"absent": False}}],
        [put("e"), put("e", "2")], [put("nul", "a\0b")], [], {}, "[", [{"get": {"key": "a"}}], [put("")],
        [put(f"n/{i}") for i in range(10000)], [put(f"o/{i}") for i in range(10001)],
    ):
        ask("POST", "/v1/batch", batch)
    ask("POST", "/v1/batch", [put(f"n/{i}") for i in range(5000)], {"Idempotency-Key": "t2"},
        name="POST /v1/batch of 5,000 puts with an Idempotency-Key")
    for path in "/v1/kv?prefix=n/", "/v1/kv", "/v1/kv/c", "/v1/kv/c":
        ask("DELETE", path)


def operations(r, node):
    ask = functools.partial(r.ask, node.http)
    for line in ("POST /v1/kv/a", "PATCH /v1/kv/a", "OPTIONS /v1/kv/a", "GET /v1/batch", "GET /v1/nothing", "GET /nothing",
                 "DELETE /v1/members/n9", "DELETE /v1/members/n1", "GET /livez", "GET /readyz", "HEAD /readyz", "GET /leader",
                 "GET /livez?verbose", "GET /leader?verbose", "GET /readyz?timeout=1s"):
        ask(*line.split())
    for path in "/v1/status", "/v1/status?verbose", "/v1/status?timeout=1s", "/v1/members", "/v1/members?verbose", "/raft/status":
        ask("GET", path, how="shape")
    ask("GET", "/v1/backup", how="head")
    checks = re.findall(r"^ok +(\w+):", node.get("/readyz?verbose")[2].decode(), re.M)
    r.note("the checks of /readyz?verbose", 200, json.dumps(dict.fromkeys(checks, 1)))
    ask("GET", f"/v1/kv/first?timeout=300ms&min_revision={node.status()['applied']}",
        name="GET ?min_revision= with `applied` of /v1/status")
    r.fact("a write's revision is `commit` of /v1/status", node.json("PUT", "/v1/kv/first", 1)["revision"] == node.status()["commit"])


def dialects(r, node):
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    for line in (
        ["GET", "/set?key=foo&val=bar"], ["POST", "/set", "key=foo&val=b+r", form], ["GET", "/get?key=foo"],
        ["POST", "/get", "key=foo", form], ["GET", "/get?key=foo&_=123"], ["GET", "/set?key=foo"], ["GET", "/get"],
        ["GET", "/del?key=foo"], ["GET", "/get?key=foo"], ["GET", "/raft/join"], ["GET", "/raft/leave?nodeid=9"],
        ["GET", "/set?key=foo&val=1", None, {"Host": "kv.example.com"}], ["GET", "/get?key=first", None, {"Range": "bytes=0-"}],
        ["POST", "/key", {"u1": "aly", "u2": "bloom"}], ["GET", "/key/u1"], ["GET", "/key/none"],
        *(["GET", f"/key/u1?level={level}"] for level in ("stale", "default", "consistent", "other")),
        ["GET", "/key/a/b"], ["DELETE", "/key/u1"], ["POST", "/key", "{"], ["POST", "/key", {"a": 1}], ["POST", "/key", {}],
        ["PUT", "/key"], ["POST", "/key", {"key": "raft", "value": "paxos"}], ["GET", "/key?key=raft&level=default"],
        ["GET", "/key?key=none"], ["DELETE", "/key/?key=raft"], ["GET", "/join"], ["POST", "/join", {"id": "x"}], ["GET", "/remove?id=n9"],
        ["GET", "/keys/some/"], ["POST", "/keys/some/", {"value": "v"}], ["GET", "/keys/some/"], ["GET", "/keys/some"],
        ["POST", "/keys/some", {"value": "v"}], ["POST", "/keys/some/", "{"], ["POST", "/cluster/join/", {}],
    ):
        r.ask(node.http, *line)


def ask_all(r, node):
    for part in keys, parameters, headers, batches, operations, dialects:
        part(r, node)
