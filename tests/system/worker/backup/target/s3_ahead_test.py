"""A restore fetches its deltas ahead, whatever the server makes of many connections."""

import concurrent.futures

import pytest

from nodes import wait_until
from s3_mock import BUCKET, S3, error
from shipping import Target, ship

DELTAS = 24


@pytest.fixture
def shipped(nodes):
    """(the mock, its target, the newest point)"""
    with S3() as s3:
        s3.page = 1000
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials(), encrypted=True)
        node = nodes.node(**target.options).start()
        last = [ship(node, n) for n in range(DELTAS)][-1]
        node.stop()
        yield s3, target, last


def test_deltas_are_fetched_ahead_and_a_failed_fetch_does_no_harm(shipped):
    s3, target, last = shipped
    deltas = sorted(key for key in s3.objects if "/delta/" in key)[-DELTAS // 2:]
    # The server keeps one delta back until it is asked for the next but one.
    held = s3.hold("get", deltas[0])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        point = pool.submit(target.point)
        try:
            wait_until(lambda: held.keys and ("get", deltas[2]) in s3.requests, "a fetch ahead")  # they arrive in any order
        finally:
            held.end()
        assert point.result() == last

    for answer in error(503, "SlowDown"), error(404, "NoSuchKey"), "drop", "cut", (200, b"<html/>"), (500, b"x" * (1 << 20)):
        s3.refuse("get", deltas.pop(), answer, times=1)
    assert target.point() == last and all(rule.keys for rule in s3.rules)

    s3.keeps_connections = False
    assert target.point() == last
    s3.keeps_connections, s3.connections_limit = True, 2
    assert target.point() == last
