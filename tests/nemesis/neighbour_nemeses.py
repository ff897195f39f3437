"""Nemeses that are a noisy neighbour: a client with an address of its own, and with access control a principal of its own.

The workloads must go on beside it. Its own requests may fail, but a list that it gets whole must be right.

It floods the nodes with puts, leaves large lists unread, opens thousands of silent streams without a token, or deletes many keys at
once.
"""

import asyncio
import contextlib
import http.client
import itertools
import json
import resource
import socket
import time
import uuid

import hpack
import requests
from hyperframe.frame import HeadersFrame, SettingsFrame

from disk_nemeses import burst, insist
from nemeses import nemesis
from nodes import wait_until
from transfers import ANSWER_SECONDS, PAUSE, TIMEOUT
from watch_crowd import metric
from world import run

ADDRESS = "10.77.0.253"
PREFIX = "~neighbour/"
WRITERS, WRITTEN_BYTES = 200, 2000
LISTED_KEYS, LISTED_BYTES, SLOW_READERS = 64, 100_000, 24  # a list has several pages, and does not fit into a socket
STREAMS = 2000  # of each connection
DELETED_KEYS, BATCH_KEYS = 30_000, 1000  # more than a small delete may have


def new_principal(world):
    """Returns its headers, or None. Only the answer that makes a principal has its token, so each attempt has another name."""
    body = {"grants": [{"allow": ["read", "write"], "on": "keys", "prefix": PREFIX}]}
    for node in world.all:
        with contextlib.suppress(requests.RequestException):
            url = f"{node.url}/v1/access/neighbour-{uuid.uuid4().hex}"
            answer = requests.put(url, json=body, headers=world.as_admin(), timeout=TIMEOUT)
            if answer.status_code == 201:
                return {"Authorization": f"Bearer {answer.json()['token']}"}
    return None


@contextlib.contextmanager
def neighbour(world):
    """Yields its headers. Its keys are deleted afterwards."""
    run("ip", "address", "replace", f"{ADDRESS}/24", "dev", "switch")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for node in world.all:
        node.may_forget = True  # its writes may fill the archives
    yield wait_until(lambda: new_principal(world), "the neighbour's principal", ANSWER_SECONDS) if world.access else {}
    insist(world.all, "DELETE", f"/v1/kv?prefix={PREFIX}")


def dial(address):
    return contextlib.closing(http.client.HTTPConnection(address, timeout=TIMEOUT, source_address=(ADDRESS, 0)))


def ask(address, headers, method, path, body=None):
    """Returns the body of a success, or None."""
    with contextlib.suppress(OSError, http.client.HTTPException), dial(address) as connection:
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        return answer.read() if answer.status < 300 else None
    return None


def persist(world, headers, method, path, body=None):
    nodes = itertools.cycle(world.all)
    wait_until(lambda: ask(next(nodes).http, headers, method, path, body), f"the neighbour's {method} {path}", ANSWER_SECONDS)


async def put_for_ever(node, request, successes):
    while True:
        with contextlib.suppress(OSError, EOFError):
            reader, writer = await asyncio.open_connection(*node.http.split(":"), local_addr=(ADDRESS, 0))
            with contextlib.closing(writer):
                while True:
                    writer.write(request)
                    head = await reader.readuntil(b"\r\n\r\n")
                    await reader.readexactly(int(head.lower().partition(b"content-length:")[2].split()[0]))
                    successes.append(head.startswith(b"HTTP/1.1 20"))
        await asyncio.sleep(PAUSE)


@nemesis("client", goes_on=True)
def neighbour_floods_puts(world, dice, seconds):
    successes = []

    async def flood(headers):
        lines = "".join(f"{name}: {value}\r\n" for name, value in {"Host": "x", "Content-Length": WRITTEN_BYTES, **headers}.items())
        puts = [f"PUT /v1/kv/{PREFIX}{i} HTTP/1.1\r\n{lines}\r\n".encode() + dice.randbytes(WRITTEN_BYTES) for i in range(WRITERS)]
        writers = [asyncio.create_task(put_for_ever(dice.choice(world.all), put, successes)) for put in puts]
        end = time.monotonic() + ANSWER_SECONDS
        await asyncio.sleep(seconds)
        while sum(successes) < WRITERS and time.monotonic() < end:  # on a slow machine
            await asyncio.sleep(PAUSE)
        for writer in writers:
            assert writer.cancel(), writer.exception()

    with neighbour(world) as own:
        asyncio.run(flood(own))
    return None if sum(successes) >= WRITERS else f"only {sum(successes)} puts succeeded"


def is_whole(answer, revisions):
    """A list of Consul's API may break off. If it does not, it has each key once, and its index is that of the newest."""
    try:
        body = answer.read()
    except (OSError, http.client.HTTPException):
        return False
    if answer.status != 200:
        return False
    entries, index = json.loads(body), int(answer.getheader("X-Consul-Index"))
    assert [entry["Key"] for entry in entries] == [f"{PREFIX}{i:03}" for i in range(LISTED_KEYS)], "a list has other keys"
    assert index >= max(entry["ModifyIndex"] for entry in entries), f"a list has a key that is newer than its index {index}"
    assert revisions.setdefault(index, body) == body, f"two lists of the index {index} differ"
    return True


@nemesis("client", goes_on=True)
def neighbour_reads_slowly(world, dice, seconds):
    """One write wakes half of its lists. It takes no byte of any while the nemesis acts."""
    readers, revisions, whole = [], {}, 0
    with neighbour(world) as own, contextlib.ExitStack() as stack:
        burst(lambda i: persist(world, own, "PUT", f"/v1/kv/{PREFIX}{i:03}", bytes(LISTED_BYTES)), range(LISTED_KEYS))
        index = insist(world.all, "GET", f"/v1/kv?prefix={PREFIX}&limit=1")["revision"]
        for i in range(SLOW_READERS):
            with contextlib.suppress(OSError):
                connection = stack.enter_context(dial(dice.choice(world.all).consul))
                connection.request("GET", f"/v1/kv/{PREFIX}?recurse&index={index * (i % 2)}", headers=own)
                readers.append(connection)
        persist(world, own, "PUT", f"/v1/kv/{PREFIX}000", b"new")
        time.sleep(seconds)
        for connection in readers:
            with contextlib.suppress(OSError, http.client.HTTPException):
                whole += is_whole(connection.getresponse(), revisions)
    return None if whole else "no list came whole"


def open_streams(address, fields):
    """Returns a connection of HTTP/2 with streams that never send or read a byte more."""
    # The time that python3-h2 takes grows with the square of the streams.
    head = hpack.Encoder().encode([(name, value, True) for name, value in {":scheme": "http", ":authority": address, **fields}.items()])
    flags = ["END_HEADERS", "END_STREAM"] if fields[":method"] == "GET" else ["END_HEADERS"]
    parts = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", SettingsFrame().serialize(), SettingsFrame(flags=["ACK"]).serialize()]
    parts += [HeadersFrame(2 * i + 1, head, flags=flags).serialize() for i in range(STREAMS)]
    connection = socket.create_connection(address.split(":"), TIMEOUT, (ADDRESS, 0))
    with contextlib.suppress(OSError):
        connection.sendall(b"".join(parts))
    return connection


def count_streams(node):
    with contextlib.suppress(requests.RequestException, AssertionError):
        return metric(node, "http2_streams")
    return 0


@nemesis("client", goes_on=True)
def neighbour_opens_streams(world, _dice, seconds):
    """Without a token: watches and renewals of gRPC that stay silent, and blocking queries."""
    methods = ("/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive")
    calls = [{":method": "POST", ":path": method, "content-type": "application/grpc"} for method in methods]
    query = {":method": "GET", ":path": f"/v1/kv/{PREFIX}?recurse&index={2**60}&wait=10m"}
    with neighbour(world), contextlib.ExitStack() as stack:
        for node in world.all:
            for address, fields in [(node.http, call) for call in calls] + [(node.consul, query)]:
                with contextlib.suppress(OSError):
                    stack.enter_context(open_streams(address, fields))
        time.sleep(seconds)
        most = max(map(count_streams, world.all))
    return None if most >= STREAMS // 2 else f"no node had more than {most} streams"


@nemesis("client", goes_on=True)
def neighbour_deletes_much(world, _dice, seconds):
    end = time.monotonic() + seconds
    with neighbour(world) as own:

        def put_batch(first):
            batch = [{"put": {"key": f"{PREFIX}{i}", "value": "x"}} for i in range(first, first + BATCH_KEYS)]
            persist(world, own | {"Content-Type": "application/json"}, "POST", "/v1/batch", json.dumps(batch))

        while time.monotonic() < end:
            burst(put_batch, range(0, DELETED_KEYS, BATCH_KEYS))
            persist(world, own, "DELETE", f"/v1/kv?prefix={PREFIX}")
