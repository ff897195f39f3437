"""A node in doubt refuses before it locks etcd out. Then etcd starts on untouched files, and the remedy lets the swap succeed."""
# tier: full

import os
import pathlib
import re
import shutil

import pytest
import requests

from etcd_data import EVERYTHING, GUARD, client_of, files_of_etcd, launch_etcd, serving, start_etcds, unlock
from etcd_members import call, peer_url
from etcd_users import User, b64
from launched import LAUNCHER, flags_of, initial_cluster, launch
from migrations import (JOIN, join_empty, keys, leftovers, put, refusal, restore_snapshot, save_snapshot, swap_in_order, three_etcds,
                        write_unfinished_guard)
from nodes import PATIENCE, wait_until
from small_disks import FILLER, MIB, fill, small_fixture  # noqa: F401


def copy_of(node):
    return shutil.copytree(node.data, node.data + ".copy", symlinks=True)


def put_back(node, copy):
    shutil.rmtree(node.data)
    os.rename(copy, node.data)


# --- room ---


def test_a_swap_on_a_small_volume_takes_writes(nodes, small):
    (node,) = start_etcds([small(nodes.node(), 400 * MIB)])
    put(node, "old")
    node.stop()
    node.command = lambda: [LAUNCHER, *flags_of(node)]
    serving(node.launch())
    User(node).must("kv/put", key=b64("new"))
    assert keys(node).keys() == {"old", "new"}


@pytest.mark.parametrize("keys_count, versions, size", [(150_000, 1, 1), (40_000, 1, 120), (100, 300, 1500)])
def test_the_room_that_a_refusal_names_is_enough(nodes, small, keys_count, versions, size):
    (node,) = start_etcds([small(nodes.node(), 400 * MIB)], "--max-txn-ops=1000")
    client = client_of(User(node))
    for first in list(range(0, keys_count, 1000)) * versions:
        names = (b"%x" % (number * 7919 % keys_count) for number in range(first, min(first + 1000, keys_count)))
        client("Txn", success=[{"request_put": {"key": name, "value": os.urandom(size)}} for name in names])
    node.stop()
    fill(node, leave=MIB)
    node.command = lambda: [LAUNCHER, *flags_of(node)]
    assert node.launch().wait_exit() == 1
    needed = int(re.search(r"it needs (\d+) MiB", node.log())[1])
    os.unlink(f"{node.data}/{FILLER}")
    fill(node, leave=needed * MIB)
    User(serving(node.launch())).must("kv/put", key=b64("new"))
    assert "filesystem is full" not in node.log() and "in memory only" not in node.log()
    assert client_of(User(node))("Range", **EVERYTHING, count_only=True).count == keys_count + 1


def test_too_little_room_for_writes_is_refused(nodes, small):
    (node,) = start_etcds([small(nodes.node(), 600 * MIB)])
    put(node, "old")
    node.stop()
    fill(node, leave=20 * MIB)
    assert "MiB free" in refusal(node)
    os.unlink(f"{node.data}/{FILLER}")
    put(launch_etcd(node), "later")
    swap_in_order(node)
    User(node).must("kv/put", key=b64("new"))
    assert keys(node).keys() == {"old", "later", "new"}


def test_a_disk_that_fills_while_the_node_waits_is_refused_but_not_once_etcd_is_locked_out(nodes, small):
    a, b, c = start_etcds([small(nodes.node("a"), 600 * MIB), nodes.node("b"), nodes.node("c")])
    a.stop()
    launch(a).wait_log("can still be started here")
    fill(a, leave=2 * MIB)
    put(b, "first")
    b.stop()
    launch(b)
    wait_until(lambda: a.process.poll() is not None or os.path.exists(f"{a.data}/{GUARD}"), "the verdict")
    assert not os.path.exists(f"{a.data}/{GUARD}") and a.wait_exit() == 1 and "MiB free" in a.log()
    swap_in_order(c)
    write_unfinished_guard(nodes, a)
    launch(a).wait_log("(?s)the migration continues despite this problem.*etcd can no longer be started on")
    os.unlink(f"{a.data}/{FILLER}")
    assert keys(a).keys() == {"first"}


def test_a_node_whose_files_are_removed_while_it_waits_leaves_the_takeover_to_the_others(nodes):
    a, b, c = members = three_etcds(nodes)
    for node in members[::-1]:
        node.stop()
    launch(a).wait_log("can still be started here")
    shutil.rmtree(f"{a.data}/member/snap")
    launch(b)
    assert a.wait_exit() == 1 and "removed while this node was waiting" in a.log() and not os.path.exists(f"{a.data}/{GUARD}")
    serving(launch(c))
    assert keys(join_empty(a, members)).keys() == {"first"}


# --- two histories ---


def let_etcd_go_on(nodes):
    """a and b take over. Then b is put back, and etcd takes a write on b and c."""
    a, b, c = members = three_etcds(nodes)
    b.stop()
    copy = copy_of(b)
    launch_etcd(b)
    swap_in_order(a, serving(b))
    put(a, "of Holdfast")
    b.stop()
    put_back(b, copy)
    put(launch_etcd(b), "of etcd")
    b.stop()
    assert "a has taken over without entries that etcd has committed here" in refusal(b)
    put(launch_etcd(b), "of etcd, later")
    a.stop()
    launch(a).wait_log("no leader")
    wait_until(lambda: len(keys(c)) == 3, "the write at c")
    c.kill()
    assert "without entries that etcd has committed here" in refusal(c)
    return members


def test_a_member_on_which_etcd_has_gone_on_is_refused_and_its_data_can_be_kept(nodes):
    a, b, c = members = let_etcd_go_on(nodes)
    a.stop()
    swap_in_order(b, serving(launch_etcd(c)))
    assert keys(join_empty(a, members)).keys() == {"first", "of etcd", "of etcd, later"}


def test_or_the_data_of_holdfast(nodes):
    a, b, c = let_etcd_go_on(nodes)
    for node in a, b:
        node.stop()
    User(serving(launch(a, "--force-new-cluster"))).must("cluster/member/add", peerURLs=[peer_url(b)])
    assert keys(join_empty(b, [a, b])).keys() == {"first", "of Holdfast"}


def test_a_locked_node_only_warns_of_another_history(nodes):
    _, b, _ = let_etcd_go_on(nodes)
    b.stop()
    write_unfinished_guard(nodes, b)
    launch(b).wait_log("(?s)despite this problem: a has taken over without entries.*is waiting for a leader to add it")


def test_a_source_that_is_put_back_is_not_elected_by_its_old_vote(nodes):
    a, b, c = three_etcds(nodes)
    b.stop()
    copy = copy_of(b)
    put(a, "second")
    put(launch_etcd(b), "third")
    a.stop()
    put(b, "without a")
    for node in b, c:
        node.stop()
    # Its import cannot begin, so a has only voted.
    launch(a)
    os.makedirs(f"{b.data}/member/holdfast/unfinished.new")
    launch(b).wait_exit()
    assert "etcd can no longer be started" in a.log()
    put_back(b, copy)
    assert "a has voted for later data of this member" in refusal(b)
    a.stop()
    unlock(a)
    for node in a, c:
        launch(node)
    serving(a)
    assert keys(launch(b)).keys() == {"first", "second", "third", "without a"}


@pytest.mark.parametrize("busy", [False, True])
def test_members_whose_keys_differ_are_refused_without_an_alarm(nodes, busy):
    a, b, c = members = three_etcds(nodes)
    put(a, "balance", "1000001")
    User(a).set_up("kv/compaction", "mvcc: required revision has been compacted", revision=3, physical=True)
    wait_until(lambda: "compacted" in User(c)("kv/range", key="AA==", revision=2), "the compaction at c")
    c.stop()
    database = pathlib.Path(c.data, "member/snap/db")
    database.write_bytes(database.read_bytes().replace(b"1000001", b"9000001"))
    assert keys(launch_etcd(c))["balance"] == "9000001"
    a.stop()
    if busy:
        put(c, "without a")
    c.stop()
    before = {node: files_of_etcd(node) for node in (a, c)}
    launch(a).wait_log("can still be started here")
    launch(c)
    verdict = "other keys or values at the same revision|can no longer be started"
    wait_until(lambda: any(re.search(verdict, n.log()) for n in before), "a verdict")
    for node in before:
        if node.process.poll() is None:
            node.stop()
    assert before == {node: files_of_etcd(node) for node in before}
    serving(launch_etcd(a))
    odd = next(m["ID"] for m in User(a).must("cluster/member/list")["members"] if m["name"] == "c")
    wait_until(lambda: "members" in call(a, "cluster/member/remove", ID=odd), "the removal")
    wait_until(lambda: "members" in call(a, "cluster/member/add", peerURLs=[peer_url(c)]), "the addition")
    shutil.rmtree(c.data)
    serving(launch_etcd(c, initial_cluster(members), JOIN))
    swap_in_order(*members)
    assert [keys(node)["balance"] for node in members] == ["1000001"] * 3


def test_a_late_member_that_differs_is_kept_and_can_be_emptied_beside_its_wal_dir(nodes):
    a, b, c = members = [nodes.node(name) for name in "abc"]
    flags = (initial_cluster(members), f"--wal-dir={c.data}.wal")
    for node in members:
        launch_etcd(node, *flags[: 1 + (node is c)])
    put(serving(a), "balance", "1000001")
    wait_until(lambda: keys(c), "the write at c")
    c.stop()
    database = pathlib.Path(c.data, "member/snap/db")
    database.write_bytes(database.read_bytes().replace(b"1000001", b"9000001"))
    swap_in_order(a, b)
    assert launch(c, *flags).wait_exit() == 1 and "Either this member is corrupt or the running cluster is" in c.log()
    assert not list(pathlib.Path(nodes.directory).glob("c*/**/ffff*"))
    shutil.rmtree(c.data)
    assert keys(launch(c, *flags, JOIN)) == {"balance": "1000001"}


# --- directories that come back ---


def grow(members, new, program):
    wait_until(lambda: "members" in call(members[0], "cluster/member/add", peerURLs=[peer_url(new)]), "the addition")
    put(serving(program(new, initial_cluster([*members, new]), JOIN)), "first", "new")
    return new


def test_a_member_that_etcd_has_removed_gets_no_vote_for_its_higher_term(nodes):
    def term(node):
        return int(User(node).must("maintenance/status")["raftTerm"])

    a, b, c = three_etcds(nodes)
    first_term = term(a)
    a.stop()
    while term(serving(c)) < first_term + 8:
        for node in b, c:
            node.kill_all()
        start_etcds([b, c])
    for node in b, c:
        node.kill_all()
    d = grow([serving(launch_etcd(a, "--force-new-cluster"))], nodes.node("d"), launch_etcd)
    for _ in range(60):
        put(a, "first", "new")
    for node in a, d:
        node.stop()
    for node in c, a:
        launch(node).wait_log("can still be started here|can no longer be started")
    assert not any(os.path.exists(f"{node.data}/{GUARD}") for node in (a, c))
    assert keys(launch(d)) == keys(a) == {"first": "new"}


def outgrow_a_copy(nodes):
    """A single etcd is swapped and grown. Then it stops, and gets its first directory back."""
    (a,) = start_etcds([nodes.node("a")])
    put(a, "first", "old")
    snapshot = save_snapshot(a, "before.db")
    a.stop()
    copy = copy_of(a)
    b = grow([serving(launch(a))], nodes.node("b"), launch)
    c = grow([a, b], nodes.node("c"), launch)
    wait_until(lambda: {m["role"] for m in requests.get(f"{b.url}/v1/members", timeout=PATIENCE).json()["members"]} == {"voter"}, "voters")
    put(c, "first", "newer")
    a.stop()
    put(b, "first", "newest")
    put_back(a, copy)
    return a, b, c, snapshot


def test_an_old_copy_of_the_only_voter_listens_for_its_grown_cluster_but_a_restore_does_not(nodes):
    a, b, c, snapshot = outgrow_a_copy(nodes)
    launch(a, "--holdfast-cluster-listen-first=5s").wait_log("has already been bootstrapped|imported etcd's data")
    assert "imported etcd's data" not in a.log() and a.wait_exit() == 1
    assert keys(launch(a, initial_cluster([a, b, c]), JOIN)) == {"first": "newest"}
    a.stop()
    restore_snapshot(snapshot, a, [a])
    for node in b, c:
        node.freeze()
    serving(launch(a, "--holdfast-cluster-listen-first=10m"))
    for node in b, c:
        node.thaw()
    a.wait_log("treats this node as a member")
    assert keys(a) == {"first": "old"}


@pytest.mark.parametrize("has_same_id", [True, False])
def test_an_old_copy_of_the_only_voter_is_stopped_by_a_late_call(nodes, has_same_id):
    a, b, c, snapshot = outgrow_a_copy(nodes)
    for node in b, c:
        node.kill_all()
    if not has_same_id:
        restore_snapshot(snapshot, a, [a], "--initial-cluster-token=new")
        serving(launch_etcd(a)).stop()
    serving(launch(a))
    for node in b, c:
        launch(node)
    serving(b)
    if has_same_id:
        a.wait_log("has stopped serving.*on etcd's files")
        a.stop()
        launch(a, "--holdfast-new-cluster")
    a.wait_log("treats this node as a member")
    assert keys(a) == {"first": "old"}


@pytest.mark.parametrize("saver", ["etcd", "Holdfast"])
def test_a_restore_that_is_copied_over_a_migrated_directory_is_a_problem(nodes, saver):
    (a,) = start_etcds([nodes.node("a")])
    put(a, "k", "good")
    snapshots = {"etcd": save_snapshot(a, "before.db")}
    swap_in_order(a)
    snapshots["Holdfast"] = save_snapshot(a, "after.db")
    put(a, "k", "bad")
    a.stop()
    migrated = copy_of(a)
    restore_snapshot(snapshots[saver], a, [a])
    shutil.copytree(a.data, migrated, dirs_exist_ok=True)
    put_back(a, migrated)
    launch(a).wait_log("etcd's files in")
    assert "was not applied" in a.log() and "etcd_contradicted" in str(leftovers(a))
    a.stop()
    restore_snapshot(snapshots[saver], a, [a])
    launch(a).wait_log("match the import")
    a.stop()
    os.utime(f"{a.data}/member/snap/db")
    launch(a).wait_log("match the import")
    assert keys(a) == {"k": "good"}


# --- a member without a vote ---


def test_a_late_member_says_what_it_waits_for_and_how_the_survivor_goes_on(nodes):
    a, b, c = three_etcds(nodes)
    swap_in_order(a, b)
    put(a, "second")
    b.kill_all()
    c.stop()
    launch(c).wait_log("is waiting for a leader to add it.*a at .* has taken over, but has no leader.*--force-new-cluster")
    a.wait_log("no leader.*cannot vote until a leader has added it.*--force-new-cluster")
    for node in a, c:
        node.stop()
    User(serving(launch(a, "--force-new-cluster"))).must("cluster/member/add", peerURLs=[peer_url(c)])
    assert keys(launch(c, JOIN)).keys() == {"first", "second"}


def test_so_does_a_late_founder(nodes):
    a, b, c = members = [nodes.node(name) for name in "abc"]
    for node in a, b:
        launch(node, initial_cluster(members))
    put(serving(a), "first")
    b.kill_all()
    launch(c, initial_cluster(members)).wait_log("cannot vote until a leader has added it")
    launch(b)
    assert keys(c).keys() == {"first"}
