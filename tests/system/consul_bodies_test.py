"""No body of Consul's API costs an HTTP worker much more than a plain one of its size."""

import pathlib

from consul_listener_test import ask
from consul_nodes import with_consul

MEMBERS = ",".join(f'"{i:x}":1' for i in range(280_000))
SIZE = len(MEMBERS)


def cost_of(node, line, body, status):
    """Returns the least processor time of the HTTP worker for the request, in nanoseconds."""

    def spent():
        tasks = pathlib.Path(f"/proc/{node.workers()['http 0']}/task")
        return sum(int(path.read_text().split()[0]) for path in tasks.glob("*/schedstat"))

    costs = []
    for _ in range(3):
        before = spent()
        answer = ask(node.consul, line, body)
        costs.append(spent() - before)
        assert answer[0] == status, answer
    return min(costs)


def test_a_body_costs_in_proportion_to_its_size(nodes):
    node = with_consul(nodes.node(http_workers=1, consul_kv_max_value_size="3MiB")).start()
    plain = cost_of(node, "PUT txn", '[{"KV":{"Verb":"get","Key":"a","Value":"' + "A" * (SIZE // 4 * 4) + '"}}]', 413)
    costly = {
        "a repeated name": ("PUT session/create", "{" + MEMBERS + ',"0":1}', 200),
        "a late mistake": ("PUT session/create", "{" + MEMBERS + ",}", 400),
        "escapes": ("PUT session/create", '{"x":"' + "\\t" * (SIZE // 2) + '"}', 200),
        "checks": ("PUT session/create", '{"Checks":[' + "null," * 280_000 + "null]}", 500),
        "a duration": ("PUT session/create", '{"LockDelay":"' + "0h" * (SIZE // 2) + '1"}', 400),
        "an operation": ("PUT txn", '[{"KV":{' + MEMBERS + ',"Verb":"set","Key":"a","Flags":18446744073709551615}}]', 200),
        "a registration": ("PUT catalog/register", '{"Node":"a",' + MEMBERS + ',"0":1}', 200),
    }
    ratios = {name: round(cost_of(node, *request) / plain, 1) for name, request in costly.items()}
    print(f"plain: {plain / 1e6:.1f} ms", ratios)
    assert max(ratios.values()) < 15, ratios
