"""No legal request fills the disks for good (docs/decisions/0065). Each node has a small filesystem of its own."""

import concurrent.futures
import itertools
import os
import time

import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from ctl import Ctl
from etcd_peer import Client
from nodes import PATIENCE, restart_all, wait_until
from small_disks import MIB, SEGMENT, count_state_logs, empty, fill, free, small_fixture, squeeze  # noqa: F401
from under_load import leader_of, status, wait_equal

SMALL = {"log_segment": SEGMENT, "log_budget": "4MiB"}
NO_SPACE = ("RESOURCE_EXHAUSTED", "etcdserver: mvcc: database space exceeded")
STARVED = "the reserve is used up"


def ask(node, method, path, **how):
    return requests.request(method, f"{node.url}/v1/{path}", timeout=PATIENCE, **how)


def put_many(node, prefix, count):
    for first in range(0, count, 2000):
        steps = [{"put": {"key": f"{prefix}{i:06}", "value": "v"}} for i in range(first, min(first + 2000, count))]
        wait_until(lambda steps=steps: ask(node, "POST", "batch", json=steps).ok, "a batch")


def at_once(work, items):
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))


def wait_writable(made):
    for node in made:
        wait_until(lambda node=node: ask(node, "PUT", "kv/after", data="1").ok, f"{node.id} to take a write")
        wait_until(lambda node=node: not status(node)["full"], f"{node.id} to have room")
    wait_equal(made)
    assert not any(STARVED in node.log() for node in made)


def fill_with_values(client, lease=0):
    """Until the refusals last. Every second key gets the lease. Returns the number of keys."""
    refusals = 0
    for count in itertools.count():
        while (answer := client("Put", key=b"junk/%d" % count, value=os.urandom(MIB), lease=lease * (count % 2))) == NO_SPACE:
            refusals += 1
            if refusals == 40:
                return count
        assert isinstance(answer, pb.PutResponse), answer


def test_a_burst_of_puts_that_keep_their_values(nodes, small):
    made = nodes.cluster(3, prepare=small, **SMALL)
    clients = [Client(node.http) for node in made]
    keys = [b"k%d" % i for i in range(10)]
    for key in keys:
        clients[0]("Put", key=key, value=key * 750000)
    puts = [pb.RequestOp(request_put=pb.PutRequest(key=key, ignore_value=True)) for key in keys]
    answers = at_once(lambda i: clients[i % 3]("Txn", success=puts), range(40))
    done = sum(isinstance(answer, pb.TxnResponse) for answer in answers)
    unknown = sum(isinstance(answer, tuple) and answer[0] == "UNAVAILABLE" for answer in answers)
    wait_writable(made)
    restart_all(made)
    wait_writable(made)
    found = [ask(made[1], "GET", f"kv/{key.decode()}") for key in keys]
    assert [answer.content for answer in found] == [key * 750000 for key in keys]
    versions = {int(answer.headers["Holdfast-Version"]) for answer in found}
    assert len(versions) == 1 and 1 <= done <= min(versions) - 1 <= done + unknown


def test_a_burst_of_small_deletes(nodes, small):
    node = small(nodes.node(**SMALL)).start()
    for group in range(12):
        put_many(node, f"g{group:02}/", 10000)
    assert node.stop() == 0
    squeeze(node.start(), 14 * MIB)

    def delete(group):
        wait_until(lambda: ask(node, "DELETE", f"kv?prefix=g{group:02}/&limit=5000").json().get("deleted") == 0, "a delete")

    at_once(delete, range(12))
    assert ask(node, "GET", "kv?prefix=g&count=1&limit=1").json()["count"] == 0
    wait_writable([node])


def test_a_delete_must_fit_on_a_majority(nodes, small):
    rich, *poor = made = nodes.cluster(3, prepare=small, **SMALL)
    put_many(rich, "many/", 60000)
    assert ask(rich, "POST", "leader", json={"id": rich.id}).ok
    for node in poor:
        squeeze(node, 16 * MIB)
    # The report of a member travels before its next acknowledgement.
    assert all(ask(node, "PUT", "kv/other", data="1").ok for node in poor)
    refused = ask(rich, "DELETE", "kv?prefix=many/")
    assert refused.status_code == 413 and "short of space" in refused.text and refused.json()["applied"] == "no"
    wait_until(lambda: ask(rich, "DELETE", "kv?prefix=many/&limit=5000").json().get("deleted") == 0, "the deletes in parts")
    wait_writable(made)


def test_a_follower_pauses_before_an_entry_that_does_not_fit(nodes, small):
    made = nodes.cluster(3, prepare=small, limits_request="30s", **SMALL)
    leader = leader_of(made)
    poor = next(node for node in made if node is not leader)
    put_many(leader, "many/", 60000)
    wait_equal(made)
    squeeze(poor, 14 * MIB)
    assert ask(leader, "DELETE", "kv?prefix=many/").json()["deleted"] == 60000
    poor.wait_log("this node pauses before it")
    poor.kill_all()
    poor.start().wait_log("this node pauses before it")
    assert ask(poor, "PUT", "kv/meanwhile", data="1").ok and ask(poor, "GET", "kv/many/000001").status_code == 404
    wait_until(lambda: ask(poor, "GET", "kv/meanwhile?level=stale").text == "1", "a stale read to be passed on")
    assert status(poor)["applied"] < status(leader)["applied"] and free(poor) > 0
    empty(poor)
    wait_writable(made)


def test_a_store_that_its_values_have_filled_is_emptied(nodes, small):
    made = nodes.cluster(3, prepare=lambda node: small(node, 64 * MIB), **SMALL)
    client = Client(next(node for node in made if node is not leader_of(made)).http)
    revoked = client("LeaseGrant", TTL=600).ID
    count = fill_with_values(client, revoked)
    assert count > 20 and client("Range", key=b"junk/0").count == 1
    revision = client("DeleteRange", key=b"junk/0").header.revision
    assert isinstance(client("Compaction", revision=revision), pb.CompactionResponse)
    assert isinstance(client("LeaseRevoke", ID=revoked), pb.LeaseRevokeResponse)
    junk, unleased = {"key": b"junk/", "range_end": b"junk0"}, (count + 1) // 2 - 1
    wait_until(lambda: client("Range", **junk, count_only=True).count == unleased, "the lease to end in parts")
    assert client("DeleteRange", **junk).deleted == unleased
    wait_writable(made)
    wait_until(lambda: all(free(node) > 25 * MIB for node in made), "the space to come back")


def test_leases_and_times_to_live_end_on_a_full_disk(nodes, small):
    node = small(nodes.node(**SMALL)).start()
    assert ask(node, "PUT", "kv/brief?ttl=3s", data="1").ok
    client = Client(node.http)
    lease = client("LeaseGrant", TTL=3).ID
    client("Put", key=b"leased", lease=lease)
    fill(node, 2 * MIB)
    wait_until(lambda: status(node)["full"], "the node to be full")
    assert ask(node, "PUT", "kv/more", data="1").json()["code"] == "full"
    wait_until(lambda: ask(node, "GET", "kv?count=1").json()["count"] == 0, "both keys to end")


def wait_for_contact(leader, member):
    began = time.monotonic()

    def has_heard():
        passed_ms = 1000 * (time.monotonic() - began)
        return next(m for m in ask(leader, "GET", "members").json()["members"] if m["id"] == member.id)["contact_ms"] + 1 < passed_ms

    wait_until(has_heard, f"an answer of {member.id}")


def fill_one_follower(nodes, small):
    """Returns the nodes, of which the first leads and the last is full and has missed a write, and the number of keys."""
    made = nodes.cluster(3, prepare=lambda node: small(node, (56 if node.id == "n3" else 160) * MIB), **SMALL)
    rich, _, poor = made
    assert ask(rich, "POST", "leader", json={"id": rich.id}).ok
    count = 0
    # What it misses must fit into its reserve, and stay in the leader's log. So the writer does not run ahead of it.
    while not status(poor)["full"]:
        assert ask(rich, "PUT", f"kv/junk/{count}", data=os.urandom(MIB // 4)).ok
        count += 1
        wait_until(lambda: (s := status(poor))["full"] or s["applied"] == status(rich)["applied"], "the follower to keep up")
    # The leader sends entries until an answer says that the follower is full. The first may have been on its way.
    for _ in range(2):
        wait_for_contact(rich, poor)
    assert ask(rich, "PUT", f"kv/junk/{count}", data="missed").ok
    return made, count + 1


def test_a_full_follower_that_has_missed_the_deletes_comes_back(nodes, small):
    made, count = fill_one_follower(nodes, small)
    assert ask(made[2], "DELETE", "kv?prefix=junk/").json()["deleted"] == count
    wait_writable(made)


def test_a_full_follower_that_the_log_no_longer_reaches_comes_back(nodes, small):
    made, _ = fill_one_follower(nodes, small)
    rich, _, poor = made
    behind = status(poor)["applied"]
    wait_until(
        lambda: ask(rich, "PUT", "kv/junk/more", data=os.urandom(MIB)).ok and status(rich)["first"] > behind + 10, "the log to be cut"
    )
    assert ask(rich, "DELETE", "kv?prefix=junk/").ok
    poor.wait_log("installed a snapshot")
    wait_writable(made)


def test_a_follower_whose_image_does_not_fit_is_full(nodes, small):
    made = nodes.cluster(3, prepare=lambda node: small(node, 160 * MIB), **SMALL)
    rich, _, poor = made
    assert ask(rich, "POST", "leader", json={"id": rich.id}).ok
    behind, numbers = status(rich)["applied"], itertools.count()
    poor.stop()

    def is_out_of_reach():
        ask(rich, "PUT", f"kv/junk/{next(numbers) % 32}", data=os.urandom(MIB))
        return ask(rich, "GET", "kv?count=1").json().get("count") == 32 and all(status(n)["first"] > behind + 10 for n in made[:2])

    wait_until(is_out_of_reach, "the logs to be cut")
    fill(poor, 12 * MIB)
    poor.start().wait_log("could not use the snapshot: no space")
    wait_until(lambda: (s := status(poor))["full"] and s["free_bytes"] > 9 * MIB, "it to be full above the mark")
    wait_until(lambda: ask(poor, "GET", "kv/junk/31").ok, "a read to be passed on")
    empty(poor)
    poor.wait_log("installed a snapshot")
    wait_until(lambda: not status(poor)["full"], "it to have room")
    wait_equal(made)


def test_a_purge_keeps_the_log_that_a_full_follower_needs(nodes, small):
    made, _ = fill_one_follower(nodes, small)
    rich, _, poor = made
    assert ask(rich, "POST", "compact", json={"revision": status(rich)["revision"]}).ok
    while (purge := ask(rich, "POST", "purge")).status_code == 202:
        pass
    assert purge.status_code == 409 and "a member whose disk is full" in purge.text
    assert ask(rich, "DELETE", "kv?prefix=junk/").ok
    wait_writable(made)
    assert "installed a snapshot" not in poor.log()


def test_a_store_that_small_keys_have_filled_is_emptied(nodes, small):
    node = small(nodes.node(**SMALL), 40 * MIB).start()

    assert ask(node, "PUT", "kv/kept", data="large" * 1000).ok

    def add(numbers=itertools.count()):
        first = next(numbers) * 1000
        steps = [{"put": {"key": f"junk/{i:0300}", "value": "v" * 100}} for i in range(first, first + 1000)]
        return ask(node, "POST", "batch", json=steps).ok

    # Beside 9 MiB of ballast, a smaller B-tree may leave 12 MiB free. That is plenty, and then the node needs no rebuild.
    def fill_further():
        """A restart writes the B-tree out, and soon gives back what its logs have taken."""
        while add():
            pass
        assert node.stop() == 0
        node.start()
        wait_until(lambda: count_state_logs(node) == 1, "the old logs to go")
        return os.path.getsize(f"{node.data}/state.0/state.db") > 19 * MIB

    wait_until(fill_further, "the B-tree alone to fill the disk", 4 * PATIENCE)
    Ctl(nodes, node)("del --prefix junk/")
    wait_writable([node])
    node.wait_log("the state is rebuilt")
    wait_until(lambda: free(node) > 12 * MIB and not status(node)["full"], "the space to come back, and the node to see it")
    assert ask(node, "PUT", "kv/new", data="later" * 1000).ok
    node.kill_all()
    assert [ask(node.start(), "GET", "kv/kept").text, ask(node, "GET", "kv/new").text] == ["large" * 1000, "later" * 1000]
