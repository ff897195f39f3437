"""Today's build refuses members from before the previous release, but loses nothing by that."""

import json
import shutil

import pytest

from either import SMALL, Node, by_etcd, by_holdfastd, initial_cluster, request, requires, run, wait_for
from steady_writer import Load
from stored import Stored, storing
from verdict import unless

REMEDY = "upgrade every member to 0.16 first, or stop all members and start them all on this version"


def attempts(node):
    """The statuses of a read and a write. It has listened for other nodes when they end."""
    return [request(node.http, method, "/v1/kv/first?timeout=3s", body)[0] for method, body in (("GET", None), ("PUT", "2"))]


def by_list(build, size):
    group = [Node(build.nodes, f"n{i + 1}", SMALL) for i in range(size)]
    for node in group:
        node.args += ["--members", ",".join(f"{n.id}={n.peer}" for n in group)]
        node.start(build)
    wait_for(lambda: group[0].json("PUT", "/v1/kv/first", 1), "a write")
    return [node.ready() for node in group]


@pytest.mark.parametrize("form", [by_holdfastd, by_list, by_etcd])
def test_a_wiped_node_founds_no_cluster(old, new, verdict, form):
    """The first node was started alone, with the list of all, or with etcd's flags as kubeadm writes them."""
    requires(not old.complete and (form is not by_etcd or old.has_etcd))
    wiped, *others = form(old, 3)
    wiped.kill_all()
    shutil.rmtree(f"{wiped.root}/{wiped.id}")
    if form is by_etcd:
        wiped.flags = [initial_cluster([wiped])]
    wait_for(lambda: others[0].json("PUT", "/v1/kv/later", 1), "a leader")
    wiped.start(new).ready("/v1/status")
    statuses, status = attempts(wiped), wiped.status()
    faults = unless(min(statuses) >= 503 and status["cluster"] is None, f"it answers {statuses}, in the cluster {status['cluster']}")
    faults += unless(REMEDY in status.get("too_old", ""), f"its status is {status}")
    verdict.probe(f"stored: a wiped node beside two old members founds no cluster, {form.__name__}", faults)


def refusal_faults(node, new, stored):
    told = wait_for(lambda: (text := node.json("GET", "/v1/status", None, stored.auth)["too_old"]).count(" runs ") == 2 and text, "both")
    _, out, _ = run([new.ctl, "-e", node.http, "--json", "doctor", "--read-only"], env={"HOLDFAST_TOKEN": stored.token})
    findings = json.loads(out)["findings"]
    faults = unless(REMEDY in told and node.get("/readyz")[0] == 503, f"its status says {told}")
    faults += unless(findings[0]["code"] == "too_old" and REMEDY in findings[0]["text"], f"doctor finds {findings}")
    faults += unless(not {"version", "peer_refused"} & {finding["code"] for finding in findings}, f"doctor also finds {findings}")
    lines = [node.log().count(f"member {name} runs {stored.old.version[0]}.{stored.old.version[1]}") for name in ("n1", "n2")]
    return faults + unless(lines == [1, 1], f"its log names them {lines} times")


def test_a_rolling_upgrade_stops_at_its_first_node_which_can_go_back(old, new, verdict):
    requires(not old.complete)
    *others, first = group = by_holdfastd(old, 3, SMALL + storing(old))
    stored = Stored(group[0], old, 0)
    with Load(others, stored.auth) as load:
        first.stop()
        first.start(new).ready("/livez")
        verdict.probe("stored: a node beside old members says why it is not ready", refusal_faults(first, new, stored))
        load.wait_more(50)
        first.stop()
        first.start(old).ready()
        others[0].stop()  # so that it is needed
        load.wait_more(50)
    now = stored.read(first)
    lost = [key for key, then in stored.keys.items() if now.get(key) != then]
    verdict.probe(f"stored: it goes back, and has {len(now)} keys", lost + load.faults(now))
