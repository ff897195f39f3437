"""Consul's API at sizes that take too long for CI."""
# thresholds: none (its inputs are large already)
# tier: full

import contextlib

from api_client import Api
from consul_listener_test import ask
from consul_nodes import with_consul
from consul_queries_test import begin_crowd, check_crowd
from watch_crowd import pss_bytes

MIB = 1 << 20
VALUE_BYTES, KEYS = 1_500_000, 1000  # 2 GB in base64


def test_one_write_wakes_a_thousand_queries(nodes):
    check_crowd(nodes, 1000)


def test_a_list_is_much_larger_than_the_budget(nodes):
    node = with_consul(nodes.node(http_workers=1, limits_memory="256MiB", limits_request="1m")).start()
    index = max(Api(node)(f"PUT /v1/kv/large/{i}", "x" * VALUE_BYTES, 201)["revision"] for i in range(KEYS))
    assert ask(node.consul, "PUT kv/elsewhere", "x")[0] == 200
    before, most, size, last = pss_bytes(node), 0, 0, b""
    with contextlib.ExitStack() as stack:
        # Twenty clients never read.
        *_, reader = begin_crowd(stack, node, "kv/large/?recurse", 21)
        answer = reader.getresponse()
        assert (answer.status, int(answer.headers["X-Consul-Index"])) == (200, index)
        while piece := answer.read(64 * MIB):
            size, last, most = size + len(piece), piece[-2:], max(most, pss_bytes(node))
    assert size > KEYS * VALUE_BYTES * 4 // 3 and last == b"}]"
    print(f"the node grew by {(most - before) / MIB:.0f} MiB")
    assert most - before < 256 * MIB
