"""The part `shapes`: each store with the same data, from the load to a restart.

Each round has a new cluster, and only one cluster exists at a time. So no store runs beside the one that is measured.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import glob
import itertools
import os
import re
import statistics
import subprocess
import time

import requests
import shapes_report
from stores import Case, Etcd, Holdfast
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
]
ROWS_HELP = "of the usual shapes: " + ", ".join(f"{n} is {'x'.join(map(str, shape))}" for n, shape in enumerate(ROWS, 1))
SECONDS = 15
CONNECTIONS = 64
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


def etcd_figures(results, path):
    """By shape, each with a note of the run that measured it."""
    origin = "{path} ({etcd}, {date}, `{command}`)".format(path=path, **results)
    return {shape: {"reused": origin, **stores["etcd"]} for shape, stores in results["shapes"].items() if "etcd" in stores}


def run_requests(store, shape, what, seconds):
    """Puts or gets of random keys on the leader, by the store's fastest client."""
    case = Case(what, CONNECTIONS, keys=shape.keys, size=shape.size)
    return store.measure(store.clients(case).popitem()[1], case, seconds)


def memory_mib(store):
    return max(anonymous_mib(store.pids(node)) for node in store.all)


def largest_disk(store):
    return max((disk_mib(store.data(node)) for node in store.all), key=lambda parts: parts.total())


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


def measure(store, shape, seconds):
    """Yields the figures of one round, a few at a time."""
    load = store.load(shape.keys, shape.size)
    yield {"load_s": load["seconds"], "load_errors": load["errors"]}
    memory = 0
    for what in ("put", "get"):
        store.settle()
        run = run_requests(store, shape, what, seconds)
        memory = max(memory, memory_mib(store))
        yield {f"{what}_{key}": run[key] for key in ("rate", "p50_us", "p99_us", "plain_p99_us", "cpu_us", "device_bytes", "errors")}
    # Before the pages, whose large answers swell etcd's heap.
    yield {"memory_mib": memory, "disk_mib": largest_disk(store).total()}
    pages = store.read_pages(shape.keys, shape.size, max(1, seconds // 3))
    yield {"page_rate": (pages["requests"] - pages["errors"]) / pages["seconds"], "page_errors": pages["errors"]}
    yield {"restart_s": restart_seconds(store)}


def show_logs(store):
    for path in sorted(glob.glob(os.path.join(store.directory, "*.log"))):
        with open(path, encoding="utf-8", errors="replace") as f:
            print(f"  the end of {os.path.basename(path)}:\n", *collections.deque(f, LOG_LINES), sep="    ", end="")


def run_round(store, shape, arguments):
    figures = {}
    with store:
        try:
            if arguments.pin:
                store.pin()
            for some in measure(store, shape, arguments.seconds or SECONDS):
                print("  " + shapes_report.progress(some))
                figures.update(some)
        except FAILURES:
            show_logs(store)
            raise
    os.sync()
    return figures


def medians_of(rounds):
    medians = {key: (sum if key.endswith("errors") else statistics.median)(r[key] for r in rounds) for key in rounds[0]}
    return {**medians, "rounds": rounds}


def compare(arguments, base, results, save):
    """Fills results["shapes"][shape][store], and calls save() after each round. A store that fails does not end the run."""
    makers = {"holdfast": lambda nodes: Holdfast(count=nodes, **dict(arguments.option))}
    if base:
        makers[arguments.base] = lambda nodes: Holdfast(arguments.base, count=nodes, program=base)
    for shape in dict.fromkeys(arguments.shape or ROWS):
        stores = results["shapes"].setdefault(str(shape), {})
        rivals = dict(makers)
        if earlier := (arguments.etcd_from or {}).get(str(shape)):
            stores["etcd"] = earlier
        elif not arguments.no_etcd:
            rivals["etcd"] = Etcd
        rounds = collections.defaultdict(list)
        for number, (name, make) in itertools.product(range(1, arguments.rounds + 1), rivals.items()):
            title = f"{shape}: {name}, round {number} of {arguments.rounds}"
            print(time.strftime("%H:%M:%S"), title)
            try:
                rounds[name].append(run_round(make(shape.nodes), shape, arguments))
                stores[name] = medians_of(rounds[name])
            except FAILURES as error:
                print(f"  FAILED: {error}")
                results["failures"].append(f"{title}: {error}")
            save()
