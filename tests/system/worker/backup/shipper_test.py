"""The shipper among real processes: stops, lost files, copies of the disks, clocks, and what doctor says."""

import os
import pathlib
import shutil
import signal
import struct
import subprocess

import pytest

from ctl import ready
from nodes import BUILD, wait_until
from offline import wrong_clock
from s3_mock import BUCKET, S3
from shipping import Target, put, ship, shipper_of, wait_shipped
from under_load import leader_of, metric_of, status

UNSHIPPED = "is stopping, but the continuous backup may lack"
PATIENT = {"supervisor_silence": "10m"}


@pytest.fixture
def s3():
    with S3() as server:
        server.page = 1000
        yield server


@pytest.fixture
def mount(nodes):
    paths = []

    def mount_at(path, mib):
        os.makedirs(path, exist_ok=True)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m,mode=700", "holdfast-test", path], check=False).returncode != 0:
            pytest.skip("mounting is not permitted")
        paths.append(path)

    yield mount_at
    for path in paths:
        subprocess.run(["umount", "--lazy", path], check=True)


def findings(ctl):
    return {finding["code"] for finding in ctl.json("doctor --read-only")["findings"]}


def heartbeat(target):
    """(its sequence number, its time in milliseconds), or zeros"""
    files = list(target.path.glob("*/heartbeat"))
    return struct.unpack_from("<28xQ20xQ", files[0].read_bytes()) if files else (0, 0)


def test_nodes_that_stop_ship_what_the_shipper_has_left(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3, **target.options)
    wait_shipped(*cluster)
    first = shipper_of(cluster)
    others = [node for node in cluster if node is not first]
    assert first.stop() == 0
    revision = [put(leader_of(others), n) for n in range(10)][-1]
    assert [node.stop() for node in others] == [0, 0] and target.point()[0] == revision


@pytest.mark.parametrize("trouble", ["hung", "refusing", "no worker"])
def test_a_node_that_cannot_ship_its_last_write_stops_with_a_warning(nodes, s3, trouble):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    node = nodes.node(**target.options, **PATIENT).start()
    ship(node, "a")
    (s3.refuse if trouble == "refusing" else s3.hold)("put")
    put(node, "b")
    if trouble == "no worker":
        node.kill("backup"), node.wait_log("backup worker was killed"), status(node)
    assert node.stop() == 0 and UNSHIPPED in node.log()


def test_a_node_that_stops_while_its_backup_worker_is_replaced_ships_or_warns(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    node = nodes.node(**target.options, **PATIENT).start()
    ship(node, "a")
    rule = s3.hold("put", "delta")
    put(node, "b"), wait_until(lambda: rule.keys, "a delta that waits")
    node.signal(signal.SIGTERM, "backup")
    # The worker has a moment to begin its stop. If it takes longer, it ships all.
    revision = [put(node, n) for n in range(20)][-1]
    node.signal(signal.SIGTERM), wait_until(lambda: not node.http_workers(), "the end of the HTTP workers")
    rule.end()
    assert node.wait_exit() == 0 and (UNSHIPPED in node.log() or target.point()[0] == revision)


def test_a_node_that_stops_without_its_consensus_worker_warns(nodes, s3):
    node = nodes.node(**Target(nodes, f"s3://{BUCKET}", s3.credentials()).options, **PATIENT).start()
    ship(node, "a"), s3.refuse("put"), put(node, "b")
    node.signal(signal.SIGSTOP), node.kill("consensus"), node.signal(signal.SIGTERM), node.signal(signal.SIGCONT)
    assert node.wait_exit() == 0 and UNSHIPPED in node.log()


@pytest.mark.parametrize("end", [lambda node: node.kill("consensus"), lambda node: node.signal(signal.SIGTERM)], ids=["kill", "signal"])
def test_a_node_warns_if_its_consensus_worker_is_killed_during_the_stop(nodes, s3, end):
    node = nodes.node(**Target(nodes, f"s3://{BUCKET}", s3.credentials()).options, **PATIENT).start()
    ship(node, "a"), s3.refuse("put"), put(node, "b")
    node.signal(signal.SIGSTOP, "consensus"), node.signal(signal.SIGTERM)
    wait_until(lambda: "backup worker stopped" in node.log(), "the end of the backup worker")
    end(node), node.wait_exit()
    assert node.log().count(UNSHIPPED) == 1


def test_an_idle_follower_writes_heartbeats_by_the_leaders_clock_and_the_log_stays(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3)
    fast = next(node for node in cluster if node is not leader_of(cluster))
    term = status(leader_of(cluster))["term"]
    fast.stop()
    fast.options |= target.options | {"backup_heartbeat": "100ms"}
    fast.start(**wrong_clock("+1h"))
    began = target.path.stat().st_mtime
    wait_until(lambda: heartbeat(target)[1], "a heartbeat with a time")
    before, (sequence, _) = status(fast), heartbeat(target)
    wait_until(lambda: heartbeat(target)[0] > sequence + 2, "three more heartbeats")
    after = status(fast)
    # A busy machine may bring an election about, which adds an entry and may make the fast node lead.
    assert after["term"] != term or after["applied"] == before["applied"]
    assert "became leader" in fast.log() or heartbeat(target)[1] / 1000 < began + 1800


def test_the_loss_of_the_whole_history_is_reported_by_an_inspection_and_by_the_next_worker(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    for n, go_on in enumerate((node.hang_up, lambda: node.kill("backup"))):
        ship(node, "a"), ship(node, "b")
        node.signal(signal.SIGSTOP, "backup")
        target.lose_history()
        if n == 0:
            node.signal(signal.SIGCONT, "backup")
        go_on()
        wait_until(lambda: target.files("base"), "a new base")
        assert node.log().count("the continuous backup has lost its base") == n + 1 and metric_of(node, "backup_gaps_total") > 0


def test_an_empty_delta_is_shipped_again(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    last = [ship(node, n) for n in range(4)][-1]
    files = target.files("delta")
    files[-2].write_bytes(b""), node.hang_up()
    wait_until(lambda: set(target.files("delta")) - set(files), "another delta")
    assert target.point() == last


def test_a_jump_of_the_clock_ends_no_chain_and_stops_no_base(nodes):
    target = Target(nodes)
    clock = target.path.with_suffix(".clock")

    def write_at(offset):
        clock.with_suffix(".next").write_text(offset)
        clock.with_suffix(".next").rename(clock)
        bases = set(target.files("base"))
        wait_until(lambda: ship(node, "a") and set(target.files("base")) - bases, f"a base at {offset}")

    clock.write_text("+0")
    node = nodes.node(**target.options).start(**wrong_clock(file=clock))
    ship(node, "a")
    first = target.files("base")[0]
    for offset in "+25h", "+365d", "+50h":
        write_at(offset)
        assert first.exists()


def test_a_running_copy_gets_one_history_of_its_own_and_doctor_reports_it(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options)
    ship(node, "a"), node.stop()
    copy = nodes.node("copy", **target.options)
    copy.id = node.id
    shutil.copytree(node.data, copy.data, symlinks=True)
    ship(node.start(), "original")
    copy.start().wait_log("begins a new history")
    for n in range(2):
        for each in copy, node:
            ship(each, n), each.hang_up(), ship(each, n)
    assert sorted(path.name[-2:] for path in target.path.iterdir()) == ["-1", "-2"]
    wait_until(lambda: "continuous_backup_rival" in findings(ctl), "the finding")
    assert ship(node, "b") == target.point(history=status(node)["cluster"] + "-1")
    copy.stop(), shutil.rmtree(next(target.path.glob("*-2"))), node.hang_up()
    wait_until(lambda: "continuous_backup_rival" not in findings(ctl), "the end of the finding")


def test_the_base_that_a_quarantine_owes_follows_after_a_restart(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3, **target.options)
    victim = next(node for node in cluster if node is not leader_of(cluster))
    put(victim, "a"), wait_shipped(*cluster), victim.stop()
    subprocess.run([os.path.join(BUILD, "tests/system/tool/rot"), victim.data, "a"], check=True)
    bases, away = target.files("base"), target.path.rename(target.path.with_name("away"))
    victim.launch().wait_log("(?s)quarantined.*trusted again")
    victim.stop(), away.rename(target.path), victim.start()
    wait_until(lambda: len(target.files("base")) > len(bases), "the owed base")
    wait_until(lambda: not pathlib.Path(victim.data, "repair.base").exists(), "the end of the debt")


def test_a_purge_brings_a_base_so_that_the_retention_ends_the_secret_on_an_idle_cluster(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options, backup_retention="6s")
    wait_shipped(node), ship(node, "key", "the secret")
    with_secret = target.files("*")
    ctl(f"compact {ship(node, 'key', 'its successor')[0]}")
    said = ctl("purge").err
    wait_until(lambda: not any(path.exists() for path in with_secret), "the end of the files with the secret")
    assert "once that backup is older than [backup] retention" in said and wait_shipped(node)[0] == target.point()[0]


def test_doctor_reports_refused_deletes_while_they_last_and_markers_get_one_warning(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    s3.is_versioned, rule = True, s3.refuse("delete")
    ctl, node = ready(nodes, **target.options, backup_retention="1s")
    wait_until(lambda: put(node, "a") and rule.keys, "a refused delete")
    wait_until(lambda: "continuous_backup_fails" in findings(ctl), "the finding")
    assert "cannot remove old files" in ctl("doctor --read-only").out
    rule.end()
    wait_until(lambda: "continuous_backup_fails" not in findings(ctl), "the end of the finding")
    deletes = s3.counts["delete"]
    wait_until(lambda: put(node, "a") and s3.counts["delete"] > deletes + 2, "another pruning")
    assert node.log().count("a lifecycle rule expires noncurrent versions") == 1


def test_a_target_that_takes_no_heartbeat_still_gets_deltas(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    s3.refuse("put", "heartbeat"), s3.refuse("get", "heartbeat")
    ctl, node = ready(nodes, **target.options)
    ship(node, "a"), node.wait_log("cannot write its heartbeat")
    ship(node, "b")
    assert metric_of(node, "backup_shipping") == 1 and "continuous_backup_fails" in findings(ctl)


def test_no_point_is_shown_when_the_history_is_lost_and_files_are_refused(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    ctl, node = ready(nodes, **target.options)
    ship(node, "a"), s3.refuse("put"), put(node, "b"), node.wait_log("cannot ship entries")
    for key in list(s3.objects):
        s3.store(key, None)
    wait_until(lambda: "has no known point" in ctl("doctor --read-only").out, "no point")


def fill_target(node):
    """Overwrites one key until a delta is refused."""
    while "would stay free" not in node.log():
        files = metric_of(node, "backup_shipped_files_total")
        put(node, "burst", os.urandom(1 << 19))
        wait_until(lambda: metric_of(node, "backup_shipped_files_total") > files or "would stay free" in node.log(), "a delta")


def test_a_full_target_recovers_when_its_files_expire(nodes, mount):
    target = Target(nodes)
    mount(target.path, 12 + 4)
    node = nodes.node(**target.options, log_segment="1MiB").start()
    ship(node, "a")
    fill_target(node)
    wait_until(lambda: len(target.files("base")) == 2, "a second base")
    first = min(target.files("base"))
    for _ in range(8):
        put(node, "burst", os.urandom(1 << 19))
    node.stop()
    assert first in target.files("base")
    node.options["backup_retention"] = "2s"
    assert ship(node.start(), "b") == target.point()


def test_a_target_without_room_for_a_second_base_takes_deltas(nodes, mount):
    target = Target(nodes)
    mount(target.path, 12 + 3)
    node = nodes.node(log_segment="1MiB").start()
    for key in range(4):
        put(node, key, os.urandom(1 << 19))
    node.stop()
    node.options.update(target.options)
    wait_shipped(node.start())
    assert ship(node, "a") == target.point() and len(target.files("base")) == 1
