"""Nodes on systems that lack something: an older kernel, a strict seccomp profile, a read-only /proc, and gVisor."""
# needs: systems

import errno
import os
import pwd
import shutil
import socket
import subprocess
import sys

import pytest
import requests

from nodes import PATIENCE, wait_until
from under_load import is_ready

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

# Its arguments: the errno, the calls, and the command. A call is NAME, or NAME:ARGUMENT=VALUE.
REFUSING = """
import os, re, seccomp, sys
rules = seccomp.SyscallFilter(seccomp.ALLOW)
for call in sys.argv[2].split():
    only = [seccomp.Arg(int(place), seccomp.EQ, int(value)) for place, value in re.findall(r":(\\d)=(\\d+)", call)]
    rules.add_rule(seccomp.ERRNO(int(sys.argv[1])), call.split(":")[0], *only)
rules.load()
os.execv(sys.argv[3], sys.argv[3:])
"""
SINCE_LINUX_4_18 = "clone3 close_range epoll_pwait2 faccessat2 futex_waitv openat2 pidfd_open pidfd_send_signal"
PR_SET_PDEATHSIG, PR_SET_NAME = 1, 15
ONLY_HELPING = [
    *"sched_setaffinity sched_setscheduler sync_file_range madvise".split(),
    *(f"prctl:0={option}" for option in (PR_SET_PDEATHSIG, PR_SET_NAME)),
    *(f"setsockopt:1={socket.IPPROTO_TCP}:2={name}" for name in (socket.TCP_NODELAY, socket.TCP_KEEPIDLE, socket.TCP_KEEPCNT)),
    f"setsockopt:1={socket.SOL_SOCKET}:2={socket.SO_KEEPALIVE}",
]


def inside(node, *sandbox):
    command = node.command()
    node.command = lambda: [*sandbox, *command]
    return node


def refusing(node, number, calls):
    return inside(node, sys.executable, "-c", REFUSING, str(number), calls)


def put(node):
    wait_until(lambda: node.process.poll() is not None or is_ready(node), "the node")
    assert node.process.poll() is None, node.log()
    assert requests.put(node.url + "/v1/kv/a", data=b"1", timeout=PATIENCE).ok


@as_root
@pytest.mark.parametrize("exists", [False, True])
def test_on_an_older_kernel_root_sets_up_the_directory_of_another_user(nodes, exists):
    os.chmod(nodes.directory, 0o755)
    node = refusing(nodes.node(node_user="nobody"), errno.ENOSYS, SINCE_LINUX_4_18)
    if exists:
        os.mkdir(node.data)
    put(node.launch())
    assert os.stat(node.data).st_uid == pwd.getpwnam("nobody").pw_uid


def test_on_an_older_kernel_the_workers_inherit_no_descriptor(nodes):
    foreign = os.path.join(nodes.directory, "foreign")
    node = refusing(nodes.node(), errno.ENOSYS, SINCE_LINUX_4_18)
    inside(node, "bash", "-c", 'exec "$@" 90>"$0"', foreign).start()
    holders = [pid for pid in node.pids() if os.path.realpath(f"/proc/{pid}/fd/90") == foreign]
    assert holders == [node.process.pid]


def test_no_call_that_only_helps_stops_a_node(nodes):
    put(refusing(nodes.node(node_cpus="0", node_sched_batch="yes"), errno.EPERM, " ".join(ONLY_HELPING)).launch())


def test_a_profile_that_forbids_threads_is_named_as_a_cause(nodes):
    refusing(nodes.node(), errno.EPERM, "clone3").launch().wait_log("cannot set up NNG: .*clone3")


@as_root
def test_it_serves_with_a_read_only_proc(nodes):
    put(inside(nodes.node(), "unshare", "--mount", "sh", "-ec", 'mount -o remount,bind,ro /proc; exec "$@"', "sh").launch())


IN_GVISOR = """
url=$1; shift
for life in 1 2; do
    "$@" &
    curl -fs --retry 60 --retry-all-errors --retry-delay 1 -o /dev/null "$url/readyz"
    curl -fs -X PUT -d "value$life" -o /dev/null "$url/v1/kv/key$life"
    curl -fs "$url/v1/kv/key1"
    kill $!
    wait $!
done
"""


@as_root
def test_it_serves_and_restarts_under_gvisor(nodes):
    """The sandbox has a network of its own, so the client runs in it too."""
    if shutil.which("runsc") is None:
        pytest.skip("runsc is not installed")
    node = nodes.node()
    sandbox = ["runsc", f"--root={nodes.directory}/runsc", "--network=none", "--ignore-cgroups", "do"]
    command = [*sandbox, "sh", "-ec", IN_GVISOR, "sh", node.url, *node.command()]
    done = subprocess.run(command, env=os.environ | nodes.environment(), capture_output=True, text=True, timeout=5 * PATIENCE)
    assert (done.returncode, done.stdout) == (0, "value1value1"), done.stderr
