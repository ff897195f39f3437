"""Clients of another API that join the registers of /v1: on the same keys, in the same history, and before the same judges."""

import concurrent.futures
import itertools
import os
import re
import threading

from nodes import read_text, wait_until
from under_load import clock_us


class JoinedRegisters:
    """One client on each node. With work(world, node) and warm_up() of a subclass, it has the methods of workloads.Recorded."""

    FIRST_PROCESS = None  # above those of holdfast-load, and far from those of any other subclass

    def __init__(self, world, registers):
        self.history = registers.history
        wait_until(lambda: os.path.exists(self.history) and "keys=" in read_text(self.history), "the history of the registers")
        self.prefix, size, keys = re.search(r"prefix=(\S+) .* value-size=(\d+) keys=(\d+)", read_text(self.history)).groups()
        self.keys, self.size = [f"{self.prefix}{n:08}" for n in range(int(keys))], int(size)
        self.lines, self.numbers = [], itertools.count(self.FIRST_PROCESS)
        self.writes, self.ending = 0, threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(len(world.all) + 1)  # a subclass may add a client
        self.clients = [self.pool.submit(self.work, world, node) for node in world.all]

    def work(self, world, node):
        raise NotImplementedError

    def invoke(self, node, op, key, value, expected):
        """Records that an operation begins, as tests/load/history.h says. Returns the function that records its end."""
        process = next(self.numbers)

        def record(event, value=None, revision=None, version=None, status=None):
            words = [clock_us(), process, event, op, key, value, revision, version, None, node.http, status]
            self.lines.append(" ".join(str(word or "-") for word in words) + "\n")

        record("invoke", value, expected)
        return record

    def ask_to_end(self):
        self.ending.set()

    def end(self, verdict):
        """Call it after the end of the registers. The order is by time, and stays as it is within either history."""
        verdict.flaws += [repr(c.exception()) for c in self.clients if c.exception()]
        lines = read_text(self.history).splitlines(keepends=True) + self.lines
        with open(self.history, "w", encoding="ascii") as f:
            f.writelines(sorted(lines, key=lambda line: 0 if line.startswith("#") else int(line.split(maxsplit=1)[0])))

    def kill(self):
        self.ending.set()
        self.pool.shutdown()

    def judge(self, verdict, since_us, until_us, _goes_on):
        """It only counts. The judges of the registers see these operations too."""
        times = [int(words[0]) for words in map(str.split, self.lines) if words[2] == "ok"]
        verdict.operations, verdict.during = len(times), sum(since_us <= t <= until_us for t in times)
