"""Priorities in a cluster that is half upgraded from a release without them."""

from either import by_holdfastd, guard, requires, wait_for
from nodes import bearer
from steady_writer import Load
from verdict import unless


def test_older_members_count_as_priority_1(old, new, verdict):
    requires(old.complete and "priority_delay" not in old.manual)
    older, preferred, tie_breaker = group = by_holdfastd(old, 3, [])
    root = bearer(guard(older)["root"])

    def members():
        return {member["id"]: member for member in tie_breaker.json("GET", "/v1/members", None, root)["members"]}

    def upgrade(node, priority):
        node.stop()
        node.args += ["--raft-priority", str(priority), "--raft-priority-delay", "1s"]
        node.start(new).ready()

    with Load(group, root) as load:
        upgrade(tie_breaker, 0)
        wait_for(lambda: older.json("POST", "/v1/leader", {"id": "n1"}, root), "an older leader")
        upgrade(preferred, 2)
        wait_for(lambda: members()["n2"]["leader"], "the takeover from an older leader")
        load.wait_more(50)
        preferred.stop()
        successor = wait_for(lambda: [name for name in ("n1", "n3") if members()[name]["leader"]], "a successor")
        priorities = [members()[node.id]["priority"] for node in group]
    verdict.probe("stored: older members count as priority 1",
                  unless((successor, priorities) == (["n1"], [1, 2, 0]), f"{successor} {priorities}"))
