"""What a test has found. It prints a line for each probe: ok, FALL, or stays for a difference of accepted.py."""

from accepted import with_notes


class Verdict:
    def __init__(self, notes=None):
        self.notes = with_notes() if notes is None else notes
        self.lines, self.falls = [], []

    def note_of(self, difference):
        return next((note for probe, note in self.notes.items() if probe in difference), None)

    def probe(self, name, faults):
        notes = [self.note_of(f"{name}: {fault}") for fault in faults]
        unexplained = [fault for fault, note in zip(faults, notes) if note is None]
        self.lines += [f"stays {name}: {note}" for note in dict.fromkeys(filter(None, notes))]
        if not faults:
            self.lines.append(f"ok   {name}")
        elif unexplained:
            more = f" (+{len(unexplained) - 4} more)" if len(unexplained) > 4 else ""
            self.lines.append(f"FALL {name}: " + "; ".join(str(fault)[:260] for fault in unexplained[:4]) + more)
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
