"""The part `stalls`: all stores take a light load at the same time and on one device, while their slow fsyncs are recorded."""

import collections
import concurrent.futures
import contextlib
import statistics
import time

import report
from disk_trace import BEFORE_SECONDS, SLOW_SECONDS, DiskTrace
from rates import KEYS, REST_SECONDS, VALUE_BYTES
from secure_stores import kinds_of_store
from stores import UNDER_WAY

SECONDS, RATE = 600, 200
WAITS = {"p50_us": "median, ms", "p99_us": "p99", "max_us": "longest"}
STALLS_SHOWN = 12
MIB = 1 << 20
# Less than this does not keep a device busy for a slow fsync's time.
LARGE_BYTES = 2 * MIB
LEGEND = f"""\
A stall is a time in which some fsync took {SLOW_SECONDS * 1000:g} ms or more. It counts for whoever wrote or freed most around it, or for
nobody if that was under {LARGE_BYTES // MIB} MiB. Then the device was slow by itself."""


def in_words(bursts, count=4):
    return ", ".join(f"{owner} {what} {size / MIB:.1f}" for (owner, what), size in bursts.most_common(count) if size >= MIB / 10)


def cause_of(stall):
    """Whoever gave the device most to do around it."""
    sums = collections.Counter()
    for (owner, _), size in stall.bursts.items():
        sums[owner] += size
    return next((owner for owner, size in sums.most_common(1) if size >= LARGE_BYTES), "nobody")


def measure_round(stores, a):
    """Returns the waits of each store, and the stalls."""
    keys, seconds = a.api_keys or KEYS, a.seconds or SECONDS

    def update(store):
        rate = a.rate or RATE
        return store.etcdload(store.all, op="put", keys=keys, size=VALUE_BYTES, callers=UNDER_WAY, rate=rate, seconds=seconds)["put"]

    for store in stores:
        store.load(keys, VALUE_BYTES)
    time.sleep(min(REST_SECONDS, seconds))
    with DiskTrace({store.name: store.directory for store in stores}) as trace, concurrent.futures.ThreadPoolExecutor() as pool:
        waits = dict(zip((store.name for store in stores), pool.map(update, stores)))
    assert not any(its["errors"] for its in waits.values()), f"some updates have failed: {waits}"
    stalls = [
        {"at": s.began, "ms": (s.ended - s.began) * 1000, "synced": sorted(map(" ".join, s.synced)),
         "around": in_words(s.bursts), "cause": cause_of(s)}
        for s in trace.stalls
    ]
    return {"waits": waits, "stalls": stalls, "largest": in_words(trace.largest_bursts(), 10)}


def compare(a, base, results, save):
    holdfast, etcd = kinds_of_store(a)
    makers = [lambda: holdfast(**dict(a.option))] + [lambda: holdfast("base", program=base)] * bool(base) + [etcd] * (not a.no_etcd)
    for _ in range(a.rounds):
        with contextlib.ExitStack() as stack:
            results.append(measure_round([stack.enter_context(make()) for make in makers], a))
        waits = results[-1]["waits"]
        print(time.strftime("%H:%M:%S"), "; ".join(f"{name}: p99 {w['p99_us']:,} µs, longest {w['max_us']:,}" for name, w in waits.items()))
        print(f"  the most MiB in {BEFORE_SECONDS} s: {results[-1]['largest']}")
        save()


def table_of_waits(rounds):
    causes = collections.Counter(stall["cause"] for r in rounds for stall in r["stalls"])
    rows = [report.head("", *WAITS.values(), "longest of each round", "stalls after its bursts")]
    for name in rounds[0]["waits"]:
        waits = (statistics.median(r["waits"][name][wait] for r in rounds) / 1000 for wait in WAITS)
        longest = ", ".join(report.figure(r["waits"][name]["max_us"] / 1000) for r in rounds)
        rows.append(report.row(name, *map(report.figure, waits), longest, causes.pop(name, 0)))
    return "\n".join(rows + [report.row(name, *[""] * (len(WAITS) + 1), count) for name, count in causes.items()])


def table_of_stalls(rounds):
    stalls = sorted(((number, s) for number, r in enumerate(rounds, 1) for s in r["stalls"]), key=lambda pair: -pair[1]["ms"])
    rows = [report.row(number, s["at"], s["ms"], ", ".join(s["synced"]), s["around"]) for number, s in stalls[:STALLS_SHOWN]]
    return "\n".join([report.head("round", "at, s", "stall, ms", "whose fsyncs waited", "MiB around it"), *rows])


def table(rounds):
    return f"{table_of_waits(rounds)}\n\n{LEGEND}\n\n{table_of_stalls(rounds)}" if rounds else ""
