"""Clusters of Holdfast and of etcd behind one interface, so that both are measured by the same code."""

import base64
import collections
import concurrent.futures
import contextlib
import os
import re
import shutil
import subprocess
import tempfile

import requests
from machine import ROOT, VALUE_BYTES, Cluster, fill, url_of, wrk_at  # first: the path of tests/common comes with it
from usage import device_bytes, pin, resident_mib, thread_usage

from nodes import BUILD, free_port, wait_until
from under_load import leader_of

# what: as for wrk.lua. to: "leader", "follower" or "all".
Case = collections.namedtuple("Case", "what connections to keys size", defaults=("leader", 10000, VALUE_BYTES))

ETCD_STEPS = 100  # in one transaction; etcd allows 128
GRPC_OPERATIONS = {"put": "put", "get": "get", "stale": "sget"}
GO_UNITS_US = {"ns": 0.001, "µs": 1, "ms": 1000, "s": 1e6}


class Store:
    """A subclass has `all` nodes in a `directory`, and leader(), processes(node), fill(keys) and clients(case)."""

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
            **{p: max(r[p] for r in runs) for p in ("p50_us", "p99_us")},
            **{cost: sum(n for (_, c), n in used.items() if c == cost) / count for cost in ("cpu_us", "wakeups")},
            **{f"{cost}/{thread}": n / count for (thread, cost), n in used.items()},
            "memory_mib": max(resident_mib(self.pids(node)) for node in self.all),
            "device_bytes": (device_bytes(self.directory) - written) / len(self.all) / count / case.size,
        }


class Holdfast(Cluster, Store):
    def __init__(self, name="holdfast", **options):
        super().__init__(**options)
        self.name, self.directory = name, self.nodes.directory

    def leader(self):
        return leader_of(self.all)

    def processes(self, node):
        return [("supervisor", node.process.pid)] + [(name.split()[0], pid) for name, pid in node.workers().items()]

    def roles(self):
        leader = self.leader()
        return {pid: f"{name} of {'the leader' if node is leader else 'a follower'}" for node in self.all for name, pid in self.processes(node)}

    def fill(self, keys):
        fill(self.leader(), 0, keys)

    def clients(self, _case):
        return {self.name: lambda node, c, seconds: wrk_at(url_of(node), c.connections, seconds, c.what, c.size, c.keys, "holdfast")}


def build_etcdload():
    """Returns the path of the gRPC client; None if the shared data does not have its source."""
    source = os.path.join(ROOT, os.environ.get("SHARED", "../shared"), "etcdload")
    program = os.path.join(BUILD, "etcdload")
    if not os.path.isdir(source):
        print(f"there is no {source}: etcd is measured by its JSON gateway alone, which is the slower interface")
        return None
    go = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOCACHE": os.path.join(BUILD, "go")}
    if not os.path.exists(program):
        subprocess.run(["go", "build", "-o", program], cwd=source, env={**os.environ, **go}, check=True)
    return program


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Etcd(Store):
    """Three nodes with default options, but without the quota that would end a long run. A node is its URL."""

    def __init__(self):
        self.etcdload = build_etcdload()
        self.directory = tempfile.mkdtemp(prefix="bench-", dir=BUILD)
        self.all = {}

    def __enter__(self):
        peers = {f"n{i}": f"http://127.0.0.1:{free_port()}" for i in range(3)}
        members = ",".join(f"{name}={peer}" for name, peer in peers.items())
        for name, peer in peers.items():
            url = f"http://127.0.0.1:{free_port()}"
            flags = f"""--name {name} --data-dir {name} --initial-cluster {members} --quota-backend-bytes {8 << 30}
                --listen-client-urls {url} --advertise-client-urls {url} --listen-peer-urls {peer} --initial-advertise-peer-urls {peer}"""
            self.all[url] = subprocess.Popen(["etcd", *flags.split()], cwd=self.directory, stderr=subprocess.DEVNULL)
        return self

    def __exit__(self, *_):
        for process in self.all.values():
            process.kill()
            process.wait()
        shutil.rmtree(self.directory)

    def leader(self):
        def leads(url):
            with contextlib.suppress(requests.RequestException, KeyError):
                status = requests.post(url + "/v3/maintenance/status", json={}, timeout=5).json()
                return status["leader"] == status["header"]["member_id"]

        return wait_until(lambda: next(filter(leads, self.all), None), "a leader of etcd")

    def processes(self, node):
        return [("etcd", self.all[node].pid)]

    def fill(self, keys):
        url, value = self.leader() + "/v3/kv/txn", encoded("v" * VALUE_BYTES)
        for first in range(0, keys, ETCD_STEPS):
            steps = [{"requestPut": {"key": encoded(f"key-{first + i:08d}"), "value": value}} for i in range(ETCD_STEPS)]
            requests.post(url, json={"success": steps}, timeout=60).raise_for_status()

    def clients(self, case):
        clients = {"etcd json": lambda url, c, seconds: wrk_at(url, c.connections, seconds, c.what, c.size, c.keys, "etcd")}
        if self.etcdload and case.what in GRPC_OPERATIONS:
            clients["etcd grpc"] = self.by_grpc
        return clients

    def by_grpc(self, url, c, seconds):
        flags = f"-endpoints {url} -clients {c.connections} -op {GRPC_OPERATIONS[c.what]} -val {c.size} -keys {c.keys} -dur {seconds}s"
        line = subprocess.check_output([self.etcdload, *flags.split()], text=True, timeout=seconds + 60)
        f = {name: float(n) * GO_UNITS_US.get(unit, 1) for name, n, unit in re.findall(r"(\S+)=([\d.]+)(\S*)", line)}
        return {"requests": f["ops/s"] * seconds + f["errors"], "seconds": seconds, "errors": f["errors"], "p50_us": f["p50"], "p99_us": f["p99"]}
