"""A nemesis that gives the cluster a continuous backup, and hurts shippers and target. The workloads must not notice, and what the
target has must lead to the cluster's state hashes."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import time

from nemeses import kill_and_start, leader_of, nemesis
from nodes import BUILD, PATIENCE, wait_until
from shipping import Target, shipper_of
from under_load import metric_of, status


def configure(world, text):
    pathlib.Path(world.conf).write_text(text, encoding="ascii")
    for node in world.all:
        node.hang_up()


def wait_present(world):
    node = leader_of(world)
    revision = wait_until(lambda: status(node))["revision"]
    wait_until(lambda: metric_of(node, "backup_point_revision") >= revision, f"revision {revision} on the target", 2 * PATIENCE)
    return revision


@nemesis("backup", goes_on=False, alone=True)
def shippers_and_target_fail(world, dice, seconds):
    target = Target(world, encrypted=True)

    def pause_the_worker(node):
        node.signal(signal.SIGSTOP, "backup"), time.sleep(seconds), node.signal(signal.SIGCONT, "backup")

    def take_the_target_away(_):
        away = target.path.rename(target.path.with_suffix(".away"))
        time.sleep(seconds / 2), away.rename(target.path)

    harms = [pause_the_worker, take_the_target_away, lambda node: node.kill("backup"), lambda node: kill_and_start([node], seconds / 2)]
    configure(world, "[backup]\n" + "".join(f"{name.removeprefix('backup_')} = {value}\n" for name, value in target.options.items()))
    for harm in dice.sample(harms, 2):
        wait_present(world), harm(shipper_of(world.all))
    for node in world.all:
        node.be_there()
    revision = wait_present(world)
    configure(world, "")
    wait_until(lambda: not any("backup" in node.workers() for node in world.all), "the end of the shippers")
    command = [f"{BUILD}/holdfastctl", "-c", os.devnull, "--json", "backup", "--verify", target.url, *target.flags.split()]
    report = json.loads(subprocess.run(command, capture_output=True, timeout=4 * PATIENCE, check=False).stdout)
    shutil.rmtree(target.path)
    # These logs hold less than a second.
    assert all(problem.startswith("there is a gap") for problem in report["problems"]), report
    assert len({span["history"] for span in report["spans"]}) == 1 and report["spans"][-1]["to"]["revision"] >= revision, report
