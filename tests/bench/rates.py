"""The part `rates`: what a put and a get cost at fixed rates, and how long they wait, also with slow syncs.

Both stores start by etcd's flags, and etcd's client takes their nodes in turn. perf counts syncs and system calls in the kernel,
and strace delays the syncs. The written bytes and the idle share are those of the whole machine, so nothing else may run.
"""

import os
import statistics
import subprocess
import sys
import time

import floors
import programs
import report
from machine import BUILD
from stores import Etcd, is_overloaded
from usage import device_bytes, processor_ticks, thread_usage

SECONDS = 15
RATES, SLOW_RATES = (10, 100, 200, 2000), (500, 1000, 2000)
KEYS, VALUE_BYTES = 100_000, 1500
# The last checkpoint of the load is no part of the figures.
REST_SECONDS = 15
FLOOR_SECONDS = 4
FLOOR_CALLERS = 64
# The last event also sees the writes with O_DSYNC or RWF_DSYNC.
EVENTS = ("raw_syscalls:sys_enter", "syscalls:sys_enter_fsync", "syscalls:sys_enter_fdatasync", "ext4:ext4_sync_file_enter")
# perf mounts tracefs, which should not outlast it.
PERF = ("unshare", "--mount", "perf", "stat", "-x,", "-e", ",".join(EVENTS))

COLUMNS = {
    "syncs": "syncs",
    "written_kb": "kB written",
    "wakeups": "wake-ups",
    "calls": "system calls",
    "cpu_us": "processor time, µs",
    "put_p50_ms": "median put, ms",
    "put_p99_ms": "p99 put",
    "put_max_ms": "longest put",
    "get_p99_ms": "p99 get",
    "idle": "idle processors, %",
}
# strace changes these.
UNTRACED = ("wakeups", "calls", "cpu_us")
LEGEND = """\
A rate is that of the puts, and as many gets come beside them. Syncs and written bytes are for one put and one member.
Wake-ups, system calls and processor time are for one put and one get, on all servers. A wait counts from when the request was due.
A lead says how many times better Holdfast did."""


def delaying(sync_ms):
    syncs = "fsync,fdatasync"
    delay = f"inject={syncs}:delay_exit={round(sync_ms * 1000)}"
    return ["strace", "-f", "-qq", "--seccomp-bpf", "-o", os.devnull, "-e", f"trace={syncs}", "-e", "signal=none", "-e", delay]


def read_events(path):
    """In the order of EVENTS. perf has no number for processes that never ran."""
    with open(path, encoding="utf-8") as f:
        counts = {fields[2]: fields[0] for line in f if len(fields := line.split(",")) > 2}
    return [int(counts[event]) if counts[event].isdigit() else 0 for event in EVENTS]


def measure_rate(store, keys, rate, seconds):
    processes, events = [p for node in store.all for p in store.processes(node)], os.path.join(store.directory, "events")
    perf = [*PERF, "-o", events, "-p", ",".join(str(pid) for _, pid in processes), "--"]
    store.settle()
    usage, written, ticks = thread_usage(processes), device_bytes(store.directory), processor_ticks()
    runs = store.at_rate(store.all, keys, VALUE_BYTES, rate, seconds, perf)
    usage, written, ticks = thread_usage(processes) - usage, device_bytes(store.directory) - written, processor_ticks() - ticks
    calls, fsyncs, fdatasyncs, all_syncs = read_events(events)
    puts, members = runs["put"]["requests"], len(store.all)
    return {
        "syncs": max(all_syncs, fsyncs + fdatasyncs) / puts / members,
        "syncing_writes": max(0, all_syncs - fsyncs - fdatasyncs) / puts / members,
        "written_kb": written / 1000 / puts / members,
        "calls": calls / puts,
        **{cost: sum(n for (_, c), n in usage.items() if c == cost) / puts for cost in ("cpu_us", "wakeups")},
        **{f"{what}_{wait}_ms": runs[what][f"{wait}_us"] / 1000 for what in runs for wait in ("p50", "p99", "max")},
        "idle": 100 * ticks["idle"] / ticks.total(),
        "overloaded": is_overloaded(runs),
    }


def measure_store(store, a, rates):
    """Yields each rate with its figures."""
    with store:
        store.load(a.api_keys or KEYS, VALUE_BYTES)
        time.sleep(min(REST_SECONDS, a.seconds or SECONDS))
        for rate in rates:
            yield rate, measure_rate(store, a.api_keys or KEYS, rate, a.seconds or SECONDS)


def measure_floor(rate, seconds):
    """The floor makes puts or gets, so this is the sum of two runs."""
    put, get = (floors.run_floor(f"{what} {FLOOR_CALLERS} {rate}", VALUE_BYTES, seconds) for what in ("put", "get"))
    names = {"wakeups": "wake-ups", "calls": "system calls", "cpu_us": "us"}
    return {"syncs": put["syncs"] / floors.FLOOR_NODES, **{key: put[name] + get[name] for key, name in names.items()}}


def stores_of(a, base, wrapper):
    flags = [f"--holdfast-{name.replace('_', '-')}={value}" for name, value in a.option]
    yield Etcd(name="holdfast", command=[*wrapper, os.path.join(BUILD, "etcd"), *flags])
    if base:
        yield Etcd(name=a.base[0], command=[*wrapper, os.path.join(os.path.dirname(base), "etcd")])
    if not a.no_etcd:
        yield Etcd(command=[*wrapper, programs.etcd()[0]])


def compare(a, base, results, save):
    """Each round goes into results[the rate in words][store]."""
    if subprocess.run([*PERF, "-o", os.devnull, "true"], check=False).returncode != 0:
        sys.exit("the part rates takes root, and a kernel with tracepoints for system calls and for ext4")
    fast, slow = (a.rates or (), a.slow_rates or ()) if a.rates or a.slow_rates else (RATES, SLOW_RATES)

    def note(title, name, figures):
        print(time.strftime("%H:%M:%S"), f"{title}, {name}:", ", ".join(f"{key} {report.figure(n)}" for key, n in figures.items()))
        results.setdefault(title, {}).setdefault(name, []).append(figures)
        save()

    for _ in range(a.rounds):
        for store in stores_of(a, base, []) if fast else ():
            for rate, figures in measure_store(store, a, fast):
                note(f"{rate:,}", store.name, figures)
        for rate in fast:
            note(f"{rate:,}", "floor", measure_floor(rate, min(FLOOR_SECONDS, a.seconds or SECONDS)))
        for store in stores_of(a, base, delaying(a.sync_ms)) if slow else ():
            for rate, figures in measure_store(store, a, slow):
                kept = {key: n for key, n in figures.items() if key not in UNTRACED}
                note(f"{rate:,}, with {a.sync_ms:g} ms for a sync", store.name, kept)


def remarks_of(medians):
    """strace does not delay a write that syncs."""
    is_spared = "calls" not in medians and medians["syncing_writes"] > medians["syncs"] / 100
    return ", overloaded" * bool(medians.get("overloaded")) + ", with syncs that were not delayed" * is_spared


def table(results):
    if not results:
        return ""
    rows = [report.head("a second", "", *COLUMNS.values())]
    for title, stores in results.items():
        medians = {name: {key: statistics.median(r[key] for r in rounds) for key in rounds[0]} for name, rounds in stores.items()}
        ours = medians["holdfast"]
        for name, figures in medians.items():
            cells = (report.figure(figures.get(key)) for key in COLUMNS)
            rows.append(report.row(title if figures is ours else "", name + remarks_of(figures), *cells))
        for name in (name for name in medians if name not in ("holdfast", "floor")):
            leads = (report.lead(ours.get(key), medians[name].get(key), key == "idle") for key in COLUMNS)
            rows.append(report.row("", f"lead over {name}", *map(report.lead_cell, leads)))
    return "\n".join([*rows, "", LEGEND])
