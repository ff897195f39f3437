"""What revisions and the window cost, and how a cluster of the version before them is upgraded."""

import concurrent.futures
import contextlib
import itertools
import os
import re
import statistics
import threading
import time

import requests

from machine import VALUE_BYTES, Cluster, cpu_seconds, fill, now, peak_mib, show_machine  # first: it sets the path

from backup_file import written
from growth import MIB, Times, file_bytes, show_times, show_times_head
from nodes import BUILD, PATIENCE, wait_until
from past import Listing, count_at
from under_load import Load, check_history, is_ready, leader_of, metric_of, status, wait_equal

PREFIX = "bench/"
PAGE = 500
RATE = 500
LARGE_BYTES = 2048
ROUNDS = 15
REBUILD_SECONDS = 1800


def word(holds):
    return "yes" if holds else "NO"


def show_failures(name, figures):
    w = figures["writes"]
    print(
        f"{name}: {w['ok']} acknowledged, {w['failed'] + w['unknown'] + figures['wrong']} failed, "
        f"{figures['repeated']} attempts went to another node; longest gap {figures['longest_gap_us'] / 1000:.0f} ms"
    )


class Churn(Load):
    """Fills a cluster, then overwrites and deletes its keys. Each write is sent until it is answered."""

    def __init__(self, cluster, keys, value_bytes):
        show_machine(cluster.nodes.directory)
        fill(leader_of(cluster.all), 0, keys, value_bytes=value_bytes)
        wait_equal(cluster.all)
        self.keys, self.times = keys, os.path.join(cluster.nodes.directory, "times")
        flags = f"--tokens --keys {keys} --prefix {PREFIX} --deletes 30 --rate {RATE} --value-size {value_bytes}"
        super().__init__(cluster.nodes, cluster.all, *flags.split(), "--times", self.times)

    def as_of(self, revision):
        """[(key, value without its dots)], by the acknowledged writes. Call it after stop()."""
        values = {f"{PREFIX}{i:08}": "v" for i in range(self.keys)}
        for key, writes in written(self.history)[0].items():
            values[key] = max((w for w in writes if w[0] <= revision), key=lambda w: w[0], default=(0, "v"))[1]
        return [(key, value) for key, value in values.items() if value is not None]

    def took(self, *intervals):
        return Times(self.times).split(intervals)[0]


def new_listing():
    return Listing(PREFIX, take=lambda page: [(k["key"], k["value"].partition(".")[0]) for k in page["keys"]], limit=PAGE)


def show_listing(listing, churn, node):
    wanted = churn.as_of(listing.revision)
    changed = len(set(wanted) - set(churn.as_of(status(node)["revision"])))
    print(
        f"{len(listing.keys)} keys at revision {listing.revision}, of which {changed} have changed since; "
        f"exactly that revision's set: {word(listing.keys == wanted)}; "
        f"count exact: {word(count_at(node, PREFIX, listing.revision) == len(wanted))}"
    )


def pass_time(seconds):
    begun = now()
    time.sleep(seconds)
    return begun, now()


def restart(node):
    """As this version."""
    assert node.stop() == 0, node.log()
    node.program = os.path.join(BUILD, "holdfastd")
    node.start()
    wait_until(lambda: is_ready(node), f"{node.id} to be ready")


# --- lists ---


def reset_peak(node):
    for pid in node.pids():
        with open(f"/proc/{pid}/clear_refs", "w", encoding="ascii") as f:
            f.write("5")


def bench_snapshot(keys, seconds):
    with Cluster() as cluster:
        churn = Churn(cluster, keys, LARGE_BYTES)
        time.sleep(2 * seconds)  # the filling leaves a checkpoint to be done
        calm = pass_time(seconds)
        leader, listing = leader_of(cluster.all), new_listing()
        reset_peak(leader)
        memory, begun = peak_mib(leader), now()
        listing.finish(leader)
        ended, grown = now(), peak_mib(leader) - memory
        show_failures("overwrites and deletes", churn.stop())
        show_listing(listing, churn, leader)
        print(f"pages of {PAGE} from the leader took {(ended - begun) / 1e6:.2f} s; its {memory:.0f} MiB grew by at most {grown:.1f} MiB")
        show_times_head(f"{RATE} writes/s of {LARGE_BYTES} bytes")
        show_times("before the list", churn.took(calm))
        show_times("during the list", churn.took((begun, ended)))


def bench_rolling(keys):
    with Cluster() as cluster:
        churn, listing = Churn(cluster, keys, LARGE_BYTES), new_listing()
        churn.wait_writes(RATE)
        listing.next_page(cluster.all[0])
        for node in cluster.all:
            churn.wait_writes(RATE)
            role, begun = status(node)["role"], now()
            restart(node)
            took = (now() - begun) / 1e6
            for _ in range(keys // PAGE // 4):
                listing.next_page(node)
            print(
                f"{node.id} ({role}) restarted in {took:.2f} s with floor {metric_of(node, 'window_floor'):.0f}; it continued the "
                f"list to {len(listing.keys)} keys, and lacked the revision {metric_of(node, 'window_misses_total'):.0f} times",
                flush=True,
            )
        listing.finish(cluster.all[0])
        show_failures("overwrites and deletes", churn.stop())
        show_listing(listing, churn, cluster.all[0])


# --- the upgrade ---


def read_revision(nodes):
    """The revision of a get from the first of these nodes that answers; None if none does."""
    for node in nodes:
        with contextlib.suppress(requests.RequestException):
            answer = requests.get(f"{node.url}/v1/kv/{PREFIX}{0:08}", timeout=PATIENCE)
            if answer.status_code in (200, 404):
                return int(answer.headers["Holdfast-Revision"])
    return None


@contextlib.contextmanager
def reader(nodes):
    """Yields a list that gets the results of read_revision(), of each node in turn."""
    seen, over = [], threading.Event()

    def read():
        while not over.wait(0.05):
            first = len(seen) % len(nodes)
            seen.append(read_revision(nodes[first:] + nodes[:first]))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        reading = pool.submit(read)
        try:
            yield seen
        finally:
            over.set()
        reading.result()


def upgrade(node, seconds):
    """Returns the interval from its stop until it has served for a while."""
    begun = now()
    restart(node)
    return begun, pass_time(seconds)[1]


def wait_rebuilt(nodes):
    """Returns the interval until all have the highest level, and have rebuilt their states for it."""
    begun, sizes = now(), {node: [file_bytes(node.data, "state.*/*")] for node in nodes}

    def is_rebuilt(node):
        sizes[node].append(file_bytes(node.data, "state.*/*"))
        state = status(node)
        return state["feature_level"] == state["feature_level_most"] and metric_of(node, "value_live_bytes") > 0

    wait_until(lambda: time.sleep(0.2) or all([is_rebuilt(node) for node in nodes]), "the rebuilds", REBUILD_SECONDS)
    for node in nodes:
        said = "; ".join(re.findall(r"the state is rebuilt (.*)", node.log())) or "no rebuild"
        print(f"{node.id}: {said}; the state took {sizes[node][0] / MIB:.0f} MiB before, and {max(sizes[node]) / MIB:.0f} MiB at most", flush=True)
    return begun, now()


def show_reads(seen):
    answered = [revision for revision in seen if revision is not None]
    steps = [b - a for a, b in itertools.pairwise(answered)]
    print(
        f"gets: {len(answered)} answered, {len(seen) - len(answered)} failed; the revision went from {answered[0]} to "
        f"{answered[-1]}, in steps of at most {max(steps)}; it never fell: {word(min(steps) >= 0)}"
    )


def show_upgraded(cluster, churn):
    states = wait_equal(cluster.all)
    wanted = len(churn.as_of(states[0]["revision"]))
    print(f"the states are equal: index {states[0]['applied']}, revision {states[0]['revision']}, hash {states[0]['hash']}")
    for node, state in zip(cluster.all, states):
        begun = now()
        count = count_at(node, PREFIX, None, level="stale")
        print(
            f"{node.id}: feature level {state['feature_level']}; {count} keys counted in {(now() - begun) / 1000:.1f} ms, "
            f"exact: {word(count == wanted)}; rebuild pending {metric_of(node, 'rebuild_pending'):.0f}, "
            f"images received {metric_of(node, 'images_received_total'):.0f}, state {file_bytes(node.data, 'state.*/*') / MIB:.0f} MiB"
        )


def bench_upgrade(before, keys, seconds):
    with Cluster(program=before) as cluster:
        churn = Churn(cluster, keys, VALUE_BYTES)
        registers = Load(cluster.nodes, cluster.all, *"--tokens --connections 4 --keys 50 --cas 50 --rate 100".split())
        print(f"{keys} keys at feature level {status(cluster.all[0])['feature_level']}", flush=True)
        time.sleep(2 * seconds)  # the filling leaves a checkpoint to be done
        with reader(cluster.all) as seen:
            calm = pass_time(seconds)
            restarts = [upgrade(node, seconds) for node in cluster.all]
            rebuilds = wait_rebuilt(cluster.all)
            after = pass_time(seconds)
        show_failures("overwrites and deletes", churn.stop())
        show_failures("compare-and-sets and puts", registers.stop())
        show_reads(seen)
        show_upgraded(cluster, churn)
        check_history([registers], cluster.all)
        print("the compare-and-sets are linearizable, and their revisions are unique and in order")
        show_times_head(f"{RATE} writes/s")
        show_times("before the upgrade", churn.took(calm))
        for node, interval in zip(cluster.all, restarts):
            show_times(f"while {node.id} restarts", churn.took(interval))
        show_times("while they rebuild", churn.took(rebuilds))
        show_times("after the upgrade", churn.took(after))


# --- before and after ---


def measure(cluster, flags):
    """Requests a second, and microseconds of processor time for each on all nodes together."""
    leader, before = leader_of(cluster.all), sum(map(cpu_seconds, cluster.all))
    figures = Load(cluster.nodes, [leader], *flags.split(), "--timeout", "10000", history=False).finish()
    wait_equal(cluster.all)
    kinds = figures["writes"], figures["reads"]
    assert not any(k["failed"] or k["unknown"] for k in kinds), figures
    count = sum(k["ok"] for k in kinds)
    return count / figures["seconds"], (sum(map(cpu_seconds, cluster.all)) - before) * 1e6 / count


def compare(before, keys, flags):
    """One row of the table. Its clusters are new, so that both have the same keys and tokens at first."""
    with Cluster(program=before) as old, Cluster() as new:
        rounds = {old: [], new: []}
        for cluster in rounds:
            fill(leader_of(cluster.all), 0, keys)
            wait_equal(cluster.all)
        for i in range(ROUNDS):
            for cluster in (new, old) if i % 2 else (old, new):
                rounds[cluster].append(measure(cluster, flags))
    (old_rate, old_cpu), (rate, cpu) = (map(statistics.median, zip(*r)) for r in rounds.values())
    ratios = [b[0] / a[0] for a, b in zip(*rounds.values())]
    return f"{old_rate:10.0f}{rate:10.0f}{rate / old_rate:7.2f}{min(ratios):7.2f}-{max(ratios):.2f}{old_cpu:12.1f}{cpu:8.1f}{cpu / old_cpu:7.2f}"


def bench_versions(before, keys, seconds, all_connections):
    show_machine(BUILD)
    existing = f"--keys {keys} --prefix {PREFIX}"
    print(f"\n{f'medians of {ROUNDS}':22}{'before/s':>10}{'after/s':>10}{'ratio':>7}{'of rounds':>12}{'CPU before':>12}{'after':>8}{'ratio':>7}  us")
    for name, flags in (("overwrites", existing), ("new keys, tokens", "--tokens"), ("gets", existing + " --reads 100")):
        for connections in all_connections:
            row = compare(before, keys, f"{flags} --connections {connections} --duration {seconds}")
            print(f"{name:18}{connections:4}{row}", flush=True)
