"""What watchers miss when they lose their node."""

import concurrent.futures
import pathlib
import signal
import time

import requests

from machine import Cluster, fill  # first: the path of tests/common comes with it

from nodes import PATIENCE, wait_until
from under_load import Load, is_ready, leader_of, status
from watch_crowd import metric, put_key
from watcher import Compacted, Watcher

WATCHERS = 100


def follow(watcher):
    """The changes up to the final one, or None if the watcher has to start over."""
    seen = []
    with watcher:
        try:
            while not seen or seen[-1][1] != "w/end":
                seen += [(e["modify"], e["key"]) for e in watcher.changes(1)]
        except Compacted:
            return None
    return seen


def stored_changes(node):
    """Each key is written once, so the state has all changes."""
    found, query = [], {"from": "w/", "to": "w0"}
    while page := requests.get(node.url + "/v1/kv", query, timeout=PATIENCE).json()["keys"]:
        found += [(item["modify"], item["key"]) for item in page]
        query["from"] = page[-1]["key"] + "\0"
    return set(found)


def kill_node(first, _second, _third):
    first.kill_all()


def restart_in_turn(*nodes):
    for node in nodes:
        node.stop()
        node.start()
        wait_until(lambda n=node: is_ready(n), f"{node.id} to be ready")
        time.sleep(1)


def replace_workers(first, _second, _third):
    before = set(first.workers().values())
    first.options["config"].write_text("[limits]\nrequest_bytes = 200MiB\n")
    first.hang_up()
    wait_until(lambda: not before & set(first.workers().values()), "the end of the old workers")


def move_to_image(first, second, third):
    """The watchers' node hangs meanwhile, so they arrive with positions from before the image."""
    last = status(second)["last"]
    second.kill_all()
    for name in first.workers().keys() - {"consensus"}:
        first.signal(signal.SIGSTOP, name)
    while status(third)["first"] <= last + 200:
        fill(third, 0, 2000)
    second.start().wait_log("installed a snapshot")
    wait_until(lambda: is_ready(second), f"{second.id} to be ready")
    first.kill_all()
    wait_until(lambda: metric(second, "watches") == WATCHERS, "the watchers to arrive")
    return f"{metric(second, 'window_misses_total'):.0f} reads below that node's window"


def with_file(node):
    node.options["config"] = pathlib.Path(node.data + ".conf")
    node.options["config"].write_text("")
    return node


def watch_through(name, fault, on_leader=True, **options):
    cluster = Cluster(**options)
    cluster.protect = with_file
    with concurrent.futures.ThreadPoolExecutor(WATCHERS) as pool, cluster:
        leader = leader_of(cluster.all)
        nodes = sorted(cluster.all, key=lambda n: n is leader, reverse=on_leader)
        watchers = [Watcher([n.http for n in nodes], form=("sse", "lines")[i % 2], prefix="w/") for i in range(WATCHERS)]
        results = pool.map(follow, watchers)
        load = Load(cluster.nodes, nodes, *"--rate 100 --connections 4 --tokens --prefix w/".split())
        load.wait_writes(200)
        remark = fault(*nodes) or ""
        load.wait_writes(200)
        load.stop()
        put_key(nodes[2], "w/end", "")
        wanted, seen = stored_changes(nodes[2]), [r for r in results if r is not None]
        figures = (
            len(wanted),
            sum(w.connections - 1 for w in watchers),
            WATCHERS - len(seen),
            sum(len(wanted - set(s)) for s in seen),
            sum(len(s) - len(wanted & set(s)) for s in seen),
            sum(s != sorted(s) for s in seen),
        )
        print(f"{name:30}{''.join(f'{f:13}' for f in figures)}  {remark}", flush=True)


def bench_watch_faults():
    titles = ("changes", "reconnects", "started over", "lost", "doubled", "out of order")
    print(f"\n{f'{WATCHERS} watchers, 100 puts/s':30}{''.join(f'{t:>13}' for t in titles)}")
    watch_through("kill -9 of the leader", kill_node)
    watch_through("rolling restart", restart_in_turn)
    watch_through("HUP that replaces all workers", replace_workers)
    watch_through("to a node that took an image", move_to_image, False, log_segment="64KiB", log_budget="256KiB", supervisor_silence="1h")
