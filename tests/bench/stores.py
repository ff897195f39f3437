"""Clusters of Holdfast and of etcd behind one interface, so that both are measured by the same code."""

import base64
import collections
import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile

import programs
import requests
from machine import VALUE_BYTES, Cluster, fill, url_of, wrk_at  # first: the path of tests/common comes with it
from usage import device_bytes, pin, resident_mib, thread_usage

from nodes import BUILD, free_port, is_alive, kill_those, wait_until
from under_load import leader_of, status

# what: as for wrk.lua. to: "leader", "follower" or "all".
Case = collections.namedtuple("Case", "what connections to keys size", defaults=("leader", 10000, VALUE_BYTES))

BATCH_KEYS = 1000
BATCH_BYTES = 1 << 20  # etcd takes requests of 1.5 MiB
LOADERS = 8
PAGE_READERS = 4
SETTLE_SECONDS = 600
GRPC_OPERATIONS = {"put": "put", "get": "get", "stale": "sget"}
GO_UNITS_US = {"ns": 0.001, "µs": 1, "ms": 1000, "s": 1e6}


class Store:
    """A subclass has a `name`, a `kind` for bulk.go, `all` nodes in a `directory`, and these methods:

    leader(), clients(case), kill() and launch() for the cluster;
    url(node), data(node), processes(node), applied(node) and reads(node, seconds) for a node.
    """

    def bulk(self, what, keys, size, callers, *more):
        flags = ["-store", self.kind, "-url", self.url(self.leader()), "-what", what, "-keys", keys, "-size", size, "-callers", callers]
        return json.loads(subprocess.check_output([programs.bulk(), *map(str, [*flags, *more])]))

    def load(self, keys, size):
        """Writes every key once. Returns requests, errors and seconds; a batch that fails is counted and sent again."""
        return self.bulk("load", keys, size, LOADERS, "-batch", max(1, min(BATCH_KEYS, BATCH_BYTES // size)))

    def read_pages(self, keys, size, seconds):
        """Reads 500 keys and their values from random places. Returns requests (pages), errors and seconds."""
        return self.bulk("pages", keys, size, PAGE_READERS, "-seconds", seconds)

    def settle(self):
        """Waits until no follower lags, so that the next run does not pay for the last one."""
        wait_until(lambda: len(seen := set(map(self.applied, self.all))) == 1 and None not in seen, "the followers", SETTLE_SECONDS)
        os.sync()

    def pids(self, node):
        return [pid for _, pid in self.processes(node)]

    def nodes_for(self, to):
        leader = self.leader()
        followers = [n for n in self.all if n != leader]
        return {"leader": [leader], "follower": followers[:1], "all": [leader, *followers]}[to]

    def pin(self):
        for number, node in enumerate(self.nodes_for("all")):
            pin(self.pids(node), number)

    def warm_up(self, keys, seconds):
        """A new cluster is not typical: its files and its memory still grow."""
        case = Case("put", 256, keys=keys)
        self.measure(self.clients(case).popitem()[1], case, seconds)

    def by_grpc(self, node, c, seconds):
        flags = f"-endpoints {self.url(node)} -clients {c.connections} -op {GRPC_OPERATIONS[c.what]} -val {c.size} -keys {c.keys} -dur {seconds}s"
        line = subprocess.check_output([programs.etcdload(), *flags.split()], text=True, timeout=seconds + 60)
        f = {name: float(n) * GO_UNITS_US.get(unit, 1) for name, n, unit in re.findall(r"(\S+)=([\d.]+)(\S*)", line)}
        latencies = {"p50_us": f["p50"], "p99_us": f["p99"], "plain_p99_us": f["p99"]}
        return {"requests": f["ops/s"] * seconds + f["errors"], "seconds": seconds, "errors": f["errors"], **latencies}

    def measure(self, client, case, seconds):
        """The figures of one run. Costs are for one request, over all nodes. Memory and device bytes are for one node."""
        targets = self.nodes_for(case.to)[: case.connections]
        shares = [case._replace(connections=len(range(i, case.connections, len(targets)))) for i in range(len(targets))]
        processes = [p for node in self.all for p in self.processes(node)]
        before, written = thread_usage(processes), device_bytes(self.directory)
        with concurrent.futures.ThreadPoolExecutor(len(targets)) as pool:
            runs = list(pool.map(lambda node, share: client(node, share, seconds), targets, shares))
        used = thread_usage(processes) - before
        os.sync()  # else the next run would pay for what this one has left in the page cache
        errors = sum(r["errors"] for r in runs)
        count = max(1, sum(r["requests"] for r in runs) - errors)
        return {
            "requests": count,
            "errors": errors,
            "rate": count / max(r["seconds"] for r in runs),
            **{p: max(r[p] for r in runs) for p in ("p50_us", "p99_us", "plain_p99_us")},
            **{cost: sum(n for (_, c), n in used.items() if c == cost) / count for cost in ("cpu_us", "wakeups")},
            **{f"{cost}/{thread}": n / count for (thread, cost), n in used.items()},
            "memory_mib": max(resident_mib(self.pids(node)) for node in self.all),
            "device_bytes": (device_bytes(self.directory) - written) / len(self.all) / count / case.size,
        }


class Holdfast(Cluster, Store):
    kind = "holdfast"

    def __init__(self, name="holdfast", **options):
        super().__init__(**options)
        self.name, self.directory = name, self.nodes.directory

    def leader(self):
        return leader_of(self.all)

    def processes(self, node):
        return [("supervisor", node.process.pid)] + [(name.split()[0], pid) for name, pid in node.workers().items()]

    def url(self, node):
        return node.url

    def data(self, node):
        return node.data

    def applied(self, node):
        return (status(node) or {}).get("applied")

    def reads(self, node, seconds):
        """Whether a linearizable read finds the first key."""
        return requests.get(node.url + "/v1/kv/bench/00000000", timeout=seconds).status_code == 200

    def kill(self):
        pids = [pid for node in self.all for pid in node.pids()]
        kill_those(pids)
        for node in self.all:
            node.process.wait()
        wait_until(lambda: not any(map(is_alive, pids)), "the death of all")

    def launch(self):
        for node in self.all:
            node.launch()

    def roles(self):
        leader = self.leader()
        return {pid: f"{name} of {'the leader' if node is leader else 'a follower'}" for node in self.all for name, pid in self.processes(node)}

    def fill(self, keys):
        fill(self.leader(), 0, keys)

    def clients(self, _case):
        return {self.name: lambda node, c, seconds: wrk_at(url_of(node), c.connections, seconds, c.what, c.size, c.keys, "holdfast")}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Etcd(Store):
    """Default options, but with the highest quota and with transactions as large as Holdfast's batches. A node is its URL."""

    name = kind = "etcd"

    def __init__(self, count=3):
        self.program = programs.etcd()[0]
        self.directory = tempfile.mkdtemp(prefix="bench-", dir=BUILD)
        self.peers = {f"n{i}": f"http://127.0.0.1:{free_port()}" for i in range(count)}
        self.names = {f"http://127.0.0.1:{free_port()}": name for name in self.peers}
        self.all = {}

    def __enter__(self):
        self.launch()
        return self

    def __exit__(self, *_):
        self.kill()
        shutil.rmtree(self.directory)

    def launch(self):
        members = ",".join(f"{name}={peer}" for name, peer in self.peers.items())
        for url, name in self.names.items():
            flags = f"""--name {name} --data-dir {name} --initial-cluster {members}
                --quota-backend-bytes {8 << 30} --max-txn-ops {BATCH_KEYS} --listen-client-urls {url} --advertise-client-urls {url}
                --listen-peer-urls {self.peers[name]} --initial-advertise-peer-urls {self.peers[name]}"""
            with open(self.data(url) + ".log", "ab") as log:
                self.all[url] = subprocess.Popen([self.program, *flags.split()], cwd=self.directory, stderr=log)

    def kill(self):
        for process in self.all.values():
            process.kill()
        for process in self.all.values():
            process.wait()

    def status(self, node):
        with contextlib.suppress(requests.RequestException):
            return requests.post(node + "/v3/maintenance/status", json={}, timeout=5).json()
        return {}

    def leader(self):
        def leads(node):
            said = self.status(node)
            return "leader" in said and said["leader"] == said["header"]["member_id"]

        return wait_until(lambda: next(filter(leads, self.all), None), "a leader of etcd")

    def processes(self, node):
        return [("etcd", self.all[node].pid)]

    def url(self, node):
        return node

    def data(self, node):
        return os.path.join(self.directory, self.names[node])

    def applied(self, node):
        return self.status(node).get("raftAppliedIndex")

    def reads(self, node, seconds):
        """Whether a linearizable read finds the first key."""
        return "kvs" in requests.post(node + "/v3/kv/range", json={"key": encoded("key-00000000")}, timeout=seconds).json()

    def fill(self, keys):
        self.load(keys, VALUE_BYTES)

    def clients(self, case):
        clients = {"etcd json": lambda url, c, seconds: wrk_at(url, c.connections, seconds, c.what, c.size, c.keys, "etcd")}
        if case.what in GRPC_OPERATIONS:
            clients["etcd grpc"] = self.by_grpc
        return clients
