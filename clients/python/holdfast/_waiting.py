"""Deadlines, which are times of the monotonic clock, and waits that another task can end."""

import asyncio
import contextlib
import random
import time
from collections.abc import AsyncIterator


def monotonic() -> float:
    """On Linux, time.monotonic() stands still while the machine is suspended, whereas leases and idempotency keys still expire."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


async def pause(deadline: float, seconds: float = 0.1) -> None:
    """The length varies, so that clients that have failed together do not return together."""
    await asyncio.sleep(min(seconds * random.uniform(0.5, 1.5), deadline - monotonic()))


def last_start(deadline: float) -> float:
    """No write should begin after this time. The deadline would cut it off, and so turn a certain failure into an unknown outcome."""
    return deadline - min((deadline - monotonic()) / 10, 1)


class Interrupter:
    """Like asyncio.timeout(), but interrupt() makes all open blocks time out at once."""

    def __init__(self) -> None:
        self._open: set[asyncio.Timeout] = set()

    @contextlib.asynccontextmanager
    async def timeout(self, seconds: float | None) -> AsyncIterator[None]:
        async with asyncio.timeout(seconds) as timeout:
            self._open.add(timeout)
            try:
                yield
            finally:
                self._open.remove(timeout)

    def interrupt(self) -> None:
        for timeout in self._open:
            if not timeout.expired():
                timeout.reschedule(0)
