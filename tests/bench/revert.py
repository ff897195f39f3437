"""A prefix is deleted by mistake and put back by holdfastctl revert, on three nodes under other load."""

import hashlib
import os
import subprocess
import time

import requests

from machine import KEYS, VALUE_BYTES, Cluster, show_machine
from nodes import BUILD
from under_load import Load, leader_of, wait_equal

BATCH = 1000
SECONDS_MOST = 3600


def run_ctl(cluster, *words):
    command = [f"{BUILD}/holdfastctl", "--config", os.devnull, "--endpoints", ",".join(n.http for n in cluster.all), *words]
    return subprocess.run(command, env=cluster.nodes.environment(), stdout=subprocess.PIPE, check=True, timeout=SECONDS_MOST).stdout


def digest(cluster):
    return hashlib.sha256(run_ctl(cluster, "list", "app/", "--values")).hexdigest()[:16]


def fill_prefix(node, keys):
    """Returns the last revision."""
    for first in range(0, keys, BATCH):
        values = {f"app/{n:08}": os.urandom(VALUE_BYTES // 2).hex() for n in range(first, min(first + BATCH, keys))}
        steps = [{"put": {"key": key, "value": value}} for key, value in values.items()]
        answer = requests.post(node.url + "/v1/txn", json={"then": steps}, timeout=SECONDS_MOST)
        answer.raise_for_status()
    return answer.json()["revision"]


def bench_revert(keys=50000):
    with Cluster() as cluster:
        show_machine(cluster.nodes.directory)
        good, before = fill_prefix(leader_of(cluster.all), keys), digest(cluster)
        load = Load(cluster.nodes, cluster.all, *f"--connections 16 --rate 2000 --prefix other/ --keys {KEYS}".split(), history=False)
        time.sleep(2)
        print(run_ctl(cluster, "del", "--prefix", "app/").decode(), end="", flush=True)
        begun = time.monotonic()
        said = run_ctl(cluster, "revert", "--prefix", "app/", "--to", str(good), "--yes").decode().splitlines()[-1]
        took = time.monotonic() - begun
        writes, after = load.stop()["writes"], digest(cluster)
        wait_equal(cluster.all)
        print(f"{said}\n{took:.1f} s beside {writes['per_second']:.0f} puts/s, of which {writes['failed']} failed")
        print(f"SHA-256 of keys and values: {before} before, {after} after")
        assert before == after
