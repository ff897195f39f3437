"""Rolling changes of the peer port. Every member must serve after each step, as on etcd, which is the control."""
# tier: full

import pytest

from credentials import Authority, write_private
from etcd_check_test import assert_findings, check
from etcd_data import launch_etcd
from etcd_members import call
from etcd_peer_urls_test import answer_to_plain_text
from launched import launch
from nodes import wait_until
from wired import listing, peer_tls, start_wired_etcds, swap_wired, wire, wired_flags, writes

HOST = "127.0.0.1"
HTTP, HTTPS = "http://127.0.0.1:{p}", "https://127.0.0.1:{p}"
PROGRAMS = pytest.mark.parametrize("start", [launch, launch_etcd], ids=["holdfast", "etcd"])


def found(start, members):
    for node in members:
        start(node, *wired_flags(node), listing(members))
    writes(members)
    return members


def restart(start, members, node, *layout):
    node.stop()
    start(wire(node, *layout), *wired_flags(node))
    writes(members)


def update(members, node, url):
    def is_updated():
        number = next((m["ID"] for m in call(node, "cluster/member/list").get("members", []) if m.get("name") == node.id), None)
        return number and "header" in call(node, "cluster/member/update", ID=number, peerURLs=[url.format(p=node.peer.split(":")[1])])

    wait_until(is_updated, "the update")
    writes(members)


@PROGRAMS
def test_from_http_to_https_and_back_one_member_after_the_other(nodes, start):
    """While the first has https://, the others have no certificate. So only the first can dial."""
    tls = peer_tls(Authority(nodes), HOST)
    members = found(start, [wire(nodes.node(name), HTTP) for name in "abc"])
    for node in members:
        restart(start, members, node, HTTP, None, *tls)
        update(members, node, HTTPS)
        restart(start, members, node, HTTPS, None, *tls)
        assert start is launch_etcd or answer_to_plain_text(node.urls[0]) == b"holdTLS!"
    for node in members:
        update(members, node, HTTP)
        restart(start, members, node, HTTP)


@PROGRAMS
def test_from_auto_tls_to_an_authority_and_on_to_another(nodes, start, monkeypatch):
    """Two members serve only while each hears the other. Without --peer-trusted-ca-file, the system's authorities count."""
    old, new = Authority(nodes), Authority(nodes)
    monkeypatch.setenv("SSL_CERT_FILE", old.path)
    both = "--peer-trusted-ca-file=" + write_private(old.path + ".both", old.pem + new.pem)
    of_old, of_new = peer_tls(old, HOST), peer_tls(new, HOST)
    a, b = members = found(start, [wire(nodes.node(name), HTTPS, None, "--peer-auto-tls") for name in "ab"])
    for node, flags in ((a, of_old[:2]), (b, of_old[:2]), (a, [*of_old, both]), (b, of_old), (b, [*of_old, both]), (a, [*of_new, both]),
                        (b, [*of_old, of_new[2]]), (b, of_new)):
        restart(start, members, node, HTTPS, None, *flags)


def test_members_of_both_schemes_found_and_join(nodes):
    tls = peer_tls(Authority(nodes), HOST)
    members = found(launch, [wire(nodes.node("a"), HTTP), wire(nodes.node("b"), HTTPS, None, *tls)])
    c = wire(nodes.node("c"), HTTPS, None, *tls)
    wait_until(lambda: "header" in call(members[0], "cluster/member/add", peerURLs=c.urls, isLearner=True), "the addition")
    launch(c, *wired_flags(c), listing([*members, c]), "--initial-cluster-state=existing")
    wait_until(lambda: "kvs" in call(c, "kv/range", key="YQ==", serializable=True), "the data at c")


def test_members_of_both_schemes_pass_the_check_and_swap(nodes):
    tls = peer_tls(Authority(nodes), HOST)
    members = [wire(nodes.node("a"), HTTP), wire(nodes.node("b"), HTTPS, None, *tls), wire(nodes.node("c"), HTTP, None, *tls)]
    start_wired_etcds(members)
    for node in members:
        assert_findings(check(node)["problem"])
    swap_wired(members)
    members[0].stop()
    writes([launch(members[0], *wired_flags(members[0]))])
