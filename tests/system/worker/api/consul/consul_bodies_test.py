"""A costly body of Consul's API does not hold the loop of its HTTP worker."""
# thresholds: ci

import pathlib

from consul_listener_test import ask
from consul_nodes import with_consul

MEMBERS = ",".join(f'"{i:x}":1' for i in range(50_000))


def time_of(pid, threads):
    """Returns the processor time of those threads of the process whose ids match the pattern."""
    return sum(int(path.read_text().split()[0]) for path in pathlib.Path(f"/proc/{pid}/task").glob(f"{threads}/schedstat"))


def test_a_costly_body_is_parsed_beside_the_loop(nodes):
    node = with_consul(nodes.node(http_workers=1)).start()
    pid = node.workers()["http 0"]
    bodies = {
        "session/create": "{" + MEMBERS + ',"0":1}',
        "txn": '[{"KV":{' + MEMBERS + ',"Verb":"set","Key":"a","Flags":18446744073709551615}}]',
        "catalog/register": '{"Node":"a",' + MEMBERS + "}",
    }
    assert ask(node.consul, "PUT kv/a")[0] == 200
    for path, body in bodies.items():
        loop, whole = time_of(pid, pid), time_of(pid, "*")
        assert ask(node.consul, f"PUT {path}", body)[0] == 200
        assert time_of(pid, pid) - loop < (time_of(pid, "*") - whole) / 2, path
