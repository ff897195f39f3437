"""Both modes give the same verdict on a repair, and a damaged last batch gets one."""

import contextlib
import glob
import os
import pathlib
import socket

import pytest
import requests

from ctl import Ctl, ready
from forger import Wiretap
from launched import launch_cluster
from nodes import PATIENCE, wait_until
from offline import offline
from repair_test import DAMAGED, PAGE, is_back, put, segments, spoil_head
from under_load import leader_of, status, wait_equal, wait_ready

SMALL_LOG = {"log-segment": "64KiB", "log-budget": "256KiB"}
MODES = pytest.mark.parametrize("mode", ["holdfastd", "etcd"])


def cluster_in(mode, nodes, **options):
    """The leader comes first."""
    flags = (f"--holdfast-{name}={value}" for name, value in options.items())
    made = launch_cluster(nodes, 3, *flags) if mode == "etcd" else nodes.cluster(3, **options)
    wait_ready(made)
    leader = leader_of(made)
    return sorted(made, key=lambda node: node is not leader)


def files(node, pattern):
    return glob.glob(f"{node.data}/**/{pattern}", recursive=True)


def fill(node):
    for i in range(20):
        wait_until(lambda: put(node, f"k{i}", os.urandom(60000)).ok, "a write")


@MODES
def test_the_only_recent_state_is_not_given_up(nodes, mode):
    a, b, c = cluster_in(mode, nodes, **SMALL_LOG)
    c.stop()
    fill(a)
    fill(a)
    wait_until(lambda: status(b)["first"] > 25, "a compacted log")
    b.stop()
    a.kill_all()
    spoil_head(files(b, "state/state.db")[0])
    b.launch().wait_log("asking the others")
    if mode == "holdfastd":
        code, said = offline(c, "--recover-alone", "--yes")
        assert code != 0 and "it is corrupt, but may have newer data" in said
    c.launch()
    wait_until(lambda: b.process.poll() is not None or files(b, "*damaged-*"), "its verdict", 3 * PATIENCE)
    assert not files(b, "*damaged-*") and "its state has writes that the available voters lack" in b.log()
    assert b.wait_exit() == DAMAGED or mode == "etcd"
    a.launch(), b.launch()
    wait_until(lambda: is_back(b), "its repair")


@MODES
def test_a_second_state_is_repaired_while_the_first_waits_for_its_snapshot(nodes, mode):
    a, b, c = cluster_in(mode, nodes, **{"raft-image-rate": "64KiB", "raft-election": "3s"})
    assert all(put(a, f"k{i}", os.urandom(900_000)).ok for i in range(7))
    for node in b, c:
        node.stop()
        spoil_head(files(node, "state/state.db")[0])
        node.launch().wait_log("the state was set aside")
        wait_until(lambda: (status(node) or {}).get("leader"), "its leader")
    assert status(b)["quarantined"]


def test_a_state_is_repaired_without_a_token(nodes):
    ctl, _, _, c = ready(nodes, 3)
    ctl("access enable", HOLDFAST_TOKEN=ctl.json("access set boss --admin")["token"])
    c.stop()
    spoil_head(files(c, "state/state.db")[0])
    c.launch().wait_log("the state was set aside")


class Gate(Wiretap):
    """Ends the calls of the nodes in `barred` at their hello."""

    barred = ()

    def pass_on(self, s):
        with contextlib.suppress(OSError):
            if not self.heard[s] and any(node.http.encode() in s.recv(65536, socket.MSG_PEEK) for node in self.barred):
                s.recv(65536)
                s.shutdown(socket.SHUT_RDWR)
        super().pass_on(s)

    def answered_call(self):
        """An open connection on which both ends have spoken, or None."""
        return next((s for s, other in list(self.partner.items()) if self.heard.get(s) and self.heard.get(other)), None)


@pytest.fixture(name="gated")
def gated_cluster(nodes):
    """Three members, and the gate before the peer port of the last one, which is stopped."""

    def prepare(node):
        if node.id == "n3":
            gate.target, node.options["peer-advertise"] = node.peer, gate.address
        return node

    with Gate(None) as gate:
        a, b, c = nodes.cluster(3, prepare)
        wait_ready([a, b, c])
        c.stop()
        yield a, b, c, gate


def test_a_node_that_only_a_follower_can_call_is_repaired(gated):
    a, b, c, gate = gated
    gate.barred = [leader_of([a, b])]
    spoil_head(files(c, "state/state.db")[0])
    c.launch().wait_log("the state was set aside", 30 + PATIENCE)
    gate.barred = ()
    wait_until(lambda: is_back(c), "its repair")


def test_a_node_that_nobody_can_call_any_more_is_repaired(gated):
    a, b, c, gate = gated
    b.stop()
    wait_until(lambda: not status(a)["leader"], "the loss of the leader")
    spoil_head(segments(c)[0])
    c.launch().wait_log("asking the others")
    call = wait_until(gate.answered_call, "a call")
    gate.barred = [a, b]
    wait_until(lambda: call not in gate.partner, "the end of the call")
    b.start()
    c.wait_log("log, identity and state are set aside", 30 + PATIENCE)


def test_a_flipped_bit_in_the_last_batch_loses_no_write(nodes):
    a, b, c = cluster_in("holdfastd", nodes, **{"raft-election": "3s"})
    c.stop()
    assert put(a, "k", "a precious value").ok
    a.freeze(), b.freeze()
    a.kill_all(), b.kill_all()
    path = pathlib.Path(segments(b)[-1])
    log = bytearray(path.read_bytes())
    place = log.rindex(b"precious")
    log[place] ^= 1
    mark = (place // PAGE + 1) * PAGE
    log[mark:] = bytes(len(log) - mark)  # a power failure takes the clean mark
    path.write_bytes(log)
    c.start()
    b.launch().wait_log("no torn write explains")
    a.start()
    wait_until(lambda: is_back(b), "its repair")
    wait_equal([a, b, c])
    assert Ctl(nodes, b)("get k").out.strip() == requests.get(c.url + "/v1/kv/k", timeout=PATIENCE).text == "a precious value"
