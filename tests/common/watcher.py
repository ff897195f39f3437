"""Clients of GET /v1/watch.

    with Stream(node.http, prefix="a/", since=5) as s:      # one connection
        s.next()                                            # {"type": "start", "id": "5", ...}; None at its clean end
    with Watcher([a.http, b.http], prefix="a/") as w:       # goes on with the next address, and misses nothing
        w.changes(3)

An event is its JSON object, with `type` and `id` in both forms, "sse" and "lines". A comment has the type ":".
"""

import contextlib
import http.client
import itertools
import json
import time
import urllib.parse

from nodes import PATIENCE, bearer

ACCEPT = {"sse": "text/event-stream", "lines": "application/x-ndjson"}
BROKEN = (OSError, http.client.HTTPException)


class Refused(Exception):
    def __init__(self, status, body):
        super().__init__(status, body)
        self.status, self.body = status, body


class Compacted(Exception):
    """The watcher must read its keys again. The arguments are `oldest` and the reason."""


class Client(contextlib.AbstractContextManager):
    def __exit__(self, *_):
        self.close()

    def changes(self, count):
        """The next puts and deletes."""
        found, end = [], time.monotonic() + PATIENCE
        while len(found) < count:
            event = self.next()
            assert event is not None and time.monotonic() < end, f"only {len(found)} of {count} changes came"
            if event["type"] in ("put", "delete"):
                found.append(event)
        return found


class Stream(Client):
    """Raises Refused, or one of BROKEN, also after `silence` seconds without a byte."""

    def __init__(self, address, form="sse", last_id=None, silence=PATIENCE, token=None, **query):
        self.form = form
        self.blocks, self.rest = iter(()), b""
        self.connection = http.client.HTTPConnection(address, timeout=silence)
        headers = {"Accept": ACCEPT[form]} | bearer(token) | ({} if last_id is None else {"Last-Event-ID": last_id})
        try:
            self.connection.request("GET", "/v1/watch?" + urllib.parse.urlencode(query, doseq=True), headers=headers)
            self.response = self.connection.getresponse()
            if self.response.status != 200:
                raise Refused(self.response.status, json.load(self.response))
        except Exception:
            self.connection.close()
            raise

    def close(self):
        self.response.close()
        self.connection.close()

    def next(self):
        # Not readline(), which takes a broken stream for a complete one.
        while (block := next(self.blocks, None)) is None:
            if not (more := self.response.read1(1 << 16)):
                if self.rest:
                    raise http.client.IncompleteRead(self.rest)
                return None
            *whole, self.rest = (self.rest + more).split(b"\n\n" if self.form == "sse" else b"\n")
            self.blocks = iter(whole)
        if self.form == "lines":
            return json.loads(block)
        fields = dict(line.split(": ", 1) for line in block.decode().split("\n") if line != ":")
        return {"type": fields.pop("event", ":"), **json.loads(fields.pop("data", "{}")), **fields}


class Watcher(Client):
    """Has its position when it is made. Takes the options of Stream. next() raises Compacted."""

    def __init__(self, addresses, **options):
        self.addresses = itertools.cycle(addresses)
        self.options = options
        self.address = self.stream = self.last_id = None
        self.connections = 0
        self.start = self.next()

    def close(self):
        if self.stream is not None:
            self.stream.close()
        self.stream = None

    def try_next(self):
        try:
            if self.stream is None:
                self.address = next(self.addresses)
                self.stream = Stream(self.address, last_id=self.last_id, **self.options)
                self.connections += 1
            return self.stream.next()
        except BROKEN:
            return None
        except Refused as refused:
            if refused.status == 410:
                raise Compacted(refused.body["oldest"], refused.body["error"]) from None
            if refused.status < 500:
                raise
            return None

    def next(self, seconds=PATIENCE):
        """The next event of any type. After a TimeoutError the watcher can go on."""
        end = time.monotonic() + seconds
        while (event := self.try_next()) is None:
            self.close()
            if time.monotonic() > end:
                raise TimeoutError("no node serves the watch")
            time.sleep(0.02)
        if event["type"] == "compacted":
            raise Compacted(event["oldest"], event["error"])
        self.last_id = event["id"]
        return event
