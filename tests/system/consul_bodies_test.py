"""What a large body of Consul's API costs an HTTP worker."""

import pathlib

from consul_listener_test import ask
from consul_nodes import with_consul

MEMBERS = ",".join(f'"{i:x}":1' for i in range(50_000))


def cost_of(node, line, body, status, only_loop=False):
    """Returns the least processor time of the HTTP worker for the request, in nanoseconds."""
    pid = node.workers()["http 0"]

    def spent():
        paths = pathlib.Path(f"/proc/{pid}/task").glob(f"{pid if only_loop else '*'}/schedstat")
        return sum(int(path.read_text().split()[0]) for path in paths)

    costs = []
    for _ in range(3):
        before = spent()
        answer = ask(node.consul, line, body)
        costs.append(spent() - before)
        assert answer[0] == status, answer
    return min(costs)


def test_a_large_body_is_parsed_once_and_beside_the_loop(nodes):
    node = with_consul(nodes.node(http_workers=1, consul_kv_max_value_size="3MiB")).start()
    first = '{"Name":"' + "x" * 100 + '",' + MEMBERS
    plain = cost_of(node, "PUT session/create", first + "}", 200)
    costly = {
        "a repeated name": ("PUT session/create", first + ',"0":1}', 200),
        "a late mistake": ("PUT session/create", first + ",}", 400),
        "a duration": ("PUT session/create", '{"LockDelay":"' + "0h" * 250_000 + '1"}', 400),
        "large flags": ("PUT txn", '[{"KV":' + first + ',"Verb":"set","Key":"a","Flags":18446744073709551615}}]', 200),
    }
    ratios = {name: round(cost_of(node, *request) / plain, 1) for name, request in costly.items()}
    in_loop = cost_of(node, *costly["a repeated name"], only_loop=True)
    print(f"in the loop: {in_loop / 1e6:.1f} ms; plain: {plain / 1e6:.1f} ms", ratios)
    assert max(ratios.values()) < 2, ratios
    assert in_loop < plain / 3
