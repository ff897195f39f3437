"""Repairs and removed nodes in a half upgraded cluster."""

import glob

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
