"""Repairs and removed nodes in a half upgraded cluster."""

import contextlib
import glob
import socket

import pytest

from either import by_etcd, by_holdfastd, request, requires, wait_for
from etcd_users import enable_auth
from verdict import unless


@pytest.mark.parametrize("form", [by_holdfastd, by_etcd])
@pytest.mark.parametrize("damaged_is_new", [False, True])
def test_a_repair_between_versions(old, new, verdict, form, damaged_is_new):
    requires(old.complete)
    group = stays, upgraded, damaged = form(old, 3)
    upgraded.stop()
    upgraded.start(new).ready()

    def files(pattern):
        return glob.glob(f"{damaged.data}/**/{pattern}", recursive=True)

    def is_whole():
        return [(m["role"], m["connected"]) for m in stays.status()["members"]] == [("voter", True)] * len(group)

    for leader in stays, upgraded:
        for part in "state/state.db", "log/*.log":
            damaged.stop()
            wait_for(lambda: leader.status()["confirmed"] or not request(leader.http, "POST", "/v1/leader"), "its leadership")
            before = files("*damaged-*")
            for path in files(part):
                with open(path, "r+b") as f:
                    f.write(b"U" * 600)
            damaged.start(new if damaged_is_new else old).ready()
            wait_for(is_whole, "three voters")
            title = f"{'a new' if damaged_is_new else 'an old'} node under {'an old' if leader is stays else 'a new'} leader"
            verdict.probe(f"stored: {title} repairs {part}, {form.__name__}",
                          unless(files("*damaged-*") != before and damaged.get("/v1/kv/first?level=stale")[0] == 200, damaged.log()))


def test_a_removed_node_passes_no_login_to_an_old_member(old, new, verdict):
    requires(old.complete)
    first, _, removed = by_holdfastd(old, 3)
    removed.stop()
    removed.start(new).ready()
    login = {"Authorization": "Bearer " + enable_auth(first).headers["Authorization"]}
    removed.wait_answer("/v1/kv/first", login)
    first.json("DELETE", "/v1/members/n3", None, login)
    removed.wait_log("this node was removed")
    statuses = {removed.get("/v1/kv/first", login)[0] for _ in range(4)}
    verdict.probe("stored: a removed node beside old members answers a login with 503", unless(statuses == {503}, str(statuses)))


def test_the_only_recent_state_is_kept_beside_an_old_voter_whose_log_is_long_but_wrong(old, new, verdict):
    requires(old.complete)
    stale, lost, damaged = by_holdfastd(old, 3, ["--log-segment", "64KiB", "--log-budget", "256KiB"])
    wait_for(lambda: stale.status()["confirmed"] or not request(stale.http, "POST", "/v1/leader"), "its leadership")
    committed = stale.status()["last"]
    for node in lost, damaged:
        node.freeze()
    with contextlib.ExitStack() as connections:
        for _ in range(60):
            connection = connections.enter_context(socket.create_connection(stale.http.rsplit(":", 1)))
            connection.sendall(b"PUT /v1/kv/unacknowledged HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
        wait_for(lambda: stale.status()["last"] >= committed + 60, "a tail that is not committed")
        for node in stale, lost, damaged:
            node.kill_all()
    lost.start(new), damaged.start(new).ready()
    while damaged.status()["first"] <= committed + 5:
        wait_for(lambda: request(lost.http, "PUT", "/v1/kv/large", b"x" * 60000)[0] < 300, "a write")
    assert damaged.status()["first"] < committed + 60
    damaged.stop()
    lost.kill_all()
    with open(f"{damaged.data}/state/state.db", "r+b") as f:
        f.write(b"U" * 600)
    stale.start(old), damaged.start(new)
    wait_for(lambda: not damaged.is_running() or glob.glob(f"{damaged.data}/*damaged-*"), "its verdict")
    verdict.probe("stored: a damaged node keeps its state beside an old voter with a wrong tail",
                  unless(not glob.glob(f"{damaged.data}/*damaged-*"), damaged.log()))
