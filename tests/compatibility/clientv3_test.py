"""Mutex, Election and STM of etcd's Go client, while leaders die. concurrency.go checks their guarantees.

Five leaders are killed. There is one holder at a time, and no transfer is lost.
"""

import json
import os
import subprocess

import programs
from clusters import Holdfast
from install import tell
from nodes import PATIENCE, wait_until

DEATHS = 5
ROUNDS_BETWEEN_FAULTS = 50
KINDS = ("locks", "elections", "transfers")


def counts_of(process):
    assert process.poll() is None, "it has found a broken guarantee; see its log"
    print(file=process.stdin, flush=True)
    return json.loads(process.stdout.readline())


def wait_rounds(process):
    before = counts_of(process)

    def enough():
        now = counts_of(process)
        return all(now[kind] >= before[kind] + ROUNDS_BETWEEN_FAULTS for kind in KINDS)

    wait_until(enough, "more rounds of each kind", 2 * PATIENCE)


def test_one_holder_and_no_lost_transfer(nodes):
    program = programs.build_go("concurrency", os.path.join(os.path.dirname(__file__), "concurrency.go"))
    cluster = Holdfast(nodes)
    with open(os.path.join(nodes.directory, "concurrency.log"), "wb") as log:
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
        process = subprocess.Popen([program, cluster.endpoints()], env=nodes.environment(), text=True, **streams)
    wait_rounds(process)
    for _ in range(DEATHS):
        leader = cluster.kill_leader()
        wait_rounds(process)
        leader.start()
        cluster.wait_ready()
        wait_rounds(process)
    counts = counts_of(process)
    process.communicate(timeout=2 * PATIENCE)
    assert process.returncode == 0
    tell(f"over {DEATHS} deaths of the leader: " + ", ".join(f"{counts[kind]} {kind}" for kind in (*KINDS, "failures")))
