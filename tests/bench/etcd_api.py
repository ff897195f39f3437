"""The part of the comparison in which both stores get the same gRPC clients: single keys, then the load of Kubernetes."""

import contextlib
import json
import statistics
import subprocess
import sys

import programs
import report
from stores import Case, Etcd, Holdfast
from usage import resident_mib

SECONDS = 10
STEADY_RATE = 500  # updates a second

FIGURES = {
    "put_rate": "puts a second, 64 clients",
    "get_rate": "gets a second, 64 clients",
    "put_cpu_us": "the servers' CPU for a put, µs",
    "get_cpu_us": "the servers' CPU for a get, µs",
    "update_rate": "updates a second",
    "update_p99_ms": f"p99 of an update at {STEADY_RATE} a second, ms",
    "event_p99_ms": "p99 from that update to its event, ms",
    "list_s": "a list of all objects under that load, s",
    "memory_mib": "memory of a node afterwards, MiB",
}


def single_keys(store, _a, seconds):
    figures = {}
    for what in ("put", "get"):
        run = store.measure(store.by_grpc, Case(what, 64), seconds)
        if run["errors"] > 0:
            sys.exit(f"{store.name} has failed {run['errors']:.0f} {what}s")
        figures |= {f"{what}_rate": run["rate"], f"{what}_cpu_us": run["cpu_us"]}
        store.settle()
    return figures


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


def fill_single_keys(store, _a):
    subprocess.run([programs.etcdload(), "-endpoints", store.url(store.leader()), "-op", "fill"], check=True)


def in_turn(a, fill, measure, results):
    """On new clusters. The speed of a machine changes from minute to minute, so each round has both stores."""
    with contextlib.ExitStack() as stack:
        stores = [stack.enter_context(store) for store in [Holdfast(**dict(a.option)), *([] if a.no_etcd else [Etcd()])]]
        for store in stores:
            fill(store, a)
            if a.pin:
                store.pin()
        rounds = [{store.name: measure(store, a, a.seconds or SECONDS) for store in stores} for _ in range(a.rounds)]
    for name, figures in rounds[0].items():
        results.setdefault(name, {}).update({key: statistics.median(r[name][key] for r in rounds) for key in figures})


def compare(a, results):
    """The medians go into `results`, by the names of the stores."""
    in_turn(a, fill_single_keys, single_keys, results)
    in_turn(a, lambda store, _: run_kube(store, a, "load"), kubernetes, results)


def table(results):
    if not results:
        return ""
    lines = [report.head("over gRPC", *results, *(["Holdfast / etcd"] if "etcd" in results else []))]
    for key in filter(results["holdfast"].__contains__, FIGURES):
        cells = [f"{figures[key]:,.{0 if figures[key] >= 100 else 2}f}" for figures in results.values()]
        cells += [f"{results['holdfast'][key] / results['etcd'][key]:.2f}"] if "etcd" in results else []
        lines.append(f"| {' | '.join([FIGURES[key], *cells])} |")
    return "\n".join(lines)
