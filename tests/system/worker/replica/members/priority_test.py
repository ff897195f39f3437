"""The leadership follows [raft] priority, and the status and doctor show priorities and zones."""

from api_client import Api
from ctl import Ctl, ready
from nodes import wait_until
from shipping import findings
from under_load import Loads, leader_of, status

OF_SITES = {"zone_quorum", "zone_missing", "tie_breaker_leads"}


def placed(nodes, *places, **options):
    """A cluster with a (priority, zone) for each node. Either may be None."""
    def prepare(node):
        priority, zone = places[int(node.id[1:]) - 1]
        node.options |= {name: value for name, value in {"raft-priority": priority, "node-zone": zone}.items() if value is not None}
        return node

    return ready(nodes, len(places), prepare=prepare, **{"raft_priority_delay": "1s"} | options)


def wait_leader(cluster, node):
    wait_until(lambda: leader_of(cluster) is node, f"{node.id} as the leader")


def last_columns(ctl, command, code=0):
    return [line.split()[-2:] for line in ctl(command, code).out.splitlines()]


def test_the_preferred_node_returns_under_load_and_no_write_fails(nodes):
    ctl, *cluster = placed(nodes, (9, "east"), (None, "west"), (0, "office"))
    preferred, second, _ = cluster
    admin = Api(cluster[2]).protect()
    admin("PUT /v1/access/anonymous", {"grants": [{"allow": ["read", "write"], "on": "keys", "prefix": ""}]})
    ctl.env["HOLDFAST_TOKEN"] = admin.token
    wait_leader(cluster, preferred)
    loads = Loads(nodes, cluster, "--rate", "300")
    for end in preferred.stop, preferred.kill_all:
        loads.wait_writes(100)
        end()
        loads.wait_writes(100)
        wait_leader(cluster, second)
        preferred.start()
        wait_leader(cluster, preferred)
    ctl("access disable --yes")
    loads.end_and_check()


def test_transfer_says_when_it_will_be_undone(nodes):
    ctl, *cluster = placed(nodes, (5, None), (5, None), (0, None))
    assert ctl("transfer n1").err == ctl("transfer").err == ""
    assert leader_of(cluster) is cluster[1]
    ran = ctl("transfer n3")
    assert ran.out.startswith("n3 leads in term") and "has priority 5, and n3 only 0" in ran.err and "priority_delay" in ran.err
    wait_until(lambda: leader_of(cluster) is not cluster[2], "a better leader")


def test_a_reload_changes_both_and_tables_have_them_only_if_they_are_used(nodes, tmp_path):
    def prepare(node):
        node.options["config"] = tmp_path / f"{node.id}.conf"
        node.options["config"].write_text("")
        return node

    ctl, *cluster = ready(nodes, 3, prepare=prepare, raft_priority_delay="1s")
    assert [(m["priority"], m["zone"]) for m in ctl.json("members")["members"]] == [(1, None)] * 3
    assert (last_columns(ctl, "members")[0], last_columns(ctl, "status")[0]) == (["HTTP", "VERSION"], ["DISK", "HEARD"])
    assert not findings(ctl) & OF_SITES
    chosen = next(node for node in cluster if node is not leader_of(cluster))
    chosen.options["config"].write_text("[raft]\npriority = 100\n[node]\nzone = rack-7\n")
    chosen.hang_up()
    wait_leader(cluster, chosen)
    expected = [["PRIORITY", "ZONE"], *(["100", "rack-7"] if node is chosen else ["1", "-"] for node in cluster)]
    assert last_columns(ctl, "members") == last_columns(ctl, "status") == expected
    assert (status(chosen)["priority"], status(chosen)["zone"]) == (100, "rack-7")
    chosen.options["config"].write_text("[raft]\npriority = 101\n")
    assert "not reloaded" in chosen.hang_up()


def texts_of(ctl, code):
    process = ctl.start("doctor --read-only")
    return process.communicate()[0].decode() if code in findings(ctl) else ""


def test_a_zone_with_the_quorum_is_found_also_while_one_of_its_nodes_is_down(nodes):
    ctl, a, b, c = placed(nodes, (None, "east"), (None, "East"), (None, "west"))
    expected = "ast would lose the quorum, because it has 2 of the 3 voters"
    assert expected in texts_of(ctl, "zone_quorum") and findings(ctl) & OF_SITES == {"zone_quorum"}
    wait_until(lambda: any(expected in finding["text"] for finding in status(c)["findings"]), "the node's own finding")
    a.stop()
    b.stop()
    b.start()
    ctl(f"wait-ready -e {b.http},{c.http}")
    assert next(m for m in status(b)["members"] if m["id"] == "n1")["priority"] is None
    assert expected in texts_of(Ctl(nodes, b), "zone_quorum") and last_columns(ctl, "status", 9)[1] == ["1", "east"]


def test_a_voter_without_a_zone_is_found_and_a_learner_counts_for_nothing(nodes):
    ctl, a, b, c = placed(nodes, (None, "Latin-1: M\udcfcnchen"), (None, "west"), (None, None))
    learner = nodes.node("n4", node_zone="east", raft_priority=100, raft_priority_delay="1s").start()
    ctl(f"add n4 {learner.peer} --learner")
    assert "n3: has no zone" in texts_of(ctl, "zone_missing") and "zone_quorum" not in findings(ctl)
    assert status(a)["zone"].startswith("Latin-1: M")
    assert ctl("transfer").err == ""


def test_the_zone_of_a_voter_that_nobody_has_heard_is_unknown(nodes):
    ctl, a, b, c = placed(nodes, (None, "east"), (None, "west"), (None, "north"))
    assert not findings(ctl) & OF_SITES
    for node in a, b, c:
        node.stop()
    a.start(), b.start()
    ctl(f"wait-ready -e {a.http},{b.http}")
    assert "its zone is unknown" in texts_of(ctl, "zone_missing")


def test_a_tie_breaker_that_leads_for_long_is_found(nodes):
    """The others would wait an hour, so they stand in for voters that are never healthy for long enough."""
    ctl, a, b, c = placed(nodes, (None, None), (None, None), (0, None), raft_priority_delay="1h")
    c.stop()
    c.options["raft-priority-delay"] = "1s"
    c.start()
    ctl("wait-ready --cluster")
    ctl("transfer n3")
    wait_until(lambda: status(c).get("leading_ms", 0) > 10_000, "ten delays")
    assert "has priority 0, but has been the leader for" in texts_of(ctl, "tie_breaker_leads")
    ctl("transfer")
    assert "tie_breaker_leads" not in findings(ctl)
