"""Clients of etcd's API, over gRPC. They join the workloads of /v1, on the same keys and before the same judges.

EtcdRegisters adds its operations to the history of the registers. EtcdWatches watches the accounts of the transfers, with several
watches on each stream. Both have the methods of workloads.Recorded.

Those streams ask for progress all the time, and each response must have whole revisions.
"""

import collections
import concurrent.futures
import itertools
import math
import os
import random
import re
import threading
import time

os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # no child uses the library, and its handlers would delay each fork
os.environ["GRPC_VERBOSITY"] = "NONE"
# While every call fails at once, only this timer drives a new connection. By default a handshake would take 5 s for each step.
os.environ["GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS"] = "50"

import grpc  # noqa: E402
from etcd3 import etcdrpc  # noqa: E402

from joined_registers import JoinedRegisters  # noqa: E402
from nodes import TOKEN, wait_until  # noqa: E402
from transfers import TIMEOUT  # noqa: E402
from under_load import clock_us, status  # noqa: E402
from watches import Watches  # noqa: E402

PAUSE = 0.1  # of each client after each turn
WARM = 5  # writes
STREAM_SECONDS = (0.5, 4)  # then a stream goes to the next node
PROGRESS_SECONDS = 0.2
# The stubs are older than this request, but they pass on a field that they do not know.
PROGRESS = etcdrpc.WatchRequest.FromString(b"\x1a\x00")
PASSING = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


def connect(world, node):
    options = [("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0), ("grpc.use_local_subchannel_pool", 1)]
    options += [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 100)]
    if not world.tls:
        return grpc.insecure_channel(node.http, options)
    return grpc.secure_channel(node.https, grpc.ssl_channel_credentials(world.protect.https.pem.encode()), options)


def credentials():
    return [("token", os.environ[TOKEN])] if os.environ.get(TOKEN) else []


class EtcdRegisters(JoinedRegisters):
    """It reads a register, and then puts, deletes, or compares and sets it as Kubernetes does."""

    FIRST_PROCESS = 500000

    def attempt(self, node, op, key, call, value=None, expected=None):
        """Records both ends. `call` returns the words of the second line that depend on the response."""
        record = self.invoke(node, op, key, value, expected)
        try:
            outcome = call()
        except grpc.RpcError as e:
            refused = e.code() == grpc.StatusCode.RESOURCE_EXHAUSTED  # by a full disk or a busy node, so it must have no effect
            record("fail" if refused or op == "get" else "info", value, status=503)
            assert refused or e.code() in PASSING, f"{op} {key}: {e.code()} {e.details()}"
            return None
        record(**{"event": "ok", "value": value, "status": 200} | outcome)
        self.writes += op != "get"
        return outcome

    def turn(self, node, kv):
        key, word = random.choice(self.keys), f"vgrpc-{next(self.numbers)}"
        name, how = key.encode(), {"timeout": TIMEOUT, "metadata": credentials()}
        read, put = etcdrpc.RangeRequest(key=name), etcdrpc.PutRequest(key=name, value=word.ljust(self.size, ".").encode())

        def get():
            kvs = kv.Range(read, **how).kvs
            return {"value": kvs[0].value.decode().rstrip("."), "revision": kvs[0].mod_revision, "version": kvs[0].version} if kvs else {}

        def delete():
            said = kv.DeleteRange(etcdrpc.DeleteRangeRequest(key=name), **how)
            return {"revision": said.header.revision, "version": said.deleted}

        def swap():
            unchanged = etcdrpc.Compare(key=name, target="MOD", mod_revision=seen.get("revision", 0))
            branches = {"success": [etcdrpc.RequestOp(request_put=put)], "failure": [etcdrpc.RequestOp(request_range=read)]}
            said = kv.Txn(etcdrpc.TxnRequest(compare=[unchanged], **branches), **how)
            if said.succeeded:
                return {"revision": said.header.revision}
            found = said.responses[0].response_range.kvs
            return {"event": "fail", "value": None, "revision": found and found[0].mod_revision, "status": 412}

        # A write follows only an answer, because each unknown outcome makes the search for a linearization longer.
        if (seen := self.attempt(node, "get", key, get)) is None:
            return
        if (draw := random.random()) < 0.6:
            self.attempt(node, "cas", key, swap, word, seen.get("revision"))
        elif draw < 0.9:
            self.attempt(node, "put", key, lambda: {"revision": kv.Put(put, **how).header.revision}, word)
        else:
            self.attempt(node, "delete", key, delete)

    def work(self, world, node):
        with connect(world, node) as channel:
            kv = etcdrpc.KVStub(channel)
            while not self.ending.wait(PAUSE):
                self.turn(node, kv)

    def warm_up(self):
        wanted = self.writes + WARM
        wait_until(lambda: self.writes >= wanted or any(c.done() for c in self.clients), "writes over gRPC")


def record_of(kv):
    value = kv.value.decode() if kv.version else None
    return {"key": kv.key.decode(), "value": value, "create": kv.create_revision, "modify": kv.mod_revision, "version": kv.version}


def was_quarantined(node, logged):
    """Since its log had that many bytes. The status says so, unless the repair was quicker than the question."""
    now = status(node)
    return bool(now and now["quarantined"] or re.search("this node is quarantined|installed a snapshot", node.log_from(logged)))


def facts_of_compaction(world, node, logged, compact_revision):
    """A watch is told the first revision that it can have. A quarantined node names one even above that, and no reason."""
    damaged = node.http in world.damaged
    quarantined = damaged and was_quarantined(node, logged)
    return {"oldest": compact_revision - 1 - quarantined, "damaged": damaged, "quarantined": quarantined}


class EtcdWitness:
    """One watch over all its streams. It notes its responses as the events of /v1 that would say the same (watches.Witness)."""

    def __init__(self, query, keys, since, known):
        self.query, self.keys = query, keys
        self.events, self.revision = [], 0
        self.start_over(since, known=known)

    def start_over(self, since, **facts):
        self.at = since
        self.events.append({"type": "over", "id": since and str(since), **facts})

    def request(self):
        filters = {"put": ["NODELETE"], "delete": ["NOPUT"]}.get(self.query.get("only"), [])
        create = etcdrpc.WatchCreateRequest(key=self.keys[0].encode(), range_end=self.keys[-1].encode() + b"\0", filters=filters)
        create.prev_kv, create.start_revision = "previous" in self.query, self.at + 1 if self.at else 0
        return etcdrpc.WatchRequest(create_request=create)

    def advance(self, kind, revision):
        self.at = self.revision = revision
        self.events.append({"type": kind, "id": str(revision), "time": clock_us()})

    def take_events(self, response):
        """The last event of a revision in this response claims to end it. So a revision in two responses breaks a law."""
        for revision, same in itertools.groupby(response.events, lambda e: e.kv.mod_revision):
            same = list(same)
            for number, e in enumerate(same, 1):
                self.events.append(record_of(e.kv) | {
                    "type": "delete" if e.type == e.DELETE else "put",
                    "id": f"{revision}.{number}" if number < len(same) else str(revision),
                    "previous": record_of(e.prev_kv) if e.HasField("prev_kv") else None,
                    "time": clock_us(),
                })
        self.advance("progress", response.header.revision)


class EtcdWatches(Watches):
    """Two streams that go from node to node, and ask for progress all the time. Only the first one needs a leader."""

    SUFFIX = "etcd-watch"

    def __init__(self, world, transfers):
        self.world, self.transfers = world, transfers
        self.goal = math.inf
        a, opening, known = transfers.accounts, transfers.revisions[0] - 1, max(transfers.revisions)
        wishes = [({"previous": 1}, a, opening), ({"only": "put"}, a[2:7], opening), ({"only": "delete", "previous": 1}, a, None)]
        streams = [[EtcdWitness(query | level, keys, since, known) for query, keys, since in wishes] for level in ({}, {"level": "stale"})]
        self.witnesses = [witness for stream in streams for witness in stream]
        self.pool = concurrent.futures.ThreadPoolExecutor(len(streams))
        self.clients = [self.pool.submit(self.work, stream) for stream in streams]

    def is_done(self, witnesses):
        return all(w.revision >= self.goal for w in witnesses)

    def listen(self, node, channel, witnesses):
        """On one stream, until it ends or a watch is compacted."""
        over, logged = threading.Event(), node.logged()
        waiting, created = collections.deque(witnesses), {}

        def requests(first):
            yield from first
            while not over.wait(PROGRESS_SECONDS):
                yield PROGRESS

        metadata = credentials() + ([] if "level" in witnesses[0].query else [("hasleader", "true")])
        responses = etcdrpc.WatchStub(channel).Watch(requests([w.request() for w in witnesses]), random.uniform(*STREAM_SECONDS), metadata)
        try:
            for r in responses:
                if r.compact_revision:
                    facts = facts_of_compaction(self.world, node, logged, r.compact_revision)
                    created[r.watch_id].start_over(None, known=max(self.transfers.revisions), **facts)
                    return
                assert not r.canceled, f"{node.id} cancels a watch for good: {r.cancel_reason}"
                if r.created:
                    witness = created[r.watch_id] = waiting.popleft()
                    witness.advance("start", witness.at or r.header.revision)
                elif r.events:
                    created[r.watch_id].take_events(r)
                else:
                    for witness in created.values():
                        witness.advance("progress", r.header.revision)
                if self.is_done(witnesses):
                    return
        except grpc.RpcError as e:
            assert e.code() in PASSING, f"{node.id} ends a stream for good: {e.code()} {e.details()}"
            time.sleep(PAUSE)
        finally:
            over.set()
            responses.cancel()

    def work(self, witnesses):
        for node in itertools.cycle(random.sample(self.world.all, len(self.world.all))):
            if self.is_done(witnesses):
                return
            with connect(self.world, node) as channel:
                self.listen(node, channel, witnesses)
