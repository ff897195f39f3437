"""The part of the comparison in which both stores get the load of Kubernetes: updates, watches and lists."""

import contextlib
import json
import statistics
import subprocess

import programs
import report
from stores import Etcd, Holdfast
from usage import resident_mib

SECONDS = 10
STEADY_RATE = 500  # updates a second

FIGURES = {
    "update_rate": "updates a second",
    "update_p99_ms": f"p99 of an update at {STEADY_RATE} a second, ms",
    "event_p99_ms": "p99 from that update to its event, ms",
    "list_s": "a list of all objects under that load, s",
    "memory_mib": "memory of a node afterwards, MiB",
}


def run_kube(store, a, what, *more):
    """It fails if an update fails, or if an event or an object is missing."""
    flags = ["-url", store.url(store.leader()), "-objects", a.objects, "-what", what, *more]
    said = subprocess.check_output([programs.kube(), *map(str, flags)])
    store.settle()
    return said and json.loads(said)


def kubernetes(store, a, seconds):
    fastest = run_kube(store, a, "update", "-seconds", seconds)
    steady = run_kube(store, a, "update", "-seconds", seconds, "-rate", STEADY_RATE)
    return {
        "update_rate": fastest["rate"],
        "update_p99_ms": steady["p99_ms"],
        "event_p99_ms": steady["event_p99_ms"],
        "list_s": run_kube(store, a, "list", "-rate", STEADY_RATE)["list_s"],
        "memory_mib": max(resident_mib(store.pids(node)) for node in store.all),
    }


def compare(a, results):
    """The medians go into `results`, by the names of the stores. Each round has both, because the speed of a machine changes."""
    with contextlib.ExitStack() as stack:
        stores = [stack.enter_context(store) for store in [Holdfast(**dict(a.option)), *([] if a.no_etcd else [Etcd()])]]
        for store in stores:
            run_kube(store, a, "load")
            if a.pin:
                store.pin()
        rounds = [{store.name: kubernetes(store, a, a.seconds or SECONDS) for store in stores} for _ in range(a.rounds)]
    for name, figures in rounds[0].items():
        results.setdefault(name, {}).update({key: statistics.median(r[name][key] for r in rounds) for key in figures})


def table(results):
    return report.leads_table("over gRPC", "etcd", FIGURES, results["holdfast"], results.get("etcd", {})) if results else ""
