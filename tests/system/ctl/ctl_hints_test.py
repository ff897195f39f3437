"""What holdfastctl says to people who come from other tools, and where it must not alarm them."""

import subprocess

import pytest

from ctl import Ctl, ready
from nodes import PATIENCE


@pytest.mark.parametrize("line, status, hint", [
    ("lease grant 10", 1, "did you mean 10s?"), ("get --recurse a", 2, "list PREFIX"), ("kv get a", 2, "get KEY"), ("xy", 2, "try --help")
])
def test_a_habit_gets_its_hint(nodes, line, status, hint):
    assert hint in Ctl(nodes, nodes.node())(line, status).err


def test_only_a_file_that_the_shell_may_have_emptied_gets_a_warning(nodes):
    ctl, _ = ready(nodes)
    ctl("access set app")
    for redirection, warns in (">a", True), (">>b", False), (">c 2>&1; cat c >&2", False):
        done = subprocess.run(["sh", "-ec", f"holdfastctl access set app {redirection}"], env=ctl.env, cwd=ctl.directory,
                              capture_output=True, text=True, timeout=PATIENCE, check=True)
        assert ("erased" in done.stderr) == warns
