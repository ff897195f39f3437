"""What Consul's blocking queries cost a node: while they wait, and when one write wakes a crowd."""
# thresholds: none (its floods of queries would be refused for want of room in the parser)

import concurrent.futures
import contextlib
import http.client
import resource
import types
import zlib

import h2.events
import pytest
from api_client import Api
from consul_listener_test import ask, wait_watches
from consul_nodes import with_consul
from http2_test import Client
from nodes import PATIENCE, wait_until

WAITING = {"forbidden": "kv/app/?recurse", "key": "kv/open/a?raw", "sessions": "session/list?x"}


def begin_crowd(stack, node, path, count):
    """Returns connections that have each sent the request."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    crowd = [stack.enter_context(contextlib.closing(http.client.HTTPConnection(node.consul, timeout=PATIENCE))) for _ in range(count)]
    for connection in crowd:
        connection.request("GET", "/v1/" + path)
    return crowd


def summary_of(connection):
    """Returns the status, the index, and the size and checksum of the body."""
    answer, size, checksum = connection.getresponse(), 0, 0
    while piece := answer.read(1 << 20):
        size, checksum = size + len(piece), zlib.adler32(piece[:4096], checksum)
    return answer.status, int(answer.headers.get("X-Consul-Index", 0)), size, checksum


def test_an_idle_query_reads_nothing_whatever_its_grants(nodes):
    node = with_consul(nodes.node()).start()
    admin = Api(node).protect()
    token = admin.principal("app", "read keys app/")

    def put(key):
        return admin(f"PUT /v1/kv/{key}", "x", 201)["revision"]

    def begin_query(pool, index):
        query = pool.submit(ask, node.consul, f"GET kv/app?keys&index={index}", X_Consul_Token=token)
        wait_until(lambda: admin("GET /v1/hot?seconds=1")["requests"] == 0, "a second without requests", 10)
        wait_watches(node, 1)
        return query

    with concurrent.futures.ThreadPoolExecutor() as pool:
        query = begin_query(pool, put("app/a"))
        put("apple")
        index = put("app/b")
        assert query.result() == (200, '["app/a","app/b"]', index)

        # A new grant counts at once, and so does the loss of all.
        query = begin_query(pool, index)
        admin("PUT /v1/access/app", {"grants": [{"allow": ["read"], "on": "keys", "prefix": p} for p in ("app/", "apply")]})
        index = put("apply")
        assert query.result() == (200, '["app/a","app/b","apply"]', index)
        query = begin_query(pool, index)
        admin.ask("DELETE /v1/access/app")
        assert query.result()[:2] == (403, "ACL not found")


@pytest.mark.parametrize("kind", WAITING)
def test_strangers_have_a_share_of_the_waiting_queries(nodes, kind):
    node = with_consul(nodes.node(http_workers=1, limits_request_bytes="4MiB")).start()
    admin = Api(node).protect()
    token = admin.principal("app", "read keys app/")
    admin.ask("PUT /v1/access/anonymous", {"grants": [{"allow": ["read", "write"], "on": "keys", "prefix": "open/"}]})
    with Client(types.SimpleNamespace(http=node.consul)) as stranger, concurrent.futures.ThreadPoolExecutor() as pool:
        stranger.h2.increment_flow_control_window(1 << 24)
        streams = [stranger.begin("GET", f"/v1/{WAITING[kind]}&index={2**60}&wait=10m") for _ in range(1000)]
        # The newest returns early, with what it would have got at the end of its wait.
        assert stranger.answer(streams[-1])[0] == (200 if kind == "sessions" else 404)
        node.wait_log("bytes of waiting queries")

        queries = [pool.submit(ask, node.consul, "GET kv/app/?keys&index=1", X_Consul_Token=token) for _ in range(4)]
        assert ask(node.consul, "GET kv/app/a?index=1&wait=200ms", X_Consul_Token=token)[0] == 404
        admin("PUT /v1/kv/app/a", "x", 201)
        assert [query.result()[:2] for query in queries] == [(200, '["app/a"]')] * 4
        assert not stranger.all_of(h2.events.ResponseReceived, streams[0])


def test_no_query_of_a_flood_is_refused(nodes):
    node = with_consul(nodes.node(http_workers=1, limits_request_bytes="4MiB")).start()
    assert ask(node.consul, "PUT kv/a", b"x")[0] == 200
    index = ask(node.consul, "GET kv/a")[2]
    with Client(types.SimpleNamespace(http=node.consul)) as client:
        streams = [client.begin("GET", f"/v1/kv/a?raw&index={index}&wait=10m") for _ in range(2000)]
        assert {client.answer(stream) for stream in streams[1024::100]} == {(200, b"x")}
        assert not client.all_of(h2.events.ResponseReceived, streams[0])


def check_crowd(nodes, count):
    """The last client pauses until all others have read their answers, however long that takes."""
    node = with_consul(nodes.node(http_workers=1, http_body_timeout="1h")).start()
    for i in range(3):
        assert ask(node.consul, f"PUT kv/app/{i}", bytes(500_000))[0] == 200
    index = ask(node.consul, "GET kv/app/0")[2]
    with contextlib.ExitStack() as stack:
        lists = begin_crowd(stack, node, f"kv/app/?recurse&index={index + 2}", count)
        keys = begin_crowd(stack, node, f"kv/app/0?raw&index={index}", count // 10)
        wait_watches(node, len(lists) + len(keys))
        assert ask(node.consul, "PUT kv/app/0", b"x" * 500_000)[0] == 200
        # Each client is slow until its turn comes.
        answers = [{summary_of(connection) for connection in crowd} for crowd in (lists, keys)]
        alone = [{summary_of(*begin_crowd(stack, node, path, 1))} for path in ("kv/app/?recurse", "kv/app/0?raw")]
    assert answers == alone and [(*each,)[0][:2] for each in answers] == [(200, index + 3)] * 2


def test_one_write_wakes_a_crowd(nodes):
    check_crowd(nodes, 100)
