"""Sends a request to one node after the other, until one decides it or the time is up."""

import asyncio
import json
import math
import secrets
import weakref
from collections.abc import Coroutine
from dataclasses import dataclass, field
from typing import Any

from ._credentials import Credentials
from ._encoding import Json, duration, quote, without_none
from ._errors import Applied, ClosedError, HoldfastError, UnavailableError, refusal
from ._http import Exchange, Pool
from ._settings import Settings, check_timeout
from ._waiting import Interrupter, last_start, monotonic, pause

WRITE_SECONDS_MOST = 300  # the cluster remembers an Idempotency-Key for ten minutes
NEW_TOKEN_SECONDS = 2


@dataclass
class Tally:
    """How often other clusters have answered since the request's own last did."""

    answers: int = 0


@dataclass
class Request:
    method: str
    path: str
    query: Json = field(default_factory=dict)  # without the parameters that are None
    body: bytes | Json | None = None
    headers: dict[str, str] = field(default_factory=dict)
    write: bool = False  # it must not take effect twice
    cluster: str | None = None  # no other cluster may serve it
    foreign: Tally | None = None  # for calls that count together, because hung nodes may use up the time of each
    stream: bool = False
    wait_until: float | None = None  # for a lock
    attempt_seconds: float = math.inf
    farewell: bool = False  # it is still sent while the client closes


class Cluster:
    """The nodes as one client sees them. It owns the client's connections and tasks."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.credentials = Credentials(settings)
        self.pool = Pool()
        self.endpoint = settings.endpoints[0]  # it gets the next request
        self.closed = False
        self.until_closed = Interrupter()
        self.until_moved = Interrupter()
        self.turns: weakref.WeakValueDictionary[bytes, asyncio.Lock] = weakref.WeakValueDictionary()  # of updates, by key
        self._tasks: set[asyncio.Task[None]] = set()

    def deadline(self, timeout: float | None = None) -> float:
        return monotonic() + (self.settings.timeout if timeout is None else check_timeout(timeout))

    async def call(self, request: Request, deadline: float) -> Exchange:
        """Returns a success, or raises a HoldfastError."""
        return await _Call(self, request, deadline).run()

    def leave(self, endpoint: str) -> None:
        """Of several calls that fail at one node, only the first moves the client on."""
        if endpoint == self.endpoint:
            endpoints = [*dict.fromkeys(self.settings.endpoints)]
            self.endpoint = endpoints[(endpoints.index(endpoint) + 1) % len(endpoints)]
            self.until_moved.interrupt()

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work, name="holdfast")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.remove)
        return task

    def refuse_calls(self) -> None:
        if not self.closed:
            self.closed = True
            self.until_closed.interrupt()

    async def close(self) -> None:
        """After refuse_calls(), every task ends by itself."""
        try:
            if self._tasks:
                await asyncio.wait(self._tasks)
        finally:
            await self.pool.close()


class _Call:
    """All attempts of one request."""

    def __init__(self, cluster: Cluster, request: Request, deadline: float) -> None:
        self.cluster, self.request = cluster, request
        self.deadline = min(deadline, monotonic() + WRITE_SECONDS_MOST) if request.write else deadline
        # A node that hangs must leave time for two others.
        seconds = cluster.settings.timeout if request.wait_until is not None else self.deadline - monotonic()
        self.attempt_seconds = min(seconds / 3, request.attempt_seconds)
        self.last_retry = last_start(self.deadline) if request.write else self.deadline
        self.credential = cluster.credentials.current()
        self.key = secrets.token_hex(16) if request.write else None
        self.applied: Applied = "no"
        self.problems: dict[str, str] = {}  # the last one of each endpoint
        self.failures = self.untrusted = 0
        self.foreign = request.foreign or Tally()

    async def run(self) -> Exchange:
        while self._may_go_on():
            exchange = await self._attempt()
            from_node = "Holdfast-Revision" in exchange.headers
            if from_node and exchange.status < 300:
                return exchange
            self._note_doubt(exchange)
            code, message = exchange.error()
            if self._is_final(exchange, from_node, code):
                if exchange.status != 401 or not await self._await_new_token():
                    raise self._refusal(exchange, code, message)
            else:
                await self._move_on(exchange, code, message)
        raise self._unavailable("unavailable", "no node served the request in time")

    def _may_go_on(self) -> bool:
        if self.cluster.closed and not self.request.farewell:
            raise ClosedError(applied=self.applied)
        is_unsafe = self.applied == "unknown" and self.key is None
        return monotonic() < (self.last_retry if self.failures else self.deadline) and not is_unsafe

    async def _attempt(self) -> Exchange:
        request, exchange = self.request, Exchange(self.cluster.endpoint)
        seconds = max(min(self.attempt_seconds, self.deadline - monotonic()), 0.001)
        # The node gives up first, so that it can say why, and whether the write was applied.
        query = without_none(request.query) | {"timeout": duration(seconds * 3 / 4)}
        target = "&".join(f"{name}={quote(value if isinstance(value, bytes) else str(value))}" for name, value in query.items())
        headers = request.headers | without_none({"Idempotency-Key": self.key, "Holdfast-Cluster": request.cluster})
        body, wait = request.body, 0.0
        if isinstance(body, dict):
            if request.wait_until is not None:
                wait = max(request.wait_until - monotonic(), 0)
                body = body | {"wait": duration(wait)}
            body = json.dumps(body).encode()
        # A waiting request is rightly silent. Only other requests, such as its lease's renewals, can tell that the node hangs.
        moved = self.cluster.until_moved if wait else Interrupter()
        try:
            async with self.cluster.until_closed.timeout(seconds + wait), moved.timeout(None):
                await self.cluster.pool.send(
                    exchange, request.method, f"{request.path}?{target}", headers, body, self.credential, request.stream
                )
        except TimeoutError:
            exchange.problem = "no response"
        return exchange

    def _note_doubt(self, exchange: Exchange) -> None:
        if not self.request.write:
            return
        refused = exchange.headers.get("Holdfast-Applied", "no" if 400 <= exchange.status < 500 else "unknown") == "no"
        if len(exchange.connections) > (1 if refused else 0):
            self.applied = "unknown"
        # These answers are given after the key was looked up, so they also speak for the earlier attempts.
        if refused and ("Holdfast-Replayed" in exchange.headers or exchange.error()[0] == "condition"):
            self.applied = "no"

    def _is_final(self, exchange: Exchange, from_node: bool, code: str) -> bool:
        if code == "other_cluster":
            # One node that has lost its disk must not end the leases of a healthy cluster.
            self.foreign.answers += 1
            return self.foreign.answers >= len(self.cluster.settings.endpoints)
        if from_node:
            self.foreign.answers = 0
        return from_node and exchange.status < 500 and exchange.status not in (408, 429)

    async def _await_new_token(self) -> bool:
        """A token is revoked a moment before its file has the new one. But a new token may be another principal's, with other keys."""
        refused, deadline = self.credential.token, min(self.deadline, monotonic() + NEW_TOKEN_SECONDS)
        while self.cluster.credentials.may_rotate and self.applied == "no" and monotonic() < deadline and not self.cluster.closed:
            self.credential = self.cluster.credentials.current()
            if self.credential.token != refused:
                return True
            await pause(deadline)
        return False

    async def _move_on(self, exchange: Exchange, code: str, message: str) -> None:
        count = len(self.cluster.settings.endpoints)
        if exchange.stream:
            exchange.abort()
        if code == "full" and self.request.method == "DELETE" and self.applied == "no":
            self.key = None  # a full disk may have room for a delete, but not for remembering its key
        self.problems[exchange.endpoint] = message
        self.untrusted = self.untrusted + 1 if exchange.untrusted else 0
        if self.untrusted == count:
            raise self._unavailable("tls", "no node has a certificate that this client trusts; check tls_ca and the endpoints")
        self.cluster.leave(exchange.endpoint)
        self.failures += 1
        if self.failures % count == 0:
            await pause(self.deadline)

    def _refusal(self, exchange: Exchange, code: str, message: str) -> HoldfastError:
        """A token's file may be renewed late, so watches and campaigns treat its expiry as an outage."""
        if code == "unauthenticated" and self.cluster.credentials.may_rotate and exchange.json().get("expired"):
            return self._unavailable("token_expired", f"the token in {self.cluster.settings.token_file} has expired")
        return refusal(exchange.status, code, message, self.applied)

    def _unavailable(self, code: str, summary: str) -> HoldfastError:
        problems = [f"{endpoint}: {problem}" for endpoint, problem in self.problems.items()]
        return UnavailableError("; ".join([summary, *problems]), code, self.applied)
