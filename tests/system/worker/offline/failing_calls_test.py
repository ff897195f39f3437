"""Whichever call on a file fails: work that claims success is complete, and work that has failed says so and can be repeated.

It repeats a restore, a promotion, a recovery, a start, a migration, a purge and each kind of backup. Each time another call fails,
until every call stack has had its turn. tests/common/failing_call.py has the variables that choose the error and repeat one trial.
"""
# tier: full
# minutes: 60

import contextlib
import os
import pathlib
import shutil

import pytest

from ctl import Ctl
from etcd_data import contents, launch_etcd, serving, start_etcds
from etcd_members import call
from etcd_users import User, b64
from failing_call import fail_each_call
from launched import LAUNCHER, flags_of, workers_flag
from migrations import save_snapshot
from nodes import PATIENCE, wait_until
from offline import offline
from shipping import Target, put, ship, wait_followed, wait_shipped
from under_load import metric_of

SMALL = {"http_workers": 1, "log_segment": "64KiB"}


@pytest.fixture
def disk(nodes):
    """The folder whose calls fail."""
    (folder := pathlib.Path(nodes.directory, "disk")).mkdir()
    return folder


def node_on(disk, nodes, **options):
    node = nodes.node("n1", **SMALL, **options)
    node.data = str(disk / "data")
    return node


def fill(node):
    user = User(serving(node))
    user.add("app", ("READ", "a"))
    user.must("lease/grant", ID=7, TTL=9000)
    for size in 1, 100_000, 3000:
        user.must("kv/put", key=b64(f"k{size}"), value=b64(os.urandom(size)), lease=7 * (size == 1))
    return data_of(node)


def data_of(node):
    """A new cluster goes on at another revision."""
    return contents(User(serving(node))) | {"revision": None}


@contextlib.contextmanager
def killed_afterwards(node):
    try:
        yield
    finally:
        if node.process.poll() is None:
            node.kill_all()
        wait_until(node.ports_are_free, "the ports")


def check_served(node, data):
    with killed_afterwards(node.launch()):
        is_whole = data_of(node) == data
        assert is_whole, f"other data is served\n{node.log()}"


def sweep_offline(disk, node, data, *words):
    def trial(fault):
        status, said = offline(node, *words, **fault.variables)
        assert "signal" not in said and (status == 0 or 64 <= status <= 78), f"{said}status {status}"
        if status != 0:
            # If only the last sync has failed, the work is complete, and this is refused.
            offline(node, *words)
        check_served(node, data)

    fail_each_call(disk, trial, 50)


def sweep_start(disk, node, data):
    def trial(fault):
        with killed_afterwards(node.launch(**fault.variables)):
            wait_until(lambda: node.process.poll() is not None or "header" in call(node, "kv/range", key="AA=="), "an answer or an end")
            fault.arm(False)
            assert "signal" not in node.log(), node.log()
            answer = call(node, "kv/range", key="AA==", range_end="AA==", count_only=True)
            assert "header" not in answer or answer.get("count") == str(len(data["keys"])), f"keys are missing\n{node.log()}"
        check_served(node, data)

    fail_each_call(disk, trial, 50)


def target_on(disk, nodes):
    target = Target(nodes)
    target.url = target.options["backup_target"] = str(target.path.rename(disk / "target"))
    return target


def shipped_to(disk, nodes):
    """(a target with a base and deltas, the node that writes to it)"""
    target = target_on(disk, nodes)
    source = nodes.node("source", **target.options).start()
    ship(source, "first")
    fill(source)
    wait_shipped(source)
    return target, source


def test_restore_of_a_file(nodes, disk):
    data = fill(source := nodes.node("source").start())
    Ctl(nodes, source)(f"backup {disk}/file")
    sweep_offline(disk, node_on(disk, nodes), data, "--restore", disk / "file")


def test_restore_of_a_snapshot_of_etcd(nodes, disk):
    data = fill(*(etcd := start_etcds([nodes.node("etcd")])))
    sweep_offline(disk, node_on(disk, nodes), data, "--restore", save_snapshot(*etcd, "snapshot").rename(disk / "file"))


def test_restore_from_a_target(nodes, disk):
    target, source = shipped_to(disk, nodes)
    ship(source, "last")
    data = data_of(source)
    source.stop()
    sweep_offline(disk, node_on(disk, nodes), data, "--restore", target.url)


def test_promotion_of_a_standby(nodes, disk):
    def trial(fault):
        fault.arm(False)
        with killed_afterwards(wait_followed(standby.start(**fault.variables), point)):
            fault.arm(True)
            status, _ = offline(standby, "--promote", "--force")
        if status != 0:
            with killed_afterwards(standby.launch()):
                standby.wait_log("all workers have started")
                offline(standby, "--promote", "--force")
        check_served(standby, data)

    target, source = shipped_to(disk, nodes)
    data, point = data_of(source), wait_shipped(source)
    source.stop()
    standby = node_on(disk, nodes, backup_follow=target.url)
    wait_followed(standby.start(), point).stop()
    fail_each_call(disk, trial, 50)


def test_recovery(nodes, disk):
    data = fill(node := node_on(disk, nodes).start())
    lost = serving(nodes.node("lost", join=node.http).start())
    node.kill_all(), lost.kill_all()
    sweep_offline(disk, node, data, "--recover-alone", "--yes")


def test_start_after_a_crash(nodes, disk):
    data = fill(node := node_on(disk, nodes).start())
    node.kill_all()
    sweep_start(disk, node, data)


def test_migration_from_etcd(nodes, disk):
    data = fill(node := launch_etcd(node_on(disk, nodes)))
    node.stop()
    for log in disk.glob("data/member/wal/*.wal"):
        os.truncate(log, 1 << 20)  # etcd reserves 64 MB, which each trial would copy
    flags = workers_flag(node), "--holdfast-log-segment=64KiB", "--holdfast-cluster-listen-first=1ms"
    node.command = lambda: [LAUNCHER, *flags_of(node), *flags]
    sweep_start(disk, node, data)


def test_purge_of_a_sole_node(nodes, disk):
    def trial(fault):
        fault.arm(False)
        with killed_afterwards(serving(node.launch(**fault.variables))):
            fault.arm(True)
            ctl.start("purge --timeout=10s").communicate(timeout=PATIENCE)
        check_served(node, data)

    fill(node := node_on(disk, nodes).start())
    ctl = Ctl(nodes, node)
    ctl(f"compact {put(node, 'k3000')}")
    data = data_of(node)
    node.stop()
    fail_each_call(disk, trial, 50)


def test_continuous_backup(nodes, disk):
    def trial(fault):
        shutil.rmtree(node.data, ignore_errors=True)
        with killed_afterwards(node.start(**fault.variables)):
            ship(node, "in the base")
            point = ship(node, "in a delta")
        assert target.point() == point

    target = target_on(disk, nodes)
    node = nodes.node(**SMALL, **target.options)
    fail_each_call(disk, trial, 20)


def test_scheduled_backup(nodes, disk):
    def trial(fault):
        with killed_afterwards(node.start(**fault.variables)):
            wait_until(lambda: metric_of(node, "backups_total") >= 2, "two backups")
        assert (files := list(disk.glob("*.backup")))
        for path in files:
            assert Ctl(nodes).json(f"backup --verify {path}")["revision"] == 4

    fill(node := nodes.node(**SMALL).start())
    node.stop()
    node.options |= {"backup-directory": disk, "backup-every": "1s", "backup-keep": 1}
    fail_each_call(disk, trial, 10)


@pytest.mark.parametrize("line", ["backup {}", "export '' {}"], ids=["backup", "export"])
def test_a_file_of_holdfastctl_is_complete_or_not_there(nodes, disk, line):
    def trial(fault):
        process = ctl.start(line.format(path), fault.variables)
        said = process.communicate(timeout=PATIENCE)[1]
        assert process.returncode == 0 or (process.returncode > 0 and said)
        assert (process.returncode != 0 and not path.exists()) or path.stat().st_size == size

    fill(node := nodes.node(**SMALL).start())
    ctl, path = Ctl(nodes, node), disk / "file"
    ctl(line.format("whole"))
    size = os.path.getsize(f"{nodes.directory}/whole")
    fail_each_call(disk, trial, 3)
