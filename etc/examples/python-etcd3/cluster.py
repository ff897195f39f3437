"""What the recipes of this folder share: calls of python3-etcd3 that outlast the death of a node.

HOLDFAST_NODES has the URLs of the nodes, with blanks between them. HOLDFAST_TOKEN has a token, if access control is on.
For TLS, HOLDFAST_TLS_DIR names a folder with ca.crt, and perhaps client.crt and client.key, as `holdfastctl cert client` writes it.
"""

import contextlib
import os
import signal
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

import etcd3
import grpc

ATTEMPT_SECONDS = 3  # after that, the next node is asked
TRANSIENT = {"UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "RESOURCE_EXHAUSTED", "INTERNAL", "UNKNOWN"}


class Lost(Exception):
    """A lease has ended, a fence has failed, or the changes that a watch needs are no longer kept."""


def tls_files() -> dict[str, str]:
    if not (folder := os.environ.get("HOLDFAST_TLS_DIR")):
        raise ValueError("for https://, HOLDFAST_TLS_DIR must name a folder with ca.crt")
    files = {"ca_cert": f"{folder}/ca.crt"}
    if os.path.exists(f"{folder}/client.crt"):
        files |= {"cert_cert": f"{folder}/client.crt", "cert_key": f"{folder}/client.key"}
    return files


class Cluster:
    """For one thread. python3-etcd3 knows one node only, so this gives it another after a failure."""

    def __init__(self, patience: float = 10) -> None:
        nodes = os.environ.get("HOLDFAST_NODES", "http://127.0.0.1:8080").split()
        self.nodes = [urllib.parse.urlsplit(node if "://" in node else f"http://{node}") for node in nodes]
        if any(node.scheme not in ("http", "https") for node in self.nodes):
            raise ValueError("HOLDFAST_NODES takes http:// and https:// URLs")
        self.patience = patience
        self.etcd = self.connect()

    def connect(self) -> Any:
        host, _, port = self.nodes[0].netloc.rpartition(":")
        tls = tls_files() if self.nodes[0].scheme == "https" else {}
        etcd = etcd3.client(host, port, timeout=ATTEMPT_SECONDS, grpc_options=[("grpc.max_receive_message_length", 256 << 20)], **tls)
        # Without hasleader, a watch on a node that is cut off stays silent.
        etcd.metadata = [("hasleader", "true")]
        if token := os.environ.get("HOLDFAST_TOKEN"):
            etcd.metadata.append(("token", token))
        return etcd

    def move_on(self) -> None:
        self.etcd.close()
        self.nodes.append(self.nodes.pop(0))
        time.sleep(0.1)
        self.etcd = self.connect()

    def call(self, function: Callable[[Any], Any]) -> Any:
        """Returns function(client). It may be called several times, so a write must do no harm if it is applied twice.

        Raises Lost, grpc.RpcError, or TimeoutError if no node has answered in `patience` seconds.
        """
        deadline = time.monotonic() + self.patience
        while True:
            try:
                return function(self.etcd)
            except (etcd3.Etcd3Exception, grpc.RpcError) as error:
                code = error.code().name if isinstance(error, grpc.RpcError) else "UNAVAILABLE"
                if code == "NOT_FOUND":
                    raise Lost("the lease has ended") from None
                if code not in TRANSIENT:
                    raise
                self.move_on()
                if time.monotonic() > deadline:
                    raise TimeoutError(f"no node answers: {code}") from error

    def watch(self, key: bytes, end: bytes, since: Any, seconds: float) -> Iterator[Any]:
        """Yields the responses after the header `since`, for some seconds or until the node fails. Raises Lost.

        The library's own watches have no deadline, and dial a dead node without a pause. So this uses its stub.
        """
        create = etcd3.etcdrpc.WatchCreateRequest(key=key, range_end=end, start_revision=since.revision + 1, progress_notify=True)
        requests = iter([etcd3.etcdrpc.WatchRequest(create_request=create)])
        stream = etcd3.etcdrpc.WatchStub(self.etcd.channel).Watch(requests, seconds, metadata=self.etcd.metadata)
        heard = False
        try:
            for response in stream:
                heard = True
                if response.canceled or response.header.cluster_id != since.cluster_id:
                    raise Lost("the watch cannot go on: " + (response.cancel_reason or "its revision is no longer kept"))
                if not response.created:
                    yield response
        except grpc.RpcError as error:
            if error.code().name not in TRANSIENT:
                raise
            if heard and error.code().name == "DEADLINE_EXCEEDED":
                return
        finally:
            stream.cancel()
        self.move_on()

    @contextlib.contextmanager
    def lease(self, ttl: int) -> Iterator[int]:
        """A lease, which you must renew. It ends with the block, and so do its keys.

        SIGINT and SIGTERM end it at once, and the program too. Only the main thread can call this.
        """
        lease = self.call(lambda etcd: etcd.lease(ttl).id)

        def end() -> None:
            # A client of its own, because a signal may have interrupted this one.
            other = Cluster(self.patience)
            with contextlib.suppress(Lost, TimeoutError):  # it has ended, or will expire
                other.call(lambda etcd: etcd.revoke_lease(lease))
            other.etcd.close()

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

    def renew(self, lease: int) -> None:
        if self.call(lambda etcd: list(etcd.refresh_lease(lease)))[0].TTL <= 0:
            raise Lost("the lease has ended")
