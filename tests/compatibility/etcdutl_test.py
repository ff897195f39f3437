"""The real etcdutl knows the revision of Holdfast's snapshots, also if no living key is that new."""

import json
import os
import subprocess

import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

import install
from etcd_data import EVERYTHING, client_of, launch_etcd, read_range, serving
from etcd_members import peer_url
from etcd_users import User, b64
from launched import initial_cluster, launch
from migrations import put, save_snapshot
from nodes import PATIENCE

BUMP = 100


def real_etcd():
    """ETCD may name another version, with its etcdutl beside it."""
    return os.environ.get("ETCD") or install.etcd()


def etcdutl(*words):
    command = [os.path.join(os.path.dirname(real_etcd()), "etcdutl"), *map(str, words)]
    return subprocess.run(command, check=True, timeout=PATIENCE, stdout=subprocess.PIPE).stdout


def stay_empty(_):
    pass


def end_with_a_put(node):
    put(node, "stays")
    put(node, "last")


def compact_after_locks(node):
    put(node, "stays")
    for _ in range(150):
        put(node, "lock")
        revision = User(node).must("kv/deleterange", key=b64("lock"))["header"]["revision"]
    User(node).must("kv/compaction", revision=revision)


def delete_everything(node):
    put(node, "goes")
    User(node).must("kv/deleterange", key=b64("goes"))


def force_a_new_cluster(node):
    put(node, "stays")
    User(node).must("cluster/member/add", peerURLs=[peer_url(node.nodes.node("absent"))], isLearner=True)
    node.kill_all()
    serving(launch(node, "--force-new-cluster"))


def watch_from(client, revision):
    """Returns the keys of the first events, or the revision of the compaction."""
    request = pb.WatchRequest(create_request=EVERYTHING | {"start_revision": revision})
    stream = client.methods["Watch"](iter([request]), timeout=PATIENCE)
    first = next(response for response in stream if response.events or response.canceled)
    stream.cancel()
    return first.compact_revision or [event.kv.key for event in first.events]


def check_restore(node, snapshot, saved, bump):
    """Restores for Holdfast, or for etcd if the node is named so."""
    flags = [f"--name={node.id}", f"--data-dir={node.data}", initial_cluster([node]), f"--initial-advertise-peer-urls={peer_url(node)}"]
    etcdutl("snapshot", "restore", snapshot, *flags, *([f"--bump-revision={bump}", "--mark-compacted"] if bump else []))
    is_etcd = node.id.startswith("etcd")
    client = client_of(User(serving(launch_etcd(node, program=real_etcd()) if is_etcd else launch(node))))
    revision, found = saved.header.revision + bump, read_range(client)
    assert (found.header.revision, found.count, list(found.kvs)) == (revision, saved.count, list(saved.kvs))
    assert client("Put", key=b"next").header.revision == revision + 1
    assert watch_from(client, revision + 1) == [b"next"]
    if bump:
        assert watch_from(client, saved.header.revision + 6) in (revision, revision + 1)
    if is_etcd:
        assert watch_from(client, revision) == [*(kv.key for kv in saved.kvs if kv.mod_revision == revision), b"next"]
    User(node).must("kv/compaction", revision=revision + 1, physical=True)
    assert [kv.key for kv in read_range(client).kvs] == sorted([b"next", *(kv.key for kv in saved.kvs)])
    node.kill_all()


@pytest.mark.parametrize("history", [stay_empty, end_with_a_put, compact_after_locks, delete_everything, force_a_new_cluster])
def test_status_and_bump_begin_at_the_true_revision(nodes, history):
    node = nodes.node()
    history(serving(launch(node, initial_cluster([node]))))
    saved, snapshot = read_range(client_of(User(node))), save_snapshot(node, "saved.db")
    node.kill_all()
    for store in "etcd", "holdfast":
        for bump in BUMP, 0:
            check_restore(nodes.node(f"{store}-{bump}"), snapshot, saved, bump)
    assert json.loads(etcdutl("snapshot", "status", snapshot, "--write-out=json"))["revision"] == saved.header.revision
