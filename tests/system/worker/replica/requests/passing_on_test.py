"""A node never answers from a state that it knows to be empty or frozen. It passes the request on, or says that it cannot."""

import queue

import grpc
import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_peer import Client
from nodes import PATIENCE, free_port, wait_until
from small_disks import MIB, SEGMENT, fill, small_fixture  # noqa: F401
from under_load import leader_of, status, wait_equal


def put(node, key, value):
    assert requests.put(f"{node.url}/v1/kv/{key}", data=value, timeout=PATIENCE).ok


def stale_answers(node, key):
    """What /v1, Consul's API and etcd's say about a key: its value, None if it is absent, or "unavailable"."""
    native = requests.get(f"{node.url}/v1/kv/{key}?level=stale", timeout=PATIENCE)
    consul = requests.get(f"http://{node.options['consul-listen']}/v1/kv/{key}?raw&stale", timeout=PATIENCE)
    etcd = Client(node.http)("Range", key=key.encode(), serializable=True)
    answers = {{200: a.text, 404: None}.get(a.status_code, "unavailable") for a in (native, consul)}
    if isinstance(etcd, tuple):
        return answers | {etcd[0].lower()}
    return answers | {etcd.kvs[0].value.decode() if etcd.kvs else None}


def with_consul(node):
    node.options["consul-listen"] = f"127.0.0.1:{free_port()}"
    return node


@pytest.mark.parametrize("how", ["join", "members"])
def test_a_node_that_waits_for_its_cluster_knows_of_no_key(nodes, how):
    node = with_consul(nodes.node("n2", limits_request="300ms"))
    elsewhere = f"127.0.0.1:{free_port()}"
    node.options[how] = elsewhere if how == "join" else f"n1={elsewhere}, n2={node.peer}"
    assert stale_answers(node.start(), "k") == {"unavailable"}


def test_a_new_member_passes_requests_on_until_it_has_caught_up(nodes):
    first = nodes.node("n1", log_segment="64KiB", log_budget="256KiB", raft_image_rate="64KiB").start()
    for i in range(200):
        put(first, f"k{i}", "v" * 20000)
    put(first, "k", "present")
    wait_until(lambda: status(first)["first"] > 2, "the log to be compacted")
    new = with_consul(nodes.node("n2", join=first.http)).start()
    wait_until(lambda: (s := status(new)) and s["leader"], "the new member to know its leader")
    assert stale_answers(new, "k") == {"present"}
    put(new, "k", "written")
    assert stale_answers(new.kill_all() or new.start(), "k") == {"written"}
    assert status(new)["applied"] < 200, "it was too quick for this test"


def test_a_removed_node_does_not_serve_its_last_state(nodes):
    *members, removed = made = nodes.cluster(3, prepare=with_consul, limits_request="2s")
    put(leader_of(made), "db", "old")
    wait_equal(made)
    assert requests.delete(f"{members[0].url}/v1/members/n3", timeout=PATIENCE).ok
    wait_until(lambda: status(removed)["role"] == "removed", "the node to learn of it")
    put(leader_of(members), "db", "new")
    assert stale_answers(removed, "db") == {"new"}
    assert removed.stop() == 0
    assert stale_answers(removed.start(), "db") == {"new"}
    for node in members:
        node.kill_all()
    assert stale_answers(removed, "db") == {"unavailable"}


def test_a_member_that_is_cut_off_goes_on_serving_stale_reads(nodes):
    *others, last = made = nodes.cluster(3, prepare=with_consul)
    put(leader_of(made), "k", "v")
    wait_equal(made)
    for node in others:
        node.kill_all()
    assert last.stop() == 0
    assert stale_answers(last.start(), "k") == {"v"}


def test_a_full_follower_fails_no_call_and_ends_its_watches(nodes, small):
    made = nodes.cluster(3, prepare=lambda node: with_consul(small(node)), log_segment=SEGMENT)
    full = next(node for node in made if node is not leader_of(made))
    client, requests_of_watch = Client(full.http), queue.Queue()
    requests_of_watch.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k")))
    watch = client.methods["Watch"](iter(requests_of_watch.get, None), timeout=PATIENCE)
    assert next(watch).created

    def put_and_get(value):
        assert isinstance(client("Put", key=b"k", value=value), pb.PutResponse)
        assert client("Range", key=b"k").kvs[0].value == value
        return status(full)["full"]

    put_and_get(b"before")
    fill(full, MIB)
    wait_until(lambda: put_and_get(b"meanwhile"), "the follower to be full")
    for i in range(50):
        put_and_get(b"%d" % i)
    assert stale_answers(full, "k") == {"49"}
    with pytest.raises(grpc.RpcError) as ended:
        list(watch)
    requests_of_watch.put(None)
    assert ended.value.code() == grpc.StatusCode.UNAVAILABLE


def test_leases_that_end_together_fit_into_the_messages_of_a_watch(nodes):
    node = nodes.node().start()
    client = Client(node.http)
    for i in range(400):
        client("Put", key=b"k%d" % i, value=b"v" * 16000, lease=client("LeaseGrant", TTL=8).ID)
    # A start begins all their times at one instant.
    client.channel.close()
    assert node.stop() == 0
    client = Client(node.start().http)
    create = pb.WatchCreateRequest(key=b"k", range_end=b"l", prev_kv=True, start_revision=2, filters=["NOPUT"])
    events = []
    for response in client.methods["Watch"](iter([pb.WatchRequest(create_request=create)]), timeout=PATIENCE, wait_for_ready=True):
        assert response.ByteSize() < 4 * MIB
        events += response.events
        if len(events) == 400:
            break
    assert len({event.kv.key for event in events}) == 400
