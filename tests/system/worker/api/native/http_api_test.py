"""The native API row by row, on a follower as on the leader."""
# sanitized: ci

import base64
import json
import statistics
import threading
import time

import pytest
import requests

from nodes import SANITIZED, wait_until
from raw_http import connect, head, read_answer
from under_load import leader_of, wait_equal, wait_ready


class Client:
    """Requests to one node on one connection."""

    def __init__(self, node, timeout=30):
        self.url, self.session, self.timeout = node.url, requests.Session(), timeout

    def __call__(self, method, path, body=None, headers=None):
        return self.session.request(method, self.url + path, data=body, headers=headers, timeout=self.timeout)

    def put(self, path, body=b"", **headers):
        """Headers with _ for each -."""
        return self("PUT", path, body, {name.replace("_", "-"): value for name, value in headers.items()})

    def get(self, path, **headers):
        return self("GET", path, None, {name.replace("_", "-"): value for name, value in headers.items()})

    def delete(self, path, **headers):
        return self("DELETE", path, None, {name.replace("_", "-"): value for name, value in headers.items()})


@pytest.fixture(params=["one node", "leader", "follower"])
def client(nodes, request):
    if request.param == "one node":
        return Client(nodes.node().start())
    made = nodes.cluster(3)
    leader = leader_of(made)
    return Client(leader if request.param == "leader" else next(n for n in made if n is not leader))


def expect_error(answer, status, code, applied=None):
    assert answer.status_code == status, (answer.status_code, answer.text)
    said = answer.json()
    assert said["code"] == code and said["error"] and said.get("applied") == applied, said
    assert answer.headers.get("Holdfast-Applied") == applied
    assert answer.headers["Content-Type"] == "application/json" and "Holdfast-Revision" in answer.headers
    assert ("Retry-After" in answer.headers) == (status == 503)
    return said


def expect_ok(answer, status=200):
    assert answer.status_code == status, (answer.status_code, answer.text)
    assert "Holdfast-Revision" in answer.headers and "Holdfast-Applied" not in answer.headers
    return answer.json()


def check_one_key(c):
    made = c.put("/v1/kv/a/b%20c", b"\0\xff", Content_Type="image/x")
    revision = expect_ok(made, 201)["revision"]
    assert made.headers["ETag"] == f'"{revision}"' and int(made.headers["Holdfast-Revision"]) >= revision
    got = c.get("/v1/kv/a%2Fb%20c")
    assert (got.status_code, got.content, got.headers["Content-Type"]) == (200, b"\0\xff", "image/x")
    assert got.headers["ETag"] == f'"{revision}"' and got.headers["Holdfast-Version"] == "1"
    assert got.headers["Holdfast-Create-Revision"] == str(revision)
    second = expect_ok(c.put("/v1/kv/a/b%20c", b"2"))["revision"]
    assert second > revision
    got = c("HEAD", "/v1/kv/a/b%20c")
    assert (got.status_code, got.content, got.headers["Content-Length"]) == (200, b"", "1")
    assert got.headers["Content-Type"] == "application/octet-stream" and got.headers["Holdfast-Version"] == "2"
    assert got.headers["Holdfast-Create-Revision"] == str(revision) and got.headers["ETag"] == f'"{second}"'
    gone = expect_ok(c.delete("/v1/kv/a/b%20c"))
    assert gone["deleted"] == 1 and gone["revision"] > second
    assert expect_ok(c.delete("/v1/kv/a/b%20c"))["deleted"] == 0
    expect_error(c.get("/v1/kv/a/b%20c"), 404, "not_found")
    assert c("HEAD", "/v1/kv/a/b%20c").status_code == 404


def check_conditions(c):
    revision = expect_ok(c.put("/v1/kv/cond", b"1", If_None_Match="*"), 201)["revision"]
    tag = f'"{revision}"'
    said = expect_error(c.put("/v1/kv/cond", b"2", If_None_Match="*"), 412, "condition", "no")
    assert said["revision"] == revision
    assert c.get("/v1/kv/cond", If_None_Match=tag).status_code == 304
    same = c.get("/v1/kv/cond", If_None_Match=tag)
    assert same.headers["ETag"] == tag and same.content == b""
    second = expect_ok(c.put("/v1/kv/cond", b"2", If_Match=tag))["revision"]
    late = c.put("/v1/kv/cond", b"3", If_Match=tag)
    assert expect_error(late, 412, "condition", "no")["revision"] == second
    assert late.headers["ETag"] == f'"{second}"'
    assert c.get("/v1/kv/cond", If_None_Match=tag).content == b"2"
    assert expect_error(c.delete("/v1/kv/cond", If_Match=tag), 412, "condition", "no")["revision"] == second
    expect_error(c.delete("/v1/kv/cond", If_Match="2"), 400, "bad_request", "no")
    assert expect_ok(c.delete("/v1/kv/cond", If_Match=f'"{second}"'))["deleted"] == 1
    assert expect_error(c.delete("/v1/kv/cond", If_Match=f'"{second}"'), 412, "condition", "no")["revision"] == 0


def check_what_is_not_honoured(c):
    """Refused, and nothing done: a condition, an encoding or a parameter that nobody would have looked at."""
    c.put("/v1/kv/h", b"old")
    batch = json.dumps([{"put": {"key": "h", "value": "new"}}])
    for headers in ({"If-None-Match": "*"}, {"If-Match": '"1"'}, {"Content-Encoding": "gzip"}, {"X-HTTP-Method-Override": "GET"}):
        said = expect_error(c("POST", "/v1/batch", batch, headers), 400, "bad_request", "no")
        assert list(headers)[0] in said["error"]
    for headers in ({"If-Unmodified-Since": "Tue, 15 Nov 1994 12:45:26 GMT"}, {"Content-Range": "bytes 0-2/9"}, {"Holdfast-Unless": "l=1"}):
        expect_error(c("PUT", "/v1/kv/h", b"new", headers), 400, "bad_request", "no")
    expect_error(c.delete("/v1/kv?prefx="), 400, "bad_request", "no")
    expect_error(c("DELETE", "/v1/kv?prefix=h", b"limit=1"), 400, "bad_request", "no")
    for path, body in (("/set?key=h&val=new", b""), ("/keys/h/", b'{"value":"new"}'), ("/key", b'{"h":"new"}')):
        answer = c("POST", path, body, {"If-None-Match": "*"})
        assert answer.status_code == 412 and answer.headers["Holdfast-Applied"] == "no"
    assert c.get("/v1/kv/h", Range="bytes=0-1").content == b"old"
    expect_error(c.get("/v1/kv", If_Match='"1"'), 400, "bad_request")


def check_list(c):
    for i in range(25):
        c.put(f"/v1/kv/l/{i:02}", b"v%d" % i)
    c.put("/v1/kv/l/%ff", b"\xfe")
    seen, after, pages = [], "", 0
    while True:
        page = expect_ok(c.get(f"/v1/kv?prefix=l/&limit=10{after}"))
        assert page["revision"] > 0 and len(page["keys"]) <= 10
        seen += page["keys"]
        pages += 1
        if page.get("next") is None:
            break
        after = f"&after={page['next']}"
    assert pages == 3 and len(seen) == 26
    assert [k.get("key") for k in seen] == [f"l/{i:02}" for i in range(25)] + [None]
    assert seen[3]["value"] == "v3" and seen[3]["create"] == seen[3]["modify"] and seen[3]["version"] == 1
    assert base64.b64decode(seen[25]["key64"]) == b"l/\xff" and base64.b64decode(seen[25]["value64"]) == b"\xfe"
    names = expect_ok(c.get("/v1/kv?prefix=l/&keys=1"))
    assert len(names["keys"]) == 26 and not any("value" in k or "value64" in k for k in names["keys"])
    expect_error(c.delete("/v1/kv"), 400, "bad_request", "no")
    assert expect_ok(c.delete("/v1/kv?prefix=l/"))["deleted"] == 26
    assert {**expect_ok(c.get("/v1/kv?prefix=l/")), "revision": 0} == {"revision": 0, "keys": [], "next": None}
    for i in range(40):
        c.put(f"/v1/kv/big/{i:02}", b"v" * 65536)
    page = expect_ok(c.get("/v1/kv?prefix=big/"))
    assert 20 < len(page["keys"]) < 40 and page["next"] == page["keys"][-1]["key"]
    assert expect_ok(c.delete("/v1/kv?prefix="))["deleted"] >= 40
    assert expect_ok(c.get("/v1/kv"))["keys"] == []


def check_batch(c):
    steps = [{"put": {"key": "b1", "value": "1"}, "if": {"absent": True}}, {"put": {"key64": "AP8=", "value64": "AQI="}}]
    done = expect_ok(c("POST", "/v1/batch", json.dumps([*steps, {"delete": {"key": "none"}}])))
    assert done["results"] == [{"created": True}, {"created": True}, {"deleted": 0}]
    assert c.get("/v1/kv/%00%ff").content == b"\1\2"
    assert c.get("/v1/kv/b1").headers["ETag"] == f'"{done["revision"]}"' == c.get("/v1/kv/%00%ff").headers["ETag"]
    failed = [{"put": {"key": "b2", "value": "1"}}, {"delete": {"key": "b1"}, "if": {"modify": 1}}]
    said = expect_error(c("POST", "/v1/batch", json.dumps(failed)), 412, "condition", "no")
    assert said["step"] == 1 and said["revision"] == done["revision"]
    expect_error(c.get("/v1/kv/b2"), 404, "not_found")


def check_tokens(c):
    first = c.put("/v1/kv/t", b"1", Idempotency_Key="t1")
    again = c.put("/v1/kv/t", b"1", Idempotency_Key="t1")
    assert (first.status_code, first.content) == (again.status_code, again.content) and first.status_code == 201
    assert "Holdfast-Replayed" not in first.headers and again.headers["Holdfast-Replayed"] == "true"
    expect_error(c.put("/v1/kv/t", b"2", Idempotency_Key="t1"), 422, "token_reused", "no")
    failed = c.put("/v1/kv/t", b"3", Idempotency_Key="t2", If_None_Match="*")
    c.delete("/v1/kv/t")
    again = c.put("/v1/kv/t", b"3", Idempotency_Key="t2", If_None_Match="*")
    assert failed.status_code == again.status_code == 412 and failed.json() == again.json()
    assert again.headers["Holdfast-Replayed"] == "true"
    expect_error(c.put("/v1/kv/t", b"1", Idempotency_Key="x" * 300), 400, "bad_request", "no")


def check_levels(c):
    revision = expect_ok(c.put("/v1/kv/lv", b"1"), 201)["revision"]
    for level in ("linearizable", "leader", "default"):
        got = c.get(f"/v1/kv/lv?level={level}")
        assert got.content == b"1" and "Holdfast-Age" not in got.headers
    got = c.get(f"/v1/kv/lv?level=stale&min_revision={revision}")
    assert got.content == b"1" and int(got.headers["Holdfast-Age"]) >= 0
    page = c.get("/v1/kv?level=stale")
    assert expect_ok(page)["keys"] and "Holdfast-Age" in page.headers
    expect_error(c.get("/v1/kv/lv?level=strong"), 400, "bad_request")
    expect_error(c.get("/v1/kv/lv?min_revision=999999999&timeout=100ms"), 504, "timeout")
    expect_error(c.put("/v1/kv/lv?level=stale", b"1"), 400, "bad_request", "no")


def check_limits(c):
    expect_error(c.get("/v1/kv/"), 400, "bad_request")
    expect_error(c.get("/v1/kv/" + "k" * 4097), 414, "key_too_long")
    expect_error(c.put("/v1/kv/" + "k" * 4097, b"1"), 414, "key_too_long", "no")
    assert c.put("/v1/kv/" + "k" * 4096, b"1").status_code == 201
    expect_error(c.put("/v1/kv/a", b"v" * (1536 << 10) + b"v"), 413, "too_large", "no")
    assert c.put("/v1/kv/a", b"v" * (1536 << 10)).status_code == 201
    # Before the head is whole it is not known to be a read.
    expect_error(c.get("/v1/kv/a", X="y" * 40000), 431, "header_too_large", "no")
    expect_error(c("POST", "/v1/batch", b" " * (4 << 20)), 413, "too_large", "no")
    expect_error(c.get("/v1/nothing"), 404, "not_found")
    refused = c("POST", "/v1/kv/a", b"")
    expect_error(refused, 405, "method", "no")
    assert refused.headers["Allow"] == "GET, HEAD, PUT, DELETE"


def check_node(c):
    said = expect_ok(c.get("/v1/status"))
    for name in ("node", "role", "term", "leader", "commit", "applied", "last", "first", "members", "uptime_ms", "version"):
        assert said[name] is not None, name
    assert set(said["leader"]) == {"id", "peer", "http"}
    leads = said["leader"]["id"] == said["node"]
    for m in expect_ok(c.get("/v1/members"))["members"]:
        assert m["id"] and m["incarnation"] and m["peer"] and m["http"] and m["role"] == "voter" and m["version"]
        assert (m["match"] is not None) == (m["lag"] is not None) == (m["contact_ms"] is not None) == leads
        assert leads or "the leader" in m["lag_why"]
    assert said["lag"] == said["commit"] - said["applied"]
    wait_until(lambda: (s := c.get("/v1/status").json())["ballast_bytes"] == s["ballast_whole"] > 0, "the ballast")
    assert c.get("/livez").text == "live\n" and c.get("/readyz").text == "ready\n"
    assert len(c.get("/readyz?verbose").text.splitlines()) > 2
    assert c.get("/leader").status_code == (200 if leads else 503)
    assert ("Retry-After" in c.get("/leader").headers) == (not leads)
    assert expect_ok(c.get("/health")) == {"health": "true"}
    version = expect_ok(c.get("/version"))
    assert version["name"] == "holdfast" and version["version"] == said["version"] and version["build"]


def check_index(c):
    """What GET / lists is there, and a browser gets a page."""
    index = expect_ok(c.get("/"))
    assert index["name"] == "holdfast" and len({(r["method"], r["path"]) for r in index["routes"]}) == len(index["routes"])
    for r in index["routes"]:
        assert r["does"]
        refused = "If-Unmodified-Since" if "Holdfast-Fence" in r.get("headers", []) else "Holdfast-Fence"
        answer = c("GET" if r["method"] == "any" else r["method"], r["path"].replace("*", "none") + "?x=", b"", {refused: "1"})
        assert answer.status_code == 400 and refused in answer.text, r
    page = c.get("/", Accept="text/html,application/xhtml+xml,*/*;q=0.8")
    assert page.headers["Content-Type"] == "text/html; charset=utf-8" and "/v1/kv/*" in page.text


@pytest.mark.smoke
def test_every_row(client):
    wait_until(lambda: client.get("/readyz").status_code == 200, "readiness")
    checks = (check_one_key, check_conditions, check_what_is_not_honoured, check_list, check_batch, check_tokens)
    for check in (*checks, check_levels, check_limits, check_node, check_index):
        check(client)


def put_many(c, prefix, numbers):
    steps = [{"put": {"key": f"{prefix}{n:06}", "value": ""}} for n in numbers]
    for at in range(0, len(steps), 10000):
        expect_ok(c("POST", "/v1/batch", json.dumps(steps[at : at + 10000])))


def test_delete_of_a_prefix_that_is_too_large_names_the_limit_and_does_nothing(nodes):
    # The deadlines only catch a hang: a busy machine may take a minute to delete a million keys.
    c = Client(nodes.node(limits_request="10m", log_segment=None).start(), timeout=600)
    # The sanitizers would take minutes to reach the limit. Beyond 10,000 keys, a deletion runs the same code.
    most = 30000 if SANITIZED else 1000000
    put_many(c, "n/", range(most + 1))
    if not SANITIZED:
        said = expect_error(c.delete("/v1/kv?prefix=n/"), 413, "too_large", "no")
        assert "more than 1000000 keys" in said["error"] and "limit=N" in said["error"]
    assert c.get("/v1/kv/n/000000").status_code == 200
    assert c.delete("/v1/kv/n/010000").json()["deleted"] == 1
    deleted = expect_ok(c.delete("/v1/kv?prefix=n/"))
    assert deleted["deleted"] == most and "more" not in deleted


def test_delete_of_a_prefix_does_not_count_the_values(nodes):
    c = Client(nodes.node().start())
    for n in range(27):
        c.put(f"/v1/kv/b/{n:02}", bytes(2**20))
    expect_error(c.delete("/v1/kv"), 400, "bad_request", "no")
    assert expect_ok(c.delete("/v1/kv?prefix=b/0"))["deleted"] == 10
    assert expect_ok(c.delete("/v1/kv?prefix="))["deleted"] == 17


def test_prefix_is_deleted_part_by_part(client):
    put_many(client, "n/", range(10001))
    client.put("/v1/kv/o", b"1")
    wait_until(lambda: client.get("/v1/status").json()["feature_level"] > 0, "limit= to be understood")
    parts = [expect_ok(client.delete(f"/v1/kv?prefix=n/&limit={n}")) for n in (1, 4000, 99999)]
    assert [(p["deleted"], p["more"]) for p in parts] == [(1, True), (4000, True), (6000, False)]
    left = expect_ok(client.get("/v1/kv?prefix="))["keys"]
    assert [k["key"] for k in left] == ["o"]
    again = [client.delete("/v1/kv?prefix=o&limit=1", Idempotency_Key="t") for _ in range(2)]
    assert [a.json() for a in again] == 2 * [{"revision": again[0].json()["revision"], "deleted": 1, "more": False}]
    for wrong in ("0", "-1", "x", ""):
        expect_error(client.delete(f"/v1/kv?prefix=o&limit={wrong}"), 400, "bad_request", "no")
    expect_error(client.delete("/v1/kv?prefix=o&limit=1", If_Match="*"), 400, "bad_request", "no")


def test_read_your_writes_anywhere(nodes):
    made = nodes.cluster(3)
    clients = [Client(n) for n in made]
    leader_of(made)
    for i in range(60):
        revision = clients[i % 3].put("/v1/kv/a", b"%d" % i).json()["revision"]
        got = clients[(i + 1) % 3].get(f"/v1/kv/a?level=stale&min_revision={revision}")
        assert got.content == b"%d" % i and int(got.headers["Holdfast-Revision"]) >= revision


def test_unformed_node_is_ready_and_its_own_leader(nodes):
    c = Client(nodes.node().start())
    assert c.get("/livez").status_code == c.get("/readyz").status_code == c.get("/leader").status_code == 200
    expect_error(c.get("/v1/kv/a"), 404, "not_found")


def test_without_a_majority_every_write_says_what_became_of_it(nodes):
    made = wait_ready(nodes.cluster(3, limits_request="1s"))
    leader = leader_of(made)
    other = next(n for n in made if n is not leader)
    for n in made:
        if n not in (leader, other):
            n.freeze()
    assert Client(leader).put("/v1/kv/a", b"1").status_code == 201
    other.freeze()
    told = Client(leader).put("/v1/kv/a", b"2")
    assert told.status_code in (503, 504) and told.json()["applied"] == told.headers["Holdfast-Applied"] != ""
    wait_until(lambda: Client(leader).get("/readyz").status_code == 503, "the leader to know")
    unwell = Client(leader).get("/health")
    assert unwell.status_code == 503 and unwell.json()["health"] == "false" and unwell.json()["reason"]
    told = expect_error(Client(leader).put("/v1/kv/a", b"3"), 503, "no_leader", "no")
    expect_error(Client(leader).get("/v1/kv/a?timeout=200ms"), 503, "no_leader")
    assert Client(leader).get("/v1/kv/a?level=stale").status_code == 200
    assert Client(leader).get("/livez").status_code == 200


def term_of(node):
    return Client(node).get("/v1/status").json()["term"]


def test_leadership_is_handed_over_by_any_node(nodes):
    made = wait_ready(nodes.cluster(3, raft_election="2s"))
    leader = leader_of(made)
    for asked in (leader, *(n for n in made if n is not leader)):
        before = leader_of(made)
        term = term_of(before)
        said = expect_ok(Client(asked)("POST", "/v1/leader"))
        assert said["leader"]["id"] != before.id and said["term"] > term
        assert leader_of(made).id == said["leader"]["id"]
        # The one that was asked knows where it went at once.
        assert Client(asked).get("/v1/status").json()["leader"]["id"] == said["leader"]["id"]
    for asked in made:
        before = leader_of(made)
        wanted = next(n for n in made if n not in (before, asked))
        said = expect_ok(Client(asked)("POST", "/v1/leader", json.dumps({"id": wanted.id})))
        assert said["leader"]["id"] == wanted.id and leader_of(made) is wanted
        term = term_of(wanted)
        expect_ok(Client(asked)("POST", "/v1/leader", json.dumps({"id": wanted.id})))
        assert term_of(wanted) == term  # it led already
        expect_error(Client(asked)("POST", "/v1/leader", '{"id":"n9"}'), 404, "not_found", "no")
        expect_error(Client(asked)("POST", "/v1/leader", '{"node":"n1"}'), 400, "bad_request", "no")


def test_leadership_is_not_handed_over_to_the_dead(nodes):
    made = wait_ready(nodes.cluster(3))
    leader = leader_of(made)
    dead, other = (n for n in made if n is not leader)
    dead.freeze()
    asked = Client(leader)("POST", "/v1/leader?timeout=1s", json.dumps({"id": dead.id}))
    expect_error(asked, 504, "timeout", "unknown")
    assert Client(other).put("/v1/kv/a", b"1").status_code == 201


def test_one_node_has_nobody_to_lead_instead(nodes):
    c = Client(nodes.node().start())
    expect_error(c("POST", "/v1/leader"), 409, "conflict", "no")
    assert c.put("/v1/kv/a", b"1").status_code == 201
    expect_error(c("POST", "/v1/leader"), 409, "conflict", "no")


def test_no_write_is_lost_while_leadership_moves(nodes):
    made = nodes.cluster(3)
    leader_of(made)
    failed, over = [], threading.Event()

    def write(number):
        c, i = Client(made[number]), 0
        while not over.is_set():
            i += 1
            answer = c.put(f"/v1/kv/w{number}", b"%d" % i)
            if answer.status_code not in (200, 201) or c.get(f"/v1/kv/w{number}").content != b"%d" % i:
                failed.append((answer.status_code, answer.text))

    writers = [threading.Thread(target=write, args=(n,)) for n in range(3)]
    for w in writers:
        w.start()
    try:
        moved = sum(Client(made[i % 3])("POST", "/v1/leader").status_code == 200 for i in range(10))
    finally:
        over.set()
        for w in writers:
            w.join()
    assert failed == [] and moved > 0
    wait_equal(made)


def test_parts_sent_apart_are_answered_at_once(nodes, capsys):
    """By a client that writes the header and then the body, as many libraries do, without TCP_NODELAY: the kernel would
    let it wait 40 ms for the acknowledgement of the header. The figure is printed; it is the machine's."""
    node = nodes.node().start()
    header = head("PUT /v1/kv/a HTTP/1.1", "Host: h", "Content-Length: 5")
    took = {}
    for name, parts in (("together", [header + b"hello"]), ("apart", [header, b"hello"])):
        with connect(node) as s, s.makefile("rb") as stream:
            took[name] = []
            for _ in range(100):
                began = time.monotonic()
                for part in parts:
                    s.sendall(part)
                assert read_answer(stream)[0] in (200, 201)
                took[name].append((time.monotonic() - began) * 1000)
    with capsys.disabled():
        print("\n  " + ", ".join(f"{name}: median {statistics.median(t):.2f} ms" for name, t in took.items()), end="")
