"""Leases that renew themselves, and the locks that are held with them."""

import asyncio
import contextlib
import math
from collections.abc import Callable

from ._encoding import Data, duration, path, quote, to_field, to_key
from ._errors import ClosedError, CompactedError, HoldfastError, LockHeldError, LostError, UnavailableError
from ._failover import Cluster, Request
from ._waiting import Interrupter, monotonic, pause
from ._watches import lock_holders

# Parts of the TTL, counted from when the last successful renewal was sent. A holder that is cut off has the rest to stop its work.
RENEW_AT = 1 / 4
LOST_AT = 3 / 4
ATTEMPT_TAKES = 1 / 8
ROUND_SECONDS = 60  # of a wait for a lock. Behind a proxy, nothing else would reveal that its node hangs.


class Keeper:
    """Renews one lease until it is lost or released. A loss is final."""

    def __init__(self, cluster: Cluster, lease: int, cluster_id: str | None, ttl: float, sent_at: float) -> None:
        self.cluster, self.lease, self.cluster_id, self.ttl, self._sent_at = cluster, lease, cluster_id, ttl, sent_at
        self.until_lost = Interrupter()
        self._ended = False
        self._listeners: list[Callable[[], object]] = []
        self._revocation: asyncio.Task[None] | None = None

    @property
    def held(self) -> bool:
        """It asks the clock, because after a pause of the process the renewing task may not have run yet."""
        return not self._ended and monotonic() < self._lost_at

    @property
    def _lost_at(self) -> float:
        return self._sent_at + self.ttl * LOST_AT

    @property
    def _renewal_in(self) -> float:
        return self._sent_at + self.ttl * RENEW_AT - monotonic()

    def on_loss(self, listener: Callable[[], object]) -> None:
        """Any thread may call this. The listener may be called twice."""
        self._listeners.append(listener)
        if self._ended:
            listener()

    def _end(self) -> None:
        self._ended = True
        self.until_lost.interrupt()
        for listener in self._listeners:
            listener()

    async def _renew(self, deadline: float) -> float:
        """Returns the time from which the TTL now counts."""
        seconds = min(self.ttl * ATTEMPT_TAKES, self.cluster.settings.timeout / 3)
        request = Request("POST", f"/v1/leases/{self.lease}/renew", cluster=self.cluster_id, attempt_seconds=seconds)
        return (await self.cluster.call(request, deadline)).sent_at

    async def freshen(self, deadline: float) -> None:
        """The answer to a repeated grant may be about a lease that the first attempt created long ago."""
        while self._renewal_in < 0:
            self._sent_at = await self._renew(deadline)

    async def keep(self) -> None:
        try:
            while self.held:
                await asyncio.sleep(self._renewal_in)
                try:
                    sent_at = await self._renew(self._lost_at)
                    if self.held:  # else the holder may already have seen the loss
                        self._sent_at = sent_at
                except (LostError, CompactedError, ClosedError):
                    return
                except HoldfastError:
                    # A node may ban an address that sends a bad token too often.
                    await pause(self._lost_at, self.ttl * ATTEMPT_TAKES)
        finally:
            self._end()

    async def guard(self, name: Data, token: int) -> None:
        """An operator can release a lock without ending its lease, so the renewals would never notice."""
        backoff = 1.0
        while not self.cluster.closed:
            try:
                async for leader, cluster_id in lock_holders(self.cluster, name, math.inf):
                    if leader is None or (leader.token, cluster_id) != (token, self.cluster_id):
                        return self._end()
                    backoff = 1.0
            except UnavailableError:
                await pause(math.inf)
            except HoldfastError:
                # A new token may come late. But a node may ban an address that sends a bad one too often.
                await pause(math.inf, min(backoff, self.ttl * ATTEMPT_TAKES))
                backoff *= 2

    def release(self) -> asyncio.Task[None]:
        if self._revocation is None:
            self._end()
            self._revocation = self.cluster.spawn(self._revoke())
        return self._revocation

    async def _revoke(self) -> None:
        """If this fails, the lease expires by itself."""
        request = Request("DELETE", f"/v1/leases/{self.lease}", cluster=self.cluster_id, farewell=True)
        with contextlib.suppress(HoldfastError):
            await self.cluster.call(request, min(self.cluster.deadline(), monotonic() + self.ttl))


class Leases:
    """All leases of one client."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._keepers: set[Keeper] = set()

    async def grant(self, ttl: float) -> Keeper:
        deadline = self._cluster.deadline()
        while True:
            sent_at = monotonic()
            answer = await self._cluster.call(Request("POST", "/v1/leases", body={"ttl": duration(ttl)}, write=True), deadline)
            keeper = Keeper(self._cluster, int(answer.json()["lease"]), answer.cluster, ttl, sent_at)
            with contextlib.suppress(LostError):
                await keeper.freshen(deadline)
                if self._cluster.closed:
                    raise ClosedError()
                self._keepers.add(keeper)
                keeper.on_loss(self._cluster.spawn(keeper.keep()).cancel)
                return keeper

    async def release(self, keeper: Keeper) -> None:
        """The revocation goes on if the caller is cancelled."""
        self._keepers.discard(keeper)
        await asyncio.shield(keeper.release())

    def release_all(self) -> None:
        while self._keepers:
            self._keepers.pop().release()

    async def acquire(self, name: Data, value: Data, ttl: float, wait: float) -> tuple[Keeper, int]:
        """Returns the lock's own lease, and the fencing token."""
        if not wait >= 0:
            raise ValueError(f"the wait must be a number of seconds, not {wait}")
        route, fields, give_up = path("locks", name), to_field("value", value), monotonic() + wait
        while True:
            keeper = await self._grant_by(ttl, min(give_up, monotonic() + self._cluster.settings.outage))
            try:
                token = await self._queue(keeper, Request("POST", route, body=fields | {"lease": str(keeper.lease)}), give_up)
            except BaseException:
                await self.release(keeper)
                raise
            if token is not None:
                keeper.on_loss(self._cluster.spawn(keeper.guard(name, token)).cancel)
                return keeper, token
            await self.release(keeper)
            if monotonic() >= give_up and not self._cluster.closed:
                raise UnavailableError("the lease could not be renewed while waiting for the lock", "unavailable")

    async def _queue(self, keeper: Keeper, request: Request, give_up: float) -> int | None:
        """Returns None if the lease is lost. Asking again with the same lease is safe, because it returns the same token."""
        request.cluster = keeper.cluster_id
        with contextlib.suppress(TimeoutError, LostError, CompactedError):
            async with keeper.until_lost.timeout(None):
                while keeper.held:
                    request.wait_until = max(min(give_up, monotonic() + ROUND_SECONDS), monotonic())
                    try:
                        answer = await self._cluster.call(request, request.wait_until + self._cluster.settings.timeout)
                        return int(answer.json()["token"]) if keeper.held else None
                    except (LockHeldError, UnavailableError):
                        if monotonic() >= give_up:
                            raise
                        await pause(give_up)
        return None

    async def _grant_by(self, ttl: float, give_up: float) -> Keeper:
        """A leader that an outage has deposed campaigns again at once, so even the first lease must outlast one."""
        while True:
            try:
                return await self.grant(ttl)
            except UnavailableError as error:
                if error.code == "tls" or monotonic() >= give_up:
                    raise
                await pause(give_up)


class BaseLease:
    def __init__(self, keeper: Keeper) -> None:
        self._keeper = keeper
        self.id = keeper.lease

    @property
    def held(self) -> bool:
        """False for good once the lease may be lost, or is released."""
        return self._keeper.held


class BaseLock:
    def __init__(self, keeper: Keeper, name: Data, token: int) -> None:
        self._keeper = keeper
        self.name = to_key(name)
        self.token = token
        self.lease = keeper.lease
        self.fence = f"{quote(name)}={token}"

    @property
    def held(self) -> bool:
        """False for good once the lock may be lost, or is released."""
        return self._keeper.held


Fence = BaseLock | str


def require_held(lock: BaseLock) -> None:
    if not lock.held:
        raise LostError(f"the lock {lock.name!r} may have been lost before the end of the block", "lost")


def _require_entered(held: object, name: str) -> None:
    if isinstance(held, (contextlib.AbstractContextManager, contextlib.AbstractAsyncContextManager)):
        raise ValueError(f"{name} is not held yet; get it from a with statement")


def lease_id(lease: BaseLease | int | None) -> str | None:
    _require_entered(lease, "lease")
    return None if lease is None else str(lease.id if isinstance(lease, BaseLease) else lease)


def bind(request: Request, fence: Fence | None, *leases: BaseLease | int | None) -> Request:
    """Adds the fence to a write. Tokens and lease ids mean something only in the cluster that issued them."""
    _require_entered(fence, "fence")
    if fence is not None:
        request.headers["Holdfast-Fence"] = fence if isinstance(fence, str) else fence.fence
    for held in *leases, fence:
        if isinstance(held, (BaseLease, BaseLock)):
            request.cluster = held._keeper.cluster_id
    return request
