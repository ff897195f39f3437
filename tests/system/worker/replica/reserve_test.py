"""On a full disk, deletes live on the reserve. Nothing that they may do uses it up for good (docs/decisions/0065)."""

import itertools
import os
import uuid

import requests

from ctl import Ctl
from nodes import PATIENCE, wait_until
from small_disks import MIB, SEGMENT, fill, small_fixture  # noqa: F401
from under_load import status

SMALL = {"log_segment": SEGMENT, "log_budget": "4MiB"}


def ask(node, method, path, **how):
    return requests.request(method, f"{node.url}/v1/{path}", timeout=PATIENCE, **how)


def repeat_until_refused(call):
    """Returns the number of calls that were taken, and the last of 30 refusals in a row."""
    taken = itertools.count()
    number, refusals = next(taken), 0
    while refusals < 30:
        answer = call(number)
        number, refusals = (next(taken), 0) if answer.ok else (number, refusals + 1)
    return number, answer


def fill_with_values(node, size, query=lambda i: ""):
    def is_full():
        repeat_until_refused(lambda _: ask(node, "PUT", f"kv/junk/{(i := next(numbers)):05}{query(i)}", data=os.urandom(size)))
        return status(node)["full"]

    numbers = itertools.count()
    wait_until(is_full, "the disk to fill")


def test_remembered_answers_take_only_a_part_of_it(nodes, small):
    node = small(nodes.node(**SMALL), 48 * MIB).start()
    assert ask(node, "PUT", "kv/config", data="x" * 150000).ok
    fill_with_values(node, MIB // 4)
    fill(node, 5 * MIB)
    txn = {"then": [{"delete": {"key": "absent"}}, {"get": {"key": "config"}}]}
    taken, refusal = repeat_until_refused(lambda _: ask(node, "POST", "txn", json=txn, headers={"Idempotency-Key": uuid.uuid4().hex}))
    assert 0 < taken < 10 and "without an Idempotency-Key" in refusal.text
    wait_until(lambda: ask(node, "DELETE", "kv?prefix=junk/").ok, "a delete")
    wait_until(lambda: ask(node, "PUT", "kv/new", data="1").ok, "a put")


def test_the_log_gives_way_below_its_budget(nodes, small):
    node = small(nodes.node(log_segment=SEGMENT, log_budget="1GiB")).start()
    assert ask(node, "PUT", "kv/junk", data="1").ok
    fill(node, 5 * MIB)
    wait_until(lambda: status(node)["full"], "the node to be full")
    steps = [{"delete": {"key": os.urandom(1500).hex()}} for _ in range(50)]
    for _ in range(150):
        wait_until(lambda: ask(node, "POST", "batch", json=steps).ok, "a batch of deletes")
    assert status(node)["first"] > 1


def test_a_lease_that_does_not_fit_ends_in_smaller_parts(nodes, small):
    node = small(nodes.node(**SMALL)).start()
    assert ask(node, "POST", "leases", json={"ttl": "9m", "id": "7"}).ok
    for first in range(0, 1000, 50):
        steps = [{"put": {"key": f"{i:04000}", "value": "v", "lease": "7"}} for i in range(first, first + 50)]
        wait_until(lambda steps=steps: ask(node, "POST", "batch", json=steps).ok, "a batch")
    wait_until(lambda: fill(node, 5 * MIB) or status(node)["full"], "the node to be full")
    wait_until(lambda: ask(node, "DELETE", "leases/7").ok, "the revocation")
    wait_until(lambda: ask(node, "GET", "kv?count=1&limit=1").json()["count"] == 0, "all keys to end", 4 * PATIENCE)


def all_keys(node):
    after = None
    while True:
        page = ask(node, "GET", "kv", params={"keys": 1, "limit": 1000, "after": after}).json()
        yield from page["keys"]
        if not (after := page.get("next")):
            return


def test_the_garbage_of_detached_values_comes_back(nodes, small):
    """The values of the lease are more than the reserve, and less than a quarter of each file."""
    node = small(nodes.node(**SMALL), 160 * MIB).start()
    assert ask(node, "POST", "leases", json={"ttl": "9m", "id": "7", "end": "detach"}).ok
    fill_with_values(node, MIB // 16, lambda i: "?lease=7" if i % 6 == 0 else "")
    wait_until(lambda: ask(node, "DELETE", "leases/7").ok, "the revocation")
    wait_until(lambda: not any("lease" in key for key in all_keys(node)), "the end", 4 * PATIENCE)


def test_holdfastctl_deletes_with_what_is_left_of_it(nodes, small):
    node = small(nodes.node(**SMALL)).start()
    for first in range(0, 10000, 2000):
        steps = [{"put": {"key": f"junk/{i}", "value": "v"}} for i in range(first, first + 2000)]
        wait_until(lambda steps=steps: ask(node, "POST", "batch", json=steps).ok, "a batch")
    wait_until(lambda: fill(node, MIB) or status(node)["full"], "the node to be full")
    Ctl(nodes, node)("del --prefix junk/")
    assert ask(node, "GET", "kv?count=1&limit=1").json()["count"] == 0


def test_small_answers_count_with_their_own_size(nodes, small):
    node = small(nodes.node(**SMALL)).start()
    assert ask(node, "POST", "batch", json=[{"put": {"key": f"job/{i}", "value": "v"}} for i in range(300)]).ok
    wait_until(lambda: fill(node, 5 * MIB) or status(node)["full"], "the node to be full")
    for i in range(300):
        pop = {"then": [{"delete": {"key": f"job/{i}", "previous": True}}]}
        assert ask(node, "POST", "txn", json=pop, headers={"Idempotency-Key": uuid.uuid4().hex}).ok
