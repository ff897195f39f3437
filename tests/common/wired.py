"""Members whose peer URLs, listeners and certificates a test lays out, for real etcd and for Holdfast."""

from etcd_data import launch_etcd, serving
from etcd_members import call
from launched import launch
from nodes import free_port, wait_until


def wire(node, advertised, listened=None, *flags):
    """In the URLs, {n} is the number of the node, and {p} and {q} are two ports of its own."""
    values = {"n": node.nodes.all.index(node) + 1, "p": node.peer.split(":")[1], "q": free_port()}
    node.urls = advertised.format(**values).split(",")
    node.listened = (listened or advertised).format(**values).split(",")
    node.more = list(flags)
    return node


def wired_flags(node):
    return ["--listen-peer-urls=" + ",".join(node.listened), "--initial-advertise-peer-urls=" + ",".join(node.urls), *node.more]


def listing(members, order=list):
    return "--initial-cluster=" + ",".join(f"{n.id}={url}" for n in members for url in order(n.urls))


def peer_tls(authority, *names, **how):
    own = authority.issue(*names, **how)
    return [f"--peer-cert-file={own}", f"--peer-key-file={own}", f"--peer-trusted-ca-file={authority.path}", "--peer-client-cert-auth"]


def start_wired_etcds(members, *flags):
    for node in members:
        launch_etcd(node, *wired_flags(node), listing(members), *flags)
    writes(members)
    return members


def writes(members):
    """Only a member that is ready is sure to vote, and to have its name and client URLs in the log."""
    for node in members:
        serving(node).wait_log("ready to serve")
    for node in members:
        wait_until(lambda: "header" in call(node, "kv/put", key="YQ=="), f"a write at {node.id}")  # noqa: B023


def swap_wired(members):
    """Steps 2 to 4. The first two must serve before the third is swapped."""
    for group in members[:2], members[2:]:
        for node in group:
            node.stop()
            launch(node, *wired_flags(node))
        for node in group:
            node.wait_log("has taken over from etcd")
        writes(group)
