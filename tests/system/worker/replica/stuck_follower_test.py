"""A follower that hears its leader but makes no progress sends its waiting clients away."""

import os
from concurrent.futures import ThreadPoolExecutor

import requests
from api_client import Api
from nodes import BUILD, wait_until
from under_load import leader_of

SICK_DISK = os.path.join(BUILD, "tests/system/preload/sick_disk.so")
NAME = "bA=="


def test_a_follower_whose_disk_hangs_ends_its_watches_and_frees_the_lock(nodes, tmp_path):
    cluster = [nodes.node(f"n{i + 1}") for i in range(3)]
    for node in cluster:
        node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in cluster)
        node.launch(LD_PRELOAD=SICK_DISK, SICK_DISK=str(tmp_path / node.id))
    for node in cluster:
        node.wait_workers()
    leader = leader_of(cluster)
    sick = next(node for node in cluster if node is not leader)
    api = Api(leader)

    def lock(node, lease):
        return requests.post(node.url + "/v3/lock/lock", json={"name": NAME, "lease": lease}, timeout=40)

    for lease in (1, 2, 3):
        api("POST /v3/lease/grant", {"ID": lease, "TTL": 600})
    assert lock(leader, 1).ok
    with ThreadPoolExecutor() as pool:
        waiter = pool.submit(lock, sick, 2)
        wait_until(lambda: requests.get(sick.url + "/v1/kv/l/2", timeout=30).ok, "the waiter's key")
        watch = requests.get(sick.url + "/v1/watch?key=k&level=stale", stream=True, timeout=40)
        observer = requests.post(sick.url + "/v3/election/observe", json={"name": NAME}, stream=True, timeout=40)
        led = requests.post(sick.url + "/v3/watch", json={"create_request": {"key": "aw=="}}, headers={"Grpc-Metadata-Hasleader": "true"},
                            stream=True, timeout=40)
        (tmp_path / sick.id).write_text("hang")
        try:
            api("POST /v3/lease/revoke", {"ID": 1})
            assert "cut off" in waiter.result().text
            assert "no_leader" in watch.text
            assert "cut off" in observer.text and "cut off" in led.text
            assert lock(leader, 3).ok
        finally:
            (tmp_path / sick.id).unlink()
    api("POST /v3/lease/revoke", {"ID": 3})
    wait_until(lambda: lock(sick, 2).ok, "a lock through the recovered node")
