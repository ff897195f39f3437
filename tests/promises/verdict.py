"""What a test has found. It prints a line for each probe: ok, FALL, or stays for a difference of accepted.py."""

from accepted import ACCEPTED
from builds import version_of


class Verdict:
    def __init__(self, old_version):
        self.accepted = [one for one in ACCEPTED if old_version < version_of(one.since)]
        self.lines, self.falls = [], []

    def probe(self, name, faults):
        reasons = [one.why for one in self.accepted if all(one.probe in f"{name}: {fault}" for fault in faults)]
        if not faults:
            self.lines.append(f"ok   {name}")
        elif reasons:
            self.lines.append(f"stays {name}: {reasons[0]}")
        else:
            more = f" (+{len(faults) - 4} more)" if len(faults) > 4 else ""
            self.lines.append(f"FALL {name}: " + "; ".join(str(fault)[:260] for fault in faults[:4]) + more)
            self.falls.append(self.lines[-1])

    def compare(self, title, then, now):
        """Of two Records. Each answer that differs is a probe, and all others are one."""
        faults = then.missing_in(now)
        for name in filter(faults.get, faults):
            self.probe(f"{title}: {name}", faults[name])
        self.probe(f"{title}: {sum(not found for found in faults.values())} of {len(then)} answers are as before", [])


def unless(holds, fault):
    """A list of faults."""
    return [] if holds else [fault]
