"""Watchers of the accounts of transfers.py. They go from node to node, when they must and at random.

Every transfer is answered in the end, so the answers say exactly which events each watcher must get. The laws have the
names that they have in the simulator (tests/sim/watch_laws.h). A position is (revision, events of the next revision).
"""

import collections
import concurrent.futures
import json
import math
import random

from nodes import PATIENCE, wait_until
from past import Key
from transfers import TIMEOUT, model_of
from under_load import clock_us
from watcher import Compacted, Watcher

QUARANTINED = "this node's state is not trusted"
CHANGES = ("put", "delete")
LEAVES = 0.1  # the chance that a watcher leaves its node after a change

Change = collections.namedtuple("Change", "position record previous")  # with the position behind it


def position_of(event):
    revision, _, part = event["id"].partition(".")
    return (int(revision) - 1, int(part)) if part else (int(revision), 0)


def key_of(record):
    return record and Key(*map(record.get, Key._fields))


def wishes_of(transfers):
    """Queries, each with the accounts that it means."""
    prefix, a = transfers.prefix, transfers.accounts
    return [
        ({"prefix": prefix, "previous": 1}, a),
        ({"prefix": prefix, "only": "put", "level": "stale"}, a),
        ({"range": [f"key:{a[0]}", f"prefix:{a[4]}", f"from:{a[3]}", f"to:{a[8]}"]}, [a[0], *a[3:8]]),
        ({"prefix": prefix, "only": "delete", "previous": 1, "level": "leader"}, a),
        ({"from": a[1], "to": a[7], "previous": 1, "level": "stale"}, a[1:7]),
    ]


class Witness:
    """One watcher, and all that it got. An event of the type "over" says that it starts over: from its id, or from now."""

    def __init__(self, addresses, query, keys):
        self.query, self.keys = query, keys
        self.watcher = Watcher(addresses, form=random.choice(("sse", "lines")), silence=TIMEOUT, progress="200ms", **query)
        self.events, self.revision = [], 0

    def start_over(self, since, **facts):
        self.watcher.close()
        self.watcher.last_id = since
        self.events.append({"type": "over", "id": since, **facts})

    def listen(self, acknowledged, damaged):
        try:
            event = self.watcher.next(seconds=0.1)
        except TimeoutError:
            return
        except Compacted as e:
            oldest, why = e.args
            facts = {"quarantined": QUARANTINED in why, "damaged": self.watcher.address in damaged}
            self.start_over(None, oldest=oldest, known=max(acknowledged), **facts)
            return
        self.events.append(event | {"time": clock_us()})
        self.revision = position_of(event)[0]
        if event["type"] in CHANGES and random.random() < LEAVES:
            self.watcher.close()


class Watches:
    """One watcher begins on each node. It has the methods of workloads.Recorded, and must end after the transfers."""

    SUFFIX = "watch"  # of the files with their events

    def __init__(self, world, transfers):
        self.transfers, self.damaged = transfers, world.damaged
        self.goal = math.inf  # a watcher ends at this revision
        addresses, wishes = [n.http for n in world.all], wishes_of(transfers)
        self.witnesses = [Witness(addresses[i:] + addresses[:i], *wishes[i % len(wishes)]) for i in range(len(addresses))]
        for i, witness in enumerate(self.witnesses):
            witness.start_over(None if i == 2 else str(transfers.revisions[0] - 1), known=max(transfers.revisions))
        self.pool = concurrent.futures.ThreadPoolExecutor(len(self.witnesses))
        self.clients = [self.pool.submit(self.work, witness) for witness in self.witnesses]

    def work(self, witness):
        with witness.watcher:
            while witness.revision < self.goal:
                witness.listen(self.transfers.revisions, self.damaged)

    def warm_up(self):
        wait_until(lambda: all(w.revision for w in self.witnesses) or any(c.done() for c in self.clients), "watchers")

    def ask_to_end(self):
        """They go on until they have the last transfer."""

    def end(self, verdict):
        self.goal = max(self.transfers.revisions)
        done, stuck = concurrent.futures.wait(self.clients, PATIENCE)
        verdict.flaws += [repr(c.exception()) for c in done if c.exception()]
        if stuck:
            verdict.flaws.append(f"watchers stay at {[w.revision for w in self.witnesses]}, the last transfer is {self.goal}")

    def kill(self):
        self.goal = 0
        self.pool.shutdown()
        for number, witness in enumerate(self.witnesses):
            with open(f"{self.transfers.history}.{self.SUFFIX}-{number}", "w", encoding="ascii") as f:
                f.writelines(json.dumps(line) + "\n" for line in [witness.query, *witness.events])

    def judge(self, verdict, since_us, until_us, _goes_on):
        times = [e["time"] for w in self.witnesses for e in w.events if e["type"] in CHANGES]
        verdict.operations, verdict.during = len(times), sum(since_us <= t <= until_us for t in times)
        if not times:
            verdict.thin = "no watcher got a change"
        verdict.flaws += filter(None, (Judge(w, self.transfers.events).flaw_of(w.events) for w in self.witnesses))


def changes_for(witness, model):
    for revision, made in sorted(model.changes.items()):
        before, after = ({k.key: k for k in model.at(r)} for r in (revision - 1, revision))
        keys = [key for key in made if wants(witness, key, "put" if key in after else "delete")]
        for number, key in enumerate(keys, 1):
            yield Change((revision - 1, number) if number < len(keys) else (revision, 0),
                         after.get(key, Key(key, None, 0, revision, 0)),
                         before.get(key) if "previous" in witness.query else None)


def wants(witness, key, kind):
    return key in witness.keys and witness.query.get("only", kind) == kind


class Judge:
    """Of one watcher. The history of the transfers must end with a read that began after its last event."""

    def __init__(self, witness, transfers):
        self.witness = witness
        self.changes = list(changes_for(witness, model_of(transfers)))
        self.present = max(e["revision"] for e in transfers)
        self.at = self.before = None  # the position, and the event that led there

    def due(self):
        return next((c for c in self.changes if c.position > self.at), None)

    def check_change(self, event, position):
        due = self.due()
        is_due = due is not None and position == due.position
        assert wants(self.witness, event["key"], event["type"]), "filtered"
        assert is_due or self.before["type"] != "start", "resumable"
        assert position != self.at, "unique"
        assert position > self.at, "ordered"
        assert is_due or self.at[1] == 0, "atomic"
        assert is_due and key_of(event) == due.record and (event["type"] == "put") == (due.record.version > 0), "reliable"
        assert key_of(event.get("previous")) == due.previous, "previous"

    def check_compacted(self, event):
        assert self.at and event["oldest"] <= self.present, "compacted"
        # A quarantined node may have sent wrong events. So it ends a watch at any position, and says why.
        assert event.get("damaged") if event.get("quarantined") else self.at[0] < event["oldest"], "compacted"

    def check(self, event, position):
        if event["type"] == "over":
            if "oldest" in event:
                self.check_compacted(event)
            return
        assert position <= (self.present, 0), "no future"
        if self.at is None:
            assert event["type"] == "start" and ("level" in self.witness.query or position[0] >= self.before["known"]), "from now"
        elif event["type"] in CHANGES:
            self.check_change(event, position)
        else:
            assert event["type"] != "start" or position == self.at, "resumable"
            assert position >= self.at, "ordered"
            assert self.due() is None or position < self.due().position, "bookmarkable"

    def flaw_of(self, events):
        """The first law that they break, in words that begin with its name; or None."""
        for event in events:
            position = event["id"] and position_of(event)
            try:
                self.check(event, position)
            except AssertionError as law:
                return f"{law}: a watcher of {self.witness.query} at {self.at} got {event}; due was {self.at and self.due()}"
            self.at, self.before = position, event
        return None
