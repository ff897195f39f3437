"""The part of the comparison in which Holdfast and three servers of Consul get the same requests of Consul's API from wrk."""

import base64
import os
import shutil
import statistics
import sys
import tempfile

import report
import requests
from machine import BUILD, ROOT, VALUE_BYTES, wrk_at
from stores import Case, Holdfast, Store
from usage import anonymous_mib, resident_mib

from consul_nodes import leader_of_consul, start_consul, with_consul
from nodes import PATIENCE, Nodes

SECONDS = 5
WARM_SECONDS = 10
CONNECTIONS = 64
KEYS = 10000
TXN_OPERATIONS = 64
# With few keys, most of the memory is what the programs take by themselves. So these are added at the end.
MORE_KEYS, MORE_BYTES = 100000, 1024

FIGURES = {
    "put_rate": f"puts a second, {CONNECTIONS} connections",
    "get_rate": f"consistent gets a second, {CONNECTIONS} connections",
    "put_p99_us": "p99 of a put, µs",
    "get_p99_us": "p99 of a get, µs",
    "put_cpu_us": "the servers' CPU for a put, µs",
    "get_cpu_us": "the servers' CPU for a get, µs",
    "memory_mib": f"resident memory of the largest node with those {KEYS:,} keys of {VALUE_BYTES} bytes, MiB",
    "anonymous_mib": "of that, without mapped programs and files, MiB",
    "more_memory_mib": f"resident memory with {MORE_KEYS:,} more of {MORE_BYTES:,} bytes, MiB",
}


class HoldfastAsConsul(Holdfast):
    def __init__(self, **options):
        super().__init__(**options)
        self.protect = with_consul


class Consul(Store):
    """Its default options."""

    name = "consul"

    def __enter__(self):
        sys.path.append(os.path.join(ROOT, "tests", "compatibility"))
        import install  # only this part needs pytest, which that imports

        program = os.path.join(install.consul(), "consul")
        self.directory = tempfile.mkdtemp(prefix="bench-", dir=BUILD)
        self.nodes = Nodes(self.directory, http_workers=1)
        try:
            self.all = start_consul(self.nodes, program, 3)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.nodes.clean_up()
        shutil.rmtree(self.directory)

    def leader(self):
        return leader_of_consul(self.all)

    def processes(self, node):
        return [("consul", node.process.pid)]

    def applied(self, node):
        return (node.ask("agent/self") or {}).get("Stats", {}).get("raft", {}).get("applied_index")


def put_all(node, keys, size=VALUE_BYTES):
    """Gives them a new value in one transaction, and returns its index."""
    value = base64.b64encode(os.urandom(size)).decode()
    txn = [{"KV": {"Verb": "set", "Key": key, "Value": value}} for key in keys]
    answer = requests.put(f"http://{node.consul}/v1/txn", json=txn, timeout=PATIENCE)
    answer.raise_for_status()
    return answer.json()["Results"][0]["KV"]["ModifyIndex"]


def fill(store, prefix, keys, size):
    leader = store.leader()
    for first in range(0, keys, TXN_OPERATIONS):
        put_all(leader, [f"{prefix}{n:08}" for n in range(first, min(first + TXN_OPERATIONS, keys))], size)
    store.settle()


def by_wrk(node, case, seconds):
    return wrk_at(f"http://{node.consul}", case.connections, seconds, case.what, case.size, case.keys, "consul")


def run(store, what, seconds):
    """It fails for an error, and if the index has grown by less than the number of puts, since some were then no writes."""
    before = put_all(store.leader(), ["index"])
    figures = store.measure(by_wrk, Case(what, CONNECTIONS, keys=KEYS), seconds)
    writes = put_all(store.leader(), ["index"]) - before
    if figures["errors"] > 0:
        sys.exit(f"{store.name} has failed {figures['errors']} {what}s")
    if what == "put" and writes < figures["requests"]:
        sys.exit(f"{store.name} has made {writes} writes for {figures['requests']} puts")
    store.settle()
    return figures


def measure(store, seconds):
    runs = {what: run(store, what, seconds) for what in ("put", "get")}
    figures = {f"{what}_{name}": runs[what][name] for what in runs for name in ("rate", "p99_us", "cpu_us")}
    figures["anonymous_mib"] = max(anonymous_mib(store.pids(node)) for node in store.all)
    return figures | {"memory_mib": max(figures["memory_mib"] for figures in runs.values())}


def compare(a, results):
    """The medians go into `results`, by the names of the stores. Each round has both, because the speed of a machine changes."""
    with Consul() as consul, HoldfastAsConsul(**dict(a.option)) as holdfast:
        for store in holdfast, consul:
            fill(store, "bench/", KEYS, VALUE_BYTES)
            if a.pin:
                store.pin()
            run(store, "put", WARM_SECONDS)
        rounds = [{store.name: measure(store, a.seconds or SECONDS) for store in (holdfast, consul)} for _ in range(a.rounds)]
        for store in holdfast, consul:
            results[store.name] = {key: statistics.median(r[store.name][key] for r in rounds) for key in rounds[0][store.name]}
            fill(store, "more/", MORE_KEYS, MORE_BYTES)
            results[store.name]["more_memory_mib"] = max(resident_mib(store.pids(node)) for node in store.all)


def table(results):
    if not results:
        return ""
    return report.leads_table("Consul's API", "Consul 1.7.3", FIGURES, results["holdfast"], results["consul"])
