"""The blocking client. It has no logic of its own, but runs that of AsyncClient in a thread."""

import contextlib
import functools
import math
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ._async_client import AsyncClient
from ._encoding import Data, to_bytes
from ._errors import ClosedError
from ._keys import Update
from ._leases import BaseLease, BaseLock, Fence, Keeper, require_held
from ._loop_thread import LoopThread
from ._mirrors import BaseMirror, Replica
from ._records import Entry, parse_entry
from ._settings import File
from ._watches import pages

P = ParamSpec("P")
T = TypeVar("T")


class Lease(BaseLease):
    """A lease that renews itself. The event `lost` is set when it may be lost, or is released."""

    def __init__(self, keeper: Keeper) -> None:
        super().__init__(keeper)
        self.lost = threading.Event()
        keeper.on_loss(self.lost.set)


class Lock(BaseLock):
    """A lock with its fencing `token`. The event `lost` is set when it may be lost, or is released."""

    def __init__(self, keeper: Keeper, name: Data, token: int) -> None:
        super().__init__(keeper, name, token)
        self.lost = threading.Event()
        keeper.on_loss(self.lost.set)


class Mirror(BaseMirror):
    def __init__(self, replica: Replica, thread: LoopThread) -> None:
        super().__init__(replica)
        self._thread = thread

    def wait(self, revision: int, *, timeout: float | None = None) -> None:
        """Waits until the mirror has this revision, such as that of your own write."""
        self._thread.run(self._replica.wait(revision, timeout))

    def changes(self) -> Iterator[dict[str, Entry]]:
        """Yields a copy now, and another one after each change. A slow reader skips to the newest."""
        return self._thread.iterate(self._replica.copies())


def _blocking(method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate["Client", P], T]:
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._thread.run(method(self._client, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call


def _iterating(method: Callable[Concatenate[AsyncClient, P], AsyncIterator[T]]) -> Callable[Concatenate["Client", P], Iterator[T]]:
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        return self._thread.iterate(method(self._client, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call


class Client:
    """A client that any number of threads can share.

    Missing settings come from holdfastctl's variables, such as HOLDFAST_ENDPOINTS, and then from its client.conf. `config` names another
    such file, or its folder, which replaces both. A call fails after `timeout` seconds, by default 10. Watches and waits for a lock fail
    when no node has served them for `outage` seconds.
    """

    def __init__(
        self, endpoints: str | Sequence[str] | None = None, *, config: File | None = None, token: str | None = None,
        token_file: File | None = None, tls_ca: File | None = None, tls_certificate: File | None = None, tls_key: File | None = None,
        timeout: float | None = None, outage: float = 300,
    ) -> None:
        self._client = AsyncClient(
            endpoints, config=config, token=token, token_file=token_file, tls_ca=tls_ca, tls_certificate=tls_certificate, tls_key=tls_key,
            timeout=timeout, outage=outage,
        )
        self._thread = LoopThread()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends all calls with ClosedError, releases all leases and locks, and closes all connections."""
        self._thread.close(self._client.close)

    get = _blocking(AsyncClient.get)
    put = _blocking(AsyncClient.put)
    delete = _blocking(AsyncClient.delete)
    delete_prefix = _blocking(AsyncClient.delete_prefix)
    txn = _blocking(AsyncClient.txn)
    leader = _blocking(AsyncClient.leader)
    history = _iterating(AsyncClient.history)
    watch = _iterating(AsyncClient.watch)
    observe = _iterating(AsyncClient.observe)

    def list(self, prefix: Data = "", *, revision: int | None = None, timeout: float | None = None) -> Iterator[Entry]:
        """Yields the keys under a prefix in order, all at one revision. The timeout is for each page."""
        for page in self._thread.iterate(pages(self._client._cluster, prefix, revision, timeout)):
            yield from map(parse_entry, page.records)

    def update(
        self, key: Data, change: Callable[[bytes | None], Data], *, ttl: float | None = None, fence: Fence | None = None,
        timeout: float | None = None,
    ) -> bytes:
        """Replaces a value, or None for a missing key, by change(value), and returns the result.

        If somebody else changes the key meanwhile, `change` is called again. The key keeps its lease, flags and content type, but not a
        TTL of its own.
        """
        update = Update(self._client._cluster, key, ttl, fence, timeout)
        try:
            while True:
                value = to_bytes(change(self._thread.run(update.read())))
                if self._thread.run(update.write(value)):
                    return value
        finally:
            self._clean_up(update.finish())

    @contextlib.contextmanager
    def mirror(self, prefix: Data = "") -> Iterator[Mirror]:
        """Keeps a copy of the keys under a prefix up to date, until the block ends."""
        replica = Replica(self._client._cluster, prefix)
        self._thread.run(replica.open())
        try:
            yield Mirror(replica, self._thread)
        finally:
            self._clean_up(replica.close())

    @contextlib.contextmanager
    def lease(self, ttl: float = 15) -> Iterator[Lease]:
        """Keeps a lease alive until the block ends, and then revokes it, which deletes its keys."""
        keeper = self._thread.run(self._client._leases.grant(ttl))
        try:
            yield Lease(keeper)
        finally:
            self._clean_up(self._client._leases.release(keeper))

    @contextlib.contextmanager
    def lock(self, name: Data, *, value: Data = "", ttl: float = 15, wait: float = 60) -> Iterator[Lock]:
        """Holds a lock until the block ends. Raises LockHeldError after `wait` seconds, and LostError at the end if the lock was lost."""
        with self.election(name, value, ttl=ttl, wait=wait) as lock:
            yield lock
            require_held(lock)

    @contextlib.contextmanager
    def election(self, name: Data, value: Data, *, ttl: float = 15, wait: float = math.inf) -> Iterator[Lock]:
        """Waits to become the leader, and resigns when the block ends. This is a lock whose loss is no error."""
        keeper, token = self._thread.run(self._client._leases.acquire(name, value, ttl, wait))
        try:
            yield Lock(keeper, name, token)
        finally:
            self._clean_up(self._client._leases.release(keeper))

    def _clean_up(self, work: Coroutine[Any, Any, None]) -> None:
        with contextlib.suppress(ClosedError):  # close() has done it
            self._thread.run(work)
