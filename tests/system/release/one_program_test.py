"""All programs in one file, here with shared libraries. tests/release tries the static one."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

from etcd_members import call
from launched import flags_of, workers_flag
from nodes import BUILD, PATIENCE, wait_until


def copy_as(nodes, name, program="one/holdfastd"):
    return shutil.copy(os.path.join(BUILD, program), os.path.join(nodes.directory, name))


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)


@pytest.mark.parametrize("program, suffix", [("etcd", ""), ("etcd", "-3.6.new"), ("holdfastd", ""), ("holdfastctl", "")])
def test_it_acts_by_its_name(nodes, program, suffix):
    done = run(copy_as(nodes, program + suffix), "--version")
    separate = run(os.path.join(BUILD, program), "--version")
    # A release names its commit by seven digits, and make by as many as git finds needed.
    assert done.returncode == 0 and len({re.sub(r"(\+\w{7})\w+", r"\1", ran.stdout) for ran in (done, separate)}) == 1


@pytest.mark.parametrize("name", ["etcdctl", "store"])
def test_another_name_starts_nothing(nodes, name):
    done = run(copy_as(nodes, name), "--version")
    assert done.returncode == 64 and "call it etcd, holdfastd or holdfastctl" in done.stderr


def test_etcd_is_its_own_supervisor_and_workers_also_after_it_is_replaced(nodes):
    program, node = copy_as(nodes, "etcd"), nodes.node()
    for stale in "holdfastd", "holdfast-worker":
        os.symlink("/bin/false", os.path.join(nodes.directory, stale))
    node.command = lambda: [program, *flags_of(node), workers_flag(node)]
    assert call(node.start(), "kv/put", key="YQ==")["header"]["revision"] == "2"
    assert {os.readlink(f"/proc/{pid}/exe") for pid in node.pids()} == {program}
    assert pathlib.Path(f"/proc/{node.process.pid}/comm").read_text() == "etcd\n"
    os.rename(shutil.copy("/bin/false", program + ".new"), program)
    killed = node.kill("consensus")
    wait_until(lambda: node.workers().get("consensus", killed) != killed, "a new worker")
    node.wait_workers()
    assert call(node, "kv/range", key="YQ==")["count"] == "1"


@pytest.mark.skipif(os.path.exists("/usr/sbin/holdfastd"), reason="it would find the installed holdfastd")
def test_the_separate_etcd_names_the_program_that_it_lacks(nodes):
    done = run(copy_as(nodes, "etcd", "etcd"), *flags_of(nodes.node()))
    assert done.returncode == 1 and f"cannot find holdfastd at {nodes.directory}/holdfastd" in done.stderr.splitlines()[-1]
