"""What the recipes of this folder share: requests to Holdfast's /v1 that outlast the death of a node. Standard library only.

HOLDFAST_NODES has the URLs of the nodes, with blanks between them. HOLDFAST_TOKEN has a token, if access control is on.
For TLS, HOLDFAST_TLS_DIR names a folder with ca.crt, and perhaps client.crt and client.key, as `holdfastctl cert client` writes it.
"""

import contextlib
import http.client
import json
import os
import signal
import ssl
import time
import urllib.error
import urllib.request
import uuid
from collections.abc import Iterator
from typing import Any

ATTEMPT_SECONDS = 3  # after that, the next node is asked


class Refused(Exception):
    """The cluster has said no, and has changed nothing."""

    def __init__(self, status: int, answer: dict[str, Any]) -> None:
        super().__init__(answer["error"])
        self.status, self.code = status, answer["code"]


def tls_context() -> ssl.SSLContext | None:
    if not (folder := os.environ.get("HOLDFAST_TLS_DIR")):
        return None
    context = ssl.create_default_context(cafile=f"{folder}/ca.crt")
    if os.path.exists(f"{folder}/client.crt"):
        context.load_cert_chain(f"{folder}/client.crt", f"{folder}/client.key")
    return context


class Client:
    """For one thread."""

    def __init__(self, patience: float = 10) -> None:
        nodes = os.environ.get("HOLDFAST_NODES", "http://127.0.0.1:8080").split()
        self.nodes = [node if "://" in node else f"http://{node}" for node in nodes]
        self.patience = patience
        self.tls = tls_context()
        self.cluster = ""  # the id of the cluster that has answered last

    def ask(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None, wait: float = 0) -> Any:
        """Returns the JSON of the answer. `wait` is how long the request tells the node to wait.

        Raises Refused, or TimeoutError if no node has answered in `patience` seconds. A write may still take effect then.
        """
        data = None if body is None else json.dumps(body).encode()
        # All attempts have the same key, so a write is applied once.
        headers = {"Idempotency-Key": uuid.uuid4().hex, **(headers or {})}
        if token := os.environ.get("HOLDFAST_TOKEN"):
            headers["Authorization"] = f"Bearer {token}"
        deadline = time.monotonic() + wait + self.patience
        while True:
            try:
                return self.attempt(urllib.request.Request(self.nodes[0] + path, data, headers, method=method), wait)
            except (OSError, http.client.HTTPException) as failure:
                self.nodes.append(self.nodes.pop(0))
                if time.monotonic() > deadline:
                    raise TimeoutError(f"no node answers: {failure}") from failure
                time.sleep(0.1)

    def attempt(self, request: urllib.request.Request, wait: float) -> Any:
        try:
            with urllib.request.urlopen(request, timeout=wait + ATTEMPT_SECONDS, context=self.tls) as answer:
                self.cluster = answer.headers.get("Holdfast-Cluster", "")
                return json.load(answer)
        except urllib.error.HTTPError as error:
            with error:
                if error.code >= 500 or error.code in (408, 429):
                    raise
                raise Refused(error.code, json.load(error)) from None

    @contextlib.contextmanager
    def lease(self, ttl: int) -> Iterator[str]:
        """A lease, which you must renew. It ends with the block, and so do its keys and locks.

        SIGINT and SIGTERM end it at once, and the program too. Only the main thread can call this.
        """
        lease = self.ask("POST", "/v1/leases", {"ttl": f"{ttl}s"})["lease"]

        def end() -> None:
            with contextlib.suppress(Refused, TimeoutError):  # it has ended, or will expire
                Client(self.patience).ask("DELETE", f"/v1/leases/{lease}")

        # An exception from a signal handler gets lost if it is raised in a finalizer. So the handler does all of it.
        def leave(*_: object) -> None:
            end()
            os._exit(0)

        before = {number: signal.signal(number, leave) for number in (signal.SIGINT, signal.SIGTERM)}
        try:
            yield lease
        finally:
            end()
            for number, handler in before.items():
                signal.signal(number, handler)

    def renew(self, lease: str) -> None:
        """Raises Refused with the code no_lease if the lease has ended."""
        self.ask("POST", f"/v1/leases/{lease}/renew")
