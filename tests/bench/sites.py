"""Two sites that are 2 ms apart, and a third voter 80 ms from both, with and without priorities. It takes root."""

import concurrent.futures
import contextlib
import itertools
import os
import statistics
import subprocess
import tempfile
import time

import requests

import report
from distance import DELAY, enter_network_namespace
from machine import BUILD, ROOT

from nodes import PATIENCE, Node, Nodes, port_of, read_text, wait_until
from under_load import Load, leader_of, status, wait_equal, wait_ready

EAST, WEST, FAR = HOSTS = "127.0.0.11", "127.0.0.12", "127.0.0.13"
NEAR_MS, FAR_MS = 2, 80
PUTS = 11
RESTART_ROUNDS = 4
FAILOVERS = 9
TAKEOVER_SECONDS = 180


def iptables(line):
    subprocess.run(["iptables", *line.split()], check=True)


@contextlib.contextmanager
def delayed_sites():
    with subprocess.Popen([DELAY, "0", str(NEAR_MS / 2), "0"]) as near, subprocess.Popen([DELAY, "1", str(FAR_MS / 2), "0"]) as far:
        try:
            wait_until(lambda: read_text("/proc/self/net/netfilter/nfnetlink_queue").count("\n") == 2, "the queues of packets")
            for match, queue in (f"-s {FAR}", 1), (f"-d {FAR}", 1), (f"-s {EAST}", 0), (f"-s {WEST}", 0):
                iptables(f"-A INPUT {match} -j NFQUEUE --queue-num {queue}")
            yield
        finally:
            near.kill()
            far.kill()


@contextlib.contextmanager
def cluster_with(*priorities):
    def place(node):
        number = int(node.id[1:]) - 1
        node.peer = f"{HOSTS[number]}:{port_of(node.peer)}"
        node.options |= {"peer-source": HOSTS[number], "raft-priority": priorities[number]}
        return node

    with tempfile.TemporaryDirectory(prefix="bench-", dir=BUILD) as directory:
        nodes = Nodes(directory, http_workers=1)
        try:
            yield nodes, wait_ready(nodes.cluster(3, place))
        finally:
            nodes.clean_up()


def put_ms(node):
    begun = time.monotonic()
    while not requests.put(node.url + "/v1/kv/k", data=b"1", timeout=PATIENCE).ok:
        assert time.monotonic() < begun + PATIENCE
    return 1000 * (time.monotonic() - begun)


def median_put_ms(node):
    return statistics.median(put_ms(node) for _ in range(PUTS))


def lead_by(node):
    wait_until(lambda: requests.post(node.url + "/v1/leader", json={"id": node.id}, timeout=PATIENCE).ok, "a transfer")


def measure_restarts(cluster):
    """Returns the median put through the first site after each restart, and how often the far voter has led then."""
    medians, far_leads = [], 0
    for end, node in itertools.product((Node.stop, Node.kill_all), cluster * RESTART_ROUNDS):
        end(node)
        leader_of([other for other in cluster if other is not node])
        node.start()
        wait_equal(wait_ready(cluster))
        far_leads += leader_of(cluster) is cluster[2]
        medians.append(median_put_ms(cluster[0]))
    return medians, far_leads


def failover_ms(cluster, far_is_ahead):
    """From kill -9 of the leader until the other site acknowledges a put."""
    leader, other, far = cluster
    lead_by(leader)
    wait_equal(cluster)
    rule = f"INPUT -s {EAST} -d {WEST} -m length --length 600: -j DROP"
    if far_is_ahead:
        iptables(f"-I {rule}")
        requests.put(leader.url + "/v1/kv/k", data=os.urandom(1000), timeout=PATIENCE).raise_for_status()
        assert status(far)["last"] > status(other)["last"]
    begun = time.monotonic()
    leader.kill_all()
    if far_is_ahead:
        # The closed connection must not deliver what it still holds, so the other site hears of it by a reset.
        subprocess.run(["ss", "-K", "src", WEST, "dst", EAST], check=True, capture_output=True)
    put_ms(other)
    took = 1000 * (time.monotonic() - begun)
    assert leader_of([other, far]) is far or not far_is_ahead
    if far_is_ahead:
        iptables(f"-D {rule}")
    leader.start()
    wait_equal(wait_ready(cluster))
    return took


def measure_placement(*priorities):
    with cluster_with(*priorities) as (_, cluster):
        lead_by(cluster[0])
        medians, far_leads = measure_restarts(cluster)
        row = [", ".join(map(str, priorities)), statistics.median(medians), max(medians), f"{far_leads} of {len(medians)}"]
        for far_is_ahead in False, True:
            took = [failover_ms(cluster, far_is_ahead) for _ in range(FAILOVERS)]
            row += [statistics.median(took), max(took)]
        lead_by(cluster[0])
        cluster[1].stop()
        return [*row, median_put_ms(cluster[0])]


def measure_return():
    """With the default delay, under writes that are retried with their keys."""
    with cluster_with(2, 1, 0) as (nodes, cluster):
        lead_by(cluster[0])
        load = Load(nodes, cluster[:2], "--connections", "16", "--rate", "500", "--tokens")
        cluster[0].kill_all()
        load.wait_writes(200)
        begun = time.monotonic()
        cluster[0].start()
        wait_until(lambda: time.sleep(0.2) or leader_of(cluster) is cluster[0], "the takeover", TAKEOVER_SECONDS)
        took = time.monotonic() - begun
        load.wait_writes(500)
        return f"The preferred node took over {took:.0f} s after its start. Writes: {load.stop()['writes']}"


def measure_all():
    enter_network_namespace()
    with delayed_sites():
        columns = ("priorities", "put after a restart, ms", "worst", "the far voter leads", "failover, ms", "longest",
                   "the same, far voter ahead", "longest", "put with a site down")
        rows = [report.row(*measure_placement(*priorities)) for priorities in ((1, 1, 1), (1, 1, 0))]
        return "\n".join([report.head(*columns), *rows, "", measure_return()])


def run():
    """Returns the report."""
    subprocess.run(["make", "-s", "-C", ROOT, os.path.relpath(DELAY, ROOT)], check=True)
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        return pool.submit(measure_all).result()
