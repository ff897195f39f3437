"""GET /v1/hot of real nodes."""

import glob
import http.client
import json
import pathlib
import socket
import struct

import pytest

from guarded import ask, guarded, put
from nodes import PATIENCE, bearer, wait_until
from principals import Access


def is_at_rest(node):
    """Then no message is on its way between its processes."""
    paths = [path for pid in node.pids() for path in glob.glob(f"/proc/{pid}/task/*/stat")]
    return all(pathlib.Path(path).read_text().rpartition(")")[2].split()[0] == "S" for path in paths * 3)


def measure(node, seconds, token=""):
    """Returns the connection when the measurement has begun."""
    before = node.log().count("measures the costs")
    client = http.client.HTTPConnection(node.http, timeout=PATIENCE)
    client.request("GET", f"/v1/hot?seconds={seconds}", headers=bearer(token))
    wait_until(lambda: node.log().count("measures the costs") > before, "the measurement")
    wait_until(lambda: is_at_rest(node), "all HTTP workers to know of it")
    return client


def test_an_admin_sees_the_costs_of_all_http_workers(nodes):
    node = nodes.node(http_workers="3").start()
    access, _ = guarded([node])
    busy, heavy = access.principal("busy", ""), access.principal("heavy", "")
    assert [ask(node, token, "GET /v1/hot").status_code for token in ("", "wrong", busy)] == [401, 401, 403]
    assert "measures" not in node.log()
    ask(node, heavy, "PUT /v1/kv/large", "x" * 100000)

    client = measure(node, 4, access.admin)
    assert ask(node, access.admin, "GET /v1/hot").json()["code"] == "busy"
    # Each request has its own connection, so they spread over the workers.
    for line in ["GET /v1/kv/often"] * 19 + ["PUT /v1/kv/often", "GET /v1/kv/%ff", "GET /v1/kv?prefix=o", "GET /v1/locks/l"]:
        ask(node, busy, line)
    for key in ("large", "large", "k" * 300):
        ask(node, heavy, f"GET /v1/kv/{key}")
    text = client.getresponse().read().decode()
    print(text)
    report = json.loads(text)
    keys, clients = report["keys"], report["clients"]
    assert (report["seconds"], report["requests"], keys["exact"]) == (4, 27, True)
    named = [(*next(iter(k.items())), k["requests"]) for k in keys["by_requests"]]
    assert named[:2] == [("key", "often", 20), ("key", "large", 2)]
    assert set(named[2:]) == {("key64", "/w==", 1), ("prefix", "o", 1), ("lock", "l", 1), ("key", "k" * 256, 1)}
    assert keys["by_bytes"][0]["key"] == "large" and 200000 < keys["by_bytes"][0]["bytes"] < 201000
    assert [(c["principal"], c["requests"]) for c in clients["by_requests"]] == [("busy", 23), ("heavy", 3), ("admin", 1)]
    assert clients["by_bytes"][0].items() > {"address": "127.0.0.1", "principal": "heavy"}.items()


def test_a_measurement_is_not_shown_to_a_caller_that_has_lost_the_right(nodes):
    node = nodes.node().start()
    access = Access(node)
    client = measure(node, 3)
    assert put(node, access.switch(True).admin, "secret") == 200
    answer = client.getresponse()
    assert b"secret" not in answer.read() and answer.status == 401


@pytest.mark.parametrize("who", ["client", "http 0", "consensus"])
def test_an_interrupted_measurement_leaves_nothing(nodes, who):
    node = nodes.node().start()
    client = measure(node, 60)
    assert put(node, "") == 200
    if who == "client":
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset, not a FIN
        client.close()
    else:
        node.kill(who)
    if who == "consensus":
        assert json.load(client.getresponse())["code"] == "restarted"
    report = wait_until(lambda: ask(node, "", "GET /v1/hot?seconds=1"), "another measurement").json()
    assert report["requests"] == 0 and report["keys"] == {"exact": True, "by_requests": [], "by_bytes": []}
