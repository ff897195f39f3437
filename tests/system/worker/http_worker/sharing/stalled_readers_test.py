"""Clients that do not take their large answers keep nobody from a small one, and cost bounded memory."""

import contextlib
import json
import socket

import pytest
import requests

from api_client import Api, followers
from credentials import Authority, with_https
from metric_text import scrape
from nodes import PATIENCE, wait_until
from raw_http import get, head, read_answer

VALUE_BYTES = 1536 << 10
READERS = 40
# So long that only a read that waits for the stalled readers fails. They fill the budget many times over.
OPTIONS = {"limits_result_bytes": "8MiB", "limits_request": "10m", "http_body_timeout": "10m"}


def value_of(i):
    return f"{i:08}" * (VALUE_BYTES // 8)


def large_read(i, level):
    """Gets, lists and transactions in turn, of 16 values."""
    key = f"big/{i % 16:02}"
    body = json.dumps({"then": [{"get": {"key": key}}]}).encode()
    txn = head(f"POST /v1/txn?level={level} HTTP/1.1", "Host: h", f"Content-Length: {len(body)}") + body
    return (get(f"/v1/kv/{key}?level={level}"), get(f"/v1/kv?prefix={key}&level={level}"), txn)[i % 3]


def stall(stack, address, request, tls=None):
    """With the segments of a real network, the kernel takes little of the answer."""
    s = stack.enter_context(socket.socket())
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    s.settimeout(PATIENCE)
    host, port = address.split(":")
    s.connect((host, int(port)))
    if tls:
        s = stack.enter_context(tls.wrap_socket(s, server_hostname=host))
    s.sendall(request)
    return s


def fill(api, count):
    for i in range(count):
        api(f"PUT /v1/kv/big/{i:02}", value_of(i), 201)
    api("PUT /v1/kv/small", "x", 201)


def sent_bytes(node):
    return scrape(node).value("holdfast_http_sent_bytes_total")


def check_small_reads(api, level="linearizable"):
    assert api.ask(f"GET /v1/kv/small?level={level}").text == "x"
    assert len(api(f"GET /v1/kv?prefix=small&level={level}")["keys"]) == 1
    assert api(f"POST /v1/txn?level={level}", {"then": [{"get": {"key": "small"}}]})["results"][0]["value"] == "x"
    assert len(api(f"GET /v1/watch?key=small&since=1&wait=1m&level={level}")["events"]) == 1


@pytest.mark.parametrize("case", ["plain", "tls and two workers", "follower"])
def test_small_reads_pass_stalled_readers_of_different_values(nodes, case):
    tls, level = None, "linearizable"
    if case == "follower":
        api, level = followers(nodes, **OPTIONS)[0], "leader"
    else:
        node = nodes.node(http_workers=1 if case == "plain" else 2, **OPTIONS)
        if case != "plain":
            authority = Authority(nodes)
            node, tls = with_https(node, authority), authority.client()
        api = Api(node.start())
    fill(api, 16)
    with contextlib.ExitStack() as stack:
        readers = [stall(stack, api.node.https or api.node.http, large_read(i, level), tls) for i in range(READERS)]
        wait_until(lambda: sent_bytes(api.node) > 8 << 20, "the budget to be used up")
        check_small_reads(api, level)
        assert scrape(api.node).value("holdfast_http_requests_in_flight") > 0
        # The last in line is served when the others have gone.
        for s in readers[:-1]:
            s.close()
        readers[-1].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        status, _, body = read_answer(stack.enter_context(readers[-1].makefile("rb")))
        assert status == 200 and value_of((READERS - 1) % 16).encode() in body


def test_stalled_readers_of_one_value_keep_nobody_from_it(nodes):
    api = Api(nodes.node(**OPTIONS).start())
    fill(api, 1)
    with contextlib.ExitStack() as stack:
        readers = [stall(stack, api.node.http, get("/v1/kv/big/00")) for _ in range(READERS)]
        wait_until(lambda: sent_bytes(api.node) > 8 << 20, "as much as the budget to be answered")
        check_small_reads(api)
        assert requests.get(api.node.url + "/v1/kv/big/00", timeout=PATIENCE).text == value_of(0)
        assert read_answer(stack.enter_context(readers[0].makefile("rb")))[2] == value_of(0).encode()
