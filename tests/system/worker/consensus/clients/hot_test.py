"""Measurements of real nodes: GET /v1/hot, GET /v1/clients and holdfastctl top."""

import contextlib
import http.client
import json
import os
import pty
import select
import signal
import socket
import struct
import time

import pytest

from ctl import Ctl, ready
from guarded import ask, guarded, put
from memory_budget_test import EVERYTHING, GATEWAY_RANGE, MIB, begin, pb, start_filled
from nodes import PATIENCE, bearer, is_asleep, wait_until
from principals import Access
from raw_http import head, read_chunks, read_head
from strangers_test import message, streams


def is_at_rest(node):
    """Then no message is on its way between its processes."""
    return all(map(is_asleep, [*node.pids()] * 3))


def measure(node, seconds, token="", route="hot"):
    """Returns the connection when the measurement has begun. That of clients is logged only at level debug."""
    before = node.log().count("measuring load by")
    client = http.client.HTTPConnection(node.http, timeout=PATIENCE)
    client.request("GET", f"/v1/{route}?seconds={seconds}", headers=bearer(token))
    wait_until(lambda: node.log().count("measuring load by") > before, "the measurement")
    wait_until(lambda: is_at_rest(node), "all HTTP workers to know of it")
    return client


def test_an_admin_sees_the_costs_of_all_http_workers(nodes):
    node = nodes.node(http_workers="3", log_level="debug").start()
    access, _ = guarded([node])
    busy, heavy = access.principal("busy", ""), access.principal("heavy", "")
    for route in ("hot", "clients"):
        assert [ask(node, token, f"GET /v1/{route}").status_code for token in ("", "wrong", busy)] == [401, 401, 403]
    assert "measuring" not in node.log()
    ask(node, heavy, "PUT /v1/kv/large", "x" * 100000)

    client = measure(node, 4, access.admin)
    beside = measure(node, 4, access.admin, "clients")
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

    report = json.load(beside.getresponse())
    clients = {c["principal"]: c for c in report["clients"]}
    assert {name: (c["requests"], c["answers"]) for name, c in clients.items()} == {"busy": (23, 23), "heavy": (3, 3)}
    assert all("address" not in c and 0 < c["wait_max_us"] <= c["wait_us"] and c["work_us"] > 0 for c in clients.values())
    assert [c["work_us"] for c in report["clients"]] == sorted((c["work_us"] for c in clients.values()), reverse=True)
    assert report["work_us"] == sum(c["work_us"] for c in clients.values()) and "often" not in str(report)


def reset(client):
    client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset, not a FIN
    client.close()


def test_measurements_have_a_limit_and_end_one_by_one(nodes):
    node = nodes.node().start()
    clients = [measure(node, 60) for _ in range(16)]
    refusal = ask(node, "", "GET /v1/clients").json()
    assert refusal["code"] == "busy" and "16 measurements" in refusal["error"]
    reset(clients.pop(0))
    wait_until(lambda: ask(node, "", "GET /v1/clients?seconds=1"), "a free place")
    clients.append(measure(node, 60))
    assert ask(node, "", "GET /v1/hot").json()["code"] == "busy", "the others go on"
    for client in clients:
        reset(client)


def put_from(address, node, count):
    client = http.client.HTTPConnection(node.http, timeout=PATIENCE, source_address=(address, 0))
    for _ in range(count):
        client.request("PUT", "/v1/kv/k", "v")
        assert b"revision" in client.getresponse().read()
    client.close()


def test_top_adds_up_all_nodes_and_names_those_that_are_missing(nodes):
    ctl, *cluster = ready(nodes, 3, log_level="debug")
    table, document = (ctl.start(f"top --interval 3s -e {cluster[0].http} {more}") for more in ("-n 1", "--json"))
    for node in cluster:
        wait_until(lambda node=node: node.log().count("measuring load by") == 2, "both measurements")
        wait_until(lambda node=node: is_at_rest(node), "the HTTP workers to know of them")
    for node in cluster:
        put_from("127.0.0.2", node, 4)
    put_from("127.0.0.3", cluster[1], 3)
    report = json.loads(ctl.finish(document).out)
    assert (report["nodes"], report["missing"], report["answers"]) == (["n1", "n2", "n3"], {}, 15)
    assert [(c["address"], c["requests"], c["answers"]) for c in report["clients"][:2]] == [("127.0.0.2", 12, 12), ("127.0.0.3", 3, 3)]
    assert report["wait_max_us"] == max(c["wait_max_us"] for c in report["clients"])
    lines = [line.split() for line in ctl.finish(table).out.splitlines()]
    assert [line[0] for line in lines] == ["CLIENT", "127.0.0.2", "(others)", "(total)"]
    assert (lines[1][3], lines[3][1]) == ("4.0", "100%")

    cluster[2].kill_all()
    ran = ctl("top --interval 1s", 9)
    assert "n3 was skipped" in ran.err and "(total)" in ran.out


def held_by_client(node, token=""):
    report = ask(node, token, "GET /v1/clients?seconds=1").json()
    assert report["held_bytes"] == sum(c["held_bytes"] for c in report["clients"])
    return {c.get("principal") or c["address"]: c["held_bytes"] for c in report["clients"] if c["held_bytes"] > 0}


def test_top_shows_readers_that_hold_memory_and_cause_no_work(nodes):
    node, client = start_filled(nodes, http_workers=2, limits_memory="64MiB", log_level="debug")
    ctl, everything = Ctl(nodes, node), message(pb.RangeRequest(**EVERYTHING).SerializeToString())
    with contextlib.ExitStack() as stack:
        begin(stack, node, GATEWAY_RANGE)
        stack.enter_context(streams(node, "/etcdserverpb.KV/Range", 1, everything, "127.0.0.3", ends=True))
        wait_until(lambda: sum(MIB / 2 < held < 8 * MIB for held in held_by_client(node).values()) == 2, "a page of each list")
        before = node.log().count("measuring load by")
        table = ctl.start("top --interval 3s -n 1")
        wait_until(lambda: node.log().count("measuring load by") > before and is_at_rest(node), "the measurement")
        client("Put", key=b"other")
        lines = [line.split() for line in ctl.finish(table).out.splitlines()]
        assert (lines[0][-1], lines[1][0], lines[1][-1]) == ("MEMORY", "127.0.0.1", "-")
        assert {line[0] for line in lines if line[-1] in ("KiB", "MiB")} == {"127.0.0.2", "127.0.0.3", "(total)"}
    wait_until(lambda: held_by_client(node) == {}, "the memory to be free")


def test_an_unread_answer_counts_once_for_its_principal_in_each_measurement(nodes):
    node = nodes.node(http_workers=1, log_level="debug", http_body_timeout="10m").start()
    access, _ = guarded([node])
    token = access.principal("slow", "")
    ask(node, token, "PUT /v1/kv/large", "x" * MIB)
    # The kernel remembers reordered packets by address, and then takes the whole answer. So this address is one that no other test uses.
    source = "127.1.{}.{}".format(*divmod(int(node.http.split(":")[1]), 256))
    request = head("GET /v1/kv/large HTTP/1.1", "Host: h", f"Authorization: Bearer {token}")
    with contextlib.ExitStack() as stack:
        for _ in range(4):
            assert begin(stack, node, request, source=source).recv(1)
        earlier = measure(node, 3, access.admin, "clients")
        held = held_by_client(node, access.admin)
        assert list(held) == ["slow"] and MIB / 2 < held["slow"] < 1.5 * MIB, "equal answers share their memory"
        assert json.load(earlier.getresponse())["held_bytes"] < 1.5 * MIB


def test_the_pause_of_a_reader_is_no_wait_for_the_node(nodes):
    node, _ = start_filled(nodes, limits_memory="64MiB", log_level="debug")
    with contextlib.ExitStack() as stack:
        stream = stack.enter_context(begin(stack, node, GATEWAY_RANGE).makefile("rb"))
        assert read_head(stream)[0] == 200
        paused = time.monotonic()
        ask(node, "", "GET /v1/clients?seconds=3")
        measurement = measure(node, 3, route="clients")
        pause_us = 1e6 * (time.monotonic() - paused)
        read_chunks(stream)
        report = json.load(measurement.getresponse())
        assert report["answers"] > 0 and report["wait_max_us"] < 0.9 * pause_us


def test_top_refreshes_a_terminal_and_needs_an_admin(nodes):
    ctl, node = ready(nodes)
    assert "whole seconds" in ctl("top --interval 1500ms", 2).err
    master, slave = pty.openpty()
    process, shown = ctl.start("top --interval 1s", {"TERM": "xterm"}, slave), b""
    while shown.count(b"\033[2JThe last 1s on 1 node.") < 2:
        assert select.select([master], [], [], PATIENCE)[0]
        shown += os.read(master, 65536)
    process.send_signal(signal.SIGINT)
    assert process.wait(PATIENCE) == -signal.SIGINT
    os.close(master)
    os.close(slave)
    access, _ = guarded([node])
    assert "needs: admin" in ctl("top", 7, HOLDFAST_TOKEN=access.principal("app", "")).err


def test_a_measurement_is_not_shown_to_a_caller_that_has_lost_the_right(nodes):
    node = nodes.node().start()
    access = Access(node)
    client = measure(node, 3)
    assert put(node, access.switch(True).admin, "secret") == 200
    answer = client.getresponse()
    assert b"secret" not in answer.read() and answer.status == 401


@pytest.mark.parametrize("who", ["client", "http", "consensus"])
def test_an_interrupted_measurement_leaves_nothing(nodes, who):
    node = nodes.node().start()
    client = measure(node, 60)
    assert put(node, "") == 200
    if who == "client":
        reset(client)
    elif who == "http":
        node.kill_http_workers()
    else:
        node.kill(who)
    if who == "consensus":
        assert json.load(client.getresponse())["code"] == "restarted"
    report = wait_until(lambda: ask(node, "", "GET /v1/hot?seconds=1"), "another measurement").json()
    assert report["requests"] == 0 and report["keys"] == {"exact": True, "by_requests": [], "by_bytes": []}
