"""Disks that are slow on all members make writes slow. They cost no leader, no election and no request."""
# tier: full

import base64
import concurrent.futures
import os
import time

import pytest
import requests

import launched
from hung_disk_test import SHIM
from nodes import wait_until
from under_load import leader_of, status, wait_ready

PATIENCE = 120  # seconds, for steps that take tens of slow syncs
PUTS = 24


def slow_down(nodes, ms):
    """Every sync of every node takes so much longer from now on."""
    with open(os.path.join(nodes.directory, "next"), "w", encoding="ascii") as f:
        f.write(f"slower {ms}")
    os.rename(f.name, os.path.join(nodes.directory, "sick"))


def launch(nodes, program, count):
    shim = {"LD_PRELOAD": SHIM, "SICK_DISK": os.path.join(nodes.directory, "sick")}
    made = [nodes.node(f"n{i + 1}") for i in range(count)]
    for n in made:
        if program == "etcd":
            launched.launch(n, launched.initial_cluster(made), **shim)
        else:
            n.options["members"] = ", ".join(f"{m.id}={m.peer}" for m in made)
            n.launch(**shim)
    return made


def start(nodes, program, count=3):
    made = launch(nodes, program, count)
    wait_ready(made)
    assert put(leader_of(made), program, "before") == 200
    return made


def put(node, program, key):
    """Returns 200, or the answer."""
    if program == "etcd":
        body = {"key": base64.b64encode(key.encode()).decode(), "value": "MQ=="}
        answer = requests.post(node.url + "/v3/kv/put", json=body, timeout=PATIENCE)
    else:
        answer = requests.put(f"{node.url}/v1/kv/{key}", data=b"1", timeout=PATIENCE)
    return 200 if answer.ok else (answer.status_code, answer.text)


def put_twice_a_second(members, program):
    """Through all members in turn, and without waiting for the answers."""
    with concurrent.futures.ThreadPoolExecutor(PUTS) as pool:
        futures = []
        for i in range(PUTS):
            futures.append(pool.submit(put, members[i % len(members)], program, f"key{i}"))
            time.sleep(0.5)
    return [f.result() for f in futures]


def terms(members):
    return {wait_until(lambda n=n: status(n), "a status")["term"] for n in members}


def wait_leader(members):
    return wait_until(lambda: next((n for n in members if (status(n) or {}).get("role") == "leader"), None), "a leader", PATIENCE)


@pytest.mark.parametrize(
    "program, ms", [("holdfastd", 400), ("holdfastd", 700), ("holdfastd", 1500), ("holdfastd", 3000), ("etcd", 700), ("etcd", 1500)]
)
def test_every_put_succeeds_in_one_term(nodes, program, ms):
    members = start(nodes, program)
    leader = leader_of(members)
    term = terms([leader])
    slow_down(nodes, ms)
    assert put_twice_a_second(members, program) == [200] * PUTS
    # A lone write meets the commit of the state that earlier ones have caused.
    for node in members:
        assert put(node, program, "lone") == 200
        assert requests.get(node.url + "/readyz", timeout=PATIENCE).status_code == 200
        time.sleep(0.5)
    assert terms(members) == term
    assert not [n.id for n in members if "the disk hangs" in n.log()]
    assert ms < 1500 or "the disk is slow" in leader.log()


@pytest.mark.parametrize("ms", [600, 1500])
def test_a_killed_leader_gets_a_successor(nodes, ms):
    members = start(nodes, "holdfastd")
    leader = leader_of(members)
    others = [n for n in members if n is not leader]
    slow_down(nodes, ms)
    assert put(leader, "holdfastd", "slow") == 200
    leader.kill_all()
    wait_leader(others)
    term = terms(others)
    assert [put(n, "holdfastd", "after") for n in others] == [200, 200]
    assert terms(others) == term


def test_leadership_is_handed_over_on_request(nodes):
    members = start(nodes, "holdfastd")
    leader = leader_of(members)
    target = next(n for n in members if n is not leader)
    slow_down(nodes, 1500)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        puts = pool.submit(put_twice_a_second, members, "holdfastd")
        leader.wait_log("the disk is slow")
        assert put(leader, "holdfastd", "slow") == 200
        answer = requests.post(leader.url + "/v1/leader", json={"id": target.id}, timeout=PATIENCE)
    assert answer.ok, answer.text
    assert puts.result() == [200] * PUTS
    assert wait_leader(members) is target


@pytest.mark.parametrize("count", [1, 3])
def test_nodes_start_on_slow_disks(nodes, count):
    slow_down(nodes, 1200)
    members = launch(nodes, "holdfastd", count)
    wait_leader(members)
    wait_ready(members)
    assert put(members[0], "holdfastd", "first") == 200  # it founds the cluster of a single node
    term = terms(members)
    assert [put(n, "holdfastd", "second") for n in members] == [200] * count
    assert terms(members) == term
