"""The past is data: it ends by its limits, a compaction, a full disk or damage, and for no other reason. What has ended stays so."""

import functools
import os
import pathlib
import resource

import pytest
import requests

from nodes import PATIENCE, restart_all, wait_until
from past import body_of
from under_load import metric_of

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


def test_a_lack_of_descriptors_delays_the_past_and_deletes_nothing(nodes):
    node = nodes.node(state_scrub="0s").start()
    first = put(node, "k", "first")
    put(node, "k", "second")
    fill_archive(node)
    restart_all([node])
    segments = segments_of(node)
    assert get(node, "k", None) == (200, "second")
    pid = node.workers()["consensus"]
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (min(set(range(len(used) + 1)) - used) - 1, limits[1]))
    for path in (f"kv/k?revision={first}", f"kv?prefix=k&revision={first}", "history/k", f"revision?revision={first + 1}"):
        answer = requests.get(f"{node.url}/v1/{path}", timeout=PATIENCE)
        assert answer.status_code == 503 and "descriptors" in answer.text, path
    third = put(node, "k", "third")
    node.wait_log("cannot open window/" + f"{third - 1:016x}")
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    assert get(node, "k", first) == (200, "first")
    assert node.workers()["consensus"] == pid and "damaged" not in node.log()
    assert node.stop() == 0
    assert get(node.start(), "k", first) == (200, "first")
    assert segments <= segments_of(node)
