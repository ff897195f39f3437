"""What all figures need: a cluster of three nodes, the machine below it, and clients."""

import http.client
import json
import os
import platform
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests", "common"))

# pylint: disable=wrong-import-position
from credentials import Protection  # noqa: E402
from nodes import BUILD, Nodes, bearer, read_text  # noqa: E402
from under_load import wait_equal  # noqa: E402

VALUE_BYTES = 256
KEYS = 100000
SYNCS = 3000
BLOCK = 4096
BATCH = 500  # keys in a request of fill()


def now():
    """The clock of the histories, in microseconds."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


def percentile(values, share):
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(len(ordered) * share))]


class Cluster:
    """Nodes in a directory of the tree's filesystem, gone at the end."""

    def __init__(self, count=3, tls=None, **options):
        self.count, self.options = count, {"http_workers": max(1, (os.cpu_count() or 1) // 2), **options}
        os.makedirs(BUILD, exist_ok=True)
        self.nodes = Nodes(tempfile.mkdtemp(prefix="bench-", dir=BUILD), http_workers=1)
        self.protect = Protection(self.nodes, tls) if tls else lambda node: node

    def __enter__(self):
        try:
            self.all = self.nodes.cluster(self.count, self.protect, **self.options)
            wait_equal(self.all)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.nodes.clean_up()
        shutil.rmtree(self.nodes.directory)


# --- the machine ---


def sync_cost(directory):
    """Microseconds of each of many appends of 4 KiB with fdatasync to a file that was filled with zeros before."""
    path = os.path.join(directory, "sync")
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    took = []
    try:
        os.write(fd, bytes(SYNCS * BLOCK))
        os.fsync(fd)
        block = os.urandom(BLOCK)
        for i in range(SYNCS):
            begun = time.perf_counter_ns()
            os.pwrite(fd, block, i * BLOCK)
            os.fdatasync(fd)
            took.append((time.perf_counter_ns() - begun) / 1000)
    finally:
        os.close(fd)
        os.unlink(path)
    return took


def cpu_seconds(node):
    """Of all its processes so far."""
    ticks = 0
    for pid in node.pids():
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as f:
            stat = f.read()
        # utime and stime are fields 14 and 15; the name in field 2 may have spaces.
        ticks += sum(map(int, stat[stat.rindex(")") + 2 :].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def peak_mib(node):
    return sum(int(read_text(f"/proc/{pid}/status").split("VmHWM:")[1].split()[0]) for pid in node.pids()) / 1024


def show_machine(directory):
    took = sync_cost(directory)
    print(
        f"{os.cpu_count()} cores, Linux {platform.release()}, load average {os.getloadavg()[0]:.1f}; "
        f"{BLOCK // 1024} KiB appended and synced: median {statistics.median(took):.0f} us, p99 {percentile(took, 0.99):.0f} us",
        flush=True,
    )


# --- wrk ---


def url_of(node):
    return f"https://{node.https}" if node.https else node.url


def wrk_at(url, connections, seconds, *script_arguments):
    """wrk gets half of the cores at most, since it shares them with the servers."""
    threads = max(1, min(connections, (os.cpu_count() or 1) // 2))
    done = subprocess.run(
        ["wrk", "-t", str(threads), "-c", str(connections), "-d", f"{seconds}s", "--timeout", "10s"]
        + [f"-H{name}: {value}" for name, value in bearer().items()]
        + ["-s", os.path.join(ROOT, "tests/bench/wrk.lua"), url, "--", *map(str, script_arguments)],
        capture_output=True,
        text=True,
        check=True,
    )
    return json.loads(done.stdout.splitlines()[-1])


def wrk(leader, what, connections, seconds, keys=KEYS):
    return wrk_at(url_of(leader), connections, seconds, what, VALUE_BYTES, keys)


# --- many keys ---


def fill_part(node, prefix, numbers, value_bytes):
    """Every key of these in batches; a batch that is refused for now is sent again."""
    host, port = node.http.split(":")
    connection = http.client.HTTPConnection(host, int(port), timeout=60)
    value = "v".ljust(value_bytes, ".")  # as holdfast-load would have put it
    for first in numbers:
        steps = ",".join(f'{{"put":{{"key":"{prefix}{first + i:08d}","value":"{value}"}}}}' for i in range(BATCH))
        status = 503
        while status == 503:
            connection.request("POST", "/v1/batch", f"[{steps}]", {"Content-Type": "application/json"} | bearer())
            answer = connection.getresponse()
            answer.read()
            status = answer.status
        if status != 200:
            raise RuntimeError(f"a batch was answered {status}")


def fill(node, first, last, prefix="bench/", clients=4, value_bytes=VALUE_BYTES):
    """Keys of these numbers are there, in a multiple of BATCH."""
    parts = [range(first + c * BATCH, last, clients * BATCH) for c in range(clients)]
    threads = [threading.Thread(target=fill_part, args=(node, prefix, part, value_bytes)) for part in parts]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
