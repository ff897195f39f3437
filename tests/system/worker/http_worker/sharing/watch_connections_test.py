"""The connections of watches: how many fit, what they cost, and when they end."""

import ctypes
import socket
import struct
import time

import pytest

from nodes import SANITIZED, wait_until
from raw_http import ask, get, put
from watch_crowd import Crowd, metric, pss_bytes, put_key, read_until

SO_ATTACH_FILTER = 26
BPF_RET = 6


@pytest.mark.parametrize("wanted", [0, 1000])
def test_the_limit_of_open_files_bounds_the_connections(nodes, wanted):
    node = nodes.node(http_workers=1, http_connections_max=wanted)
    command = node.command()
    node.command = lambda: ["prlimit", "--nofile=100:400", *command]
    said = node.start().wait_log(r".*accepts only 144 connections.* is 400.* raise it to (\d+)")
    assert ("warning" in said[0], said[1]) == ((True, "1256") if wanted else (False, "30256"))
    with Crowd(node.http, ["key=a"] * 144):
        status, _, body = ask(node, get("/livez"))
        assert status == 503 and b"144 connections" in body


def send_a_body(s):
    """Like a connection from the pool of a client or a proxy."""
    head, body = put("/nowhere", bytes(8000)).split(b"\r\n\r\n")
    s.sendall(head + b"\r\nExpect: 100-continue\r\n\r\n")
    read_until(s, b"100 Continue")
    s.sendall(body)
    read_until(s, b"HTTP/1.1 4")
    return s


@pytest.mark.skipif(SANITIZED, reason="not applicable: the sanitizers keep freed memory")
def test_an_idle_watch_takes_under_4_kib(nodes):
    # With huge pages, the consensus worker's heap would grow by one to three steps of 2 MiB, each of which is 350 bytes a watch.
    node, count, groups = nodes.node().start(GLIBC_TUNABLES="glibc.malloc.hugetlb=0"), 6000, 50
    put_key(node, "first", "1")
    before = pss_bytes(node)
    with Crowd(node.http, [f"key={i % groups}" for i in range(count)], send_a_body) as crowd:
        assert pss_bytes(node) - before < 4096 * count
        # One group at a time: the heap keeps the size that it had with the most events in flight, and these are not idle watches.
        for group in range(groups):
            put_key(node, group, "v" * 4096 + "end")
            for s in crowd.sockets[group::groups]:
                read_until(s, b"vend")
        assert pss_bytes(node) - before < 4096 * count


def test_a_closed_watch_ends_at_once(nodes):
    node = nodes.node().start()
    with Crowd(node.http, ["key=a"] * 20) as crowd:
        began = time.monotonic()
        for s in crowd.sockets:
            s.shutdown(socket.SHUT_WR)
            while s.recv(1000):
                pass
        assert time.monotonic() - began < 10, "each has waited for a sweep"
        wait_until(lambda: metric(node, "watches") == 0, "the end of the watches")


def unplug(s):
    """The kernel drops all packets for this socket, as if its machine were gone."""
    program = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RET, 0, 0, 0))
    s.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))


def test_dead_watchers_go_and_one_that_does_not_read_stays(nodes):
    node = nodes.node(http_body_timeout="200ms").start()
    with Crowd(node.http, ["key=small", "key=large", "key=large"]) as crowd:
        dead, dead_and_full, only_full = crowd.sockets
        unplug(dead)
        put_key(node, "small", "1")
        put_key(node, "large", "v" * 1000000 + "end")
        time.sleep(0.4)
        unplug(dead_and_full)
        wait_until(lambda: metric(node, "watches") <= 1, "the end of the dead watches")
        put_key(node, "large", "afterwards")
        read_until(only_full, b"afterwards")
