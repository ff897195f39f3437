"""A client that floods a node with writes slows itself. While two nodes are frozen nothing is committed, so the flood piles up."""

import contextlib
import json
import socket

import pytest

from api_client import Api
from metric_text import scrape
from nodes import PATIENCE, wait_until
from raw_http import head, read_answer
from under_load import leader_of

FLOOD = 300
VALUE = b"v" * 8192


def send_put(stack, node, key, source, token=None):
    """Returns the stream on which the answer comes."""
    host, port = node.http.rsplit(":", 1)
    s = stack.enter_context(socket.create_connection((host, int(port)), PATIENCE, (source, 0)))
    authorization = [f"Authorization: Bearer {token}"] if token else []
    s.sendall(head(f"PUT /v1/kv/{key} HTTP/1.1", "Host: h", *authorization, f"Content-Length: {len(VALUE)}") + VALUE)
    return stack.enter_context(s.makefile("rb"))


def revision_of(stream):
    status, _, body = read_answer(stream)
    assert status == 201, body
    return json.loads(body)["revision"]


def wait_for_requests(node, count):
    wait_until(lambda: scrape(node).value("holdfast_requests_in_flight") >= count, f"{count} requests in flight")


@pytest.mark.parametrize("at, told_by", [("leader", "address"), ("follower", "address"), ("follower", "principal")])
def test_a_write_overtakes_the_flood_of_another_client(nodes, at, told_by):
    cluster = nodes.cluster(3, limits_request="2m")
    leader = leader_of(cluster)
    node = leader if at == "leader" else next(n for n in cluster if n is not leader)
    others = [n for n in cluster if n is not node]
    token, source = (Api(node).principal("modest"), "127.0.0.1") if told_by == "principal" else (None, "127.0.0.2")
    with contextlib.ExitStack() as stack:
        first = revision_of(send_put(stack, node, "first", source, token))
        for other in others:
            other.freeze()
        flood = [send_put(stack, node, f"flood/{i}", "127.0.0.1") for i in range(FLOOD)]
        wait_for_requests(node, FLOOD)
        modest = send_put(stack, node, "modest", source, token)
        wait_for_requests(node, FLOOD + 1)
        for other in others:
            other.thaw()
        assert revision_of(modest) - first < FLOOD // 2
        assert len({revision_of(stream) for stream in flood}) == FLOOD
    assert scrape(node).value("holdfast_write_turn_seconds_count") >= FLOOD // 2
