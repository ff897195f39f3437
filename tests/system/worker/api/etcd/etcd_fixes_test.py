"""Bugs that etcd has fixed from 3.5.17 to 3.7.1, and that no test of their subject tries. Each test names the release of the fix."""

import queue
import signal

import grpc
import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_data import EVERYTHING, client_of, serving
from etcd_members import call, peer_url
from etcd_peer import Client
from etcd_users import User, b64, enable_auth, span
from launched import initial_cluster, launch, launch_cluster
from nodes import PATIENCE, bearer, free_port, wait_until
from under_load import leader_of, status, wait_equal

DENIED, CHEAP = "permission denied", "--bcrypt-cost=4"
PROGRESS_REQUEST = pb.WatchRequest.FromString(b"\x1a\0")  # Debian's stubs lack the field.


def start(nodes, *flags):
    return User(serving(launch(nodes.node(), CHEAP, *flags)))


def wait_for_quota(user, size):
    wait_until(lambda: user.must("maintenance/status").get("dbSizeQuota") == str(size), "the quota")


def nestings(op):
    """The fields of Txns that carry the operation out, at three depths and in both branches."""
    never = [{"key": b64("a/absent"), "target": "VERSION", "version": 7}]
    txns = [{"success": [op]}, {"compare": never, "failure": [op]}]
    for inner in 0, 1, 2, 3:
        nested = [{"request_txn": txns[inner]}]
        txns += [{"success": nested}, {"compare": never, "failure": nested}]
    return txns


class WatchStream:
    def __init__(self, client):
        self.requests = queue.SimpleQueue()
        self.responses = client.methods["Watch"](iter(self.requests.get, None), timeout=3 * PATIENCE, metadata=client.metadata)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.requests.put(None)
        self.responses.cancel()

    def create(self, **fields):
        self.requests.put(pb.WatchRequest(create_request=fields))
        return next(self.responses)


def test_no_branch_of_a_txn_reads_or_attaches_more_than_a_request_of_its_own(nodes):
    """3.5.28 (CVE-2026-33343) and 3.5.30 (CVE-2026-44283)."""
    root = enable_auth(start(nodes).node)
    app = User(root.node, "app")
    root.must("lease/grant", ID=7, TTL=9000)
    root.must("kv/put", key=b64("w"), value=b64("secret"))
    revision = root.must("kv/put", key=b64("x"), lease=7)["header"]["revision"]
    puts = [span("x"), span("r"), *(span("w") | {"prev_kv": True, kept: True} for kept in ("ignore_value", "ignore_lease")),
            span("a/k") | {"lease": 7}]
    ops = [*({"request_put": put} for put in puts), {"request_delete_range": span("w") | {"prev_kv": True}},
           {"request_delete_range": span("a/", "\0")}, {"request_range": span("w") | {"count_only": True}},
           {"request_range": span("r", "\0") | {"keys_only": True, "limit": 1}}, {"request_txn": {"compare": [span("w")]}}]
    assert [txn for op in ops for txn in nestings(op) if app("kv/txn", **txn) != DENIED] == []
    assert root.must("kv/range", key=b64("x"))["header"]["revision"] == revision
    for txn in nestings({"request_put": span("a/k") | {"prev_kv": True}}):
        app.must("kv/txn", **txn)


def test_the_right_to_one_key_opens_no_range_without_an_end(nodes):
    """3.5.33 (CVE-2026-73499)."""
    root = enable_auth(start(nodes).node)
    root.add("one", ("READ", "k"), ("READ", "\0"))
    one = User(root.node, "one")
    with WatchStream(client_of(one)) as stream:
        for key, end in (b"k", b"\0"), (b"k", b"k\0\0"), (b"\0", b"\0"), (b"", b"\0"):
            assert DENIED in stream.create(key=key, range_end=end).cancel_reason
        assert not stream.create(key=b"k").canceled
        for key in "k\0", "l", "k":
            root.must("kv/put", key=b64(key))
        assert [event.kv.key for event in next(stream.responses).events] == [b"k"]
    assert one("kv/range", **span("k", "\0")) == DENIED and DENIED in str(call(root.node, "kv/rangestream", one.headers, **span("k", "\0")))


def test_no_spelling_of_a_call_passes_access_control(nodes):
    """3.5.28 (CVE-2026-33186 of gRPC): a path without its first slash had no rules."""
    root = enable_auth(start(nodes).node)
    revision = root.must("kv/put", key=b64("k"))["header"]["revision"]
    for path in "etcdserverpb.KV/Put", "//etcdserverpb.KV/Put", "/etcdserverpb.KV//Put", "/etcdserverpb.KV/%50ut", "/etcdserverpb.KV/Put?":
        with pytest.raises(grpc.RpcError) as refusal:
            Client(root.node.http).channel.unary_unary(path)(pb.PutRequest(key=b"k").SerializeToString(), timeout=PATIENCE)
        assert refusal.value.code() != grpc.StatusCode.DEADLINE_EXCEEDED
    assert root.must("kv/range", key=b64("k"))["header"]["revision"] == revision


def test_no_token_or_password_reaches_the_log(nodes):
    """3.5.26 and 3.5.32."""
    root = enable_auth(start(nodes, "--log-level=debug").node)
    app = User(root.node, "app")
    root.must("auth/user/changepw", name="app", password="changed-pw")
    assert "authentication failed" in app("auth/authenticate", name="app", password="mistyped-pw")
    valid, ended = (user.headers["Authorization"] for user in (root, app))
    refused = [ended, valid[:-8], "eyJhbGciOiJSUzI1NiJ9.eyJ1c2VybmFtZSI6InJvb3QifQ.c2lnbmF0dXJl", "SimpleTokenOfEtcd.12"]
    for token in refused:
        client = Client(root.node.http, token)
        assert client("Put", key=b"w")[1] == call(root.node, "kv/put", bearer(token), key=b64("w"))["message"]
        with WatchStream(client) as stream:
            assert "invalid auth token" in stream.create(key=b"r").cancel_reason
    root.node.stop()
    assert [secret for secret in (*refused, "root-pw", "app-pw", "changed-pw", "mistyped-pw") if secret[-20:] in root.node.log()] == []


def test_a_nested_put_counts_against_the_quota(nodes):
    """3.5.33."""
    user = start(nodes, "--quota-backend-bytes=100000")
    wait_for_quota(user, 100000)
    for txn in nestings({"request_put": {"key": b64("large"), "value": b64(bytes(200000))}}):
        assert user("kv/txn", **txn) == "mvcc: database space exceeded"
        user.must("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE")
    assert "kvs" not in user.must("kv/range", key=b64("large"))


def test_status_names_the_default_quota(nodes):
    """3.6.6."""
    wait_for_quota(start(nodes, "--quota-backend-bytes=0"), 2 << 30)


def test_a_watch_gets_nothing_from_before_its_start_and_a_negative_one_disturbs_no_other(nodes):
    """3.5.22 and 3.5.24."""
    client = client_of(start(nodes, "--watch-progress-notify-interval=100ms"))
    for _ in range(3):
        client("Put", key=b"k")
    with WatchStream(client) as future, WatchStream(client) as past:
        assert not future.create(key=b"k", start_revision=8, progress_notify=True).canceled
        future.requests.put(PROGRESS_REQUEST)
        for revision in -1, -2, -2**63:
            assert "compacted" in past.create(key=b"k", start_revision=revision).cancel_reason
        assert not past.create(key=b"k", start_revision=2, progress_notify=True).canceled
        events = (event for response in past.responses for event in response.events)
        assert [next(events).kv.mod_revision for _ in range(3)] == [2, 3, 4]
        # The other watch has been silent for longer than this one.
        assert not next(past.responses).events
        for _ in range(4):
            client("Put", key=b"k")
        for response in future.responses:
            # A client resumes after the revision of a header.
            assert response.header.revision >= 7
            if response.events:
                break
        assert [event.kv.mod_revision for event in response.events] == [8]


def test_a_txn_that_fails_late_changes_no_member(nodes):
    """3.5.17, and 3.7.0 for the range at a revision, which only the asked member checked."""
    cluster = launch_cluster(nodes, 3)
    users = [User(node) for node in cluster]
    for _ in range(3):
        users[0].set_up("kv/put", key=b64("k"))
    users[0].set_up("kv/compaction", "mvcc: required revision has been compacted", revision=3)
    failing = [({"request_put": span("l") | {"lease": 9}}, "lease not found"),
               ({"request_put": span("l") | {"ignore_value": True}}, "key not found"),
               *(({"request_range": span("k") | {"revision": revision}}, "read that with a Range") for revision in (2, 999))]
    for user in users:
        for op, error in failing:
            for last in op, {"request_txn": {"success": [op]}}:
                wait_until(lambda u=user, o=last, e=error: e in str(u("kv/txn", success=[{"request_put": span("first")}, o])), error)
    wait_equal(cluster)
    for user in users:
        assert [kv.key for kv in client_of(user)("Range", **EVERYTHING, serializable=True).kvs] == [b"k"]


def test_root_promotes_through_a_member_that_does_not_lead_and_nobody_else_does(nodes):
    """3.5.28; 3.5.19 for the probe."""
    cluster, new = launch_cluster(nodes, 2, CHEAP, "--election-timeout=5000"), nodes.node("new")
    leader = leader_of(cluster)
    root = enable_auth(next(node for node in cluster if node is not leader))
    root.set_up("cluster/member/add", "Peer URLs already exists", peerURLs=[peer_url(new)], isLearner=True)
    (added,) = (m["ID"] for m in root.read("cluster/member/list", linearizable=True)["members"] if m.get("isLearner"))
    launch(new, initial_cluster([*cluster, new]), "--initial-cluster-state=existing").wait_log("all workers have started")

    def probe():
        return requests.get(new.url + "/readyz/non_learner", timeout=PATIENCE)

    wait_until(lambda: "not supported for learner" in probe().text, "a learner")
    assert User(root.node, "app")("cluster/member/promote", ID=added) == DENIED
    assert User(root.node)("cluster/member/promote", ID=added) == "user name is empty"
    wait_until(lambda: root("cluster/member/promote", ID=added) and probe().ok, "a voter")


def test_a_forced_cluster_has_no_learner_left_and_starts_again(nodes):
    """3.5.22 and 3.5.25."""
    user = start(nodes)
    for is_learner in True, False:
        user.must("cluster/member/add", peerURLs=[f"http://127.0.0.1:{free_port()}"], isLearner=is_learner)
    for flags in ["--force-new-cluster"], ["--force-new-cluster"], []:
        user.node.kill_all()
        serving(launch(user.node, *flags))
        assert [m["name"] for m in user.read("cluster/member/list", linearizable=True)["members"]] == [user.node.id]


def test_a_member_that_waits_for_the_others_stops_when_it_is_told_to(nodes):
    """3.5.18."""
    members = [nodes.node(name) for name in "abc"]
    launch(members[0], initial_cluster(members))
    wait_until(lambda: "is not responding" in str(status(members[0])), "the wait")
    assert members[0].stop() == -signal.SIGTERM


def test_two_spellings_of_an_ipv6_address_are_one_peer_url(nodes):
    """3.7.0."""
    node = nodes.node()
    port = node.peer.rsplit(":", 1)[1]
    serving(launch(node, f"--initial-advertise-peer-urls=http://[::ffff:127.0.0.1]:{port}",
                   f"--initial-cluster={node.id}=http://[0:0:0:0:0:FFFF:7F00:0001]:{port}"))
    assert len(User(node).must("cluster/member/list")["members"]) == 1
