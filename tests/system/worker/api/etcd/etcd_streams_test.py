"""etcd's streams and its sign-in, with etcdctl and with the stubs of python3-etcd3. The keys are written through /v1."""

import json
import os
import queue
import subprocess

import grpc
import h2.events
import pytest
from etcd3 import etcdrpc

from api_client import Api
from credentials import Authority, with_https
from http2_test import Client
from metric_text import scrape
from nodes import PATIENCE, read_text, wait_until
from principals import Access

LED = [("hasleader", "true")]


def connect(node):
    return grpc.insecure_channel(node.http, [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)])


class Watches:
    """One stream."""

    def __init__(self, channel, metadata=None):
        self.requests = queue.Queue()
        self.responses = etcdrpc.WatchStub(channel).Watch(iter(self.requests.get, None), PATIENCE, metadata)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.requests.put(None)
        self.responses.cancel()

    def __next__(self):
        return next(self.responses)

    def send(self, **request):
        self.requests.put(etcdrpc.WatchRequest(**request))

    def create(self, key, **fields):
        self.send(create_request=etcdrpc.WatchCreateRequest(key=key, **fields))
        return next(self)

    def ask_progress(self):
        """These stubs are older than that request, but they pass on a field that they do not know."""
        self.requests.put(etcdrpc.WatchRequest.FromString(b"\x1a\x00"))

    def failure(self):
        with pytest.raises(grpc.RpcError) as raised:
            next(self)
        return raised.value.code(), raised.value.details()


def put_keys(api, keys, value="v"):
    """In one revision, which it returns."""
    return api("POST /v1/batch", [{"put": {"key": key, "value": value}} for key in keys])["revision"]


def start_etcdctl(endpoint, *words):
    environment = {"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}
    command = ["timeout", str(PATIENCE), "etcdctl", "--endpoints", endpoint, "--dial-timeout", f"{PATIENCE}s", *words]
    return subprocess.Popen(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def first_lines(endpoint, count, *words):
    with start_etcdctl(endpoint, *words) as process:
        lines = []
        while len(lines) < count:
            line = process.stdout.readline()
            if not line.startswith("{"):  # the log of its library
                lines.append(line.rstrip("\n"))
        process.terminate()
    return lines


def check_many_watches_and_their_progress(api, channel):
    with Watches(channel, LED) as stream:
        for n in range(300):
            stream.send(create_request=etcdrpc.WatchCreateRequest(key=b"many/%03d" % n))
        assert [next(stream).watch_id for _ in range(300)] == list(range(300))
        written = put_keys(api, [f"many/{n:03}" for n in range(300)], "x" * 2000)
        present = put_keys(api, ["other"])
        stream.ask_progress()
        assert {(r.watch_id, r.events[0].kv.mod_revision) for r in (next(stream) for _ in range(300))} == {
            (n, written) for n in range(300)
        }
        progress = next(stream)
        assert (progress.watch_id, progress.header.revision, len(progress.events)) == (-1, present, 0)
        status = api("GET /v1/status")
        assert (progress.header.cluster_id, progress.header.raft_term) == (int(status["cluster"], 16), status["term"])
        stream.send(cancel_request=etcdrpc.WatchCancelRequest(watch_id=7))
        assert next(stream).canceled
        wait_until(lambda: scrape(api.node).value("holdfast_watches") == 299, "the end of one watch")


def check_a_large_revision_and_a_compaction(api, channel):
    """The revision is several times the window of the stream."""
    large = put_keys(api, [f"large/{n:04}" for n in range(2000)], "x" * 500)
    api("POST /v1/compact", {"revision": large})
    with Watches(channel) as stream:
        assert stream.create(b"large/", range_end=b"large0", start_revision=large).created
        assert [event.kv.mod_revision for event in next(stream).events] == [large] * 2000
        assert stream.create(b"large/", start_revision=large - 1).created
        refusal = next(stream)
        assert (refusal.watch_id, refusal.canceled, refusal.compact_revision) == (1, True, large)


def check_a_new_consensus_worker(api, channel):
    with Watches(channel) as stream:
        revision = stream.create(b"k", prev_kv=True, progress_notify=True).header.revision
        assert next(stream).header.revision == revision
        put_keys(api, ["k"], "1")
        api.node.kill("consensus")
        api.node.wait_workers()
        put_keys(api, ["k"], "2")
        seen = []
        while len(seen) < 2:
            seen += [(event.prev_kv.value, event.kv.value) for event in next(stream).events]
        assert seen == [(b"", b"1"), (b"1", b"2")]


def check_renewals(api, channel):
    lease = int(api.grant("60s"))
    asked = [etcdrpc.LeaseKeepAliveRequest(ID=n) for n in [lease, 5] * 500]
    answers = etcdrpc.LeaseStub(channel).LeaseKeepAlive(iter(asked), PATIENCE)
    assert [(r.ID, r.TTL) for r in answers] == [(lease, 60), (5, 0)] * 500
    assert first_lines(api.node.http, 1, "lease", "keep-alive", f"{lease:x}") == [f"lease {lease:016x} keepalived with TTL(60)"]


def check_other_calls(api, channel):
    assert channel.unary_unary("/grpc.health.v1.Health/Check")(b"", PATIENCE) == b"\x08\x01"
    for path, message, code, text in [
        ("/x.Y/Z", b"", "UNIMPLEMENTED", "unknown service x.Y"),
        ("/etcdserverpb.Auth/UserAdd", b"", "INVALID_ARGUMENT", "user name is empty"),
        ("/grpc.health.v1.Health/Check", bytes(3 << 20), "RESOURCE_EXHAUSTED", "(3145728 vs. 2097152)"),
    ]:
        with pytest.raises(grpc.RpcError) as raised:
            channel.unary_unary(path)(message, PATIENCE)
        assert raised.value.code().name == code and text in raised.value.details()
    counted = scrape(api.node).value("holdfast_http_requests_total", method="POST", route="/grpc.health.v1.Health/Check", code="429")
    assert counted == 1


def test_streams(nodes):
    api = Api(nodes.node(http_watch_progress="100ms"))
    api.node.start()
    with connect(api.node) as channel:
        put_keys(api, ["first"])
        assert first_lines(api.node.http, 3, "watch", "--rev=1", "first") == ["PUT", "first", "v"]
        check_many_watches_and_their_progress(api, channel)
        check_a_large_revision_and_a_compaction(api, channel)
        check_a_new_consensus_worker(api, channel)
        check_renewals(api, channel)
        check_other_calls(api, channel)
        with Watches(channel) as stream:
            stream.create(b"k")
            api.node.stop()
            assert stream.failure() == (grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped")


def test_access_control_and_the_audit_log(nodes):
    audit = os.path.join(nodes.directory, "audit")
    authority = Authority(nodes)
    api = Api(with_https(nodes.node(audit_file=audit, http_tls_clients="ask", http_tls_client_ca=authority.path), authority))
    node = api.node.start()
    put_keys(api, ["app/a"])
    access = Access(node)
    token = access.principal("app", "app/", certificate="app.example")
    watch = ["watch", "--rev=1", "--prefix", "app/"]
    assert first_lines(node.http, 1, "--user", "any:thing", *watch) == ["PUT"]
    access.switch(True)
    assert first_lines(node.http, 2, "--user", f"app:{token}", *watch) == ["PUT", "app/a"]
    pem = authority.issue("app.example")
    assert first_lines(f"https://{node.https}", 1, "--cacert", authority.path, "--cert", pem, "--key", pem, *watch) == ["PUT"]
    for user in f"admin:{token}", "app:hf_wrong":
        assert "invalid user ID or password" in first_lines(node.http, 1, "--user", user, *watch)[0]
    with connect(node) as channel, Watches(channel) as anonymous, Watches(channel, [("token", token)]) as stream:
        assert anonymous.create(b"app/a").cancel_reason.endswith("etcdserver: user name is empty")
        assert stream.create(b"secret").cancel_reason == "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
        assert not stream.create(b"app/a").canceled
        access.ask("DELETE", "/v1/access/app")
        assert next(stream).canceled

    def refused():
        lines = map(json.loads, read_text(audit).split("\n")[:-1])
        return [(line["principal"], line["operation"]) for line in lines if "etcdserverpb" in line["operation"]]

    wait_until(lambda: refused().count(("app", "POST /etcdserverpb.Watch/Watch")) == 2, "two lines about app")
    assert (None, "POST /etcdserverpb.Auth/Authenticate") in refused()
    assert token not in read_text(audit) + node.log()


def create_series(stream, keys):
    for key in keys:
        stream.send(create_request=etcdrpc.WatchCreateRequest(key=key))
    return [next(stream) for _ in keys]


def test_the_watches_of_a_series_begin_at_the_present_and_are_judged(nodes):
    """The writes come by other connections, so the stream's HTTP worker may have seen none of them."""
    api = Api(nodes.node(http_workers=2).start())
    put_keys(api, ["first"])
    with connect(api.node) as channel, Watches(channel) as stream:
        for n in range(5):
            key = f"k{n}"
            present = put_keys(Api(api.node), [key])
            created = create_series(stream, [key.encode()] * 20)
            assert {(r.created, r.canceled, r.header.revision) for r in created} == {(True, False, present)}
            put_keys(Api(api.node), [key])
            events = {(r.watch_id, e.kv.mod_revision) for r in (next(stream) for _ in created) for e in r.events}
            assert events == {(r.watch_id, present + 1) for r in created}
    access = Access(api.node)
    token = access.principal("app", "app/")
    access.switch(True)
    with connect(api.node) as channel, Watches(channel, [("token", token)]) as stream:
        answers = create_series(stream, [b"app/a"] * 20 + [b"secret"] * 20)
        assert [(r.created, r.canceled) for r in answers] == [(True, False)] * 20 + [(True, True)] * 20


def test_only_a_stream_that_needs_a_leader_ends_without_one(nodes):
    node, other = nodes.cluster(2)
    put_keys(Api(node), ["k"])
    with connect(node) as channel, Watches(channel, LED) as led, Watches(channel) as patient:
        assert led.create(b"k").created and patient.create(b"k").created
        other.kill()
        assert led.failure() == (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
        watch = {"method": "POST", "route": "/etcdserverpb.Watch/Watch"}
        assert [scrape(node).value("holdfast_http_requests_total", **watch, code=code) for code in ("200", "503")] == [2, 1]
        other.start()
        revision = put_keys(Api(node), ["k"])
        assert next(patient).events[0].kv.mod_revision == revision


def test_a_rate_limit_does_not_cut_a_range_short(nodes):
    node = nodes.node().start()
    api = Api(node)
    for key in "abcde":
        put_keys(api, [key], "v" * 1_000_000)
    access = Access(node)
    token = [("token", access.principal("app", ""))]
    access.switch(True)
    node.stop()
    node.options["limits-principal-bytes"] = "1MiB"
    node.start()
    everything = etcdrpc.RangeRequest(key=b"a", range_end=b"z")
    with connect(node) as channel:
        assert len(etcdrpc.KVStub(channel).Range(everything, PATIENCE, token).kvs) == 5


def test_streams_without_a_message_are_limited(nodes):
    node = nodes.node(http_workers=1, http_connections_max="10").start()
    watch = [(":method", "POST"), (":scheme", "http"), (":authority", "a"), (":path", "/etcdserverpb.Watch/Watch")]

    def open_streams(client, count):
        for _ in range(count):
            stream = client.h2.get_next_available_stream_id()
            client.h2.send_headers(stream, [*watch, ("content-type", "application/grpc")])
        return stream

    with Client(node) as first, Client(node) as second:
        open_streams(first, 4000)
        first.wait(h2.events.ResponseReceived, first.begin("GET", "/livez"))
        refused = open_streams(second, 107)
        second.wait(h2.events.ResponseReceived, refused)
        [answer] = [event for event in second.events if isinstance(event, h2.events.ResponseReceived)]
        assert dict(answer.headers)[b"grpc-message"] == b"etcdserver: too many requests"
