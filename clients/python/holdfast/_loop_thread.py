"""An event loop in a thread of its own, for callers that block."""

import asyncio
import concurrent.futures
import contextlib
import os
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, TypeVar

from ._errors import ClosedError

T = TypeVar("T")


class LoopThread:
    """It starts with the first call, so a server may create its client before it forks."""

    def __init__(self) -> None:
        self._guard = threading.RLock()  # a signal handler may use the client while its thread holds this
        self._thread: threading.Thread | None = None
        self._closed = False

    def _start(self) -> None:
        def serve() -> None:
            with runner:
                self._loop.run_forever()

        runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop, self._pid = runner.get_loop(), os.getpid()
        self._thread = threading.Thread(target=serve, name="holdfast", daemon=True)
        self._thread.start()

    def _submit(self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        with self._guard:
            if self._thread is None and not self._closed:
                self._start()
            if not self._closed and self._pid == os.getpid():
                with contextlib.suppress(RuntimeError):  # a signal handler has just closed the loop
                    return asyncio.run_coroutine_threadsafe(work, self._loop)
        work.close()
        raise ClosedError() if self._closed else ClosedError("the client was in use before fork(); create one in each process")

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        future = self._submit(work)
        try:
            return future.result()
        finally:
            future.cancel()  # after KeyboardInterrupt

    def iterate(self, items: AsyncIterator[T]) -> Iterator[T]:
        """If the caller drops the iterator, the loop closes `items`."""

        async def take() -> list[T]:
            async for item in items:
                return [item]
            return []

        while taken := self.run(take()):
            yield taken[0]

    def close(self, end_calls: Callable[[], Coroutine[Any, Any, None]]) -> None:
        async def finish() -> None:
            await end_calls()
            # Each call reports for itself whether its write may have been applied.
            if calls := asyncio.all_tasks() - {asyncio.current_task()}:
                await asyncio.wait(calls, timeout=1)

        with self._guard:
            was_closed, self._closed = self._closed, True
        if was_closed or self._thread is None or self._pid != os.getpid():
            return
        try:
            asyncio.run_coroutine_threadsafe(finish(), self._loop).result()
        finally:
            self._loop.call_soon_threadsafe(self._loop.stop)
            self._thread.join()
