"""Idle connections stay for hours, but not near a limit on connections."""

import contextlib
import http.client
import os
import pathlib
import select
import socket

import pytest

from nodes import PATIENCE, wait_until
from offline import wrong_clock

HTTP2_START = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])


def status_on(connection):
    with contextlib.suppress(OSError, http.client.HTTPException):
        connection.request("GET", "/version")
        answer = connection.getresponse()
        answer.read()
        return answer.status


def is_closed(connection):
    while select.select([connection], [], [], 0)[0]:
        if not connection.recv(65536):
            return True
    return False


@pytest.mark.parametrize("limit", ["http_connections_max", "limits_address_connections"])
def test_leaked_connections_give_way_after_a_minute(nodes, limit):
    offset = pathlib.Path(nodes.directory, "offset")

    def move_clock(seconds):
        offset.with_suffix(".new").write_text(f"+{seconds}")
        os.replace(offset.with_suffix(".new"), offset)

    def connect():
        return stack.enter_context(contextlib.closing(http.client.HTTPConnection(node.http, timeout=PATIENCE)))

    move_clock(0)
    node = nodes.node(http_workers=1, supervisor_silence="10m", **{limit: 4})
    node.start(**wrong_clock(file=offset) | {"FAKETIME_DONT_FAKE_MONOTONIC": "0"})
    with contextlib.ExitStack() as stack:
        quiet, witness = connect(), connect()
        assert status_on(quiet) == status_on(witness) == 200
        move_clock(100)
        # The deadline of a head that never ends shows that the connections were swept.
        witness.sock.sendall(b"GET")
        wait_until(lambda: move_clock(int(offset.read_text()) + 1) or is_closed(witness.sock), "a sweep")
        witness.close()
        assert status_on(quiet) == 200

        leaked = [stack.enter_context(socket.create_connection(node.http.rsplit(":", 1)))]
        leaked[0].sendall(HTTP2_START)
        for _ in range(2):
            wait_until(lambda: status_on(connection := connect()) == 200 and not leaked.append(connection.sock), "a connection")
        assert status_on(connect()) in (429, 503)
        move_clock(int(offset.read_text()) + 70)
        wait_until(lambda: status_on(connect()) == 200, "room for a new connection")
