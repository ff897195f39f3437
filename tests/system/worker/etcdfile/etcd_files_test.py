"""Snapshots of etcd, in both directions."""

import json
import pathlib
import struct
import subprocess

import pytest
import requests

from ctl import Ctl
from etcd_data import contents, launch_etcd, serving, start_etcds
from etcd_members import peer_url
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch
from migrations import save_snapshot
from nodes import PATIENCE, bearer, free_port, wait_until
from offline import base_in, offline
from small_disks import MIB, fill as fill_disk, small_fixture  # noqa: F401


def etcdctl(*words):
    return subprocess.run(["etcdctl", *map(str, words)], check=True, timeout=PATIENCE, stdout=subprocess.PIPE).stdout


def save(node):
    path = pathlib.Path(node.data + ".db")
    etcdctl("--endpoints", node.http, "--user=root:root-pw", "snapshot", "save", path)
    return path


def restore_as_etcd(path, members):
    for node in members:
        etcdctl("snapshot", "restore", path, "--name", node.id, "--data-dir", node.data, initial_cluster(members),
                "--initial-advertise-peer-urls", peer_url(node))


def fill(node):
    root = enable_auth(node)
    root.must("lease/grant", ID=7, TTL=9000)
    root.must("kv/put", key=b64("leased"), lease=7)
    for size in 900, 10, 5000:
        root.must("kv/txn", success=[{"request_put": {"key": b64(f"k{i}"), "value": b64(bytes([i]) * size)}} for i in range(120)])
    root.must("kv/put", key=b64(b"\xff\0"), value=b64(bytes(1_400_000)))
    root.must("kv/deleterange", key=b64("k7"))
    return root


@pytest.fixture
def etcd(nodes):
    return fill(*start_etcds([nodes.node("etcd")]))


def test_a_snapshot_is_verified_restored_and_imported(nodes, etcd):
    path, node, other = save(etcd.node), nodes.node(), nodes.node("other").start()
    ctl = Ctl(nodes, other)
    assert ctl.json(f"backup --verify {path}") == ctl.json("backup --verify -", stdin=path.read_bytes())
    assert "revision 7, 121 keys" in ctl(f"backup --verify {path}").out
    status, said = offline(node, "--restore", "-", text=path.read_bytes())
    assert (status, base_in(said)) == (0, 7)
    assert contents(root := User(node.start(), "root"), since=3) == contents(etcd, since=3)
    assert root.must("kv/put", key="YQ==")["header"]["revision"] == "8"
    assert "skipped 1 keys that have a lease" in ctl(f"import {path}").err
    assert [(k.key, k.value) for k in contents(User(other))["keys"]] == [(k.key, k.value) for k in contents(etcd)["keys"] if not k.lease]


def test_a_copy_of_a_running_etcd_has_its_users(nodes, etcd):
    node = nodes.node()
    assert "access control is off" in Ctl(nodes)(f"backup copy --from-etcd {etcd.node.http} --user root:root-pw").err
    assert offline(node, "--restore", f"{nodes.directory}/copy")[0] == 0
    token = Ctl(nodes, node.start())("access set root --admin").out.strip()
    User(node).must("auth/enable")
    assert User(node, "root", token).rights()[1] == etcd.rights()[1]
    assert User(node, "app")("kv/put", key=b64("x")) == "permission denied"


def test_a_copy_of_a_running_etcd_has_its_roles_without_any_user(nodes):
    etcd, node = User(*start_etcds([nodes.node("etcd")])), nodes.node()
    etcd.must("auth/role/add", name="app")
    etcd.must("auth/role/grant", name="app", perm={"key": b64("x")})
    Ctl(nodes)(f"backup copy --from-etcd {etcd.node.http}")
    assert offline(node, "--restore", f"{nodes.directory}/copy")[0] == 0
    assert User(serving(node.start())).rights() == etcd.rights()


def test_keys_whose_lease_etcd_has_lost_stay_in_a_copy_as_in_a_snapshot(nodes):
    etcd = User(*start_etcds([nodes.node("etcd")]))
    etcd.must("lease/grant", ID=7, TTL=9000)
    for key, value in ("a", "orphan"), ("b", "leased"), ("c", "orphan"):
        etcd.must("kv/put", key=b64(key), value=b64(value), lease=7)
    etcd.node.stop()
    database = pathlib.Path(etcd.node.data, "member/snap/db")
    database.write_bytes(database.read_bytes().replace(b"orphan\x30\x07", b"orphan\x30\x08"))
    said = Ctl(nodes)(f"backup copy --from-etcd {serving(launch_etcd(etcd.node)).http}").err
    for path in save_snapshot(etcd.node, "snapshot"), pathlib.Path(nodes.directory, "copy"):
        assert offline(node := nodes.node(f"of-{path.name}"), "--restore", path)[0] == 0
        assert [kv.lease for kv in contents(User(serving(node.start())))["keys"]] == [0, 7, 0]
    assert "2 keys refer to a lease that etcd does not have" in said


def make_cyclic(database):
    """Each branch becomes its own first child."""
    pages = bytearray(database)
    for at in range(0, len(pages), 4096):
        if struct.unpack_from("<QH", pages, at) == (at // 4096, 1):
            struct.pack_into("<Q", pages, at + 24, at // 4096)
    return pages


def test_a_damaged_snapshot_is_named_and_changes_nothing(nodes, etcd):
    whole, node = save(etcd.node).read_bytes(), nodes.node().start()
    node.stop()
    for damaged, cause in [(whole[:100_000], "truncated or has extra bytes"), (whole.replace(b"leased", b"lessed"), "SHA-256"),
                           (make_cyclic(whole[:-32]), "page")]:
        assert cause in Ctl(nodes)("backup --verify -", status=10, stdin=damaged).err
        status, said = offline(node, "--restore", "-", text=damaged)
        assert status == 65 and cause in said and "is unchanged" in said
    assert contents(User(node.start()))["keys"] == []


def test_etcd_serves_our_snapshot_and_we_restore_it_whole(nodes):
    def typed(node):
        answer = requests.get(node.url + "/v1/kv/typed", headers=bearer(token), timeout=PATIENCE)
        return answer.headers["Content-Type"] if answer.ok else answer.status_code

    root = fill(serving(launch(nodes.node("ours"), "--bcrypt-cost=4")))
    token = Ctl(nodes, root.node)("access set own readwrite:typed", HOLDFAST_TOKEN=root.headers["Authorization"]).out.strip()
    requests.put(root.node.url + "/v1/kv/typed", b"x" * 2000, headers=bearer(token) | {"Content-Type": "a/b"}, timeout=PATIENCE)
    path, ours = save(root.node), contents(root)

    status, said = offline(restored := nodes.node("restored"), "--restore", path)
    assert status == 0 and base_in(said) > 10**9 and typed(restored.start()) == "a/b"
    restore_as_etcd(path, members := [nodes.node(name) for name in "abc"])
    for node in members:
        launch(node)
    wait_until(lambda: all("has taken over from" in node.log() for node in members), "three nodes")
    assert all(contents(User(serving(node), "root")) == ours and typed(node) == "a/b" for node in members)

    restore_as_etcd(path, [back := nodes.node("back")])
    del ours["rights"][0]["own"], ours["rights"][1]["holdfast:own"]
    assert contents(theirs := User(serving(launch_etcd(back)), "root")) == ours
    assert User(back, "app")("kv/put", key=b64("x")) == "permission denied"
    theirs.must("auth/user/delete", name="app")
    back.stop()
    assert typed(serving(launch(back))) == 401 and "etcd has changed this data" in back.log()


@pytest.mark.parametrize("has_room", [True, False], ids=["spooled", "read twice"])
def test_each_lease_that_an_exported_key_names_exists(nodes, request, has_room):
    node, consul = nodes.node("ours"), f"127.0.0.1:{free_port()}"
    if not has_room:
        request.getfixturevalue("small")(node, 500 * MIB)
    user = User(serving(launch(node, f"--holdfast-consul-listen={consul}")))
    user.must("kv/put", key=b64("a large one comes first"), value=b64(bytes(1_400_000)))
    for lease, end in enumerate(["detach", "delete"] * 2, 254):
        requests.post(node.url + "/v1/leases", json={"ttl": "1h", "id": str(lease), "end": end}, timeout=PATIENCE).raise_for_status()
        for size in 0, 5, 5000:
            user.must("kv/put", key=b64(f"{end}/{lease}/{size}"), value=b64(bytes(size)), lease=lease)
    for end in "release", "delete":
        session = requests.put(f"http://{consul}/v1/session/create", json={"Behavior": end}, timeout=PATIENCE).json()["ID"]
        assert requests.put(f"http://{consul}/v1/kv/{end}?acquire={session}", b"v", timeout=PATIENCE).json()
    ours = contents(user)
    if not has_room:
        fill_disk(node, leave=2 * MIB)
    path = save_snapshot(node, "back.db")

    restore_as_etcd(path, [again := nodes.node("again")])
    assert contents(User(serving(launch(again)))) == ours
    restore_as_etcd(path, [back := nodes.node("back")])
    theirs = contents(etcd := User(serving(launch_etcd(back))))
    assert {kv.lease for kv in theirs["keys"]} == {0, *theirs["leases"]}
    for kv in ours["keys"]:
        kv.lease *= kv.key.startswith(b"delete")
        etcd.must("kv/put", key=b64(kv.key), ignore_lease=True)
    assert theirs["keys"] == ours["keys"]


def test_etcd_shows_the_revision_of_a_final_deletion(nodes):
    root = fill(nodes.node(**{"etcd-snapshots": "yes"}).start())
    assert json.loads(etcdctl("snapshot", "status", save(root.node), "--write-out=json"))["revision"] == contents(root)["revision"]
