"""holdfastctl makes room on a disk that is too full for the answers that idempotency keys remember."""

import json
import uuid

from ctl import Ctl
from nodes import PATIENCE
from reserve_test import SMALL, ask, fill_with_values, repeat_until_refused
from small_disks import MIB, fill, small_fixture  # noqa: F401


def test_it_deletes_and_compacts_without_a_key(nodes, small):
    node = small(nodes.node(**SMALL), 48 * MIB).start()
    ctl = Ctl(nodes, node)
    assert ask(node, "PUT", "kv/config", data="x" * 150000).ok
    assert ask(node, "POST", "leases", json={"ttl": "9m", "id": "7"}).ok
    for key in ("a", "b/1"):
        ctl(f"put {key} 1")
    fill_with_values(node, MIB // 4)
    fill(node, 5 * MIB)
    txn = {"then": [{"delete": {"key": "absent"}}, {"get": {"key": "config"}}]}
    repeat_until_refused(lambda _: ask(node, "POST", "txn", json=txn, headers={"Idempotency-Key": uuid.uuid4().hex}))
    _, refusal = repeat_until_refused(lambda _: ask(node, "DELETE", "kv/absent", headers={"Idempotency-Key": uuid.uuid4().hex}))
    assert "without an Idempotency-Key" in refusal.text
    assert "deleted 1," in ctl("del a").out
    assert "deleted 1," in ctl("del --prefix b/").out
    ctl("lease revoke 7")
    ctl("compact 2")
    # The node may lack the room for the purge itself, but it is asked.
    purge = ctl.start("purge -o json", {})
    assert json.loads(purge.communicate(timeout=4 * PATIENCE)[0])["compacted"] == 2


def test_a_purge_before_any_compaction_says_so(nodes):
    ctl = Ctl(nodes, nodes.node().start())
    ctl("put a 1")
    done = ctl("purge")
    assert "nothing is compacted yet" in done.err and "missed" not in done.out
