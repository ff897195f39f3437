"""holdfastctl del --prefix: one revision where the cluster can, and steps elsewhere."""

import http.server
import json
import threading
import urllib.parse

import pytest

from ctl import Ctl

TIMEOUT_MS = 10_000
GONE = (200, {"revision": 9, "deleted": 30})
STEPS = [(200, {"revision": 8, "deleted": 10, "more": True}), (200, {"revision": 9, "deleted": 20, "more": False})]


def delete(nodes, answers, options="", status=0):
    """Against a node that gives these answers. Returns (the query, the idempotency key) of each deletion."""
    answers, asked = list(answers), []

    class Node(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            code, body = answers.pop(0)
            self.wfile.write(b"HTTP/1.0 %d X\r\nHoldfast-Revision: 1\r\n\r\n%s" % (code, json.dumps(body).encode()))

        def do_DELETE(self):
            asked.append((dict(urllib.parse.parse_qsl(self.path.partition("?")[2])), self.headers["Idempotency-Key"]))
            self.do_GET()

    with http.server.HTTPServer(("127.0.0.1", 0), Node) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            ran = Ctl(nodes)(f"del -p a -t {TIMEOUT_MS}ms -e 127.0.0.1:{server.server_port} {options}", status)
        finally:
            server.shutdown()
    assert answers == [] and ran.out == ("" if status else "deleted 30, revision 9\n")
    return asked


@pytest.mark.parametrize("count, timeouts", [
    ((200, {"count": 30}), 1),
    ((200, {"count": 200_000}), 20),
    ((200, {"count": 900_000}), 30),
])
def test_the_time_grows_with_the_keys_up_to_five_minutes(nodes, count, timeouts):
    [(query, _)] = delete(nodes, [count, GONE])
    assert "limit" not in query
    assert timeouts * TIMEOUT_MS / 2 < int(query["timeout"].removesuffix("ms")) <= timeouts * TIMEOUT_MS


def test_steps_follow_a_refusal_and_shut_out_its_earlier_attempts(nodes):
    asked = delete(nodes, [(200, {"count": 20_000}), (504, {"code": "timeout"}), (413, {"code": "too_large"}), *STEPS])
    assert [query.get("limit") for query, _ in asked] == [None, None, "10000", "10000"]
    assert [key == asked[0][1] for _, key in asked] == [True, True, True, False]


@pytest.mark.parametrize("before, options", [
    ([(200, {"count": 1_000_001})], ""),
    ([(200, {"count": 30, "partial": True})], ""),
    ([(403, {"code": "forbidden"})], ""),
    ([], "--once"),
])
def test_only_steps_are_tried(nodes, before, options):
    assert [query["limit"] for query, _ in delete(nodes, before + STEPS, options)] == ["10000", "10000"]


def test_an_invalid_token_is_sent_only_once(nodes):
    assert delete(nodes, [(401, {"code": "unauthenticated"})], status=7) == []
