"""What only the JavaScript library has. The cases are in js_idioms.mjs."""

import os
import re
import subprocess

from js_launch import HERE, library

SECONDS = 300


def test_the_idioms_of_javascript(nodes):
    node, cases = nodes.node().start(), HERE / "js_idioms.mjs"
    env = nodes.environment() | {"PATH": os.environ["PATH"], "HOLDFAST_CONFIG": "/dev/null"}
    done = subprocess.run(["node", cases, library(), node.http], env=env, capture_output=True, text=True, timeout=SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.findall(r"(?m)^\S+ pass (\d+)$", done.stdout) == [str(cases.read_text().count("\ntest("))], done.stdout
