"""What a swap doubts or loses in the files of real etcd, and the remedies that it names. ETCD=PATH names another etcd."""
# tier: full

import base64
import json
import os
import pathlib
import random
import re
import shutil
import struct
import subprocess

import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from ctl import Ctl
from etcd_data import EVERYTHING, GUARD, client_of, contents, files_of_etcd, launch_etcd, serving, start_etcds
from etcd_members import call, peer_url
from etcd_requests import Requests
from etcd_users import User, b64, enable_auth, span
from forger import crc32c
from launched import REAL_ETCD, initial_cluster, launch
from nodes import PATIENCE, wait_until
from offline import offline


def etcdctl(*words):
    return subprocess.run(["etcdctl", *map(str, words)], check=True, timeout=PATIENCE, stdout=subprocess.PIPE).stdout


def release():
    """The version of the real etcd, in its own words."""
    return subprocess.run([REAL_ETCD, "--version"], check=True, timeout=PATIENCE, capture_output=True, text=True).stdout.splitlines()[0]


def database_of(node):
    return pathlib.Path(node.data, "member/snap/db")


def keep_database(node):
    """Restarts etcd. Returns a function that kills it, and leaves all that it has done since only in its log."""
    node.stop()
    old = database_of(node).read_bytes()
    serving(launch_etcd(node))

    def crash():
        node.kill()
        database_of(node).write_bytes(old)

    return crash


def refusal(node, *flags):
    before = files_of_etcd(node)
    launch(node, *flags)
    wait_until(lambda: node.process.poll() is not None or "found etcd data in" in node.log(), "a verdict")
    assert node.wait_exit() == 1 and files_of_etcd(node) == before, node.log()
    wait_until(node.ports_are_free, "the ports")
    return node.log()


def put(key, **more):
    return {"request_put": {"key": b64(key), "value": b64("new"), **more}}


def nested(*operations):
    return {"request_txn": {"success": list(operations)}}


def value_of(user, key):
    return [kv.get("value") for kv in user.read("kv/range", key=b64(key)).get("kvs", [])]


# --- alarms ---


def test_a_corrupt_member_is_refused_until_it_is_replaced(nodes):
    checks = "--experimental-corrupt-check-time=1s"
    members = start_etcds([nodes.node(name) for name in "abc"])
    User(members[0]).set_up("kv/put", key=b64("k"), value=b64("needle"))
    ids = {node: User(node).must("maintenance/status")["header"]["member_id"] for node in members}
    *sound, bad = members = sorted(members, key=lambda node: int(ids[node]))
    wait_until(lambda: all(value_of(User(node), "k") for node in members), "the key on all members")
    for node in members:
        node.stop()
    database_of(bad).write_bytes(database_of(bad).read_bytes().replace(b"needle", b"noodle"))
    for node in members:
        launch_etcd(node, checks)
    wait_until(lambda: all("CORRUPT" in str(call(node, "maintenance/alarm")) for node in members), "the alarm")
    for node in members:
        node.kill()
    for node in members:
        assert re.search("alarm CORRUPT.*etcdctl endpoint hashkv --cluster.*etcdctl alarm disarm", refusal(node))

    for node in members:
        launch_etcd(node, "--strict-reconfig-check=false")
    wait_until(lambda: all("alarms" in call(node, "maintenance/alarm") for node in members), "etcd")
    hashes = json.loads(etcdctl("--endpoints", bad.http, "endpoint", "hashkv", "--cluster", "-w", "json"))
    hashes = {row["Endpoint"]: row["HashKV"]["hash"] for row in hashes}
    assert hashes[sound[0].url] == hashes[sound[1].url] != hashes[bad.url]
    bad.stop()
    wait_until(lambda: "alarms" in call(sound[0], "maintenance/alarm"), "a leader")
    User(sound[0]).set_up("cluster/member/remove", "member not found", ID=ids[bad])
    shutil.rmtree(bad.data)
    User(sound[0]).set_up("cluster/member/add", "Peer URLs already exists", peerURLs=[peer_url(bad)])
    wait_until(lambda: all(len(User(node).must("cluster/member/list")["members"]) == 3 for node in sound), "the new member")
    launch_etcd(bad, initial_cluster(members), "--initial-cluster-state=existing").wait_log("ready to serve")
    etcdctl("--endpoints", sound[0].http, "--command-timeout=30s", "alarm", "disarm")
    for node in members:
        serving(node)
    for node in members:
        node.stop()
    for node in members:
        launch(node)
    assert [value_of(User(serving(node)), "k") for node in members] == [[b64("needle")]] * 3


@pytest.mark.parametrize("source", ["database", "log"])
def test_the_alarm_corrupt_names_its_member_and_counts_until_it_is_disarmed(nodes, source):
    (node,) = start_etcds([nodes.node("a")])
    crash, user = keep_database(node), User(node)
    member = user.must("kv/put", key=b64("k"))["header"]["member_id"]
    user.must("maintenance/alarm", action="ACTIVATE", alarm="CORRUPT", memberID=member)
    end = crash if source == "log" else node.stop
    end()
    assert f"alarm CORRUPT for member {int(member):x} (a)." in refusal(node)
    launch_etcd(node).wait_log("ready to serve")
    wait_until(lambda: "alarms" in call(node, "maintenance/alarm"), "etcd")
    etcdctl("--endpoints", node.http, "--command-timeout=30s", "alarm", "disarm")
    user.must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member)
    theirs = contents(user)
    end()
    assert contents(User(serving(launch(node)))) == theirs
    assert f"alarms are not migrated: NOSPACE for member {int(member):x} (a)" in node.log() and "CORRUPT" not in node.log()


def test_a_snapshot_with_an_alarm_is_restored_with_a_warning(nodes):
    (node,) = start_etcds([nodes.node()])
    User(node).must("kv/put", key=b64("k"), value=b64("v"))
    User(node).must("maintenance/alarm", action="ACTIVATE", alarm="CORRUPT", memberID=0xABC)
    etcdctl("--endpoints", node.http, "snapshot", "save", path := node.data + ".db")
    status, said = offline(restored := nodes.node("restored"), "--restore", path)
    assert status == 0 and value_of(User(restored.start()), "k") == [b64("v")]
    for text in said, Ctl(nodes, restored)(f"backup --verify {path}").err:
        assert "CORRUPT for member abc" in text and "this data may be wrong" in text


# --- verdicts of the releases ---


def etcd_with_users(nodes):
    """The lease 7 has a key of root, and the lease 8 had one."""
    (node,) = start_etcds([nodes.node()])
    root = enable_auth(node)
    for lease in 7, 8:
        root.must("lease/grant", ID=lease, TTL=9000)
        root.must("kv/put", key=b64(f"x{lease}"), lease=lease)
    root.must("kv/put", key=b64("x8"))
    return node, keep_database(node)


DISPUTED = {
    "nested": (nested(put("x")), "x", "nested Txn that exceeds", "v3.5.28"),
    "prev_kv": (put("w", prev_kv=True), "w", "lease or prev_kv", "3.6.11-0"),
    "lease": (put("w", lease=7), "w", "lease or prev_kv", "3.4.44"),
    "nospace": (nested(put("w")), "w", "NOSPACE alarm", "3.7.1"),
}


@pytest.mark.parametrize("kind", DISPUTED)
def test_a_disputed_entry_is_refused_until_the_version_is_given(nodes, kind):
    operation, key, cause, stricter = DISPUTED[kind]
    node, crash = etcd_with_users(nodes)
    if kind == "nospace":
        User(node, "root").must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    User(node, "app")("kv/txn", success=[operation])
    theirs = contents(User(node, "root"))
    crash()
    assert re.search(f"{cause}.*stop etcd cleanly.*--holdfast-etcd-last-version", refusal(node))
    shutil.copytree(node.data, copy := node.data + ".copy")
    assert contents(User(serving(launch(node, f"--holdfast-etcd-last-version={release()}")), "root")) == theirs
    node.stop()
    shutil.rmtree(node.data)
    os.rename(copy, node.data)
    assert value_of(User(serving(launch(node, f"--holdfast-etcd-last-version={stricter}")), "root"), key) == []
    assert "counts as refused according to --holdfast-etcd-last-version" in node.log()


@pytest.mark.parametrize("writes", [True, False])
def test_a_disputed_entry_is_refused_until_etcd_has_stopped_in_order(nodes, writes):
    """An entry that writes nothing leaves etcd's database as one that is denied does."""
    node, crash = etcd_with_users(nodes)
    User(node, "app")("kv/txn", **{"success" if writes else "failure": [nested(put("x"))]})
    crash()
    assert "Start etcd again, write or delete any key, and stop etcd cleanly" in refusal(node)
    root = User(serving(launch_etcd(node)), "root")
    root.must("kv/put", key=b64("any"))
    theirs = contents(root)
    node.stop()
    assert contents(User(serving(launch(node)), "root")) == theirs


def test_ordinary_transactions_and_plain_denials_are_no_doubt(nodes):
    node, crash = etcd_with_users(nodes)
    app = User(node, "app")
    app.must("lease/grant", ID=9, TTL=9000)
    for lease in 8, 9, 9:
        app.must("kv/txn", success=[put("w", lease=lease), nested(put(f"a/{lease}", lease=lease, prev_kv=True))])
    app("kv/txn", success=[nested({"request_range": span("x")})])
    assert app("kv/txn", success=[nested(put("y")), put("x")]) == "permission denied"
    assert app("kv/put", key=b64("w"), lease=7) == app("lease/revoke", ID=7) == "permission denied"
    (root := User(node, "root")).must("kv/txn", success=[nested(put("y", lease=7, prev_kv=True))])
    theirs = contents(root, since=4)
    crash()
    assert contents(User(serving(launch(node)), "root"), since=4) == theirs


def test_a_delete_under_a_new_alarm_gets_the_verdict_of_its_release(nodes):
    node, crash = etcd_with_users(nodes)
    root, app = User(node, "root"), User(node, "app")
    root.must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    app("kv/deleterange", key=b64("x7"))
    theirs = contents(root)
    crash()
    assert "just after an alarm was raised" in refusal(node)
    assert contents(User(serving(launch(node, f"--holdfast-etcd-last-version={release()}")), "root")) == theirs


def guard_without_a_vote():
    """The guard of a node that has heard a majority, and has then ended."""
    record = b"\x07\nHoldfast uses this directory. This file keeps etcd from starting on it.\n"
    guard = struct.pack("<Q", len(record)) + record + struct.pack("<B??QI", 1, False, False, 0, 0)
    return guard + struct.pack("<I", crc32c(guard))


def test_a_node_with_a_guard_is_not_refused_for_a_doubt(nodes):
    node, crash = etcd_with_users(nodes)
    User(node, "app")("kv/txn", success=[nested(put("x"))])
    crash()
    pathlib.Path(node.data, GUARD).write_bytes(guard_without_a_vote())
    assert value_of(User(serving(launch(node)), "root"), "x") == [b64("new")]
    assert "Some versions of etcd accept it" in node.log()


def test_a_version_that_is_none_is_refused_by_name(nodes):
    (node,) = start_etcds([nodes.node()])
    node.stop()
    assert re.search("--holdfast-etcd-last-version is .*3.5.*all three numbers", refusal(node, "--holdfast-etcd-last-version=3.5"))


# --- ranges and permissions ---


def test_a_txn_with_a_backward_range_gets_the_verdict_of_etcd(nodes):
    node, crash = etcd_with_users(nodes)
    (root := User(node, "root")).add("u", ("READWRITE", "a", "d"), ("READWRITE", "e"), ("READWRITE", "f"))
    user = User(node, "u")
    assert user("kv/txn", success=[put("b"), {"request_delete_range": span("f", "a")}]) == "permission denied"
    user.must("kv/txn", success=[put("c"), {"request_delete_range": span("e", "a")}])
    theirs = contents(root)
    crash()
    assert contents(User(serving(launch(node)), "root")) == theirs


@pytest.mark.parametrize("roles_in", ["database", "log"])
def test_random_ranges_under_random_permissions_get_the_verdicts_of_etcd(nodes, roles_in):
    dice = random.Random(int(os.environ.get("ETCD_SEED", "1")))
    keys = ["\0", "a", "a\0", *"bcdefghij"]

    def some_range():
        return span(dice.choice(keys), dice.choice(["", "", "\0", *dice.choices(keys, k=5)]))

    def edit_roles():
        # etcd's sort keeps equal keys in order only up to twelve.
        for role, granted in roles.items():
            for _ in range(3):
                granted.append(dice.choice(granted) if granted and dice.random() < 0.3 else some_range())
                perm = granted[-1] | ({"key": ""} if dice.random() < 0.05 else {})
                root("auth/role/grant", name=role, perm={"permType": dice.choice(["READ", "WRITE", "READWRITE", "READWRITE"]), **perm})
            root("auth/role/revoke", role=role, **dice.choice([*granted, some_range()]))

    (node,) = start_etcds([nodes.node()])
    root, roles = enable_auth(node), {name: [] for name in "pqrs"}
    for name in roles:
        root.add(name, ("WRITE", "z", "z~"))
    for user, role in "pq", "pr", "qs", "sp":
        root.must("auth/user/grant", user=user, role=role)
    for _ in range(3 * (roles_in == "database")):
        edit_roles()
    crash = keep_database(node)
    root, verdicts = User(node, "root"), []
    for _ in range(3):
        if roles_in == "log":
            edit_roles()
        for user in [User(node, name) for name in roles]:
            for _ in range(40):
                asked = dice.choice([{"compare": [some_range()]}, {"failure": [{"request_range": some_range()}]},
                                     {"failure": [{"request_delete_range": some_range() | {"prev_kv": dice.random() < 0.3}}]}])
                verdicts.append(user("kv/txn", success=[put(f"z{len(verdicts)}")], **asked) == "permission denied")
    theirs = contents(root)
    crash()
    ours = contents(User(serving(launch(node, f"--holdfast-etcd-last-version={release()}")), "root"))
    assert 50 < sum(verdicts) < len(verdicts) - 50
    assert (ours["keys"], ours["revision"]) == (theirs["keys"], theirs["revision"])
    for role, granted in theirs["rights"][1].items():
        assert ours["rights"][1][role] == ([p for p in granted or [] if role == "root" or covers_a_key(p)] or None)


def test_random_requests_of_a_user_get_the_verdicts_of_its_release(nodes):
    node, crash = etcd_with_users(nodes)
    root = User(node, "root")
    root.add("u", ("READWRITE", "a", "b"), ("WRITE", "b", "c"), ("READ", "b/1"), ("READWRITE", "c"), ("READ", "\0", "a0"))
    clients, drawn = [client_of(User(node, name)) for name in ("root", "u", "u")], Requests(int(os.environ.get("ETCD_SEED", "1")))
    for _ in range(700):
        request = drawn.dice.choice([drawn.txn] * 6 + [drawn.lone_put] * 3 + [drawn.delete, drawn.grant, drawn.revoke])()
        if not isinstance(answer := drawn.dice.choice(clients).send(request), tuple):
            drawn.revision = answer.header.revision
    theirs = contents(root, since=4)
    crash()
    assert contents(User(serving(launch(node, f"--holdfast-etcd-last-version={release()}")), "root"), since=4) == theirs


def covers_a_key(permission):
    key, end = (base64.b64decode(permission.get(name, "")) for name in ("key", "range_end"))
    return key != b"" and (end in (b"", b"\0") or key < end)


# --- the revision of the compaction ---


def watch_from(user, revision):
    """Returns the keys of the events of that revision, or `compacted`."""
    request = pb.WatchRequest(create_request=EVERYTHING | {"start_revision": revision})
    client = client_of(user)
    stream = client.methods["Watch"](iter([request]), timeout=PATIENCE)
    response = next(r for r in stream if r.events or r.canceled)
    stream.cancel()
    return "compacted" if response.compact_revision else [e.kv.key for e in response.events if e.kv.mod_revision == revision]


def delete_and_put(user):
    """Compacts at a revision that deletes a and puts b. Returns that revision."""
    user.must("kv/put", key=b64("a"))
    revision = int(user.must("kv/txn", success=[{"request_delete_range": span("a")}, put("b")])["header"]["revision"])
    user.must("kv/compaction", revision=revision, physical=True)
    return revision


def test_a_watch_from_the_compaction_never_loses_a_deletion(nodes):
    def check(node, revision):
        assert watch_from(User(node), revision) in ("compacted", [b"a", b"b"])
        User(node).must("kv/put", key=b64("next"))
        assert watch_from(User(node), revision + 1) == [b"next"]

    def save_and_restore(node, name):
        etcdctl("--endpoints", node.http, "snapshot", "save", path := f"{node.data}.db")
        new = nodes.node(name)
        etcdctl("snapshot", "restore", path, "--name", name, "--data-dir", new.data, initial_cluster([new]),
                "--initial-advertise-peer-urls", peer_url(new))
        return new

    (node,) = start_etcds([nodes.node()])
    revision = delete_and_put(User(node))
    from_snapshot = save_and_restore(node, "etcdutl")
    assert offline(restored := nodes.node("restored"), "--restore", f"{node.data}.db")[0] == 0
    node.stop()
    for ours in serving(launch(node)), serving(launch(from_snapshot)), restored.start():
        check(ours, revision)

    # Holdfast's snapshot is compacted at its last revision. etcd may compact again before the second swap.
    revision = delete_and_put(User(node))
    for name in "back", "compacted":
        back = serving(launch_etcd(save_and_restore(node, name)))
        at = delete_and_put(User(back)) if name == "compacted" else revision
        back.stop()
        check(serving(launch(back)), at)


# --- the v2 API ---


@pytest.mark.parametrize("snapshots", [100_000, 4])
def test_keys_of_v2_are_counted_before_the_lock(nodes, snapshots):
    def v2(method, path, **fields):
        return requests.request(method, f"{a.url}/v2/keys/{path}", params=fields, timeout=PATIENCE)

    def count(item):
        return sum(map(count, item.get("nodes", []))) if item.get("dir") else 1

    a, b = start_etcds([nodes.node(name) for name in "ab"], "--enable-v2", f"--snapshot-count={snapshots}")
    for path in "one", "one", "two", "dir/x", "dir/deep/y", "dirty", "kept/z":
        assert v2("PUT", path, value="v").ok
    assert v2("PUT", "brief", value="v", ttl=1).ok and v2("PUT", "lasting", value="v", ttl=9000).ok
    assert v2("POST", "queue", value="v").ok and v2("POST", "queue", value="v").ok and v2("PUT", "empty", dir="true").ok
    assert v2("DELETE", "two").ok and v2("DELETE", "dir", recursive="true").ok
    assert not (v2("PUT", "absent", value="v", prevExist="true").ok or v2("DELETE", "one", prevValue="other").ok or v2("DELETE", "kept").ok)
    wait_until(lambda: not v2("GET", "brief").ok, "the end of a key")
    assert count(v2("GET", "", recursive="true").json()["node"]) == 6
    a.kill()
    before = files_of_etcd(a)
    launch(a).wait_log(r"v2.*\b6\b|\b6 keys.*v2")
    assert files_of_etcd(a) == before
