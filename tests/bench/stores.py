"""Clusters of Holdfast and of etcd behind one interface, so that both are measured by the same code."""

import base64
import collections
import concurrent.futures
import contextlib
import json
import os
import shutil
import subprocess
import tempfile

import programs
import requests
from machine import VALUE_BYTES, Cluster, fill, url_of, wrk_at  # first: the path of tests/common comes with it
from usage import device_bytes, page_faults, pin, resident_mib, thread_usage

from nodes import BUILD, children_of, free_port, is_alive, kill_those, wait_until
from under_load import leader_of, status

# what: as for wrk.lua. to: "leader", "follower" or "all".
Case = collections.namedtuple("Case", "what connections to keys size", defaults=("leader", 10000, VALUE_BYTES))

LOADERS = 8
PAGE_READERS = 4
# At a fixed rate, a request waits in the client if this many are under way.
UNDER_WAY = 1024
# The queue of a store that does not hold a rate grows all the time, so its median wait soon exceeds this.
OVERLOADED_US = 100_000
SETTLE_SECONDS = 600


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def is_overloaded(runs):
    """For the result of Store.at_rate()."""
    return any(run["errors"] > 0 or run["p50_us"] > OVERLOADED_US for run in runs.values())


class Store:
    """A subclass has a `name`, `all` nodes in a `directory`, and these methods:

    leader(), kill() and launch() for the cluster;
    url(node), data(node), processes(node) and applied(node) for a node.
    """

    client_flags = ()  # for etcdload and apiload

    def etcdload(self, nodes, wrapper=(), **flags):
        """Returns the figures by operation."""
        command = [*wrapper, programs.etcdload(), *self.client_flags, "-endpoints", ",".join(map(self.url, nodes))]
        return json.loads(subprocess.check_output(command + [f"-{name}={value}" for name, value in flags.items()]))

    def load(self, keys, size):
        """Writes every key once, and returns the seconds."""
        return self.etcdload([self.leader()], op="load", keys=keys, size=size, callers=LOADERS)["load"]["seconds"]

    def read_pages(self, keys, seconds):
        return self.etcdload([self.leader()], op="page", keys=keys, callers=PAGE_READERS, seconds=seconds)["page"]

    def at_rate(self, nodes, keys, size, rate, seconds, wrapper=()):
        """Sends that many puts and that many gets a second, in an open loop. Returns the figures of both."""
        return self.etcdload(nodes, wrapper, op="put,get", keys=keys, size=size, callers=UNDER_WAY, rate=rate, seconds=seconds)

    def by_grpc(self, node, c, seconds, **flags):
        return self.etcdload([node], op=c.what, keys=c.keys, size=c.size, callers=c.connections, seconds=seconds, **flags)[c.what]

    def reads(self, node, seconds):
        """Whether a linearizable read finds the first key."""
        return "kvs" in requests.post(self.url(node) + "/v3/kv/range", json={"key": encoded("bench/00000000")}, timeout=seconds).json()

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

    def measure(self, client, case, seconds):
        """The figures of one run. Costs are for one request, over all nodes. Memory and device bytes are for one node."""
        targets = self.nodes_for(case.to)[: case.connections]
        shares = [case._replace(connections=len(range(i, case.connections, len(targets)))) for i in range(len(targets))]
        processes = [p for node in self.all for p in self.processes(node)]
        pids = [pid for _, pid in processes]
        before, written, faults = thread_usage(processes), device_bytes(self.directory), page_faults(pids)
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
            "faults": (page_faults(pids) - faults) / count,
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

    def url(self, node):
        return node.url

    def data(self, node):
        return node.data

    def applied(self, node):
        return (status(node) or {}).get("applied")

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

    def fill(self, keys, size):
        fill(self.leader(), 0, keys, value_bytes=size)

    @staticmethod
    def by_wrk(node, c, seconds):
        return wrk_at(url_of(node), c.connections, seconds, c.what, c.size, c.keys, "holdfast")


def family_of(pid):
    return [pid, *(member for child in children_of(pid) for member in family_of(child))]


class Etcd(Store):
    """Default options, but with the highest quota. `command` starts a member, and takes etcd's flags. A node is its URL."""

    def __init__(self, count=3, name="etcd", command=None):
        self.name, self.command = name, command or [programs.etcd()[0]]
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

    def client_side(self, node):
        return f"--listen-client-urls {node} --advertise-client-urls {node}"

    def launch(self):
        members = ",".join(f"{name}={peer}" for name, peer in self.peers.items())
        for url, name in self.names.items():
            flags = f"""--name {name} --data-dir {name} --initial-cluster {members}
                --quota-backend-bytes {8 << 30} {self.client_side(url)}
                --listen-peer-urls {self.peers[name]} --initial-advertise-peer-urls {self.peers[name]}"""
            with open(self.data(url) + ".log", "ab") as log:
                self.all[url] = subprocess.Popen([*self.command, *flags.split()], cwd=self.directory, stderr=log)

    def kill(self):
        pids = [pid for node in self.all for pid in self.pids(node)]
        kill_those(pids)
        for process in self.all.values():
            process.wait()
        wait_until(lambda: not any(map(is_alive, pids)), "the death of all")

    def status(self, node):
        with contextlib.suppress(requests.RequestException):
            return requests.post(node + "/v3/maintenance/status", json={}, timeout=5).json()
        return {}

    def leader(self):
        def leads(node):
            said = self.status(node)
            return "leader" in said and said["leader"] == said["header"]["member_id"]

        return wait_until(lambda: next(filter(leads, self.all), None), f"a leader of {self.name}")

    def processes(self, node):
        return [("etcd", pid) for pid in family_of(self.all[node].pid)]

    def url(self, node):
        return node

    def data(self, node):
        return os.path.join(self.directory, self.names[node])

    def applied(self, node):
        return self.status(node).get("raftAppliedIndex")
