"""Under one cluster ID, etcd's clients never see the term fall. Patroni would reject the nodes as stale."""

import shutil

import pytest

from etcd_data import serving, start_etcds
from etcd_members import call, initial_options, peer_url
from etcd_users import User
from launched import initial_cluster, launch, launch_cluster
from migrations import JOIN, keys, put, restore_snapshot, save_snapshot
from nodes import wait_until
from offline import offline


def header(node):
    put(node, "probe")
    return {name: int(number) for name, number in User(node).read("kv/range", key="AA==")["header"].items()}


def raise_term(a, b):
    """Returns the last header that a client has seen."""

    def has_risen():
        for giver, taker in (a, b), (b, a):
            call(giver, "maintenance/transfer-leadership", targetID=header(taker)["member_id"])
        return (seen := header(a))["raft_term"] >= first + 6 and seen

    first = header(a)["raft_term"]
    return wait_until(has_risen, "six elections")


def leave_behind(members):
    """Stops all. The last one has missed some terms."""
    header(members[-1])
    members[-1].kill_all()
    seen = raise_term(*members[:2])
    for node in members[:2]:
        node.kill_all()
    return seen


def assert_risen(node, seen):
    now = header(serving(node))
    assert now["cluster_id"] == seen["cluster_id"]
    assert seen["raft_term"] < now["raft_term"] < 2**53
    return now


def test_a_forced_survivor_that_was_behind_and_then_an_older_copy_of_it(nodes):
    members = launch_cluster(nodes, 3)
    seen, survivor, new = leave_behind(members), members[-1], nodes.node("new")
    shutil.copytree(survivor.data, f"{survivor.data}.copy", ignore=shutil.ignore_patterns("run"))
    assert_risen(launch(survivor, "--force-new-cluster"), seen)

    User(survivor).must("cluster/member/add", peerURLs=[peer_url(new)])
    assert_risen(launch(new, initial_cluster([survivor, new]), JOIN), seen)
    seen = raise_term(survivor, new)

    for node in survivor, new:
        node.kill_all()
    shutil.rmtree(survivor.data)
    shutil.move(f"{survivor.data}.copy", survivor.data)
    assert_risen(launch(survivor, "--force-new-cluster"), seen)


def test_a_survivor_that_is_recovered_alone(nodes):
    members = [nodes.node(name) for name in "abc"]
    for node in members:
        node.options |= initial_options(node, members)
        node.launch()
    seen, survivor = leave_behind(members), members[-1]
    status, said = offline(survivor, "--recover-alone", "--yes")
    assert status == 0, said
    assert_risen(survivor.launch(), seen)


def test_a_forced_member_of_etcd_that_was_behind(nodes):
    members = start_etcds([nodes.node(name) for name in "abc"])
    seen = leave_behind(members)
    assert_risen(launch(members[-1], "--force-new-cluster"), seen)


@pytest.mark.parametrize("saver", ["etcd", "holdfast"])
def test_a_restore_by_etcdutl_with_the_same_flags(nodes, saver):
    members = start_etcds([nodes.node(name) for name in "abc"]) if saver == "etcd" else launch_cluster(nodes, 3)
    put(members[0], "saved")
    snapshot = save_snapshot(members[0], "old.db")
    seen = leave_behind(members)
    for node in members:
        restore_snapshot(snapshot, node, members)
        launch(node)
    for node in members:
        assert_risen(node, seen)
        assert "saved" in keys(node)
