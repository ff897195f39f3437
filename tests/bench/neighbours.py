"""The part of the comparison in which a client that behaves, the victim, shares a node with a neighbour that does not."""

import concurrent.futures
import contextlib
import dataclasses
import glob
import json
import os
import statistics
import subprocess
import tempfile
import threading
import time

import programs
import report
from stores import SETTLE_SECONDS, Etcd, Holdfast  # first: the path of tests/common comes with it
from usage import anonymous_mib, thread_usage

import requests
from consul_nodes import with_consul
from nodes import TOKEN, wait_until
from principals import Access

SECONDS = 10
VALUE_BYTES = 1024
SAMPLE_SECONDS = 0.1
IDLE_CORES = 0.1
SYNC_SECONDS = 0.02
# The victim stands for a client on a machine of its own, which does not wait for a core of the nodes.
VICTIM_NICENESS = -15


@dataclasses.dataclass
class Row:
    text: str
    callers: int
    on_etcd: bool = True
    has_rate: bool = False  # the neighbour is also measured without the victim
    stranger: bool = False  # access control is on, and the neighbour has no token


# In the order of the run, by the behaviours of neighbour.go. etcd builds lists and past events in memory, and needs 20 GB for them.
ROWS = {
    "resume": Row("20 watches that resume across the whole past", 20, on_etcd=False),
    "past": Row("4 callers that read a cold past, 1,000 keys at a time", 4),
    "list": Row("20 lists of everything, read fast", 20, on_etcd=False, has_rate=True),
    "slow-list": Row("20 lists of everything, read a byte a second", 20, on_etcd=False),
    "get": Row("2,000 callers that get", 2000, has_rate=True),
    "put": Row("2,000 callers that put", 2000, has_rate=True),
    "large-put": Row("64 callers that put 1.4 MB", 64, has_rate=True),
    "silent": Row("20,000 silent streams without a token", 20000, on_etcd=False, stranger=True),
    "unread": Row("20,000 unread streams without a token", 20000, on_etcd=False, stranger=True),
    "costly": Row("8 callers with the costliest bodies, without a token", 8, on_etcd=False, stranger=True),
    "delete": Row("a delete of all keys", 1),
}


def drop_cached_past(store, node):
    for pattern in ("window/**", "state/values.*"):
        for path in filter(os.path.isfile, glob.glob(os.path.join(store.data(node), pattern), recursive=True)):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def device_probe(directory):
    """Syncs a block of its own now and then, and yields the times in ms. A stall of the device stalls every store."""
    times, over = [], threading.Event()

    def probe(fd):
        while not over.wait(SYNC_SECONDS):
            begun = time.monotonic()
            os.pwrite(fd, bytes(512), 0)
            os.fdatasync(fd)
            times.append(1000 * (time.monotonic() - begun))

    with tempfile.TemporaryFile(dir=directory) as file, concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(probe, file.fileno())
        try:
            yield times
        finally:
            over.set()


def wait_idle(store):
    """What a load leaves to be done in the background must not count for the next one, least of all for the victim alone."""

    def cpu_seconds():
        usage = thread_usage([process for node in store.all for process in store.processes(node)])
        return sum(n for (_, cost), n in usage.items() if cost == "cpu_us") / 1e6

    def is_idle():
        before = cpu_seconds()
        time.sleep(1)
        return cpu_seconds() - before < IDLE_CORES

    store.settle()
    wait_until(is_idle, "idle nodes", SETTLE_SECONDS)
    os.sync()


class Neighbourhood:
    """A store with its keys, each of which has one past version."""

    def __init__(self, store, a):
        self.store, self.keys, self.seconds, self.user = store, a.keys, a.seconds or SECONDS, ""
        store.load(a.keys, VALUE_BYTES)
        self.node = store.nodes_for(a.at)[0]
        revision = requests.post(store.url(store.leader()) + "/v3/kv/range", json={"key": "AA=="}, timeout=10).json()["header"]["revision"]
        store.load(a.keys, VALUE_BYTES)
        self.flags = ["-url", store.url(self.node), "-prefix", "bench/", "-keys", a.keys, "-revision", revision]
        self.flags += [] if store.name == "etcd" else ["-consul", f"http://{self.node.consul}"]
        self.access, self.is_empty = None, False

    def neighbour(self, name):
        """Returns its figures, and the most memory that the node had meanwhile."""
        flags = [*self.flags, "-what", name, "-callers", ROWS[name].callers, "-seconds", 0 if name == "delete" else self.seconds]
        pids, peak = self.store.pids(self.node), 0
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            run = pool.submit(subprocess.check_output, [programs.neighbour(), *map(str, flags)])
            while not concurrent.futures.wait([run], SAMPLE_SECONDS).done:
                peak = max(peak, anonymous_mib(pids))
                if name == "past":
                    drop_cached_past(self.store, self.node)
        return json.loads(run.result()) | {"memory_mib": peak}

    def victim(self, meanwhile):
        """Returns its figures, and the result of meanwhile()."""
        command = ["nice", "-n", str(VICTIM_NICENESS), programs.victim(), "-url", self.store.url(self.node), "-user", self.user]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as victim:
            assert victim.stdout.readline() == "ready\n", "the victim did not start"
            with device_probe(self.store.directory) as syncs:
                result = meanwhile()
            return json.loads(victim.communicate()[0]) | {"slowest_sync_ms": max(syncs, default=0)}, result

    @contextlib.contextmanager
    def access_control(self):
        self.access = self.access or Access(self.node)
        self.user = f"clients:{os.environ[TOKEN]}"
        self.access.switch(True)
        yield
        self.access.switch(False)
        self.user = ""

    def measure(self, name):
        if self.is_empty:
            self.store.load(self.keys, VALUE_BYTES)
        self.is_empty = name == "delete"
        wait_idle(self.store)
        figures = {}
        if ROWS[name].has_rate and self.store.name != "etcd":
            figures["neighbour_alone"] = self.neighbour(name)
            wait_idle(self.store)
        with self.access_control() if ROWS[name].stranger else contextlib.nullcontext():
            figures["victim"], figures["neighbour"] = self.victim(lambda: self.neighbour(name))
        return figures


def measure_store(store, a):
    with store:
        place = Neighbourhood(store, a)
        wait_idle(store)
        results = {"alone": [{"victim": place.victim(lambda: time.sleep(place.seconds))[0]} for _ in range(a.rounds)]}
        print(f"{store.name}, alone: {results['alone']}")
        for name, row in ROWS.items():
            if name in (a.neighbour or ROWS) and (row.on_etcd or store.name != "etcd"):
                results[name] = [place.measure(name) for _ in range(a.rounds)]
                print(f"{store.name}, {name}: {results[name]}")
    return results


def measure_holdfast(name, a, **options):
    store = Holdfast(name, **options, **dict(a.option))
    store.protect = with_consul
    return measure_store(store, a)


def compare(a, base, results):
    """The runs of each row go into `results`, by the names of the stores."""
    for workers in a.http_workers or (1, 8):
        remark = f", {workers} HTTP worker{'s' * (workers > 1)}"
        results["holdfast" + remark] = measure_holdfast("holdfast" + remark, a, http_workers=workers)
        if base:
            results["base" + remark] = measure_holdfast("base" + remark, a, program=base, http_workers=workers)
    if not a.no_etcd:
        results["etcd"] = measure_store(Etcd(), a)


def harms_of(run):
    victim, neighbour = run["victim"], run["neighbour"]
    harms = [
        victim["failed"] and f"{victim['failed']} of its requests failed ({victim['cause']})",
        victim["missed_events"] and f"it missed {victim['missed_events']} events",
        not victim["holds_lock"] and "it lost its lock",
        neighbour["failed"] and f"{neighbour['failed']} of the neighbour's failed ({neighbour['cause']})",
    ]
    return filter(None, harms)


def median_of(runs, who, figure):
    return statistics.median(run.get(who, {}).get(figure, 0) for run in runs)


def ratio_cell(a, b):
    return f"{a / b:.2f}" if b else ""


def victim_cells(runs):
    def each(figure):
        return " / ".join(f"{run['victim'][figure]:,.0f}" for run in runs)

    return [f"{median_of(runs, 'victim', 'p99_ms'):,.1f}", each("p99_ms"), each("slowest_sync_ms")]


def cells_of(name, runs, alone_ms, on_etcd):
    p99 = median_of(runs, "victim", "p99_ms")
    return [
        ROWS[name].text,
        *victim_cells(runs),
        ratio_cell(p99, alone_ms),
        ratio_cell(p99, name in on_etcd and median_of(on_etcd[name], "victim", "p99_ms")),
        ratio_cell(p99, ROWS[name].has_rate and median_of(runs, "neighbour", "p99_ms")),
        ratio_cell(median_of(runs, "neighbour", "rate"), median_of(runs, "neighbour_alone", "rate")),
        f"{max(run['neighbour']['memory_mib'] for run in runs):,.0f}",
        "; ".join(dict.fromkeys(harm for run in runs for harm in harms_of(run))) or "none",
    ]


def table(results):
    """Ratios are those of medians. Memory and harm are those of all runs."""
    columns = ["the victim's p99, ms", "of each run", "the device's slowest sync in each", "to its p99 alone", "to its p99 on etcd"]
    columns += ["to the neighbour's p99", "the neighbour's rate, to its own alone", "the node's memory, MiB", "harm"]
    tables = []
    for store, rows in results.items():
        alone_ms, on_etcd = median_of(rows["alone"], "victim", "p99_ms"), {} if store == "etcd" else results.get("etcd", {})
        lines = [report.head(store, *columns), report.row("no neighbour", *victim_cells(rows["alone"]), *[""] * 6)]
        lines += [report.row(*cells_of(name, rows[name], alone_ms, on_etcd)) for name in ROWS if name in rows]
        tables.append("\n".join(lines))
    return "\n\n".join(tables)
