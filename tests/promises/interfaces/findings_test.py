"""In a cluster that is being upgraded, doctor judges the old members as before."""

import json
import subprocess

from nodes import PATIENCE, wait_until
from under_load import status


def test_findings_about_an_old_member(old, new, nodes):
    a, b = nodes.node("n1", new.holdfastd), nodes.node("n2", old.holdfastd, state_scrub="0s")
    for node in a, b:
        node.options |= {"members": f"n1={a.peer}, n2={b.peer}", "raft-election": "2s"}
        node.start()

    def lasting(report):
        return [(f["code"], f["node"]) for f in report["findings"] if f["code"] not in ("cpu", "disk_sluggish", "version")]

    def doctor(build):
        words = [build.ctl, "-e", a.http, "--json", "doctor", "--read-only"]
        return lasting(json.loads(subprocess.check_output(words, timeout=PATIENCE)))

    expected = {("even_voters", None), ("scrub_off", "n2")}
    wait_until(lambda: (s := status(a)) and set(lasting(s)) == expected and status(b)["leader"], "the findings of the new member")
    assert doctor(new) == doctor(old) == [("scrub_off", "n2"), ("even_voters", None)]
    assert "does not know its type" not in b.log()
