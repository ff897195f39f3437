"""The metrics of the program etcd follow their events. tests/unit/worker/replica/etcd_counters_test.c has those that need a slow node."""
# needs: documents

import contextlib
import fnmatch
import queue
import re
import resource

import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

import documents
import outside_data
from etcd_data import serving, start_etcds
from etcd_members import peer_url
from etcd_peer import Client
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch
from memory_budget_test import begin, post
from nodes import PATIENCE, read_text, wait_until
from raw_http import connect


def metrics_of(node):
    return requests.get(node.url + "/metrics", timeout=PATIENCE).text


def metric_of(node, name):
    """Of the series that this pattern matches, with its labels; None if there is none."""
    found = re.search(rf"^{name} (\S+)$", metrics_of(node), re.MULTILINE)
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


def test_every_metric_of_etcd_is_either_served_or_listed(nodes):
    theirs = dict(line.split() for line in read_text(outside_data.path("golden/etcd-3.7.1/metrics.txt")).splitlines())
    rows = [line.split("|") for line in documents.section(documents.read("docs/move/ETCD-METRICS.md"), "Left out").splitlines()]
    patterns, instead = ([name for row in rows if row[1:] for name in re.findall("`(.+?)`", row[column])] for column in (1, 3))
    node = nodes.node()
    launch(node).wait_workers()
    User(node).set_up("kv/put", key=b64("a"))
    wait_for_metric(node, "etcd_debugging_mvcc_keys_total", 1)
    text = metrics_of(node)
    types = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.MULTILINE))
    served = {name: kind for name, kind in types.items() if re.search(rf"^{name}(_count)?[ {{]", text, re.MULTILINE)}
    listed = {name for pattern in patterns for name in fnmatch.filter([*theirs, *served], pattern)}
    assert {name: kind for name, kind in theirs.items() if name not in listed and served.get(name) != kind} == {}
    assert listed & served.keys() == set() == set(instead) - types.keys()


def test_messages_count_while_their_stream_is_open_and_refused_calls_count_too(nodes):
    node = nodes.node()
    launch(node).wait_workers()
    client, requests_of_stream = Client(node.http), queue.SimpleQueue()

    def wait_for_messages(method, received, sent):
        for direction, count in ("received", received), ("sent", sent):
            wait_for_metric(node, f'grpc_server_msg_{direction}_total{{grpc_method="{method}".*', count)

    for key in b"abc":
        assert client("Put", key=bytes([key]), value=bytes(1000000)).header.revision
    assert client("Put", key=b"")[0] == "INVALID_ARGUMENT"
    wait_for_messages("Put", 4, 3)
    wait_for_metric(node, 'grpc_server_handled_total{grpc_code="InvalidArgument",grpc_method="Put".*', 1)
    # Such a response leaves in parts.
    assert len(client("Range", key=b"a", range_end=b"z").kvs) == len(User(node).must("kv/range", key=b64("a"), range_end=b64("z"))["kvs"])
    wait_for_messages("Range", 2, 2)

    stream = client.methods["Watch"](iter(requests_of_stream.get, None), timeout=3 * PATIENCE)
    for _ in range(2):
        requests_of_stream.put(pb.WatchRequest(create_request={"key": b"k"}))
        assert next(stream).created
    client("Put", key=b"k")
    assert next(stream).events and next(stream).events
    wait_for_messages("Watch", 2, 4)
    wait_for_metric(node, "etcd_debugging_mvcc_watcher_total", 2)
    # A watch that is canceled while its stream closes leaves the gauge once.
    requests_of_stream.put(pb.WatchRequest(cancel_request={"watch_id": 0}))
    requests_of_stream.put(None)
    stream.cancel()
    wait_for_metric(node, "etcd_debugging_mvcc_watcher_total", 0)


def test_the_log_the_members_and_the_users_are_counted(nodes):
    a, b = nodes.node("a"), nodes.node("b")
    launch(a, "--bcrypt-cost=4", "--election-timeout=5000").wait_workers()
    nobody = User(a)
    nobody.set_up("kv/put", key=b64("a"))
    bytes_before, writes_before = (metric_of(a, f"etcd_disk_wal_write_{name}") for name in ("bytes_total", "duration_seconds_count"))
    nobody.must("kv/put", key=b64("a"), value=b64(bytes(500000)))
    assert 500000 < metric_of(a, "etcd_disk_wal_write_bytes_total") - bytes_before < 510000
    assert metric_of(a, "etcd_disk_wal_write_duration_seconds_count") > writes_before

    def known_peers():
        found = re.findall(r'^etcd_network_known_peers{Local="(\w+)",Remote="(\w+)"} 1$', metrics_of(a), re.MULTILINE)
        return sorted(tuple(str(int(number, 16)) for number in pair) for pair in found)

    added = nobody.must("cluster/member/add", peerURLs=[peer_url(b)], isLearner=True)
    own, other = added["header"]["member_id"], added["member"]["ID"]
    wait_until(lambda: known_peers() == sorted([(own, own), (own, other)]), "both members")
    wait_until(lambda: "in sync" in nobody("cluster/member/promote", ID=other), "the refusal")
    assert metric_of(a, "etcd_server_learner_promote_successes") == 0
    launch(b, initial_cluster([a, b]), "--initial-cluster-state=existing", "--election-timeout=5000")
    wait_until(lambda: nobody("cluster/member/promote", ID=other) == "can only promote a learner member", "a voter")
    assert metric_of(a, "etcd_server_learner_promote_successes") == 1
    nobody.set_up("cluster/member/remove", "member not found", ID=other)
    wait_until(lambda: known_peers() == [(own, own)], "one member")

    revision = int(enable_auth(a).must("auth/status")["authRevision"])
    assert revision > 1
    wait_for_metric(a, "etcd_debugging_auth_revision", revision)


@pytest.mark.parametrize("real", [True, False])
def test_puts_deletes_and_leases_are_counted_as_in_etcd(nodes, real):
    node = nodes.node()
    user = User(start_etcds([node])[0] if real else serving(launch(node)))
    puts = [{"request_put": {"key": b64(key), "value": b64("12")}} for key in "abc"]
    user.must("kv/txn", success=puts[:2], failure=puts)
    assert "lease not found" in user("kv/txn", success=[*puts, {"request_put": {"key": b64("d"), "lease": 9}}])
    for _ in range(2):
        user.must("kv/deleterange", key=b64("a"), range_end=b64("z"))
    for lease, ttl in (1, 60), (2, 2):
        user.must("lease/grant", ID=lease, TTL=ttl)
    user.must("kv/put", key=b64("e"), lease=1)
    user.must("lease/keepalive", ID=1)
    user.must("lease/revoke", ID=1)
    debugging = {"server_lease_expired_total": 1, "lease_granted_total": 2, "lease_revoked_total": 2, "lease_renewed_total": 1}
    for name, count in (debugging | {"mvcc_total_put_size_in_bytes": 7, "mvcc_slow_watcher_total": 0}).items():
        wait_for_metric(node, f"etcd_debugging_{name}", count)
    assert (metric_of(node, "etcd_mvcc_put_total"), metric_of(node, "etcd_mvcc_delete_total")) == (3, 3)
    # This write costs more than its first attempt is allowed.
    user.must("kv/put", key=b64("large"), value=b64("x" * 1_000_000))
    user.must("kv/put", key=b64("large"), ignore_value=True)
    user.must("kv/deleterange", key=b64("large"))
    wait_for_metric(node, "etcd_mvcc_delete_total", 4)
    assert metric_of(node, "etcd_mvcc_put_total") == 5
