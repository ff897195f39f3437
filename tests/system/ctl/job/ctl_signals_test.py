"""No process of a job outlives its lock, whatever happens to holdfastctl. The cases of a test run at once, since each takes seconds."""

import contextlib
import os
import pathlib
import pty
import select
import signal
import subprocess
import sys

import pytest
import requests

from ctl import next_line, ready
from nodes import PATIENCE, children_of, is_alive, kill_those, wait_until

# Leaves three processes that ignore SIGTERM: a child, one in a session of its own, and an orphan. Prints their ids and its own.
SCATTER = """
trap '' TERM
sleep 99 >/dev/null 2>&1 & child=$!
setsid sleep 99 >/dev/null 2>&1 & leader=$!
echo $$ $child $leader $(setsid sleep 99 >/dev/null 2>&1 & echo $!)
trap - TERM
"""
# The next holder. Prints those of its arguments that still run.
SURVIVORS = 'for pid; do ! grep -qs "^State:.[^Z]" /proc/$pid/status || echo $pid; done'


@pytest.fixture
def ctl(nodes):
    ctl, node = ready(nodes)
    ctl.node = node
    pathlib.Path(nodes.directory, "scatter").write_text(SCATTER)
    pathlib.Path(nodes.directory, "survivors").write_text(SURVIVORS)
    ctl.pids = []
    yield ctl
    kill_those(filter(is_alive, ctl.pids))


def start_successor(ctl, name, line):
    ctl.pids += map(int, line.split())
    return ctl.start(f"lock {name} -- sh survivors {line}")


def guard_of(holder):
    return next(iter(children_of(holder.pid)))


def test_the_next_holder_meets_no_process_of_the_last(ctl):
    def stop_both(holder):
        os.kill(guard_of(holder), signal.SIGSTOP)
        holder.send_signal(signal.SIGSTOP)

    blows = {
        "exit": (lambda holder: holder.stdin.write(b"\n"), 0),
        "term": (lambda holder: holder.terminate(), 128 + signal.SIGTERM),
        "usr1": (lambda holder: holder.send_signal(signal.SIGUSR1), 128 + signal.SIGUSR1),
        "realtime": (lambda holder: holder.send_signal(signal.SIGRTMIN), 128 + signal.SIGRTMIN),
        "kill": (lambda holder: holder.kill(), -signal.SIGKILL),
        "kill-group": (lambda holder: os.killpg(holder.pid, signal.SIGKILL), -signal.SIGKILL),
        "kill-guard": (lambda holder: os.kill(guard_of(holder), signal.SIGKILL), 75),
        "stop": (lambda holder: holder.send_signal(signal.SIGSTOP), 75),
        "stop-both": (stop_both, 75),
    }
    holders = {name: ctl.start(f"lock {name} --ttl 3s --grace 200ms -- sh -c '. ./scatter; read _'") for name in blows}
    successors = {name: start_successor(ctl, name, next_line(holder)) for name, holder in holders.items()}
    ctl.pids += (holder.pid for holder in holders.values())
    for name, (blow, _) in blows.items():
        blow(holders[name])
    assert [name for name, successor in successors.items() if ctl.finish(successor).out] == []
    for name, (_, status) in blows.items():
        holders[name].send_signal(signal.SIGCONT)
        assert ("left processes behind" in ctl.finish(holders[name], status).err) == (name in ("exit", "term", "usr1", "realtime"))


def test_the_lock_is_renewed_while_a_worker_cleans_up(ctl):
    """A second signal would make the worker say "again"."""
    worker = "trap 'trap \"echo again\" TERM; kill -9 $!; holdfastctl watch go --since 1 -n 1 >&2; holdfastctl put $1 clean >&2; exit' TERM"
    pathlib.Path(ctl.directory, "worker").write_text(worker + "; sleep 99 >/dev/null 2>&1 & echo $$ $!; wait")
    cases = {"term": (signal.SIGTERM, 1), "usr1": (signal.SIGUSR1, 128 + signal.SIGUSR1), "int": (signal.SIGINT, 128 + signal.SIGINT)}
    holders = {name: ctl.start(f"""lock {name} --ttl 2s -- sh -c 'trap "exit 1" TERM; sh worker {name} & wait'""") for name in cases}
    for name, holder in holders.items():
        ctl.pids += map(int, next_line(holder).split())
        holder.send_signal(cases[name][0])
    successors = [ctl.start(f"lock {name} -- holdfastctl get {name}") for name in cases]
    ctl("put time passes --ttl 2s")
    ctl("watch time --since 1 --only delete -n 1")
    ctl("put go on")
    assert [ctl.finish(successor).out for successor in successors] == ["clean"] * len(cases)
    assert [ctl.finish(holders[name], status).out for name, (_, status) in cases.items()] == [""] * len(cases)


def test_what_is_about_to_finish_is_not_disturbed(ctl):
    late = "(while kill -0 $$ 2>/dev/null; do sleep 0.05; done; holdfastctl get alive) &"
    assert ctl(f"run alive yes -- sh -c '{late} exit 3'", 3)[:2] == ("yes", "")


def test_a_signal_that_the_job_handles_ends_nothing(ctl):
    job = """
import os, signal, subprocess
child = subprocess.Popen(["sleep", "99"])
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
os.write(1, b"ready\\n")
signal.sigwait([signal.SIGUSR1])
os.write(1, b"got\\n")
input()
os.write(1, b"%r\\n" % child.poll())
os.kill(os.getppid(), signal.SIGTERM)
child.wait()
signal.pause()
"""
    holder = ctl.start(f"run -- {sys.executable} -c '{job}'")
    next_line(holder)
    holder.send_signal(signal.SIGUSR1)
    assert next_line(holder) == "got"
    assert ctl.finish(holder, 128 + signal.SIGTERM, b"\n").out == "None\n"


def test_job_control_of_a_terminal(ctl):
    master, slave = pty.openpty()
    shell = subprocess.Popen(["setsid", "-c", "sh", "-i"], 0, None, slave, slave, slave, env=ctl.env | {"PS1": "ready>"}, cwd=ctl.directory)
    os.close(slave)
    ctl.pids.append(shell.pid)

    def type_in(keys, until):
        os.write(master, keys)
        shown = b""
        while until not in shown:
            assert select.select([master], [], [], PATIENCE)[0], shown
            shown += os.read(master, 4096)
        return shown.decode()

    def start_job():
        type_in(b"holdfastctl lock j --ttl 2s --grace 100ms -- sh -c '. ./scatter >pids; read a; echo got $a; read a'\none\n", b"got one")
        return start_successor(ctl, "j", pathlib.Path(ctl.directory, "pids").read_text())

    with contextlib.closing(os.fdopen(master, "rb")):
        type_in(b"", b"ready>")
        successor = start_job()
        type_in(b"\x1a", b"ready>")
        assert ctl.finish(successor).out == ""
        assert "status 75" in type_in(b"fg; echo status $? $((6*7))\n", b" 42\r")
        successor = start_job()
        type_in(b"\x03", b"ready>")
        assert ctl.finish(successor).out == ""
        assert "status 130" in type_in(b"echo status $? $((6*7))\n", b" 42\r")
        successor = start_job()
    assert ctl.finish(successor).out == ""
    shell.kill()
    shell.wait()
    wait_until(lambda: not requests.get(ctl.node.url + "/v1/locks/j", timeout=PATIENCE).json()["held"])


def test_the_command_is_stopped_where_proc_does_not_show_it(ctl):
    """On a terminal it has no process group of its own, and the /proc of another PID namespace hides its id."""
    apart = ["unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child"]
    if subprocess.run([*apart, "true"], check=False).returncode != 0:
        pytest.skip("no user namespaces")
    master, slave = pty.openpty()
    script = "trap 'echo terminated; exit' TERM; holdfastctl lease revoke $HOLDFAST_LEASE >/dev/null; while sleep 0.05; do :; done"
    command = ["setsid", "-c", *apart, "holdfastctl", "lock", "j", "--ttl", "3s", "--", "sh", "-c", script]
    with os.fdopen(master), os.fdopen(slave):
        holder = subprocess.Popen(command, 0, None, slave, subprocess.PIPE, subprocess.PIPE, env=ctl.env, cwd=ctl.directory)
        ctl.pids.append(holder.pid)
        assert ctl.finish(holder, 75, None).out == "terminated\n"
