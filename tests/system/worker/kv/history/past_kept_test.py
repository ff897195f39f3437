"""The past is data: it ends by its limits, a compaction, a full disk or damage, and for no other reason. What has ended stays so."""
# needs: disk

import functools
import json
import os
import pathlib
import resource

import pytest
import requests

from nodes import PATIENCE, restart_all, wait_until
from past import body_of, list_at
from under_load import leader_of, metric_of, status, wait_equal

SMALL = {"log_segment": "64KiB", "state_cache": "4MiB", "window_memory": "512KiB"}


@pytest.fixture(autouse=True)
def small_nodes(nodes):
    nodes.node = functools.partial(nodes.node, **SMALL)


def put(node, key, value):
    answer = requests.put(f"{node.url}/v1/kv/{key}", data=value, timeout=PATIENCE)
    assert answer.status_code in (200, 201), answer.text
    return answer.json()["revision"]


def get(node, key, revision, **query):
    answer = requests.get(f"{node.url}/v1/kv/{key}", params={"revision": revision, **query}, timeout=PATIENCE)
    return answer.status_code, answer.text


def segments_of(node):
    return set(pathlib.Path(node.data, "window").glob("*.segment"))


def fill_archive(node):
    """Returns once the revisions so far have left the memory."""
    steps = [{"put": {"key": f"filler/{i}".ljust(500, "f"), "value": "v" * 200}} for i in range(10)]
    for _ in range(60):
        body_of(requests.post(node.url + "/v1/batch", json=steps, timeout=PATIENCE))
    wait_until(lambda: len(segments_of(node)) > 20, "the archive to fill")


def test_an_aged_value_does_not_return_after_a_restart(nodes):
    node = nodes.node(window_age="1h").start()
    first = put(node, "secret", "hunter2")
    last = put(node, "secret", "changed")
    assert node.stop() == 0
    window = {path: path.read_bytes() for path in pathlib.Path(node.data, "window").iterdir()}
    node.options["window-age"] = "1s"
    node.start()
    wait_until(lambda: metric_of(node, "window_floor") == last, "the value to age")
    assert get(node, "secret", first)[0] == 410
    assert node.stop() == 0
    # As in a segment that also has younger revisions.
    for path, content in window.items():
        path.write_bytes(content)
    node.options["window-age"] = "1h"
    assert get(node.start(), "secret", first)[0] == 410


def restart_without_open_window_file(node):
    """After a kill, the node might apply the last entries again, and open a file for them."""
    assert node.stop() == 0
    node.start()


def take_descriptors(pid):
    """Returns the former limits."""
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (min(set(range(len(used) + 1)) - used) - 1, limits[1]))
    return limits


def test_a_lack_of_descriptors_delays_the_past_and_deletes_nothing(nodes):
    node = nodes.node(state_scrub="0s").start()
    first = put(node, "k", "first")
    put(node, "k", "second")
    fill_archive(node)
    restart_without_open_window_file(node)
    segments = segments_of(node)
    assert get(node, "k", None) == (200, "second")
    pid = node.workers()["consensus"]
    limits = take_descriptors(pid)
    for path in (f"kv/k?revision={first}", f"kv?prefix=k&revision={first}", "history/k", f"revision?revision={first + 1}"):
        answer = requests.get(f"{node.url}/v1/{path}", timeout=PATIENCE)
        assert answer.status_code == 503 and "descriptors" in answer.text, path
    third = put(node, "k", "third")
    node.wait_log("cannot open window/" + f"{third - 1:016x}")
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    assert get(node, "k", first) == (200, "first")
    assert node.workers()["consensus"] == pid and "damaged" not in node.log() and "is corrupt" not in node.log()
    assert node.stop() == 0
    assert get(node.start(), "k", first) == (200, "first")
    assert segments <= segments_of(node)


@pytest.mark.parametrize("ends_by", ["a stop", "many writes"])
def test_a_worker_that_ends_without_descriptors_keeps_the_past(nodes, ends_by):
    node = nodes.node(state_scrub="0s").start()
    first = put(node, "k", "first")
    fill_archive(node)
    restart_without_open_window_file(node)
    assert get(node, "k", None) == (200, "first")
    pid = node.workers()["consensus"]
    take_descriptors(pid)
    second = put(node, "k", "second")
    node.wait_log("cannot open window/")
    if ends_by == "a stop":
        restart_all([node])
    while node.workers().get("consensus") == pid:
        requests.put(f"{node.url}/v1/kv/k", data="x" * 3000, timeout=PATIENCE)
    wait_until(lambda: get(node, "k", second) == (200, "second"), "the next worker")
    assert get(node, "k", first) == (200, "first")


def cut_logs(cluster):
    """From now on a newcomer gets an image."""
    wait_until(lambda: put(cluster[0], "ballast", "b" * 50000) and all(status(n)["first"] > 1 for n in cluster), "the logs to be cut")


def test_a_leader_that_lacks_the_past_asks_the_members(nodes):
    old = nodes.node("n1", log_budget="256KiB").start()
    first = put(old, "k", "first")
    put(old, "k", "second")
    cut_logs([old])
    # Without an archive they fetch nothing.
    new, other = (nodes.node(name, join=old.http, window_disk="512KiB") for name in ("n2", "n3"))
    for node in (new, other):
        node.start().wait_log("installed a snapshot")
        node.wait_log("cannot fetch the past")
    wait_equal([old, new, other])
    wait_until(lambda: requests.post(old.url + "/v1/leader", json={"id": "n2"}, timeout=PATIENCE).ok, "n2 to lead")
    assert leader_of([old, new, other]) is new
    for node, level in ((new, "stale"), (new, "leader"), (new, "linearizable"), (other, "leader"), (other, "linearizable")):
        assert metric_of(node, "window_floor") > first + 1
        assert get(node, "k", first, level=level) == (200, "first")
        assert [k.value for k in list_at(node, "k", first, level=level)] == ["first"]
    for node in (new, other):
        versions = body_of(requests.get(node.url + "/v1/history/k", timeout=PATIENCE))["versions"]
        assert [v["value"] for v in versions] == ["second", "first"]
        assert body_of(requests.get(node.url + "/v1/revision", params={"revision": first}, timeout=PATIENCE))["time"]
        with requests.get(node.url + "/v1/watch", params={"key": "k", "since": first}, stream=True, timeout=PATIENCE) as watch:
            events = (json.loads(line[5:]) for line in watch.iter_lines(1) if line.startswith(b"data:"))
            assert next(e["value"] for e in events if "value" in e) == "second"


def test_the_past_outlives_the_replacement_of_every_node(nodes):
    budget = {"log_budget": "256KiB", "window_memory": "4MiB"}
    cluster = nodes.cluster(3, **budget)
    values = {put(cluster[0], "k", value): value for value in ("small", "large" * 100000, "last")}
    steps = [{"put": {"key": f"many/{i:04}", "value": f"{i}" * 100}} for i in range(2000)]
    body_of(requests.post(cluster[0].url + "/v1/batch", json=steps, timeout=PATIENCE))
    deleted = body_of(requests.delete(cluster[0].url + "/v1/kv?prefix=many/", timeout=PATIENCE))["revision"]
    made = body_of(requests.get(cluster[0].url + "/v1/revision", params={"revision": deleted}, timeout=PATIENCE))["time"]
    cut_logs(cluster)
    for name in ("n4", "n5", "n6"):
        gone, *cluster = cluster
        cluster.append(nodes.node(name, join=cluster[0].http, **budget).start())
        cluster[-1].wait_log("installed a snapshot")
        cluster[-1].wait_log("fetched older revisions floor=1\n")
        wait_until(lambda gone=gone: requests.delete(f"{cluster[0].url}/v1/members/{gone.id}", timeout=PATIENCE).ok, "a removal")
        assert gone.stop() == 0
        cut_logs(cluster)
    restart_all(cluster)
    for node in cluster:
        assert all(get(node, "k", revision) == (200, value) for revision, value in values.items())
        assert [k.value for k in list_at(node, "many/", deleted - 1)] == [step["put"]["value"] for step in steps]
        assert body_of(requests.get(node.url + "/v1/revision", params={"revision": deleted}, timeout=PATIENCE))["time"] == made
        assert (metric_of(node, "window_floor"), metric_of(node, "window_fetching"), metric_of(node, "window_misses_total")) == (1, 0, 0)
