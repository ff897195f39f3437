"""What one client's streams and bodies may cost another, on one HTTP worker. The greedy client comes from 127.0.0.2."""

import base64
import contextlib
import gzip
import json
import pathlib
import random
import socket
import struct
import threading

import grpc
import pytest
import requests
from etcd3 import etcdrpc

from etcd_streams_test import Watches, connect
from metric_text import scrape
from nodes import PATIENCE, wait_until
from principals import Access

WATCH, KEEP_ALIVE = "/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive"
DATA, HEADERS, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 4, 6, 8
ACK = END_STREAM = 1
END_HEADERS = 4


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def message(content, compressed=False):
    return struct.pack(">?I", compressed, len(content)) + content


@contextlib.contextmanager
def streams(node, path, count, body=b"", source="127.0.0.2", ends=False, **metadata):
    """Opens streams on one connection, each of which takes a few bytes a second. Waits until the node has read all of that."""
    fields = {":method": "POST", ":scheme": "http", ":authority": "a", ":path": path, "content-type": "application/grpc", **metadata}
    head = b"".join(b"\0%c%s%c%s" % (len(name), name.encode(), len(value), value.encode()) for name, value in fields.items())
    out = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0))]
    for stream in range(1, 2 * count, 2):
        out.append(frame(HEADERS, END_HEADERS, stream, head))
        out += [frame(DATA, 0, stream, body[at : at + 16384]) for at in range(0, len(body), 16384)]
        out += [frame(DATA, END_STREAM, stream)] * ends
    host, port = node.http.rsplit(":", 1)
    with socket.create_connection((host, int(port)), PATIENCE, (source, 0)) as connection:
        connection.sendall(b"".join(out) + frame(PING, 0, 0, b"all sent"))
        heard = b""
        while frame(PING, ACK, 0, b"all sent") not in heard:
            assert (more := connection.recv(65536))
            heard += more
        over, credit = threading.Event(), b"".join(frame(WINDOW_UPDATE, 0, stream, b"\0\0\0\1") for stream in range(1, 2 * count, 2))

        def trickle():
            while body and not ends and not over.wait(0.3):
                connection.sendall(credit)

        reader = threading.Thread(target=trickle)
        reader.start()
        try:
            yield
        finally:
            over.set()
            reader.join()


def metric(node, name):
    return scrape(node).value("holdfast_" + name)


def check_watch_and_renewal(node, metadata=None):
    with connect(node) as channel, Watches(channel, metadata) as watches:
        assert not watches.create(b"app/k").canceled
        leases = etcdrpc.LeaseStub(channel)
        lease = leases.LeaseGrant(etcdrpc.LeaseGrantRequest(TTL=60), PATIENCE, metadata).ID
        assert next(leases.LeaseKeepAlive(iter([etcdrpc.LeaseKeepAliveRequest(ID=lease)]), PATIENCE, metadata)).TTL == 60
        etcdrpc.KVStub(channel).Put(etcdrpc.PutRequest(key=b"app/k", value=b"v" * 100_000), PATIENCE, metadata)
        assert len(next(watches).events[0].kv.value) == 100_000


def guard(node):
    """Switches access control on. Returns the metadata of a principal."""
    access = Access(node)
    token = access.principal("app", "app/")
    access.switch(True)
    return [("token", token)]


# --- streams ---


@pytest.mark.parametrize("shown", [{}, {"token": "guessed"}], ids=["no token", "a wrong one"])
def test_silent_streams_of_strangers_keep_no_principal_out(nodes, shown):
    node = nodes.node(http_workers=1, http_connections_max="20").start()
    token = guard(node)
    with streams(node, WATCH, 4000, source="127.0.0.1", **shown), streams(node, WATCH, 200, source="127.0.0.1", **shown):
        check_watch_and_renewal(node, token)


def test_a_silent_stream_ends_with_the_error_of_etcd_and_that_of_a_principal_stays(nodes):
    node = nodes.node(http_workers=1).start()
    token = guard(node)
    with connect(node) as channel, Watches(channel, token) as known, Watches(channel) as stranger:
        assert stranger.failure() == (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty")
        assert not known.create(b"app/k").canceled


def test_the_address_with_most_streams_gives_way(nodes):
    node = nodes.node(http_workers=1, http_connections_max="20").start()
    with streams(node, WATCH, 4000), streams(node, WATCH, 200):
        wait_until(lambda: metric(node, "http2_streams") == 4116, "the limit")
        check_watch_and_renewal(node)
        assert metric(node, "http_displaced_total") == 2


def test_unread_renewals_stop_no_watch_of_another_address(nodes):
    node = nodes.node(http_workers=1, http_watch_memory="1MiB").start()
    with connect(node) as channel, Watches(channel) as watches, contextlib.ExitStack() as stack:
        watches.create(b"k")
        for _ in range(4):
            stack.enter_context(streams(node, KEEP_ALIVE, 30, message(b"") * 3000))
        wait_until(lambda: metric(node, "http_slow_clients_total") > 0, "the first that gives way")
        etcdrpc.KVStub(channel).Put(etcdrpc.PutRequest(key=b"k", value=b"v" * 100_000), PATIENCE)
        assert len(next(watches).events) == 1


def test_a_stranger_that_reads_slowly_stops_no_watch(nodes):
    node = nodes.node(http_workers=1, http_watch_memory="1MiB").start()
    token = guard(node)
    with streams(node, KEEP_ALIVE, 20, message(b"") * 9000, "127.0.0.1"):
        check_watch_and_renewal(node, token)


def test_a_connection_with_many_streams_takes_further_calls(nodes):
    node = nodes.node(http_workers=1).start()
    create = etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=b"k"))
    with connect(node) as channel:
        # A call with one request needs no thread for it. The watches outlast the put, which their end would let through.
        watch = channel.unary_stream(WATCH, etcdrpc.WatchRequest.SerializeToString, etcdrpc.WatchResponse.FromString)
        kept = [watch(create, 3 * PATIENCE) for _ in range(4200)]
        etcdrpc.KVStub(channel).Put(etcdrpc.PutRequest(key=b"other"), PATIENCE)
        assert next(kept[-1]).created


# --- bodies ---


def loop_ns(node):
    pid = node.workers()["http 0"]
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0])


def cost_to_the_loop(node, send):
    """The least processor time of the loop's thread."""
    costs = []
    for _ in range(3):
        before = loop_ns(node)
        send()
        costs.append(loop_ns(node) - before)
    return min(costs)


def nested_puts(width):
    def txn(operations):
        return etcdrpc.TxnRequest(success=operations)

    puts = [[etcdrpc.RequestOp(request_put=etcdrpc.PutRequest(key=bytes([i, j]))) for j in range(width)] for i in range(width)]
    return txn([etcdrpc.RequestOp(request_txn=txn(row)) for row in puts]).SerializeToString()


def test_no_body_costs_the_loop_much_more_than_reading_it(nodes):
    node = nodes.node(http_workers=1).start()
    guard(node)
    members = "{" + ",".join(f'"{i:x}":0' for i in range(199_000)) + "}"
    batch = json.dumps({"put": [{"key": f"k{i}", "value": "v" * 100} for i in range(10_000)]})

    def post(path, body, method="POST"):
        return lambda: requests.request(method, node.url + path, data=body, headers={"Authorization": None}, timeout=PATIENCE)

    def call(method, body, compression=None):
        def send():
            with connect(node) as channel, pytest.raises(grpc.RpcError):
                channel.unary_unary(method)(body, PATIENCE, compression=compression)

        return send

    plain = cost_to_the_loop(node, post("/v1/kv/k", "v" * 1_500_000, "PUT"))
    costly = {
        "members for the gateway": post("/v3/kv/range", members),
        "the same for a lock": post("/v3/lock/lock", members),
        "a batch": post("/v1/batch", batch),
        "a legacy body": post("/key", "{" + ",".join(f'"{i:x}":"v"' for i in range(10_000)) + "}"),
        "nested puts": call("/etcdserverpb.KV/Txn", nested_puts(90)),
        "unknown fields": call("/etcdserverpb.KV/Put", b"xx" * 900_000),
        "the same, compressed": call("/etcdserverpb.KV/Put", b"xx" * 900_000, grpc.Compression.Gzip),
    }
    ratios = {name: round(cost_to_the_loop(node, send) / plain, 1) for name, send in costly.items()}
    print(f"plain: {plain / 1e6:.1f} ms", ratios)
    assert max(ratios.values()) < 3, ratios


def test_a_request_that_the_lane_parses_is_served_like_any_other(nodes):
    node = nodes.node(http_workers=1).start()
    padding = {"ignored": [0] * 1000}
    key = base64.b64encode(b"k").decode()

    def post(path, headers=None, **body):
        return requests.post(node.url + path, json=body | padding, headers=headers, timeout=PATIENCE)

    assert post("/v3/kv/put", key=key, value=key).status_code == 200
    assert post("/v3/kv/range", key=key).json()["kvs"][0]["value"] == key
    assert post("/v3/kv/put", key="?").json()["error"] == "illegal base64 data at input byte 0"
    assert post("/v3/kv/put", key=key, headers={"Host": "rebound.example", "Origin": "http://rebound.example"}).status_code == 403
    lease = post("/v3/lease/grant", TTL=60).json()["ID"]
    assert "key" in post("/v3/lock/lock", name=key, lease=lease).json()


def test_clients_may_leave_while_their_requests_are_parsed(nodes):
    node = nodes.node(http_workers=1).start()
    worker = node.workers()["http 0"]
    bomb = message(gzip.compress(b"xx" * 900_000), True)
    fields = b"\0\x07:method\x04POST\0\x07:scheme\x04http\0\x0a:authority\x01a\0\x05:path\x14/etcdserverpb.KV/Put"
    fields += b"\0\x0ccontent-type\x10application/grpc\0\x0dgrpc-encoding\x04gzip"
    calls = [frame(HEADERS, END_HEADERS, stream, fields) + frame(DATA, END_STREAM, stream, bomb) for stream in range(1, 200, 2)]
    host, port = node.http.rsplit(":", 1)
    with socket.create_connection((host, int(port)), PATIENCE) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0) + b"".join(calls))
        wait_until(lambda: metric(node, "http2_streams") > 0, "the calls")
    body = {"key": "aw==", "ignored": [0] * 1000}
    assert requests.post(node.url + "/v3/kv/put", json=body, timeout=PATIENCE).status_code == 200
    assert node.workers()["http 0"] == worker


def test_requests_that_wait_for_the_lane_are_bounded(nodes):
    node = nodes.node(http_workers=1, limits_request_bytes="4MiB").start()
    # Each takes the lane a hundred times as long as the loop.
    bomb = b"xx" * 900_000 + random.Random(1).randbytes(40_000)
    body = message(gzip.compress(bomb), True)
    with streams(node, "/etcdserverpb.KV/Put", 300, body, ends=True, **{"grpc-encoding": "gzip"}):
        refused = {"method": "POST", "route": "/etcdserverpb.KV/Put", "code": "429"}
        wait_until(lambda: scrape(node).value("holdfast_http_requests_total", **refused) > 0, "the refusals")
        assert requests.post(node.url + "/v3/kv/put", json={"key": "aw==", "ignored": [0] * 1000}, timeout=PATIENCE).status_code == 200
