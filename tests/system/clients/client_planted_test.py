"""The scenarios fail when the client has a bug. Each case plants one in a copy of the Python library."""
# tier: full
# needs: root

import shutil

import pytest

import client_faults_test as faults
import python_launch
from client_world import World

# Name: (file, right text, wrong text, the scenario that must fail, its number of nodes, its complaint).
BUGS = {
    "a new idempotency key for each attempt": (
        "_failover.py", '"Idempotency-Key": self.key', '"Idempotency-Key": secrets.token_hex(16)',
        faults.test_a_write_whose_response_is_lost_is_applied_once, 3, "applied twice"),
    "an abandoned connection is closed in order": (
        "_http.py", 'struct.pack("ii", 1, 0)', 'struct.pack("ii", 0, 0)',
        faults.test_an_abandoned_attempt_is_reset, 3, "still waits"),
    "the holder is told late": (
        "_leases.py", "LOST_AT = 3 / 4", "LOST_AT = 3",
        faults.test_a_holder_that_is_cut_off_is_told_before_its_successor, 3, "not told in time"),
    "a mirror keeps its keys when it starts over": (
        "_mirrors.py", "self._entries.clear()", "pass",
        faults.test_a_watch_starts_over_when_its_changes_are_compacted, 1, "the mirror differs"),
    "connections outlast close()": (
        "_failover.py", "await self.pool.close()", "pass",
        lambda world: (world.driver()("get", key="app/a"), world.finish()), 1, "sockets are left"),
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_planted_bug_is_found(nodes, tmp_path, bug):
    name, right, wrong, scenario, count, complaint = BUGS[bug]
    source = shutil.copytree(f"{python_launch.LIBRARY}/holdfast", tmp_path / "holdfast") / name
    assert source.read_text().count(right) == 1
    source.write_text(source.read_text().replace(right, wrong))
    world = World(nodes, python_launch.commands(tmp_path)["asyncio"], count)
    with pytest.raises(AssertionError, match=complaint):
        scenario(world)
