"""Holdfast starts on the directories of Debian's etcd. ETCD=PATH names another one."""
# needs: etcd

import os
import pathlib
import shutil

import grpc
import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_data import GUARD, client_of, contents, events_between, files_of_etcd, launch_etcd, members_of, serving, start_etcds, unlock
from etcd_members import call, peer_url
from etcd_requests import Requests
from etcd_users import User, b64, enable_auth, settled, span
from launched import REAL_ETCD, initial_cluster, launch
from nodes import PATIENCE, free_port, wait_until
from swaps import swap


def three_etcds(nodes):
    members = start_etcds([nodes.node(name) for name in "abc"])
    User(members[0]).set_up("kv/put", key=b64("first"))
    return members


def term_of_write(node, key):
    return int(settled(lambda: call(node, "kv/put", key=b64(key)))["header"]["raft_term"])


def send_random_requests(client, count):
    """Returns the revision of the last compaction."""
    drawn = Requests(int(os.environ.get("ETCD_SEED", "1")))
    for left in range(count, 0, -1):
        request = drawn.any()
        compacts = isinstance(request, pb.CompactionRequest)
        if isinstance(request, pb.WatchCreateRequest) or (compacts and left < 0.8 * count):
            continue
        if not isinstance(answer := client.send(request), tuple):
            drawn.revision = answer.header.revision
            drawn.compacted = request.revision if compacts else drawn.compacted
    return max(drawn.compacted, 1)


def send_refused_requests(root):
    app = User(root.node, "app")
    root.must("lease/grant", ID=77, TTL=9000)
    root.must("kv/put", key=b64("x"), lease=77)
    refusals = [app("kv/put", key=b64("x")), app("kv/put", key=b64("w"), prev_kv=True), app("kv/put", key=b64("w"), lease=77),
                app("kv/deleterange", **span("a/", "z")), app("lease/revoke", ID=77), app("auth/user/grant", user="app", role="root"),
                app("kv/txn", compare=[span("x")], failure=[{"request_put": span("w")}]), app("auth/disable")]
    assert set(refusals) == {"permission denied"}
    app.must("kv/put", key=b64("w"))
    root.must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    assert "space exceeded" in root("kv/put", key=b64("full")) and "space exceeded" in root("lease/grant", TTL=9000)
    root.must("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)


@pytest.mark.parametrize("source", ["database", "log"])
def test_keys_past_leases_and_users_are_those_of_etcd(nodes, source):
    (node,) = start_etcds([nodes.node()])
    database = pathlib.Path(node.data, "member/snap/db")
    node.stop()
    empty = database.read_bytes()
    since = send_random_requests(client_of(User(serving(node.launch()))), 1200)
    send_refused_requests(root := enable_auth(node))
    theirs = contents(root, since), members_of(root)
    node.kill()
    if source == "log":
        database.write_bytes(empty)
    before = files_of_etcd(node)
    for _ in range(2):
        root = User(serving(launch(node, "--holdfast-window-memory=1MiB")), "root")
        assert (contents(root, since), members_of(root)) == theirs
        assert User(node, "app")("kv/put", key=b64("x")) == "permission denied"
        node.kill_all()
    assert before.items() < files_of_etcd(node).items()
    wait_until(node.ports_are_free, "the ports")
    assert launch_etcd(node).wait_exit() != 0 and "address already" not in node.log()


@pytest.mark.smoke
def test_the_first_node_waits_and_the_second_takes_over(nodes):
    a, b, c = three_etcds(nodes)
    members, probes = members_of(User(a)), f"http://127.0.0.1:{free_port()}"
    a.stop()
    before = files_of_etcd(a)
    launch(a, f"--listen-metrics-urls={probes}").wait_log(f"can still be started here.*b at {b.peer} runs etcd")
    a.wait_log("all workers have started")
    assert requests.get(probes + "/readyz", timeout=PATIENCE).ok
    with pytest.raises(requests.ConnectionError):
        requests.get(a.url + "/readyz", timeout=PATIENCE)
    a.kill_all()
    assert files_of_etcd(a) == before
    wait_until(a.ports_are_free, "the ports")
    serving(launch_etcd(a)).stop()
    launch(a, f"--listen-metrics-urls={probes}")
    term = term_of_write(serving(b), "without a")
    theirs = contents(User(b), since=1)
    b.kill()
    launch(b)
    a.wait_log("has taken over from")
    assert contents(User(serving(a)), since=1) == theirs and members_of(User(a)) == members
    assert term_of_write(a, "without c") > term
    c.kill()
    launch(c).wait_log("has taken over from etcd")
    assert contents(User(c), since=1) == contents(User(b), since=1)
    b.stop()
    c.stop()
    wait_until(lambda: requests.get(probes + "/readyz", timeout=PATIENCE).status_code == 503, "a probe with its meaning")


def test_the_past_is_not_called_compacted_while_its_only_holder_restarts(nodes):
    members = three_etcds(nodes)
    theirs = events_between(client_of(User(members[0])), 2, 2)
    for node in members:
        node.kill()
    for node in members:
        launch(node)
    for node in members:
        node.wait_log("has taken over from etcd")
    *others, source = sorted(members, key=lambda node: "has etcd's newest data" in node.log())
    User(serving(source)).set_up("kv/put", key=b64("second"))
    for node in members:
        node.stop()
    for node in others:
        shutil.rmtree(f"{node.data}/member/holdfast/window", ignore_errors=True)
        launch(node)

    def watch(node):
        try:
            return events_between(client_of(User(serving(node))), 2, 2)
        except grpc.RpcError as e:
            assert e.code() == grpc.StatusCode.UNAVAILABLE
            return None

    assert [watch(node) for node in others] == [None, None]
    launch(source)
    assert [wait_until(lambda: watch(node), "the events") for node in others] == [theirs, theirs]


def test_the_others_elect_nobody_before_they_have_the_state(nodes):
    members = three_etcds(nodes)
    for i in range(8):
        User(members[0]).set_up("kv/put", key=b64(f"k{i}"), value=b64(bytes(1_000_000)))
    for node in members:
        node.kill()
    for node in members:
        launch(node, "--holdfast-raft-image-rate=1MiB")
    source = wait_until(lambda: next((node for node in members if "imported etcd's data" in node.log()), None), "a source")
    follower = wait_until(lambda: next((node for node in members if "opened the log term=1 " in node.log()), None), "a follower")
    source.kill_all()
    launch(source)
    assert len(contents(User(serving(follower)))["keys"]) == 9 and "formed cluster" not in follower.log()


def test_a_new_member_lists_no_members_before_it_is_among_them(nodes):
    user, new = User(*start_etcds([nodes.node()])), nodes.node("new")
    for i in range(30):
        user.must("kv/put", key=b64(f"k{i}"), value=b64(bytes(1_000_000)))
    user.node.stop()
    serving(launch(user.node, "--holdfast-raft-image-rate=1MiB"))
    user.must("cluster/member/add", peerURLs=[peer_url(new)], isLearner=True)
    launch(new, initial_cluster([user.node, new]), "--initial-cluster-state=existing").wait_log("opened the log")
    assert "does not know the members" in User(new)("cluster/member/list")


def test_a_directory_of_holdfastd_is_no_empty_one(nodes):
    (node := nodes.node().start()).stop()
    assert launch(node).wait_exit() == 1 and "is a holdfastd data directory" in node.log()


def test_the_members_come_from_the_log_and_its_snapshot(nodes):
    (a,), b = start_etcds([nodes.node("a")], "--snapshot-count=3", "--strict-reconfig-check=false"), nodes.node("b")
    added = User(a).must("cluster/member/add", peerURLs=[peer_url(b)], isLearner=True)["member"]["ID"]
    launch_etcd(b, initial_cluster([a, b]), "--initial-cluster-state=existing").wait_log("ready to serve")
    wait_until(lambda: "members" in call(a, "cluster/member/promote", ID=added), "the promotion")
    User(a).must("cluster/member/add", peerURLs=[f"http://127.0.0.1:{free_port()}"], isLearner=True)
    members = members_of(User(a))
    for node in a, b:
        node.kill()
        launch(node)
    b.wait_log("has taken over from")
    assert members_of(User(b)) == members


def test_a_learner_stays_one_although_an_update_has_made_etcd_list_it_as_a_voter(nodes):
    user = User(*start_etcds([nodes.node()], "--snapshot-count=3"))
    added = user.must("cluster/member/add", peerURLs=[f"http://127.0.0.1:{free_port()}"], isLearner=True)["member"]["ID"]
    user.must("cluster/member/update", ID=added, peerURLs=[f"http://127.0.0.1:{free_port()}"])
    for _ in range(20):
        user.must("kv/put", key=b64("k"))
    user.node.stop()
    launch(user.node).wait_log("has taken over from")
    assert [m["ID"] for m in members_of(user)[1] if m.get("isLearner")] == [added]
    user.set_up("kv/put", key=b64("k"))


def test_a_watch_begins_at_the_last_compaction(nodes):
    user = User(*start_etcds([nodes.node()]))
    for key in "abab":
        user.must("kv/put", key=b64(key))
    user.must("kv/compaction", revision=4, physical=True)
    theirs = events_between(client_of(user), 4, 5), contents(user, since=4)
    user.node.stop()
    serving(launch(user.node))
    assert (events_between(client_of(user), 4, 5), contents(user, since=4)) == theirs
    assert "compacted" in user("kv/range", key=b64("a"), revision=3)


def test_a_leader_that_has_only_proposed_its_removal_is_elected(nodes):
    members = start_etcds([nodes.node(name) for name in "ab"], "--strict-reconfig-check=false", "--election-timeout=2000")
    status = User(members[0]).must("maintenance/status")
    leader, follower = members if status["leader"] == status["header"]["member_id"] else members[::-1]
    follower.kill()
    assert "code" in call(leader, "cluster/member/remove", {"Grpc-Timeout": "1S"}, ID=status["leader"])
    leader.kill()
    for node in members:
        launch(node)
    assert len(members_of(User(serving(leader)))[1]) == 2


def test_a_survivor_goes_on_alone_and_mixed_data_is_refused(nodes):
    a, *_ = members = three_etcds(nodes)
    theirs = contents(User(a))
    for node in members:
        node.kill()
    assert contents(User(serving(launch(a, "--force-new-cluster")))) == theirs and len(members_of(User(a))[1]) == 1
    a.stop()
    pathlib.Path(a.data, GUARD).unlink()
    assert launch(a).wait_exit() == 1 and "both etcd and Holdfast data" in a.log()


def test_what_cannot_be_taken_over_is_refused_untouched(nodes):
    def refusal():
        before = files_of_etcd(node)
        assert launch(node).wait_exit() == 1 and files_of_etcd(node) == before
        return node.log()

    (node,) = start_etcds([nodes.node()])
    for _ in range(50):
        User(node).must("kv/put", key=b64("needle"))
    node.stop()
    (log,), database = pathlib.Path(node.data).glob("member/wal/*.wal"), pathlib.Path(node.data, "member/snap/db")
    for path, damage, cause in [(log, lambda b: b.replace(b"needle", b"noodle"), "wrong checksum"), (log, lambda b: b[:300], "truncated"),
                                (log, lambda b: b[:512] + bytes(1024) + b[1536:], "has a gap"),
                                (database, lambda b: b[:9000], "truncated")]:
        whole = path.read_bytes()
        path.write_bytes(damage(whole))
        assert cause in refusal()
        path.write_bytes(whole)
    serving(launch(node)).stop()
    unlock(node)
    User(serving(launch_etcd(node))).must("kv/put", key=b64("k" * 70_000))
    node.kill()
    assert "delete it in etcd" in refusal()
    shutil.move(log, nodes.directory)
    assert "without its log" in refusal()


@pytest.mark.parametrize("count", [3, 5])
def test_a_swap_under_clients_and_kills(nodes, count):
    print(swap(nodes, count, 1, REAL_ETCD))
