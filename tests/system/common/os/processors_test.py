"""Workers and threads follow the processors that a node may use, not those of its host."""

import os
import pathlib
import re

from nodes import BUILD

OTHER_HOST = os.path.join(BUILD, "tests/system/preload/other_host.so")


def test_a_node_confined_to_one_of_96_processors_starts_one_http_worker_and_few_threads(nodes):
    node = nodes.node(http_workers=0)
    mine = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(mine)})
    try:
        node.launch(LD_PRELOAD=OTHER_HOST, HOST_PROCESSORS="96")
    finally:
        os.sched_setaffinity(0, mine)
    workers = int(node.wait_log(r"all workers have started http_workers=(\d+)")[1])
    threads = sum(len(os.listdir(f"/proc/{pid}/task")) for pid in node.pids())
    assert workers == 1 and threads < 40, f"{workers} HTTP workers, {threads} threads"


def tunables_of(node):
    """By worker. glibc cuts the value at each colon when it reads it."""
    texts = {name: pathlib.Path(f"/proc/{pid}/environ").read_text() for name, pid in node.workers().items()}
    return {name: found[1] for name, text in texts.items() if (found := re.search(r"GLIBC_TUNABLES=([^:\0]*)", text))}


def test_the_consensus_worker_asks_for_huge_pages_unless_the_operator_has_chosen(nodes):
    plain, tuned = nodes.node("n1"), nodes.node("n2")
    plain.launch()
    tuned.launch(GLIBC_TUNABLES="glibc.malloc.hugetlb=0")
    for node in (plain, tuned):
        node.wait_log("all workers have started")
    assert tunables_of(plain) == {"consensus": "glibc.malloc.hugetlb=1"}
    assert tunables_of(tuned)["consensus"] == "glibc.malloc.hugetlb=0"
