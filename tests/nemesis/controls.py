"""Positive controls: recorded histories with a lie put in, which the judges must find.

A judge that accepts one of these would accept anything.
"""

import dataclasses
import os
import signal

import consul_clients
import contest
import etcd_clients
import etcd_elections
import lifetimes
import revocations
from nodes import PATIENCE, wait_until
from transfers import ACCOUNTS, flaws_of
from watches import CHANGES, Judge
from workloads import judge_files


@dataclasses.dataclass
class Line:
    time: int
    process: str
    event: str
    op: str
    key: str
    value: str
    revision: str
    version: str
    token: str
    node: str
    status: str

    def text(self):
        return " ".join(str(word) for word in dataclasses.astuple(self)) + "\n"


def read(path):
    """(remarks, lines)"""
    remarks, lines = [], []
    with open(path, encoding="ascii") as f:
        for line in f:
            if line.startswith("#"):
                remarks.append(line)
            else:
                when, *words = line.split()
                lines.append(Line(int(when), *words))
    return remarks, lines


def two_writes(lines):
    """The acknowledgements of two writes of one key, the second begun when the first was acknowledged."""
    begun, last = {}, {}
    for at, line in enumerate(lines):
        if line.event == "invoke":
            begun[line.process] = at
        elif line.event == "ok" and line.op in ("put", "cas") and line.status == "200":
            before = last.get(line.key)
            if before is not None and begun[line.process] > before:
                return before, at
            last[line.key] = at
    raise AssertionError("no two writes of one key in the history")


def read_of(write, at_us):
    """A get behind everything else that finds what that write wrote."""
    invoke = Line(at_us, "999999", "invoke", "get", write.key, "-", "-", "-", "-", write.node, "-")
    ok = dataclasses.replace(invoke, event="ok", value=write.value, revision=write.revision, version="1", status="200")
    return [invoke, ok]


def with_stale_read(lines):
    """A read that begins when the second write is acknowledged shows the first."""
    first, second = two_writes(lines)
    return [*lines[: second + 1], *read_of(lines[first], lines[second].time), *lines[second + 1 :]]


def with_doubled_write(lines):
    """The first write takes effect a second time, after the second one: it is seen, overwritten, and seen again."""
    first, second = two_writes(lines)
    again = int(lines[second].revision) + 1
    doubled = dataclasses.replace(lines[first], revision=str(again))
    at_us = lines[second].time
    seen = read_of(lines[second], at_us) + read_of(doubled, at_us)
    return [*lines[: second + 1], *seen, *lines[second + 1 :]]


def accepted(history):
    """The names of the lies about this history that a judge accepts, each with the judge's."""
    remarks, lines = read(history)
    found = []
    for lie in (with_stale_read, with_doubled_write):
        path = f"{history}.{lie.__name__}"
        with open(path, "w", encoding="ascii") as f:
            f.writelines(remarks)
            f.writelines(line.text() for line in lie(lines))
        flaws = judge_files(path)
        found += [f"{judge} accepts a history {lie.__name__}" for judge in ("check-history", "linear")
                  if not any(flaw.startswith(f"{judge}: status 1") for flaw in flaws)]
    return found


def accepted_of_transfers(events):
    """The same for a history of transfers. Each lie is one more event."""
    opening, *_, last = sorted((e for e in events if e.get("succeeded")), key=lambda e: e["revision"])
    listed = next(e for e in events if e["kind"] == "list" and e["keys"] and e["revision"] < last["revision"])
    counted = next(e for e in events if e["kind"] == "count")
    gone = {"kind": "compacted", "node": "any", "revision": opening["revision"], "oldest": last["revision"]}
    lies = {
        "a list of an earlier revision": listed | {"revision": last["revision"]},
        "a list of a later revision": listed | {"revision": opening["revision"] - 1},
        "a list that lacks a key": listed | {"keys": listed["keys"][1:]},
        "a count that is off by one": counted | {"count": counted["count"] + 1},
        "a transfer that ignores its compares": last | {"revision": max(e["revision"] for e in events) + 1},
        "a transfer that fails for no reason": last | {"revision": last["revision"] - 1, "succeeded": False},
        "410 for the oldest revision": gone | {"oldest": opening["revision"]},
        "410 with a floor in the future": gone | {"oldest": 1 << 40},
        "410 of a node that has lost nothing": gone | {"node": "keeper"},
    }
    missed = [name for name, lie in lies.items() if not flaws_of([*events, lie], {"keeper"})]
    return flaws_of([*events, gone], {"keeper"}) + [f"the judge of transfers accepts {name}" for name in missed]


def accepted_of_watches(witness, transfers):
    """The same for a watcher that got the opening of the accounts and two transfers. Each lie must break its own law."""
    over, start = witness.events[:2]
    got = [e for e in witness.events if e["type"] in CHANGES]
    opening, later = got[:ACCOUNTS], got[ACCOUNTS:]
    lies = {
        "ordered": [*got, got[0]],
        "unique": [*got, got[-1]],
        "reliable": [*opening, *later[2:]],
        "atomic": [*opening[:-1], *later],
        "resumable": [opening[0], start | {"id": opening[0]["id"]}, *later],
        "bookmarkable": [*opening, {"type": "progress", "id": later[1]["id"]}],
        "previous": [*opening, later[0] | {"previous": None}],
        "filtered": [opening[0] | {"key": "another"}],
        "no future": [*got, {"type": "progress", "id": str(1 << 40)}],
        "compacted": [over | {"oldest": int(start["id"])}],
        "compacted, by a damaged node that trusts its state": [over | {"oldest": int(start["id"]), "damaged": True}],
        "compacted, by a quarantine without damage": [over | {"oldest": int(start["id"]), "quarantined": True}],
        "compacted, in the future": [over | {"oldest": 1 << 40, "damaged": True, "quarantined": True}],
        "from now": [over | {"id": None}, start],
    }
    found = [f"the judge of watches misses a lie against the law: {law}" for law, lie in lies.items()
             if not str(Judge(witness, transfers).flaw_of([over, start, *lie])).startswith(law.split(",")[0])]
    flaw = Judge(witness, transfers).flaw_of(witness.events)
    return [flaw] if flaw else found


def accepted_of_etcd_watches(world, witness, transfers):
    """A node that was damaged, but has not found that out, ends a watch of gRPC whose revision it has."""
    over, start = witness.events[:2]
    node = world.all[0]
    world.damaged.add(node.http)
    facts = etcd_clients.facts_of_compaction(world, node, node.logged(), int(start["id"]) + 1)
    world.damaged.clear()
    flaw = Judge(witness, transfers).flaw_of([over, start, over | facts])
    return [] if str(flaw).startswith("compacted") else ["the judge of etcd's watches excuses a node that trusts its state"]


def accepted_of_elections():
    """The same for two holds and what an observer saw of them, which are right as they stand here."""
    first, second = etcd_elections.Hold("a", 10, 20, create=1), etcd_elections.Hold("b", 30, 40, create=2)
    earlier, later = etcd_elections.Sighting(5, 15, "a", "1", 1, 3), etcd_elections.Sighting(5, 35, "b", "2", 2, 2)

    def flaws(hold=second, sightings=(earlier, later)):
        found = etcd_elections.flaws_of_sightings(sightings, [first, hold], {("a", "1"), ("b", "2")})
        return etcd_elections.flaws_of_holds([first, hold]) + found + etcd_elections.flaws_at_the_end([sightings], "2")

    lies = [
        ("exclusive", flaws(hold=dataclasses.replace(second, began=19))),
        ("kept", flaws(hold=dataclasses.replace(second, lost="its fence"))),
        ("fair", flaws(hold=dataclasses.replace(second, create=1))),
        ("ordered", flaws(sightings=[earlier, later, later])),
        ("ordered", flaws(sightings=[later, dataclasses.replace(earlier, opened=6), later])),
        ("invented", flaws(sightings=[dataclasses.replace(earlier, value="2"), later])),
        ("early", flaws(sightings=[earlier, dataclasses.replace(later, time=19)])),
        ("stale", flaws(sightings=[dataclasses.replace(earlier, opened=31, time=32), later])),
        ("live", flaws(sightings=[earlier])),
    ]
    missed = [law for law, found in lies if not any(flaw.startswith(law) for flaw in found)]
    return flaws() + [f"the judge of etcd's elections misses a lie against the law: {law}" for law in missed]


def accepted_of_lifetimes(load):
    """The same for leases, or keys with a time to live, that nobody renews any more."""
    life = load.lives[0]
    load.wait_gone([life])
    load.kill()
    seen = load.looks[-1].answered
    overdue = seen + lifetimes.TIMEOUT + life.ttl + lifetimes.LATE + 0.01
    lies = [
        ("early", dataclasses.replace(life, sent=seen - life.ttl + 0.01), load.looks),
        ("early", dataclasses.replace(life, refused=life.sent + life.ttl - 0.01), load.looks),
        ("late", life, [*load.looks, lifetimes.Look(overdue, overdue, seen, [life.key])]),
    ]
    found = [f"the judge of {load.name} accepts an end that is {law}" for law, lived, looks in lies
             if not any(flaw.startswith(law) for flaw in lifetimes.flaws_of([lived], looks, load.healed))]
    return lifetimes.flaws_of(load.lives, load.looks, load.healed) + found


def accepted_of_locks(world, unfenced):
    """These clients send no fence, so a paused holder really writes too late. The other laws get a lie each."""
    unfenced.ask_to_end()
    pid = contest.strike_holder(world, signal.SIGSTOP, PATIENCE)
    unfenced.warm_up()
    os.kill(pid, signal.SIGCONT)
    wait_until(lambda: any(f.startswith("fenced") for f in contest.flaws_of(unfenced.events())), "the judge to find a late write")
    events = unfenced.events()
    grant = next(g for g in contest.of_kind(events, "grant") if g["queued"])
    lies = {
        "unique": grant,
        "fair": grant | {"token": grant["token"] - 1, "asked": grant["time"], "queued": None},
        "kept": {"kind": "lost", "time": grant["time"], "promised": grant["time"] + 0.01},
    }
    return [f"the judge of locks misses a lie against the law: {law}" for law, lie in lies.items()
            if not any(flaw.startswith(law) for flaw in contest.flaws_of([*events, lie]))]


def accepted_of_revocations(load):
    """Every answer is turned into its opposite."""
    load.warm_up()
    found = revocations.flaws_of([dataclasses.replace(use, refused=not use.refused) for use in load.uses])
    return [f"no token was found {law}" for law in ("revived", "refused") if not any(flaw.startswith(law) for flaw in found)]


def accepted_of_consul():
    """The same for two holds of a lock and two reads, which are right as they stand here."""
    first, second = consul_clients.Hold("a", 10, 20, lock_index=1), consul_clients.Hold("b", 30, 40, lock_index=2)
    earlier, later = consul_clients.Reading("n1", "k", 5, b"old"), consul_clients.Reading("n2", "k", 6, b"new")

    def flaws(holds=(second,), readings=(later,)):
        return consul_clients.flaws_of_holds([first, *holds]) + consul_clients.flaws_of_readings([earlier, *readings])

    lies = {
        "exclusive": flaws(holds=[dataclasses.replace(second, began=19)]),
        "kept": flaws(holds=[dataclasses.replace(second, lost=True)]),
        "counted": flaws(holds=[dataclasses.replace(second, lock_index=1)]),
        "monotonic": flaws(readings=[dataclasses.replace(later, index=4)]),
        "telling": flaws(readings=[dataclasses.replace(later, index=5)]),
    }
    missed = [law for law, found in lies.items() if not any(flaw.startswith(law) for flaw in found)]
    return flaws() + [f"the judges of Consul's clients miss a lie against the law: {law}" for law in missed]
