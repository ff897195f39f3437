"""A node under systemd's usual filters, which kill for a forbidden call, and what its neighbours can get of its memory."""

import os
import re
import subprocess
import sys

import pytest
import requests

from ctl import Ctl
from etcd_users import b64, enable_auth
from launched import LAUNCHER, flags_of, initial_cluster, workers_flag
from nodes import PATIENCE, read_text, wait_until
from sandbox_test import inside
from under_load import metric_of, wait_ready

# SystemCallFilter=, and MemoryDenyWriteExecute=. Its arguments are the allowed calls, and the command.
KILLING = """
import os, seccomp, sys
rules = seccomp.SyscallFilter(seccomp.KILL_PROCESS)
for call in sys.argv[1].split():
    if call in ("mmap", "mprotect"):
        for bit in 2, 4:
            rules.add_rule(seccomp.ALLOW, call, seccomp.Arg(2, seccomp.MASKED_EQ, bit, 0))
    elif seccomp.resolve_syscall(seccomp.Arch(), call) >= 0:
        rules.add_rule(seccomp.ALLOW, call)
rules.load()
os.execv(sys.argv[2], sys.argv[2:])
"""


def calls_of(*groups):
    listed = subprocess.run(["systemd-analyze", "syscall-filter", *groups], capture_output=True, text=True, check=True).stdout
    names = set(re.findall(r"(?m)^ +([@\w-]+)$", listed))
    nested = {name for name in names if name.startswith("@")}
    return names - nested | (calls_of(*nested) if nested else set())


def test_no_work_of_a_member_needs_a_privileged_call_or_one_for_resources(nodes):
    allowed = " ".join(calls_of("@system-service") - calls_of("@privileged", "@resources"))
    cluster = [nodes.node(f"n{i + 1}") for i in range(2)]
    os.mkdir(target := f"{nodes.directory}/target")
    for node in cluster:
        command = [LAUNCHER, *flags_of(node), workers_flag(node), initial_cluster(cluster), "--bcrypt-cost=4"]
        command += [f"--holdfast-backup-target={target}", f"--holdfast-audit-file={node.data}.audit", "--holdfast-log-segment=8MiB"]
        node.command = lambda command=command: command
        inside(node, sys.executable, "-c", KILLING, allowed).launch()
    wait_ready(cluster)
    root, ctl = enable_auth(cluster[0]), Ctl(nodes, *cluster)
    for _ in range(2):
        root.set_up("kv/put", key=b64("large"), value=b64("x" * 300_000))
        assert root.read("kv/range", key=b64("large"))["count"] == "1"
    wait_until(lambda: metric_of(cluster[0], "backup_point_revision") >= 3, "the continuous backup")
    for line in "compact 3 --yes", "purge", "backup file", "status":
        ctl(line, HOLDFAST_TOKEN=root.headers["Authorization"])
    snapshot = ["etcdctl", "--user=root:root-pw", f"--endpoints={cluster[0].http}", "--dial-timeout=30s", "snapshot", "save", "s.db"]
    subprocess.run(snapshot, cwd=nodes.directory, timeout=PATIENCE, check=True)
    for node in cluster:
        node.stop()
        assert "worker exited" not in node.log() and "signal=31" not in node.log()


def test_the_shared_memory_of_large_answers_has_no_name(nodes):
    node = nodes.node(http_workers=1).start()
    requests.put(node.url + "/v1/kv/k", data=bytes(20000), timeout=PATIENCE).raise_for_status()
    for _ in range(2):
        assert len(requests.get(node.url + "/v1/kv/k", timeout=PATIENCE).content) == 20000
    assert not {int(line.split()[4]) for line in read_text("/proc/sysvipc/shm").splitlines()[1:]} & set(node.pids())
    for pid in node.workers().values():
        assert "holdfast-answers" in read_text(f"/proc/{pid}/maps")
        assert "holdfast-answers" not in subprocess.run(["ls", "-l", f"/proc/{pid}/fd"], capture_output=True, text=True).stdout


@pytest.mark.parametrize("wanted", [None, "yes"])
def test_no_process_dumps_its_memory_unless_that_is_wanted(nodes, wanted):
    def settings(pid):
        return re.search(r"core file size +(\S+) +(\S+)", read_text(f"/proc/{pid}/limits"))[2], read_text(f"/proc/{pid}/coredump_filter")

    node = nodes.node(node_core_dumps=wanted).start()
    assert {settings(pid) for pid in node.pids()} == {settings("self") if wanted else ("0", "00000000\n")}
