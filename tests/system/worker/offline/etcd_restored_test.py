"""The program etcd on a directory of etcd's, and on one that etcdctl has restored from a snapshot of either store."""

import shutil
import subprocess

import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_data import EVERYTHING, client_of, events_between, launch_etcd, serving
from etcd_members import peer_url
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch
from migrations import etcdctl, keys, put
from nodes import PATIENCE, bearer, wait_until


def start(node, program=launch):
    return serving(program(node, initial_cluster([node]), "--bcrypt-cost=4"))


def restored(node, *login):
    path, new = node.data + ".db", node.nodes.node("restored")
    etcdctl("--endpoints", node.http, *login, "snapshot", "save", path)
    etcdctl("snapshot", "restore", path, "--name", new.id, "--data-dir", new.data, initial_cluster([new]),
            "--initial-advertise-peer-urls", peer_url(new))
    return new


def assert_digest(node):
    def hashes():
        logins = (bearer(user.headers["Authorization"]) for user in users)
        root, app = (requests.get(f"{node.url}/v1/status", headers=login, timeout=PATIENCE).json() for login in logins)
        return root["applied"] == app["applied"] and int(app["hash"], 16) != 0 and (root["hash"], app["hash"])

    users = [User(node, name) for name in ("root", "app")]
    plain, digest = wait_until(hashes, "a digest")
    assert plain != digest


def test_the_hash_has_a_secret_after_a_takeover_and_after_a_restore(nodes):
    node = start(nodes.node(), launch_etcd)
    enable_auth(node)
    node.kill_all()
    assert_digest(start(node))
    assert_digest(start(restored(node, "--user=root:root-pw")))


def test_no_refusal_of_a_migration_stops_a_restore_of_holdfasts_own_data(nodes):
    node, public = start(nodes.node(), launch_etcd), f"{nodes.directory}/pub.pem"
    put(node, "first")
    node.stop()
    new = restored(start(node))
    subprocess.run(f"openssl genrsa 2048 | openssl rsa -pubout -out {public}", shell=True, check=True)
    assert keys(serving(launch(new, f"--auth-token=jwt,pub-key={public},sign-method=RS256"))).keys() == {"first"}
    node.stop()
    shutil.rmtree(f"{node.data}/member/holdfast")
    assert launch(node, initial_cluster([node]), f"--holdfast-restore={node.data}.db").wait_exit() == 0
    assert keys(start(node)).keys() == {"first"}


@pytest.mark.parametrize("saver, first_user", [(launch_etcd, launch), (launch, launch), (launch, launch_etcd)],
                         ids=["of etcd", "of Holdfast", "of Holdfast, after etcd has gone on with it"])
def test_a_watch_from_the_restored_revision_misses_no_deletion(nodes, saver, first_user):
    nobody = User(start(nodes.node(), saver))
    nobody.set_up("kv/put", key=b64("k"))
    nobody.must("kv/txn", success=[{"request_put": {"key": b64("j")}}, {"request_delete_range": {"key": b64("k")}}])
    node = start(restored(nobody.node), first_user)
    nobody = User(node)
    revision = client_of(nobody)("Range", **EVERYTHING).header.revision
    nobody.set_up("kv/put", key=b64("later"))
    if first_user is launch_etcd:
        node.process.terminate()  # so that the write reaches its database
        node.process.wait(PATIENCE)
        start(node)
    client = client_of(nobody)
    assert [event.kv.key for event in events_between(client, revision + 1, revision + 1)] == [b"later"]
    stream = client.methods["Watch"](iter([pb.WatchRequest(create_request=EVERYTHING | {"start_revision": revision})]), timeout=PATIENCE)
    first = next(response for response in stream if response.events or response.canceled)
    stream.cancel()
    if saver is launch:
        assert first.canceled and first.compact_revision == revision + 1
    else:
        assert [(event.type == event.DELETE, event.kv.key) for event in first.events[:2]] == [(False, b"j"), (True, b"k")]
