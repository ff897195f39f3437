"""What only the JavaScript library has. Most cases are in js_idioms.mjs."""

import os
import re
import subprocess

from js_launch import HERE, library
from kits import Kit

SECONDS = 300


def test_the_idioms_of_javascript(nodes):
    node, cases = nodes.node().start(), HERE / "js_idioms.mjs"
    env = nodes.environment() | {"PATH": os.environ["PATH"], "HOLDFAST_CONFIG": "/dev/null"}
    done = subprocess.run(["node", cases, library(), node.http], env=env, capture_output=True, text=True, timeout=SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.findall(r"(?m)^\S+ pass (\d+)$", done.stdout) == [str(cases.read_text().count("\ntest("))], done.stdout


def test_a_tls_connection_survives_a_server_that_is_faster_than_the_client(nodes):
    kit = Kit(nodes, 1).up()
    env = nodes.environment() | {"PATH": os.environ["PATH"], "HOLDFAST_CONFIG": str(kit.path / "admin/client.conf")}
    done = subprocess.run(["node", HERE / "js_slow_handshake.mjs", library()], env=env, capture_output=True, text=True, timeout=SECONDS)
    assert (done.returncode, done.stdout) == (0, "connections: 1\n"), done.stderr
