"""Other people's programs on Holdfast: `make compatibility`. There is one file for each program.

install.py gets the programs, clusters.py starts either store, and scenario.py runs a script of scenarios/.
"""

import contextlib
import os
import pathlib
import signal
import sys
import tempfile

import pytest

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path += [os.path.join(TESTS, folder) for folder in ("common", "system/worker/api/etcd", "bench", "promises")]

from nodes import Nodes, kill_those, read_text, wait_until  # noqa: E402 (it is found by the line above)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    item.failed = (yield).get_result().failed


def end_postgresql(nodes):
    """After SIGKILL its shared memory would stay in /dev/shm. All else ends first, because Patroni would start it again."""

    def have_ended():
        pids, servers = nodes.left_over(), []
        for pid in pids:
            with contextlib.suppress(OSError):
                servers += [pid] * (read_text(f"/proc/{pid}/comm") == "postgres\n")
        kill_those(set(pids) - set(servers))
        for pid in servers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGQUIT)
        return not servers

    wait_until(have_ended, "the end of PostgreSQL")


@pytest.fixture
def nodes(request):
    """Nodes with the default options. Every process that has nodes.environment() ends with the test."""
    directory = tempfile.mkdtemp(prefix="hf-", dir="/tmp")
    os.chmod(directory, 0o711)  # PostgreSQL does not run as root
    made = Nodes(directory)
    try:
        yield made
    finally:
        try:
            end_postgresql(made)
        finally:
            made.clean_up()
        logs = (path for path in pathlib.Path(directory).rglob("*.log") if path.parent.name != "log")  # those are Raft's
        for path in sorted(logs) if request.node.failed else []:
            print(f"--- the end of {path.relative_to(directory)}:", *(line[:400] for line in read_text(path).splitlines()[-30:]), sep="\n")
        made.close()
