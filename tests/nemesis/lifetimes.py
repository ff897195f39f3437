"""Keys that end with a lease, or with a time to live of their own. Clients renew each for a while, and an observer lists them.

    early    a key is gone within its time to live, counted from the sending of the last acknowledged renewal
    late     a key is there although the cluster was calm for its time to live and one more second

The cluster is calm while one leader promptly commits the observer's writes. Times are seconds.
"""

import concurrent.futures
import contextlib
import dataclasses
import json
import math
import os
import random
import threading
import uuid

from nodes import wait_until
from roaming import Roaming, Unanswered, now

TTLS = (1, 2)
RENEWALS = (0, 1, 3, 12)
LATE = 1
RENEW_PAUSE = 0.3
LOOK_PAUSE = 0.1
CALM_GAP = 0.35  # between the answers of two looks
TIMEOUT = 0.5


@dataclasses.dataclass
class Life:
    key: str
    ttl: int
    created: float
    sent: float  # of the last acknowledged request that started its time
    answered: float
    doubtful: bool = False  # a renewal got no answer. It may arrive at any time until all is healed
    refused: float = math.inf  # when a renewal was told that the key is gone


@dataclasses.dataclass
class Look:
    sent: float
    answered: float
    calm_since: float
    keys: list


class Lifetimes:
    """One client begins on each node. It has the methods of workloads.Recorded. Subclasses have create() and renew()."""

    def __init__(self, world):
        self.name = f"{type(self).__name__.lower()}-{uuid.uuid4().hex[:8]}"
        self.history = os.path.join(world.directory, self.name)
        self.lives, self.looks, self.acknowledged = [], [], []
        self.healed = math.inf
        self.ending, self.killed = threading.Event(), threading.Event()
        addresses = [n.http for n in world.all]
        self.pool = concurrent.futures.ThreadPoolExecutor(len(addresses) + 1)
        self.clients = [self.pool.submit(self.work, Roaming(addresses, i, TIMEOUT)) for i in range(len(addresses))]
        self.clients.append(self.pool.submit(self.observe, Roaming(addresses, 0, TIMEOUT)))

    def prolong(self, client, life, handle):
        sent = now()
        try:
            if self.renew(client, life, handle):
                life.sent, life.answered = sent, now()
                self.acknowledged.append(now())
            else:
                life.refused = min(life.refused, now())
        except Unanswered:
            life.doubtful = True

    def live(self, client):
        key, ttl, sent = f"{self.name}/{uuid.uuid4().hex[:12]}", random.choice(TTLS), now()
        handle = self.create(client, key, ttl)
        life = Life(key, ttl, now(), sent, now(), refused=math.inf if handle else now())
        self.lives.append(life)
        self.acknowledged.append(now())
        for _ in range(random.choice(RENEWALS)):
            if life.refused == math.inf and not self.ending.wait(RENEW_PAUSE):
                self.prolong(client, life, handle)

    def work(self, client):
        while not self.ending.is_set():
            with contextlib.suppress(Unanswered):
                self.live(client)
            self.ending.wait(RENEW_PAUSE)

    def observe(self, client):
        term = None
        while not self.killed.wait(LOOK_PAUSE):
            with contextlib.suppress(Unanswered):
                client.ask("PUT", f"/v1/kv/{self.name}", 0)
                sent, page, answered = now(), client.ask("GET", f"/v1/kv?prefix={self.name}/&keys=1"), now()
                status = client.ask("GET", "/v1/status")
                calm = status["term"] == term and answered - self.looks[-1].answered < CALM_GAP
                term = status["term"] if status["leader"] else None
                self.looks.append(Look(sent, answered, self.looks[-1].calm_since if calm else now(), [k["key"] for k in page["keys"]]))

    def wait_for(self, condition, what):
        """Raises at once what a client has raised."""
        wait_until(lambda: any(c.result() for c in self.clients if c.done()) or condition(), f"{what} of {self.name}")

    def warm_up(self):
        self.wait_for(lambda: self.lives and self.looks, "the first key")

    def ask_to_end(self):
        self.healed = now()
        self.ending.set()

    def end(self, _verdict):
        """The observer goes on until judge() has seen the keys end."""

    def wait_gone(self, lives):
        since, keys = now(), {life.key for life in lives}
        self.wait_for(lambda: self.looks[-1].answered > since and keys.isdisjoint(self.looks[-1].keys), "the end of the keys")

    def kill(self):
        self.ending.set()
        self.killed.set()
        self.pool.shutdown()
        with open(self.history, "w", encoding="ascii") as f:
            f.writelines(json.dumps(vars(item)) + "\n" for item in self.lives + self.looks)

    def judge(self, verdict, since_us, until_us, _goes_on):
        self.wait_gone([life for life in self.lives if life.answered * 1e6 < until_us] or self.lives)
        self.kill()
        verdict.operations = len(self.acknowledged)
        verdict.during = sum(since_us <= when * 1e6 <= until_us for when in self.acknowledged)
        if flaws := flaws_of(self.lives, self.looks, self.healed):
            verdict.flaws.append("\n".join(flaws))


class Leases(Lifetimes):
    def create(self, client, key, ttl):
        lease = client.ask("POST", "/v1/leases", {"ttl": f"{ttl}s"})["lease"]
        return None if "code" in client.ask("PUT", f"/v1/kv/{key}?lease={lease}", 0, refusals=["no_lease"]) else lease

    def renew(self, client, _life, lease):
        return client.renew(lease)


class Deadlines(Lifetimes):
    def create(self, client, key, ttl):
        return client.ask("PUT", f"/v1/kv/{key}?ttl={ttl}s", 0)["revision"]

    def renew(self, client, life, created):
        put = {"key": life.key, "value": "", "ttl": f"{life.ttl}s"}
        return client.ask("POST", "/v1/txn", {"if": [{"key": life.key, "create": {"=": created}}], "then": [{"put": put}]})["succeeded"]


def flaws_of(lives, looks, healed):
    """Each begins with the name of its law."""
    flaws = []
    for life in lives:
        gone = min([life.refused, *(k.answered for k in looks if k.sent > life.created and life.key not in k.keys)])
        if gone < life.sent + life.ttl:
            flaws.append(f"early: {life} was gone at {gone}")
        renewed = max(life.answered, healed + TIMEOUT if life.doubtful else 0)
        late = [k for k in looks if life.key in k.keys and k.sent > max(renewed, k.calm_since) + life.ttl + LATE]
        if late:
            flaws.append(f"late: {life} is in {late[-1]}")
    return flaws
