"""The same random requests go to Debian's etcd and to Holdfast. Answers, revisions and events must be equal, by gRPC
and through the JSON gateway.

ETCD_REQUESTS=n sends more of them, and ETCD_SEED=n others.
"""

import collections
import os
import queue

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_gateway import GatewayClient
from etcd_peer import Client, start_etcd
from etcd_requests import KEYS, Requests
from nodes import PATIENCE

REQUESTS = int(os.environ.get("ETCD_REQUESTS", 2500))
SEED = int(os.environ.get("ETCD_SEED", 1))


def comparable(answer):
    """Without who answers, how much time has passed, and the order of sets."""
    if isinstance(answer, tuple):
        return answer
    assert answer.header.cluster_id and answer.header.member_id and answer.header.raft_term
    answer.header.CopyFrom(pb.ResponseHeader(revision=answer.header.revision))
    if isinstance(answer, pb.LeaseTimeToLiveResponse):
        answer.keys.sort()
        assert answer.TTL <= answer.grantedTTL
        answer.TTL = answer.grantedTTL if answer.TTL > answer.grantedTTL - 90000 and answer.TTL > 0 else answer.TTL
    if isinstance(answer, pb.LeaseLeasesResponse):
        answer.leases.sort(key=lambda lease: lease.ID)
    return answer


def drop_previous_of_second_changes(ours, theirs):
    """A key that changes twice in one revision is one of docs/move/ETCD.md "Differences"."""
    for our, their in zip(ours, theirs):
        if our.prev_kv.mod_revision == our.kv.mod_revision:
            our.ClearField("prev_kv")
            their.ClearField("prev_kv")


class Watches:
    """All watches of one client, on one stream."""

    def __init__(self, client):
        self.requests = queue.Queue()
        self.responses = client.methods["Watch"](iter(self.requests.get, None), timeout=10 * PATIENCE)
        self.events = {}  # by watch; a number if it is compacted

    def receive(self, _watch):
        return next(self.responses)

    def take(self, watch=None):
        response = self.receive(watch)
        if response.compact_revision:
            self.events[response.watch_id] = response.compact_revision
        elif response.events:
            earlier = self.events[response.watch_id]
            assert not earlier or earlier[-1].kv.mod_revision < response.events[0].kv.mod_revision, "a revision was split"
            earlier += response.events
        return response

    def create(self, request):
        self.requests.put(pb.WatchRequest(create_request=request))
        while not (response := self.take()).created:
            pass
        self.events[response.watch_id] = []
        return response.watch_id, response.header.revision, response.canceled

    def finish(self, last_revisions):
        """Reads until each watch has an event of its last revision. Returns all events."""
        for watch, last in last_revisions.items():
            while isinstance(events := self.events[watch], list) and not (events and events[-1].kv.mod_revision >= last):
                self.take(watch)
        self.close()
        return self.events

    def close(self):
        self.requests.put(None)
        self.responses.cancel()


class GatewayWatches(Watches):
    """Each has a stream of its own, because a client of HTTP/1.1 cannot add to its request."""

    def __init__(self, client):
        self.client, self.streams, self.events = client, [], {}

    def receive(self, watch):
        response = next(self.streams[watch])
        response.watch_id += watch
        return response

    def create(self, request):
        self.streams.append(self.client.watch(request))
        response = self.receive(len(self.streams) - 1)
        assert response.created
        self.events[response.watch_id] = []
        return response.watch_id, response.header.revision, response.canceled

    def close(self):
        for stream in self.streams:
            stream.close()


class Pair:
    def __init__(self, theirs, ours, requests):
        self.clients, self.requests = (theirs, ours), requests
        self.watches, self.watched = None, {}
        self.seen = collections.Counter()

    def send(self, request):
        theirs, ours = (comparable(client.send(request)) for client in self.clients)
        assert ours == theirs, f"{type(request).__name__}\n{request}\netcd:\n{theirs}\nHoldfast:\n{ours}"
        self.seen[ours[1] if isinstance(ours, tuple) else type(request).__name__] += 1
        if not isinstance(ours, tuple):
            self.requests.revision = ours.header.revision
            if isinstance(request, pb.CompactionRequest):
                self.requests.compacted = request.revision

    def watch(self, request):
        self.watches = self.watches or [(Watches if isinstance(client, Client) else GatewayWatches)(client) for client in self.clients]
        theirs, ours = (watches.create(request) for watches in self.watches)
        assert ours == theirs, request
        self.watched[ours[0]] = request

    def compare_events(self):
        """Deletes and puts every key, so that each watch has a last event to wait for."""
        if not self.watches:
            return
        fill = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=key)) for key in KEYS])
        for request in (fill, pb.DeleteRangeRequest(key=b"\0", range_end=b"\0"), fill):
            self.send(request)
        last = {watch: self.requests.revision - (0 in request.filters) for watch, request in self.watched.items()}
        theirs, ours = (watches.finish(last) for watches in self.watches)
        for watch, request in self.watched.items():
            if isinstance(ours[watch], list) and isinstance(theirs[watch], list):
                drop_previous_of_second_changes(ours[watch], theirs[watch])
            assert ours[watch] == theirs[watch], request
            self.seen["events" if isinstance(ours[watch], list) else "compacted watches"] += 1
        self.watches, self.watched = None, {}


@pytest.mark.parametrize("client, count", [(Client, REQUESTS), (GatewayClient, REQUESTS // 3)], ids=["grpc", "gateway"])
def test_random_requests_get_the_answers_and_events_of_etcd(nodes, client, count):
    requests = Requests(SEED)
    pair = Pair(client(start_etcd(nodes)), client(nodes.node().start().http), requests)
    # A first write makes the node a cluster.
    pair.send(pb.PutRequest(key=KEYS[0]))
    for _ in range(count):
        request = requests.any()
        # Otherwise it would depend on time whether a watch that is behind is compacted.
        if isinstance(request, pb.CompactionRequest):
            pair.compare_events()
        if isinstance(request, pb.WatchCreateRequest):
            pair.watch(request)
        else:
            pair.send(request)
    pair.compare_events()
    print(pair.seen)
    # Nine methods, two outcomes of watches, and nearly all of the ten errors that the requests can get.
    assert len(pair.seen) >= 19, pair.seen
