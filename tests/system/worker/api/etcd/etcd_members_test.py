"""Members as etcd's installers make them, and learners for everybody."""

import hashlib
import os
import shutil
import socket
import subprocess

import pytest
import requests

from credentials import Authority
from ctl import ready
from etcd_members import call, initial_options, peer_url
from nodes import PATIENCE, free_port, wait_until
from under_load import is_ready, leader_of, status, wait_equal


def launch(node, members, exists=False, **environment):
    node.options |= {"etcd-process": "yes", **initial_options(node, members, exists)}
    return node.launch(**environment)


def wait_ready(*members):
    for node in members:
        node.wait_log("all workers have started")


def found(nodes, count):
    members = [nodes.node(f"n{i + 1}") for i in range(count)]
    wait_ready(*[launch(node, members) for node in members])
    return members


def listed(node):
    return {m["ID"]: m for m in wait_until(lambda: call(node, "cluster/member/list", linearizable=True).get("members"), "the members")}


def change(node, verb, **body):
    return call(node, f"cluster/member/{verb}", **body).get("message", "ok").removeprefix("etcdserver: ")


def ids(node):
    header = call(node, "maintenance/status")["header"]
    return header["cluster_id"], header["member_id"]


def put(node, value):
    wait_until(lambda: requests.put(node.url + "/v1/kv/k", data=value, timeout=PATIENCE).ok, "a write")


def get(node):
    return wait_until(lambda: requests.get(node.url + "/v1/kv/k", timeout=PATIENCE), "a read").text


def test_a_majority_founds_with_the_ids_of_etcd_and_the_rest_comes_later(nodes):
    a, b, c = members = [nodes.node(name) for name in "abc"]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(os.path.join(nodes.directory, "notify"))
        systemd.settimeout(PATIENCE)
        launch(a, members, NOTIFY_SOCKET=systemd.getsockname())
        wait_until(lambda: "is not responding" in str(status(a)), "the reason for the wait")
        assert "all workers have started" not in a.log()
        launch(b, members)
        wait_until(lambda: b"READY=1" in systemd.recv(999), "READY=1")
    put(a, "early")
    digests = [hashlib.sha1(f"{peer_url(n)}etcd-cluster".encode()).digest()[:8] for n in members]
    cluster_id, *member_ids = (str(int.from_bytes(d[:8], "big")) for d in [hashlib.sha1(b"".join(sorted(digests))).digest(), *digests])
    assert listed(a)[member_ids[2]] == {"ID": member_ids[2], "name": "c", "peerURLs": [peer_url(c)]}
    wait_ready(launch(c, members))
    assert get(c) == "early" and [ids(n) for n in members] == [(cluster_id, m) for m in member_ids]
    assert call(c, "maintenance/status")["leader"] in member_ids


@pytest.mark.usefixtures("also_with_names")
def test_a_learner_is_added_promoted_moved_renamed_and_removed(nodes):
    (a,), b = found(nodes, 1), nodes.node("n2")
    for urls in [], ["nonsense"], ["http://h"], ["http://h:1/path"], ["http://h:1,http://h:2"], ["http://h:1"] * 99:
        assert change(a, "add", peerURLs=urls) == "given member URLs are invalid"
    added = call(a, "cluster/member/add", peerURLs=[peer_url(b)], isLearner=True)
    two = added["member"]["ID"]
    assert added["member"] == {"ID": two, "peerURLs": [peer_url(b)], "isLearner": True} == listed(a)[two] and len(added["members"]) == 2
    assert change(a, "add", peerURLs=[peer_url(b)]) == "Peer URLs already exists"
    assert change(a, "add", peerURLs=[f"http://127.0.0.1:{free_port()}"], isLearner=True) == "too many learner members in cluster"
    assert change(a, "promote", ID=two) == "can only promote a learner member which is in sync with leader"
    assert change(a, "promote", ID=7) == change(a, "promote") == "member not found"

    wait_ready(launch(b, [a, b], exists=True))
    put(b, "through a learner")
    assert listed(b)[two] == {**added["member"], "name": "n2", "clientURLs": [b.url]}
    assert call(b, "maintenance/status")["isLearner"] and ids(b) == (ids(a)[0], two)
    assert change(a, "update", ID=two, peerURLs=[peer_url(a)]) == "Peer URLs already exists"
    b.stop()
    b.id, b.peer = "renamed", f"{b.host}:{free_port()}"
    b.options["peer-advertise"] = b.peer
    urls = [peer_url(b), "https://localhost:1"]
    assert change(a, "update", ID=two, peerURLs=urls) == "ok" and listed(a)[two]["isLearner"]
    wait_ready(launch(b, [b]))
    wait_until(lambda: change(b, "promote", ID=two) == "ok", "the promotion")
    assert change(a, "promote", ID=two) == "can only promote a learner member"
    wait_until(lambda: listed(a)[two] == {"ID": two, "name": "renamed", "peerURLs": urls, "clientURLs": [b.url]}, "the new name")

    assert change(b, "remove", ID=two) == "ok"
    assert b.wait_exit() == 0 == b.launch().wait_exit()
    assert "the member has been permanently removed from the cluster" in b.log()


def test_one_of_five_is_replaced_by_adding_its_successor_first(nodes):
    *living, lost = members = found(nodes, 5)
    a, new = living[0], nodes.node("new")
    wait_until(lambda: all(m.get("clientURLs") for m in listed(a).values()), "all members")
    wait_equal(members)
    lost_id = ids(lost)[1]
    lost.kill_all()

    def has_been_silent():
        contacts = requests.get(leader_of(living).url + "/v1/members", timeout=PATIENCE).json().get("members", [])
        return any(m["id"] == lost.id and (m["contact_ms"] or 0) > 3000 for m in contacts)

    def apply_change(verb, if_repeated, **body):
        wait_until(lambda: change(a, verb, **body) in ("ok", if_repeated), f"member {verb}")

    wait_until(has_been_silent, "the leader to miss the member")
    apply_change("add", "Peer URLs already exists", peerURLs=[peer_url(new)], isLearner=True)
    wait_ready(launch(new, [*members, new], exists=True))
    apply_change("promote", "can only promote a learner member", ID=ids(new)[1])
    apply_change("remove", "member not found", ID=lost_id)
    put(new, "replaced")
    assert sorted(m["name"] for m in listed(a).values() if not m.get("isLearner")) == [n.id for n in (*living, new)]


@pytest.mark.usefixtures("also_with_names")
def test_a_member_without_its_data_is_refused_as_new_and_returns_as_existing(nodes):
    a, _, c = members = found(nodes, 3)
    put(a, "kept")
    before = listed(a)
    c.stop()
    shutil.rmtree(c.data)
    assert c.launch().wait_exit() != 0 and "has already been bootstrapped" in c.log()
    wait_ready(launch(c, members, exists=True))
    assert get(c) == "kept" and listed(a) == before


@pytest.mark.parametrize("writes", [False, True])
def test_a_directory_that_was_copied_back_catches_up(nodes, writes):
    members = found(nodes, 3)
    leader = leader_of(members)
    node = next(n for n in members if n is not leader)
    put(leader, "last")
    wait_equal(members)
    before, old = listed(leader), status(node)["incarnation"]
    node.stop()
    subprocess.run(["cp", "-a", node.data, node.data + ".copy"], check=True)
    wait_ready(launch(node, [node]))
    if writes:
        put(node, "last")
    wait_equal(members)
    node.stop()
    shutil.rmtree(node.data)
    os.rename(node.data + ".copy", node.data)
    wait_ready(node.launch())
    assert get(node) == "last" and listed(leader) == before and status(node)["incarnation"] != old


def test_a_forced_cluster_keeps_the_ids_and_shuts_the_old_members_out(nodes):
    a, b = found(nodes, 2)
    put(a, "kept")
    before, clusters = ids(a), [status(a)["cluster"]]
    b.kill_all()
    for _ in range(2):
        a.kill_all()
        subprocess.run([*a.command(), "--recover-alone", "--yes"], check=True, timeout=PATIENCE)
        wait_ready(a.launch())
        clusters.append(status(a)["cluster"])
    assert get(a) == "kept" and ids(a) == before and [m["peerURLs"] for m in listed(a).values()] == [[peer_url(a)]]
    assert clusters[0] != clusters[1] == clusters[2]
    b.launch().wait_log("belongs to another cluster")


@pytest.mark.parametrize("members, cause", [
    ("other=http://127.0.0.1:1", 'find local name "n1"'),
    ("n1=127.0.0.1:1", "needs NAME=http://HOST:PORT"),
    ("http://127.0.0.1:1", "needs NAME=http://HOST:PORT"),
    ("n1=http://127.0.0.1:1, n2=http://127.0.0.1:1", "duplicate url"),
])
def test_a_wrong_initial_cluster_gets_its_cause(nodes, members, cause):
    node = nodes.node(etcd_peer_urls="http://127.0.0.1:1", etcd_initial_cluster=members)
    assert node.launch().wait_exit() == 78 and cause in node.log()


def test_peers_are_trusted_by_their_addresses(nodes):
    authority, members = Authority(nodes), [nodes.node(name) for name in "abc"]
    for node, names in zip(members, [["127.0.0.1"], ["127.0.0.1"], ["c", "127.0.0.9"]]):
        own = authority.issue(*names)
        node.options |= {"peer-tls-certificate": own, "peer-tls-key": own, "peer-tls-ca": authority.path, "peer-tls-by-address": "yes"}
        launch(node, members)
    a, b, c = members
    wait_ready(a, b)
    a.wait_log(f"node c at {c.peer} is refused: it has a certificate")
    a.wait_log(f"node c at (?!{c.peer}).* is refused: it has a certificate")
    assert status(c)["role"] == "unformed"


def test_a_read_replica_never_votes_until_it_is_added_as_a_voter(nodes):
    ctl, a = ready(nodes)
    b = nodes.node("n2").start()
    ctl(f"add --learner n2 {b.peer}")
    wait_until(lambda: status(b)["role"] == "learner" and is_ready(b), "the learner")
    b.kill_all()
    put(a, "without it")
    shutil.rmtree(b.data)
    b.options["join"] = a.http
    b.start()
    wait_until(lambda: is_ready(b), "its successor")
    assert get(b) == "without it" and status(b)["role"] == "learner"
    ctl(f"add --voter n2 {b.peer}")
    assert [m["role"] for m in status(a)["members"]] == ["voter", "voter"]
    refused = requests.post(a.url + "/v1/members", json={"id": "n2", "peer": b.peer, "learner": True}, timeout=PATIENCE)
    assert refused.status_code == 409 and "remove it first" in refused.text
