"""Runs a script of $SHARED/scenarios, which drives a program as its users do and prints one line for each check.

    script = scenario("traefik.sh")     # skips the test if it is absent
    assert run_scenario(nodes, script, f"etcd://{node.http}", BIN=folder) == 4
"""

import os
import re
import subprocess

import pytest

from nodes import ROOT, free_port, read_text

SHARED = os.path.join(ROOT, os.environ.get("SHARED", "../shared"))
SCENARIO_SECONDS = 1500


def scenario(name, folder="scenarios"):
    """Returns its path. Call it first, so that nothing is installed for a test that is skipped."""
    path = os.path.abspath(os.path.join(SHARED, folder, name))
    if not os.path.exists(path):
        pytest.skip(f"the shared data has no {folder}/{name}")
    return path


def free_ports(count):
    """The first of this many free ports in a row."""
    while True:
        ports = [free_port() for _ in range(count)]
        if ports == list(range(ports[0], ports[0] + count)):
            return ports[0]


def run_scenario(nodes, script, store, **variables):
    """Returns the number of its checks, all of which have passed. It gets four ports, from PORT on."""
    variables = {"PORT": free_ports(4), "TMPDIR": nodes.directory, **variables}
    environment = os.environ | nodes.environment() | {name: str(value) for name, value in variables.items()}
    path = os.path.join(nodes.directory, "scenario.log")
    with open(path, "wb") as log:
        done = subprocess.run([script, store], env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=SCENARIO_SECONDS)
    said = read_text(path)
    print(said)
    summary = re.search(r"^(\d+) passed, 0 failed\n\Z", said, re.MULTILINE)
    assert done.returncode == 0 and summary, f"{os.path.basename(script)} failed"
    return int(summary[1])
