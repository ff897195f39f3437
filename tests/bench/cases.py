"""The parts of the comparison that vary the requests and the cluster, on a small state. Their client is wrk."""

import contextlib
import operator
import os
import socket
import statistics
import sys

import report
from flames import flame_graph
from stores import Case, Holdfast

MAIN = [Case("put", 256), Case("put", 64), Case("put", 1), Case("get", 64), Case("get", 1)]
KINDS = [("put", "leader"), ("put", "follower"), ("put", "all"), ("get", "leader"), ("stale", "leader"), ("mixed", "leader")]
MORE = [case for what, to in KINDS for n in (1, 16, 64, 256, 1000) if (case := Case(what, n, to)) not in MAIN]
BOTH = [Case("put", 64), Case("get", 64)]
CPU = [case._replace(keys=30000, size=1500) for case in BOTH]
SECONDS = 5
WATCHERS = 1000


def medians_of(runs):
    return {key: (sum if key == "errors" else statistics.median)(f.get(key, 0) for f in runs) for key in runs[0]}


class Cases:
    def __init__(self, arguments, base, cases):
        """base: the holdfastd of --base, or None. The figures go into `cases`."""
        self.a, self.base, self.cases = arguments, base, cases
        self.seconds = arguments.seconds or SECONDS

    def versions(self):
        return [Holdfast(**dict(self.a.option)), *([Holdfast(self.a.base[0], program=self.base)] if self.base else [])]

    @contextlib.contextmanager
    def running(self, stores, case=MAIN[0]):
        """A new cluster is not typical, because its files and its memory still grow. So each gets puts first."""
        with contextlib.ExitStack() as stack:
            for store in stores:
                stack.enter_context(store).fill(case.keys, case.size)
                if self.a.pin:
                    store.pin()
                if self.a.warm > 0:
                    store.measure(store.by_wrk, case, self.a.warm)
            yield stores

    def note(self, name, figures):
        if not self.cases:
            print(report.head("case", "store", *report.COLUMNS.values()))
        self.cases.setdefault(name, {}).update(figures)
        print(report.case_rows(name, figures), flush=True)

    def in_turn(self, stores, cases, remark=""):
        """The speed of a machine changes from minute to minute, so each round has all stores. Returns the rounds by case and store."""
        rounds = {}
        for case in cases:
            runs = rounds[case] = {}
            for store in stores * self.a.rounds:
                runs.setdefault(store.name, []).append(store.measure(store.by_wrk, case, self.seconds))
            medians = {name: medians_of(seen) for name, seen in runs.items()}
            self.note(f"{case.what} {case.connections}" + (f" to {case.to}" if case.to != "leader" else "") + remark, medians)
        return rounds

    def main(self):
        with self.running(self.versions()) as stores:
            self.in_turn(stores, MAIN)

    def more(self):
        with self.running(self.versions()) as stores:
            self.in_turn(stores, MORE)

    def cpu(self):
        with self.running(self.versions(), CPU[0]) as stores:
            rounds = self.in_turn(stores, CPU, f", {CPU[0].size} bytes")
        print("", report.head("processor time, µs", "", "median", "least", "most", "rounds in which this tree took less"), sep="\n")
        for case, runs in rounds.items():
            times = {name: [run["cpu_us"] for run in seen] for name, seen in runs.items()}
            for name, its in times.items():
                won = "" if name == "holdfast" else f"{sum(map(operator.lt, times['holdfast'], its))} of {len(its)}"
                print(report.row(case.what, name, statistics.median(its), min(its), max(its), won))

    def growth(self):
        shapes = [Holdfast(f"{n} nodes", count=n) for n in (1, 3, 5, 7)] + [Holdfast("TLS", tls="secret")]
        with self.running(shapes + [Holdfast(f"{n} HTTP workers", http_workers=n) for n in (2, 4)]) as stores:
            self.in_turn(stores, BOTH, ", shapes")
        with self.running([Holdfast()]) as stores:
            self.in_turn(stores, [case._replace(connections=10000) for case in BOTH])
            with contextlib.ExitStack() as watchers:
                # Each watches one of the keys. Its few events fit into the socket's buffer.
                address = stores[0].leader().http.split(":")
                for key in range(WATCHERS):
                    watcher = watchers.enter_context(socket.create_connection(address, timeout=30))
                    watcher.sendall(f"GET /v1/watch?key=bench/{key:08d} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
                    assert watcher.recv(12) == b"HTTP/1.1 200"
                self.in_turn(stores, BOTH, f", {WATCHERS} watchers")
            for size, keys in ((16, 10000), (4096, 1000), (65536, 100), (1 << 20, 10)):
                self.in_turn(stores, [case._replace(size=size, keys=keys) for case in BOTH], f", {size} bytes")

    def flames(self):
        with self.running(self.versions()) as stores:
            for store in stores:
                for case in BOTH:
                    path = os.path.join(os.path.dirname(self.a.json), f"{case.what}-{store.name.replace('/', '-')}.svg")
                    with flame_graph(path, f"{case.what}s at {case.connections} connections, {store.name}", store.roles()):
                        store.measure(store.by_wrk, case, self.seconds)
                    print(f"drew {path}", file=sys.stderr)
