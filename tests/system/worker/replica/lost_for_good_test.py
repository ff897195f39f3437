"""One of three machines is lost for good. The two others go on, also with a damaged state, and when an operator changes the members."""

import base64
import glob

import pytest
import requests

from etcd_members import call
from launched import launch_cluster
from nodes import PATIENCE, free_port, wait_until
from under_load import leader_of, status, wait_equal, wait_ready

SMALL_LOG = ("--holdfast-log-segment=64KiB", "--holdfast-log-budget=256KiB")


@pytest.fixture(params=["holdfastd", "etcd"])
def cluster(nodes, request):
    """The leader comes first."""
    if request.param == "etcd":
        made = launch_cluster(nodes, 3, *SMALL_LOG)
    else:
        made = nodes.cluster(3, log_segment="64KiB", log_budget="256KiB")
    leader = leader_of(wait_ready(made))
    return [leader, *(n for n in made if n is not leader)]


def put(node, key, value):
    return "header" in call(node, "kv/put", key=base64.b64encode(key).decode(), value=base64.b64encode(value).decode())


def get(node, key):
    return [base64.b64decode(kv["value"]) for kv in call(node, "kv/range", key=base64.b64encode(key).decode()).get("kvs", [])]


def test_a_new_leader_takes_no_removal_that_needs_the_lost_voter(cluster):
    a, b, c = cluster
    c.kill_all()
    # The member is removed at once, as tools do that replace machines.
    wait_until(lambda: requests.post(a.url + "/v1/leader", json={"id": b.id}, timeout=PATIENCE).ok, "the transfer")
    refused = requests.delete(f"{b.url}/v1/members/{a.id}", timeout=PATIENCE)
    assert (refused.status_code, refused.json()["code"]) == (409, "no_quorum")
    wait_until(lambda: put(a, b"key", b"value"), "a write")
    assert requests.delete(f"{b.url}/v1/members/{c.id}", timeout=PATIENCE).ok


@pytest.mark.parametrize("cluster", ["etcd"], indirect=True)
def test_a_new_leader_adds_no_voter_beside_the_lost_one(cluster):
    a, b, c = cluster
    c.kill_all()
    wait_until(lambda: requests.post(a.url + "/v1/leader", json={"id": b.id}, timeout=PATIENCE).ok, "the transfer")
    assert "unhealthy cluster" in call(b, "cluster/member/add", peerURLs=[f"http://127.0.0.1:{free_port()}"])["message"]
    wait_until(lambda: put(a, b"key", b"value"), "a write")


def test_a_node_with_a_damaged_state_passes_its_log_on(cluster):
    a, b, c = cluster
    # The logs no longer say who the members are.
    while any(status(n)["first"] < 10 for n in cluster):
        assert put(a, b"filler", b"x" * 8000)
    wait_equal(cluster)
    c.kill_all()
    assert put(a, b"key", b"only a and b have it")
    a.kill_all(), b.kill_all()
    with open(glob.glob(b.data + "/**/state/state.db", recursive=True)[0], "r+b") as f:
        f.write(b"\x55" * 8192)
    b.launch(), c.launch()
    wait_until(lambda: get(c, b"key") == [b"only a and b have it"], "the acknowledged write")
    b.wait_log("is trusted again")
    assert "the state was set aside" in b.log() and "became leader" in b.log()
    wait_until(lambda: put(b, b"key", b"later"), "a write")
    wait_equal([b, c])
