"""A damaged node repairs itself in a half upgraded cluster, whichever version it and the leader run."""

import glob

import pytest

from either import by_etcd, by_holdfastd, request, requires, wait_for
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
