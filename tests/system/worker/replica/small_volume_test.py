"""Nodes with the default options on volumes of less than 4 GiB (docs/decisions/0009)."""
# tier: full

import os
import pathlib
import subprocess

import pytest
import requests

from ctl import Ctl
from launched import LAUNCHER, flags_of
from nodes import PATIENCE, wait_until
from offline import offline
from overwrites import Overwrites
from past import count_at, list_at
from small_disks import MIB, empty, fill, free, small_fixture  # noqa: F401
from under_load import Load, leader_of, metric_of, status, wait_equal, wait_ready

LARGE = {"log-segment": "64MiB", "log-budget": "256MiB", "log-image_budget": "1GiB", "window-memory": "256MiB"}
ON_256_MIB = {"log-segment": "4MiB", "log-budget": "16MiB", "log-image_budget": "16MiB", "window-memory": "16MiB"}


def put(node, key, value=b"1"):
    answer = requests.put(f"{node.url}/v1/kv/{key}", data=value, timeout=PATIENCE)
    assert answer.ok, answer.text


def sizes_of(node):
    options = requests.get(node.url + "/v1/config", timeout=PATIENCE).json()["options"]
    return {name: option["value"] for option in options if (name := f"{option['section']}-{option['name']}") in LARGE}


def as_etcd(node):
    node.command = lambda: [LAUNCHER, *flags_of(node)]
    return node


def resize(node, size):
    subprocess.run(["mount", "-o", f"remount,size={size}", node.data], check=True)


def write(nodes, over, *arguments):
    """Every write must be taken."""
    figures = Load(nodes, over, "--connections", "4", "--reads", "0", "--timeout", "20000", *map(str, arguments), history=False).finish()
    assert figures["writes"]["ok"] == arguments[arguments.index("--count") + 1], figures


def save(node):
    path = node.data + ".db"
    subprocess.run(["etcdctl", "--endpoints", node.http, "snapshot", "save", path], check=True, timeout=4 * PATIENCE)
    return path


@pytest.mark.parametrize("program", ["holdfastd", "etcd"])
def test_256_mib_take_overwrites_of_twice_their_size(nodes, small, program):
    node = small(nodes.node(log_segment=None), 256 * MIB)
    (as_etcd(node) if program == "etcd" else node).launch().wait_log("all workers have started")
    wait_until(lambda: status(node), "the node")
    put(node, "first")
    write(nodes, [node], "--keys", 400, "--value_size", 64 * 1024, "--count", 8000)
    assert "the filesystem is full" not in node.log() and "in memory only" not in node.log()
    assert metric_of(node, "window_floor") < metric_of(node, "revision") - 400
    assert sizes_of(node) == ON_256_MIB
    assert "disk_low" not in [finding["code"] for finding in Ctl(nodes, node).json("doctor --read-only")["findings"]]
    assert metric_of(node, "free_mark_bytes") == 12 * MIB


def test_options_that_are_given_count_as_given(nodes, small):
    node = small(nodes.node(log_segment="64MiB", window_memory="256MiB"), 1024 * MIB).start()
    assert sizes_of(node) == LARGE | {"log-budget": "64MiB", "log-image_budget": "64MiB"}
    assert status(node)["free_mark"] == 192 * MIB


def test_a_volume_that_grows_counts_from_the_next_start_and_its_window_never_shrinks(nodes, small):
    node = small(nodes.node(log_segment=None), 256 * MIB).start()
    put(node, "key")
    node.stop()
    assert sizes_of(node.start()) == ON_256_MIB
    resize(node, 1024 * MIB)
    node.hang_up()
    node.wait_log("the configuration was reloaded changes=0")
    node.stop()
    grown = {"log-budget": "64MiB", "window-memory": "64MiB"}
    assert sizes_of(node.start()) == grown | {"log-segment": "16MiB", "log-image_budget": "64MiB"}
    node.stop()
    resize(node, 256 * MIB)
    assert sizes_of(node.start()) == ON_256_MIB | grown
    put(node, "key")


def test_a_directory_of_an_earlier_version_keeps_its_past_and_gets_smaller_reserves(nodes, small):
    """Earlier versions had these options on every volume, and left no note."""
    node = small(nodes.node(**LARGE), 1024 * MIB).start()
    past = Overwrites(node, sizes=(100, 30_000))
    past.churn(node, 400)
    node.stop()
    pathlib.Path(node.data, "volume").unlink(missing_ok=True)
    for name in LARGE:
        node.options.pop(name.replace("_", "-"))
    for _ in range(2):
        assert sizes_of(node.start()) == LARGE | {"log-segment": "16MiB", "log-image_budget": "64MiB"}
        assert status(node)["free_mark"] == os.path.getsize(f"{node.data}/ballast") == 48 * MIB
        past.churn(node, 60)
        past.expect(node, past.first)
        node.kill_all()


def test_members_of_different_sizes_share_the_largest_values_and_images(nodes, small):
    """The chosen leader must outlast the large values, because only its log is purged."""
    sizes = {"n1": 8192 * MIB, "n2": 1024 * MIB, "n3": 256 * MIB}
    made = nodes.cluster(3, prepare=lambda node: small(node, sizes[node.id]), log_segment=None, limits_value="8MiB", raft_election="5s")
    assert [status(node)["free_mark"] for node in made] == [192 * MIB, 48 * MIB, 12 * MIB]
    large, _, least = wait_ready(made)
    for leader, away in (least, large), (large, least):
        if leader_of(made) is not leader:
            Ctl(nodes, leader)(f"transfer {leader.id}")
        for i in range(2):
            put(leader, f"large{i}", os.urandom(8 * MIB))
        wait_equal(made)
        away.stop()
        put(leader, "large0", os.urandom(8 * MIB))
        put(leader, "small")
        Ctl(nodes, leader)(f"compact {status(leader)['revision']}")
        wait_until(lambda n=leader: requests.post(n.url + "/v1/purge", timeout=PATIENCE).status_code == 200, "a log without entries")
        away.start()
        wait_equal(made)
        assert metric_of(away, "images_received_total") == 1
    assert not any("the filesystem is full" in node.log() for node in made)


def test_a_backup_is_restored_onto_256_mib(nodes, small):
    put(source := nodes.node("source").start(), "key")
    Ctl(nodes, source)(f"backup {nodes.directory}/backup")
    node = small(nodes.node(log_segment=None), 256 * MIB)
    assert offline(node, "--restore", f"{nodes.directory}/backup")[0] == 0
    put(node.start(), "key")
    assert sizes_of(node) == ON_256_MIB
    Ctl(nodes, node)("purge")


def test_backups_fit_on_a_small_volume_of_their_own(nodes, small):
    place = small(nodes.node("place"), 256 * MIB).data
    os.mkdir(target := f"{place}/target")
    node = nodes.node(log_segment="64MiB", backup_directory=place, backup_every="1s", backup_target=target).start()
    put(node, "key")
    wait_until(lambda: metric_of(node, "backups_total") > 0, "a scheduled backup")
    wait_until(lambda: any(pathlib.Path(target).glob("*/base/*")), "a base")
    assert "would stay free" not in node.log()


def test_a_member_on_512_mib_gives_a_snapshot_also_when_it_is_full(nodes, small):
    node = as_etcd(small(nodes.node(), 512 * MIB)).launch()
    wait_until(lambda: status(node), "the node")
    put(node, "key")
    assert ", 1 key" in Ctl(nodes)(f"backup --verify {save(node)}").out
    fill(node)
    wait_until(lambda: status(node)["full"], "a full disk")
    assert ", 1 key" in Ctl(nodes)(f"backup --verify {save(node)}").out
    empty(node)


def test_a_snapshot_may_be_larger_than_the_free_space(nodes, small):
    """Its values are read twice, and writes go on between the two."""
    node = small(nodes.node(log_segment=None, etcd_snapshots="yes"), 256 * MIB).start()
    past = Overwrites(node)
    write(nodes, [node], "--value_size", 50_000, "--count", 2800)
    assert free(node) < 100 * MIB
    path = node.data + ".db"
    with subprocess.Popen(["etcdctl", "--endpoints", node.http, "snapshot", "save", path]) as saving:
        wait_until(lambda: past.churn(node, 1) or saving.poll() is not None, "the snapshot", 4 * PATIENCE)
    assert saving.returncode == 0 and os.path.getsize(path) > 140_000_000
    assert "the filesystem is full" not in node.log()

    revision = int(node.wait_log(r"backup started revision=(\d+)")[1])
    assert revision < past.last
    subprocess.run(["etcdctl", "snapshot", "status", path], check=True, timeout=PATIENCE)
    assert offline(restored := nodes.node("restored"), "--restore", path)[0] == 0
    assert count_at(restored.start(), "", None) == 3000
    assert list_at(restored, "v/", None) == past.at(revision)
