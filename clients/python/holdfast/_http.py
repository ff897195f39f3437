"""One HTTP request to one node. No other module knows aiohttp."""

import asyncio
import contextlib
import contextvars
import json
import socket
import ssl
import struct
import weakref
from collections.abc import Iterable, Mapping
from typing import Any

import aiohttp
import yarl

from ._credentials import Credential
from ._encoding import Json
from ._waiting import monotonic

NO_LINGER = struct.pack("ii", 1, 0)

_exchange: contextvars.ContextVar["Exchange"] = contextvars.ContextVar("exchange")


def _abort(connections: Iterable[asyncio.Transport]) -> None:
    """An orderly end of TLS would wait for the node, which may hang."""
    for connection in connections:
        # Only a reset cancels a request. After a FIN, a paused node would apply it even when its idempotency key has expired.
        with contextlib.suppress(AttributeError, OSError):  # the socket may be closed
            connection.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)
        with contextlib.suppress(AttributeError):  # Python 3.11 raises it if both sides have closed the connection
            connection.abort()


class Exchange:
    """A request and its response. If the connection fails, `problem` says why."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.sent_at = monotonic()
        # The request may have been sent on each of these. Newer versions of aiohttp repeat it if an idle connection breaks.
        self.connections: list[asyncio.Transport] = []
        self.problem = ""
        self.untrusted = False  # the node's certificate was rejected
        self.status = 0
        self.headers: Mapping[str, str] = {}
        self.body = b""
        self.stream: aiohttp.ClientResponse | None = None

    @property
    def cluster(self) -> str | None:
        return self.headers.get("Holdfast-Cluster")

    def json(self) -> Json:
        document: Json = json.loads(self.body)
        return document

    def error(self) -> tuple[str, str]:
        """The code and the message of a failure. A proxy's response has neither."""
        with contextlib.suppress(ValueError, LookupError, TypeError):
            return self.json()["code"], self.json()["error"]
        return "", self.problem or f"unexpected response with status {self.status}"

    async def read(self) -> bytes:
        """The next part of a stream, or nothing at its end."""
        assert self.stream
        with contextlib.suppress(aiohttp.ClientError, OSError):
            return await self.stream.content.readany()
        return b""

    def abort(self) -> None:
        if self.stream and self.stream.closed:
            return  # its connection is back in the pool, or closed
        _abort(self.connections)
        if self.stream:
            self.stream.close()


class _Recording(aiohttp.BaseConnector):
    async def connect(self, *args: Any, **kwargs: Any) -> aiohttp.connector.Connection:
        connection = await super().connect(*args, **kwargs)
        if connection.transport:
            _exchange.get().connections.append(connection.transport)
        return connection


class _TcpConnector(_Recording, aiohttp.TCPConnector):
    pass


class _UnixConnector(_Recording, aiohttp.UnixConnector):
    pass


class Pool:
    """The connections of a client."""

    def __init__(self) -> None:
        self._sessions: dict[str, aiohttp.ClientSession] = {}
        self._connections: weakref.WeakSet[asyncio.Transport] = weakref.WeakSet()
        self._under_way: set[Exchange] = set()

    def _session(self, endpoint: str) -> aiohttp.ClientSession:
        if endpoint not in self._sessions:
            # With a limit on connections, watches and waiting locks could keep a renewal from being sent.
            connector = _UnixConnector(endpoint[5:], limit=0) if endpoint.startswith("unix:") else _TcpConnector(limit=0)
            self._sessions[endpoint] = aiohttp.ClientSession(
                connector=connector,
                timeout=aiohttp.ClientTimeout(),
                cookie_jar=aiohttp.DummyCookieJar(),
                skip_auto_headers=["Content-Type", "Accept-Encoding"],
            )
        return self._sessions[endpoint]

    async def send(
        self, exchange: Exchange, method: str, target: str, headers: dict[str, str], body: bytes | None, credential: Credential,
        stream: bool,
    ) -> None:
        """Fills in the exchange. With `stream`, the body of a success is left to Exchange.read()."""
        url = yarl.URL(("http://localhost" if exchange.endpoint.startswith("unix:") else exchange.endpoint) + target, encoded=True)
        if credential.token:
            headers = headers | {"Authorization": f"Bearer {credential.token}"}
        options: Json = {"ssl": credential.tls} if url.scheme == "https" else {}
        previous = _exchange.set(exchange)
        self._under_way.add(exchange)
        try:
            session = self._session(exchange.endpoint)
            response = await session.request(method, url, headers=headers, data=body, allow_redirects=False, **options)
            if stream and response.status == 200:
                exchange.stream = response
            else:
                exchange.body = await response.read()
            exchange.status, exchange.headers = response.status, response.headers
        except (aiohttp.ClientError, OSError) as error:
            cause = error.__cause__ if isinstance(error, aiohttp.ClientConnectorError) and error.__cause__ else error
            exchange.problem, exchange.untrusted = str(cause) or repr(cause), isinstance(cause, ssl.SSLCertVerificationError)
        finally:
            _exchange.reset(previous)
            self._under_way.remove(exchange)
            self._connections.update(exchange.connections)
            if not exchange.status:
                exchange.abort()

    async def close(self) -> None:
        for exchange in self._under_way:
            self._connections.update(exchange.connections)
        _abort(self._connections)
        while self._sessions:
            await self._sessions.popitem()[1].close()
        await asyncio.sleep(0)  # the loop closes the aborted sockets in its next round
