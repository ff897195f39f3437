"""Writes that a disk has lost without an error: a scrub or a backup finds them, and the node is repaired."""
# sanitized: full
# needs: disk

import os
import subprocess
import time

import pytest
import requests

from ctl import Ctl
from metric_text import scrape
from nodes import BUILD, PATIENCE, wait_until
from under_load import Load, check_history, leader_of, status, wait_equal

DAMAGED = 74


def fill(node, letter):
    puts = [{"put": {"key": f"k{k:04}", "value": letter * 200}} for k in range(1000)]
    wait_until(lambda: requests.post(node.url + "/v1/batch", json=puts, timeout=PATIENCE).ok, "a batch")


def stale(node, key):
    return requests.get(f"{node.url}/v1/kv/{key}?level=stale", timeout=PATIENCE).text


def stop_and_lose_a_write(node):
    assert node.stop() == 0
    subprocess.run([os.path.join(BUILD, "tests/system/tool/rot"), node.data, "k0007"], check=True)


def wait_repaired(cluster, node):
    node.wait_log("is trusted again")
    wait_equal(cluster)
    assert status(node)["quarantined"] is None


def test_the_scrub_after_a_start_finds_a_lost_write_and_the_node_is_repaired(nodes):
    cluster = nodes.cluster(3)
    fill(cluster[0], "a")
    bad = next(n for n in cluster if n is not leader_of(cluster))
    wait_equal(cluster)
    stop_and_lose_a_write(bad)
    bad.launch().wait_log("its records do not add up to the state hash")
    wait_repaired(cluster, bad)
    assert stale(bad, "k0007") == "a" * 200
    wait_until(lambda: scrape(bad).value("holdfast_scrubs_total") == 1, "a scrub of the new state")
    assert scrape(bad).value("holdfast_scrub_failures_total") == 1
    report = Ctl(nodes, *cluster).json("doctor")
    assert [f["node"] for f in report["findings"] if f["code"] == "scrub_failed"] == [bad.id]
    assert all(n["scrub_age_seconds"] >= 0 for n in report["nodes"])


@pytest.mark.parametrize("method, path", [("PUT", "/k0500a"), ("DELETE", "/k0000"), ("DELETE", "?prefix=k05")])
def test_a_lost_write_to_the_root_of_the_tree_is_found(nodes, method, path):
    node = nodes.node().start()
    fill(node, "a")
    assert node.stop() == 0
    with open(os.path.join(node.data, "state", "state.db"), "r+b") as f:
        root = os.pread(f.fileno(), 4096, 4096)
        requests.request(method, f"{node.start().url}/v1/kv{path}", timeout=PATIENCE).raise_for_status()
        assert node.stop() == 0 and node.start().stop() == 0  # so that no recovery repeats the write
        os.pwrite(f.fileno(), root, 4096)
    assert node.launch().wait_exit() == DAMAGED and "a count differs from a scan" in node.log()


def test_a_scrub_reads_the_disk_although_the_cache_is_right(nodes):
    n1 = nodes.node("n1", state_scrub="100ms").start()
    path = os.path.join(n1.data, "state", "state.db")

    def page_with(text):
        with open(path, "rb") as f:
            return next(((at, page) for at, page in enumerate(iter(lambda: f.read(4096), b"")) if text in page), None)

    fill(n1, "a")
    assert n1.stop() == 0
    number, old = page_with(b"k0500")
    fill(n1.start(), "b")
    wait_until(lambda: scrape(n1).value("holdfast_checkpoint_seconds_count") and page_with(b"k0500")[1] != old, "a checkpoint")
    assert stale(n1, "k0500") == "b" * 200
    with open(path, "r+b") as f:
        os.pwrite(f.fileno(), old, number * 4096)
    assert n1.wait_exit() == DAMAGED
    n1.wait_log(f"page {number}: the device does not have what was written")


def test_a_backup_that_fails_its_hash_is_cut_off_and_the_node_is_repaired(nodes):
    cluster = nodes.cluster(3, state_scrub="0s")
    fill(cluster[0], "a")
    bad = next(n for n in cluster if n is not leader_of(cluster))
    wait_equal(cluster)
    stop_and_lose_a_write(bad)
    bad.start()
    with pytest.raises(requests.RequestException):
        requests.get(bad.url + "/v1/backup", timeout=PATIENCE).raise_for_status()
    bad.wait_log("the records of a backup or an image do not add up")
    wait_repaired(cluster, bad)
    assert stale(bad, "k0007") == "a" * 200


def test_a_single_node_stops_and_can_be_read_without_scrubs(nodes):
    n1 = nodes.node("n1").start()
    fill(n1, "a")
    stop_and_lose_a_write(n1)
    assert n1.launch().wait_exit() == DAMAGED
    n1.options["state-scrub"] = "0s"
    ctl = Ctl(nodes, n1.start())
    assert len(ctl("export").out.splitlines()) == 1000
    assert "scrub_off" in [f["code"] for f in ctl.json("doctor")["findings"]]


def test_scrubs_beside_writes_and_checkpoints_find_nothing_and_show_when_they_ran(nodes):
    began = int(time.time())
    n1 = nodes.node("n1", state_scrub="1ms", log_segment="64KiB", state_cache="1MiB").start()
    first = n1.workers()
    common = ["--connections", "8", "--keys", "3000", "--count", "4000"]
    kinds = (["--value-size", "1200"], ["--value-size", "100", "--prefix", "p" * 200])
    loads = [Load(nodes, [n1], *common, *kind) for kind in kinds]
    for load in loads:
        load.finish()
    scrubs = scrape(n1).value("holdfast_scrubs_total")
    wait_until(lambda: scrape(n1).value("holdfast_scrubs_total") > scrubs, "one more scrub")
    assert n1.workers() == first
    assert scrape(n1).value("holdfast_scrub_last_time_seconds") >= began
    assert " SCRUB" in Ctl(nodes, n1)("doctor").out
    check_history(loads, [n1])


def test_members_of_a_cluster_that_grew_by_joins_are_repaired(nodes):
    """Only their states name the other members: the first entry of the log has the founder alone."""
    n1 = nodes.node("n1").start()
    fill(n1, "a")
    cluster = [n1, *(nodes.node(name, join=n1.http).start() for name in ("n2", "n3"))]
    wait_until(lambda: [m["role"] for m in status(n1)["members"]] == ["voter"] * 3, "three voters")
    wait_equal(cluster)
    stop_and_lose_a_write(n1)
    wait_repaired(cluster, n1.launch())
    assert cluster[2].stop() == 0
    os.unlink(cluster[2].data + "/state/state.db")
    wait_repaired(cluster, cluster[2].launch())
    assert [stale(n, "k0007") for n in cluster] == ["a" * 200] * 3
