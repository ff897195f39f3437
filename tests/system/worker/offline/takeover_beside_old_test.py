"""A node that is too old may have taken over from etcd already, and cannot say so."""

import os

import forger
from etcd_data import GUARD
from launched import launch
from migrations import keys, three_etcds
from nodes import wait_until


def test_no_takeover_begins_while_such_a_node_calls(nodes):
    def call_until(condition, what):
        def call():
            with forger.dial(a.peer) as s:
                s.sendall(forger.hello("c", cluster=77, level=14))
                forger.read_to_end(s)
            return condition()

        wait_until(call, what)

    a, b, c = three_etcds(nodes)
    for node in a, b, c:
        node.kill_all()
    launch(a).wait_log("waits until a majority")
    call_until(lambda: "member c runs forged, and this version works only beside" in a.log(), "the refusal")
    launch(b)
    call_until(lambda: "this member is up" in b.log(), "the end of its patience")
    assert not os.path.exists(f"{a.data}/{GUARD}") and "has taken over" not in a.log() + b.log()
    assert "first" in keys(a)
