"""The client for asyncio. The blocking client runs it in a thread."""

import asyncio
import contextlib
import math
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Self

from . import _keys
from ._encoding import Data, path, to_bytes
from ._failover import Cluster, Request
from ._leases import BaseLease, BaseLock, Fence, Keeper, Leases, bind, require_held
from ._mirrors import BaseMirror, Replica
from ._records import Batch, Change, Entry, Leader, parse_change, parse_entry, parse_leader
from ._settings import File, gather
from ._transactions import Compare, Get, Put, Step, TxnResult, encode_txn, parse_txn
from ._watches import key_feed, lock_holders, pages, read_lock


class AsyncLease(BaseLease):
    """A lease that renews itself. The event `lost` is set when it may be lost, or is released."""

    def __init__(self, keeper: Keeper) -> None:
        super().__init__(keeper)
        self.lost = asyncio.Event()
        keeper.on_loss(self.lost.set)


class AsyncLock(BaseLock):
    """A lock with its fencing `token`. The event `lost` is set when it may be lost, or is released."""

    def __init__(self, keeper: Keeper, name: Data, token: int) -> None:
        super().__init__(keeper, name, token)
        self.lost = asyncio.Event()
        keeper.on_loss(self.lost.set)


class AsyncMirror(BaseMirror):
    async def wait(self, revision: int, *, timeout: float | None = None) -> None:
        """Waits until the mirror has this revision, such as that of your own write."""
        await self._replica.wait(revision, timeout)

    def changes(self) -> AsyncIterator[dict[str, Entry]]:
        """Yields a copy now, and another one after each change. A slow reader skips to the newest."""
        return self._replica.copies()


class AsyncClient:
    """A client for one event loop.

    Missing settings come from holdfastctl's variables, such as HOLDFAST_ENDPOINTS, and then from its client.conf. `config` names another
    such file, or its folder, which replaces both. A call fails after `timeout` seconds, by default 10. Watches and waits for a lock fail
    when no node has served them for `outage` seconds. A write that is cancelled may still take effect.
    """

    def __init__(
        self, endpoints: str | Sequence[str] | None = None, *, config: File | None = None, token: str | None = None,
        token_file: File | None = None, tls_ca: File | None = None, tls_certificate: File | None = None, tls_key: File | None = None,
        timeout: float | None = None, outage: float = 300,
    ) -> None:
        files = {"token_file": token_file, "tls_ca": tls_ca, "tls_certificate": tls_certificate, "tls_key": tls_key}
        self._cluster = Cluster(gather(endpoints, config, token, timeout, outage, **files))
        self._leases = Leases(self._cluster)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends all calls with ClosedError, releases all leases and locks, and closes all connections."""
        self._cluster.refuse_calls()
        self._leases.release_all()
        await self._cluster.close()

    async def get(self, key: Data, *, revision: int | None = None, timeout: float | None = None) -> Entry | None:
        """Reads a key, now or at an earlier revision. Returns None if it does not exist."""
        entry, _ = await _keys.read(self._cluster, key, revision, self._cluster.deadline(timeout))
        return entry

    async def put(
        self, key: Data, value: Data, *, ttl: float | None = None, lease: BaseLease | int | None = None, flags: int = 0,
        content_type: str | None = None, if_revision: int | None = None, fence: Fence | None = None, timeout: float | None = None,
    ) -> int:
        """Writes a key, and returns the new revision.

        With `if_revision`, it raises ConflictError unless the key was last changed at that revision; 0 means that the key must not exist.
        With a lock as its `fence`, it raises LostError unless that lock is still held.
        """
        request = _keys.put_request(Put(key, value, ttl=ttl, lease=lease, flags=flags, content_type=content_type), if_revision, fence)
        answer = await self._cluster.call(request, self._cluster.deadline(timeout))
        return int(answer.json()["revision"])

    async def delete(self, key: Data, *, if_revision: int | None = None, fence: Fence | None = None, timeout: float | None = None) -> bool:
        """Deletes a key, and returns whether it existed."""
        request = Request("DELETE", path("kv", key), headers=_keys.condition(if_revision), write=True)
        answer = await self._cluster.call(bind(request, fence), self._cluster.deadline(timeout))
        return bool(answer.json()["deleted"])

    async def delete_prefix(self, prefix: Data, *, fence: Fence | None = None, timeout: float | None = None) -> int:
        """Deletes all keys under a prefix atomically, and returns their number."""
        if not to_bytes(prefix):
            raise ValueError("an empty prefix would delete every key")
        request = Request("DELETE", "/v1/kv", {"prefix": to_bytes(prefix)}, write=True)
        answer = await self._cluster.call(bind(request, fence), self._cluster.deadline(timeout))
        return int(answer.json()["deleted"])

    async def list(self, prefix: Data = "", *, revision: int | None = None, timeout: float | None = None) -> AsyncIterator[Entry]:
        """Yields the keys under a prefix in order, all at one revision. The timeout is for each page."""
        async for page in pages(self._cluster, prefix, revision, timeout):
            for record in page.records:
                yield parse_entry(record)

    async def history(self, key: Data, *, timeout: float | None = None) -> AsyncIterator[Change]:
        """Yields the retained changes of a key, newest first. The timeout is for each page."""
        request = Request("GET", path("history", key))
        while True:
            answer = await self._cluster.call(request, self._cluster.deadline(timeout))
            page = answer.json()
            for version in page["versions"]:
                yield parse_change(version | {"key": key})
            if page["next"] is None:
                return
            request.query, request.cluster = {"before": page["next"]}, answer.cluster

    async def txn(
        self, compares: Sequence[Compare], then: Sequence[Step], otherwise: Sequence[Step] = (), *, fence: Fence | None = None,
        timeout: float | None = None,
    ) -> TxnResult:
        """Atomically runs the steps of `then` if all compares hold, and else those of `otherwise`."""
        then, otherwise = tuple(then), tuple(otherwise)
        writes = [step for step in then + otherwise if not isinstance(step, Get)]
        request = Request("POST", "/v1/txn", body=encode_txn(compares, then, otherwise), write=bool(writes))
        bind(request, fence, *(step.lease for step in writes if isinstance(step, Put)))
        return parse_txn((await self._cluster.call(request, self._cluster.deadline(timeout))).json())

    async def update(
        self, key: Data, change: Callable[[bytes | None], Data], *, ttl: float | None = None, fence: Fence | None = None,
        timeout: float | None = None,
    ) -> bytes:
        """Replaces a value, or None for a missing key, by change(value), and returns the result.

        If somebody else changes the key meanwhile, `change` is called again. The key keeps its lease, flags and content type, but not a
        TTL of its own.
        """
        update = _keys.Update(self._cluster, key, ttl, fence, timeout)
        try:
            while True:
                value = to_bytes(change(await update.read()))
                if await update.write(value):
                    return value
        finally:
            await update.finish()

    async def watch(self, prefix: Data = "", *, exact: bool = False, since: int | None = None) -> AsyncIterator[Batch]:
        """Yields the present keys under a prefix, and then the changes of each revision, once and in order.

        With `exact`, it watches only that key. With `since`, it begins with the changes after that revision. If the changes that it needs
        are no longer retained, or `since` is in the future, it starts over with the present keys, in a batch whose `reset` is true.
        """
        async for revision in key_feed(self._cluster, prefix, exact, since, self._cluster.settings.outage):
            if revision.records or revision.reset:
                yield Batch(revision=revision.revision, changes=[*map(parse_change, revision.records)], reset=revision.reset)

    @contextlib.asynccontextmanager
    async def mirror(self, prefix: Data = "") -> AsyncIterator[AsyncMirror]:
        """Keeps a copy of the keys under a prefix up to date, until the block ends."""
        replica = Replica(self._cluster, prefix)
        await replica.open()
        try:
            yield AsyncMirror(replica)
        finally:
            await replica.close()

    @contextlib.asynccontextmanager
    async def lease(self, ttl: float = 15) -> AsyncIterator[AsyncLease]:
        """Keeps a lease alive until the block ends, and then revokes it, which deletes its keys."""
        keeper = await self._leases.grant(ttl)
        try:
            yield AsyncLease(keeper)
        finally:
            await self._leases.release(keeper)

    @contextlib.asynccontextmanager
    async def lock(self, name: Data, *, value: Data = "", ttl: float = 15, wait: float = 60) -> AsyncIterator[AsyncLock]:
        """Holds a lock until the block ends. Raises LockHeldError after `wait` seconds, and LostError at the end if the lock was lost."""
        async with self.election(name, value, ttl=ttl, wait=wait) as lock:
            yield lock
            require_held(lock)

    @contextlib.asynccontextmanager
    async def election(self, name: Data, value: Data, *, ttl: float = 15, wait: float = math.inf) -> AsyncIterator[AsyncLock]:
        """Waits to become the leader, and resigns when the block ends. This is a lock whose loss is no error."""
        keeper, token = await self._leases.acquire(name, value, ttl, wait)
        try:
            yield AsyncLock(keeper, name, token)
        finally:
            await self._leases.release(keeper)

    async def leader(self, name: Data, *, timeout: float | None = None) -> Leader | None:
        """Returns the leader of an election or the holder of a lock, if there is one."""
        return parse_leader((await read_lock(self._cluster, name, timeout)).records[0])

    async def observe(self, name: Data) -> AsyncIterator[Leader | None]:
        """Yields the result of leader() now, and whenever it changes."""
        last: object = object()
        async for leader, _ in lock_holders(self._cluster, name, self._cluster.settings.outage):
            if leader != last:
                yield (last := leader)
