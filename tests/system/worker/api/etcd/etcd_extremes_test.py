"""etcd's API at its edges: requests of 8 MiB, long transactions, negative leases, RangeStream, Hash and the fields of 3.6."""
# thresholds: none (its inputs are large already)
# tier: full

import base64
import json
import os

import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from ctl import Ctl
from etcd_members import call
from etcd_peer import Client, start_etcd
from launched import launch_cluster
from nodes import PATIENCE, restart_all, wait_until
from offline import offline
from under_load import leader_of, wait_equal

ALL = {"key": b"\0", "range_end": b"\0"}
LARGEST = (8 << 20) - 20
TOO_LARGE = ("INVALID_ARGUMENT", "etcdserver: request is too large")
TOO_MANY = ("INVALID_ARGUMENT", "etcdserver: too many operations in txn request")


def events_since(client, revision, count):
    request = pb.WatchRequest(create_request={"start_revision": revision, "prev_kv": True, **ALL})
    stream, events = client.methods["Watch"](iter([request]), timeout=PATIENCE), []
    while len(events) < count:
        response = next(stream)
        assert not response.canceled, response
        events += response.events
    stream.cancel()
    return [(e.kv.value, e.prev_kv.value) for e in events]


def chunks_of(client, **fields):
    """A RangeStreamResponse is encoded like a ResponseOp with a range."""
    method = client.channel.unary_stream("/etcdserverpb.KV/RangeStream", pb.RangeRequest.SerializeToString, pb.ResponseOp.FromString)
    return (chunk.response_range for chunk in method(pb.RangeRequest(**fields), timeout=PATIENCE))


@pytest.mark.parametrize("memory", ["0", "16MiB"])
def test_values_of_8_mib_take_every_way_that_a_value_takes(nodes, memory):
    cluster = launch_cluster(nodes, 3, "--max-request-bytes=10485760", "--holdfast-log-budget=32MiB", f"--holdfast-limits-memory={memory}",
                             "--holdfast-limits-sort-memory=64MiB", "--holdfast-limits-request=30s")
    follower, absent = [n for n in cluster if n is not leader_of(cluster)]
    absent.stop()
    client, values = Client(follower.http), [os.urandom(LARGEST) for _ in range(7)]
    history = list(zip(values, [b"", *values]))
    assert all(client("Put", key=b"k", value=new, prev_kv=True).prev_kv.value == old for new, old in history)
    assert client("Put", key=b"k", value=bytes(8 << 20)) == TOO_LARGE
    assert "header" in call(follower, "kv/put", key="bA==", value=base64.b64encode(values[0]).decode())
    assert requests.put(follower.url + "/v1/kv/m", values[1], timeout=PATIENCE).ok
    present = [values[-1], *values[:2]]

    def serves_all(node):
        ask = Client(node.http)
        failed = ask("Txn", compare=[{"key": b"k"}], success=[{"request_put": {"key": b"k"}}], failure=[{"request_range": {"key": b"k"}}])
        return [[kv.value for kv in ask("Range", **ALL).kvs] == present,
                [kv.value for kv in ask("Range", sort_target="MOD", sort_order="DESCEND", **ALL).kvs] == present[::-1],
                [kv.value for chunk in chunks_of(ask, **ALL) for kv in chunk.kvs] == present,
                failed.responses[0].response_range.kvs[0].value == values[-1],
                ask("Range", key=b"k", revision=3).kvs[0].value == values[1],
                events_since(ask, 2, len(values))[:len(values)] == history]

    assert all(serves_all(follower))
    absent.start()
    wait_equal(cluster)
    assert "receiving a snapshot" in absent.log() and all(serves_all(absent))
    restart_all(cluster)
    assert all(serves_all(absent))
    Ctl(nodes, follower)(f"backup {nodes.directory}/backup")
    restored = nodes.node("restored")
    offline(restored, "--restore", f"{nodes.directory}/backup")
    assert len(Client(restored.start().http)("Range", key=b"k").kvs[0].value) == LARGEST


def test_the_limits_of_requests_follow_their_options(nodes):
    client = Client(nodes.node(etcd_max_request_bytes="100000", etcd_max_txn_ops=1000).start().http)
    assert client("Put", key=b"k", value=bytes(99900)).header and client("Put", key=b"k", value=bytes(100000)) == TOO_LARGE
    assert "(700007 vs. 624288)" in client("Put", key=b"k", value=bytes(700000))[1]
    puts = [{"request_put": {"key": b"%d" % i}} for i in range(1001)]
    assert client("Txn", success=puts[1:]).succeeded and client("Txn", success=puts) == TOO_MANY
    outer = inner = pb.TxnRequest()
    for _ in range(200):
        inner = inner.success.add().request_txn
    assert client.send(outer) == TOO_MANY


def test_negative_leases_are_as_in_etcd(nodes):
    node, ids = nodes.node().start(), [-1, -(2**63), -7, 7]
    stores = [Client(node.http), Client(start_etcd(nodes))]

    def both(name, pick=lambda answer: answer.header.revision, **fields):
        ours, theirs = (a if isinstance(a, tuple) else pick(a) for a in (store(name, **fields) for store in stores))
        assert ours == theirs, (name, fields)

    for lease in ids:
        key = b"%d" % lease
        both("Put", key=key, lease=lease)
        both("LeaseGrant", lambda a: a.ID, ID=lease, TTL=500)
        both("Put", key=key, lease=lease)
        both("LeaseTimeToLive", lambda a: list(a.keys), ID=lease, keys=True)
        for operand in 0, -3, *ids:
            for relation in range(4):
                both("Txn", lambda a: a.succeeded, compare=[{"key": key, "target": "LEASE", "result": relation, "lease": operand}])
    both("LeaseLeases", lambda a: [lease.ID for lease in a.leases])
    both("LeaseRevoke", ID=-1)
    both("Range", lambda a: list(a.kvs), **ALL)
    assert call(node, "lease/keepalive", ID=-7)["result"]["TTL"] == "500"
    assert base64.b64decode(call(node, "lock/lock", name="bA==", lease=-7)["key"]) == b"l/-7"
    assert requests.get(node.url + "/v1/kv/-7", timeout=PATIENCE).headers["Holdfast-Lease"] == "-7"
    Ctl(nodes, node)("lease revoke --yes -- -7")
    stores[0]("LeaseGrant", ID=-1, TTL=2)
    restart_all([node])
    wait_until(lambda: {x["lease"] for x in requests.get(node.url + "/v1/leases", timeout=PATIENCE).json()["leases"]} == {"7", str(ids[1])})


def test_the_chunks_of_a_range_stream_add_up_to_the_range(nodes):
    node = nodes.node().start()
    client = Client(node.http)
    for i in range(30):
        client("Txn", success=[{"request_put": {"key": b"%d/%d" % (j, i), "value": os.urandom(3000)}} for j in range(100)])
    for fields in ({}, {"limit": 1500}, {"limit": 3}, {"keys_only": True}, {"count_only": True}, {"revision": 20}, {"min_mod_revision": 30},
                   {"sort_order": "DESCEND"}, {"sort_target": "MOD", "sort_order": "DESCEND"}, {"key": b"1/1", "range_end": b""}):
        chunks, merged = list(chunks_of(client, **ALL | fields)), pb.RangeResponse()
        for chunk in chunks:
            merged.MergeFrom(chunk)
        assert merged == client("Range", **ALL | fields), fields
        assert all(c.ByteSize() < 3 << 20 and not (c.HasField("header") or c.count or c.more) for c in chunks[:-1])
    lines = requests.post(node.url + "/v3/kv/rangestream", json={"key": "AA==", "range_end": "AA=="}, timeout=PATIENCE).text.splitlines()
    assert sum(len(json.loads(line)["result"]["range_response"]["kvs"]) for line in lines) == 3000

    stream = chunks_of(client, **ALL)
    chunks = [next(stream)]
    client("Compaction", revision=client("DeleteRange", **ALL).header.revision)
    chunks += stream
    assert sum(len(c.kvs) for c in chunks) == chunks[-1].count == 3000 and chunks[-1].header.revision == 31


def test_hash_follows_the_state_and_status_has_the_fields_of_3_6(nodes):
    node = nodes.node(state_quota="1MiB").start()
    client = Client(node.http)
    client("Put", key=b"k")
    said = wait_until(lambda: "dbSizeQuota" in (s := call(node, "maintenance/status")) and s, "the quota")
    assert (said["version"][:4], said["storageVersion"], said["dbSizeQuota"], said["downgradeInfo"]) == ("3.6.", "3.6.0", "1048576", {})
    before = client("Hash").hash
    restart_all([node])
    client = Client(node.http)
    assert client("Range", key=b"k").count == 1 and client("Hash").hash == before
    client("Put", key=b"k")
    assert client("Hash").hash != before


def test_a_large_value_is_exported_selected_and_returned_by_a_delete(nodes):
    node = nodes.node(etcd_max_request_bytes="8MiB").start()
    client, ctl = Client(node.http), Ctl(nodes, node)
    client("Put", key=b"k", value=bytes(5 << 20))
    ctl(f"export k {nodes.directory}/export")
    assert len(client("DeleteRange", prev_kv=True, **ALL).prev_kvs[0].value) == 5 << 20
    ctl(f"import {nodes.directory}/export")
    done = client("Txn", success=[{"request_range": {"sort_target": "MOD", **ALL}}, {"request_put": {"key": b"l"}}])
    assert len(done.responses[0].response_range.kvs[0].value) == 5 << 20
