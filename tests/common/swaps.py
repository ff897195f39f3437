"""The nemesis of the takeover: replaces etcd by Holdfast under clients, in a random order and with random kills.

Each answer has its revision, so the final history shows without a search whether all were linearizable.
"""

import collections
import contextlib
import itertools
import os
import random
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb, rpc_pb2_grpc as stubs

from etcd_data import EVERYTHING, GUARD, client_of, contents, events_between, launch_etcd, members_of, serving, start_etcds, unlock
from etcd_peer import Client
from etcd_users import User, enable_auth
from launched import launch
from nodes import read_text, wait_until

Answered = collections.namedtuple("Answered", "asked answered revision key value writes")


class Clients:
    def __init__(self, members):
        self.members, self.over, self.numbers = members, threading.Event(), itertools.count(1)
        self.answers, self.events, self.leases, self.refusals = [], [], set(), 0
        self.errors = collections.Counter()

    def roam(self, user, step):
        """Repeats a step, and goes to another node after each failure."""
        clients = [Client(node.http) for node in self.members]
        while not self.over.wait(0.02):
            client = random.choice(clients)
            methods = client.methods | vars(stubs.AuthStub(client.channel))
            try:
                # Python's channel connects only while a call waits for it.
                login = pb.AuthenticateRequest(name=user, password=f"{user}-pw")
                token = methods["Authenticate"](login, timeout=0.5, wait_for_ready=True).token
                while not self.over.wait(0.003):
                    step(lambda name, request, m=methods, t=token: m[name](request, timeout=1, metadata=[("token", t)]))
            except grpc.RpcError as e:
                self.errors[e.details()[:60]] += 1

    def write_and_read(self, ask):
        number, key = next(self.numbers), b"a/%d" % random.randrange(8)
        lease = ask("LeaseGrant", pb.LeaseGrantRequest(ID=number, TTL=9000)).ID if number % 20 == 0 else 0
        self.leases.add(lease)
        asked, value = time.monotonic(), b"%d" % number * random.choice([1, 300])
        revision = ask("Put", pb.PutRequest(key=key, value=value, lease=lease)).header.revision
        self.answers.append(Answered(asked, asked := time.monotonic(), revision, key, value, True))
        found = ask("Range", pb.RangeRequest(key=key))
        self.answers.append(Answered(asked, time.monotonic(), found.header.revision, key, found.kvs[0].value, False))

    def trespass(self, ask):
        try:
            ask(*random.choice([("Put", pb.PutRequest(key=b"x")), ("DeleteRange", pb.DeleteRangeRequest(**EVERYTHING)),
                                ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="app", role="root"))]))
        except grpc.RpcError as e:
            if "permission denied" not in e.details():
                raise
            self.refusals += 1
        else:
            raise AssertionError("the tenant was not refused")

    def watch(self, ask):
        for response in ask("Watch", iter([pb.WatchRequest(create_request=EVERYTHING | {"start_revision": len(self.events) + 2})])):
            assert not response.compact_revision, "a watcher has to list again"
            self.events += response.events

    @contextlib.contextmanager
    def running(self):
        steps = [("app", self.write_and_read)] * 3 + [("app", self.trespass), ("root", self.watch)]
        with ThreadPoolExecutor(len(steps)) as pool:
            futures = [pool.submit(self.roam, *step) for step in steps]
            try:
                yield self
            finally:
                self.over.set()
                print(self.errors.copy())
                for future in futures:
                    future.result()

    def wait_for_progress(self):
        answers, refusals = len(self.answers), self.refusals
        wait_until(lambda: len(self.answers) > answers + 100 and self.refusals > refusals, "answers")
        revision = self.answers[-1].revision
        wait_until(lambda: len(self.events) + 1 >= revision, "the watcher")

    def judge(self, final):
        history = final["events"]
        assert self.events == history[: len(self.events)] and self.leases <= {0, *final["leases"]}
        assert all(event.kv.key.startswith(b"a/") and event.kv.value for event in history)
        for a in self.answers:
            last = next(history[i].kv for i in range(a.revision - 2, -1, -1) if history[i].kv.key == a.key)
            assert last.value == a.value and (last.mod_revision == a.revision or not a.writes), a
        newest = 0
        for _, is_answer, a in sorted([(a.asked, False, a) for a in self.answers] + [(a.answered, True, a) for a in self.answers]):
            assert is_answer or a.revision >= newest + a.writes, a
            newest = max(newest, a.revision * is_answer)


def replace_programs(members, dice, program):
    """Returns what it did."""
    swapped, story = set(), collections.Counter()
    while len(swapped) < len(members):
        node = dice.choice(members)
        (node.kill_all if dice.random() < 0.8 else node.stop)()
        wait_until(node.ports_are_free, "the ports")
        if dice.random() < (0.6 if node in swapped else 0.2) and not os.path.exists(f"{node.data}/{GUARD}"):
            story["back to etcd" if node in swapped else "etcd again"] += 1
            swapped.discard(node)
            launch_etcd(node, "--snapshot-count=200", program=program)
        else:
            story["Holdfast again" if node in swapped else "swapped"] += 1
            swapped.add(node)
            launch(node)
        time.sleep(dice.expovariate(2.5))
        assert [n.id for n in members if n.process.poll() is not None] == []
    return story


def compare_with_etcd(members, ours, program):
    """etcd goes on with the files of the source and of just enough of its voters, so it elects the same log."""
    logs = {node: read_text(node.log_path) for node in members}
    (source,) = [node for node in members if "has etcd's newest data" in logs[node]]
    last = {node: tuple(map(int, re.findall(r"found etcd data in .* last=(\d+)\.(\d+)", logs[node])[-1])) for node in members}
    majority = [source, *(node for node in members if node is not source and last[node] <= last[source])][: len(members) // 2 + 1]
    for node in members:
        node.kill_all()
    for node in majority:
        wait_until(node.ports_are_free, "the ports")
        unlock(node)
        launch_etcd(node, program=program)
    source.wait_log("ready to serve")
    theirs = contents(User(serving(source), "root"), since=1)
    assert set(re.findall(r"imported etcd's data revision=(\d+)", logs[source])) <= {str(theirs["revision"])}
    assert theirs["events"] == ours["events"][: theirs["revision"] - 1]
    assert theirs["rights"] == ours["rights"] and theirs["leases"].keys() <= ours["leases"].keys()


def swap(nodes, count, seed, program):
    members = start_etcds([nodes.node(f"n{i + 1}") for i in range(count)], "--snapshot-count=200", program=program)
    before = members_of(enable_auth(members[0]))
    with Clients(members).running() as clients:
        clients.wait_for_progress()
        story = replace_programs(members, random.Random(seed), program)
        for node in members:
            serving(node).wait_log("established TCP")
        clients.wait_for_progress()
    roots = [User(node, "root") for node in members]
    final = contents(roots[0], since=1)
    clients.judge(final)
    wait_until(lambda: members_of(roots[0]) == before, "etcd's members")
    assert all(events_between(client_of(root), 2, final["revision"]) == final["events"] for root in roots)
    compare_with_etcd(members, final, program)
    return f"{len(clients.answers)} answers, {clients.refusals} refusals, {dict(story)}"
