"""Under the program etcd, lists wait for their turn, and a reader may pause until others need what it holds."""

import contextlib
import hashlib
import json
import signal
import time

import h2.events
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb
from h2.settings import SettingCodes

from etcd_metrics_test import metric_of
from etcd_peer import Client
from http2_test import Client as Http2Client
from launched import launch
from memory_budget_test import GATEWAY_RANGE, begin, post
from nodes import PATIENCE, wait_until
from raw_http import read_answer
from strangers_test import message

KEYS, VALUE = 120, bytes(100000)
EVERYTHING, FEW = pb.RangeRequest(key=b"k", range_end=b"l"), pb.RangeRequest(key=b"k", range_end=b"l", limit=6)
TIMEOUTS = "--holdfast-http-body-timeout=200ms", "--holdfast-http-idle-timeout=2s"


def launch_filled(nodes, *flags):
    node = nodes.node(http_workers=1)
    launch(node, *flags).wait_workers()
    client = Client(node.http)
    for i in range(KEYS):
        wait_until(lambda i=i: not isinstance(client("Put", key=b"k%04d" % i, value=VALUE), tuple), "a put")
    return node, client


def cut_off(node):
    return metric_of(node, "holdfast_http_slow_clients_total")


def begin_call(client, method, request):
    return client.begin("POST", "/etcdserverpb." + method, ("content-type", "application/grpc"), body=message(request.SerializeToString()))


class Paused:
    """A call of gRPC whose client takes nothing for now. With a large window, the socket holds the answer up."""

    def __init__(self, stack, node, method, request, has_large_window=False):
        self.client = stack.enter_context(Http2Client(node))
        if has_large_window:
            self.open_window()
        self.stream = begin_call(self.client, method, request)
        self.client.wait(h2.events.ResponseReceived, self.stream)
        self.client.flush()

    def open_window(self):
        self.client.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 1 << 28})
        self.client.h2.increment_flow_control_window(1 << 28)

    def resume(self, kind):
        """Returns all messages of the call."""
        self.open_window()
        assert dict(self.client.wait(h2.events.TrailersReceived, self.stream).headers)[b"grpc-status"] == b"0"
        body, at, messages = self.client.answer(self.stream)[1], 0, []
        while at < len(body):
            size = int.from_bytes(body[at + 1:at + 5])
            messages.append(kind.FromString(body[at + 5:at + 5 + size]))
            at += 5 + size
        return messages


def test_a_burst_of_lists_waits_for_its_turn(nodes):
    """While the HTTP worker is frozen, the results of the first lists hold the others up for longer than [limits] request."""
    node, client = launch_filled(nodes, "--holdfast-limits-result-bytes=1MiB", "--holdfast-supervisor-silence=5m")
    txn, worker = pb.TxnRequest(success=[pb.RequestOp(request_range=FEW)]), next(name for name in node.workers() if name != "consensus")
    with contextlib.ExitStack() as stack:
        node.signal(signal.SIGSTOP, "consensus")
        calls = [client.methods[name].future(request) for name, request in [("Range", FEW), ("Txn", txn)] * 30]
        gateway = [begin(stack, node, post("/v3/kv/range", {"key": "aw==", "range_end": "bA==", "limit": 6})) for _ in range(10)]
        wait_until(lambda: metric_of(node, "holdfast_http_requests_in_flight") >= 70, "all lists")
        node.signal(signal.SIGSTOP, worker)
        node.signal(signal.SIGCONT, "consensus")
        time.sleep(6.5)
        node.signal(signal.SIGCONT, worker)
        assert [call.details() for call in calls if call.exception(PATIENCE)] == []
        assert all(len(call.result().kvs) == 6 for call in calls[::2])
        assert [read_answer(stack.enter_context(s.makefile("rb")))[0] for s in gateway] == [200] * 10


def test_paused_readers_get_all_while_nobody_needs_their_room(nodes):
    node, _ = launch_filled(nodes, *TIMEOUTS)
    with contextlib.ExitStack() as stack:
        lists = [Paused(stack, node, "KV/Range", request, large) for request in (FEW, EVERYTHING) for large in (False, True)]
        snapshot = Paused(stack, node, "Maintenance/Snapshot", pb.SnapshotRequest())
        gateway = begin(stack, node, GATEWAY_RANGE)
        watch = begin(stack, node, post("/v3/watch", {"create_request": {"key": "aw==", "range_end": "bA==", "start_revision": 1}}))
        time.sleep(3)
        assert [len(call.resume(pb.RangeResponse)[0].kvs) for call in lists] == [6, 6, KEYS, KEYS]
        file = b"".join(part.blob for part in snapshot.resume(pb.SnapshotResponse))
        assert len(file) > KEYS * len(VALUE) and hashlib.sha256(file[:-32]).digest() == file[-32:]
        assert len(json.loads(read_answer(stack.enter_context(gateway.makefile("rb")))[2])["kvs"]) == KEYS
        assert any(b'"mod_revision":"%d"' % (KEYS + 1) in line for line in stack.enter_context(watch.makefile("rb")))


@pytest.mark.parametrize("protocol", ["http1", "http2"])
def test_paused_readers_give_way_to_a_list_that_waits_for_room(nodes, protocol):
    node, client = launch_filled(nodes, *TIMEOUTS, "--holdfast-limits-memory=16MiB")
    before = cut_off(node)
    with contextlib.ExitStack() as stack:
        if protocol == "http1":
            for _ in range(10):
                begin(stack, node, GATEWAY_RANGE, source="127.0.0.1")
        else:
            paused = stack.enter_context(Http2Client(node))
            for _ in range(10):
                begin_call(paused, "KV/Range", EVERYTHING)
            paused.flush()
        wait_until(lambda: cut_off(node) > before and metric_of(node, "holdfast_memory_waiting") == 0, "room for all lists")
        assert len(client.send(EVERYTHING).kvs) == KEYS and metric_of(node, "holdfast_memory_response_bytes") <= 12 << 20


def test_paused_snapshots_give_way_to_another(nodes):
    node, _ = launch_filled(nodes, *TIMEOUTS)
    before = cut_off(node)
    with contextlib.ExitStack() as stack:
        for _ in range(3):
            snapshot = Paused(stack, node, "Maintenance/Snapshot", pb.SnapshotRequest())
            snapshot.client.wait(h2.events.DataReceived, snapshot.stream)
        assert cut_off(node) > before and metric_of(node, "holdfast_backup_refusals_total") > 0
