"""What requests hold in an HTTP worker while they are under way stays within [limits] request_bytes, on every API."""
# tier: full

import base64
import collections
import contextlib
import json
import selectors
import socket
import struct

import hpack
import pytest
from api_client import Api
from consul_nodes import with_consul
from etcd3.etcdrpc import rpc_pb2 as pb
from memory_budget_test import MIB, WORKER_SLACK, assert_growth, peaks
from nodes import PATIENCE, wait_until
from principals import Access
from strangers_test import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PING, SETTINGS, WINDOW_UPDATE, frame, message
from under_load import metric_of

LIMIT, CONNECTIONS, REQUESTS = 16 * MIB, 4, 16000
RST_STREAM, WIDE = 3, 1 << 30
KEY = "k" * 3900
KEY64 = base64.b64encode(KEY.encode()).decode()
GRPC = {"content-type": "application/grpc"}


class Burst:
    """Sends the same request many times on one connection of HTTP/2, and counts the statuses of the answers."""

    def __init__(self, address, fields, body, window):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), PATIENCE)
        self.socket.setblocking(False)
        encoder, self.decoder, self.heard, self.statuses = hpack.Encoder(), hpack.Decoder(), b"", collections.Counter()
        self.head, self.body = encoder.encode([hpack.NeverIndexedHeaderTuple(*field) for field in fields.items()], huffman=False), body
        self.streams, self.credit, self.is_over = collections.deque(range(1, 2 * REQUESTS // CONNECTIONS, 2)), 65535, False
        self.out = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)
        self.give_credit(window - 65535)

    def give_credit(self, size):
        self.out += frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", size)) if size > 0 else b""

    def fill(self):
        parts = []
        while self.streams and len(parts) < 200 and self.credit >= len(self.body):
            stream = self.streams.popleft()
            self.credit -= len(self.body)
            parts.append(frame(HEADERS, END_HEADERS | (not self.body), stream, self.head))
            parts += [frame(DATA, END_STREAM, stream, self.body)] * bool(self.body)
            parts += [frame(PING, 0, 0, b"all sent")] * (not self.streams)
        self.out += b"".join(parts)

    def send(self):
        if not self.out:
            self.fill()
        with contextlib.suppress(BlockingIOError):
            self.out = self.out[self.socket.send(self.out) :]

    def receive(self):
        assert (more := self.socket.recv(MIB))
        self.heard, at, taken = self.heard + more, 0, 0
        while len(self.heard) >= at + 9 and len(self.heard) >= (end := at + 9 + int.from_bytes(self.heard[at : at + 3], "big")):
            _, kind, flags, stream = struct.unpack_from(">3sBBI", self.heard, at)
            payload, at = self.heard[at + 9 : end], end
            if kind == HEADERS:
                fields = dict(self.decoder.decode(payload))
                self.statuses[fields.get("grpc-status") or fields[":status"]] += 1
            self.credit += int.from_bytes(payload, "big") if kind == WINDOW_UPDATE and stream == 0 else 0
            taken += len(payload) if kind == DATA else 0
            assert kind != RST_STREAM or payload == bytes(4)
            self.is_over |= (kind, flags) == (PING, ACK)
        self.heard = self.heard[at:]
        self.give_credit(taken)


@contextlib.contextmanager
def burst(address, method, path, headers, body=b"", window=WIDE, until_answered=False):
    """Yields the statuses so far, when the node has read all requests, or has answered them."""
    fields = {":method": method, ":scheme": "http", ":authority": "localhost", ":path": path, **headers}
    bursts = [Burst(address, fields, body, window) for _ in range(CONNECTIONS)]
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        for b in bursts:
            selector.register(stack.enter_context(b.socket), selectors.EVENT_READ, b)
        while not all(b.statuses.total() == REQUESTS // CONNECTIONS if until_answered else b.is_over for b in bursts):
            for b in bursts:
                b.send()
                has_more = b.out or (b.streams and b.credit >= len(b.body))
                selector.modify(b.socket, selectors.EVENT_READ | (selectors.EVENT_WRITE if has_more else 0), b)
            assert (ready := selector.select(PATIENCE))
            for key, events in ready:
                if events & selectors.EVENT_READ:
                    key.data.receive()
        yield sum((b.statuses for b in bursts), collections.Counter())


def as_json(**members):
    return json.dumps(members).encode()


BLOCKS = f"index={2**60}&wait=10m"
RANGE = message(pb.RangeRequest(key=KEY.encode(), range_end=KEY.encode() + b"z").SerializeToString())
WATCH = message(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=KEY.encode())).SerializeToString())
# The listener, the request, whether it has a token, and the statuses that it may get.
BURSTS = {
    "blocking lists": ("consul", ("GET", f"/v1/kv/{KEY}?recurse&{BLOCKS}", {}, b""), False, {"404"}),
    "blocking lists of a principal": ("consul", ("GET", f"/v1/kv/{KEY}?recurse&{BLOCKS}", {}, b""), True, {"404"}),
    "short blocking lists": ("consul", ("GET", f"/v1/kv/k?recurse&{BLOCKS}", {}, b""), False, {"404"}),
    "ranges": ("http", ("POST", "/etcdserverpb.KV/Range", GRPC, RANGE), False, {"3"}),
    "streams of watches": ("http", ("POST", "/etcdserverpb.Watch/Watch", GRPC, WATCH), False, {"200", "3"}),
}
# These cannot wait or be answered early, and have a limit of their own for their keys.
KEYS_LIMIT, KEY_COPIES = 32 * MIB, 3
STAYERS = {
    "watches": ("GET", f"/v1/watch?prefix={KEY}", b""),
    "observers": ("POST", "/v3/election/observe", as_json(name=KEY64)),
}


def start_guarded(nodes):
    """Returns the node, and the header of a principal. The time of a request suits a busy machine."""
    node = with_consul(nodes.node(limits_request_bytes=str(LIMIT), http_workers=1, limits_request="10m")).start()
    access = Access(node)
    token = access.principal("app", "k")
    access.switch(True)
    return node, {"authorization": "Bearer " + token}


@pytest.mark.parametrize("kind", BURSTS)
def test_a_burst_stays_within_the_limit(nodes, kind):
    listener, (method, path, headers, body), has_token, wanted = BURSTS[kind]
    node, token = start_guarded(nodes)
    before = peaks(node)
    with burst(getattr(node, listener), method, path, headers | (token if has_token else {}), body) as statuses:
        assert statuses and set(statuses) <= wanted
        assert_growth(node, before, LIMIT + WORKER_SLACK)


@pytest.mark.parametrize("kind", STAYERS)
def test_large_watches_are_refused_only_at_their_own_limit(nodes, kind):
    method, path, body = STAYERS[kind]
    node, token = start_guarded(nodes)
    before = peaks(node)
    with burst(node.http, method, path, token, body, until_answered=kind == "watches") as statuses:
        assert set(statuses) <= {"200", "429", "503"}
        wait_until(lambda: metric_of(node, "watches") > 0.9 * KEYS_LIMIT / len(KEY), "the watches")
        assert_growth(node, before, KEY_COPIES * KEYS_LIMIT + LIMIT + WORKER_SLACK)


@pytest.mark.parametrize("window", [65535, WIDE], ids=["little credit", "much credit"])
def test_no_small_request_of_a_burst_is_refused(nodes, window):
    node, token = start_guarded(nodes)
    Api(node, token["authorization"].split()[1])("PUT /v1/kv/k", "v" * 100, 201)
    with burst(node.http, "GET", "/v1/kv/k", token, window=window, until_answered=True) as statuses:
        assert statuses == {"200": REQUESTS}


def test_no_small_watch_of_a_burst_is_refused(nodes):
    node, token = start_guarded(nodes)
    with burst(node.http, "GET", "/v1/watch?prefix=k", token, until_answered=True) as statuses:
        assert statuses == {"200": REQUESTS}
