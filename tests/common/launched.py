"""Nodes that are started with etcd's flags, by Holdfast's program etcd or by the real one."""

import os
import shutil

from etcd_members import peer_url
from nodes import BUILD, ROOT

LAUNCHER = os.path.join(BUILD, "etcd")
REAL_ETCD = os.environ.get("ETCD") or shutil.which("etcd") or os.path.join(ROOT, "build/etcd-server/usr/bin/etcd")


def bound_url(node, url):
    scheme, address = url.split("://", 1)
    return f"{scheme}://{node.bound(address)}"


def flags_of(node):
    return [f"--name={node.id}", f"--data-dir={node.data}",
            f"--listen-client-urls={bound_url(node, node.url)}", f"--advertise-client-urls={node.url}",
            f"--listen-peer-urls={bound_url(node, peer_url(node))}", f"--initial-advertise-peer-urls={peer_url(node)}"]


def workers_flag(node):
    """Real etcd does not know it."""
    return f"--holdfast-http-workers={node.options['http-workers']}"


def initial_cluster(members):
    return "--initial-cluster=" + ",".join(f"{n.id}={peer_url(n)}" for n in members)


def launch(node, *flags, **variables):
    node.command = lambda: [LAUNCHER, *flags_of(node), "--holdfast-log-segment=8MiB", workers_flag(node),
                            *node.short_listening("--holdfast-"), *flags]
    return node.launch(**variables)


def launch_cluster(nodes, count, *flags, prepare=lambda node: node, **variables):
    members = [prepare(nodes.node(f"n{i + 1}")) for i in range(count)]
    for node in members:
        launch(node, initial_cluster(members), *flags, **variables)
    for node in members:
        node.wait_log("all workers (have started|are at work)")
    return members
