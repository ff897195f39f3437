"""Each member compares etcd's files with what the cluster has imported, and doctor advises their removal only after that."""
# tier: full

import concurrent.futures
import os
import pathlib
import re
import shutil
import threading

import pytest

from ctl import Ctl
from etcd_data import EVERYTHING, GUARD, client_of, launch_etcd, serving, start_etcds, unlock
from etcd_members import call, peer_url
from etcd_users import User, b64
from launched import LAUNCHER, flags_of, initial_cluster, launch
from migrations import (JOIN, advises_removal, is_unconfirmed, keys, leftovers, problems, put, refusal, restore_snapshot, save_snapshot,
                        swap_in_order, three_etcds, write_unfinished_guard)
from nodes import wait_until
from small_disks import FILLER, MIB, fill, small_fixture  # noqa: F401
from under_load import metric_of

PROVEN, BEHIND, NOT_COMPARABLE, CONTRADICTED, PENDING = range(1, 6)


def proof_of(node):
    wait_until(lambda: metric_of(node, "etcd_leftover_proof") != PENDING, f"the proof of {node.id}")
    return metric_of(node, "etcd_leftover_proof")


def stop(*members):
    for node in members:
        node.stop()


def diverged(nodes, lacking):
    """Three etcds without an alarm, of which these have missed the write of "second"."""
    (first,), members = start_etcds([nodes.node("first")]), [nodes.node(name) for name in "abc"]
    put(first, "first")
    early = save_snapshot(first, "early.db")
    put(first, "second")
    late = save_snapshot(first, "late.db")
    first.stop()
    for node in members:
        restore_snapshot(early if node.id in lacking else late, node, members)
    return start_etcds(members)


def replace_member(node, members):
    asked = next(other for other in members if other is not node)
    odd = next(m["ID"] for m in User(serving(asked)).must("cluster/member/list")["members"] if m["name"] == node.id)
    wait_until(lambda: "members" in call(asked, "cluster/member/remove", ID=odd), "the removal")
    wait_until(lambda: "members" in call(asked, "cluster/member/add", peerURLs=[peer_url(node)]), "the addition")
    shutil.rmtree(node.data)
    serving(launch_etcd(node, initial_cluster(members), JOIN))


def test_removal_is_advised_when_all_members_are_proven_or_behind(nodes):
    a, b, c = members = three_etcds(nodes)
    keys(c)
    c.stop()
    put(a, "second")
    keys(b)
    swap_in_order(a, b)
    assert [proof_of(node) for node in (a, b)] == [PROVEN, PROVEN]
    found = leftovers(a)
    assert len(found) == 2 and not any(map(advises_removal, found)) and "c could not be queried" in found[0]["text"]
    serving(launch(c))
    # The record outlasts a compaction and restarts.
    put(a, "third")
    User(a).set_up("kv/compaction", "mvcc: required revision has been compacted", revision=4)
    stop(*members)
    for node in members:
        launch(node)
    assert [proof_of(serving(node)) for node in members] == [PROVEN, PROVEN, BEHIND]
    wait_until(lambda: [advises_removal(finding) for finding in leftovers(a)] == [True] * 3, "the advice")


@pytest.mark.parametrize("compacts", [False, True], ids=["at any revision", "at the compaction"])
def test_a_damaged_source_is_not_proven_by_members_that_are_behind(nodes, compacts):
    a, b, c = members = three_etcds(nodes)
    if compacts:
        User(a).set_up("kv/compaction", "mvcc: required revision has been compacted", revision=2)
    assert keys(a) == keys(c)
    stop(a, c)
    source, lagging = (pathlib.Path(node.data, "member/snap/db") for node in (b, c))
    old = lagging.read_bytes()
    launch_etcd(c)
    put(b, "balance", "1000001")
    stop(b, c)
    lagging.write_bytes(old)
    source.write_bytes(source.read_bytes().replace(b"1000001", b"9000001"))
    for node in a, b:
        launch(node)
    assert keys(b)["balance"] == "9000001"
    launch(c)
    assert [proof_of(serving(node)) for node in members] == [BEHIND, PROVEN, BEHIND]
    found = wait_until(lambda: len(found := leftovers(a)) == 3 and "be queried" not in str(found) and found, "the findings")
    assert all(is_unconfirmed(finding) and not advises_removal(finding) for finding in found)


def test_the_entries_that_the_import_has_replayed_are_proven_by_a_database_that_has_them(nodes):
    a, b, c = members = three_etcds(nodes)
    stop(a, b)
    databases = {path: path.read_bytes() for path in (pathlib.Path(node.data, "member/snap/db") for node in (a, b))}
    for node in a, b:
        launch_etcd(node)
    user = User(serving(a))
    user.set_up("lease/grant", "lease already exists", ID=7, TTL=9000)
    for key, lease in ("first", 0), ("leased", 7), ("gone", 0), ("first", 7):
        user.set_up("kv/put", key=b64(key), value=b64(key), lease=lease)
    user.set_up("kv/deleterange", key=b64("gone"))
    assert keys(b) == keys(c)
    stop(*members)
    for path, old in databases.items():
        path.write_bytes(old)
    for node in a, b:
        launch(node)
    serving(a)
    assert proof_of(serving(launch(c))) == PROVEN


def test_the_check_finds_other_values_at_the_same_revision(nodes):
    a, _, c = three_etcds(nodes)
    put(a, "balance", "1000001")
    keys(c)
    c.stop()
    database = pathlib.Path(c.data, "member/snap/db")
    database.write_bytes(database.read_bytes().replace(b"1000001", b"9000001"))
    assert keys(launch_etcd(c))["balance"] == "9000001"
    hashes = dict(re.findall(r"(\w) has the hash (\d+)", problems(a)))
    assert hashes["a"] == hashes["b"] != hashes["c"]


def test_a_member_that_has_missed_a_write_fails_the_check_and_is_refused(nodes):
    a, b, c = members = diverged(nodes, "b")
    assert re.search("different data at revision .*; b is still at revision", problems(a))
    stop(*members)
    launch(a).wait_log("can still be started here")
    launch(b)
    wait_until(lambda: any("etcd has missed a write" in n.log() or "etcd can no longer be started" in n.log() for n in (a, b)), "a verdict")
    assert re.search(r"etcd's database here has revision \d+ at index \d+, and the other member's has revision \d+ at", a.log() + b.log())
    for node in a, b:
        if node.process.poll() is None:
            node.kill_all()
        assert not os.path.exists(f"{node.data}/{GUARD}")
        wait_until(node.ports_are_free, "the ports")
    for node in a, c:
        launch_etcd(node, "--strict-reconfig-check=false")
    replace_member(b, members)
    assert problems(a) == ""
    swap_in_order(*members)
    assert all("second" in keys(node) for node in members)


def miss_a_write(node, members):
    """The member that is asked refuses a Txn that reads a future revision. The others leave the read out, and apply the rest."""
    steps = [{"request_put": {"key": b64("odd")}}, {"request_range": {"key": b64("odd"), "revision": 99}}]
    wait_until(lambda: "future revision" in str(call(node, "kv/txn", success=steps)), "the refusal")
    assert ["odd" in keys(other) for other in members] == [other is not node for other in members]


def test_the_check_finds_a_member_that_has_missed_a_compaction(nodes):
    a, b, _ = members = three_etcds(nodes)
    miss_a_write(b, members)
    revision = User(a).read("kv/range", key=b64("odd"))["header"]["revision"]
    User(a).set_up("kv/compaction", "mvcc: required revision has been compacted", revision=revision)
    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(lambda: [put(a, "busy") for _ in iter(lambda: done.wait(0.05), True)])
        try:
            assert "is still compacted at revision" in problems(a)
        finally:
            done.set()


def test_a_write_that_etcd_applies_on_some_members_only_is_found(nodes):
    a, b, c = members = three_etcds(nodes)
    miss_a_write(b, members)
    put(a, "owner", "new")
    assert "different data" in problems(c)
    a.stop()
    launch(a).wait_log("can still be started here")
    b.stop()
    launch(b)
    wait_until(lambda: any("etcd has missed a write" in n.log() or "etcd can no longer be started" in n.log() for n in (a, b)), "a verdict")
    assert not any(os.path.exists(f"{node.data}/{GUARD}") for node in (a, b))


def test_a_late_member_with_more_is_refused_and_no_removal_is_advised(nodes):
    a, b, c = diverged(nodes, "ab")
    c.stop()
    swap_in_order(a, b)
    assert re.search(r"here has revision 3 at index \d+, and the cluster has imported revision 2 ", refusal(c))
    assert proof_of(a) == proof_of(b) == PROVEN and not any(map(advises_removal, leftovers(a)))


def test_a_member_that_contradicts_serves_with_a_problem(nodes):
    a, b, c = members = diverged(nodes, "ab")
    c.stop()
    swap_in_order(a, b)
    write_unfinished_guard(nodes, c)
    assert proof_of(serving(launch(c))) == CONTRADICTED
    c.wait_log("contradict the import.*here has revision 3 .*imported revision 2 ")
    found = wait_until(lambda: len(found := leftovers(a)) == 4 and found, "the findings")
    assert (found[0]["code"], found[0]["node"], found[0]["severity"]) == ("etcd_contradicted", "c", "problem")
    assert not any(map(advises_removal, found))
    Ctl(nodes, a)("doctor --read-only", 9)

    stop(*members)
    unlock(c)
    serving(launch_etcd(c, "--force-new-cluster"))
    assert keys(c).keys() == {"first", "second"}


def test_files_that_cannot_be_read_prove_nothing(nodes):
    (node,) = start_etcds([nodes.node()])
    put(node, "first")
    swap_in_order(node)
    node.stop()
    for log in pathlib.Path(node.data).glob("member/wal/0*.wal"):
        log.unlink()
    assert proof_of(serving(launch(node))) == PROVEN
    os.truncate(f"{node.data}/member/snap/db", 9000)
    wait_until(lambda: proof_of(node) == NOT_COMPARABLE, "the damage to be seen")
    (found,) = leftovers(node)
    assert "archive" in found["remedy"] and not advises_removal(found)


# --- half of a way back ---


def test_a_finished_guard_without_its_node_founds_no_empty_cluster(nodes):
    members = three_etcds(nodes)
    swap_in_order(*members)
    stop(*members)
    for node in members:
        shutil.rmtree(f"{node.data}/member/holdfast")
        assert "must not bootstrap an empty cluster" in problems(node, initial_cluster(members))
        for flags in (), ("--force-new-cluster",):
            assert launch(node, initial_cluster(members), *flags).wait_exit() == 1 and "remove member/wal/ffff*" in node.log()
        os.unlink(f"{node.data}/{GUARD}")
    for node in members:
        launch(node)
    assert [keys(node).keys() for node in members] == [{"first"}] * 3


def test_an_etcd_that_has_run_past_the_guard_is_not_swapped_for_the_old_state(nodes):
    node, flag = nodes.node(), f"--wal-dir={nodes.directory}/wal"
    put(*start_etcds([node], flag), "first")
    node.stop()
    launch(node, flag).wait_log("has taken over from etcd")
    node.stop()
    os.unlink(f"{nodes.directory}/wal/{os.path.basename(GUARD)}")
    put(launch_etcd(node, flag), "second")
    assert "etcd may have taken writes since" in problems(node, flag)
    node.stop()
    assert launch(node, flag).wait_exit() == 1 and "etcd may have taken writes since" in node.log()
    unlock(node)
    assert keys(launch(node, flag)).keys() == {"first", "second"} and proof_of(node) == PROVEN


# --- wrong directories ---


def test_new_nodes_found_no_cluster_beside_a_running_etcd_and_their_cluster_is_refused(nodes):
    a, b, c = members = three_etcds(nodes)
    for node in a, b:
        node.stop()
        launch(node, initial_cluster(members), f"--data-dir={node.data}.wrong")
    wait_until(lambda: any("A running etcd takes this node for one of its members" in node.log() for node in (a, b)), "the hint")
    c.stop()
    assert keys(a) == {}
    assert "began empty" in refusal(c) and "the cluster has imported nothing" in c.log()
    stop(a, b)
    assert [keys(node).keys() for node in [launch(node) for node in members]] == [{"first"}] * 3


def test_the_first_node_of_a_grown_etcd_waits_beside_it_and_is_stopped_by_its_successor(nodes):
    """Its flags name only itself, as under kubeadm."""
    a, b, c = members = three_etcds(nodes)
    flags = initial_cluster([a]), f"--data-dir={a.data}.wrong"
    a.stop()
    launch(a, *flags, "--holdfast-cluster-listen-first=5s").wait_log("A running etcd takes this node for one of its members")
    stop(b, c)
    assert keys(a) == {}
    for node in b, c:
        launch(node)
    a.wait_log("this node has stopped serving")
    a.stop()
    launch(a)
    assert [keys(node).keys() for node in members] == [{"first"}] * 3


# --- the loss of the source ---


def test_a_node_that_is_forced_without_the_other_voters_proves_nothing(nodes):
    a, b, c = three_etcds(nodes)
    keys(a)
    a.stop()
    put(b, "second")
    stop(b, c)
    launch(a, "--force-new-cluster").wait_log("without having heard from member .*may lack writes")
    assert proof_of(serving(a)) == NOT_COMPARABLE and not any(map(advises_removal, leftovers(a)))


def test_a_node_that_is_forced_against_its_vote_says_so_and_proves_nothing(nodes):
    a, b, c = three_etcds(nodes)
    a.stop()
    put(b, "second")
    stop(b, c)
    # Its import cannot begin, so a has only voted.
    launch(a)
    os.makedirs(f"{b.data}/member/holdfast/unfinished.new")
    launch(b).wait_exit()
    a.wait_log("b at .* has the newest data.*If the swap fails")
    a.stop()
    launch(a, "--force-new-cluster").wait_log("although it voted for member .*may lack writes")
    assert proof_of(serving(a)) == NOT_COMPARABLE and not any(map(advises_removal, leftovers(a)))
    a.stop()
    unlock(a)
    for node in a, c:
        launch(node)
    assert keys(a).keys() == {"first", "second"}


# --- a second swap ---


@pytest.mark.parametrize("writes", [True, False], ids=["after writes to etcd", "at once"])
def test_a_node_that_is_left_from_the_first_swap_locks_nobody_out(nodes, writes):
    a, b, c = members = three_etcds(nodes)
    swap_in_order(*members)
    c.stop()
    back = save_snapshot(serving(a), "back.db")
    stop(a, b)
    for node in a, b:
        restore_snapshot(back, node, members)
    start_etcds([a, b])
    if writes:
        put(a, "second")
    launch(c).wait_log("no leader")
    a.stop()
    assert "from whose snapshot this directory was restored" in refusal(a, JOIN)
    c.stop()
    restore_snapshot(back, c, members)
    start_etcds([a, c])
    swap_in_order(*members)
    assert keys(c).keys() == ({"first", "second"} if writes else {"first"})


def test_a_snapshot_of_a_node_without_a_leader_is_a_warning(nodes):
    a, *others = members = three_etcds(nodes)
    swap_in_order(*members)
    stop(*others)
    a.wait_log("no leader")
    save_snapshot(a, "back.db")
    a.wait_log(r'"level":"warn".*backup started .*stale=yes')


# --- room ---


def load_leased_keys(node, count, key_bytes, versions=1):
    client = client_of(User(node))
    client("LeaseGrant", ID=7, TTL=9000)
    for first in list(range(0, count, 1000)) * versions:
        names = (b"%0*x" % (key_bytes, number * 7919 % count) for number in range(first, first + 1000))
        client("Txn", success=[{"request_put": {"key": name, "value": b"v", "lease": 7}} for name in names])


@pytest.mark.parametrize("count, key_bytes, versions", [(120_000, 82, 1), (8000, 1100, 1), (2000, 200, 50)])
def test_leased_keys_fit_into_the_room_that_is_asked_for(nodes, small, count, key_bytes, versions):
    (node,) = start_etcds([small(nodes.node(), 500 * MIB)], "--max-txn-ops=1000")
    load_leased_keys(node, count, key_bytes, versions)
    node.stop()
    fill(node, leave=MIB)
    node.command = lambda: [LAUNCHER, *flags_of(node)]
    assert node.launch().wait_exit() == 1
    needed = int(re.search(r"it needs (\d+) MiB", node.log())[1])
    os.unlink(f"{node.data}/{FILLER}")
    fill(node, leave=needed * MIB)
    node.launch()
    wait_until(lambda: node.process.poll() is not None or "has taken over from etcd" in node.log(), "the import", 300)
    User(serving(node)).must("kv/put", key=b64("new"))
    assert "filesystem is full" not in node.log() and "the oldest are dropped" in node.log()
    assert client_of(User(node))("Range", **EVERYTHING, count_only=True).count == count + 1
