"""Leases are renewed while the state lane of every node is held up."""

import contextlib
import json
import os
import pathlib
import time

import requests
from api_client import Api
from consul_listener_test import ask
from consul_nodes import with_consul
from ctl import Ctl, next_line
from nodes import BUILD, wait_until
from under_load import leader_of

SICK_DISK = os.path.join(BUILD, "tests/system/preload/sick_disk.so")


def start_cluster(nodes, illness):
    """Only the syncs of the state are affected by the illness."""
    cluster = [with_consul(nodes.node(f"n{i + 1}", state_write_behind="0s")) for i in range(3)]
    for node in cluster:
        node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in cluster)
        node.launch(LD_PRELOAD=SICK_DISK, SICK_DISK=str(illness), SICK_PATH=os.path.join(node.data, "state"))
    for node in cluster:
        node.wait_workers()
    return cluster


def is_lane_held(node):
    try:
        requests.get(node.url + "/v1/kv/large?level=stale", timeout=0.5)
    except requests.Timeout:
        return True
    return False


def test_a_lock_keeps_its_job_while_the_state_lanes_are_held(nodes, tmp_path):
    illness = pathlib.Path(tmp_path, "illness")
    cluster = start_cluster(nodes, illness)
    leader = leader_of(cluster)
    follower = next(node for node in cluster if node is not leader)
    api, ctl = Api(follower), Ctl(nodes, follower)
    jobs = [Ctl(nodes, node).start(f"lock {node.id} --ttl 2s -- sh -c 'echo held; cat'") for node in (leader, follower)]
    assert [next_line(job) for job in jobs] == ["held", "held"]
    lease = api.grant("1m")
    session = json.loads(ask(follower.consul, "PUT session/create", '{"TTL": "60s"}')[1])["ID"]

    # With write_behind = 0s, the commit of this value syncs its file on the state lane.
    illness.write_text("hang")
    try:
        with contextlib.suppress(requests.Timeout):
            requests.put(follower.url + "/v1/kv/large", "v" * 10_000, timeout=2)
        wait_until(lambda: is_lane_held(leader) and is_lane_held(follower), "lanes that are held")
        time.sleep(3)
        assert api(f"POST /v1/leases/{lease}/renew")["left"] == "60000ms"
        assert api("POST /v3/lease/keepalive", {"ID": lease})["result"]["TTL"] == "60"
        assert json.loads(ask(follower.consul, f"PUT session/renew/{session}")[1])[0]["ID"] == session
        assert is_lane_held(leader) and [job.poll() for job in jobs] == [None, None]
    finally:
        illness.unlink()
    for job in jobs:
        ctl.finish(job)
