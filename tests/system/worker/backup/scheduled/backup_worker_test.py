"""Scheduled backups are the backup worker's: its life, its deaths, and the continuous backup beside them."""

import contextlib
import os
import pathlib
import re

import pytest

from backup_file import read_backup
from backup_schedule_test import configure, wait_backups
from launched import launch_cluster
from nodes import PATIENCE, ROOT, wait_until
from s3_mock import BUCKET, S3
from shipping import Target, put, ship, wait_shipped
from slow_reader import fill, is_filled
from under_load import metric_of

MEBIBYTES = 8  # of the state; so much that the scan is still held at the first sync


class Place:
    """A directory for scheduled backups, whose syncs can hang."""

    def __init__(self, folder):
        self.path, self.illness = folder / "backups", folder / "illness"
        self.path.mkdir()

    def start(self, node):
        preload = os.path.join(ROOT, "build/tests/system/preload/sick_disk.so")
        configure(node).start(LD_PRELOAD=preload, SICK_DISK=str(self.illness), SICK_PATH=str(self.path))
        fill(node, MEBIBYTES)
        return node

    def hang(self, node):
        self.illness.write_text("hang")
        configure(node, directory=self.path)
        self.wait_hung(node)

    def wait_hung(self, node):
        wait_until(lambda: any(size >= 4 << 20 for pid in node.pids() for size in self.files_of(pid)), "the first sync")

    def heal(self):
        self.illness.unlink()

    def files_of(self, pid):
        """The sizes of what the process has open there, also of the directory itself."""
        sizes = []
        with contextlib.suppress(FileNotFoundError):
            for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    sizes += [fd.stat().st_size] if os.readlink(fd).startswith(str(self.path)) else []
        return sizes

    def only_backup(self):
        (path,) = self.path.iterdir()
        assert path.suffix == ".backup" and is_filled(read_backup(path.read_bytes(), sums=False), MEBIBYTES)
        return path


@pytest.fixture
def place(tmp_path):
    return Place(tmp_path)


def metrics_of(node):
    names = "backups_total backup_failures_total backup_failing backup_interval_seconds backup_last_time_seconds backup_last_bytes"
    return {name: metric_of(node, name) for name in names.split()}


def test_the_consensus_worker_opens_no_file_in_the_directory(nodes, place):
    node = place.start(nodes.node())
    assert "backup" not in node.workers()
    place.hang(node)
    assert [name for name, pid in node.workers().items() if place.files_of(pid)] == ["backup"]
    assert "backup\n" not in [path.read_text() for path in pathlib.Path(f"/proc/{node.workers()['consensus']}/task").glob("*/comm")]
    configure(node)
    wait_until(lambda: "backup" not in node.workers(), "the end of the backup worker")
    place.heal()
    configure(node, directory=place.path)
    wait_backups(node)
    place.only_backup()
    assert metric_of(node, "backup_failures_total") == metric_of(node, "backup_continuous") == 0


def test_the_program_etcd_makes_them_too(nodes, place):
    (node,) = launch_cluster(nodes, 1, f"--holdfast-backup-directory={place.path}")
    node.wait_log(r"backup\W.*a scheduled backup was saved")
    assert [path.suffix for path in place.path.iterdir()] == [".backup"]


def test_a_killed_worker_leaves_no_partial_file_and_costs_no_metric(nodes, place):
    node = place.start(nodes.node())
    place.hang(node)
    node.kill("backup")
    place.wait_hung(node)
    assert metric_of(node, "backup_failures_total") == 0
    node.kill("backup")
    node.wait_log("a scheduled backup failed .*the backup worker has ended again")
    place.wait_hung(node)
    assert metric_of(node, "backup_failures_total") == metric_of(node, "backup_failing") == 1
    place.heal()
    wait_backups(node)
    before, path = metrics_of(node), place.only_backup()
    assert before["backup_failing"] == 0 and before["backup_last_bytes"] == path.stat().st_size

    # No backup is due now, and the operator has carried the last one away.
    partial = path.rename(re.sub(r"\d{8}T\d{6}Z-\d+.backup$", "partial", str(path)))
    node.kill("backup")
    assert metrics_of(node) == before
    wait_until(lambda: not partial.exists(), "the partial file to go")
    put(node, "a")
    assert metrics_of(node) == before and not os.listdir(place.path)


def test_a_backup_goes_on_with_the_next_consensus_worker(nodes, place):
    node = place.start(nodes.node())
    place.hang(node)
    node.kill("consensus")
    place.heal()
    wait_backups(node)
    place.only_backup()
    assert metric_of(node, "backup_failures_total") == 0


def test_a_worker_that_does_not_come_is_a_failure(nodes, place):
    node = configure(nodes.node()).start()
    put(node, "a")
    (socket,) = pathlib.Path(node.data).rglob("http-0.sock")
    os.mkdir(obstacle := socket.with_name("backup.sock"))
    configure(node, directory=place.path)
    node.wait_log("a scheduled backup failed .*the backup worker is not at work", 20 + PATIENCE)
    assert metric_of(node, "backup_failing") == 1
    os.rmdir(obstacle)
    wait_backups(node)
    assert metric_of(node, "backup_failing") == 0


def test_a_base_waits_for_a_scheduled_backup_but_not_for_a_hung_one(nodes, place):
    target = Target(nodes)
    target.path.rmdir()
    node = place.start(nodes.node(**target.options))
    place.hang(node)
    target.path.mkdir()
    node.wait_log("a scheduled backup failed .*the continuous backup is waiting", 10 + PATIENCE)
    wait_shipped(node)
    last = ship(node, "a")
    assert "cannot ship a full backup" not in node.log() and target.point() == last
    place.heal()
    wait_backups(node)
    place.only_backup()
    assert metric_of(node, "backup_failures_total") == 1


@pytest.mark.parametrize("action", ["list", "part"])
def test_a_scheduled_backup_passes_a_hung_target_or_waits_for_its_base(nodes, place, action):
    with S3() as s3:
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
        node = configure(nodes.node()).start()
        for n in range(20):
            put(node, n, os.urandom(1 << 20))
        node.stop()
        node.options |= target.options
        rule = s3.hold(action)
        node.start()
        wait_until(lambda: rule.keys, "the target to hang")
        configure(node, directory=place.path)
        if action == "list":
            wait_backups(node)
        else:
            # By then the node has asked for the scan.
            clock = configure(nodes.node("clock"), directory=place.path, every="1s").start()
            put(clock, "a")
            wait_backups(clock, 2)
        rule.end()
        wait_backups(node)
        assert wait_shipped(node) == target.point() and metric_of(node, "backup_failures_total") == 0


def test_a_target_without_credentials_stops_no_scheduled_backup(nodes, place):
    with S3() as s3:
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
        target.options["credentials"].unlink()
        node = configure(nodes.node(**target.options), directory=place.path).start(AWS_ENDPOINT_URL=s3.endpoint)
        put(node, "a")
        node.wait_log("the continuous backup cannot")
        wait_backups(node)
        assert metric_of(node, "backup_failures_total") == 0 and not s3.objects
