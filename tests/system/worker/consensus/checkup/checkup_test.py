"""The findings in a node's status: whom they are about, who may read them, and what doctor takes from them."""

import json

import requests

from credentials import Authority, with_certificate, with_https, write_private
from ctl import Ctl, ready
from ctl_doctor_test import preloads, without_n3
from nodes import PATIENCE, ROOT, bearer, free_port, wait_until

OF_A_BUSY_MACHINE = ("cpu", "disk_sluggish")


def findings_at(node, token=None):
    found = requests.get(node.url + "/v1/status", headers=bearer(token), timeout=PATIENCE).json()["findings"]
    return [f for f in found if f["code"] not in OF_A_BUSY_MACHINE]


def wait_codes(node, codes, token=None):
    """Returns the findings once they have exactly these codes."""
    found = []

    def has_codes():
        found[:] = findings_at(node, token)
        return [f["code"] for f in found] == codes

    wait_until(has_codes, f"{codes} at {node.id}")
    return found


def protect(ctl):
    """Returns the tokens of an admin and of a reader. The nodes are admins by their certificates."""
    admin = ctl.env["HOLDFAST_TOKEN"] = ctl("access set root --admin").out.strip()
    ctl("access set nodes --admin --certificate-name 127.0.0.1")
    ctl("access settings strict_rights=yes")
    ctl("backup --dismiss")
    ctl("access enable")
    return admin, ctl("access set app read:app/").out.strip()


def with_tls(nodes, **options):
    authority = Authority(nodes)
    return ready(nodes, 3, prepare=lambda n: with_https(with_certificate(n, authority), authority), raft_election="2s", **options)


def raise_alarm(node, token=None):
    """The node has a [state] quota of 1 KiB."""
    def ask(method, path, data=None):
        return requests.request(method, node.url + path, data=data, headers=bearer(token), timeout=PATIENCE)

    wait_until(lambda: "state" in ask("GET", "/v1/quotas").json(), "the quota")
    assert ask("PUT", "/v1/kv/a", "x" * 980).ok and not ask("PUT", "/v1/kv/b", "x" * 100).ok


def test_others_learn_only_that_there_is_a_finding_for_admins(nodes):
    ctl, a, b, c = with_tls(nodes, access_grace="1s")
    admin, app = protect(ctl)
    for node in a, b, c:
        wait_codes(node, [], admin), wait_codes(node, [], app)
    ctl("put secret/1 x"), ctl("quota set secret/ --max-keys 1")
    (used,) = wait_codes(a, ["quota_used"], admin)
    assert "secret/" in used["text"] and used in ctl.json("doctor --read-only")["findings"]
    for node in a, b, c:
        (withheld,) = wait_codes(node, ["withheld_warning"], app)
    assert "secret" not in json.dumps(withheld) and withheld in ctl.json("doctor --read-only", HOLDFAST_TOKEN=app)["findings"]
    # A node that is cut off cannot tell who is still an admin.
    b.kill_all(), c.kill_all()
    wait_until(lambda: {"no_quorum", "down", "withheld_warning"} <= {f["code"] for f in findings_at(a, admin)}, "findings without a leader")


def test_the_alarm_is_shown_to_all_but_its_figures_are_not(nodes):
    ctl, node = ready(nodes, state_quota="1KiB", raft_election="2s")
    admin, app = protect(ctl)
    raise_alarm(node, admin)
    wait_until(lambda: "must be freed" in wait_codes(node, ["quota_alarm", "quota_used"], admin)[0]["text"], "the figures")
    assert wait_codes(node, ["quota_alarm", "withheld_warning"], app)[0]["text"].endswith("[state] quota is nearly used up")


def test_more_quotas_than_the_metrics_have_are_counted_as_doctor_does(nodes):
    ctl, node = ready(nodes, raft_election="2s")
    ctl(f"put {'k' * 25} x")
    for size in range(1, 26):
        ctl(f"quota set {'k' * size} --max-keys 1")
    expected = [f for f in ctl.json("doctor --read-only")["findings"] if f["code"] == "quota_used"]
    assert "nearly used up: 15;" in expected[-1]["text"]
    wait_until(lambda: findings_at(node) == expected, "doctor's findings")


def test_doctor_hears_of_a_member_that_it_cannot_reach(nodes):
    def hide(node):
        node.options |= {"http-advertise": f"127.0.0.1:{free_port()}", "state-scrub": "0s"} if node.id == "n3" else {}
        return node

    a, b, _ = nodes.cluster(3, prepare=hide, raft_election="2s")
    for node in a, b:
        (finding,) = wait_codes(node, ["scrub_off"])
    assert finding["node"] == "n3" and Ctl(nodes, a).json("doctor --read-only", status=9)["findings"].count(finding) == 1


@preloads
def test_a_disk_that_hangs_is_a_problem_at_the_other_members_until_it_syncs_quickly_again(nodes):
    ctl, c = without_n3(nodes, raft_election="1s")
    illness = nodes.directory + "/illness"
    c.start(LD_PRELOAD=ROOT + "/build/tests/system/preload/sick_disk.so", SICK_DISK=illness)
    wait_codes(nodes.all[0], [])
    write_private(illness, "hang")
    ctl("put a 1")
    (finding,) = wait_codes(nodes.all[0], ["disk_slow"])
    assert finding["node"] == "n3" and "has not completed an fsync" in finding["text"]
    # The cluster stays idle, so that one sync still dominates the mean since the node's start.
    write_private(illness, "")
    wait_until(lambda: "per fsync" in str(findings_at(c)), "the end of the sync")
    ctl("put a 2")
    wait_codes(c, [])


def test_a_refused_reload_is_found_although_its_reason_is_not_utf8(nodes):
    file = write_private(nodes.directory + "/\udcff.conf", "")
    ctl, node = ready(nodes, config=file, raft_election="2s")
    write_private(file, "[raft]\nelection = soon\n")
    node.hang_up()
    (finding,) = wait_codes(node, ["reload_refused"])
    assert "\\xff.conf" in finding["text"] and finding in ctl.json("doctor --read-only")["findings"]
