"""What Consul's blocking queries cost a node: while they wait, and when one write wakes a crowd."""

import concurrent.futures
import contextlib
import http.client
import json
import resource
import zlib

from api_client import Api
from consul_listener_test import ask, wait_watches
from consul_nodes import with_consul
from nodes import PATIENCE, wait_until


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


def check_crowd(nodes, count):
    node = with_consul(nodes.node(http_workers=1)).start()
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
    assert len(json.loads(ask(node.consul, "GET kv/app/?recurse")[1])) == 3


def test_one_write_wakes_a_crowd(nodes):
    check_crowd(nodes, 100)
