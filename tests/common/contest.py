"""Processes that contend for one lock (contender.py), and the laws of their history, which has a JSON object on each line.

    unique    no token is granted twice
    fenced    a write succeeds only between the grant of its token and the next grant
    fair      a client with a confirmed place in the line gets the lock before all clients that ask later
    kept      nobody loses a lease or a lock within its time to live
"""

import bisect
import collections
import json
import math
import os
import pathlib
import signal
import subprocess
import sys
import time
import uuid

import contender
from nodes import read_text


class Contest:
    def __init__(self, nodes, count, ttl, hold=0, fenced=True):
        """ttl, hold: seconds."""
        self.history = os.path.join(nodes.directory, f"lock-{uuid.uuid4().hex[:8]}")
        pathlib.Path(self.history).touch()
        self.options = [[n.http for n in nodes.all], self.history, ttl, hold, fenced]
        self.environment = os.environ | nodes.environment()
        self.processes = []
        for _ in range(count):
            self.add_client()

    def add_client(self):
        command = [sys.executable, "-BS", contender.__file__, json.dumps([len(self.processes), *self.options])]
        with open(self.history + ".errors", "ab") as errors:
            self.processes.append(subprocess.Popen(command, stderr=errors, env=self.environment))

    def events(self):
        errors = read_text(self.history + ".errors")
        assert not errors, errors
        return [json.loads(line) for line in read_text(self.history).split("\n")[:-1]]

    def kill(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()


def strike_holder(nodes, number, seconds):
    """The next holder sends itself SIGSTOP or SIGKILL between its two writes; a signal from here would come too late.
    Returns its pid, or None if nobody held the lock in time."""
    order, end = pathlib.Path(nodes.directory, number.name), time.monotonic() + seconds
    order.touch()
    while order.exists() and time.monotonic() < end:
        time.sleep(0.01)
    order.unlink(missing_ok=True)
    for taken in order.parent.glob(order.name + ".*"):
        taken.unlink()
        return int(taken.suffix[1:])
    return None


def pause_holder(nodes, seconds):
    """Returns whether there was one."""
    pid = strike_holder(nodes, signal.SIGSTOP, seconds)
    if pid:
        time.sleep(seconds)
        os.kill(pid, signal.SIGCONT)
    return bool(pid)


def of_kind(events, kind):
    return [e for e in events if e["kind"] == kind]


def overtaken(grants):
    latest = {"asked": 0}  # among the earlier grants
    for grant in sorted(grants, key=lambda g: g["token"]):
        if grant["queued"] and grant["queued"] < latest["asked"]:
            yield grant, latest
        latest = max(latest, grant, key=lambda g: g["asked"])


def count_ordered_pairs(grants):
    """How often a client asked while another one waited with a confirmed place. These pairs put fairness to the test."""
    asked = sorted(g["asked"] for g in grants)
    return sum(bisect.bisect(asked, g["time"]) - bisect.bisect(asked, g["queued"]) for g in grants if g["queued"])


def flaws_of(events):
    """Each begins with the name of its law."""
    grants = of_kind(events, "grant")
    counts = collections.Counter(g["token"] for g in grants)
    tokens = sorted(counts)
    after = dict(zip(tokens, [*tokens[1:], math.inf]))
    stray = [w for w in of_kind(events, "write") if not w["token"] < w["revision"] < after[w["token"]]]
    return [
        *(f"unique: token {token} was granted {count} times" for token, count in counts.items() if count > 1),
        *(f"fenced: {w}, and the next token is {after[w['token']]}" for w in stray),
        *(f"fair: {first} was overtaken by {second}" for first, second in overtaken(grants)),
        *(f"kept: {e}" for e in of_kind(events, "lost") if e["time"] < e["promised"]),
    ]
