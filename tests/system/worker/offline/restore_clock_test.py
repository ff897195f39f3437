"""--until TIME and revert --from, while the clocks of leader and shipper jump.

tests/unit/worker/backup/chain/chain_time_test.c has the rule itself.
"""

import datetime
import json
import pathlib
import time

import pytest
import requests

from ctl import Ctl, ready
from nodes import PATIENCE, wait_until
from offline import wrong_clock
from shipping import Target, put, ship


class Clock:
    """The time of day of one node."""

    def __init__(self, node):
        self.path = pathlib.Path(f"{node.data}.clock")
        self.set(0)
        self.environment = wrong_clock(file=self.path)

    def set(self, seconds):
        draft = self.path.with_suffix(".draft")
        draft.write_text(f"{seconds:+d}\n")
        draft.rename(self.path)


def now():
    time.sleep(0.01)
    moment = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
    time.sleep(0.01)
    return moment


def revision_at(node, moment):
    return requests.get(f"{node.url}/v1/revision", params={"time": moment}, timeout=PATIENCE).json()["revision"]


@pytest.mark.parametrize("seconds, writes", [(120, 1), (2 * 86400, 3), (-365 * 86400, 1)])
def test_a_time_means_what_it_means_to_the_cluster_after_its_clock_has_jumped(nodes, seconds, writes):
    target = Target(nodes)
    node = nodes.node(**target.options)
    clock = Clock(node)
    node.start(**clock.environment)
    ship(node, "first"), ship(node, "second")
    earlier = now()
    ship(node, "third")
    clock.set(seconds)
    for n in range(writes):
        ship(node, f"jumped/{n}")
    clock.set(0)
    dated = requests.get(f"{node.url}/v1/revision", params={"revision": 4 + writes}, timeout=PATIENCE).json()["time"]
    lead = datetime.datetime.fromisoformat(dated) - datetime.datetime.fromisoformat(earlier)
    assert lead.total_seconds() / seconds > 0.99
    for n in range(20):
        revision = put(node, f"good/{n}")
    moment = now()
    ship(node, "later")
    assert target.point("--until", moment)[0] == revision_at(node, moment) == revision
    assert target.point("--until", earlier)[0] == (3 if seconds > 0 else revision_at(node, earlier))
    plan = Ctl(nodes, node)(f"revert --from {target.url} --to {moment} --all --json --dry-run '*'").out
    assert [json.loads(line)["key"] for line in plan.splitlines()] == ["later"]


def test_the_fast_clock_of_the_shipper_does_not_cut_a_restore_short(nodes):
    target = Target(nodes)
    ctl, leader = ready(nodes)
    shipper = nodes.node("n2", **target.options)
    clock = Clock(shipper)
    shipper.start(**clock.environment)
    # It must not become the leader, as any voter does when the leader's sync is late.
    ctl(f"add n2 {shipper.peer} --learner")
    shipper.wait_log("shipped a new full backup")
    clock.set(3600)

    def ship_by_follower(key):
        revision = put(leader, key)
        wait_until(lambda: any(f"-r{revision}-" in path.name for path in target.files("*")))
        return revision

    revisions = [ship_by_follower(n) for n in range(5)]
    moment = now()
    ship_by_follower("later")
    assert target.point("--until", moment)[0] == revision_at(leader, moment) == revisions[-1]


def test_an_idle_cluster_is_restored_to_a_time_after_its_last_file(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options, backup_heartbeat="300ms").start()
    point, moment, seen = ship(node, "a"), now(), set()

    def has_beaten_since():
        seen.update(path.read_bytes() for path in target.path.glob("*/heartbeat"))
        return len(seen) > 3

    wait_until(has_beaten_since)
    assert target.point("--until", moment) == point
