"""The cluster remembers that it had a backup: the findings, the metric, and the dismissal."""

import pathlib

import pytest

from ctl import ready
from kits import Kit
from nodes import wait_until
from shipping import Target, findings, promote, ship, wait_followed
from under_load import leader_of, metric_of, status

ABOUT_BACKUPS = {"backup_ended", "no_backup"}


def wait_record(cluster, record):
    wait_until(lambda: all((s := status(node)) and s.get("backup") == record for node in cluster), f"the record {record}")


def restart_with(ctl, node, **options):
    node.stop()
    node.options = {name: value for name, value in node.options.items() if not name.startswith("backup")} | options
    node.start()
    ctl("wait-ready --cluster")


def test_a_backup_that_ends_is_a_problem_until_it_is_dismissed(nodes):
    target = Target(nodes)
    ctl, *cluster = ready(nodes, 3, **target.options)
    wait_record(cluster, "continuous")
    assert "still configured on n1, n2, n3" in ctl("backup --dismiss", 4).err
    for node in cluster:
        assert not findings(ctl) & ABOUT_BACKUPS and not any(metric_of(n, "backup_missing") for n in cluster)
        restart_with(ctl, node)
    wait_until(lambda: all(metric_of(node, "backup_missing") == 1 for node in cluster), "the metric, without anybody asking")
    assert "the cluster had a continuous backup" in ctl("doctor", 9).out
    assert "backup_ended" in {finding["code"] for finding in status(cluster[0])["findings"]}

    revision = status(cluster[0])["revision"]
    assert "expects no backup" in ctl("backup --dismiss").out
    wait_until(lambda: not any(metric_of(node, "backup_missing") for node in cluster), "the end of the metric")
    assert not findings(ctl) & ABOUT_BACKUPS and status(cluster[0])["revision"] == revision

    restart_with(ctl, cluster[0], **target.options)
    wait_record(cluster, "continuous")


def test_the_schedule_of_one_follower_counts_while_that_runs(nodes):
    ctl, *cluster = ready(nodes, 3)
    directory = pathlib.Path(nodes.directory, "scheduled")
    directory.mkdir()
    wait_record(cluster, "never")
    assert not findings(ctl) & ABOUT_BACKUPS
    follower = next(node for node in cluster if node is not leader_of(cluster))
    restart_with(ctl, follower, backup_directory=directory, backup_every="2s")
    wait_record(cluster, "scheduled")
    assert not findings(ctl) & ABOUT_BACKUPS
    follower.stop()
    wait_until(lambda: "backup_ended" in findings(ctl))


def test_a_schedule_does_not_hide_the_end_of_a_continuous_backup(nodes):
    directory = pathlib.Path(nodes.directory, "scheduled")
    directory.mkdir()
    schedule = {"backup_directory": directory, "backup_every": "2s"}
    ctl, node = ready(nodes, 1, **Target(nodes).options, **schedule)
    ship(node, "a")
    wait_record([node], "continuous")
    restart_with(ctl, node, **schedule)
    wait_until(lambda: metric_of(node, "backup_missing") == 1, "the metric")
    assert "backup_ended" in findings(ctl)
    ctl("backup --dismiss")
    wait_record([node], "scheduled")
    assert not findings(ctl) & ABOUT_BACKUPS
    ctl("backup --dismiss", 4)


@pytest.mark.parametrize("way", ["restore", "promotion"])
def test_a_new_cluster_from_the_backup_expects_one_too(nodes, way):
    target = Target(nodes)
    _, node = ready(nodes, 1, **target.options, backup_heartbeat="1s")
    wait_record([node], "continuous")
    point = ship(node, "a")
    heir = wait_followed(target.standby().start(), point) if way == "promotion" else None
    node.stop()
    if heir:
        promote(heir, "--force")
    else:
        heir = target.restore()[0].start()
    wait_until(lambda: metric_of(heir, "backup_missing") == 1)


def test_a_protected_cluster_without_a_backup_gets_a_warning_that_only_an_admin_dismisses(nodes):
    kit = Kit(nodes, 1).up()
    assert "no_backup" in findings(kit) and "neither a continuous nor a scheduled backup" in kit("doctor --read-only").out
    kit("--config prod/prometheus/client.conf backup --dismiss", 7)
    kit("backup --dismiss FILE", 2)
    kit("backup --dismiss")
    kit.running["127.0.0.1"].stop()
    kit.running["127.0.0.1"].start()
    kit("wait-ready")
    assert not findings(kit) & ABOUT_BACKUPS


def test_missing_credentials_are_one_finding(nodes):
    ctl, _ = ready(nodes, 1, backup_target="s3://bucket/a", backup_credentials_file=f"{nodes.directory}/missing")
    wait_until(lambda: "continuous_backup_credentials" in findings(ctl))
    assert not findings(ctl) & {"continuous_backup_fails", "continuous_backup_split", *ABOUT_BACKUPS}
