"""The requests for one key, and the read-modify-write that is made of them."""

import asyncio
import contextlib

from ._encoding import Data, path, to_bytes, without_none
from ._errors import HoldfastError
from ._failover import Cluster, Request
from ._leases import Fence, bind
from ._records import Entry, parse_value
from ._transactions import Put, put_options
from ._waiting import last_start, monotonic, pause


def condition(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-Match": f'"{revision:d}"'} if revision else {"If-None-Match": "*"}


def put_request(put: Put, if_revision: int | None, fence: Fence | None) -> Request:
    headers = condition(if_revision) | without_none({"Content-Type": put.content_type})
    return bind(Request("PUT", path("kv", put.key), put_options(put), to_bytes(put.value), headers, write=True), fence, put.lease)


async def read(cluster: Cluster, key: Data, revision: int | None, deadline: float) -> tuple[Entry | None, str | None]:
    """Also returns the id of the cluster that has the key."""
    try:
        answer = await cluster.call(Request("GET", path("kv", key), {"revision": revision}), deadline)
    except HoldfastError as error:
        if error.code == "not_found":
            return None, None
        raise
    return parse_value(key, answer.body, answer.headers), answer.cluster


class Update:
    """The steps of update(). The client calls the user's function between them, because only it knows the right thread."""

    def __init__(self, cluster: Cluster, key: Data, ttl: float | None, fence: Fence | None, timeout: float | None) -> None:
        self._cluster, self._key, self._ttl, self._fence = cluster, key, ttl, fence
        self._deadline = cluster.deadline(timeout)
        self._last_round = last_start(self._deadline)
        self._backoff = 0.005
        self._turn: asyncio.Lock | None = None

    async def read(self) -> bytes | None:
        self._old, self._cluster_id = await read(self._cluster, self._key, None, self._deadline)
        return self._old.value if self._old else None

    async def write(self, value: bytes) -> bool:
        """Returns False if the key has changed since read(), and there is time for another round."""
        put = Put(self._key, value, ttl=self._ttl)
        if old := self._old:
            lease = old.lease if self._ttl is None else None
            put = Put(self._key, value, ttl=self._ttl, lease=lease, flags=old.flags, content_type=old.content_type)
        request = put_request(put, old.revision if old else 0, self._fence)
        request.cluster = request.cluster or self._cluster_id
        try:
            await self._cluster.call(request, self._deadline)
        except HoldfastError as error:
            # If the lease has ended, then so has the key.
            if error.code not in ("condition", "no_lease") or error.applied != "no" or not await self._await_round():
                raise
            return False
        return True

    async def _await_round(self) -> bool:
        """A client's updates of one key take turns after their first conflict. Otherwise n of them would need about n * n rounds."""
        if self._turn:
            await pause(self._last_round, self._backoff)
            self._backoff = min(self._backoff * 2, 0.1)
        elif not self._cluster.closed:
            turn = self._cluster.turns.setdefault(to_bytes(self._key), asyncio.Lock())
            with contextlib.suppress(TimeoutError):
                async with self._cluster.until_closed.timeout(self._last_round - monotonic()):
                    await turn.acquire()
                    self._turn = turn
        return monotonic() < self._last_round

    async def finish(self) -> None:
        if self._turn:
            self._turn.release()
