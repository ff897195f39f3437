"""A copy of the keys under a prefix, which a watch keeps up to date."""

import asyncio
import contextlib
import math
import os
import threading
from collections.abc import AsyncIterator, ItemsView, Iterator, Mapping, ValuesView

from ._encoding import Data, to_key
from ._errors import ClosedError, UnavailableError
from ._failover import Cluster
from ._records import Entry, parse_change
from ._waiting import monotonic
from ._watches import Records, key_feed


class Replica:
    """Only the event loop changes it, but any thread may read it."""

    def __init__(self, cluster: Cluster, prefix: Data) -> None:
        self.cluster = cluster
        self.feed = key_feed(cluster, prefix, False, None, math.inf)
        self.revision = 0
        self._entries: dict[str, Entry] = {}
        self._edition = 0  # it rises when the entries change
        self._error: Exception | None = None
        self._guard = threading.Lock()
        self._news = asyncio.Event()
        self._pid = os.getpid()

    @property
    def forked(self) -> bool:
        """In a forked process, nothing keeps the copy up to date."""
        return self._pid != os.getpid()

    async def open(self) -> None:
        revisions = aiter(self.feed)
        self._apply(await anext(revisions))
        self._task = self.cluster.spawn(self._follow(revisions))

    async def close(self) -> None:
        self._fail(ClosedError("the mirror is closed"))
        self._task.cancel()
        await asyncio.wait([self._task])

    async def _follow(self, revisions: AsyncIterator[Records]) -> None:
        try:
            async for revision in revisions:
                self._apply(revision)
        except Exception as error:  # whatever ends the watch, readers must not take the copy for current
            self._fail(error)

    def _apply(self, revision: Records) -> None:
        changes = [*map(parse_change, revision.records)]
        with self._guard:
            if revision.reset:
                self._entries.clear()
            for change in changes:
                if change.entry:
                    self._entries[change.key] = change.entry
                else:
                    self._entries.pop(change.key, None)
            self.revision = revision.revision
        if changes or revision.reset:
            self._edition += 1
        self._announce()

    def _fail(self, error: Exception) -> None:
        self._error, self.feed.connected = error, False
        self._announce()

    def _announce(self) -> None:
        self._news.set()
        self._news.clear()

    def _check(self) -> None:
        if self.forked:
            raise ClosedError("the mirror was opened before fork(); open one in each process")
        if self._error:
            raise self._error.with_traceback(None)

    @contextlib.contextmanager
    def entries(self) -> Iterator[dict[str, Entry]]:
        self._check()
        with self._guard:
            yield self._entries

    def copy(self) -> dict[str, Entry]:
        with self.entries() as entries:
            return entries.copy()

    async def wait(self, revision: int, timeout: float | None) -> None:
        try:
            async with asyncio.timeout(self.cluster.deadline(timeout) - monotonic()):
                while self.revision < revision and not self._error:
                    await self._news.wait()
        except TimeoutError:
            raise UnavailableError(f"the mirror is still at revision {self.revision}, not {revision}", "unavailable") from None
        self._check()

    async def copies(self) -> AsyncIterator[dict[str, Entry]]:
        while True:
            seen = self._edition
            yield self.copy()
            while seen == self._edition and not self._error:
                await self._news.wait()


class BaseMirror(Mapping[str, Entry]):
    """The keys under a prefix, read from memory. It changes by whole revisions, and keeps its content while no node can be reached."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    @property
    def revision(self) -> int:
        """It has all changes up to this revision."""
        return self._replica.revision

    @property
    def connected(self) -> bool:
        """False while it looks for a node, and so may be out of date."""
        return self._replica.feed.connected and not self._replica.forked

    def __getitem__(self, key: Data) -> Entry:
        with self._replica.entries() as entries:
            return entries[to_key(key)]

    def __len__(self) -> int:
        with self._replica.entries() as entries:
            return len(entries)

    def __iter__(self) -> Iterator[str]:
        return iter(self._replica.copy())

    def items(self) -> ItemsView[str, Entry]:
        """All are of one revision."""
        return self._replica.copy().items()

    def values(self) -> ValuesView[Entry]:
        """All are of one revision."""
        return self._replica.copy().values()
