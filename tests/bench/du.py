"""What holdfastctl du takes for ten folders of few and of many keys, and what a bystander notices of it."""

import contextlib
import http.client
import os
import pty
import re
import statistics
import subprocess
import threading
import time
from collections.abc import Iterator

from machine import Cluster, show_machine  # first: it sets the path

from folders import FEW, FOLDERS, fill_folders
from nodes import BUILD, PATIENCE, Node
from under_load import leader_of, wait_equal

ROUNDS = 5
PROGRESS_BAR = re.compile(rb"\[[# ]+\] +\d+%")
BYSTANDER_PAUSE = 0.005


def run_du(node: Node, keys: int) -> tuple[float, bool]:
    """On a terminal. Returns the seconds, and whether it has shown progress."""
    master, slave = pty.openpty()
    words, shown = [f"{BUILD}/holdfastctl", "du", "app/", "-e", node.http], b""
    env = {"TERM": "xterm", "HOLDFAST_CONFIG": os.devnull}
    begun = time.perf_counter()
    with subprocess.Popen(words, stdout=slave, stderr=slave, env=env, process_group=0) as du, open(master, "rb", 0) as terminal:
        os.close(slave)
        with contextlib.suppress(OSError):  # the end of a terminal
            while more := terminal.read(65536):
                shown += more
    took = time.perf_counter() - begun
    assert du.returncode == 0 and re.search(rb" %d +100.0%% +total" % keys, shown), shown
    return took, PROGRESS_BAR.search(shown) is not None


def put_and_get(node: Node, over: threading.Event, waits: list[float | None]) -> None:
    """None stands for a request that has failed."""
    connection = http.client.HTTPConnection(node.http, timeout=PATIENCE, source_address=("127.0.0.2", 0))
    with contextlib.closing(connection):
        while not waits or not over.wait(BYSTANDER_PAUSE):
            for method, body in (("PUT", "v"), ("GET", None)):
                waits.append(None)
                begun = time.perf_counter()
                connection.request(method, "/v1/kv/bystander", body)
                answer = connection.getresponse()
                if answer.read() and answer.status < 300:
                    waits[-1] = time.perf_counter() - begun


@contextlib.contextmanager
def bystander(node: Node) -> Iterator[list]:
    """Yields the seconds that its requests take."""
    over, waits = threading.Event(), []
    thread = threading.Thread(target=put_and_get, args=(node, over, waits))
    thread.start()
    try:
        yield waits
    finally:
        over.set()
        thread.join()
    assert None not in waits, "a request of the bystander has failed"


def measure_du(keys: int) -> float:
    """Prints a row, and returns the median time."""
    with Cluster() as cluster:
        leader = leader_of(cluster.all)
        keys = fill_folders(leader, keys)
        wait_equal(cluster.all)
        with bystander(leader) as beside:
            times, progress = zip(*(run_du(leader, keys) for _ in range(ROUNDS)))
        with bystander(leader) as alone:
            time.sleep(sum(times))
    median, shown = statistics.median(times), f"{sum(progress)} of {ROUNDS}"
    print(f"{keys:10}{median:10.3f}{max(times):11.3f}{shown:>16}{1000 * max(beside):28.1f}{1000 * max(alone):12.1f}", flush=True)
    return median


def bench_du(keys: int) -> None:
    show_machine(BUILD)
    print(f"\ndu of {len(FOLDERS)} folders, at the leader of three nodes")
    print(f"{'keys':>10}{'median s':>10}{'longest s':>11}{'progress shown':>16}{'worst wait of another, ms':>28}{'without du':>12}")
    few, many = measure_du(FEW), measure_du(keys)
    print(f"the many keys take {many / few:.1f} times as long")
