"""What a list of ten folders costs, when they hold a thousand keys and when they hold many."""

import http.client
import json
import statistics
import time

import requests

from machine import BATCH, VALUE_BYTES, Cluster, fill, show_machine  # first: it sets the path

from nodes import PATIENCE
from past import body_of, page_at
from under_load import leader_of, wait_equal

FOLDERS = [f"app/{i}/" for i in range(10)]
FEW = 1000
ROUNDS = 20
LISTS = 200  # of each round


def time_lists(node, query):
    """Microseconds of each, over one connection."""
    connection = http.client.HTTPConnection(node.http, timeout=60)
    took = []
    for _ in range(LISTS):
        begun = time.perf_counter_ns()
        connection.request("GET", f"/v1/kv?prefix=app/&separator=/&{query}")
        body = connection.getresponse().read()
        took.append((time.perf_counter_ns() - begun) / 1000)
        assert sorted(json.loads(body)["folders"]) == FOLDERS
    connection.close()
    return took


def settle(cluster, keys):
    """Returns the leader, and a past revision at which it had all keys."""
    leader = leader_of(cluster.all)
    listed = page_at(leader, "app/", None, separator="/", count=1)
    assert listed["count"] == keys
    requests.put(leader.url + "/v1/kv/later", timeout=PATIENCE).raise_for_status()
    wait_equal(cluster.all)
    return leader, listed["revision"]


def fill_folders(node, keys):
    """Returns how many keys it has put: about as many."""
    each = keys // len(FOLDERS)
    for folder in FOLDERS:
        if each >= BATCH:
            fill(node, 0, each // BATCH * BATCH, prefix=folder)
        else:
            puts = [{"put": {"key": f"{folder}{i:08}", "value": "v" * VALUE_BYTES}} for i in range(each)]
            body_of(requests.post(node.url + "/v1/batch", json=puts, timeout=PATIENCE))
    return len(FOLDERS) * (each // BATCH * BATCH or each)


def bench_folders(keys):
    with Cluster() as small, Cluster() as large:
        show_machine(small.nodes.directory)
        fill_folders(leader_of(small.all), FEW)
        keys = fill_folders(leader_of(large.all), keys)
        sides = [settle(small, FEW), settle(large, keys)]
        print(f"\n{'a list of 10 folders, median us':34}{FEW:>9} keys{keys:>9} keys   ratio")
        for name, query in (("present", ""), ("in reverse", "reverse=1"), ("at a past revision", "revision={}")):
            took = [[], []]
            # In turn, so that both meet the same noise.
            for _ in range(ROUNDS):
                for times, (leader, revision) in zip(took, sides):
                    times += time_lists(leader, query.format(revision))
            few, many = map(statistics.median, took)
            print(f"{name:34}{few:14.0f}{many:14.0f}{many / few:8.2f}", flush=True)
