"""After a voter's disk was rolled back, the node that still has the lost writes stops serving, and keeps them."""

import shutil

import pytest
import requests

from ctl import Ctl, ready
from nodes import PATIENCE, wait_until
from offline import offline
from repair_test import DAMAGED, FILES, flip, put
from under_load import is_ready, leader_of, status, wait_equal

LOST = "holds acknowledged writes that the cluster has lost"


def lose_writes(nodes, shared=0, lost=20, later=1, size=1, grows=False, **options):
    """n1 has k=new, and the cluster k=newest. The numbers count writes. Returns a Ctl."""
    ctl, a, b, c = ready(nodes, 3, **options)
    assert all(put(a, "shared", b"s" * 60000).ok for _ in range(shared))
    wait_equal([a, b, c])
    c.stop()
    leader_of([a, b])
    b.freeze()
    shutil.copytree(b.data, b.data + ".copy", symlinks=True, ignore=shutil.ignore_patterns("run", "lock"))
    b.thaw()
    for _ in range(lost):
        wait_until(lambda: put(a, "filler", b"f" * size).ok, "a write")
    ctl("put k new")
    wait_equal([a, b])
    term = status(a)["term"]
    b.kill_all()
    a.stop()
    shutil.rmtree(b.data)
    shutil.move(b.data + ".copy", b.data)
    b.start(), c.start()
    others = Ctl(nodes, b, c)
    while status(leader_of([b, c]))["term"] <= term:
        others("transfer")
    for _ in range(later):
        wait_until(lambda: put(b, "k", "newest").ok, "a write")
    if grows:
        d = nodes.node("n4", join=b.http).start()
        wait_until(lambda: [m["role"] for m in status(d)["members"]] == ["voter"] * 4, "a new voter")
        others("transfer n4")
    a.start()
    return ctl


@pytest.mark.parametrize("how", [{}, {"later": 50}, {"shared": 30}, {"grows": True},
                                 {"size": 60000, "log_segment": "64KiB", "log_budget": "256KiB"}],
                         ids=["a shorter log", "a longer log", "a long common past", "an unknown leader", "a compacted log"])
def test_it_notices_without_a_request(nodes, how):
    lose_writes(nodes, **how)
    a = nodes.all[0]
    a.wait_log(LOST)
    assert requests.get(a.url + "/v1/kv/k", timeout=PATIENCE).status_code == 503 and not is_ready(a)


def test_it_keeps_them_until_an_operator_acts(nodes):
    ctl = lose_writes(nodes)
    a, b, c = nodes.all
    assert requests.get(a.url + "/v1/kv/k", timeout=PATIENCE).status_code in (503, 504)
    a.wait_log(LOST)
    assert ctl("get k").out.strip() == "newest"
    findings = ctl.json("doctor", status=9)["findings"]
    assert [(f["code"], f["node"]) for f in findings if f["severity"] == "problem"] == [("lost_writes", "n1")]
    for node in a, b, c:
        node.stop()
    assert LOST in a.start().log() and not is_ready(a)
    a.stop()
    identity = FILES["identity"](a)
    shutil.copy(identity, a.data + ".identity")
    flip(identity)
    assert a.launch().wait_exit() == DAMAGED and "will not repair itself: it holds acknowledged writes" in a.log()
    shutil.copy(a.data + ".identity", identity)
    assert offline(a, "--recover-alone", "--yes")[0] == 0
    assert Ctl(nodes, a.start())("get k").out.strip() == "new"
    a.stop()
    flip(identity)
    assert a.launch().wait_exit() == DAMAGED and "acknowledged writes" not in a.log().rpartition("became leader")[2]
