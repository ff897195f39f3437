"""Locks, their waiters and fences, through the followers of a real cluster."""

import json
import signal
import socket
import time

import pytest
import requests

from api_client import Api, followers
from metric_text import scrape
from nodes import PATIENCE, wait_until
from raw_http import connect, head, read_answer
from watcher import Stream

LOCK = "/v1/locks/job"


def take(client, **more):
    return client(f"POST {LOCK}", {"ttl": "1h", **more})["token"]


def release(client, token, status=200):
    return client(f"DELETE {LOCK}?token={token}", status=status)


def wait_for_waiters(client, count):
    wait_until(lambda: client(f"GET {LOCK}")["waiters"] == count, f"{count} waiters")


def line_up(client, waiters, **more):
    """Asks for the lock, and returns the socket when that many wait."""
    body = json.dumps({"wait": "1h", **more}).encode()
    s = connect(client.node)
    s.sendall(head(f"POST {LOCK} HTTP/1.1", "Host: h", f"Content-Length: {len(body)}") + body)
    wait_for_waiters(client, waiters)
    return s


def outcome(s, expected=200):
    with s, s.makefile("rb") as stream:
        status, _, body = read_answer(stream)
    assert status == expected, body
    return json.loads(body)


@pytest.mark.smoke
def test_a_lock_is_taken_changed_handed_over_and_watched(nodes):
    a, b = followers(nodes)
    lease = a.grant()
    with Stream(b.node.http, lock="job") as live:
        for client in (a, b):
            assert client(f"POST {LOCK}", {"lease": lease, "value": "one"}) == {"token": 2, "lease": lease}
        for wait in ("0s", "50ms"):
            held = b(f"POST {LOCK}", {"ttl": "1h", "wait": wait}, 409)
            assert [held[name] for name in ("code", "holder_token", "value", "waiters")] == ["held", 2, "one", 0]
        assert "4096" in a(f"PUT {LOCK}?token=2", "x" * 4097, 413)["error"]
        a(f"PUT {LOCK}?token=2", "two")
        assert b(f"GET {LOCK}") == dict(revision=3, held=True, token=2, lease=lease, value="two", waiters=0, delayed=False)
        a("PUT /v1/kv/job", "a key of the same name", 201)
        waiter = line_up(b, 1, ttl="1h", value="three")
        release(a, 2)
        assert outcome(waiter)["token"] == 5
        assert release(a, 2, 409)["code"] == a(f"PUT {LOCK}?token=2", "late", 409)["code"] == "not_holder"
        release(a, 5)
        events = [live.next() for _ in range(6)][1:]
    assert [l["lease"] for l in b("GET /v1/leases")["leases"]] == [lease]

    brief = lambda found: [(e["type"], e.get("token"), e.get("value")) for e in found]
    free = ("free", None, None)
    assert brief(events) == [("held", 2, "one"), ("held", 2, "two"), free, ("held", 5, "three"), free]
    assert brief(a("GET /v1/watch?lock=job&since=1&wait=10s")["events"]) == brief(events)
    with Stream(a.node.http, "lines", last_id=events[2]["id"], lock="job") as resumed:
        assert brief([resumed.next() for _ in range(3)][1:]) == brief(events[3:])


def test_every_write_of_every_dialect_obeys_its_fence(nodes):
    a, b = followers(nodes)
    release(a, old := take(a))
    token = take(b)
    other = a("POST /v1/locks/other", {"ttl": "1h"})["token"]
    put = [{"put": {"key": "k", "value": "v"}}]
    for line, body, status in [
        (f"PUT /v1/locks/other?token={other}", "v", 200),
        (f"DELETE /v1/locks/other?token={other}", None, 200),
        ("POST /v1/locks/other", {"ttl": "1h"}, 200),
        ("POST /v1/leases", {"ttl": "1h", "id": "7"}, 201),
        ("DELETE /v1/leases/7", None, 200),
        ("POST /v1/compact", {"revision": 2}, 200),
        ("PUT /v1/kv/k", "v", 201),
        ("DELETE /v1/kv/k", None, 200),
        ("POST /v1/batch", put, 200),
        ("DELETE /v1/kv?prefix=", None, 200),
        ("POST /v1/txn", {"then": put, "else": put}, 200),
        ("GET /del?key=k", None, 200),
        ("GET /set?key=k&val=v", None, 200),
        ("DELETE /key/k", None, 200),
        ("POST /key", {"k": "v"}, 200),
        ("DELETE /key?key=k", None, 200),
        ("POST /key/", {"key": "k", "value": "v"}, 200),
        ("POST /keys/k", {"value": "v"}, 200),
    ]:
        before = b("GET /v1/kv")
        headers = a.ask(line, body, 412, Holdfast_Fence=f"job={old}").headers
        assert (headers["Holdfast-Token"], headers["Holdfast-Applied"]) == (str(token), "no")
        assert b("GET /v1/kv") == before
        a.ask(line, body, status, Holdfast_Fence=f"job={token}")
    assert a("POST /v1/batch", [*put, {**put[0], "if": {"absent": True}}], 412, Holdfast_Fence=f"job={token}")["step"] == 1
    for t in (old, token):
        assert a("POST /v1/txn", {"if": [{"lock": "job", "token": t}], "then": put})["succeeded"] == (t == token)


def test_waiters_leave_with_their_connection_or_lease_and_the_others_keep_their_order(nodes):
    a, b = followers(nodes)
    token, lasting, revoked = take(a), a.grant("1h"), a.grant("1h")
    closed, half_closed, ended = line_up(a, 1, ttl="1h"), line_up(b, 2, lease=lasting), line_up(a, 3, lease=revoked)
    staying = [line_up(b, 4, ttl="1h"), line_up(a, 5, ttl="1h")]
    assert a(f"POST {LOCK}", {"lease": lasting}, 409)["place"] == a(f"GET {LOCK}?lease={lasting}")["place"] == 2
    closed.close()
    half_closed.shutdown(socket.SHUT_WR)
    b(f"DELETE /v1/leases/{revoked}")
    assert outcome(ended, 404)["code"] == "no_lease"
    wait_for_waiters(a, 2)
    half_closed.close()
    for waiter in staying:
        revision = release(a, token)["revision"]
        assert (token := outcome(waiter)["token"]) == revision


def test_the_waiter_of_a_dead_node_does_not_keep_the_lock(nodes):
    a, b = followers(nodes)
    token = take(b)
    dead, living = line_up(a, 1, ttl="1h"), line_up(b, 2, ttl="1h", wait="20s")
    a.node.kill_all()
    release(b, token)
    granted = outcome(living)
    assert granted["token"] > token and b(f"POST /v1/leases/{granted['lease']}/renew")["left"] == "3600000ms"
    dead.close()


def test_a_holder_that_asks_again_in_vain_keeps_its_lock(nodes):
    a, _ = followers(nodes)
    granted = a(f"POST {LOCK}", {"ttl": "1h"})
    others = [node for node in nodes.all if node is not a.node]
    for node in others:
        node.freeze()
    again = requests.post(f"{a.node.url}{LOCK}?timeout=100ms", json={"lease": granted["lease"]}, timeout=PATIENCE)
    for node in others:
        node.thaw()
    assert again.status_code in (503, 504)
    a("PUT /v1/kv/k", "follows the withdrawal in the log", 201)
    release(a, granted["token"])


def test_a_waiter_outlasts_its_consensus_worker_but_does_not_hold_up_a_stop(nodes):
    a, b = followers(nodes)
    token = take(b)
    first, second, third = line_up(a, 1, ttl="1h"), line_up(b, 2, ttl="1h"), line_up(a, 3, lease=a.grant("1h"))
    for starts, how in enumerate((signal.SIGKILL, signal.SIGTERM), 2):
        a.node.signal(how, "consensus")
        wait_until(lambda: a.node.log().count("connected to the consensus worker") == starts * len(a.node.http_workers()), "its successor")
    wait_for_waiters(a, 3)
    release(b, token)
    token = outcome(first)["token"]
    assert a.node.stop() == 0
    assert outcome(third, 503)["applied"] == "unknown"
    wait_for_waiters(b, 1)
    release(b, token)
    outcome(second)


def test_a_delay_follows_only_an_expiry_and_no_timeout_cuts_the_wait(nodes):
    a, b = followers(nodes, limits_request="2s", http_idle_timeout="1s", http_header_timeout="1s", http_body_timeout="1s")
    release(a, take(a, delay="1h"))
    begun = time.monotonic()
    token = take(a, ttl="1s", delay="2s")
    waiter = line_up(b, 1, ttl="2s")
    wait_until(lambda: a(f"GET {LOCK}")["delayed"], "the delay")
    assert a("PUT /v1/kv/k", "v", 412, Holdfast_Fence=f"job={token}")["token"] == 0
    a(f"POST {LOCK}", {"ttl": "1h"}, 409)
    granted = outcome(waiter)
    assert time.monotonic() - begun >= 3
    assert a(f"POST /v1/leases/{granted['lease']}/renew")["ttl"] == "2s"
    metrics, route = scrape(b.node), {"method": "POST", "route": "/v1/locks/*"}
    assert metrics.value("holdfast_http_requests_total", code="200", **route) == 1
    assert [scrape(c.node).value("holdfast_http_request_seconds_count", **route) for c in (a, b)] == [3, 0]
    assert "slow method=POST" not in b.node.log()


def test_held_locks_are_listed_in_pages_as_far_as_grants_allow(nodes):
    a, b = followers(nodes)

    def page(client, query=""):
        answer = client(f"GET /v1/locks?{query}")
        return [lock.get("lock") or lock["lock64"] for lock in answer["locks"]], answer["next"], answer.get("partial", False)

    a("PUT /v1/kv/a/key", "no lock", 201)
    release(a, take(a))
    assert page(b) == ([], None, False)
    held = {name: a(f"POST /v1/locks/{name}", {"ttl": "1h", "value": "v"}) for name in ("a/1", "a/2", "job", "z", "%FF")}
    with socket.create_connection(tuple(a.node.http.split(":"))) as waiter:
        waiter.sendall(b'POST /v1/locks/job HTTP/1.1\r\nHost: n\r\nContent-Length: 24\r\n\r\n{"ttl":"1h","wait":"1h"}')
        wait_for_waiters(b, 1)
        assert b("GET /v1/locks?prefix=j")["locks"] == [{"lock": "job", "value": "v", "waiters": 1, **held["job"]}]
    assert page(b) == (["a/1", "a/2", "job", "z", "/w=="], None, False)
    assert page(b, "prefix=a/&limit=1") == (["a/1"], "a/1", False)
    assert page(b, "prefix=a/&limit=1&after=a/1") == (["a/2"], None, False)

    app = Api(b.node, a.protect().principal("app", "read locks a/2", "write locks z", "read keys job"))
    assert page(app) == (["a/2", "z"], None, True)
    assert page(app, "limit=1") == (["a/2"], "a/2", True)
    assert app("GET /v1/locks?prefix=job", status=403)["needs"] == "read lock job*"
