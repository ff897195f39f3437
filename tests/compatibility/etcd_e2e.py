"""Runs etcd's own end-to-end tests on a program `etcd`. They use fixed ports, so each gets a network namespace."""

import concurrent.futures
import functools
import os
import re
import subprocess
import tempfile

import install

# The tests wait for a line of the log without a deadline.
SECONDS = 180
AT_ONCE = 4
# These fill two cores, and fail for a delay of 150 ms. So they run alone.
TIMED = "TestWatchDelay"
PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"
# The namespace of processes ends all that a test has left running.
ISOLATED = ["unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child", "sh", "-c", 'ip link set lo up && "$@"', "sh"]


@functools.cache
def suite(name="e2e.test"):
    return os.path.join(install.etcd_e2e(), name)


@functools.cache
def tools():
    return {"etcdctl": install.etcdctl(), "etcdutl": os.path.join(os.path.dirname(install.etcd()), "etcdutl")}


def names():
    return subprocess.check_output([suite(), "-test.list", "^Test"], text=True, timeout=SECONDS).split()


def run_one(name, program, logs):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, open(os.path.join(logs, name), "w+", errors="replace") as log:
        for link, target in {"etcd": program, "fixtures": suite("fixtures"), **tools()}.items():
            os.symlink(target, os.path.join(directory, link))
        os.mkdir(os.path.join(directory, "e2e"))
        command = [*ISOLATED, suite(), "-bin-dir", directory, "-test.v", "-test.run", f"^{name}$", f"-test.timeout={SECONDS}s"]
        environment = {"PATH": os.environ["PATH"], "TMPDIR": directory, "EXPECT_DEBUG": "true"}
        how = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "cwd": os.path.join(directory, "e2e")}
        subprocess.run(command, env=environment, timeout=SECONDS + 60, check=False, **how)
        log.seek(0)
        verdict = re.search(rf"--- (PASS|SKIP): {name} ", log.read())
    return {"PASS": PASSED, "SKIP": SKIPPED}[verdict[1]] if verdict else FAILED


def run(tests, program, logs):
    """Returns the outcome of each test. The folder `logs` gets what each has printed."""
    os.makedirs(logs, exist_ok=True)
    untimed = [name for name in tests if not name.startswith(TIMED)]
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        outcomes = dict(zip(untimed, pool.map(lambda name: run_one(name, program, logs), untimed)))
    return outcomes | {name: run_one(name, program, logs) for name in tests if name.startswith(TIMED)}
