"""Bodies whose trees would be far larger than their texts."""

import concurrent.futures
import json
import re

import pytest

from api_client import Api
from nodes import SANITIZED, read_text

ROUTES = (
    "POST /v1/batch", "POST /v1/txn", "POST /v1/leases", "POST /v1/locks/l", "POST /v1/compact", "POST /v1/members", "POST /v1/leader",
    "PUT /v1/access", "PUT /v1/access/p", "POST /key", "POST /join", "POST /keys/k/", "POST /cluster/join/",
)


def array(item, count):
    return "[" + ",".join([item] * count) + "]"


def peak_mib(node):
    return int(re.search(r"VmHWM:\s+(\d+)", read_text(f"/proc/{node.workers()['http 0']}/status"))[1]) // 1024


@pytest.fixture(name="api")
def one_node(nodes):
    return Api(nodes.node(limits_request="30s").start())


def test_every_route_names_the_limit(api):
    for line in ROUTES:
        assert "32001 JSON objects and arrays, the limit is 32000" in api.ask(line, array("{}", 32000), 413).text
        assert "80001 JSON values, the limit is 80000" in api.ask(line, array("0", 80000), 413).text
        assert "3000 levels of nesting, the limit is 32" in api.ask(line, "[" * 3000, 400).text
        assert "2^63-1" in api.ask(line, array(str(2**63), 1), 400).text


def test_the_largest_requests_fit(api):
    keys = [f"k{n}" for n in range(10000)]
    api.ask("POST /key", dict.fromkeys(keys, "[{,"))
    revision = api("GET /v1/kv?limit=1")["revision"]
    batch = [{"put": {"key": key, "value": array("{}", 30), "ttl": "1h"}, "if": {"modify": revision}} for key in keys]
    assert len(api("POST /v1/batch", json.dumps(batch, indent=1))["results"]) == len(keys)


def test_twenty_at_once_cost_little_more_than_their_texts(api):
    body = array("{}", 1_000_000)
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        list(pool.map(lambda _: api.ask("POST /v1/batch", body, 413), range(20)))
    assert SANITIZED or peak_mib(api.node) < 150
