"""Legal calls that etcd's clients make rarely: bursts, compression, wide Txns, and those to a node that has had no write."""

import queue

import grpc
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_peer import Client
from nodes import PATIENCE, free_port, wait_until
from offline import offline
from under_load import status

SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"


def watch(client, key, **options):
    """Returns the stream, after the response that says whether the watch was created."""
    requests_to_come = queue.Queue()
    requests_to_come.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=key)))
    stream = client.methods["Watch"](iter(requests_to_come.get, None), timeout=10 * PATIENCE, **options)
    stream.add_done_callback(lambda _: requests_to_come.put(None))
    assert next(stream).created
    return stream


def test_a_burst_of_large_puts_leaves_the_connection_open(nodes):
    node = nodes.node(limits_request_bytes="16MiB").start()
    client, put = Client(node.http), pb.PutRequest(key=b"large", value=bytes(1400000))
    stream = watch(client, b"small")
    calls = [client.methods["Put"].future(put, timeout=10 * PATIENCE) for _ in range(300)]
    assert {call.code().name for call in calls} <= {"OK", "RESOURCE_EXHAUSTED"}
    assert {client("Put", key=b"oversize", value=bytes(3 << 20))[0] for _ in range(150)} == {"RESOURCE_EXHAUSTED"}
    client("Put", key=b"small", value=b"1")
    assert next(stream).events[0].kv.value == b"1"
    stream.cancel()


def test_calls_and_streams_may_be_compressed(nodes):
    client, gzip = Client(nodes.node().start().http), {"compression": grpc.Compression.Gzip}
    key, value = b"k" * 1000, b"compressible " * 50000
    stream = watch(client, key, **gzip)
    client.methods["Put"](pb.PutRequest(key=key, value=value), timeout=PATIENCE, **gzip)
    assert next(stream).events[0].kv.value == value
    stream.cancel()


def test_a_txn_may_have_thousands_of_nested_puts(nodes):
    def operation(prefix, depth):
        if depth == 0:
            return pb.RequestOp(request_put=pb.PutRequest(key=prefix))
        return pb.RequestOp(request_txn=pb.TxnRequest(success=[operation(b"%s/%d" % (prefix, n), depth - 1) for n in range(20)]))

    client, wide = Client(nodes.node().start().http), operation(b"k", 3).request_txn
    assert isinstance(answer := client.send(wide), pb.TxnResponse), answer
    assert client("Range", key=b"k/", range_end=b"k0", count_only=True).count == 8000
    wide.success.append(operation(b"k/7/8/9", 0))
    assert client.send(wide) == ("INVALID_ARGUMENT", "etcdserver: duplicate key given in txn request")


def test_leases_are_listed_by_their_end(nodes):
    client = Client(nodes.node().start().http)
    for lease, ttl in ((1, 50000), (2, 10000), (3, 30000)):
        client("LeaseGrant", ID=lease, TTL=ttl)
    assert [lease.ID for lease in client("LeaseLeases").leases] == [2, 3, 1]


def test_a_node_without_a_write_has_a_snapshot_and_stays_free_to_join(nodes):
    node = nodes.node().start()
    snapshot = b"".join(message.blob for message in Client(node.http)("Snapshot"))
    backup = requests.get(node.url + "/v1/backup", timeout=PATIENCE)
    assert (backup.status_code, backup.headers["Holdfast-Stale"]) == (200, "false")
    assert requests.get(node.url + "/v1/status", timeout=PATIENCE).json()["cluster"] is None
    for name, file in (("r1", snapshot), ("r2", backup.content)):
        restored = nodes.node(name)
        code, output = offline(restored, "--restore", "-", text=file)
        assert code == 0, output
        client = Client(restored.start().http)
        client("Put", key=b"k", value=b"1")
        assert [kv.key for kv in client("Range", key=b"\0", range_end=b"\0").kvs] == [b"k"]


def test_a_second_snapshot_waits_for_the_first(nodes):
    node = nodes.node().start()
    client = Client(node.http)
    for n in range(24):
        client("Put", key=b"%d" % n, value=bytes(1 << 20))
    with requests.get(node.url + "/v1/backup", stream=True, timeout=PATIENCE) as first:
        second = client("Snapshot")
        assert first.status_code == 200 and requests.get(node.url + "/v1/backup", timeout=PATIENCE).status_code == 503
        size = len(first.content)
    assert sum(len(message.blob) for message in second) > size > 24 << 20


def test_clients_learn_that_a_node_has_lost_its_majority(nodes):
    def members(**request):
        answer = requests.post(n1.url + "/v3/cluster/member/list", json=request, headers={"Grpc-Timeout": "1S"}, timeout=PATIENCE)
        return len(answer.json().get("members", []))

    n1, n2 = nodes.cluster(2)
    wait_until(lambda: members(linearizable=True) == 2, "a linearizable list")
    client = Client(n1.http)
    health = client.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=10 * PATIENCE)
    assert SERVING in health
    n2.freeze()
    assert next(health) == NOT_SERVING
    assert (members(), members(linearizable=True)) == (2, 0)
    n2.thaw()
    assert next(health) == SERVING
    health.cancel()


def test_only_a_node_that_knows_the_members_lists_them(nodes):
    """Clients replace their endpoints with that list."""

    def listed(node, **request):
        answer = requests.post(node.url + "/v3/cluster/member/list", json=request, timeout=PATIENCE).json()
        return grpc.StatusCode.UNAVAILABLE if answer.get("code") == 14 else [member["name"] for member in answer.get("members", [])]

    assert listed(nodes.node("alone").start()) == ["alone"]
    assert listed(nodes.node("early", join=f"127.0.0.1:{free_port()}").start()) == grpc.StatusCode.UNAVAILABLE
    n1, _, removed = nodes.cluster(3)
    wait_until(lambda: requests.delete(f"{n1.url}/v1/members/n3", timeout=PATIENCE).ok, "the removal")
    wait_until(lambda: status(removed)["role"] == "removed", "the node to learn of it")
    assert listed(removed) == listed(removed, linearizable=True) == grpc.StatusCode.UNAVAILABLE
    assert sorted(listed(n1, linearizable=True)) == ["n1", "n2"]
