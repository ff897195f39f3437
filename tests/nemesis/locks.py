"""A contest for one lock (tests/common/contest.py) as a workload.

The clients are processes, so a nemesis can pause the holder.
"""

from contest import Contest, count_ordered_pairs, flaws_of, of_kind
from nodes import wait_until
from roaming import now

CLIENTS = 4
TTL = 1
HOLD = 0.05  # seconds: Python must leave the processor to the nodes


class Locks(Contest):
    """It has the methods of workloads.Recorded."""

    def __init__(self, world, fenced=True):
        super().__init__(world, CLIENTS, TTL, HOLD, fenced)

    def warm_up(self):
        since = now()
        wait_until(lambda: any(w["time"] > since for w in of_kind(self.events(), "write")), "a write under the lock")

    def ask_to_end(self):
        wait_until(lambda: count_ordered_pairs(of_kind(self.events(), "grant")), "two clients in line")

    def end(self, _verdict):
        self.kill()

    def judge(self, verdict, since_us, until_us, _goes_on):
        events = self.events()
        done = of_kind(events, "grant") + of_kind(events, "write")
        verdict.operations = len(done)
        verdict.during = sum(since_us <= e["time"] * 1e6 <= until_us for e in done)
        if flaws := flaws_of(events):
            verdict.flaws.append("\n".join(flaws))
