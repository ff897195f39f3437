"""A value file that is damaged, short or missing: nothing wrong is served, a cluster repairs itself, a single node ends
only if a key has lost its value.
"""
# needs: disk

import contextlib
import os
import pathlib
import re

import pytest
import requests

from nodes import PATIENCE, wait_until
from overwrites import SMALL_FILES, Overwrites
from repair_test import DAMAGED, flip, is_back, remove_what_is_aside, truncate
from under_load import leader_of, wait_equal


def swap_halves(path):
    """Every value is still sound, but lies in the place of another."""
    content = pathlib.Path(path).read_bytes()
    middle = content.index(b"v/0", len(content) // 2) - content.index(b"v/0")
    with open(path, "r+b") as f:
        f.write(content[middle:] + content[:middle])


HARMS = [flip, truncate, os.unlink]


def filled(node):
    """Each value in the files is live, and all have one size."""
    return Overwrites(node, sizes=[1000])


def read_until_it_is_found(node, writer):
    for k in writer.at(writer.last):
        with contextlib.suppress(requests.RequestException):
            answer = requests.get(f"{node.url}/v1/kv/{k.key}?level=stale&timeout=1s", timeout=PATIENCE)
            assert answer.status_code >= 500 or answer.text == k.value
        if "the state is damaged" in node.log():
            return


def expect_named(node, path):
    node.wait_log(rf"the state is damaged file=state\.\d+/{re.escape(os.path.basename(path))} offset=\d+")


@pytest.mark.parametrize("harm", HARMS)
def test_a_single_node_finds_it_unasked_after_a_start_and_goes_on_when_it_is_mended(nodes, harm):
    node = nodes.node(**SMALL_FILES).start()
    writer = filled(node)
    assert node.stop() == 0
    whole = {path: pathlib.Path(path).read_bytes() for path in node.value_files()}
    bad = list(whole)[1]
    harm(bad)
    assert node.launch().wait_exit() == DAMAGED
    expect_named(node, bad)
    pathlib.Path(bad).write_bytes(whole[bad])
    assert whole == {path: pathlib.Path(path).read_bytes() for path in node.value_files()}
    writer.expect(node.start(), writer.last)


@pytest.mark.parametrize("harm", [flip, truncate, swap_halves])
def test_a_read_finds_it_and_gets_nothing_wrong(nodes, harm):
    node = nodes.node(state_scrub="0s", **SMALL_FILES).start()
    writer = filled(node)
    assert node.stop() == 0  # so all values are written
    bad = node.start().value_files()[1]
    harm(bad)
    read_until_it_is_found(node, writer)
    assert node.wait_exit() == DAMAGED
    expect_named(node, bad)


@pytest.mark.parametrize("harm, which", [*((harm, 1) for harm in HARMS), (os.unlink, -1)])
def test_the_scrub_of_a_running_node_finds_it(nodes, harm, which):
    node = nodes.node(state_scrub="100ms", **SMALL_FILES).start()
    writer = filled(node)
    writer.expect(node, writer.last)  # so the node has every file open
    bad = node.value_files()[which]
    harm(bad)
    assert node.wait_exit() == DAMAGED
    expect_named(node, bad)
    assert "the state failed" in node.log()


def test_a_single_node_outlives_damage_in_a_file_that_only_the_past_uses(nodes):
    node = nodes.node(**SMALL_FILES).start()
    writer = filled(node)
    for k in writer.at(writer.last):
        assert requests.put(f"{node.url}/v1/kv/{k.key}", data="small", timeout=PATIENCE).ok
    bad = node.value_files()[1]
    truncate(bad)
    past = requests.get(f"{node.url}/v1/kv?revision={writer.last}", timeout=PATIENCE)
    assert (past.status_code, past.json()["code"]) == (410, "compacted")
    expect_named(node, bad)
    node.wait_log("only past revisions used the damaged file")
    wait_until(lambda: not os.path.exists(bad), "the damaged file to go")
    assert {k["value"] for k in requests.get(f"{node.url}/v1/kv", timeout=PATIENCE).json()["keys"]} == {"small"}
    assert node.stop() == 0 and "failed" not in node.log()


def test_a_single_node_outlives_damaged_garbage_among_live_values(nodes):
    node = nodes.node(**SMALL_FILES).start()
    for key, value in [("a", "live"), ("b", "dead"), ("c", "live"), ("b", "next")]:
        revision = requests.put(f"{node.url}/v1/kv/{key}", data=value * 100, timeout=PATIENCE).json()["revision"]
    assert requests.post(f"{node.url}/v1/compact", json={"revision": revision}, timeout=PATIENCE).ok
    assert node.stop() == 0
    bad = pathlib.Path(node.value_files()[0])
    bad.write_bytes(bad.read_bytes().replace(b"dead", b"deaf", 1))
    node.start().wait_log("no key has lost its value")
    node.wait_log("scrub finished: no corruption found")
    expect_named(node, bad)
    keys = requests.get(f"{node.url}/v1/kv", timeout=PATIENCE).json()["keys"]
    assert [k["value"] for k in keys] == ["live" * 100, "next" * 100, "live" * 100]
    assert node.stop() == 0


def test_a_start_without_a_retired_file_only_loses_the_past(nodes):
    node = nodes.node(**SMALL_FILES).start()
    writer = filled(node)
    for k in writer.at(writer.last):
        assert requests.put(f"{node.url}/v1/kv/{k.key}", data="small", timeout=PATIENCE).ok
    assert node.stop() == 0
    os.unlink(node.value_files()[1])
    node.start().wait_log("scrub finished: no corruption found")
    past = requests.get(f"{node.url}/v1/kv?revision={writer.last}", timeout=PATIENCE)
    assert (past.status_code, past.json()["code"]) == (410, "compacted")
    assert {k["value"] for k in requests.get(f"{node.url}/v1/kv", timeout=PATIENCE).json()["keys"]} == {"small"}
    assert node.stop() == 0 and "only past revisions" not in node.log()


def test_a_cluster_repairs_a_stopped_follower_and_a_running_leader(nodes):
    cluster = nodes.cluster(3, **SMALL_FILES)
    writer = filled(cluster[0])
    for harm, running in [*((harm, False) for harm in HARMS), (swap_halves, True)]:
        wait_equal(cluster)
        leader = leader_of(cluster)
        node = leader if running else next(n for n in cluster if n is not leader)
        assert running or node.stop() == 0
        bad = node.value_files()[1]
        node.seen = os.path.getsize(node.log_path)
        harm(bad)
        if not running:
            node.launch()
        read_until_it_is_found(node, writer)
        expect_named(node, bad)
        node.wait_log("the state was set aside")
        wait_until(lambda: is_back(node), f"{node.id} to be back")
        wait_equal(cluster)
        writer.expect(node, writer.last, level="stale")
        remove_what_is_aside(node)
