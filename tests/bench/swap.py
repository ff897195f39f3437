"""Time and memory of the way from etcd to Holdfast and back, with leases and users (docs/move/FROM-ETCD.md)."""

import contextlib
import hashlib
import os
import re
import subprocess
import tempfile
import time

import programs

from etcd_data import client_of, launch_etcd, start_etcds
from etcd_members import call, peer_url
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch
from nodes import BUILD, Nodes, read_text, wait_until

SIZES = ((1000000, 256),)  # keys, and bytes of a value
BATCH, LEASES, SECONDS_MOST = 1000, 100, 1800
FLAGS = (f"--max-txn-ops={BATCH}", f"--max-request-bytes={8 << 20}", f"--quota-backend-bytes={8 << 30}", "--election-timeout=2000")


def fill(node, keys, size):
    client = client_of(User(node))
    for lease in range(1, LEASES + 1):
        assert client("LeaseGrant", ID=lease, TTL=90000).ID
    for batch, first in enumerate(range(0, keys, BATCH)):
        lease = batch // 10 % LEASES + 1 if batch % 10 == 0 else 0
        puts = [{"request_put": {"key": b"a/%08d" % i, "value": os.urandom(size), "lease": lease}} for i in range(first, first + BATCH)]
        assert client("Txn", success=puts).succeeded
    enable_auth(node)


def digest(node, keys):
    """Of all that a client sees, with the old passwords."""
    root, summed = User(node, "root"), hashlib.sha256()
    client = client_of(root)
    for first in range(0, keys, 10 * BATCH):
        page = client("Range", key=b"a/%08d" % first, range_end=b"a/%08d" % (first + 10 * BATCH))
        revision = page.header.revision
        page.ClearField("header")
        summed.update(page.SerializeToString())
    assert User(node, "app")("kv/put", key=b64("r")) == "permission denied"
    return summed.digest(), revision, root.rights(), sorted(lease.ID for lease in client("LeaseLeases").leases)


def round_trip(nodes, keys, size):
    etcd, figures = programs.etcd()[0], {}
    etcdctl = programs.unpacked("etcd-client", "usr/bin/etcdctl", "version", programs.ETCD_RELEASE)

    @contextlib.contextmanager
    def timed(step, *members):
        """Until a member has a majority. The memory is the highest peak of any of them since its start."""
        began = time.monotonic()
        yield
        members[0].wait_log("ready to serve|has taken over from", SECONDS_MOST)
        wait_until(lambda: "token" in call(members[0], "auth/authenticate", name="app", password="app-pw"), step, SECONDS_MOST)
        peaks = [sum(int(re.search(r"VmHWM:\s+(\d+)", read_text(f"/proc/{pid}/status"))[1]) for pid in n.pids()) for n in members]
        figures[step] = time.monotonic() - began, max(peaks) / 1024

    def save(node):
        subprocess.run([etcdctl, "--endpoints", node.http, "--user=root:root-pw", "snapshot", "save", path],
                       check=True, capture_output=True)

    def restore(node):
        subprocess.run([etcd + "utl", "snapshot", "restore", path, "--name", node.id, "--data-dir", node.data, initial_cluster([node]),
                        "--initial-advertise-peer-urls", peer_url(node)], check=True, capture_output=True)
        return node

    path, (a, b, c) = f"{nodes.directory}/snapshot.db", start_etcds([nodes.node(name) for name in "abc"], *FLAGS, program=etcd)
    fill(a, keys, size)
    before = digest(a, keys)
    with timed("etcd: snapshot save", a):
        save(a)
    for name, start in ("etcd", lambda node: launch_etcd(node, program=etcd)), ("Holdfast", launch):
        with timed(f"etcdutl restore of that, and the start of {name}", alone := nodes.node(name)):
            start(restore(alone))
        alone.kill_all()
    a.stop()
    launch(a).wait_log("waits until", SECONDS_MOST)
    with timed("the swap of the second of three nodes: no writes", a, b):
        b.kill()
        launch(b)
    c.kill()
    assert digest(a, keys) == digest(b, keys) == before
    with timed("Holdfast: snapshot save", a):
        save(a)
    with timed("etcdutl restore of that, and the start of etcd again", back := nodes.node("back")):
        launch_etcd(restore(back), program=etcd)
    assert digest(back, keys) == before
    return figures


def run(a, results):
    for keys, size in [(shape.keys, shape.size) for shape in a.shape] if a.shape else SIZES:
        with tempfile.TemporaryDirectory(prefix="bench-", dir=BUILD) as directory:
            nodes = Nodes(directory, http_workers=0)  # as many as the program chooses
            try:
                results[f"{keys:,} x {size:,} B"] = round_trip(nodes, keys, size)
            finally:
                nodes.clean_up()


def table(results):
    lines = []
    for shape, figures in results.items():
        lines += [f"| {shape} | s | MiB |", "| --- | --- | --- |"]
        lines += [*(f"| {step} | {seconds:.1f} | {mib:.0f} |" for step, (seconds, mib) in figures.items()), ""]
    return "\n".join(lines)
