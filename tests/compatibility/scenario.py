"""Runs a script of scenarios/, which drives a program as its users do and prints one line for each check.

    assert run_scenario(nodes, "traefik.sh", f"etcd://{node.http}", BIN=folder) == 4
"""

import os
import re
import subprocess

from nodes import ROOT, free_port, read_text

SCENARIOS = os.path.join(ROOT, "tests/compatibility/scenarios")
SCENARIO_SECONDS = 1500


def free_ports(count):
    """The first of this many free ports in a row."""
    while True:
        ports = [free_port() for _ in range(count)]
        if ports == list(range(ports[0], ports[0] + count)):
            return ports[0]


def run_scenario(nodes, name, store, **variables):
    """Returns the number of its checks, all of which have passed. It gets four ports, from PORT on."""
    variables = {"PORT": free_ports(4), "TMPDIR": nodes.directory, **variables}
    environment = os.environ | nodes.environment() | {key: str(value) for key, value in variables.items()}
    script, path = os.path.join(SCENARIOS, name), os.path.join(nodes.directory, "scenario.log")
    with open(path, "wb") as log:
        done = subprocess.run([script, store], env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=SCENARIO_SECONDS)
    said = read_text(path)
    print(said)
    summary = re.search(r"^(\d+) passed, 0 failed\n\Z", said, re.MULTILINE)
    assert done.returncode == 0 and summary, f"{name} failed"
    return int(summary[1])
