"""Clients of Consul's API. ConsulRegisters joins the registers of /v1, and follows them with blocking queries from node to node.
ConsulLocks contends for one key with sessions. Both have the methods of workloads.Recorded. Their own laws are:

    monotonic   the index of a query never goes back, on any node
    telling     another answer has a higher index, so no blocking query sleeps through a change
    exclusive   no two sessions hold the key at once
    kept        a session holds the key until it releases it or is destroyed
    counted     each holder has a higher LockIndex than the one before
"""

import base64
import concurrent.futures
import contextlib
import dataclasses
import http.client
import itertools
import json
import os
import random
import re
import threading
import time
import uuid

from joined_registers import JoinedRegisters
from nodes import TOKEN, wait_until
from roaming import Roaming, Unanswered
from transfers import ANSWER_SECONDS, TIMEOUT
from under_load import clock_us

PAUSE = 0.2  # of each client after each turn: Python must leave the processor to the nodes
WAIT = "200ms"  # of a blocking query
CONTENDERS = 3
PASSING = (408, 429)  # and all from 500 on


class Client(Roaming):
    def __init__(self, nodes, first=0):
        super().__init__([node.consul for node in nodes], first, TIMEOUT)

    def call(self, method, path, body=None, statuses=(200,)):
        """Returns the answer, with its `body`. Any other status that is no passing failure is an AssertionError."""
        headers = {"X-Consul-Token": os.environ[TOKEN]} if os.environ.get(TOKEN) else {}
        with self.moving_on_failure():
            self.connection.request(method, "/v1/" + path, None if body is None else json.dumps(body), headers)
            answer = self.connection.getresponse()
            answer.body = answer.read()
            if answer.status >= 500 or answer.status in PASSING:
                raise http.client.HTTPException(answer.status, answer.body)
        assert answer.status in statuses, (method, path, answer.status, answer.body)
        return answer

    def txn(self, *operations):
        return json.loads(self.call("PUT", "txn", [{"KV": operation} for operation in operations], (200, 409)).body)


@dataclasses.dataclass
class Reading:
    node: str
    query: str
    index: int
    body: bytes = dataclasses.field(repr=False)


def flaws_of_readings(readings):
    """They are those of one client, one after the other."""
    flaws, last = [], {}
    for reading in readings:
        before = last.get(reading.query, reading)
        if reading.index < before.index:
            flaws.append(f"monotonic: {reading} after {before}")
        elif reading.index == before.index and reading.body != before.body:
            flaws.append(f"telling: {reading} has another body than {before}")
        last[reading.query] = reading
    return flaws


class ConsulRegisters(JoinedRegisters):
    """It writes by /v1/txn, as Terraform and Vault do, because only that tells the index of a write. No answer tells that of a
    deletion, so those are left to the other clients."""

    FIRST_PROCESS = 700000

    def __init__(self, world, registers):
        super().__init__(world, registers)
        self.readings = []
        self.clients.append(self.pool.submit(self.follow, world.all))

    def attempt(self, node, op, key, call, value=None, expected=None):
        record = self.invoke(node, op, key, value, expected)
        try:
            outcome = call()
        except Unanswered:
            record("fail" if op == "get" else "info", value, status=500)
            return None
        record(**{"event": "ok", "value": value, "status": 200} | outcome)
        self.writes += op != "get"
        return outcome

    def turn(self, node, client):
        key, word = random.choice(self.keys), f"vconsul-{next(self.numbers)}"
        put = {"Verb": "set", "Key": key, "Value": base64.b64encode(word.ljust(self.size, ".").encode()).decode()}

        def get():
            answer = client.call("GET", f"kv/{key}{random.choice(['', '?consistent'])}", statuses=(200, 404))
            if answer.status == 404:
                return {}
            [entry] = json.loads(answer.body)
            return {"value": base64.b64decode(entry["Value"]).decode().rstrip("."), "revision": entry["ModifyIndex"]}

        def write(*operations):
            said = client.txn(*operations)
            if not said["Errors"]:
                return {"revision": said["Results"][-1]["KV"]["ModifyIndex"]}
            # Only a check tells what it has found. With another status than 412, the judges learn only that nothing changed.
            found = re.search(r"current modify index (\d+)|doesn't exist", said["Errors"][0]["What"])
            return {"event": "fail", "value": None, "revision": found and found[1], "status": 412 if found else 409}

        # A write follows only an answer, because each unknown outcome makes the search for a linearization longer.
        if (seen := self.attempt(node, "get", key, get)) is None:
            return
        index, draw = seen.get("revision", 0), random.random()
        if draw < 0.3:
            self.attempt(node, "put", key, lambda: write(put), word)
        elif draw < 0.6 or index == 0:
            self.attempt(node, "cas", key, lambda: write(put | {"Verb": "cas", "Index": index}), word, index)
        else:
            self.attempt(node, "cas", key, lambda: write({"Verb": "check-index", "Key": key, "Index": index}, put), word, index)

    def work(self, _world, node):
        client = Client([node])
        while not self.ending.wait(PAUSE):
            self.turn(node, client)

    def follow(self, nodes):
        """Each query goes to the next node, and waits for an index above that of its last answer."""
        clients, indexes = {node.id: Client([node]) for node in nodes}, {}
        queries = [f"kv/{self.keys[0]}?", f"kv/{self.prefix}?recurse&", f"kv/{self.prefix}?keys&separator=/&"]
        for node_id, client in itertools.cycle(clients.items()):
            if self.ending.wait(PAUSE / 4):
                return
            query = random.choice(queries)
            with contextlib.suppress(Unanswered):
                answer = client.call("GET", f"{query}index={indexes.get(query, 0)}&wait={WAIT}", statuses=(200, 404))
                indexes[query] = int(answer.getheader("X-Consul-Index"))
                self.readings.append(Reading(node_id, query, indexes[query], answer.body))

    def warm_up(self):
        """Once is enough. These clients go on while the other workloads warm up."""
        wait_until(lambda: self.writes and self.readings or any(c.done() for c in self.clients), "writes through Consul's API")

    def judge(self, verdict, since_us, until_us, goes_on):
        super().judge(verdict, since_us, until_us, goes_on)
        verdict.flaws += flaws_of_readings(self.readings)


@dataclasses.dataclass
class Hold:
    session: str
    began: int  # when the answer to its acquire had come
    ended: int = 0  # before it was first asked to let go
    lock_index: int = 0  # 0: not learnt
    lost: bool = False


def flaws_of_holds(holds):
    holds = sorted(holds, key=lambda hold: hold.began)
    counted = [hold for hold in holds if hold.lock_index]
    return [
        *(f"exclusive: {first} and {second}" for first, second in itertools.pairwise(holds) if second.began < first.ended),
        *(f"kept: {hold}" for hold in holds if hold.lost),
        *(f"counted: {second} after {first}" for first, second in itertools.pairwise(counted) if second.lock_index <= first.lock_index),
    ]


class ConsulLocks:
    """Its sessions have no TTL, so the laws need no clock of the nodes. After any doubt, a client destroys its session."""

    def __init__(self, world):
        self.key, self.holds = f"consul-lock-{uuid.uuid4().hex[:8]}", []
        self.ending, self.killed = threading.Event(), False
        self.pool = concurrent.futures.ThreadPoolExecutor(CONTENDERS)
        self.clients = [self.pool.submit(self.work, Client(world.all, first)) for first in range(CONTENDERS)]

    def hold(self, client, session):
        """Checks its session in a transaction that may write, as Vault does."""
        hold = Hold(session, clock_us())
        try:
            time.sleep(PAUSE / 2)
            said = client.txn({"Verb": "check-session", "Key": self.key, "Session": session}, {"Verb": "delete", "Key": self.key + "/x"})
            hold.lost = bool(said["Errors"])
            hold.lock_index = 0 if hold.lost else said["Results"][0]["KV"]["LockIndex"]
        finally:
            hold.ended = clock_us()
            self.holds.append(hold)
        hold.lost |= client.call("PUT", f"kv/{self.key}?release={session}").body != b"true"

    def destroy(self, client, session):
        with contextlib.suppress(Unanswered):
            return self.killed or client.call("PUT", f"session/destroy/{session}")
        time.sleep(PAUSE / 4)
        return False

    def use_session(self, client):
        session = json.loads(client.call("PUT", "session/create", {"LockDelay": "0s"}).body)["ID"]
        try:
            for _ in range(4):
                if client.call("PUT", f"kv/{self.key}?acquire={session}").body == b"true":
                    self.hold(client, session)
                if self.ending.wait(random.uniform(0, 2 * PAUSE)):
                    return
        finally:
            wait_until(lambda: self.destroy(client, session), "the end of a session", ANSWER_SECONDS)

    def work(self, client):
        while not self.ending.is_set():
            try:
                self.use_session(client)
                client.move_on()
            except Unanswered:
                self.ending.wait(PAUSE)

    def warm_up(self):
        """Once is enough, as for the registers."""
        wait_until(lambda: self.holds or any(c.done() for c in self.clients), "a holder of the key")

    def ask_to_end(self):
        self.ending.set()

    def end(self, verdict):
        verdict.flaws += [repr(c.exception()) for c in self.clients if c.exception()]

    def kill(self):
        self.killed = True
        self.ending.set()
        self.pool.shutdown()

    def judge(self, verdict, since_us, until_us, _goes_on):
        verdict.operations = len(self.holds)
        verdict.during = sum(since_us <= hold.began <= until_us for hold in self.holds)
        verdict.flaws += flaws_of_holds(self.holds)
