"""What a restore says of its history and of the others, and what it makes of deleted histories, a lost key and a bad heartbeat."""

import os
import re
import subprocess

import pytest

from ctl import Ctl, ready
from nodes import wait_until
from s3_mock import BUCKET, S3
from shipping import Target, history_of, make_identity, ship, wait_shipped


@pytest.fixture
def s3():
    with S3() as server:
        server.is_versioned = True
        yield server


def ship_history(nodes, target, name):
    """(its name, its last point)"""
    node = nodes.node(name, **target.options).start()
    point, history = ship(node, name), history_of(node)
    node.stop()
    return history, point


def delete_history(s3, history):
    for key in [key for key in s3.objects if history in key]:
        s3.store(key, None)


def test_a_restore_tells_the_age_of_the_heartbeat_and_names_newer_histories(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a"), wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
    old = history_of(node)
    node.stop()
    new, _ = ship_history(nodes, target, "new")
    said = target.restore(history=old)[1]
    assert re.search(rf"from the history {old}, whose last heartbeat is of \S+, .*\d+ s ago", said)
    assert f"generation {new}, which has newer files" in said and old not in target.restore(history=new)[1]


def test_a_restore_tells_of_histories_that_were_written_at_the_same_time(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a")
    real, rehearsal = history_of(node), nodes.node("rehearsal", **target.options).start()
    ship(rehearsal, "a"), ship(node, "b")
    node.stop()
    ship(rehearsal, "b")
    forgotten = history_of(rehearsal)
    rehearsal.stop()
    later, _ = ship_history(nodes, target, "later")
    # A heartbeat would date these short histories by their first moment.
    for heartbeat in target.path.glob("*/heartbeat"):
        heartbeat.unlink()
    for history in real, forgotten, "":
        said = target.restore(history=history, status=0 if history else 64)[1]
        (pair,) = re.findall(r"generations (\S+) and (\S+) were written at the same time", said)
        assert set(pair) == {real, forgotten}
    assert "at the same time" not in target.restore(history=later)[1]


def test_an_empty_history_is_never_recommended(nodes):
    target = Target(nodes)
    full, (revision, _) = ship_history(nodes, target, "full")
    cluster = nodes.cluster(3, **target.options)
    wait_shipped(*cluster)
    empty = history_of(cluster[0])
    said = target.restore(status=64)[1]
    assert re.search(rf"{full} has revisions \d+ to {revision}, and ends at", said) and f"{empty} is empty" in said
    assert empty not in target.restore(history=full)[1]
    assert re.search(rf"generation {full}, which is older.*to {revision}; its writes are not restored", target.restore(history=empty)[1])


def test_a_history_whose_writes_follow_its_heartbeat_is_not_called_empty(nodes):
    target = Target(nodes)
    _, node = ready(nodes, **target.options, backup_heartbeat="1s")
    wait_shipped(node)
    late = history_of(node)
    heartbeat = wait_until(lambda: list(target.path.glob(f"{late}/heartbeat")), "a heartbeat")[0]
    before_the_write = heartbeat.read_bytes()
    ship(node, "a")
    node.stop()
    heartbeat.write_bytes(before_the_write)
    ship_history(nodes, target, "other")
    assert f"{late} has revisions 1 to 2, " in target.restore(status=64)[1]


@pytest.mark.skipif(os.geteuid() != 0, reason="it takes root")
def test_a_target_of_another_uid_is_named_as_such(nodes):
    target = Target(nodes)
    ship_history(nodes, target, "only")
    os.chmod(nodes.directory, 0o755)
    said = target.restore("--node-user", "nobody", status=77)[1]
    assert "it belongs to uid 0" in said
    subprocess.run(re.search(r"chown -R \d+ \S+", said)[0].split(), check=True)
    assert "restored keys=1" in target.restore("--node-user", "nobody")[1]


@pytest.mark.parametrize("groups_versions", [True, False])
def test_a_newer_history_behind_delete_markers_is_not_overlooked(nodes, s3, groups_versions):
    s3.groups_versions = groups_versions
    target = Target(nodes, f"s3://{BUCKET}/a", s3.credentials())
    (old, _), (new, point) = (ship_history(nodes, target, name) for name in ("old", "new"))
    verify = f"backup --verify {target.url} {target.flags}"
    delete_history(s3, new)
    assert f"all files of {new} were deleted" in target.restore(status=64)[1]
    assert "delete markers hide all its files" in target.restore(history=old)[1]
    assert "remove their delete markers" in Ctl(nodes)(verify, status=10).err
    delete_history(s3, old)
    assert "remove their delete markers" in target.restore(status=64)[1]
    assert "remove their delete markers" in Ctl(nodes)(verify, status=10).err
    s3.remove_markers()
    assert target.point(history=new) == point


def test_the_only_history_behind_delete_markers_is_named(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    delete_history(s3, ship_history(nodes, target, "only")[0])
    assert "remove their delete markers" in target.restore(status=65)[1]


@pytest.mark.parametrize("lists_deleted_folders", [True, False])
def test_an_older_history_that_was_deleted_is_only_mentioned(nodes, s3, lists_deleted_folders):
    s3.lists_deleted_folders = lists_deleted_folders
    target = Target(nodes, f"s3://{BUCKET}/a", s3.credentials())
    (old, _), (_, point) = (ship_history(nodes, target, name) for name in ("old", "new"))
    delete_history(s3, old)
    assert f"the older generation {old} was deleted" in Ctl(nodes)(f"backup --verify {target.url} {target.flags}").err
    assert target.point() == point


def test_the_old_key_alone_restores_the_last_good_point(nodes):
    target = Target(nodes, encrypted=True)
    node = nodes.node(**target.options).start()
    point = [ship(node, n) for n in range(4)][-1]
    node.stop()
    node.options["backup-recipients"] = make_identity(target.path.with_suffix(".lost"))[1]
    node.start().wait_log("shipped a new full backup")
    ship(node, "later"), node.stop()
    assert target.point("--until", point[0]) == point
    assert f"the last good point is revision {point[0]} " in target.restore(status=77)[1]


def test_a_heartbeat_that_cannot_be_read_fails_a_verification(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    node = nodes.node(**target.options).start()
    ship(node, "a")
    (name,) = wait_until(lambda: [key for key in list(s3.objects) if key.endswith("heartbeat")], "a heartbeat")
    node.stop()
    ctl, verify, rule = Ctl(nodes), f"backup --verify {target.url} {target.flags}", s3.refuse("get", "heartbeat")
    assert "AccessDenied" in ctl(verify, status=7).err
    rule.end(), s3.store(name, b"")
    (problem,) = ctl.json(verify, status=10)["problems"]
    assert "the heartbeat cannot be read" in problem
    ctl(f"backup --list {target.url} {target.flags}")
