"""Paged lists, and the watches that continue them across nodes, compactions and restores."""

import json
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass

from ._encoding import Data, Json, duration, from_field, path, to_bytes, to_field
from ._errors import AccessError, CompactedError, UnavailableError
from ._failover import Cluster, Request, Tally
from ._http import Exchange
from ._records import Leader, parse_leader
from ._waiting import Interrupter, monotonic, pause

PROGRESS_SECONDS_MOST = 60
PARTIAL = "the permissions cover only a part of this prefix; ask for a longer prefix, or an admin for a grant"


@dataclass
class Records:
    """A page of a list, the events of one revision, or with `reset` the whole state."""

    revision: int
    records: list[Json]
    cluster: str | None
    reset: bool = False


async def pages(cluster: Cluster, prefix: Data, revision: int | None = None, timeout: float | None = None) -> AsyncIterator[Records]:
    request = Request("GET", "/v1/kv", {"prefix": to_bytes(prefix), "revision": revision})
    while True:
        answer = await cluster.call(request, cluster.deadline(timeout))
        page = answer.json()
        if page.get("partial"):
            raise AccessError(PARTIAL, "forbidden")
        yield Records(page["revision"], page["keys"], answer.cluster)
        if not (after := from_field(page, "next")):
            return
        request.query |= {"after": after, "revision": page["revision"]}
        request.cluster = answer.cluster


async def read_lock(cluster: Cluster, name: Data, timeout: float | None = None) -> Records:
    answer = await cluster.call(Request("GET", path("locks", name)), cluster.deadline(timeout))
    return Records(answer.json()["revision"], [answer.json()], answer.cluster)


class Feed:
    """Yields the state, and then every revision that changes it. Revisions without records only report progress."""

    def __init__(self, cluster: Cluster, query: Json, read: Callable[[], Awaitable[Records]], since: int | None, outage: float) -> None:
        self._cluster, self._query, self._read, self._since, self._outage = cluster, query, read, since, outage
        self._cluster_id: str | None = None
        self._foreign = Tally()
        self.connected = False

    async def __aiter__(self) -> AsyncIterator[Records]:
        give_up, was_served = self._cluster.deadline(), False
        while True:
            try:
                if self._since is None:
                    state = await self._read()
                    self._since, self._cluster_id, self.connected, state.reset = state.revision, state.cluster, True, True
                    yield state
                async for revision in self._stream():
                    yield revision
            except CompactedError:
                if self._since is None and monotonic() >= give_up:
                    raise  # compactions overtake every list
                self._since, self._foreign = None, Tally()
            except UnavailableError:
                if not self.connected and (monotonic() >= give_up or not was_served):
                    raise
            if self.connected:
                self.connected, was_served, give_up = False, True, monotonic() + self._outage
            await pause(self._cluster.deadline())

    async def _stream(self) -> AsyncIterator[Records]:
        """Follows one connection. Half a revision is dropped, because the next connection sends all of it again."""
        progress = min(self._cluster.settings.timeout / 3, PROGRESS_SECONDS_MOST)
        query = self._query | {"since": self._since, "progress": duration(progress)}
        request = Request("GET", "/v1/watch", query, headers={"Accept": "application/x-ndjson"}, cluster=self._cluster_id, stream=True)
        request.foreign = self._foreign
        stream = await self._cluster.call(request, self._cluster.deadline())
        self._cluster_id, self._foreign, self.connected = stream.cluster, Tally(), True
        changes: list[Json] = []
        try:
            async for event in self._events(stream):
                if event["type"] == "compacted":
                    raise CompactedError(event.get("error", ""), "compacted")
                if event["type"] == "start" and event["revision"] > event["present"]:
                    raise CompactedError("the revision is from another cluster", "other_cluster")
                if event["type"] in ("put", "delete", "held", "free"):
                    changes.append(event)
                if event.get("last") or (event["type"] == "progress" and not changes):
                    self._since = max(event["revision"], self._since or 0)
                    yield Records(event["revision"], changes, stream.cluster)
                    changes = []
        finally:
            stream.abort()
        self._cluster.leave(stream.endpoint)

    async def _events(self, stream: Exchange) -> AsyncIterator[Json]:
        """Ends when the node closes the stream or falls silent, or the client is closed."""
        unfinished = bytearray()
        # A holder's renewals notice sooner than its watch that the node hangs.
        moved = self._cluster.until_moved if "lock" in self._query else Interrupter()
        while not self._cluster.closed:
            try:
                async with self._cluster.until_closed.timeout(self._cluster.settings.timeout), moved.timeout(None):
                    data = await stream.read()
            except TimeoutError:
                return
            if not data:
                return
            unfinished += data
            if b"\n" in data:
                *lines, unfinished = unfinished.split(b"\n")
                for line in filter(None, lines):
                    yield json.loads(line)


def key_feed(cluster: Cluster, prefix: Data, exact: bool, since: int | None, outage: float) -> Feed:
    async def read_prefix() -> Records:
        read = [page async for page in pages(cluster, prefix)]
        return Records(read[0].revision, [record for page in read for record in page.records], read[0].cluster)

    async def read_key() -> Records:
        # Unlike a plain read, a transaction names the exact revision at which a key is missing.
        answer = await cluster.call(Request("POST", "/v1/txn", body={"then": [{"get": to_field("key", prefix)}]}), cluster.deadline())
        return Records(answer.json()["revision"], [result for result in answer.json()["results"] if result["found"]], answer.cluster)

    return Feed(cluster, {"key" if exact else "prefix": to_bytes(prefix)}, read_key if exact else read_prefix, since, outage)


async def lock_holders(cluster: Cluster, name: Data, outage: float) -> AsyncIterator[tuple[Leader | None, str | None]]:
    """Yields each with the id of its cluster, because a new cluster may issue the same token again."""
    async for revision in Feed(cluster, {"lock": to_bytes(name)}, lambda: read_lock(cluster, name), None, outage):
        if revision.records:
            yield parse_leader(revision.records[-1]), revision.cluster  # a handover is two events
