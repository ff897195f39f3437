"""The first node of a cluster loses its disk, and starts with its original command line."""

import base64
import shutil
import subprocess

import pytest
import requests

from api_client import Api
from etcd_members import call, peer_url
from launched import initial_cluster, launch
from members_test import add, get, put
from nodes import BUILD, PATIENCE, wait_until
from under_load import is_ready, status, wait_ready
from watcher import Stream

WAYS = "bare", "list of one", "etcd"
STOPPED = "this node has stopped serving"
KEY = base64.b64encode(b"k").decode()
# A node warns so when it has been called for five seconds.
WARNED = "takes this one for a member of its cluster"


def start_first(node, way, *flags):
    if way == "etcd":
        launch(node, initial_cluster([node]), *flags).wait_log("all workers are at work")
        return node
    if way == "list of one":
        node.options["members"] = f"{node.id}={node.peer}"
    return node.start()


def start_unready(node):
    """Under the program etcd, a node that does not serve never says that it is at work."""
    node.launch()
    wait_until(lambda: status(node), "its status")
    return node


def grown(nodes, way, prepare=lambda node: node):
    """Three voters, of which the first has founded the cluster alone."""
    cluster = [prepare(nodes.node(f"n{i}")) for i in (1, 2, 3)]
    assert put(start_first(cluster[0], way), "k", "old").ok
    for count, node in enumerate(cluster[1:], 2):
        if way == "etcd":
            wait_until(lambda node=node: "member" in call(cluster[0], "cluster/member/add", peerURLs=[peer_url(node)]), "a place")
            launch(node, initial_cluster(cluster[:count]), "--initial-cluster-state=existing").wait_log("all workers are at work")
        else:
            assert add(cluster[0], node.start()).ok
    return wait_ready(cluster)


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
    assert ("--force-new-cluster" if way == "etcd" else "--new-cluster") in status(node)["problem"]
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
    assert get(start_first(first, way, "--force-new-cluster"), "k").content == b"new"
    first.stop()
    del first.options["cluster-new-cluster"]
    start_first(first, way).wait_log(WARNED)
    assert_serves(first)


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
    wait_until(lambda: [m["role"] for m in status(second)["members"]] == ["voter"] * 3, "three voters")
    third.kill_all()
    first.kill_all()
    with open(first.data + "/state/state.db", "r+b") as f:
        f.write(b"\x55" * 8192)
    first.launch().wait_log("is trusted again")
    assert_serves(first)
