"""Large requests and answers of all HTTP workers share [limits] memory. They wait for room, and no client takes all of it."""
# tier: full

import base64
import contextlib
import json
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb
from h2.settings import SettingCodes

from api_client import Api
from consul_nodes import with_consul
from etcd_peer import Client
from etcd_streams_test import Watches
from http2_test import Client as Http2Client
from metric_text import scrape
from nodes import PATIENCE, anonymous_bytes, is_asleep, read_text, wait_until
from principals import Access
from raw_http import BrokenOff, connect, get, head, put, read_answer, read_chunks, read_head
from strangers_test import message, streams

MIB = 1 << 20
KEYS, VALUE_BYTES = 300, 100000
EVERYTHING = {"key": b"k", "range_end": b"l"}
OPTIONS = {"limits_memory": "16MiB", "limits_request": "10m", "http_body_timeout": "10m"}
# An HTTP worker's heap keeps up to 8 MiB that are free, and a page is copied twice on its way.
WORKER_SLACK = 14 * MIB


def value_of(i):
    return b"%010d" % i * (VALUE_BYTES // 10)


def start_filled(nodes, **options):
    node = with_consul(nodes.node(**OPTIONS | options)).start()
    client = Client(node.http)
    for first in range(0, KEYS, 10):
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"k%04d" % i, value=value_of(i))) for i in range(first, first + 10)]
        assert client("Txn", success=puts).succeeded
    return node, client


def is_everything(records):
    return list(records) == [(b"k%04d" % i, value_of(i)) for i in range(KEYS)]


def from_grpc(response):
    return ((kv.key, kv.value) for kv in response.kvs)


def from_json(response):
    return ((base64.b64decode(kv["key"]), base64.b64decode(kv["value"])) for kv in response["kvs"])


def post(path, body, method="POST"):
    text = json.dumps(body).encode()
    return head(f"{method} {path} HTTP/1.1", "Host: h", f"Content-Length: {len(text)}") + text


JSON_EVERYTHING = {name: base64.b64encode(key).decode() for name, key in EVERYTHING.items()}
GATEWAY_RANGE = post("/v3/kv/range", JSON_EVERYTHING)


def begin(stack, node, request, address=None, source="127.0.0.2"):
    """Sends from a second address. With the segments of a real network, the kernel takes little of an answer."""
    s = stack.enter_context(socket.socket())
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    s.settimeout(PATIENCE)
    s.bind((source, 0))
    host, port = (address or node.http).split(":")
    s.connect((host, int(port)))
    s.sendall(request)
    return s


def metric(node, name):
    return scrape(node).value("holdfast_memory_" + name)


def peaks(node):
    """The most memory that each HTTP worker has had."""
    status = [read_text(f"/proc/{pid}/status") for name, pid in node.workers().items() if name != "consensus"]
    return [int(text.split("VmHWM:")[1].split()[0]) << 10 for text in status]


def assert_growth(node, before, most):
    if "libasan" not in read_text(f"/proc/{node.workers()['consensus']}/maps"):
        assert sum(peaks(node)) - sum(before) < most


def wait_until_all_is_free(node):
    gauges = "response_bytes", "excess_bytes", "body_bytes", "waiting"
    wait_until(lambda: not any(metric(node, name) for name in gauges), "all room to be free")


@pytest.mark.parametrize("workers", [1, 4])
def test_stalled_lists_stay_within_the_budget_and_hold_up_no_other_client(nodes, workers):
    node, client = start_filled(nodes, http_workers=workers, limits_memory="32MiB")
    before = peaks(node)
    with contextlib.ExitStack() as stack:
        # Equal pages would share one body, and need not wait.
        stalled = [begin(stack, node, request) for i in range(12) for request in (GATEWAY_RANGE, get(f"/v1/kv?prefix=k&after=k{i:04}"))]
        wait_until(lambda: metric(node, "waiting") >= 12, "lists to wait")
        assert is_everything(from_grpc(client("Range", **EVERYTHING)))
        assert len(Api(node)("GET /v1/kv?prefix=k")["keys"]) > 10
        assert metric(node, "response_bytes") <= 24 * MIB
        assert_growth(node, before, 32 * MIB + workers * WORKER_SLACK)
        for s in stalled[4:]:
            s.close()
        with ThreadPoolExecutor(4) as pool:
            answers = list(pool.map(lambda s: read_answer(stack.enter_context(s.makefile("rb"))), stalled[:4]))
        assert [status for status, _, _ in answers] == [200] * 4
        assert is_everything(from_json(json.loads(answers[0][2])))
    wait_until_all_is_free(node)


def unsent_in_kernel(node):
    port = ":%04X" % int(node.http.split(":")[1])
    rows = [line.split() for line in read_text("/proc/net/tcp").splitlines()[1:]]
    return sum(int(row[4].split(":")[0], 16) for row in rows if row[1].endswith(port))


@pytest.mark.parametrize("protocol", ["http1", "http2"])
def test_stalled_gets_wait_in_the_budget_and_not_in_the_kernel(nodes, protocol):
    """With the large segments of the loopback, a socket's buffer can take a whole value."""
    node, count = nodes.node(http_workers=1, **OPTIONS).start(), 20
    client = Client(node.http)
    for i in range(count):
        client("Put", key=b"k%d" % i, value=value_of(i) * 14)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(node) if protocol == "http1" else Http2Client(node)) for _ in range(count)]
        wait_until(lambda: scrape(node).value("holdfast_http_connections") > count, "all connections")
        for i, connection in enumerate(connections):
            if protocol == "http1":
                connection.sendall(get(f"/v1/kv/k{i}"))
            else:
                connection.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 16 * MIB})
                connection.h2.increment_flow_control_window(16 * MIB)
                connection.begin("GET", f"/v1/kv/k{i}")
                connection.flush()
        wait_until(lambda: metric(node, "waiting") >= count // 2, "gets to wait")
        assert metric(node, "response_bytes") + unsent_in_kernel(node) <= 12 * MIB
    wait_until_all_is_free(node)


def test_a_client_with_few_connections_may_pause_before_it_reads_a_value(nodes):
    node, value = nodes.node(http_body_timeout="200ms").start(), value_of(1) * 6
    Client(node.http)("Put", key=b"k", value=value)
    with connect(node) as paused:
        paused.sendall(get("/v1/kv/k"))
        paused.recv(1, socket.MSG_PEEK)
        time.sleep(1)
        assert read_answer(paused.makefile("rb"))[2] == value


def test_lists_of_every_kind_are_larger_than_the_budget_and_wait_for_each_other(nodes):
    node, client = start_filled(nodes, http_workers=1)
    before = peaks(node)
    inner = pb.TxnRequest(success=[pb.RequestOp(request_range=pb.RangeRequest(**EVERYTHING))])
    ranges = [pb.RangeRequest(**EVERYTHING), pb.RangeRequest(**EVERYTHING, sort_target="MOD")] * 3
    with ThreadPoolExecutor(6) as pool:
        assert all(pool.map(lambda request: is_everything(from_grpc(client.send(request))), ranges))
    nested = client("Txn", success=[pb.RequestOp(request_txn=inner)]).responses[0].response_txn
    assert is_everything(from_grpc(nested.responses[0].response_range))
    txn = {"success": [{"request_txn": {"success": [{"request_range": JSON_EVERYTHING}]}}]}
    nested = requests.post(node.url + "/v3/kv/txn", json=txn, timeout=PATIENCE).json()["responses"][0]["response_txn"]
    assert is_everything(from_json(nested["responses"][0]["response_range"]))
    greatest = JSON_EVERYTHING | {"limit": 1, "sort_target": "VALUE", "sort_order": "DESCEND"}
    assert list(from_json(requests.post(node.url + "/v3/kv/range", json=greatest, timeout=PATIENCE).json())) == [(b"k0299", value_of(299))]
    assert_growth(node, before, 12 * MIB + WORKER_SLACK)
    code, text = client("Range", **EVERYTHING, sort_target="VALUE")
    assert code == "RESOURCE_EXHAUSTED" and "[limits] memory" in text
    assert metric(node, "waits_total") > 0
    wait_until_all_is_free(node)


def test_a_sort_beyond_the_budget_is_served_one_at_a_time(nodes):
    node, client = start_filled(nodes, http_workers=2, limits_sort_memory="256MiB")
    with ThreadPoolExecutor(3) as pool, contextlib.ExitStack() as stack:
        # The three need not overlap. So a sort whose answer nobody reads keeps its memory until one of them waits.
        assert begin(stack, node, post("/v3/kv/range", JSON_EVERYTHING | {"sort_target": "VALUE"})).recv(12) == b"HTTP/1.1 200"
        pending = pool.map(client.send, [pb.RangeRequest(**EVERYTHING, sort_target="VALUE")] * 3)
        wait_until(lambda: metric(node, "waits_total") > 0, "a sort to wait")
    answers = list(pending)
    assert [answer for answer in answers if isinstance(answer, tuple)] == []
    assert all(is_everything(from_grpc(answer)) for answer in answers)
    assert metric(node, "waits_total") > 0
    wait_until_all_is_free(node)


@pytest.mark.parametrize("excess", ["0", "256MiB"])
def test_a_revision_beyond_the_budget_reaches_its_watchers_if_the_node_has_an_excess(nodes, excess):
    node, client = start_filled(nodes, http_workers=1, limits_sort_memory=excess)
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(Watches(client.channel)) for _ in range(3)]
        assert all(watches.create(**EVERYTHING, prev_kv=True).created for watches in streams)
        assert client("DeleteRange", **EVERYTHING).deleted == KEYS
        for watches in streams:
            if excess == "0":
                assert watches.failure()[0].name == "RESOURCE_EXHAUSTED"
            else:
                assert is_everything((event.prev_kv.key, event.prev_kv.value) for event in next(watches).events)
    wait_until_all_is_free(node)


def test_a_sort_by_value_comes_in_parts_for_a_principal_that_has_only_its_keys(nodes):
    node, _ = start_filled(nodes, limits_memory="256MiB")
    token = Access(node).switch(True).principal("app", "k")
    answer = requests.post(node.url + "/v3/kv/range", json=JSON_EVERYTHING | {"sort_target": "VALUE"}, headers={"Authorization": token},
                           timeout=PATIENCE)
    assert is_everything(from_json(answer.json()))


def test_json_that_is_encoded_in_parts_keeps_the_order_of_its_members(nodes):
    node = nodes.node().start()
    Client(node.http)("Put", key=b"k", value=bytes(400000))
    answer = requests.post(node.url + "/v3/kv/range", json={"key": "aw=="}, timeout=PATIENCE)
    assert list(answer.json()) == ["header", "kvs", "count"] and "Content-Length" in answer.headers


def from_consul(entries):
    return ((each["Key"].encode(), base64.b64decode(each["Value"])) for each in entries)


CONSUL_TXN = post("/v1/txn", [{"KV": {"Verb": "get-tree", "Key": "k"}}], "PUT")
GATEWAY_TXN = post("/v3/kv/txn", {"success": [{"request_range": JSON_EVERYTHING}]})
SLOW_LISTS = {
    "range": (GATEWAY_RANGE, from_json),
    "txn": (GATEWAY_TXN, lambda answer: from_json(answer["responses"][0]["response_range"])),
    "consul": (get("/v1/kv/k?recurse"), from_consul),
    "consul txn": (CONSUL_TXN, lambda answer: from_consul(each["KV"] for each in answer["Results"])),
}


def stall_list(stack, node, client, kind="range"):
    """Returns a list that has begun, and waits for its client."""
    stream = stack.enter_context(begin(stack, node, SLOW_LISTS[kind][0], node.consul if "consul" in kind else None).makefile("rb"))
    assert read_head(stream)[0] == 200
    # In the time of another whole list, it has not run ahead of its client.
    assert client("Range", **EVERYTHING).count == KEYS
    wait_until(lambda: metric(node, "response_bytes") < 3 * MIB, "one page to be held")
    return stream


def change_and_compact(client, key):
    """Returns the revision before."""
    revisions = [client("Put", key=key, value=b"new").header.revision for _ in range(2)]
    client("Compaction", revision=revisions[-1])
    return revisions[0] - 1


def kept_changes(node):
    return scrape(node).value("holdfast_window_changes")


@pytest.mark.parametrize("kind", SLOW_LISTS)
def test_a_compaction_spares_a_slow_list_and_nobody_else(nodes, kind):
    node, client = start_filled(nodes, limits_memory="64MiB")
    with contextlib.ExitStack() as stack:
        stream = stall_list(stack, node, client, kind)
        client("DeleteRange", key=b"k0298")
        revision = change_and_compact(client, b"k0299") - 1
        for keys in EVERYTHING, {"key": b"k0299"}:
            assert client("Range", **keys, revision=revision) == ("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted")
        assert is_everything(SLOW_LISTS[kind][1](json.loads(read_chunks(stream))))
        wait_until(lambda: kept_changes(node) == 1, "the compacted revisions to go")


@pytest.mark.parametrize("end", ["client", "worker"])
def test_a_list_that_fails_is_spared_no_longer(nodes, end):
    node, client = start_filled(nodes, limits_memory="64MiB", http_workers=1)
    with contextlib.ExitStack() as stack:
        stall_list(stack, node, client)
        change_and_compact(client, b"k0299")
        wait_until(lambda: 1 < kept_changes(node) < KEYS, "only the earlier revisions to go")
        if end == "worker":
            node.signal(signal.SIGKILL, next(name for name in node.workers() if name != "consensus"))
            wait_until(lambda: has_no_waiter(node), "another worker")
        else:
            stack.close()
        wait_until(lambda: kept_changes(node) == 1, "the compacted revisions to go")


def test_a_list_that_fails_is_spared_no_longer_while_other_calls_go_on(nodes):
    node, client = start_filled(nodes, limits_memory="64MiB", http_workers=1)
    with Watches(client.channel) as watches:
        assert watches.create(b"other").created
        with contextlib.ExitStack() as stack:
            stall_list(stack, node, client)
            change_and_compact(client, b"k0299")
            wait_until(lambda: 1 < kept_changes(node) < KEYS, "only the earlier revisions to go")
        wait_until(lambda: kept_changes(node) == 1, "the compacted revisions to go")
        # The end of the last call would have freed them too.
        client("Put", key=b"other", value=b"new")
        assert next(watches).events


@pytest.mark.parametrize("changed", [b"other", b"k0299", b"k0298"], ids=["other", "large", "small"])
def test_a_slow_list_outlasts_a_purge_unless_its_keys_have_changed(nodes, changed):
    node, client = start_filled(nodes, limits_memory="64MiB")
    if changed == b"k0298":
        client("Put", key=changed, value=b"in its row, and not in a value file")
    with contextlib.ExitStack() as stack:
        stream = stall_list(stack, node, client)
        # The window keeps this one revision, with blanks for the value that it has replaced.
        revision = client("Put", key=changed, value=b"new").header.revision
        client("Compaction", revision=revision)
        wait_until(lambda: Api(node)("POST /v1/purge")["purged"] == revision, "the purge")
        if changed == b"other":
            assert is_everything(from_json(json.loads(read_chunks(stream))))
        else:
            pytest.raises(BrokenOff, read_chunks, stream)


def test_a_list_that_a_purge_has_spoilt_ends_at_the_first_changed_key(nodes):
    node, client = start_filled(nodes, limits_memory="64MiB")
    with contextlib.ExitStack() as stack:
        stream = stall_list(stack, node, client)
        change_and_compact(client, b"k0150")
        wait_until(lambda: Api(node)("POST /v1/purge")["purged"] > 0, "the purge")
        sent = stream.read()
    assert [i for i in range(150, KEYS) if base64.b64encode(b"k%04d" % i) in sent] == []


def test_a_read_that_finds_no_room_in_its_time_says_so_and_a_dead_worker_frees_its_part(nodes):
    node, _ = start_filled(nodes, http_workers=1)
    with contextlib.ExitStack() as stack:
        for i in range(10):
            begin(stack, node, get(f"/v1/kv?prefix=k&after=k000{i}"))
        wait_until(lambda: metric(node, "waiting") >= 3, "reads to wait")
        late = begin(stack, node, get("/v1/kv?prefix=k&timeout=500ms"))
        status, _, body = read_answer(stack.enter_context(late.makefile("rb")))
        assert status == 503 and b"this client has used up its share of [limits] memory" in body
        assert metric(node, "timeouts_total") == 1
        node.signal(signal.SIGKILL, next(name for name in node.workers() if name != "consensus"))
        wait_until(lambda: has_no_waiter(node), "another worker")
        assert read_answer(stack.enter_context(begin(stack, node, GATEWAY_RANGE).makefile("rb")))[0] == 200


def has_no_waiter(node):
    try:
        return metric(node, "waiting") == 0
    except requests.ConnectionError:
        return False


PUT_AND_GET = pb.TxnRequest(
    success=[pb.RequestOp(request_put=pb.PutRequest(key=b"o")), pb.RequestOp(request_range=pb.RangeRequest(key=b"k"))]
)


@contextlib.contextmanager
def unread_writes(node, count, in_json=False):
    """Txns from the second address that put one key, and get the key k. Waits until all are applied."""
    path, body, fields = "/etcdserverpb.KV/Txn", message(PUT_AND_GET.SerializeToString()), {}
    if in_json:
        path, fields = "/v3/kv/txn", {"content-type": "application/json"}
        body = json.dumps({"success": [{"request_put": {"key": "bw=="}}, {"request_range": {"key": "aw=="}}]}).encode()
    client = Client(node.http)
    with streams(node, path, count, body, ends=True, **fields):
        wait_until(lambda: [kv.version for kv in client("Range", key=b"o").kvs] == [count], "the writes")
        yield


@pytest.mark.parametrize("in_json", [False, True], ids=["whole", "in parts"])
def test_unread_answers_of_writes_are_bounded_and_leave_room_for_other_clients(nodes, in_json):
    node = nodes.node(http_workers=1, limits_request_bytes="16MiB", **OPTIONS).start()
    client = Client(node.http)
    client("Put", key=b"k", value=bytes(500000))
    with unread_writes(node, 60, in_json):
        assert metric(node, "response_bytes") <= 12 * MIB
        assert 0 < metric(node, "timeouts_total") < 45
        assert len(client("Range", key=b"k").kvs[0].value) == 500000
    wait_until_all_is_free(node)
    assert not [line for line in node.log().splitlines() if "was refused" in line and "limit=answer_memory" in line], "they were applied"


def test_unread_answers_of_writes_go_to_the_excess_before_one_is_dropped(nodes):
    node = nodes.node(http_workers=1, limits_request_bytes="16MiB", limits_sort_memory="32MiB", **OPTIONS).start()
    Client(node.http)("Put", key=b"k", value=bytes(500000))
    with unread_writes(node, 60):
        assert metric(node, "timeouts_total") == 0
        assert metric(node, "response_bytes") <= 12 * MIB and metric(node, "excess_bytes") > 0
    wait_until_all_is_free(node)
    Client(node.http)("DeleteRange", key=b"o")
    with unread_writes(node, 150):
        assert metric(node, "timeouts_total") > 0 and metric(node, "excess_bytes") <= 33 * MIB


def test_a_read_is_answered_while_the_results_of_writes_queue_for_its_http_worker(nodes):
    node = nodes.node(http_workers=1, supervisor_silence="10m", **OPTIONS).start()
    Client(node.http)("Put", key=b"k", value=bytes(500000))
    http_worker = next(name for name in node.workers() if name != "consensus")
    consensus = node.workers()["consensus"]
    full = anonymous_bytes(consensus) + 56 * MIB  # the queue takes 64 MiB of the results at least, and usually all 95
    with contextlib.ExitStack() as stack:
        node.signal(signal.SIGSTOP, "consensus")
        stack.enter_context(streams(node, "/etcdserverpb.KV/Txn", 200, message(PUT_AND_GET.SerializeToString()), ends=True))
        reader = begin(stack, node, get("/livez"), source="127.0.0.1")
        answers = stack.enter_context(reader.makefile("rb"))
        read_answer(answers)
        wait_until(lambda: is_asleep(node.workers()[http_worker]), "the writes to be passed on")
        node.signal(signal.SIGSTOP, http_worker)
        node.signal(signal.SIGCONT, "consensus")
        wait_until(lambda: anonymous_bytes(consensus) > full and is_asleep(consensus), "the results to queue")
        # The two take turns, or the queue could drain before the read arrives.
        node.signal(signal.SIGSTOP, "consensus")
        reader.sendall(get("/v1/kv/o"))
        node.signal(signal.SIGCONT, http_worker)
        wait_until(lambda: is_asleep(node.workers()[http_worker]), "the read to be passed on")
        node.signal(signal.SIGSTOP, http_worker)
        node.signal(signal.SIGCONT, "consensus")
        wait_until(lambda: is_asleep(consensus), "the read to be judged")
        node.signal(signal.SIGCONT, http_worker)
        assert read_answer(answers)[0] == 200


def test_a_burst_of_renewals_needs_no_room(nodes):
    node = nodes.node(http_workers=1, **OPTIONS).start()
    client = Client(node.http)
    client("Put", key=b"k", value=bytes(30000))
    renewals = json.dumps({"ID": client("LeaseGrant", TTL=600).ID}).encode() * 1000
    request = head("POST /v3/lease/keepalive HTTP/1.1", "Host: h", f"Content-Length: {len(renewals)}") + renewals
    with unread_writes(node, 400), contextlib.ExitStack() as stack:
        assert read_answer(stack.enter_context(begin(stack, node, request).makefile("rb")))[2].count(b'"TTL"') == 1000


def test_an_endless_request_gives_back_the_room_of_its_body(nodes):
    node = nodes.node(http_workers=1, **OPTIONS).start()
    client = Client(node.http)
    leases = [client("LeaseGrant", TTL=600).ID for _ in range(2)]
    campaigns = [{"name": "ZQ==", "lease": lease, "value": "dmFs" * 100000} for lease in leases]
    assert requests.post(node.url + "/v3/election/campaign", json=campaigns[0], timeout=PATIENCE).status_code == 200
    with contextlib.ExitStack() as stack:
        begin(stack, node, post("/v3/election/campaign", campaigns[1]))
        wait_until(lambda: client("Range", key=b"e/", range_end=b"e0", count_only=True).count == 2, "the second candidate")
        wait_until(lambda: metric(node, "body_bytes") == 0, "its room to be free")


def test_large_bodies_wait_unread_and_none_fails(nodes):
    node = nodes.node(http_workers=1, **OPTIONS).start()
    client, value = Client(node.http), bytes(1400000)
    before = peaks(node)
    with contextlib.ExitStack() as stack:
        # One of them has its room, and does not use it.
        silent = [begin(stack, node, put("/v1/kv/silent", value)[:1000]) for _ in range(3)]
        wait_until(lambda: metric(node, "waiting") == 2, "bodies to wait")
        calls = [client.methods["Put"].future(pb.PutRequest(key=b"large", value=value), timeout=10 * PATIENCE) for _ in range(60)]
        chunked = requests.put(node.url + "/v1/kv/chunked", data=iter([value[:700000]] * 2), timeout=10 * PATIENCE)
        assert {call.code().name for call in calls} == {"OK"} and chunked.status_code == 201
        silent[0].close()
        silent[1].close()
        silent[2].sendall(put("/v1/kv/silent", value)[1000:])
        assert read_answer(stack.enter_context(silent[2].makefile("rb")))[0] == 201
    assert_growth(node, before, 8 * MIB + WORKER_SLACK)
    wait_until_all_is_free(node)


def has_room_or_waits(node, count):
    return metric(node, "body_bytes") // 200000 + metric(node, "waiting") >= count


@pytest.mark.parametrize("workers", [1, 4])
@pytest.mark.parametrize("protocol", ["http1", "http2"])
def test_slow_uploads_give_way_to_another_client_and_none_fails(nodes, protocol, workers):
    node = nodes.node(http_workers=workers, **OPTIONS).start()
    request = put("/v1/kv/slow", bytes(200000))
    with contextlib.ExitStack() as stack:
        slow = []
        for source in (f"127.0.0.{2 + i}" for i in range(4)):
            if protocol == "http1":
                slow += [begin(stack, node, request[:1000], source=source) for _ in range(4)]
            else:
                stack.enter_context(streams(node, "/etcdserverpb.KV/Put", 4, message(bytes(200000))[:1000], source))
        wait_until(lambda: has_room_or_waits(node, 16), "the slow uploads to begin")
        assert Client(node.http)("Put", key=b"large", value=bytes(1400000)).header.revision > 0
        for s in slow:
            s.sendall(request[1000:])
        assert all(read_answer(stack.enter_context(s.makefile("rb")))[0] in (200, 201) for s in slow)
    wait_until_all_is_free(node)


def test_a_body_does_not_wait_for_ever(nodes):
    node = nodes.node(http_workers=1, limits_memory="16MiB", http_body_timeout="100ms", limits_request="10m").start()
    request = put("/v1/kv/large", bytes(1400000))
    Api(node)("PUT /v1/kv/first", "x", 201)
    node.signal(signal.SIGSTOP, "consensus")
    with contextlib.ExitStack() as stack:
        stack.callback(node.signal, signal.SIGCONT, "consensus")
        begin(stack, node, request)
        wait_until(lambda: metric(node, "body_bytes") > 0, "the first body to have its room")
        status, _, body = read_answer(stack.enter_context(begin(stack, node, request[:1000]).makefile("rb")))
        assert status == 503 and b"[limits] memory" in body
