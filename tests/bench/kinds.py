"""The part of the comparison in which etcd's own client puts both stores through every kind of request."""

import collections
import statistics
import subprocess
import sys

import programs
import report
from stores import Etcd, Holdfast
from usage import thread_usage

SECONDS = 4
PARTS = "fill,basic,list,past,fanout,watches,leases,mutex,steady,delete"
STEADY_RATES = "200,1000"
TICK_MS = 10  # in which the kernel counts the processor time of a process
# These kinds prepare nothing, so all that the threads do since the previous figure is their work.
BY_THREAD = ("fill", "put_64", "get_64", "put_1", "get_1", "list_namespace")
# A node has one of these for every two cores, up to this many, and only one of each other thread.
MULTIPLIED = {"http": 8, "load": 4}
CORES = (8, 16)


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
    command = [programs.apiload(), "-parts", a.work or PARTS, "-rates", a.rates or STEADY_RATES, "-dur", f"{a.seconds or SECONDS}s"]
    command += ["-keys", str(a.api_keys), "-endpoints", ",".join(store.url(node).removeprefix("http://") for node in store.all)]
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
    makers = [lambda: Holdfast(**dict(a.option))] + [lambda: Holdfast("base", program=base)] * bool(base) + [Etcd] * (not a.no_etcd)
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


def table_of_leads(ours, theirs, other):
    rows, by_cpu = [report.head("kind", "Holdfast", other, "lead by the clock", "by processor time", "for a bystander")], []
    for name, (value, unit) in ours.items():
        if name.endswith(("_cpu", "_bystander", "_failed")):
            continue
        kind = name.removesuffix("_p99")
        leads = [lead(figure, ours, theirs) for figure in (name, f"{kind}_cpu", f"{kind}_bystander")]
        by_cpu += filter(None, [leads[1]])
        their_value = f"{theirs[name][0]:,.0f}" if name in theirs else ""
        rows.append(report.row(f"{name}, {unit}", f"{value:,.0f}", their_value, *(f"{n:.2f}" if n else "" for n in leads)))
    return "\n".join(rows) + (f"\n\nThe median lead by processor time is {statistics.median(by_cpu):.2f}." if by_cpu else "")


def ceiling(threads, cores):
    """Operations a second, if each node had that many cores, and its threads never waited for each other."""
    return 1e6 / max(sum(threads.values()) / cores, *(us / min(MULTIPLIED.get(thread, 1), cores // 2) for thread, us in threads.items()))


def table_of_threads(rounds):
    ceilings = [f"estimated ceiling on {n} cores, /s" for n in CORES]
    rows = [report.head("kind", "µs of the busiest node's threads for one operation", *ceilings)]
    for kind in rounds[0]["threads"]:
        names = {thread for r in rounds for thread in r["threads"][kind]}
        threads = {thread: statistics.median(r["threads"][kind].get(thread, 0) for r in rounds) for thread in names}
        least = sum(threads.values()) / 100
        busy = ", ".join(f"{thread} {us:,.1f}" for thread, us in collections.Counter(threads).most_common() if us >= least)
        rows.append(report.row(kind, busy, *(f"{ceiling(threads, n):,.0f}" for n in CORES)))
    return "\n".join(rows)


def table(results):
    if not results:
        return ""
    ours = medians(results["holdfast"])
    others = {name: medians(rounds) for name, rounds in results.items() if name != "holdfast"} or {"no other": {}}
    return "\n\n".join([*(table_of_leads(ours, theirs, name) for name, theirs in others.items()), table_of_threads(results["holdfast"])])
