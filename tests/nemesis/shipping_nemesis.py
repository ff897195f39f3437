"""A nemesis that gives the cluster a continuous backup, and hurts shippers and target. The workloads must not notice, and what the
target has must lead to the cluster's state hashes. The heartbeat must go on, and a node that stops must ship its writes or warn."""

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


def wait_heartbeat(target):
    def read():
        return [path.read_bytes() for path in target.path.glob("*/heartbeat")]

    before = read()
    wait_until(lambda: read() != before, "a new heartbeat")


def stop_together(nodes):
    """Returns the highest revision of a node that has stopped without a warning."""
    before = [(node, wait_until(lambda node=node: status(node))["revision"], len(node.log())) for node in nodes]
    for node in nodes:
        node.signal(signal.SIGTERM)
    for node in nodes:
        assert node.wait_exit() == 0, node.log()
        node.wait_log("stopped status=0")  # the log comes through a pipe
    return max((revision for node, revision, seen in before if "may lack its last writes" not in node.log()[seen:]), default=0)


@nemesis("backup", goes_on=False, alone=True)
def shippers_and_target_fail(world, dice, seconds):
    target = Target(world, encrypted=True)
    target.options["backup_heartbeat"] = "200ms"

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
    wait_heartbeat(target)
    # The others stop before one of them can step in.
    shipper = shipper_of(world.all)
    revision = max(revision, stop_together([shipper]), stop_together([node for node in world.all if node is not shipper]))
    pathlib.Path(world.conf).write_text("", encoding="ascii")
    for node in world.all:
        node.launch()
    command = [f"{BUILD}/holdfastctl", "-c", os.devnull, "--json", "backup", "--verify", target.url, *target.flags.split()]
    report = json.loads(subprocess.run(command, capture_output=True, timeout=4 * PATIENCE, check=False).stdout)
    shutil.rmtree(target.path)
    # These logs hold less than a second.
    assert all(problem.startswith("there is a gap") for problem in report["problems"]), report
    assert len({span["history"] for span in report["spans"]}) == 1 and report["spans"][-1]["to"]["revision"] >= revision, report
