"""What only etcd's API and the program etcd store: learners, kept places, ids, alarms, and directories that were taken over."""

import shutil

from either import SMALL, Member, Node, by_etcd, by_holdfastd, initial_cluster, many_writes, request, requires, run, wait_for
from stored import Stored, changes, storing
from verdict import unless


def listed(node):
    """(the cluster's id, its members by id)"""
    answer = node.json("POST", "/v3/cluster/member/list", {})
    return answer["header"]["cluster_id"], {member["ID"]: member for member in answer["members"]}


def wait_serving(*group):
    for node in group:
        wait_for(lambda: node.json("GET", "/v1/kv/first"), f"a read at {node.id}")


def keep_place(leader, *group):
    """For the last of the group."""
    leader.json("POST", "/v3/cluster/member/add", {"peerURLs": ["http://" + group[-1].peer], "isLearner": True})
    group[-1].flags = [initial_cluster([leader, *group]), "--initial-cluster-state=existing"]


def test_learners(old, new, verdict):
    """x and its learner y run holdfastd. a, its learner b, and c, which starts only after the upgrade, run the program etcd."""
    requires(old.has_etcd)
    (x,), y = by_holdfastd(old, 1), Node(old.nodes, "n2")
    x.json("POST", "/v1/members", {"id": "n2", "peer": y.start(old).listening().peer, "learner": True})
    (a,), b, c = by_etcd(old, 1), Member(old.nodes, "n2"), Member(old.nodes, "n3")
    keep_place(a, b)
    b.start(old).ready("/livez")
    wait_for(lambda: len(listed(b)[1]) == 2 and all(member.get("clientURLs") for member in listed(a)[1].values()), "the learner")
    keep_place(a, b, c)
    wait_serving(y)
    a.json("POST", "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": min(listed(a)[1])})
    then = [listed(x), listed(a)]
    assert [sum(member.get("isLearner", 0) for member in members.values()) for _, members in then] == [1, 2], then
    for node in y, x, b, a:
        node.stop()
    for node in x, y, a, b:
        node.start(new)
    wait_serving(x, y, a, b)
    faults = unless(request(a.http, "PUT", "/v1/kv/more", "1")[0] == 413, "the alarm is lost")
    a.json("DELETE", "/v1/alarm")
    for node in x, a:
        many_writes(node, 300, 10)
    faults += changes(then, [listed(x), listed(a)])
    wait_serving(c.start(new))
    faults += unless(set(wait_for(lambda: listed(c), "the place of the third")[1]) == set(then[1][1]), "the ids have changed")
    for learner in (member["ID"] for member in then[1][1].values() if member.get("isLearner")):
        wait_for(lambda: a.json("POST", "/v3/cluster/member/promote", {"ID": learner}), "a promotion")
    x.json("POST", "/v1/members?wait=voter", {"id": "n2", "peer": y.peer})
    verdict.probe("stored: learners of holdfastd and of the program etcd, a kept place, an alarm", faults)


def test_a_directory_of_etcd(old, new, verdict):
    """etcd's own tool makes it of the old build's snapshot. Today's build takes it over, or opens what the old one has taken over."""
    requires(old.has_etcd)
    (source,), faults = by_etcd(old, 1, SMALL + storing(old)), []
    stored = Stored(source, old, 0)
    snapshot = stored.copies(source)["snapshot of etcdctl"]
    for builds in [old, new], [new]:
        node = Member(old.nodes, "n1", source.args)
        places = ["--name", node.id, "--data-dir", node.id, initial_cluster([node]), "--initial-advertise-peer-urls", "http://" + node.peer]
        status, _, err = run([shutil.which("etcdutl") or "etcdctl", "snapshot", "restore", snapshot, *places], node.root)
        assert status == 0, err
        if old.has("--holdfast-check") and old not in builds:
            faults += unless(run(node.command(new, "--holdfast-check"), node.root)[0] == 0, "--holdfast-check refuses it")
        for build in builds:
            if node.is_running():
                node.stop()
            node.start(build).wait_answer("/v1/kv/m2", stored.auth)
        faults += stored.faults(node.ready(), restored=True) + stored.later_faults(node)
    verdict.probe("stored: a directory of etcd that either build has taken over", faults)
