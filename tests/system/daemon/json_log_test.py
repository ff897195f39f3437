"""[log] json and [etcd] json_log each turn JSON logs on, and a reload can switch the first."""

import json

import pytest
import requests

from nodes import PATIENCE
from reload_test import Configured


def started(nodes, **options):
    configured = Configured(nodes)
    configured.write(**options)
    configured.start()
    for last_line in "connected to the consensus worker", "scrub finished":
        configured.node.wait_log(last_line)
    return configured


def further_lines(node):
    """The consensus worker logs the first write, which forms the cluster, and the supervisor logs the stop."""
    before = len(node.log().splitlines())
    requests.put(f"http://{node.http}/v1/kv/a", b"1", timeout=PATIENCE).raise_for_status()
    node.stop()
    return node.log().splitlines()[before:]


def assert_json(lines):
    entries = [json.loads(line) for line in lines]
    assert all({"level", "ts", "logger", "caller", "msg"} <= set(entry) for entry in entries)
    assert {"holdfast/supervisor", "holdfast/consensus"} <= {entry["caller"] for entry in entries}


@pytest.mark.parametrize("new, old", [("yes", "no"), ("no", "yes"), ("yes", "yes")])
def test_either_option_makes_every_line_json(nodes, new, old):
    node = started(nodes, log_json=new, etcd_json_log=old).node
    node.stop()
    assert_json(node.log().splitlines())


def test_a_reload_turns_it_on_in_the_running_workers(nodes):
    configured = started(nodes)
    workers = configured.node.workers()
    assert '{"level"' not in configured.node.log()
    configured.reload(log_json="yes")
    assert configured.node.workers() == workers
    assert_json(further_lines(configured.node))


def test_a_reload_turns_it_off(nodes):
    configured = started(nodes, log_json="yes")
    configured.reload(log_json="no")
    lines = further_lines(configured.node)
    assert lines and not any(line.startswith("{") for line in lines)


def test_the_old_option_keeps_it_on_across_a_reload(nodes):
    configured = started(nodes, log_json="yes", etcd_json_log="yes")
    configured.reload(log_json="no")
    assert_json(further_lines(configured.node))
