"""Rare contents of real etcd's files: they migrate as etcd serves them, or are refused by name and left as they are."""
# tier: full

import fcntl
import re
import struct

import pytest

from etcd_data import contents, members_of, serving, start_etcds
from etcd_members import peer_url
from etcd_replay_test import database_of, keep_database, nested, put, refusal
from etcd_users import User, b64, enable_auth, span
from launched import launch
from nodes import free_port


@pytest.fixture
def node(nodes):
    return start_etcds([nodes.node()], "--max-txn-ops=1000")[0]


@pytest.mark.parametrize("source", ["database", "log"])
def test_withdrawn_rights_and_a_new_peer_url_are_kept(node, source):
    root = enable_auth(node)
    for name in "deleted", "revoked", "roleless":
        root.add(name, ("READ", "k"))
    crash, root = keep_database(node), User(node, "root")
    root.must("auth/user/changepw", name="app", password="new")
    root.must("auth/user/delete", name="deleted")
    root.must("auth/user/revoke", name="revoked", role="revoked")
    root.must("auth/role/delete", role="roleless")
    root.must("auth/user/add", name="certified", options={"no_password": True})
    assert root("cluster/member/add", peerURLs=[peer_url(node)], isLearner=True) == "Peer URLs already exists"
    node.peer = f"127.0.0.1:{free_port()}"
    root.must("cluster/member/update", ID=members_of(root)[1][0]["ID"], peerURLs=[peer_url(node)])

    def seen():
        logins = [("app", "app-pw"), ("app", "new"), ("deleted", "deleted-pw"), ("certified", "")]
        signed_in = [isinstance(User(node)("auth/authenticate", name=name, password=word), dict) for name, word in logins]
        return signed_in, contents(User(node, "root")), members_of(User(node, "root"))

    theirs = seen()
    (crash if source == "log" else node.stop)()
    serving(launch(node))
    assert seen() == theirs and theirs[0] == [False, True, False, False]


def add_anonymous(user):
    user.add("anonymous")


def add_large_role(user):
    user.add("wide", *[("READ", f"{n:04}" * 1000, f"{n + 1:04}" * 1000) for n in range(70)])


def add_many_roles(user):
    user.add("busy")
    for name in (f"{n:04}" * 63 for n in range(270)):
        user.must("auth/role/add", name=name)
        user.must("auth/user/grant", user="busy", role=name)


@pytest.mark.parametrize("source", ["database", "log"])
@pytest.mark.parametrize("add, cause", [(add_anonymous, "a user anonymous"), (add_large_role, "permissions"),
                                        (add_many_roles, "roles|role names")])
def test_rights_that_holdfast_cannot_keep_are_not_dropped(node, add, cause, source):
    end = keep_database(node) if source == "log" else node.stop
    add(User(node))
    end()
    assert any(re.search(cause, line) and '"error"' in line for line in refusal(node).splitlines())


def test_a_txn_that_is_too_deep_is_not_skipped(node):
    node.stop()
    old, operation = database_of(node).read_bytes(), put("k")
    for _ in range(140):
        operation = nested(operation)
    User(serving(node.launch())).must("kv/txn", success=[operation])
    node.kill()
    database_of(node).write_bytes(old)
    assert "start etcd, and stop it cleanly" in refusal(node)
    serving(start_etcds([node])[0]).stop()
    assert User(serving(launch(node))).must("kv/range", **span("k"))["kvs"][0]["value"] == b64("new")


def test_a_database_that_is_in_use_or_missing_is_named(node):
    node.stop()
    with open(database_of(node), "rb") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        assert "etcd is still running on it" in refusal(node)
    database_of(node).unlink()
    assert "snap/db: No such file" in refusal(node)


def test_rows_and_pages_that_etcd_cannot_have_written_are_named(node):
    User(node).must("kv/put", key=b64("k"), value=b64(bytes(3000)))
    node.stop()
    whole, revision, magic = database_of(node).read_bytes(), struct.pack(">QcQ", 2, b"_", 0), struct.pack("<I", 0xED0CDAED)
    leaf = whole.index(revision) // 4096
    for old, new, cause in [(revision, revision.replace(b"_", b"-"), "has no revision as its key"),
                            (magic + b"\2", magic + b"\3", "bbolt format version 3"),
                            (struct.pack("<QH", leaf, 2), struct.pack("<QH", leaf, 16), "neither a branch nor a leaf")]:
        database_of(node).write_bytes(whole.replace(old, new))
        assert cause in refusal(node)
