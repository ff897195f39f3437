"""Thousands of watches on bare sockets, and the memory that a node needs for them."""

import contextlib
import re
import resource
import socket
import struct
import time

import requests

from nodes import PATIENCE, read_text

AT_A_TIME = 100


def read_until(s, text):
    heard, end = b"", time.monotonic() + PATIENCE
    while text not in heard:
        more = s.recv(1 << 16)
        assert more and time.monotonic() < end, f"{text} did not come: {heard[-500:]}"
        heard += more


class Crowd(contextlib.ExitStack):
    """One started watch for each query. `prepare` gets each new socket, and returns the one to use."""

    def __init__(self, address, queries, prepare=lambda s: s):
        super().__init__()
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.sockets = []
        for first in range(0, len(queries), AT_A_TIME):
            for query in queries[first : first + AT_A_TIME]:
                s = self.enter_context(prepare(socket.create_connection(address.split(":"), PATIENCE)))
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # no TIME_WAIT
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                s.sendall(f"GET /v1/watch?{query} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
                self.sockets.append(s)
            for s in self.sockets[first:]:
                read_until(s, b"event: start")

    def read_until(self, text):
        for s in self.sockets:
            read_until(s, text)


def pss_bytes(node):
    """The proportional set size of all its processes. Without files, whose share changes when other programs start."""
    texts = "".join(read_text(f"/proc/{pid}/smaps_rollup") for pid in node.pids())
    return 1024 * sum(map(int, re.findall(r"Pss_(?:Anon|Shmem): +(\d+)", texts)))


def metric(node, name):
    text = requests.get(node.url + "/metrics", timeout=PATIENCE).text
    values = re.findall(rf"^holdfast_{name}(?:{{.*}})? (\S+)$", text, re.MULTILINE)
    assert values, f"there is no metric {name}"
    return sum(map(float, values))


def put_key(node, key, value):
    """Returns the revision."""
    answer = requests.put(f"{node.url}/v1/kv/{key}", data=value, timeout=PATIENCE)
    answer.raise_for_status()
    return answer.json()["revision"]
