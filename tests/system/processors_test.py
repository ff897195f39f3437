"""Workers and threads follow the processors that a node may use, not those of its host."""

import os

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
    workers = int(node.wait_log(r"all workers are at work http_workers=(\d+)")[1])
    threads = sum(len(os.listdir(f"/proc/{pid}/task")) for pid in node.pids())
    assert workers == 1 and threads < 40, f"{workers} HTTP workers, {threads} threads"
