"""A standby beside copies of the primary's disks, and what stays on a target after a promotion."""

import os
import re
import shutil

from ctl import Ctl, ready
from nodes import wait_until
from shipping import Target, copy_data, findings, history_of, promote, put, ship, wait_followed, wait_shipped
from under_load import metric_of


def test_a_standby_that_follows_a_copy_of_the_primary_is_not_promoted(nodes):
    target = Target(nodes)
    options = target.options | {"backup_heartbeat": "300ms", "supervisor_silence": "10m"}
    ctl, primary = ready(nodes, **options)
    standby = wait_followed(target.standby().start(), ship(primary, "a"))
    copy, moved = nodes.node("copy", **options), history_of(primary, 2)
    copy.id = primary.id
    primary.freeze(), copy_data(primary, copy.data)
    wait_followed(standby, ship(copy.start(), "of the copy"))
    primary.thaw(), primary.wait_log("begins a new history")
    ship(primary, "of the primary")
    has_noticed = "continuous_backup_rival" in findings(ctl)
    primary.kill_all()
    wait_followed(standby, ship(copy, "later"))
    copy.stop()
    assert f"generation {moved} is newer" in promote(standby, status=75) and has_noticed
    assert f"later writes may be lost: generation {moved}" in promote(standby, "--force")


def test_a_copy_that_the_primary_has_outlived_stops_a_promotion_only_until_its_history_is_moved(nodes):
    target = Target(nodes)
    options = target.options | {"backup_heartbeat": "300ms"}
    primary, copy = nodes.node(**options).start(), nodes.node("copy", **options)
    ship(primary, "a")
    copy.id, stale = primary.id, history_of(primary, 2)
    primary.stop(), copy_data(primary, copy.data), ship(primary.start(), "b")
    standby = wait_followed(target.standby().start(), ship(primary, "c"))
    ship(copy.start(), "of the copy"), copy.stop()
    standby.wait_log(stale)
    for key in "de":
        last = ship(primary, key)
        wait_followed(standby, last)
    primary.kill_all()
    assert f"generation {stale}" in promote(standby, status=75)
    (target.path / stale).rename(target.path.with_name("moved"))
    assert f"promoted at revision {last[0]} " in promote(standby)


def test_a_standby_that_is_ahead_of_a_new_target_is_not_promoted(nodes):
    target, new = Target(nodes), Target(nodes)
    primary = nodes.node(**target.options).start()
    ship(primary, "a"), primary.stop(), copy_data(primary, primary.data + ".copy"), primary.start()
    for n in range(60):
        put(primary, n)
    standby = wait_followed(target.standby().start(), wait_shipped(primary))
    standby.stop(), primary.stop(), shutil.rmtree(primary.data), os.rename(primary.data + ".copy", primary.data)
    primary.options["backup-target"] = standby.options["backup-follow"] = new.url
    point = ship(primary.start(), "kept")
    primary.stop()
    assert "without the standby's revision 62" in promote(standby.start(), status=75)
    assert findings(Ctl(nodes, standby)) >= {"standby_stuck"}
    standby.stop(), shutil.rmtree(standby.data)
    wait_followed(standby.start(), point)


def test_a_promotion_tells_the_age_of_the_heartbeat_and_plain_files_after_it_are_reported(nodes):
    target = Target(nodes, encrypted=True)
    primary = nodes.node(**target.options, backup_heartbeat="300ms").start()
    standby = wait_followed(target.standby().start(), ship(primary, "a"))
    wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
    history = history_of(primary)
    primary.stop()
    said = promote(standby, "--force")
    standby.stop()
    standby.options["backup-target"] = standby.options.pop("backup-follow")
    ship(standby.start(), "b")
    assert "continuous_backup_unencrypted" in findings(Ctl(nodes, standby)) and "is not encrypted, although" in standby.log()
    assert "warning: a key was given" in Ctl(nodes, standby)(f"backup --check {target.flags}").err
    assert re.search(rf"from the history {history}, whose last heartbeat is of \S+, .*\d+ s ago", said)
    standby.stop()
    standby.options["backup-recipients"] = target.options["backup_recipients"]
    ship(standby.start(), "c")
    assert metric_of(standby, "backup_unencrypted") == 0


def test_a_standby_has_a_metric_for_an_overdue_heartbeat(nodes):
    target = Target(nodes)
    primary, standby = nodes.node(**target.options, backup_heartbeat="300ms").start(), target.standby().start()
    wait_followed(standby, ship(primary, "a"))
    # A heartbeat that the files have left behind counts as turned off.
    seen = set()
    wait_until(lambda: seen.update(path.read_bytes() for path in target.path.glob("*/heartbeat")) or len(seen) > 2, "new heartbeats")
    primary.stop()
    wait_until(lambda: metric_of(standby, "standby_heartbeat_overdue") == 1, "an overdue heartbeat")
    primary.start()
    wait_until(lambda: metric_of(standby, "standby_heartbeat_overdue") == 0, "the next heartbeat")
