"""[backup] target: who ships, what stays on the target, and what its faults do to the cluster."""

import os
import shutil
import signal
import subprocess
import time

import pytest

from ctl import Ctl, ready
from guarded import guarded
from nodes import BUILD, wait_until
from offline import offline, wrong_clock
from shipping import GAP_PAUSE, SHORT_LOG, Target, make_identity, outrun_the_log, private_file, put, ship, shipper_of, wait_shipped
from under_load import leader_of, metric_of, status


def spans(ctl, target, command="--verify", **how):
    report = ctl.json(f"backup {command} {target.url} {target.flags}", **how)
    return [(span["from"]["revision"], span["to"]["revision"]) for span in report["spans"]]


def begin_outage(target, cluster):
    """Moves the target away, and returns where to. Each node has failed on it by then, so none reads its log before it is back."""
    away = target.path.rename(target.path.with_name("away"))
    put(cluster[0], "a")
    for node in cluster:
        node.wait_log("the continuous backup cannot use the target.*No such file")
    return away


def test_a_follower_ships_and_another_node_goes_on_where_its_files_end(nodes):
    target = Target(nodes, encrypted=True)
    ctl, *cluster = ready(nodes, 3, **target.options)
    wait_shipped(*cluster)
    guarded(cluster)
    points, alive = [], list(cluster)
    for harm in lambda node: node.signal(signal.SIGSTOP, "backup"), lambda node: node.kill_all():
        shipper = shipper_of(alive)
        alive.remove(shipper)
        harm(shipper)
        running = [node for node in cluster if node.process.poll() is None]
        put(leader_of(running), shipper.id)
        points.append(wait_shipped(*running))
    assert len(target.files("base")) == 1 and spans(ctl, target) == [(1, 3)]
    assert [target.point("--until", revision) for revision, _ in points] == points


def test_an_idle_cluster_ships_nothing_and_its_point_does_not_age(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options)
    ship(node, "a")
    files = target.files("*")
    time.sleep(2)
    assert target.files("*") == files and metric_of(node, "backup_point_age_seconds") == 0
    assert "The continuous backup was current 0 s ago" in ctl("doctor --read-only").out


def test_a_stop_and_a_purge_ship_the_last_writes_first(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options | {"backup_interval": "1m"})
    wait_shipped(node)  # the first delta has the backup's record, so all writes wait for the interval
    put(node, "a")
    ctl(f"compact {put(node, 'a', 'new')}")
    assert "does not reach [backup] target" in ctl("purge").err
    revision = put(node, "b")
    assert node.stop() == 0 and spans(ctl, target) == [(1, revision)]


def test_after_a_short_outage_there_is_no_gap_and_after_a_long_one_it_is_named(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options, **SHORT_LOG)
    wait_shipped(node)
    away = begin_outage(target, [node])
    wait_until(lambda: metric_of(node, "backup_point_age_seconds") > 5)
    assert "continuous_backup_old" in [finding["code"] for finding in ctl.json("doctor --read-only")["findings"]]
    away.rename(target.path)
    before = wait_shipped(node)
    assert spans(ctl, target) == [(1, 2)]

    target.path.rename(away)
    outrun_the_log(node)
    away.rename(target.path)
    node.hang_up()
    after, last = wait_shipped(node), ship(node, "b")
    assert "has a gap after revision 2 " in node.log() and metric_of(node, "backup_gaps_total") == 1
    assert spans(ctl, target, "--list") == spans(ctl, target, status=10) == [(1, 2), (after[0], last[0])]
    said = target.restore("--until", 3, status=65)[1]
    assert "there is a gap" in said and "last good point is revision 2 " in said and f"next one is revision {after[0]} " in said
    assert [target.point("--until", 2), target.point()] == [before, last]


def test_a_gap_ends_with_the_outage_if_no_member_has_its_entries(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3, **target.options, **SHORT_LOG)
    wait_shipped(*cluster)
    away = begin_outage(target, cluster)
    for node in cluster:
        outrun_the_log(node)
    # Each try ends with a report, at which a node tells the others that its log has moved on.
    for node, tries in [(node, metric_of(node, "backup_shipping_failures_total")) for node in cluster]:
        wait_until(lambda: metric_of(node, "backup_shipping_failures_total") > tries + 1, "two more tries")
    away.rename(target.path)
    assert wait_shipped(*cluster) == target.point()
    logs = "".join(node.log() for node in cluster)
    assert "has a gap after" in logs and GAP_PAUSE not in logs


def test_a_member_with_a_longer_log_prevents_a_gap(nodes):
    target = Target(nodes)
    ctl, keeper, *others = ready(nodes, 3, **target.options, **SHORT_LOG, supervisor_silence="10m")
    keeper.stop()
    keeper.options["log-budget"] = "256MiB"
    wait_shipped(keeper.start(), *others)
    keeper.signal(signal.SIGSTOP, "backup")
    away = begin_outage(target, others)
    for node in others:
        outrun_the_log(node, follower=keeper)
    away.rename(target.path)
    wait_until(lambda: any(GAP_PAUSE in node.log() for node in others), "a pause")
    for node in others:
        node.signal(signal.SIGSTOP, "backup")
    keeper.signal(signal.SIGCONT, "backup")
    last = wait_shipped(keeper, *others)
    assert spans(ctl, target) == [(1, last[0])]
    for node in others:
        node.signal(signal.SIGCONT, "backup")


def test_a_shipper_that_was_held_up_looks_at_the_target_before_it_reports_a_gap(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3, **target.options, **SHORT_LOG, supervisor_silence="10m")
    wait_shipped(*cluster), put(cluster[0], "a"), wait_shipped(*cluster)
    (late := shipper_of(cluster)).signal(signal.SIGSTOP, "backup")
    others, away = [node for node in cluster if node is not late], target.path.rename(target.path.with_name("away"))
    for node in cluster:
        outrun_the_log(node)
    away.rename(target.path)
    wait_shipped(*cluster), put(late, "b"), wait_shipped(*cluster)
    for node in others:
        node.signal(signal.SIGSTOP, "backup")
    time.sleep(2)  # or it would give way to them, and begin again
    put(late, "c"), late.signal(signal.SIGCONT, "backup")
    assert wait_shipped(*cluster) == target.point() and "has a gap" not in late.log()
    for node in others:
        node.signal(signal.SIGCONT, "backup")


def test_old_chains_end_but_never_the_last_one_nor_those_of_another_cluster(nodes):
    target = Target(nodes)
    other = nodes.node("other", **target.options).start()
    ship(other, "a"), ship(other, "b"), other.stop()
    foreign = set(target.files("*"))
    ctl, node = ready(nodes, **target.options, backup_retention="1s")
    wait_shipped(node), ship(node, "a")
    first = set(target.files("*")) - foreign
    wait_until(lambda: put(node, "a") and not first & set(target.files("*")), "the end of the first chain")
    last = wait_shipped(node)
    wait_until(lambda: len(set(target.files("base")) - foreign) == 1, "the last chain")
    time.sleep(1.5)
    assert foreign < set(target.files("*")) and len(spans(ctl, target)) == 2
    assert "2 generations" in target.restore(status=64)[1]
    history = status(node)["cluster"] + "-1"
    assert target.point(history=history) == last and "oldest point is" in target.restore("--until", 2, history=history, status=65)[1]


def test_a_restored_copy_with_the_same_configuration_has_a_history_of_its_own(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a")
    copy, _ = target.restore()
    copy.options |= node.options
    copy.start()
    points = {status(n)["cluster"]: ship(n, n.id) for n in (copy, node)}
    assert len(points) == 2 and {cluster: target.point(history=cluster + "-1") for cluster in points} == points


@pytest.mark.parametrize("writes", [0, 2, 9])
def test_a_disk_that_was_set_back_begins_a_new_history(nodes, writes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a"), node.stop()
    shutil.copytree(node.data, node.data + ".copy", symlinks=True)
    put(node.start(), "lost")
    lost = ship(node, "lost too")
    node.stop(), shutil.rmtree(node.data), os.rename(node.data + ".copy", node.data)
    away = target.path.rename(target.path.with_name("away"))
    node.start()
    time.sleep(1)
    for n in range(writes):
        put(node, n)
    away.rename(target.path)
    node.wait_log("begins a new history")
    kept, cluster = ship(node, "kept"), status(node)["cluster"]
    assert [target.point(history=f"{cluster}-{n}") for n in (1, 2)] == [lost, kept]


def test_a_reload_begins_and_ends_shipping_and_new_recipients_get_a_new_base(nodes):
    target = Target(nodes)
    conf = target.path.with_suffix(".conf")
    conf.touch()
    node = nodes.node(config=conf).start()
    put(node, "a")
    consensus = node.workers()["consensus"]
    target.keys["identity"], recipient = make_identity(target.path.with_suffix(".key"))
    other = make_identity(target.path.with_suffix(".other"))[1]
    for count, recipients in enumerate(("", other, f"{other},\n    {recipient}"), 1):
        conf.write_text(f"[backup]\ntarget = {target.url}\nrecipients = {recipients}\n")
        node.hang_up()
        wait_until(lambda: len(target.files("base")) == count)
    assert ship(node, "b") == target.point()
    target.lose_history(), node.hang_up()
    wait_until(lambda: target.files("base"), "a base on the emptied target")
    conf.write_text(""), node.hang_up()
    wait_until(lambda: "backup" not in node.workers() and metric_of(node, "backup_continuous") == 0)
    assert node.workers()["consensus"] == consensus and metric_of(node, 'worker_restarts_total{worker="backup"}') == 0


def test_a_target_that_was_emptied_gets_a_new_base(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a"), ship(node, "b"), time.sleep(0.5)
    target.lose_history()
    wait_until(lambda: ship(node, "c") and target.files("base"), "a new base")
    assert wait_shipped(node) == target.point()


def test_the_point_of_a_former_target_does_not_count(nodes):
    target = Target(nodes)
    conf = private_file(target.path.with_suffix(".conf"), f"[backup]\ntarget = {target.url}")
    ctl, node = ready(nodes, config=conf)
    ship(node, "a")
    conf.write_text(conf.read_text() + "-typo"), node.hang_up(), node.wait_log("cannot use the target")
    assert "has no known point" in ctl("doctor --read-only").out


def test_a_node_without_recipients_ships_nothing_into_an_encrypted_history(nodes):
    target = Target(nodes, encrypted=True)
    ctl, *cluster = ready(nodes, 3, **target.options)
    wait_shipped(*cluster)
    careless = next(node for node in cluster if node is not shipper_of(cluster))
    careless.stop(), careless.options.pop("backup-recipients")
    careless.start().wait_log("its files are encrypted")
    put(careless, "a")
    assert "continuous_backup_differs" in [finding["code"] for finding in ctl.json("doctor --read-only")["findings"]]
    for node in set(cluster) - {careless}:
        node.signal(signal.SIGSTOP, "backup")
    put(careless, "b"), wait_until(lambda: metric_of(careless, "backup_shipping_failures_total") > 2)
    for node in cluster:
        node.signal(signal.SIGCONT, "backup")
    assert {path.suffix for path in target.files("*")} == {".age"}


def test_the_last_survivor_ships_without_a_leader(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3, **target.options | {"backup_interval": "1m"})
    wait_shipped(*cluster)  # the first delta has the backup's record, so all writes wait for the interval
    survivor = (set(cluster) - {shipper_of(cluster), leader_of(cluster)}).pop()
    revision = put(survivor, "b")
    wait_until(lambda: status(survivor)["revision"] == revision)
    survivor.signal(signal.SIGSTOP, "backup")
    for node in set(cluster) - {survivor}:
        node.kill_all()
    wait_until(lambda: not status(survivor)["leader"]), survivor.signal(signal.SIGCONT, "backup")
    wait_until(lambda: metric_of(survivor, "backup_point_revision") == revision)
    assert target.point()[0] == revision


def test_a_shipper_with_a_fast_clock_neither_ends_old_chains_nor_makes_others_repeat_bases(nodes):
    target = Target(nodes, encrypted=True)
    _, *cluster = ready(nodes, 3)
    first, fast = set(cluster) - {leader_of(cluster)}
    put(first, "a")
    for n, (node, clock) in enumerate([(first, {}), (first, {}), (fast, wrong_clock("+30d")), (first, {})], 1):
        node.stop()
        plain = node.options
        node.options = plain | target.options | {"backup_recipients": make_identity(target.path.with_suffix(f".{n}"))[1]}
        node.start(**clock), wait_until(lambda: metric_of(node, "backup_shipped_files_total") > 0), time.sleep(1.5)
        assert len(target.files("base")) == n
        node.stop()
        node.options = plain
        node.start()


def test_shipping_goes_on_after_the_death_of_either_worker(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a")
    for name in "backup", "consensus":
        node.kill(name), node.wait_workers()
        assert ship(node, name) == target.point()
    assert len(target.files("base")) == 1


def test_a_node_whose_state_was_not_trusted_ships_a_new_base(nodes):
    target = Target(nodes)
    _, *cluster = ready(nodes, 3, **target.options)
    wait_shipped(*cluster)
    victim = next(node for node in cluster if node is not leader_of(cluster))
    put(victim, "a"), victim.stop()
    subprocess.run([os.path.join(BUILD, "tests/system/tool/rot"), victim.data, "a"], check=True)
    victim.launch().wait_log("(?s)quarantined.*the continuous backup shipped a new full backup")
    put(victim, "a", "new")
    assert wait_shipped(*cluster) == target.point()


def test_a_directory_leaves_room_on_its_filesystem(nodes):
    target = Target(nodes)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", target.path], check=True)
    try:
        node = nodes.node(**target.options).start()
        put(node, "a")
        node.wait_log("cannot ship a full backup.*less than 48 MiB would stay free")
        assert "no full backup" in Ctl(nodes)(f"backup --list {target.url}", status=10).err
    finally:
        subprocess.run(["umount", "--lazy", target.path], check=True)


@pytest.mark.parametrize("option, value, cause", [
    ("target", "backups", "absolute path"),
    ("target", "https://127.0.0.1/bucket", "endpoint_url"),
    ("target", "s3://id:SECRET@bucket", "belong in the credentials"),
    ("target", "s3://bucket", "no aws_access_key_id"),
    ("follow", "s3:///prefix", "bucket is missing"),
    ("recipients", "age1" + "q" * 58, "mistyped"),
    ("recipients", "AGE-SECRET-KEY-1" + "Q" * 58, "is a secret key"),
    ("recipients", "/etc/holdfast/backup.pub", "is not a key from age-keygen"),
])
def test_a_wrong_option_is_refused_with_its_cause_and_without_its_value(nodes, option, value, cause):
    code, said = offline(nodes.node(), "--test", f"--backup-{option}", value, AWS_ACCESS_KEY_ID="")
    assert code == 78 and cause in said and "SECRET" not in said
