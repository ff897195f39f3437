"""The metrics of the program etcd follow their events. tests/unit/worker/replica/etcd_counters_test.c has those that need a slow node."""

import contextlib
import re
import resource

import requests

from etcd_users import User, b64
from launched import launch
from memory_budget_test import begin, post
from nodes import PATIENCE, wait_until
from raw_http import connect


def metric_of(node, name):
    """Of a series without labels; None if there is none."""
    found = re.search(rf"^{name} (\S+)$", requests.get(node.url + "/metrics", timeout=PATIENCE).text, re.MULTILINE)
    return found and float(found[1])


def wait_for_metric(node, name, value):
    wait_until(lambda: metric_of(node, name) == value, f"{name} to be {value}")


def test_keys_watchers_descriptors_and_health_checks_are_counted(nodes):
    node = nodes.node(http_workers=1)
    launch(node).wait_workers()
    nobody = User(node)
    for key in "abca":
        nobody.must("kv/put", key=b64(key))
    wait_for_metric(node, "etcd_debugging_mvcc_keys_total", 3)
    nobody.must("kv/deleterange", key=b64("a"))
    wait_for_metric(node, "etcd_debugging_mvcc_keys_total", 2)

    with contextlib.ExitStack() as stack:
        for key in "ab":
            begin(stack, node, post("/v3/watch", {"create_request": {"key": b64(key)}}))
        wait_for_metric(node, "etcd_debugging_mvcc_watcher_total", 2)
    wait_for_metric(node, "etcd_debugging_mvcc_watcher_total", 0)

    def check_health():
        return requests.get(node.url + "/health?serializable=true", timeout=PATIENCE).status_code

    statuses = [check_health(), check_health()]
    nobody.must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE")
    assert [*statuses, check_health()] == [200, 200, 503]
    assert (metric_of(node, "etcd_server_health_success"), metric_of(node, "etcd_server_health_failures")) == (2, 1)

    worker = next(pid for name, pid in node.workers().items() if name != "consensus")
    resource.prlimit(worker, resource.RLIMIT_NOFILE, (200, 200))
    with contextlib.ExitStack() as stack:
        for _ in range(120):
            stack.enter_context(connect(node))
        wait_until(lambda: 120 < metric_of(node, "os_fd_used") < metric_of(node, "os_fd_limit") == 200, "the worker's descriptors")


def test_without_a_quota_the_number_of_keys_is_left_out(nodes):
    node = nodes.node()
    launch(node, "--quota-backend-bytes=-1").wait_workers()
    User(node).must("kv/put", key=b64("a"))
    wait_for_metric(node, "etcd_debugging_mvcc_current_revision", 2)
    assert metric_of(node, "etcd_debugging_mvcc_keys_total") is None
