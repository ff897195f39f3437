"""holdfastctl doctor names the cause first, in clusters that are broken on purpose."""

import contextlib
import os
import re
import resource
import shutil
import signal
import subprocess

import pytest

from credentials import Authority, new_secret, with_certificate, with_https, with_secrets, write_private
from ctl import Ctl, Relay, ready, wait_connected
from firewall import closed_port
from full_disk_test import metric, wait_full
from small_disks import SEGMENT, fill, small_fixture  # pylint: disable=unused-import
from nodes import ROOT, SANITIZED, free_port, wait_until
from offline import wrong_clock
from under_load import leader_of, status

preloads = pytest.mark.skipif(SANITIZED, reason="not applicable: nothing can be preloaded before the sanitizers")


def first_finding(ctl, options=""):
    return re.search(r"\n1\. problem: (.*\n   remedy: .*)", ctl(f"doctor {options}", 9).out)[1]


def findings(ctl, code, **how):
    return [f for f in ctl.json("doctor --read-only", **how)["findings"] if f["code"] == code]


def without_n3(nodes, **options):
    ctl, a, b, c = ready(nodes, 3, **options)
    c.stop()
    leader_of([a, b])
    return ctl, c


def test_a_new_node_is_healthy_and_founds_no_cluster(nodes):
    node = nodes.node().start()
    ctl = Ctl(nodes, node)
    ctl("wait-ready")
    ctl("status")
    ctl("doctor")
    assert status(node)["cluster"] is None
    assert "[http] listen" in first_finding(ctl, f"-e {node.peer}")


def test_a_cluster_that_is_not_formed(nodes):
    node = nodes.node()
    node.options["members"] = f"n1={node.peer}, n2=127.0.0.1:{free_port()}"
    ctl = Ctl(nodes, node.start())
    assert " ago" not in ctl("status", 9).out
    assert re.match("n1: the cluster has not formed.*\n.*start the other", first_finding(ctl))


@pytest.mark.smoke
def test_healthy_then_one_down_then_the_majority(nodes):
    ctl, a, b, c = ready(nodes, 3, raft_election="1s")
    ctl("doctor")
    assert status(a)["revision"] == 1
    c.stop()
    assert re.match(r"n3: gives no status.*\n.*systemctl start", first_finding(ctl))
    b.kill_all()
    wait_until(lambda: (s := status(a)) and s["leader"] is None)
    assert "needs 2 of the 3 voters, and these are missing: n2 n3" in first_finding(ctl, f"-e {a.http}")
    assert "doctor" in ctl("get a -t 1s", 5).err


def test_one_peer_unreachable(nodes):
    ctl, c = without_n3(nodes)
    with closed_port(c.peer.split(":")[1]):
        c.start()
        assert re.match(f"n3: is running, but .* cannot reach its peer port {c.peer}", first_finding(ctl))


def test_wrong_secret(nodes):
    secret = new_secret()
    ctl, c = without_n3(nodes, prepare=lambda n: with_secrets(n, secret))
    with_secrets(c, new_secret()).start()
    assert re.match(r"n3: has no connection.*\n.*secret", first_finding(ctl))


@preloads
def test_slow_disk(nodes):
    ctl, c = without_n3(nodes)
    illness = nodes.directory + "/illness"
    c.start(LD_PRELOAD=ROOT + "/build/tests/system/preload/sick_disk.so", SICK_DISK=illness)
    ctl("wait-ready")
    write_private(illness, "slow 70")
    assert re.search("warning: n3: takes .* per fsync, which is slow: .* below 50 ms, and above 250 ms", ctl("doctor").out)
    write_private(illness, "slow 700")
    assert re.search("problem: n3: takes .* per fsync; an election timeout of 500 ms", ctl("doctor", 9).out)


def test_full_disk(nodes, small):
    ctl, _, _, c = ready(nodes, 3, prepare=lambda n: small(n) if n.id == "n3" else n, log_segment=SEGMENT)
    fill(c)
    wait_full(c)
    assert re.match(r"n3: rejects writes.*\n.*df -h", first_finding(ctl))


@pytest.mark.parametrize("required, code, exit_status", [("yes", "unaudited", 9), ("no", "audit_stuck", 0)])
def test_audit_log_and_backups_that_cannot_be_written(nodes, required, code, exit_status):
    folder = nodes.directory + "/missing"
    node = nodes.node(audit_file=folder + "/audit", audit_required=required, backup_directory=folder)
    node.options["members"] = f"n1={node.peer}"
    ctl = Ctl(nodes, node.start())
    node.wait_log("cannot write the audit log")
    node.wait_log("a scheduled backup failed")
    assert {code, "backup_fails"} <= {f["code"] for f in ctl.json("doctor --read-only", status=exit_status)["findings"]}
    os.mkdir(folder)
    node.hang_up()
    wait_until(lambda: not re.search("audit log|backup", ctl.start("doctor --read-only").communicate()[0].decode()))
    ctl("doctor")


def test_a_node_without_a_token_could_not_repair_itself(nodes):
    authority = Authority(nodes)
    ctl, a, b = ready(nodes, 2, prepare=lambda n: with_https(n, authority) if n.id == "n1" else n, raft_election="1s")
    token = ctl.env["HOLDFAST_TOKEN_FILE"] = write_private(nodes.directory + "/token", ctl("access set root --admin").out)

    def warned():
        return [f["node"] for f in findings(ctl, "no_token")]

    assert warned() == []
    ctl("access enable")
    wait_until(lambda: warned() == ["n1", "n2"])
    ctl("access set nodes --admin --certificate-name n1")
    assert warned() == ["n2"]
    b.options["cluster_token_file"] = token
    b.stop()
    b.launch()
    ctl("wait-ready --cluster")
    wait_until(lambda: ctl.start("doctor --read-only").wait() == 0)
    assert warned() == []


def test_a_wiped_node_is_told_the_command_that_brings_it_back(nodes):
    ctl, c = without_n3(nodes)
    shutil.rmtree(c.data)
    c.start().wait_log("this node has no data")
    text, remedy = first_finding(ctl, "--read-only").split("\n")
    assert re.match(r"n3: .*\[cluster\] join.*--new-cluster", text)
    assert "holdfastd -T" in remedy and "holdfastctl config" not in remedy
    command = re.search(r"holdfastctl (add --replace n3 \S+)\. ", remedy)[1]
    ctl(f"{command} --voter -e {c.http},{ctl.env['HOLDFAST_ENDPOINTS']}")
    wait_until(lambda: status(c)["cluster"] is not None)


def test_wiped_voters_without_a_leader_are_sent_to_their_mounts_and_to_lost_quorum(nodes):
    ctl, a, b, c = ready(nodes, 3)
    for node in (b, c):
        node.kill_all()
    wait_until(lambda: (s := status(a)) and s["leader"] is None)

    def start_empty(node):
        shutil.rmtree(node.data)
        node.start().wait_log("this node has no data, and (its id|another listed node)")

    start_empty(b)
    assert "remedy: start the missing voters" in first_finding(ctl, "--read-only")  # n3 would make a quorum
    start_empty(c)
    assert re.search("missing: n2 n3\n.*running without their data.*mount.*Lost quorum", first_finding(ctl, "--read-only"))
    wiped = findings(ctl, "no_place", status=9)
    assert [f["node"] for f in wiped] == ["n2", "n3"]
    for f in wiped:
        assert re.search("Joining needs a leader.*Lost quorum.*--new-cluster, which starts an empty cluster$", f["text"])
        assert re.search("mount.*Lost quorum", f["remedy"]) and "--replace" not in f["remedy"]


def test_wrong_cluster(nodes):
    ctl, c = without_n3(nodes)
    shutil.rmtree(c.data)
    del c.options["members"]
    peer, c.peer = c.peer, f"127.0.0.1:{free_port()}"
    ctl(f"put a 1 -e {c.start().http}")
    c.stop()
    c.peer = peer
    c.start().wait_log("this node has stopped serving")
    assert first_finding(ctl).startswith("n3: this node has stopped serving")
    c.stop()
    c.options["cluster-new-cluster"] = "yes"
    c.start()
    assert first_finding(ctl).startswith(f"n3: belongs to cluster {status(c)['cluster']}, but ")


def test_expired_certificate(nodes):
    authority = Authority(nodes)
    ctl, c = without_n3(nodes, prepare=lambda n: with_certificate(n, authority, days=5 if n.id == "n1" else 90))
    with_https(with_certificate(c, authority, days=-2), authority, days=-2).start()
    assert re.match("n3: a certificate in .* expired 2 d ago", first_finding(ctl))
    assert [f["node"] for f in findings(ctl, "certificate_ending", status=9)] == ["n1"]
    assert "replace the certificate" in first_finding(ctl, f"-e {c.https} --tls-ca {authority.path}")


@preloads
def test_clock_off(nodes):
    ctl, c = without_n3(nodes, raft_election="1s")
    c.start(**wrong_clock("+2h"))
    ctl("wait-ready")
    wait_connected(nodes.all)
    assert re.findall(r"warning: (.*): its clock is 2 h ahead", ctl("doctor --read-only").out) == ["n3"]
    assert [f["node"] for f in findings(ctl, "clock", **wrong_clock("-1h"))] == ["n3", "this machine"]
    c.stop()


def test_wrong_address(nodes):
    ctl, c = without_n3(nodes)
    old, c.peer = c.peer, f"127.0.0.1:{free_port()}"
    c.options["peer-advertise"] = old
    c.start()
    assert first_finding(ctl).startswith(f"n3: is at {c.peer}, but the other nodes expect it at {old}")


def test_versions_and_restarts(nodes):
    ctl, a, b = ready(nodes, 2, raft_election="1s")
    a.kill("http 0")
    a.wait_workers()
    with Relay(b, lambda n, answer: re.sub(rb'"version": "\d', b'"version": "9', answer)) as relay:
        report = ctl.json(f"doctor --read-only -e {a.http},{relay.http}")
    assert {"version", "restarts", "even_voters"} <= {f["code"] for f in report["findings"]}


def test_descriptors_and_cpu(nodes):
    ctl, node = ready(nodes, supervisor_silence="5s", raft_election="1s")
    pid, cpu = node.workers()["http 0"], {min(os.sched_getaffinity(0))}
    with contextlib.ExitStack() as stack:
        for rival in (subprocess.Popen(["sh", "-c", "while :; do :; done"]), ctl.start("bench --writes 0 --duration 1m")):
            stack.enter_context(rival)
            stack.callback(rival.send_signal, signal.SIGTERM)
            os.sched_setaffinity(rival.pid, cpu)
        os.sched_setaffinity(pid, cpu)
        os.setpriority(os.PRIO_PROCESS, pid, 10)
        wait_until(lambda: any("http-0" in f["text"] for f in findings(ctl, "cpu")))
    limit = len(os.listdir(f"/proc/{node.process.pid}/fd")) + 4
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (limit, limit))
    wait_until(lambda: metric(node, 'process_max_fds{process="supervisor"}') == limit)
    assert f"of {limit} file descriptors" in first_finding(ctl)


def test_unit_settings(nodes):
    ctl, node = ready(nodes)
    shown = "Id=holdfast.service LoadState=loaded ActiveState=failed ExecMainStatus=78 '' "
    shown += "Id=holdfast@a.service LoadState=loaded ActiveState=active Restart=no KillMode=mixed LimitNOFILE=1024"
    os.chmod(write_private(nodes.directory + "/systemctl", f"#!/bin/sh\nprintf '%s\\n' {shown}\n"), 0o700)
    assert [f["text"].split(":")[0] for f in findings(ctl, "unit_setting")] == ["has Restart=no", "has LimitNOFILE=1024"]
    node.stop()
    assert re.match("holdfast.service: is failed.* 78", first_finding(ctl))


def test_units_that_do_not_run(nodes):
    ctl, _ = without_n3(nodes)
    shown = "Id=holdfast.service LoadState=loaded ActiveState=inactive UnitFileState=disabled '' "
    for name, state in (("n1", "inactive"), ("n3", "inactive"), ("n4", "failed")):
        shown += f"Id=holdfast@{name}.service LoadState=loaded ActiveState={state} '' "
    os.chmod(write_private(nodes.directory + "/systemctl", f"#!/bin/sh\nprintf '%s\\n' {shown}\n"), 0o700)
    said = re.findall(r"(\w+): (\S+)\.service: is", ctl("doctor --read-only", 9).out)
    assert said == [("problem", "holdfast@n3"), ("warning", "holdfast@n4")]
    assert "holdfast.service" not in ctl(f"doctor -e 127.0.0.1:{free_port()}", 9).out
