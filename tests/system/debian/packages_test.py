""".ci/packages: `make` names the Debian packages that are missing, `make deps` installs them. Here on a Debian of scripts."""

import os
import subprocess

import pytest

from nodes import ROOT


@pytest.fixture
def packages(tmp_path):
    """Runs .ci/packages as root of a machine that has gcc and nothing else; says how it ended and what apt-get was told."""
    told = tmp_path / "told"
    commands = {
        "dpkg-query": "echo 'installed gcc'",
        "id": "echo 0",
        "apt-get": f'echo "$@" >>{told}',
    }
    for name, line in commands.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}

    def run(*arguments):
        done = subprocess.run([f"{ROOT}/.ci/packages", *arguments], env=environment, capture_output=True, text=True, check=False)
        return done, told.read_text() if told.exists() else ""

    return run


def test_missing_packages_are_named_and_not_installed(packages):
    done, told = packages("gcc", "libnng-dev", "libdb-dev")
    assert done.returncode == 1
    assert "apt-get update && apt-get install libnng-dev libdb-dev\n" in done.stderr
    assert told == ""


def test_missing_packages_are_installed_when_asked_for(packages):
    done, told = packages("--install", "gcc", "libnng-dev", "libdb-dev")
    assert done.returncode == 0
    assert told.splitlines()[-1].endswith("install libnng-dev libdb-dev")


def test_nothing_is_said_or_done_when_all_are_there(packages):
    for arguments in (["gcc"], ["--install", "gcc"]):
        done, told = packages(*arguments)
        assert (done.returncode, done.stdout, done.stderr, told) == (0, "", "", "")
