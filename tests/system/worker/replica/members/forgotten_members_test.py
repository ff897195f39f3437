"""A forgotten member of an old cluster stops no new or restored cluster."""

import os
import shutil
import subprocess
import time

import pytest
import requests

from credentials import new_secret, with_secrets
from etcd_data import launch_etcd, serving
from first_node_test import WARNED, assert_serves, cluster_beside_frozen_one, grown, start_first, thaw, wipe
from launched import initial_cluster
from members_test import add, put
from nodes import PATIENCE, read_text, wait_until
from offline import offline
from shipping import Target, ship
from under_load import leader_of, metric_of, wait_ready


def stop_before_its_next_dial(node):
    """After the thaw, the connection stands before the node has looked at its clock."""
    trace = f"{node.log_path}.trace"
    stop = "-e", "trace=socket", "-e", "inject=socket:signal=STOP"
    with subprocess.Popen(["strace", "-qq", "-o", trace, *stop, "-p", str(node.workers()["consensus"])]) as strace:
        try:
            wait_until(lambda: os.path.exists(trace) and "stopped by SIGSTOP" in read_text(trace), "its next dial")
        finally:
            strace.terminate()


@pytest.mark.parametrize("way, dials", [("list of one", False), ("etcd", False), ("etcd", True)])
def test_a_lone_survivor_stops_no_new_cluster(nodes, way, dials):
    """The survivor still believes that it leads when it wakes up."""
    first, *others = grown(nodes, way)
    first.stop()
    survivor = leader_of(others)
    if dials:
        stop_before_its_next_dial(survivor)
    survivor.freeze()
    next(node for node in others if node is not survivor).kill_all()
    shutil.rmtree(first.data)
    assert put(start_first(first, way), "k", "new").ok
    time.sleep(1)  # longer than a majority's confirmation lasts
    thaw(survivor)
    first.wait_log(WARNED)
    assert_serves(first)


def test_a_survivor_keeps_no_node_from_founding_with_another_token(nodes):
    first, second, third = grown(nodes, "etcd")
    second.kill_all()
    wipe(first)
    third.stop()
    third.start()
    assert_serves(wait_ready([start_first(first, "etcd", "--initial-cluster-token=another")])[0])


def test_a_leader_without_the_secret_stops_no_new_cluster(nodes):
    secret = new_secret()
    first, *others = grown(nodes, "bare", lambda node: with_secrets(node, secret))
    wipe(first)
    leader_of(others)
    assert put(with_secrets(first, new_secret()).start(), "k", "new").ok
    first.wait_log("closed during the handshake")
    assert_serves(first)


def test_a_single_voter_stops_no_cluster_at_the_address_of_its_learner(nodes):
    voter, learner = nodes.node("n1").start(), nodes.node("n2").start()
    assert put(voter, "k", "old").ok and add(voter, learner, wait=False, learner=True).ok
    voter.freeze()
    wipe(learner)
    assert put(learner.start(), "k", "new").ok
    thaw(voter)
    learner.wait_log(WARNED)
    assert_serves(learner)


def test_a_leader_that_is_asked_to_add_it_stops_no_cluster(nodes):
    """The newcomer even has the name of a member."""
    leader = leader_of(wait_ready(nodes.cluster(3)))
    newcomer = nodes.node("newcomer")
    newcomer.id = next(name for name in ("n1", "n2") if name != leader.id)
    assert put(newcomer.start(), "k", "new").ok
    assert "belongs to another cluster" in add(leader, newcomer, replace=True).text
    assert_serves(newcomer)


def restore(nodes, node):
    source = nodes.node("source").start()
    assert put(source, "k", "restored").ok
    with open(path := f"{nodes.directory}/backup", "wb") as file:
        file.write(requests.get(f"{source.url}/v1/backup", timeout=PATIENCE).content)
    wipe(node)
    assert offline(node, "--restore", path)[0] == 0
    node.start()


def recover(nodes, node):
    learner = nodes.node("n4").start()
    assert add(node, learner, wait=False, learner=True).ok
    learner.stop()
    node.stop()
    assert offline(node, "--recover-alone", "--yes")[0] == 0
    node.start()


def promote(nodes, node):
    target = Target(nodes)
    source = nodes.node("source", **target.options).start()
    revision = ship(source, "k")[0]
    source.stop()
    wipe(node)
    node.options["backup-follow"] = target.url
    node.start()
    wait_until(lambda: metric_of(node, "standby_revision") == revision, "the standby")
    assert offline(node, "--promote", "--force")[0] == 0


def migrate(_, node):
    wipe(node)
    serving(launch_etcd(node, initial_cluster([node]))).stop()
    start_first(node, "etcd")


def ask_for_new_cluster(_, node):
    wipe(node)
    node.options["cluster-new-cluster"] = "yes"
    assert put(node.start(), "k", "new").ok


def found_as_earlier_version(_, node):
    """Such a version leaves no note."""
    node.stop()
    os.unlink(f"{node.data}/identity-alone")
    node.start()


def grow(nodes, node):
    assert add(node, nodes.node("n4").start()).ok


@pytest.mark.parametrize("make", [restore, recover, promote, migrate, ask_for_new_cluster, found_as_earlier_version, grow])
def test_the_old_majority_stops_no_cluster_that_was_meant(nodes, make):
    first, others = cluster_beside_frozen_one(nodes, "bare")
    make(nodes, first)
    wait_ready([first])
    thaw(*others)
    leader_of(others)
    first.wait_log(WARNED)
    assert_serves(first)
