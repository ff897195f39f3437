"""A node warns of another cluster at an address in its own options. It is a problem if both were restored from one cluster."""

import shutil

import pytest

from ctl import Ctl
from etcd_members import peer_url
from etcd_users import User
from launched import initial_cluster, launch, launch_cluster
from nodes import wait_until
from offline import offline
from under_load import status, wait_ready


def restore_on(nodes, count, mode):
    """Of a cluster of two, so many nodes are restored and started. Returns a Ctl for the first."""
    members = launch_cluster(nodes, 2) if mode == "etcd" else nodes.cluster(2)
    ctl = Ctl(nodes, members[0])
    ctl("put k v")
    ctl("backup saved")
    for node in members:
        node.stop()
        shutil.rmtree(node.data)
    for node in members[:count]:
        if mode == "join":
            del node.options["members"]
            node.options["join"] = ",".join(n.http for n in members)
        code, said = offline(node, f"--{'holdfast-' * (mode == 'etcd')}restore={nodes.directory}/saved")
        assert code == 0, said
        assert ("restore on this member only" in said) == (mode == "etcd")
    wait_ready([node.launch() for node in members[:count]])
    return ctl


def restore_on_all(nodes):
    return restore_on(nodes, 2, "members")


@pytest.mark.parametrize("mode", ["etcd", "members", "join"])
def test_a_restore_on_every_member_is_a_problem(nodes, mode):
    ctl = restore_on(nodes, 2, mode)
    for node in nodes.all:
        node.wait_log("Both were restored from the same cluster")
    assert [f["code"] for f in ctl.json("doctor", status=9)["findings"] if "another cluster" in f["text"]] == ["wrong_cluster"]


def test_the_problem_ends_when_the_other_node_has_joined(nodes):
    ctl = restore_on(nodes, 2, "etcd")
    a, b = nodes.all
    a.wait_log("in --initial-cluster belongs to another cluster")
    b.stop()
    shutil.rmtree(b.data)
    User(a).must("cluster/member/add", peerURLs=[peer_url(b)])
    wait_ready([launch(b, initial_cluster([a, b]), "--initial-cluster-state=existing")])
    wait_until(lambda: not status(a)["warnings"], "the end of the warning")
    assert "split_brain" not in status(a) and ctl(f"get k -e {b.http}").out.strip() == "v"


def test_a_stranger_at_an_old_address_is_a_warning_and_is_left_alone(nodes):
    ctl = restore_on(nodes, 1, "etcd")
    a, b = nodes.all
    wait_ready([launch(b, initial_cluster([b]))])
    a.wait_log("belongs to another cluster")
    assert [f["severity"] for f in ctl.json("doctor")["findings"] if "another cluster" in f["text"]] == ["warning"]
    assert not status(b)["warnings"]
