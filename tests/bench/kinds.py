"""The part of the comparison in which etcd's own client puts both stores through every kind of request."""

import collections
import statistics
import subprocess
import sys

import programs
import report
from secure_stores import kinds_of_store
from usage import thread_usage

SECONDS = 4
PARTS = "fill,basic,list,past,fanout,watches,leases,mutex,steady,delete"
STEADY_RATES = (200, 1000)
KEYS = 200_000
TICK_MS = 10  # in which the kernel counts the processor time of a process
# These kinds prepare nothing, so all that the threads do since the previous figure is their work.
BY_THREAD = ("fill", "put_64", "get_64", "put_1", "get_1", "list_namespace")
TITLES = {
    "fill": "keys loaded by Txns of 100",
    "put_64": "puts of 64 callers",
    "get_64": "gets of 64 callers",
    "put_1": "puts of one caller",
    "get_1": "gets of one caller",
    "list_pages_10000": "a list of all keys in pages of 10,000",
    "list_pages_500": "a list of all keys in pages of 500",
    "list_whole": "a list of all keys in one answer",
    "list_keys": "the same without values",
    "newest_of_all": "finding the key that changed last",
    "count_all": "counts of all keys",
    "first_page": "first pages of 500, with the count of the rest",
    "list_namespace": "lists of one of 500 prefixes",
    "past_get": "gets from 100,000 revisions ago",
    "past_namespace": "lists of one prefix from then",
    "past_pages_10000": "a list of all keys from then",
    "catch_up_all": "a watch of all keys that resumes from then",
    "catch_up_100_keys": "100 watches of one key that resume from then",
    "fanout_events": "events for 1,000 watches of one key",
    "watch_create": "watches opened",
    "put_64_beside_watches": "puts beside 20,000 idle watches",
    "lease_register": "leases granted, each with a key",
    "lease_renew": "leases renewed",
    "lease_revoke": "leases revoked",
    "lease_expiry_lag": "how late the last of 20,000 leases expires",
    "mutex_handover": "turns of 16 callers at one lock",
    "compact": "a compaction of the whole past",
    "delete_all": "a delete of all keys",
}


def busy_us(store):
    """So far, by node and thread."""
    usage = {number: thread_usage(store.processes(node)) for number, node in enumerate(store.all)}
    busy = {(number, thread): us for number in usage for (thread, cost), us in usage[number].items() if cost == "cpu_us"}
    return collections.Counter(busy)


def threads_of_busiest_node(used, cpu_us):
    """Divides the processor time of one operation among the threads."""
    nodes = collections.Counter()
    for (number, _), us in used.items():
        nodes[number] += us
    return {thread: cpu_us * us / nodes.total() for (number, thread), us in used.items() if number == nodes.most_common(1)[0][0]}


def measure_store(store, a):
    """Returns the figures as {name: (value, unit)}, and the threads of some."""
    store.leader()
    rates = ",".join(map(str, a.rates or STEADY_RATES))
    command = [programs.apiload(), *store.client_flags, "-parts", a.work or PARTS, "-rates", rates, "-dur", f"{a.seconds or SECONDS}s"]
    command += ["-keys", str(a.api_keys or KEYS), "-endpoints", ",".join(store.url(node).partition("//")[2] for node in store.all)]
    command += ["-pids", ",".join(str(pid) for node in store.all for pid in store.pids(node))]
    figures, threads, before = {}, {}, busy_us(store)
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as load:
        for line in load.stdout:
            if line.startswith("error"):
                sys.exit(f"{store.name}: {line}")
            name, value, unit = line.split()
            figures[name] = (float(value), unit)
            if name.endswith("_cpu"):
                now = busy_us(store)
                if name.removesuffix("_cpu") in BY_THREAD:
                    threads[name.removesuffix("_cpu")] = threads_of_busiest_node(now - before, float(value))
                before = now
    print(f"{store.name}: {figures}")
    return {"figures": figures, "threads": threads}


def compare(a, base, results):
    """Each round goes into `results`, by the names of the stores."""
    holdfast, etcd = kinds_of_store(a, is_admin=True)  # it compacts, like kube-apiserver
    makers = [lambda: holdfast(**dict(a.option))] + [lambda: holdfast("base", program=base)] * bool(base) + [etcd] * (not a.no_etcd)
    for _ in range(a.rounds):
        for make in makers:
            with make() as store:
                results.setdefault(store.name, []).append(measure_store(store, a))


def medians(rounds):
    names = [name for name in rounds[0]["figures"] if all(name in r["figures"] for r in rounds)]
    return {name: (statistics.median(r["figures"][name][0] for r in rounds), rounds[0]["figures"][name][1]) for name in names}


def lead(name, ours, theirs):
    """How many times better the first is; None if one of them lacks the figure."""
    if name not in ours or name not in theirs:
        return None
    (a, unit), b = ours[name], theirs[name][0]
    least = TICK_MS if name.endswith("_cpu") and unit == "ms" else 0.01
    return a / b if unit == "/s" else max(b, least) / max(a, least)


def title_of(name):
    return TITLES.get(name) or f"p99 of Kubernetes' updates at {int(name.split('_')[1]):,} a second"


def table_of_leads(ours, theirs, other):
    columns = "kind", "what is measured", "Holdfast", other, "lead by the clock", "by processor time", "for a bystander"
    rows, by_cpu = [report.head(*columns)], []
    for name, (value, unit) in ours.items():
        if name.endswith(("_cpu", "_bystander", "_failed")):
            continue
        kind = name.removesuffix("_p99")
        leads = [lead(figure, ours, theirs) for figure in (name, f"{kind}_cpu", f"{kind}_bystander")]
        by_cpu += filter(None, [leads[1]])
        values = value, theirs[name][0] if name in theirs else None
        rows.append(report.row(f"{name}, {unit}", title_of(name), *map(report.figure, values), *map(report.lead_cell, leads)))
    median = f" The median lead by processor time is {report.figure(statistics.median(by_cpu))}." if by_cpu else ""
    return "\n".join([*rows, "", "A lead says how many times better Holdfast did. Below 1, in bold, it did worse." + median])


def table_of_threads(rounds):
    rows = [report.head("kind", "µs of the busiest node's threads for one operation")]
    for kind in rounds[0]["threads"]:
        names = {thread for r in rounds for thread in r["threads"][kind]}
        threads = {thread: statistics.median(r["threads"][kind].get(thread, 0) for r in rounds) for thread in names}
        least = sum(threads.values()) / 100
        busy = ", ".join(f"{thread} {report.figure(us)}" for thread, us in collections.Counter(threads).most_common() if us >= least)
        rows.append(report.row(kind, busy))
    return "\n".join(rows)


def table(results):
    if not results:
        return ""
    ours = medians(results["holdfast"])
    others = {name: medians(rounds) for name, rounds in results.items() if name != "holdfast"} or {"no other": {}}
    return "\n\n".join([*(table_of_leads(ours, theirs, name) for name, theirs in others.items()), table_of_threads(results["holdfast"])])
