"""A state of an earlier version has no value files, and may have no record numbers. Its node rebuilds it while it serves."""
# needs: disk

import glob
import os
import re
import struct
import time

import requests

from metric_text import scrape
from nodes import PATIENCE, wait_until
from under_load import Load, check_history, is_ready, leader_of, status, wait_equal

KEYS = 40000
BATCH = 1000
REBUILT = r"the state is rebuilt records=(\d+) took=\d+ms"


def fill(node):
    for first in range(0, KEYS, BATCH):
        steps = [{"put": {"key": f"rest/{i:06}", "value": "x" * 200}} for i in range(first, first + BATCH)]
        requests.post(f"{node.url}/v1/batch", json=steps, timeout=PATIENCE).raise_for_status()


def has_record_numbers(node):
    """BTM_RECNUM in the flags of Berkeley DB's first page."""
    with open(os.path.join(node.data, "state", "state.db"), "rb") as f:
        return bool(struct.unpack_from("I", f.read(52), 48)[0] & 4)


def states(node):
    return glob.glob(os.path.join(node.data, "state.[0-9]*"))


def make_old(node, keep_numbers=False):
    assert node.stop() == 0
    assert has_record_numbers(node) and "rebuil" not in node.log()
    node.uncount(keep_numbers)
    assert has_record_numbers(node) == keep_numbers and not node.value_files()


def expect_rebuilt(node):
    assert int(node.wait_log(REBUILT).group(1)) > KEYS
    wait_until(lambda: len(states(node)) == 1, "the old state to be removed")
    assert has_record_numbers(node)
    assert sum(map(os.path.getsize, node.value_files())) > KEYS * 200
    with open(node.data + "/state/state.db", "rb") as f:
        pages = f.read()
    keys, values = pages.count(b"rest/"), pages.count(b"x" * 200)
    assert keys >= KEYS and values == 0
    assert not re.search(r"damaged|is corrupt|state: |image| snapshot", node.log())
    metrics = scrape(node)
    assert metrics.value("holdfast_rebuild_pending") == 0
    assert metrics.value("holdfast_rebuild_bytes_total") > KEYS * 200


def test_nodes_rebuild_one_by_one_under_load(nodes):
    cluster = nodes.cluster(3)
    fill(leader_of(cluster))
    wait_equal(cluster)
    common = ["--connections", "6", "--rate", "400", "--tokens", "--reads", "20"]
    loads = [Load(nodes, cluster, *common), Load(nodes, cluster, *common, "--keys", "200", "--deletes", "20")]
    for node, keep_numbers in zip(cluster, (False, True, True)):
        make_old(node, keep_numbers)
        node.start().wait_log("rebuilds the state, to " + ("move its values" if keep_numbers else "count keys"))
        expect_rebuilt(node)
        for load in loads:
            load.wait_writes(200)
    assert all(load.stop()["writes"]["unknown"] == 0 for load in loads)
    wait_equal(cluster)
    check_history(loads, cluster, least=200)


def launch_until(node, name):
    """Until the new state has a file of this name. It looks often, because the rebuild is short."""
    number = int(os.readlink(os.path.join(node.data, "state")).split(".")[1])
    deadline = time.monotonic() + PATIENCE
    node.launch()
    node.wait_log("state opened")
    while not os.path.exists(os.path.join(node.data, f"state.{number + 1}", name)):
        assert time.monotonic() < deadline, node.log()
        time.sleep(0.001)


def test_a_node_is_killed_and_stopped_while_it_rebuilds(nodes):
    node = nodes.node()
    node.start()
    fill(node)
    load = Load(nodes, [node], "--connections", "4", "--rate", "400", "--tokens")
    load.wait_writes(100)
    make_old(node)
    interrupted = 0
    first_values = f"values.{1:016x}"
    for name, kills in (("state.db", True), ("state.db", False), (first_values, True), ("log.0000000001", True), ("synced", True)):
        launch_until(node, name)
        if kills:
            node.kill_all()
        else:
            assert node.stop() == 0
        assert "damaged" not in node.log() and "is corrupt" not in node.log()
        if has_record_numbers(node):
            node.uncount()
        else:
            interrupted += kills
    assert interrupted > 0
    node.start()
    expect_rebuilt(node)
    load.wait_writes(200)
    load.stop()
    before = wait_equal([node])[0]["hash"]
    node.kill_all()
    node.start()
    wait_until(lambda: is_ready(node), "the node to be ready")
    assert status(node)["hash"] == before and "rebuil" not in node.log()
    check_history([load], [node], least=200)
