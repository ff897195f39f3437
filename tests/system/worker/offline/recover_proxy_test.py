"""Behind a proxy, only a connection that is closed before its first byte is no sign of life."""

import contextlib
import socket
import threading
import time

import pytest

from credentials import new_secret, with_secrets
from ctl import Ctl, ready
from nodes import port_of
from offline import offline

TLS_ALERT = bytes([21, 3, 3, 0, 2, 2, 40])
UNAVAILABLE = 69


@contextlib.contextmanager
def proxy_at(address, answer, reads=True, seconds=0):
    """It sends the answer and hangs up. With None it stays silent, as a stopped process does."""
    def serve():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=hang_up, args=server.accept()[:1], daemon=True).start()

    def hang_up(connection):
        with connection, contextlib.suppress(OSError):
            while reads and connection.recv(65536) and answer is None:
                pass
            time.sleep(seconds)
            connection.sendall(answer or b"")

    with socket.create_server(("127.0.0.1", int(port_of(address)))) as server:
        threading.Thread(target=serve, daemon=True).start()
        yield
        server.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_recovery_behind_proxies(nodes, has_tls):
    secret = new_secret()
    ctl, a, b, c = ready(nodes, 3, prepare=lambda node: with_secrets(node, secret) if has_tls else node)
    ctl("put k v")
    for node in c, b, a:
        node.stop()
    for answer in None, TLS_ALERT, TLS_ALERT[:1]:
        with proxy_at(b.peer, answer):
            code, said = offline(a, "--recover-alone", "--yes")
        assert code == UNAVAILABLE and f"member n2 at {b.peer} is still running" in said
    # A proxy tries a lost machine for longer than a node would take to answer.
    with proxy_at(b.peer, b"", seconds=0 if has_tls else 7), proxy_at(c.peer, b"", reads=False):
        code, said = offline(a, "--recover-alone", "--yes")
    assert code == 0, said
    assert Ctl(nodes, a.start())("get k").out.strip() == "v"
