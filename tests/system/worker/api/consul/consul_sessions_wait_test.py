"""Blocking queries on sessions, which the consensus worker wakes."""

import concurrent.futures
import json

from api_client import Api
from consul_listener_test import ask
from consul_nodes import with_consul
from nodes import wait_until
from under_load import leader_of


def create(node, **fields):
    return json.loads(ask(node.consul, "PUT session/create", json.dumps(fields))[1])["ID"]


def ids_of(answer):
    assert answer[0] == 200, answer
    return {session["ID"] for session in json.loads(answer[1])}


def begin_query(pool, node):
    """Returns a query that has waited for as long as a short one, which began after it. Its own wait is longer than the client's."""
    index = ask(node.consul, "GET session/list")[2]
    query = pool.submit(ask, node.consul, f"GET session/list?index={index}&wait=10m")
    assert ask(node.consul, f"GET session/list?index={index}&wait=300ms")[2] == index and not query.done()
    return query


def requests_within(node, seconds):
    """Counts what the consensus worker is asked."""
    return Api(node)(f"GET /v1/hot?seconds={seconds}")["requests"]


def test_a_query_asks_nothing_until_a_session_begins_or_ends(nodes):
    cluster = nodes.cluster(3, with_consul, limits_request="30s")
    leader = leader_of(cluster)
    here = next(node for node in cluster if node is not leader)
    first = create(leader)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        query = begin_query(pool, here)
        wait_until(lambda: requests_within(here, 1) == 0, "a second without requests")
        second = create(leader)
        assert ids_of(query.result()) == {first, second}

        query = begin_query(pool, here)
        here.kill("consensus")
        assert ask(leader.consul, f"PUT session/destroy/{second}")[1] == "true"
        assert ids_of(query.result()) == {first}
        here.wait_workers()

    # It ends after twice its TTL. If that comes before the query, the query returns at once.
    expiring = create(leader, TTL="10s")
    index = json.loads(ask(here.consul, f"GET session/info/{expiring}")[1])[0]["CreateIndex"]
    assert ids_of(ask(here.consul, f"GET session/info/{expiring}?index={index}&wait=10m")) == set()
