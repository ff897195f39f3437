"""Which threads a request wakes, and where the workers run."""

import glob
import os
import re

import requests

from nodes import read_text, wait_until

REQUESTS = 300


def threads_of(pid):
    return [int(os.path.basename(path)) for path in glob.glob(f"/proc/{pid}/task/*")]


def wakeups(node, name):
    statuses = [read_text(f"/proc/{thread}/status") for pid in node.workers().values() for thread in threads_of(pid)]
    counts = [int(re.search(r"\nvoluntary_ctxt_switches:\s+(\d+)", s)[1]) for s in statuses if s.startswith(f"Name:\t{name}")]
    assert counts
    return sum(counts)


def test_requests_wake_no_thread_of_nng_also_after_a_restart(nodes):
    node = nodes.node().start()
    for _ in range(2):
        wait_until(lambda: requests.put(node.url + "/v1/kv/a", data=b"1", timeout=30).ok, "a write")
        before = wakeups(node, "nng")
        with requests.Session() as session:
            assert all(session.get(node.url + "/v1/kv/a", timeout=30).ok for _ in range(REQUESTS))
        assert wakeups(node, "nng") - before < REQUESTS / 10
        node.kill("consensus")
        node.wait_workers()


def test_all_threads_of_a_worker_follow_the_scheduling_options(nodes):
    first, last = min(os.sched_getaffinity(0)), max(os.sched_getaffinity(0))
    node = nodes.node(node_cpus=f"{last}, {first}", node_sched_batch="yes", http_workers=2).start()
    for name, pid in node.workers().items():
        for thread in threads_of(pid):
            assert os.sched_getaffinity(thread) == {last if name == "consensus" else first}
            assert os.sched_getscheduler(thread) == os.SCHED_BATCH


def test_a_missing_processor_is_a_warning_and_a_bad_list_an_error(nodes):
    nodes.node(node_cpus="999").start().wait_log("cannot run on CPU 999")
    node = nodes.node("n2", node_cpus="0-1").launch()
    assert node.wait_exit() != 0
    assert "it must be a list of numbers" in node.log()
