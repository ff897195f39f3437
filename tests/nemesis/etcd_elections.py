"""Clients of etcd's Lock and Election services, over gRPC. They contend for one name, and observers follow who leads.

The leases outlast a round, so the laws need no clock of the nodes. After any doubt, a client revokes its lease. A turn in the
queue is known by the create revision of its key.

    exclusive   no two holds overlap
    kept        a holder keeps its key: its fence holds, it can proclaim, and Leader names it
    fair        the holds are in the order of the queue
    ordered     an observer sees no leader or value twice on one stream, and never goes back
    invented    an observer sees only values that were sent for that key
    early       an observer sees no successor before the holder begins to let go
    stale       a new stream begins with nobody older than the last holder before it
    live        in the end the queue is empty, and every observer sees a new leader, also on a stream that has met the faults
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import random
import threading
import uuid

from etcd_clients import PASSING, PAUSE, connect, credentials, etcdrpc, grpc
from etcd_services import CLASSES, stub
from nodes import PATIENCE, wait_until
from transfers import ANSWER_SECONDS, TIMEOUT
from under_load import clock_us

LEASE_SECONDS = 3600
STAYING_OBSERVERS = 2  # they keep their stream until it breaks; one more goes from node to node
ROAMING_SECONDS = (0.3, 1)
UNANSWERED = (*PASSING, grpc.StatusCode.RESOURCE_EXHAUSTED)


@dataclasses.dataclass
class Hold:
    key: str
    began: int  # when its Lock or Campaign had returned
    ended: int = 0  # before it was first asked to let go
    create: int = 0  # 0: not learnt
    lost: str = ""  # what said that it holds no more


@dataclasses.dataclass
class Sighting:
    opened: int  # before its stream was opened
    time: int
    key: str
    value: str
    create: int
    modify: int


def flaws_of_holds(holds):
    holds = sorted(holds, key=lambda hold: hold.began)
    return [
        *(f"exclusive: {a} and {b}" for a, b in itertools.pairwise(holds) if b.began < a.ended),
        *(f"kept: {hold}" for hold in holds if hold.lost),
        *(f"fair: {b} after {a}" for a, b in itertools.pairwise(hold for hold in holds if hold.create) if b.create <= a.create),
    ]


def is_in_order(a, b):
    """A new stream repeats the present leader."""
    first, second = (a.create, a.modify), (b.create, b.modify)
    return first < second or (first == second and a.opened != b.opened)


def flaws_of_sightings(sightings, holds, sent):
    """Of one observer. sent: the (key, value) of every Lock, Campaign and Proclaim that was begun."""
    pairs = [(s, hold) for s in sightings for hold in holds if hold.create]
    return [
        *(f"ordered: {b} after {a}" for a, b in itertools.pairwise(sightings) if not is_in_order(a, b)),
        *(f"invented: {s}" for s in sightings if (s.key, s.value) not in sent),
        *(f"early: {s} during {hold}" for s, hold in pairs if s.create > hold.create and s.time < hold.ended),
        *(f"stale: {s} after {hold}" for s, hold in pairs if s.create < hold.create and s.opened > hold.began),
    ]


def flaws_at_the_end(observers, value):
    """`value` is that of the last leader."""
    return [f"live: an observer stays at {seen[-1:]}, and {value} leads" for seen in observers if not seen or seen[-1].value != value]


@contextlib.contextmanager
def unless_unanswered():
    try:
        yield
    except grpc.RpcError as e:
        assert e.code() in UNANSWERED, f"{e.code()} {e.details()}"


class EtcdElections:
    """One client locks, and two campaign. Each call goes to a random node. It has the methods of workloads.Recorded."""

    def __init__(self, world):
        self.name = f"election-{uuid.uuid4().hex[:8]}"
        self.channels = [connect(world, node) for node in world.all]
        self.holds, self.sent, self.streams = [], set(), {}
        self.observers = [[] for _ in range(STAYING_OBSERVERS + 1)]  # the sightings of each
        self.ending, self.killed = threading.Event(), threading.Event()
        turns = (self.lock, self.campaign, self.campaign)
        self.pool = concurrent.futures.ThreadPoolExecutor(len(turns) + len(self.observers))
        self.contenders = [self.pool.submit(self.contend, turn) for turn in turns]
        self.followers = [self.pool.submit(self.observe, number) for number in range(len(self.observers))]

    def ask(self, method, **fields):
        return stub(random.choice(self.channels), method)(CLASSES[method](**fields), TIMEOUT, credentials())

    def leases(self):
        return etcdrpc.LeaseStub(random.choice(self.channels))

    def value_for(self, lease, value=None):
        """Notes that it is about to be sent."""
        value = uuid.uuid4().hex[:8] if value is None else value
        self.sent.add((f"{self.name}/{lease:x}", value))
        return value

    @contextlib.contextmanager
    def holding(self, key):
        hold = Hold(key, clock_us())
        try:
            self.ending.wait(PAUSE / 2)
            yield hold
        finally:
            hold.ended = clock_us()
            self.holds.append(hold)

    def write_fenced(self, hold):
        key = hold.key.encode()
        fence = etcdrpc.Compare(key=key, target="CREATE", result="GREATER", create_revision=0)
        steps = [etcdrpc.RequestOp(request_range=etcdrpc.RangeRequest(key=key))]
        steps.append(etcdrpc.RequestOp(request_put=etcdrpc.PutRequest(key=self.name.encode(), value=key)))
        request = etcdrpc.TxnRequest(compare=[fence], success=steps)
        response = etcdrpc.KVStub(random.choice(self.channels)).Txn(request, TIMEOUT, credentials())
        if response.succeeded:
            hold.create = response.responses[0].response_range.kvs[0].create_revision
        else:
            hold.lost = "its fence"

    def lock(self, lease):
        self.value_for(lease, "")
        key = self.ask("Lock", name=self.name, lease=lease).key
        with self.holding(key) as hold:
            self.write_fenced(hold)
        self.ask("Unlock", key=key)

    def win(self, lease):
        """Returns (its LeaderKey, its value)."""
        value = self.value_for(lease)
        return self.ask("Campaign", name=self.name, lease=lease, value=value).leader, value

    def campaign(self, lease):
        """A Proclaim of somebody who does not lead fails for good, and so ends the client."""
        leader, _ = self.win(lease)
        with self.holding(leader.key) as hold:
            hold.create, value = leader.rev, self.value_for(lease)
            self.ask("Proclaim", leader=leader, value=value)
            kv = self.ask("Leader", name=self.name).kv
            if (kv.key, kv.value) != (leader.key, value):
                hold.lost = f"Leader, with {kv.key}={kv.value}"
        self.ask("Resign", leader=leader)

    def revoke(self, lease):
        """True once the lease is gone."""
        try:
            self.leases().LeaseRevoke(etcdrpc.LeaseRevokeRequest(ID=lease), TIMEOUT, credentials())
        except grpc.RpcError as e:
            assert e.code() in (*UNANSWERED, grpc.StatusCode.NOT_FOUND), f"{e.code()} {e.details()}"
            return e.code() == grpc.StatusCode.NOT_FOUND or self.killed.wait(PAUSE)
        return True

    def grant(self):
        return self.leases().LeaseGrant(etcdrpc.LeaseGrantRequest(TTL=LEASE_SECONDS), TIMEOUT, credentials()).ID

    def contend(self, turn):
        while not self.ending.wait(random.uniform(0, 3 * PAUSE)):
            with unless_unanswered():
                lease = self.grant()
                with unless_unanswered():
                    turn(lease)
                wait_until(lambda: self.revoke(lease), "the end of a lease", ANSWER_SECONDS)

    def observe(self, number):
        channels = collections.deque(self.channels)
        channels.rotate(number)
        while not self.killed.wait(PAUSE):
            channels.rotate()
            opened, seconds = clock_us(), None if number < STAYING_OBSERVERS else random.uniform(*ROAMING_SECONDS)
            stream = self.streams[number] = stub(channels[0], "Observe")(CLASSES["Observe"](name=self.name), seconds, credentials())
            if self.killed.is_set():  # kill() may have missed this stream
                stream.cancel()
            try:
                for kv in (response.kv for response in stream):
                    self.observers[number].append(Sighting(opened, clock_us(), kv.key, kv.value, kv.create, kv.mod))
            except grpc.RpcError as e:
                assert e.code() in UNANSWERED or self.killed.is_set(), f"Observe ends for good: {e.code()} {e.details()}"

    def warm_up(self):
        """Once is enough. These clients go on while the other workloads warm up."""
        clients = self.contenders + self.followers
        wait_until(lambda: self.holds and all(self.observers) or any(c.done() for c in clients), "a holder, and its observers")

    def ask_to_end(self):
        self.ending.set()

    def win_last(self):
        """Returns its value, or None without an answer."""
        with unless_unanswered():
            lease = self.grant()
            with unless_unanswered():
                return self.win(lease)[1]
            wait_until(lambda: self.revoke(lease), "the end of a lease", ANSWER_SECONDS)
        return None

    def end(self, verdict):
        verdict.flaws += [repr(c.exception()) for c in self.contenders if c.exception()]
        if not verdict.flaws:  # or a key may have stayed in the queue
            value = wait_until(self.win_last, "live: a leader, now that all others have left")
            with contextlib.suppress(AssertionError):
                wait_until(lambda: not flaws_at_the_end(self.observers, value), "the observers", PATIENCE)
            verdict.flaws += flaws_at_the_end(self.observers, value)
        self.kill()
        verdict.flaws += [repr(c.exception()) for c in self.followers if c.exception()]

    def kill(self):
        self.ending.set()
        self.killed.set()
        for stream in list(self.streams.values()):
            stream.cancel()
        self.pool.shutdown()
        for channel in self.channels:
            channel.close()

    def judge(self, verdict, since_us, until_us, _goes_on):
        verdict.operations = len(self.holds)
        verdict.during = sum(since_us <= hold.began <= until_us for hold in self.holds)
        verdict.flaws += flaws_of_holds(self.holds)
        for sightings in self.observers:
            verdict.flaws += flaws_of_sightings(sightings, self.holds, self.sent)
