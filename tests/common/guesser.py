"""A stranger who guesses tokens at a fixed rate. Each guess has its own connection, so a delayed answer holds up no other."""

import collections
import resource
import secrets
import selectors
import socket
import time

from nodes import PATIENCE


def send_guess(node, like, source):
    host, port = node.http.split(":")
    s = socket.create_connection((host, int(port)), PATIENCE, (source, 0))
    token = like[:3] + secrets.token_hex(16) + like[35:]
    s.sendall(f"PUT /v1/kv/guessed HTTP/1.1\r\nHost: {node.http}\r\nAuthorization: Bearer {token}\r\nContent-Length: 0\r\n\r\n".encode())
    return s


def take_status(s):
    with s:
        try:
            return int(s.recv(4096)[9:12] or 0)
        except ConnectionError:
            return 0


def guess(node, like, rate, seconds, addresses=1):
    """Counts the statuses of the answers; 0 stands for a closed connection. `like` is a real token."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    answers, sent, began = collections.Counter(), 0, time.monotonic()
    with selectors.DefaultSelector() as waiting:
        while (passed := time.monotonic() - began) < seconds or answers.total() < rate * seconds:
            assert passed < seconds + PATIENCE, f"{sent} guesses got only {answers}"
            while sent < rate * min(passed, seconds):
                waiting.register(send_guess(node, like, f"127.0.1.{1 + sent % addresses}"), selectors.EVENT_READ)
                sent += 1
            for key, _ in waiting.select(0.001):
                waiting.unregister(key.fileobj)
                answers[take_status(key.fileobj)] += 1
    return answers
