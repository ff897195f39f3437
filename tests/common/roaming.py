"""A small HTTP client that keeps its connection, and moves to the next node after a failure.

It needs a tenth of the processor time of `requests`, so a crowd of them can run beside the nodes.
"""

import contextlib
import http.client
import json
import select
import time

from nodes import bearer


class Unanswered(Exception):
    """No answer, or a status of 500 or more. The request may still take effect."""


def now():
    """The clock of the histories, in seconds."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Roaming:
    def __init__(self, addresses, first=0, timeout=1.0):
        self.addresses, self.at, self.timeout = addresses, first - 1, timeout
        self.connection = None
        self.move_on()

    def move_on(self):
        if self.connection is not None:
            self.connection.close()
        self.at = (self.at + 1) % len(self.addresses)
        self.connection = http.client.HTTPConnection(self.addresses[self.at], timeout=self.timeout)

    @contextlib.contextmanager
    def moving_on_failure(self):
        try:
            yield
        except (OSError, http.client.HTTPException) as e:
            self.move_on()
            raise Unanswered(repr(e)) from None

    def send(self, method, path, body=None, headers=None):
        with self.moving_on_failure():
            self.connection.request(method, path, None if body is None else json.dumps(body), bearer() | (headers or {}))

    def has_answer(self, seconds):
        return bool(select.select([self.connection.sock], [], [], seconds)[0])

    def receive(self, *refusals):
        """The answer's JSON. It has a "code" if it is one of these refusals; any other refusal is an AssertionError."""
        with self.moving_on_failure():
            answer = self.connection.getresponse()
            body = answer.read()
            if answer.status >= 500 or answer.status == 408:  # a paused HTTP worker blames its client
                raise http.client.HTTPException(answer.status, body)
        said = json.loads(body)
        assert answer.status < 300 or said["code"] in refusals, (answer.status, said)
        return said

    def ask(self, method, path, body=None, headers=None, refusals=()):
        self.send(method, path, body, headers)
        return self.receive(*refusals)

    def renew(self, lease):
        """False: the lease has ended."""
        return "code" not in self.ask("POST", f"/v1/leases/{lease}/renew", refusals=["no_lease"])
