"""holdfastctl backup --check, and the nodes that read the heartbeat."""

import json
import shutil
import signal
import time

import pytest

from api_client import Api
from ctl import Ctl, ready
from nodes import PATIENCE, wait_until
from offline import offline
from s3_mock import BUCKET, S3
from shipping import (Target, copy_data, findings, history_of, make_identity, private_file, promote, put, ship, shipper_of,
                      wait_followed, wait_shipped)
from under_load import leader_of, metric_of

SPLIT, GAP = "continuous_backup_split", "continuous_backup_gap"


@pytest.fixture
def s3():
    with S3() as server:
        server.page = 1000
        yield server


def ship_second_base(target, node):
    """New recipients bring a new base. The target's identity file gets both keys."""
    other, recipient = make_identity(target.path.with_suffix(".new"))
    target.keys["identity"].write_text(target.keys["identity"].read_text() + other.read_text())
    node.stop()
    node.options["backup-recipients"] = recipient
    node.start().wait_log("shipped a new full backup")
    return ship(node, "after the second base")


def test_a_healthy_cluster_passes_and_all_its_nodes_see_one_target(nodes):
    target = Target(nodes, encrypted=True)
    ctl, *cluster = ready(nodes, 3, **target.options, backup_heartbeat="300ms")
    wait_shipped(*cluster)
    revision = put(leader_of(cluster), "a")
    report = ctl.json(f"backup --check {target.url} {target.flags}")
    assert (report["healthy"], report["problems"], report["warnings"], report["key"]) == (True, [], [], "fits")
    assert (report["revision"], report["history"], report["from"]["revision"]) == (revision, history_of(cluster[0]), 1)
    assert "pass it with --identity" in ctl("backup --check").out
    assert "another key" in ctl(f"backup --check --identity {make_identity(target.path.with_suffix('.x'))[0]}", status=7).err
    wait_until(lambda: sum(metric_of(node, "backup_target_confirmed") for node in cluster) == 2, "two nodes that confirm")
    assert not {code for code in findings(ctl) if code in (SPLIT, GAP)}
    ctl("backup --check --list", status=2), ctl("backup", status=2)


def test_a_member_with_other_recipients_brings_a_warning(nodes):
    target = Target(nodes, encrypted=True)
    ctl, *cluster = ready(nodes, 3, **target.options)
    wait_shipped(*cluster)
    odd = next(node for node in cluster if not metric_of(node, "backup_shipping"))
    odd.stop()
    odd.options["backup-recipients"] += "," + make_identity(target.path.with_suffix(".new"))[1]
    odd.start()
    ctl("wait-ready --cluster")
    assert "warning: the nodes do not all have the same [backup] recipients" in ctl(f"backup --check {target.url} {target.flags}").err


def test_a_delta_that_a_copy_of_the_disk_has_left_fails_the_check_and_brings_a_base(nodes):
    target, aside = Target(nodes), Target(nodes)
    options = {"backup_heartbeat": "0s", "supervisor_silence": "10m"}
    ctl, node = ready(nodes, **target.options, **options)
    wait_shipped(node), ship(node, "a")
    copy = nodes.node("copy", **aside.options, **options)
    copy.id = node.id
    node.freeze(), copy_data(node, copy.data), shutil.copytree(target.path, aside.path, dirs_exist_ok=True), node.thaw()
    before = set(aside.files("delta"))
    copy.start(), wait_until(lambda: set(aside.files("delta")) - before, "a delta of the copy"), copy.stop()
    node.signal(signal.SIGSTOP, "backup")
    for n in range(9):
        put(node, n)
    node.signal(signal.SIGCONT, "backup")
    wait_shipped(node)
    for delta in set(aside.files("delta")) - before:
        shutil.copy(delta, target.path / delta.relative_to(aside.path))
    assert "continues a different log" in ctl("backup --check", status=10).err
    node.hang_up()
    wait_until(lambda: len(target.files("base")) == 2, "a new base")
    wait_until(lambda: GAP in findings(ctl), "the finding")
    point = ship(node, "b")
    assert target.point() == point
    ctl(f"backup --check --since {point[0]}")


def test_without_a_target_it_fails_and_without_a_heartbeat_doctor_has_not_checked(nodes):
    ctl, node = ready(nodes)
    assert "has no continuous backup" in ctl("backup --check", status=10).err
    node.stop()
    node.options |= Target(nodes).options | {"backup_heartbeat": "0s"}
    ship(node.start(), "a")
    assert "it is not encrypted" in ctl("backup --check").out and "not checked" in ctl("doctor --read-only").out


def test_a_caller_who_is_no_admin_must_name_the_target(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options)
    wait_shipped(node)
    token = private_file(target.path.with_suffix(".token"), Api(node).principal("cron", "read keys a"))
    Api(node).protect()
    assert "specify the target" in ctl(f"backup --check --token-file {token}", status=2).err
    ctl(f"backup --check {target.url} --token-file {token}")


def test_a_change_without_a_revision_must_arrive_too(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options, backup_heartbeat="1s", supervisor_silence="10m")
    token = private_file(target.path.with_suffix(".token"), Api(node).principal("cron", "read keys a"))
    revision, check = ship(node, "a")[0], f"backup --check {target.url} --token-file {token}"
    wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
    node.signal(signal.SIGSTOP, "backup")
    Api(node).protect()
    assert f"a change after the cluster's revision {revision} has not arrived" in ctl(check, status=10).err
    node.signal(signal.SIGCONT, "backup")
    ctl(check)


def test_it_waits_until_the_node_knows_that_its_first_base_has_arrived(nodes, s3):
    target, upload = Target(nodes, f"s3://{BUCKET}", s3.credentials()), s3.hold("put", "/base/")
    ctl, node = ready(nodes, **target.options, supervisor_silence="10m")
    wait_until(lambda: upload.keys, "the upload of a base")
    node.signal(signal.SIGSTOP, "backup"), upload.end()
    wait_until(lambda: upload.keys[0] in s3.objects, "the base")
    s3.counts.clear()
    process = ctl.start(f"-o json backup --check {target.flags} --timeout {PATIENCE}s")
    wait_until(lambda: process.poll() is not None or s3.counts["list"] > 20, "several looks at the target")
    node.signal(signal.SIGCONT, "backup")
    assert json.loads(ctl.finish(process).out)["warnings"] == []


def test_a_target_that_an_idle_cluster_has_left_fails_by_its_heartbeat(nodes):
    target, left = Target(nodes), Target(nodes)
    ctl, node = ready(nodes, **target.options, backup_heartbeat="300ms")
    ship(node, "a"), wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
    node.freeze(), shutil.copytree(target.path, left.path, dirs_exist_ok=True), node.thaw()
    time.sleep(1)  # three periods
    assert "the heartbeat is overdue" in ctl(f"backup --check {left.url}", status=10).err
    assert ctl.json("backup --check")["warnings"] == []


def test_the_key_must_open_the_deltas_after_the_newest_base(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials(), encrypted=True)
    ctl, node = ready(nodes, **target.options)
    ship(node, "a"), s3.refuse("put", "/base/")
    other, recipient = make_identity(target.path.with_suffix(".new"))
    for recipients in recipient, target.options["backup_recipients"]:
        node.stop()
        node.options["backup-recipients"] = recipients
        ship(node.start(), "b")
        assert "another key" in ctl(f"backup --check {target.flags}", status=7).err
    target.keys["identity"].write_text(target.keys["identity"].read_text() + other.read_text())
    assert ctl.json(f"backup --check {target.flags}")["key"] == "fits"


def test_it_fails_where_a_restore_would_read_another_history(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options, backup_heartbeat="300ms")
    ship(node, "a")
    outer = history_of(node)
    for folder in outer, "", outer:
        node.stop()
        node.options["backup-target"] = f"{target.url}/{folder}"
        last = ship(node.start(), "a")
    beat = target.path / outer / outer / "heartbeat"
    now = time.time()
    wait_until(lambda: beat.exists() and beat.stat().st_mtime > now, "a heartbeat")
    for history in "", outer, f"{outer}/{outer}":
        ctl(f"backup --check {target.url}/{history}", status=0 if target.point(history=history) == last else 10)


def test_a_new_target_that_one_node_confirms_is_no_finding_while_another_is_down(nodes):
    old, new = Target(nodes), Target(nodes)
    _, *cluster = ready(nodes, 3, **old.options, backup_heartbeat="300ms")
    put(leader_of(cluster), "a"), wait_shipped(*cluster)
    first = shipper_of(cluster)
    for node in sorted(cluster, key=lambda node: node is first):
        node.stop()
        node.options["backup-target"] = new.url
        node.start()
        wait_until(lambda: node is first or metric_of(node, "backup_target_differs") or metric_of(node, "backup_shipping"), "its look")
    wait_until(lambda: sum(metric_of(node, "backup_target_confirmed") for node in cluster) == 2, "two nodes that confirm")
    shipper = shipper_of(cluster)
    next(node for node in cluster if node is not shipper and node is not leader_of(cluster)).stop()
    wait_until(lambda: SPLIT not in findings(Ctl(nodes, shipper)), "the other node's word to count")


def test_a_heartbeat_that_was_left_behind_promises_nothing(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options)
    ship(node, "a")
    wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
    first = target.files("base")[0]
    node.stop()
    node.options |= {"backup-heartbeat": "0s", "backup-retention": "1s"}
    node.start()
    wait_until(lambda: put(node, "a") and not first.exists(), "the pruning")
    node.stop()
    node.options["backup-retention"] = "7d"
    ship(node.start(), "b")
    ctl("backup --check")
    assert GAP not in findings(ctl)


def test_a_cluster_whose_target_ends_with_a_history_is_found_and_warned_of(nodes):
    target = Target(nodes)
    primary = nodes.node(**target.options).start()
    old, outer = ship(primary, "old"), history_of(primary)
    inner_url = f"{target.url}/{outer}"
    node, second = (wait_followed(target.standby(backup_follow=inner_url).start(), old) for _ in range(2))
    primary.stop(), promote(node, "--force"), node.stop()
    node.options["backup-target"] = node.options.pop("backup-follow")
    node.start()
    last = [ship(node, n) for n in range(5)][-1]
    ctl, inner = Ctl(nodes, node), f"{outer}/{history_of(node)}"
    assert [target.point(), target.point(history=outer), target.point(history=inner)] == [last] * 3
    assert target.point("--until", old[0], history=outer) == old
    for url in target.url, inner_url:
        assert [span["history"] for span in ctl.json(f"backup --verify {url}")["spans"]] == [outer, inner]
        assert f"warning: generation {inner} is nested in another" in ctl(f"backup --check {url}").err
    code, said = offline(node, "--test")
    assert code == 0 and "ends with the name of a history" in said and "continuous_backup_nested" in findings(ctl)
    assert f"generation {inner} is newer" in promote(second, status=75)
    third = wait_followed(target.standby(backup_follow=inner_url).start(), last)
    third.stop(), node.stop(), target.path.rename(target.path.with_name("away"))
    assert f"promoted at revision {last[0]} " in promote(third.start(), "--force")


def test_a_node_with_another_target_shows_and_fails_the_check_once_it_ships(nodes, s3):
    target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
    ctl, *cluster = ready(nodes, 3, **target.options, backup_heartbeat="300ms", supervisor_silence="10m")
    wait_shipped(*cluster), put(leader_of(cluster), "a"), wait_shipped(*cluster)
    shipper = shipper_of(cluster)
    stray = next(node for node in cluster if node is not shipper)
    others = [node for node in cluster if node is not stray]
    with S3() as elsewhere:
        stray.stop()
        stray.options["credentials"] = private_file(target.path.with_suffix(".stale"), elsewhere.credentials())
        stray.start()
        wait_until(lambda: SPLIT in findings(ctl), "the finding")
        for node in others:
            node.signal(signal.SIGSTOP, "backup")
        revision = put(leader_of(cluster), "b")
        wait_until(lambda: metric_of(stray, "backup_point_revision") == revision, "the write on the other target")
        assert f"revision {revision} has not arrived" in ctl(f"backup --check {target.flags}", status=10).err
        stray.stop()
    for node in others:
        node.signal(signal.SIGCONT, "backup")
    stray.options["credentials"] = target.keys["credentials"]
    stray.start()
    wait_until(lambda: not findings(ctl) & {SPLIT, GAP}, "the end of the findings")
    ctl(f"backup --check {target.flags}")


def test_a_node_that_steps_in_and_misses_files_is_doubted_until_the_others_find_its_heartbeat(nodes):
    target = Target(nodes)
    ctl, *cluster = ready(nodes, 3, **target.options, backup_heartbeat="300ms", supervisor_silence="10m")
    wait_shipped(*cluster)
    revision = put(leader_of(cluster), "a")
    wait_until(lambda: all(metric_of(node, "backup_point_revision") == revision for node in cluster), "all nodes to know the point")
    for node in cluster:
        node.signal(signal.SIGSTOP, "backup")
    # Of the other two, at least one has confirmed nothing, because it ships.
    heir = max(cluster, key=lambda node: metric_of(node, "backup_target_confirmed"))
    target.lose_history(), heir.kill("backup")
    wait_until(lambda: {SPLIT, GAP} <= findings(ctl), "both findings")
    for node in set(cluster) - {heir}:
        node.signal(signal.SIGCONT, "backup")
    wait_until(lambda: findings(ctl) & {SPLIT, GAP} == {GAP}, "the nodes to agree")


def test_older_bases_that_vanish_are_missed_also_after_a_restart(nodes):
    target = Target(nodes, encrypted=True)
    ctl, node = ready(nodes, **target.options)
    wait_shipped(node), ship(node, "a"), ship(node, "b"), wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
    last, verify = ship_second_base(target, node), f"backup --verify {target.url} {target.flags}"
    assert "reaches back only to" in ctl(f"{verify} --since 1h").err
    target.files("base")[0].unlink()
    for go_on in node.hang_up, lambda: (node.stop(), node.start()):
        assert "its older full backups are missing" in ctl(f"{verify} --since 2", status=10).err
        go_on()
        wait_until(lambda: GAP in findings(ctl), "the finding")
        assert "it should reach back to revision 1 of" in ctl("backup --check", status=10).err
        assert metric_of(node, "backup_gaps_total") == 1
    ctl(f"backup --check --since {last[0]}"), ctl(verify)


def test_a_hole_before_the_newest_base_and_a_foreign_base_fail_it(nodes):
    target = Target(nodes, encrypted=True)
    ctl, node = ready(nodes, **target.options)
    wait_shipped(node), ship(node, "a"), ship(node, "b"), ship(node, "c")
    victim = target.files("delta")[-2]
    ship_second_base(target, node)
    whole = victim.read_bytes()
    victim.unlink()
    assert "there is a gap" in ctl("backup --check", status=10).err
    victim.write_bytes(whole)
    first, second = target.files("base")
    second.write_bytes(first.read_bytes())
    assert "it belongs to another backup" in ctl(f"backup --check {target.flags}", status=10).err


def test_what_a_shorter_retention_has_removed_is_not_missed(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options, backup_retention="1s", backup_heartbeat="1h")
    wait_shipped(node)
    first = target.files("base")[0]
    wait_until(lambda: put(node, "a") and not first.exists(), "the end of the first base")
    node.stop()
    node.options["backup-retention"] = "7d"
    ship(node.start(), "b")
    assert ctl.json("backup --check")["from"]["revision"] > 1 and GAP not in findings(ctl)


def put_earlier_names(s3, count):
    """Names of a base, and of a delta for each second, that lead to the only base. A restored cluster has room below its first index."""
    (base,) = (key for key in s3.objects if "/base/" in key)
    history, last, now = base.split("/")[0], int(base.split("/")[2][:16]), time.time()
    for index in range(last - count, last + 1):
        rest = f"-r{index - 9}-{time.strftime('%Y%m%dT%H%M%S', time.gmtime(now - 60 - 0.99 * (last - index)))}.000Z-00000000-00000000.zst"
        place = f"delta/{index // 10**7:09}/{index // 10**4 % 1000:03}/{index:016}-n1" if index > last - count else f"base/{index:016}"
        s3.store(f"{history}/{place}{rest}", bytes(100))


def test_it_lists_each_name_once_and_reads_three_files(nodes, s3):
    """A week has 605 pages of names. Here are 100, which it lists in four ranges at once."""
    source, target = Target(nodes), Target(nodes, f"s3://{BUCKET}", s3.credentials())
    first = nodes.node(**source.options).start()
    ship(first, "a"), first.stop()
    node = source.restore()[0]
    node.options |= target.options | {"supervisor_silence": "10m"}
    wait_shipped(node.start()), ship(node, "b")
    wait_until(lambda: any(key.endswith("heartbeat") for key in list(s3.objects)), "a heartbeat")
    node.signal(signal.SIGSTOP, "backup")
    put_earlier_names(s3, 4000)
    s3.page = 40
    s3.counts.clear()
    ctl, rule = Ctl(nodes, node), s3.hold("list", "/delta/")
    process = ctl.start(f"-o json backup --check {target.flags}")
    wait_until(lambda: len(rule.keys) >= 4, "four lists at once")
    rule.end()
    report = json.loads(ctl.finish(process).out)
    assert report["revision"] - report["from"]["revision"] > 4000
    assert 100 < s3.counts["list"] + s3.counts["versions"] < 120 and s3.counts["get"] <= 3, s3.counts
    s3.refuse("list", "/delta/", times=1)
    assert "AccessDenied" in ctl(f"backup --check {target.flags}", status=7).err
    node.signal(signal.SIGCONT, "backup")
