"""The part `shapes`: each store with the same data, from the load to a restart.

Only one cluster exists at a time, so no store runs beside the one that is measured. It is loaded once, because that takes longest,
and then has all rounds. Both stores get the same client.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import glob
import itertools
import math
import os
import re
import statistics
import subprocess
import time

import requests
import shapes_report
from secure_stores import kinds_of_store
from stores import Case, is_overloaded
from usage import anonymous_mib, disk_mib


class Shape(collections.namedtuple("Shape", "nodes keys size")):
    def __str__(self):
        return f"{self.nodes}, {self.keys:,} x {self.size:,}"


ROWS = [
    Shape(3, 10_000, 256),
    Shape(3, 1_000_000, 256),
    Shape(3, 400_000, 1024),
    Shape(3, 100_000, 4096),
    Shape(3, 2000, 65536),
    Shape(1, 10_000_000, 256),
    Shape(3, 60_000, 7000),
    Shape(3, 1_500_000, 200),
]
ROWS_HELP = "of the usual shapes: " + ", ".join(f"{n} is {'x'.join(map(str, shape))}" for n, shape in enumerate(ROWS, 1))
SECONDS = 3
CONNECTIONS = 64
# The fixed rate of puts, and of gets. It is lower for values that would add up to more bytes than this.
RATE, RATE_BYTES = 500, 4 << 20
RESTART_SECONDS = 900
READ_SECONDS = 5  # for one attempt after a restart
LOG_LINES = 5
# What goes wrong when a store dies or stops answering.
FAILURES = (AssertionError, OSError, subprocess.SubprocessError)


def parse_shape(text):
    """A key has eight digits, and etcd refuses much larger values."""
    if match := re.fullmatch(r"([1-9])x([1-9]\d{0,7})x([1-9]\d*)", text):
        if (shape := Shape(*map(int, match.groups()))).size <= 1 << 20:
            return shape
    raise argparse.ArgumentTypeError(f"{text} is not like 3x200000x512: 1 to 9 nodes, under 100 million keys, values up to 1 MiB")


def parse_rows(text):
    if not re.fullmatch(rf"[1-{len(ROWS)}](,[1-{len(ROWS)}])*", text):
        raise argparse.ArgumentTypeError(f"{text} is not a list of numbers from 1 to {len(ROWS)}, such as 1,3")
    return [ROWS[int(n) - 1] for n in text.split(",")]


def run_requests(store, shape, what, seconds):
    """Puts or gets of random keys on the leader."""
    store.settle()
    run = store.measure(store.by_grpc, Case(what, CONNECTIONS, keys=shape.keys, size=shape.size), seconds)
    assert run["errors"] == 0, f"{run['errors']} {what}s have failed"
    return {f"{what}_{key}": run[key] for key in ("rate", "cpu_us")}


def run_fixed_rate(store, shape, rate, seconds):
    runs = store.at_rate([store.leader()], shape.keys, shape.size, rate, seconds)
    assert not is_overloaded(runs), f"it does not hold {rate} puts and gets a second; give a lower --rate"
    return {f"{what}_{wait}": runs[what][wait] for what in runs for wait in ("p50_us", "p99_us")}


def run_pages(store, shape, seconds):
    run = store.read_pages(shape.keys, seconds)
    assert run["errors"] == 0, f"{run['errors']} pages have failed"
    return {"page_rate": run["requests"] / run["seconds"]}


def memory_mib(store):
    return max(anonymous_mib(store.pids(node)) for node in store.all)


def largest_disk(store):
    return max((disk_mib(store.data(node)) for node in store.all), key=lambda parts: parts.total())


def divide_disk(loaded, now):
    """Right after the load, each key has one version. The puts only overwrite, so they add history and its garbage."""
    live = loaded["state"] + loaded["values"] + loaded["snap"]
    history = max(0, now["state"] + now["values"] + now["snap"] + now["window"] - live)
    parts = {"live_mib": live, "history_mib": history, "reserve_mib": now["ballast"]}
    return {"disk_mib": now.total(), **parts, "logs_mib": now.total() - sum(parts.values())}


def restart_seconds(store):
    """From kill -9 of all nodes to the first linearizable read on any of them."""
    answered = []

    def attempt(node):
        with contextlib.suppress(requests.RequestException):
            if store.reads(node, READ_SECONDS):
                answered.append(time.monotonic())

    begun = time.monotonic()
    store.kill()
    store.launch()
    nodes = itertools.cycle(store.all)
    # A starting node may hold a request until it times out, so the attempts overlap.
    with concurrent.futures.ThreadPoolExecutor(256) as pool:
        while not answered:
            passed = time.monotonic() - begun
            assert passed < RESTART_SECONDS, f"no read succeeded in the {RESTART_SECONDS} s after a restart"
            pool.submit(attempt, next(nodes))
            time.sleep(max(0.01, passed / 100))
    return min(answered) - begun


def measure(store, shape, arguments):
    """Yields the figures, a few at a time."""
    seconds, rate = arguments.seconds or SECONDS, arguments.rate or min(RATE, RATE_BYTES // shape.size)
    yield {"load_s": store.load(shape.keys, shape.size), "fixed_rate": rate}
    store.settle()
    time.sleep(arguments.rest)
    loaded = largest_disk(store)
    yield {"loaded_mib": loaded.total() - loaded["ballast"]}
    for _ in range(arguments.rounds):
        yield run_requests(store, shape, "put", seconds)
        yield run_requests(store, shape, "get", math.ceil(seconds / 2))
        yield run_fixed_rate(store, shape, rate, 2 * seconds)
    # Before the pages, whose large answers swell etcd's heap.
    yield {"memory_mib": memory_mib(store), **divide_disk(loaded, largest_disk(store))}
    for _ in range(arguments.rounds):
        yield run_pages(store, shape, math.ceil(seconds / 3))
    # Last, because a restart leaves the caches cold. The store that takes more puts has more to recover.
    for _ in range(arguments.rounds):
        run_requests(store, shape, "put", math.ceil(seconds / 2))
        yield {"restart_s": restart_seconds(store)}


def show_logs(store):
    for path in sorted(glob.glob(os.path.join(store.directory, "*.log"))):
        with open(path, encoding="utf-8", errors="replace") as f:
            print(f"  the end of {os.path.basename(path)}:\n", *collections.deque(f, LOG_LINES), sep="    ", end="")


def measure_store(store, shape, arguments):
    """Returns the medians, and under "rounds" all values of each figure."""
    rounds = collections.defaultdict(list)
    with store:
        try:
            if arguments.pin:
                store.pin()
            for some in measure(store, shape, arguments):
                print("  " + shapes_report.progress(some))
                for key, value in some.items():
                    rounds[key].append(value)
        except FAILURES:
            show_logs(store)
            raise
    os.sync()
    return {key: statistics.median(values) for key, values in rounds.items()} | {"rounds": rounds}


def compare(arguments, base, results, save):
    """Fills results["shapes"][shape][store], and calls save() after each. A store that fails does not end the run."""
    holdfast, etcd = kinds_of_store(arguments)
    makers = {"holdfast": lambda nodes: holdfast(count=nodes, **dict(arguments.option))}
    if base:
        makers[arguments.base[0]] = lambda nodes: holdfast(arguments.base[0], count=nodes, program=base)
    if not arguments.no_etcd:
        makers["etcd"] = etcd
    for shape, (name, make) in itertools.product(dict.fromkeys(arguments.shape or ROWS), makers.items()):
        print(time.strftime("%H:%M:%S"), f"{shape}: {name}")
        try:
            results["shapes"].setdefault(str(shape), {})[name] = measure_store(make(shape.nodes), shape, arguments)
        except FAILURES as error:
            print(f"  FAILED: {error}")
            results["failures"].append(f"{shape}: {name}: {error}")
        save()
