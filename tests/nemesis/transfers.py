"""Transfers between accounts by /v1/txn, and audits that list and count the accounts as of past revisions.

A transfer is sent until it is answered, so the answers say what every revision held. An empty account is deleted, so
the number of keys varies. The history has one JSON object on each line.

An audit may get 410 only below a floor that is possible, and only from a node that has a reason to lack the revision. If one
node has no such reason, then in the end every node must answer, because it asks the others.

A transaction must succeed exactly if its compares hold. Reasons count in the clusters that have room for the whole past (--past whole):
they are an image, damage and a bad disk.
"""

import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import threading
import time
import uuid

import requests

from nodes import bearer, wait_until
from past import Compacted, Listing, Model, body_of, count_at, steps_of
from under_load import clock_us

ACCOUNTS = 10
PAGE = 3
TIMEOUT = 1.5
ANSWER_SECONDS = 120  # for all attempts of a transfer: longer than any nemesis acts
PAUSE = 0.2  # of each client after each turn: Python must leave the processor to the nodes
WARM = 2  # transfers


def balance(amount):
    """Some values stay in the btree, and some go to value files."""
    return str(amount).zfill(random.choice((1, 200)))


class Transfers:
    """One client on each node. It has the methods of workloads.Recorded."""

    def __init__(self, world):
        self.world, self.nodes = world, list(world.all)
        self.logged = {node.id: node.logged() for node in self.nodes}
        name = f"transfers-{uuid.uuid4().hex[:8]}"
        self.prefix, self.history = name + "/", os.path.join(world.directory, name)
        self.accounts = [f"{self.prefix}{i}" for i in range(ACCOUNTS)]
        self.events, self.revisions = [], []  # the revisions are those of the transfers that succeeded
        self.ending, self.killed = threading.Event(), False
        self.commit(requests, self.nodes[0], {}, dict.fromkeys(self.accounts, "2"))
        self.pool = concurrent.futures.ThreadPoolExecutor(len(self.nodes))
        self.clients = [self.pool.submit(self.work, node) for node in self.nodes]

    def record(self, kind, node, revision, **facts):
        self.events.append({"time": clock_us(), "kind": kind, "node": node.id, "revision": revision, **facts})

    def commit(self, session, first, expected, changes):
        """expected: {key: its modify revision, 0 if it is absent}."""
        txn = {"if": [{"key": k, "modify": {"=": m}} for k, m in expected.items()], "then": steps_of(changes)}
        token = {"Idempotency-Key": uuid.uuid4().hex}
        turns = itertools.chain([first], itertools.cycle(self.nodes))

        def attempt():
            node = next(turns)
            assert not self.killed
            try:
                return node, body_of(session.post(node.url + "/v1/txn", json=txn, headers=bearer() | token, timeout=TIMEOUT))
            except requests.RequestException:
                time.sleep(PAUSE / 4)
                return None

        node, said = wait_until(attempt, "an answer to a transfer", ANSWER_SECONDS)
        self.record("transfer", node, said["revision"], succeeded=said["succeeded"], expected=expected, changes=changes)
        if said["succeeded"]:
            self.revisions.append(said["revision"])

    def read(self, node, revision, **options):
        listing = Listing(self.prefix, revision, **options)
        keys = listing.finish(node)
        self.record("list", node, listing.revision, keys=keys)
        return {k.key: k for k in keys}

    def transfer(self, session, node):
        held = self.read(node, None, session=session, patience=TIMEOUT)
        assert held, f"{node.id} lists no accounts"
        payer = random.choice(list(held))
        payee = random.choice([a for a in self.accounts if a != payer])
        has, gets = (int(held[a].value) if a in held else 0 for a in (payer, payee))
        amount = random.randint(1, has)
        expected = {a: held[a].modify if a in held else 0 for a in (payer, payee)}
        self.commit(session, node, expected, {payer: balance(has - amount) if amount < has else None, payee: balance(gets + amount)})

    def audit(self, session, node, revision=None):
        """False: it got 410."""
        # A read that is off by one shows only right at a transfer.
        revision = revision or random.choice(self.revisions) - random.randint(0, 1)
        options = {"session": session, "patience": TIMEOUT, "level": random.choice(("stale", "leader", "linearizable"))}
        try:
            self.read(node, revision, limit=PAGE, **options)
            self.record("count", node, revision, count=count_at(node, self.prefix, revision, **options))
            return True
        except Compacted as e:
            self.record("compacted", node, revision, oldest=e.oldest)
            return False

    def work(self, node):
        with requests.Session() as session:
            session.trust_env = False  # looking for a proxy costs as much as the request
            while not self.ending.is_set():
                for act in (self.transfer, self.audit):
                    with contextlib.suppress(requests.RequestException):
                        if not self.ending.is_set():
                            act(session, node)
                self.ending.wait(PAUSE)

    def warm_up(self):
        wanted = len(self.revisions) + WARM
        wait_until(lambda: len(self.revisions) >= wanted or any(c.done() for c in self.clients), "transfers")

    def ask_to_end(self):
        self.ending.set()

    def end(self, verdict):
        verdict.flaws += [repr(c.exception()) for c in self.clients if c.exception()]

    def kill(self):
        self.killed = True
        self.ending.set()
        self.pool.shutdown()
        with open(self.history, "w", encoding="ascii") as f:
            f.writelines(json.dumps(event) + "\n" for event in self.events)

    def keepers(self):
        """The ids of the nodes that must still have every revision since the accounts were opened."""
        if not self.world.keeps_past:
            return set()
        whole = [node for node in self.nodes if not node.may_forget and node.http not in self.world.damaged]
        return {node.id for node in whole if "receiving a snapshot from=" not in node.log_from(self.logged[node.id])}

    def audit_opening(self, node, must_have):
        """By now, only an archive has that revision."""

        def attempt():
            with contextlib.suppress(requests.RequestException):
                return self.audit(requests, node, self.revisions[0]) or not must_have
            return False

        wait_until(attempt, f"an audit of revision {self.revisions[0]} through {node.id}")

    def judge(self, verdict, since_us, until_us, _goes_on):
        keepers = self.keepers()
        for node in self.nodes:
            self.audit_opening(node, must_have=bool(keepers))
            self.read(node, None)
        answered = [e for e in self.events if e["kind"] != "compacted"]
        verdict.operations = len(answered)
        verdict.during = sum(since_us <= e["time"] <= until_us for e in answered)
        if not any(e["kind"] == "count" for e in answered):
            verdict.thin = "no audit was answered"
        if flaws := flaws_of(self.events, keepers):
            verdict.flaws.append("\n".join(flaws))


def is_right(event, model):
    if event["kind"] == "list":
        return event["keys"] == model.at(event["revision"])
    if event["kind"] == "count":
        return event["count"] == len(model.at(event["revision"]))
    # A transfer that failed made no revision.
    before = {k.key: k.modify for k in model.at(event["revision"] - event["succeeded"])}
    return event["succeeded"] == all(before.get(key, 0) == modify for key, modify in event["expected"].items())


def model_of(events):
    model = Model()
    for event in events:
        if event.get("succeeded"):
            model.note(event["revision"], event["changes"])
    return model


def flaws_of_compactions(events, keepers):
    present = max(e["revision"] for e in events)
    for event in (e for e in events if e["kind"] == "compacted"):
        if not event["revision"] < event["oldest"] <= present:
            yield f"{json.dumps(event)}, but a floor must lie above that revision, and at most at the present, {present}"
        if event["node"] in keepers:
            yield f"{json.dumps(event)}, but that node has no reason to lack it"


def flaws_of(events, keepers=()):
    """The history must end with a read of the present. keepers: the ids of the nodes that may not answer 410."""
    model = model_of(events)
    wrong = [e for e in events if e["kind"] != "compacted" and not is_right(e, model)]
    flaws = [f"{json.dumps(e)}, but that revision had {json.dumps(model.at(e['revision']))}" for e in wrong]
    return flaws + list(flaws_of_compactions(events, keepers))
