"""One process of contest.py: takes a lock, writes twice behind its fence, releases it, and begins again."""

import contextlib
import json
import os
import random
import signal
import sys
import time

from roaming import Roaming, Unanswered, now

OWN_LEASE_SHARE = 0.2  # of the requests ask with "ttl". They cannot ask for their place
RETRY_SECONDS = 0.05


class Lost(Exception):
    """The lease has ended."""


class Contender:
    def __init__(self, number, addresses, history, ttl, hold, fenced):
        self.directory, self.name = os.path.split(history)
        self.path = f"/v1/locks/{self.name}"
        self.history = os.open(history, os.O_WRONLY | os.O_APPEND)
        self.ttl, self.hold, self.fenced = ttl, hold, fenced
        self.client, self.waiter = (Roaming(addresses, number, ttl / 2) for _ in range(2))
        self.lease = None
        self.renewed = 0  # the lease began its time to live no earlier than this

    def record(self, kind, **facts):
        os.write(self.history, json.dumps({"time": now(), "kind": kind, "pid": os.getpid(), **facts}).encode() + b"\n")

    def require_lease(self, alive):
        if not alive:
            self.record("lost", promised=self.renewed + self.ttl)
            raise Lost

    def keep_lease(self):
        sent = now()
        if self.lease is None:
            self.lease, self.renewed = self.client.ask("POST", "/v1/leases", {"ttl": f"{self.ttl}s"})["lease"], sent
        elif sent > self.renewed + self.ttl / 4:
            with contextlib.suppress(Unanswered):
                self.require_lease(self.client.renew(self.lease))
                self.renewed = sent

    def drop_lease(self):
        lease, self.lease = self.lease, None
        if lease is not None:
            with contextlib.suppress(Unanswered):
                self.client.ask("DELETE", f"/v1/leases/{lease}", refusals=["no_lease"])

    def wait_with_lease(self):
        """Returns a time at which the cluster had confirmed a place in the line, if it did."""
        queued = None
        self.keep_lease()
        self.waiter.send("POST", self.path, {"lease": self.lease, "wait": "60s"})
        while not self.waiter.has_answer(self.ttl / 4 if queued else 0.005):
            self.keep_lease()
            lock = {}
            with contextlib.suppress(Unanswered):
                lock = self.client.ask("GET", f"{self.path}?lease={self.lease}")
            if "place" in lock:
                queued = queued or now()
            # Or this client would keep a lock alive that it never uses.
            if lock.get("lease") == self.lease and not self.waiter.has_answer(self.ttl / 4):
                raise Unanswered("the node does not tell of the grant")
        return queued

    def wait_with_ttl(self):
        self.drop_lease()
        self.renewed = now()
        self.waiter.send("POST", self.path, {"ttl": f"{self.ttl}s", "wait": "60s"})
        self.waiter.has_answer(None)

    def acquire(self):
        asked = now()
        queued = self.wait_with_ttl() if random.random() < OWN_LEASE_SHARE else self.wait_with_lease()
        said = self.waiter.receive("no_lease")
        self.require_lease("code" not in said)
        self.record("grant", token=said["token"], asked=asked, queued=queued)
        return said["token"]

    def write(self, token):
        fence = {"Holdfast-Fence": f"{self.name}={token}"} if self.fenced else {}
        said = self.client.ask("PUT", f"/v1/kv/{self.name}", token, fence, ["fence"])
        if "code" in said:
            self.record("refusal", token=token)
        self.require_lease("code" not in said)
        self.record("write", token=token, revision=said["revision"])

    def take_signal(self):
        """See contest.strike_holder(). Only one process can rename the file."""
        for number in (signal.SIGSTOP, signal.SIGKILL):
            with contextlib.suppress(FileNotFoundError):
                os.rename(f"{self.directory}/{number.name}", f"{self.directory}/{number.name}.{os.getpid()}")
                os.kill(os.getpid(), number)

    def take_turn(self):
        token = self.acquire()
        self.write(token)
        self.take_signal()
        time.sleep(self.hold)
        self.write(token)
        self.require_lease("code" not in self.client.ask("DELETE", f"{self.path}?token={token}", refusals=["not_holder"]))

    def run(self):
        while True:
            try:
                self.take_turn()
            except (Unanswered, Lost):
                # With the same lease, the next request might inherit a place or a token of this one.
                self.waiter.move_on()
                self.drop_lease()
                time.sleep(RETRY_SECONDS)


if __name__ == "__main__":
    Contender(*json.loads(sys.argv[1])).run()
