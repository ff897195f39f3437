"""Filesystems that somebody else fills (docs/decisions/0009): a node is full before a write fails, says so, and comes
back by itself.

Each node has a small filesystem of its own, and a foreign file on it takes what is free."""

import os
import re

import pytest
import requests

from nodes import wait_until
from overwrites import Overwrites, bytes_on_disk
from past import Compacted, list_at
from small_disks import MIB, SEGMENT, empty, fill, free, small_fixture, squeeze  # noqa: F401
from under_load import Load, check_history, leader_of, status, wait_equal, wait_ready


def put(node, key, value=b"1"):
    return requests.put(f"{node.url}/v1/kv/{key}", data=value, timeout=30)


def get(node, key, level="linearizable"):
    return requests.get(f"{node.url}/v1/kv/{key}?level={level}", timeout=30)


def ready(node):
    answer = requests.get(node.url + "/readyz?verbose", timeout=30)
    return answer.status_code, answer.text


def metric(node, name):
    for line in requests.get(node.url + "/metrics", timeout=30).text.splitlines():
        if line.startswith(name + " "):
            return float(line.split()[1])
    pytest.fail(f"there is no metric {name}")


def wait_full(node):
    wait_until(lambda: (s := status(node)) and s["full"], f"{node.id} to be full")
    found = node.wait_log(r"the filesystem is full: this node rejects writes until there is more space free=(\d+) mark=(\d+) ballast=(\d+)")
    assert int(found[1]) < int(found[2]) == 6 * MIB or int(found[3]) < 9 * MIB
    code, text = ready(node)
    assert code == 503
    assert "FAIL room: the filesystem is full: no writes are accepted" in text
    assert metric(node, "holdfast_full") == 1


def wait_room(node):
    wait_until(lambda: (s := status(node)) and not s["full"], f"{node.id} to have room")
    node.wait_log(r"the filesystem has free space again: this node accepts writes free=\d+ mark=\d+ ballast=9437184")
    assert "ok   room: there is room on the filesystem" in ready(node)[1]
    assert metric(node, "holdfast_full") == 0
    assert os.stat(os.path.join(node.data, "ballast")).st_blocks * 512 == 9 * MIB


def refused(answer):
    assert answer.status_code == 503, answer.text
    assert answer.headers["Retry-After"]
    assert answer.json()["code"] == "full"
    assert answer.json()["applied"] == "no"
    found = re.search(r"free_bytes(?: is (\d+), free_mark is (\d+))?", answer.json()["error"])
    assert found and found[2] in (None, str(6 * MIB)), answer.text  # the leader's are not known elsewhere
    return True


def sweeps(leader):
    return metric(leader, "holdfast_expiry_entries_total")


def entries_but_sweeps(leader):
    """A leader that lacks room sweeps expired tokens, by entries of its own."""
    def between_sweeps():
        swept, last = sweeps(leader), status(leader)["last"]
        return sweeps(leader) == swept and last - swept

    return wait_until(between_sweeps, "a moment without a sweep")


def test_one_node_is_full_then_two_then_none_under_load(nodes, small):
    made = nodes.cluster(3, prepare=small, log_segment=SEGMENT)
    first = leader_of(made)
    pids = {n.id: n.workers()["consensus"] for n in made}
    load = Load(nodes, made, "--connections", "4", "--tokens", "--retry", "20", "--reads", "30", "--value-size", "200")
    load.wait_writes(200)

    # The leader's filesystem, to the last byte: it hands over, and the others go on.
    fill(first)
    wait_full(first)
    others = [n for n in made if n is not first]
    second = leader_of(others)
    wait_until(lambda: status(first)["role"] == "follower", "the full leader to follow")
    assert put(first, "passed", b"on").ok
    load.wait_writes(200)
    assert get(first, "passed").content == get(first, "passed", "stale").content == b"on"

    # The next leader's too: a majority is full, and no write is accepted, whichever node is asked.
    fill(second)
    wait_full(second)
    third = next(n for n in others if n is not second)
    wait_until(lambda: leader_of(made) is third, "the last one with room to lead")
    for n in made:
        wait_until(lambda: put(n, "refused").status_code == 503 and refused(put(n, "refused")), "a refusal")
    before = entries_but_sweeps(third)
    for _ in range(3):
        for n in (second, third):
            assert get(n, "refused").status_code == 404
    assert "ok   room" in ready(third)[1]
    assert entries_but_sweeps(third) == before, "a write was proposed"

    # Space comes back, and so does everything.
    empty(first)
    empty(second)
    wait_room(first)
    wait_room(second)
    load.wait_writes(200)
    figures = load.stop()
    wait_equal(made)
    check_history([load], made, least=500)
    print(f"writes: {figures['writes']}")
    assert pids == {n.id: n.workers()["consensus"] for n in made}, "a worker ended"


def test_a_cluster_of_one_is_full_and_comes_back(nodes, small):
    n = small(nodes.node("n1", log_segment=SEGMENT)).start()
    assert put(n, "before").ok
    pid = n.workers()["consensus"]
    load = Load(nodes, [n], "--connections", "4", "--tokens", "--retry", "20", "--value-size", "200")
    load.wait_writes(200)
    fill(n)
    wait_full(n)
    wait_until(lambda: put(n, "refused").status_code == 503 and refused(put(n, "refused")), "a refusal")
    assert get(n, "before").content == b"1"
    assert get(n, "refused").status_code == 404

    # Killed and started on the full filesystem, it starts on what it has put by, and reads.
    n.kill_all()
    n.start()
    n.wait_log(r"the filesystem is full")
    assert get(n, "before").content == b"1"
    refused(put(n, "refused"))
    pid = n.workers()["consensus"]

    empty(n)
    wait_room(n)
    load.wait_writes(200)
    load.stop()
    check_history([load], [n], least=200)
    assert n.workers()["consensus"] == pid, "the worker ended"


def test_a_node_without_room_to_begin_says_so_and_ends(nodes, small):
    n = small(nodes.node("n1", log_segment=SEGMENT))
    fill(n)
    n.launch()
    assert n.wait_exit() == 69
    assert f"cannot start from {n.data}: no space is left on the device" in n.log()
    empty(n)
    n.start()
    assert put(n, "after").ok


def test_a_full_follower_catches_up_when_it_has_room(nodes, small):
    made = wait_ready(nodes.cluster(3, prepare=small, log_segment=SEGMENT))
    leader = leader_of(made)
    full = next(n for n in made if n is not leader)
    fill(full, leave=3 * MIB)
    wait_full(full)
    # The leader sends entries until an answer tells it. These reads bring one about.
    assert [get(n, "k0").status_code for n in (leader, full, full)] == [404] * 3
    left, last = free(full), status(full)["last"]
    for i in range(24):
        assert put(leader, f"k{i}", os.urandom(MIB)).ok
    assert status(full)["applied"] < status(leader)["applied"]
    # One entry may still slip through. It lies both in the log and in a value file.
    assert status(full)["last"] <= last + 1 and free(full) > left - 2 * MIB - MIB // 4, "it was fed"
    empty(full)
    wait_room(full)
    wait_equal(made)


def test_the_files_of_the_window_give_way_before_the_node_is_full(nodes, small):
    node = small(nodes.node(log_segment=SEGMENT)).start()
    first, *_ = (put(node, "k", b"%d" % i * 100).json()["revision"] for i in range(10))
    window = os.path.join(node.data, "window")
    wait_until(lambda: os.listdir(window), "the next commit to save the window")
    fill(node, leave=10 * MIB)
    node.wait_log("the window is kept in memory only, so a restart will lose the history of past revisions: disk space is short")
    last = put(node, "k").json()["revision"]
    assert not os.listdir(window) and "the filesystem is full" not in node.log()
    assert [k.value for k in list_at(node, "k", first)] == ["0" * 100]
    empty(node)
    assert node.stop() == 0
    assert put(node.start(), "k", b"2").ok
    wait_until(lambda: os.listdir(window), "the next commit to save the window")
    assert [k.value for k in list_at(node, "k", last)] == ["1"]
    with pytest.raises(Compacted):
        list_at(node, "k", last - 1)


# A full node cuts its logs and drops the window's files, which gives back up to 2.4 MiB here, and it has room at 7.5 MiB. With more
# left, the collector may be done after less than 2 MiB.
@pytest.mark.parametrize("leave", [3 * MIB, 0])
def test_the_collector_makes_room_on_a_full_disk(nodes, small, leave):
    node = small(nodes.node(log_segment=SEGMENT, log_budget="4MiB")).start()
    writer = Overwrites(node, keys=1000, sizes=[30000])
    # Every file keeps live values, and there is too little garbage for a disk that has room.
    writer.commit(node, {key: None for i, key in enumerate(writer.keys) if i % 3 == 0})
    # A start ends with a checkpoint. After that the log is cut to its budget.
    assert node.stop() == 0
    node.start()
    wait_until(lambda: len(os.listdir(node.data + "/log")) < 10, "the log to be cut")
    before, pid = bytes_on_disk(node), node.workers()["consensus"]
    assert metric(node, "holdfast_value_moved_bytes_total") == 0
    wait_until(lambda: "the filesystem is full" in node.log() or fill(node, leave), "the node to be full")
    wait_room(node)
    assert bytes_on_disk(node) < before - 2 * MIB and metric(node, "holdfast_value_moved_bytes_total") > 0
    writer.churn(node, 1)
    writer.expect(node, writer.last)
    assert node.workers()["consensus"] == pid, "the worker ended"


def test_a_delete_that_would_outgrow_the_disk_is_refused(nodes, small):
    node = small(nodes.node(log_segment=SEGMENT, log_budget="4MiB")).start()
    for first in range(0, 30000, 2000):
        steps = [{"put": {"key": f"many/{i:05}", "value": "v"}} for i in range(first, first + 2000)]
        assert requests.post(node.url + "/v1/batch", json=steps, timeout=60).status_code == 200
    squeeze(node, 16 * MIB)
    refused = requests.delete(node.url + "/v1/kv?prefix=many/", timeout=60)
    assert refused.status_code == 413 and "short of space" in refused.text and refused.json()["applied"] == "no"
    assert requests.delete(node.url + "/v1/kv?prefix=many/0", timeout=60).json()["deleted"] == 10000
