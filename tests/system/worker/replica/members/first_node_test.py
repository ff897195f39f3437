"""The first node of a cluster loses its disk, and starts with its original command line."""

import base64
import shutil
import subprocess
import time

import pytest
import requests

from api_client import Api
from ctl import Ctl
from etcd_members import call, peer_url
from launched import initial_cluster, launch, launch_cluster
from members_test import add, get, put
from nodes import BUILD, PATIENCE, free_port, wait_until
from under_load import is_ready, leader_of, status, wait_ready
from watcher import Stream

WAYS = "bare", "list of one", "etcd"
STOPPED = "this node has stopped serving"
KEY = base64.b64encode(b"k").decode()
# A node warns so when it has been called for five seconds.
WARNED = "treats this node as a member of its cluster"


def start_first(node, way, *flags):
    if way == "etcd":
        launch(node, initial_cluster([node]), *flags).wait_log("all workers have started")
        return node
    if way == "list of one":
        node.options["members"] = f"{node.id}={node.peer}"
    return node.start()


def start_unready(node):
    """Under the program etcd, a node that does not serve never says that it is at work."""
    node.launch()
    wait_until(lambda: status(node), "its status")
    return node


def grown(nodes, way, prepare=lambda node: node, while_alone=lambda node: None):
    """Three voters, of which the first has founded the cluster alone."""
    cluster = [prepare(nodes.node(f"n{i}")) for i in (1, 2, 3)]
    assert put(start_first(cluster[0], way), "k", "old").ok
    while_alone(cluster[0])
    for count, node in enumerate(cluster[1:], 2):
        if way == "etcd":
            wait_until(lambda node=node: "member" in call(cluster[0], "cluster/member/add", peerURLs=[peer_url(node)]), "a place")
            launch(node, initial_cluster(cluster[:count]), "--initial-cluster-state=existing").wait_log("all workers have started")
        else:
            assert add(cluster[0], node.start()).ok
    return wait_ready(cluster)


def wait_voters(cluster):
    wait_until(lambda: all([m["role"] for m in status(n)["members"]] == ["voter"] * 3 for n in cluster), "three voters")


def wipe(node):
    node.kill_all()
    shutil.rmtree(node.data)


def cluster_beside_frozen_one(nodes, way):
    """The first node has founded a second cluster, because the others could not call."""
    first, *others = grown(nodes, way)
    for node in others:
        node.freeze()
    wipe(first)
    assert put(start_first(first, way), "k", "new").ok
    return first, others


def thaw(*nodes):
    for node in nodes:
        node.thaw()


def assert_serves(node):
    assert put(node, "k", "served").ok and is_ready(node) and STOPPED not in node.log()


def assert_stopped(node, way):
    for answer in put(node, "k", "x"), get(node, "k"), get(node, "k", "stale"), requests.get(f"{node.url}/v1/backup", timeout=PATIENCE):
        assert answer.status_code == 503 and STOPPED in answer.text
    for path in "health", "readyz", "leader":
        assert requests.get(f"{node.url}/{path}", timeout=PATIENCE).status_code == 503
    assert ("--holdfast-new-cluster" if way == "etcd" else "--new-cluster") in status(node)["problem"]
    if way == "etcd":
        assert "header" not in call(node, "kv/range", key=KEY) and "header" not in call(node, "lease/grant", TTL=60)


@pytest.mark.parametrize("way", WAYS)
def test_it_serves_nothing_from_emptiness_beside_its_cluster(nodes, way):
    first, second, _ = grown(nodes, way)
    cluster = status(second)["cluster"]
    wipe(first)
    start_first(first, way)
    read, written = get(first, "k"), put(first, "other", "v")
    assert read.status_code == 503 or read.content == b"old"
    assert not written.ok or get(second, "other").ok
    if way == "etcd":
        wait_ready([first])
        assert status(first)["cluster"] == cluster
    else:
        assert (read.status_code, written.status_code) == (503, 503) and cluster in read.json()["error"] and not is_ready(first)
        assert add(second, first).ok
    assert get(first, "k").content == b"old"


@pytest.mark.parametrize("way", WAYS)
def test_a_late_call_stops_it_until_an_operator_confirms_the_new_cluster(nodes, way):
    first, others = cluster_beside_frozen_one(nodes, way)
    lease = Api(first).grant("10m")
    with Stream(first.http, prefix="") as watch:
        thaw(*others)
        first.wait_log(STOPPED)
        wait_until(lambda: watch.next().get("code") == "foreign", "the end of the watch")
    assert_stopped(first, way)
    assert STOPPED in Api(first)(f"POST /v1/leases/{lease}/renew", None, 503)["error"]
    assert get(others[0], "k").content == b"old"

    for node in others:
        node.freeze()
    first.stop()
    assert_stopped(start_unready(first), way)

    thaw(*others)
    first.stop()
    first.options["cluster-new-cluster"] = "yes"
    assert get(start_first(first, way, "--holdfast-new-cluster"), "k").content == b"new"
    first.stop()
    del first.options["cluster-new-cluster"]
    start_first(first, way).wait_log(WARNED)
    assert_serves(first)


@pytest.mark.parametrize("lost, flags", [(1, []), (0, ["--force-new-cluster"])])
@pytest.mark.parametrize("has_quorum", [True, False])
def test_a_member_that_lists_only_itself_returns(nodes, lost, flags, has_quorum):
    """kubeadm upgrade gives each member such a list, and operators forget the flag in a unit."""
    cluster = grown(nodes, "etcd")
    node, third = cluster[lost], cluster[2]
    wait_voters(cluster)
    if not has_quorum:
        third.kill_all()
    wipe(node)
    if not has_quorum:
        wait_until(lambda: status(cluster[1 - lost])["leader"] is None, "the loss of the leader")
    launch(node, initial_cluster([node]), *flags)
    if not has_quorum:
        wait_until(lambda: status(node), "its status")
        assert not put(node, "other", "v").ok
        third.launch()
    assert get(wait_ready([node])[0], "k").content == b"old"


def test_two_wiped_founders_wait_for_a_stopped_survivor_until_it_is_wiped_too(nodes):
    *wiped, survivor = cluster = wait_ready(launch_cluster(nodes, 3))
    for node in wiped:
        wipe(node)
    wait_until(lambda: status(survivor)["leader"] is None, "the loss of the leader")
    for node in wiped:
        node.launch()
    for node in wiped:
        node.wait_log("belongs to a cluster, which needs a leader")
    survivor.stop()
    time.sleep(4)  # a majority founds a cluster after 1.5 seconds
    assert [status(node)["cluster"] for node in wiped] == [None, None]
    assert "because n3 may still have" in get(wiped[0], "k").text
    shutil.rmtree(survivor.data)
    survivor.launch()
    wait_ready(cluster)


def test_a_founder_that_has_missed_the_survivor_gets_no_quorum_until_that_is_wiped_too(nodes):
    first, *others = founders = wait_ready(nodes.cluster(3))
    survivor = nodes.node("n4", join=first.http).start()
    wait_until(lambda: [m["role"] for m in status(survivor).get("members", [])] == ["voter"] * 4, "four voters")
    survivor.stop()
    for node in founders:
        wipe(node)
    for node in survivor, *others:
        node.launch()
    for node in others:
        node.wait_log("warning: .*because n4 may still have")
    survivor.stop()
    first.launch().wait_log("warning: no leader")
    assert [status(node)["cluster"] for node in others] == [None, None]
    shutil.rmtree(survivor.data)
    survivor.launch()
    wait_ready(founders)


def test_a_forgotten_force_new_cluster_confirms_no_second_cluster(nodes):
    first, others = cluster_beside_frozen_one(nodes, "etcd")
    first.stop()
    start_first(first, "etcd", "--force-new-cluster")
    thaw(*others)
    first.wait_log(STOPPED)
    first.stop()
    assert_stopped(start_unready(first), "etcd")


@pytest.mark.parametrize("listed", [3, 2])
def test_with_bootstrap_it_joins_nodes_that_start_after_it(nodes, listed):
    first, *others = cluster = wait_ready(nodes.cluster(3))
    assert put(first, "k", "old").ok
    for node in others:
        node.stop()
    wipe(first)
    first.options |= {"members": ",".join(f"{n.id}={n.peer}" for n in cluster[:listed]), "cluster-bootstrap": "yes",
                      "join": ",".join(n.http for n in others)}
    first.launch().wait_log("this node may form a new one")
    for node in others:
        node.start()
    assert get(wait_ready([first])[0], "k").content == b"old"


def rolled_back(nodes, way):
    """The first node is down, and has the disk that it had as the only voter."""
    def copy(node):
        node.freeze()
        shutil.copytree(node.data, node.data + ".copy", symlinks=True, ignore=shutil.ignore_patterns("run", "lock"))
        node.thaw()

    first, *others = cluster = grown(nodes, way, while_alone=copy)
    wait_voters(cluster)
    wipe(first)
    shutil.move(first.data + ".copy", first.data)
    assert put(leader_of(others), "k", "new").ok
    return first, others


@pytest.mark.parametrize("way", ["bare", "etcd"])
def test_it_gives_up_a_disk_from_before_the_cluster_grew(nodes, way):
    first, others = rolled_back(nodes, way)
    assert first.launch().wait_exit() == (1 if way == "etcd" else 74)
    first.launch().wait_log("corruption was found.*rolled back to an earlier copy")
    if way == "bare":
        assert first.wait_exit() == 74
        wipe(first)
        first.options["join"] = ",".join(n.http for n in others)
        first.launch()
    assert get(wait_ready([first])[0], "k").content == b"new"


def test_doctor_names_two_leaders_of_one_term(nodes):
    first, others = rolled_back(nodes, "bare")
    first.peer = f"127.0.0.1:{free_port()}"
    while status(leader_of([first.start()]))["term"] < status(leader_of(others))["term"]:
        first.stop()
    said = Ctl(nodes, *others)("doctor", 9).out
    assert "are both leader in the same term" in said and "disk is hung" not in said


def test_doctor_leads_to_the_runbook_by_which_its_writes_can_be_read(nodes):
    first, others = cluster_beside_frozen_one(nodes, "bare")
    thaw(*others)
    first.wait_log(STOPPED)
    for asked in first, others[0]:
        said = subprocess.run([BUILD + "/holdfastctl", "-e", asked.http, "doctor"], capture_output=True, text=True, check=False).stdout
        assert '"A node has stopped serving"' in " ".join(said.split()), said
    first.stop()
    aside = nodes.node(first.id, cluster_new_cluster="yes")
    aside.data = shutil.move(first.data, first.data + ".aside")
    aside.log_path = aside.data + ".log"
    assert get(aside.start(), "k").content == b"new"


def test_it_repairs_its_state_although_its_options_name_nobody(nodes):
    first, second, third = grown(nodes, "bare")
    wait_voters([second])
    third.kill_all()
    first.kill_all()
    with open(first.data + "/state/state.db", "r+b") as f:
        f.write(b"\x55" * 8192)
    first.launch().wait_log("is trusted again")
    assert_serves(first)
