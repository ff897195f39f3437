"""Files that etcd 3.7.1 has written, and what its etcdctl printed of them."""

import json
import lzma
import os
import pathlib
import tarfile

import pytest

import outside_data
from etcd_data import serving
from etcd_users import User, b64
from launched import flags_of, launch
from migrations import restore_snapshot, run_check

FOLDER = "golden/etcd-3.7.1"


def printed(name):
    return json.loads(pathlib.Path(outside_data.path(f"{FOLDER}/{name}.json")).read_bytes())


def unpack(nodes, name):
    with tarfile.open(outside_data.path(f"{FOLDER}/{name}.tar.xz")) as archive:
        archive.extractall(nodes.directory)


def unpacked_node(nodes, folder, name):
    node = nodes.node(name)
    os.rename(f"{nodes.directory}/{folder}/{name}", node.data)
    return node


def listed(user, **fields):
    """As etcdctl prints keys."""
    kvs = user.must("kv/range", key=b64("\0"), range_end=b64("\0"), **fields)["kvs"]
    return [{name: value if name in ("key", "value") else int(value) for name, value in kv.items()} for kv in kvs]


def test_a_killed_member_is_taken_over_with_its_past_and_its_users(nodes):
    unpack(nodes, "single")
    node = serving(launch(unpacked_node(nodes, "single", "a")))
    root = User(node, "root")
    assert listed(root) == printed("single.keys")["kvs"] and listed(root, revision=25) == printed("single.keys-at-25")["kvs"]
    assert "compacted" in root("kv/range", key=b64("k"), revision=19)
    assert User(node, "app")("auth/user/list") == "permission denied"
    assert [int(m["ID"]) for m in root.must("cluster/member/list")["members"]] == [m["ID"] for m in printed("single.members")["members"]]
    node.wait_log("etcd's files in .* (match|are behind) the import")


def test_its_snapshot_is_restored(nodes):
    node, path = nodes.node(), pathlib.Path(nodes.directory, "snapshot.db")
    path.write_bytes(lzma.decompress(pathlib.Path(outside_data.path(f"{FOLDER}/single.snapshot.db.xz")).read_bytes()))
    restore_snapshot(path, node, [node])
    assert listed(User(serving(launch(node)), "root")) == printed("single.keys")["kvs"]


@pytest.mark.skipif(os.geteuid() != 0, reason="takes root")
def test_learners_that_were_added_under_another_limit_are_members(nodes):
    """The files name fixed ports, so the check runs without a network."""
    unpack(nodes, "grown")
    members = printed("grown.members")["members"]
    for own in members:
        node = unpacked_node(nodes, "grown", own["name"])
        # Both ports are the member's own, since a port that is picked at random may be its peer port.
        ports = f"--listen-client-urls={own['clientURLs'][0]}", f"--listen-peer-urls={own['peerURLs'][0]}"
        found = run_check("--holdfast-check", *flags_of(node), *ports, before=["unshare", "-n"])
        called = {line.split()[2] for line in found["warning"] if "does not answer" in line}
        assert called == {f"{m['ID']:x}" for m in members if m is not own} and not found["problem"], found
