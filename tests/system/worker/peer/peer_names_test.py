"""Members with DNS names. A name is dialed until its own member answers there, and no lookup waits for another."""
# tier: full

import socket

import pytest
import requests

from credentials import Authority, new_secret, with_certificate, with_secrets
from etcd_members import call
from launched import launch
from nodes import PATIENCE, free_port, port_of, wait_until
from under_load import leader_of, metric_of, wait_ready
from wired import listing, peer_tls, wire, wired_flags, writes

PLAIN = pytest.mark.parametrize("kind", ["holdfastd", "etcd"])


class Named:
    """Three members with one peer port, so that each can take another's address."""

    def __init__(self, nodes, names, kind):
        self.nodes, self.names, self.kind = nodes, names, kind
        self.port, self.secret, self.authority = free_port(), new_secret(), Authority(nodes)
        self.members = [self.make(f"n{i}") for i in (1, 2, 3)]

    def make(self, name):
        node = self.names.give(self.nodes.node(name), self.port)
        if self.kind == "holdfastd secret":
            with_secrets(node, self.secret)
        elif self.kind == "holdfastd certificates":
            with_certificate(node, self.authority)
        flags = {"etcd auto": ["--peer-auto-tls"], "etcd certificates": peer_tls(self.authority, node.host)}.get(self.kind, [])
        return wire(node, f"{'https' if flags else 'http'}://{node.peer}", None, *flags)

    def start(self, node, members=None, flags=()):
        members = members or self.members
        if self.kind.startswith("holdfastd"):
            node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in members)
            return node.launch()
        node.listened = [node.urls[0].replace(node.host, node.listen_host)]
        return launch(node, *wired_flags(node), listing(members), *flags)

    def found(self):
        """Returns the members, the leader first."""
        for node in self.members:
            self.start(node)
        leader = leader_of(wait_ready(self.members))
        return sorted(self.members, key=lambda node: node is not leader)

    def move(self, node, address):
        node.listen_host = address
        self.names.set(node.host, address)
        return self.start(node)

    def wait_lookups(self, node, count):
        """A lookup asks for two types of records."""
        wanted = self.names.asked[node.host] + 2 * count
        wait_until(lambda: self.names.asked[node.host] >= wanted, f"more lookups of {node.host}")


def wait_misled(dialer, node, name):
    dialer.wait_log(f"node {node.id} at {name}")


def found_alone(node):
    assert requests.put(f"{node.start().url}/v1/kv/k", timeout=PATIENCE).ok
    return node


def take_former_address(cluster):
    """The third member is down, and the second one has its address."""
    a, b, c = cluster.found()
    for node in b, c:
        node.stop()
        cluster.names.remove(node.host)
    b.listen_host = c.listen_host
    cluster.start(b)
    wait_misled(a, b, c.host)
    cluster.names.set(b.host, b.listen_host)
    wait_ready([a, b])
    return a, b, c


@pytest.mark.parametrize("kind", ["holdfastd", "etcd", "etcd auto"])
def test_a_member_is_dialed_again_after_another_has_taken_its_address(nodes, names, kind):
    cluster = Named(nodes, names, kind)
    a, b, c = take_former_address(cluster)
    cluster.move(c, names.new_address())
    wait_ready([a, b, c])


def test_a_stale_address_does_not_disturb_the_member_that_has_it_now(nodes, names):
    """Each call would replace the good connection to that member."""
    cluster = Named(nodes, names, "holdfastd secret")
    a, _, c = take_former_address(cluster)
    cluster.wait_lookups(c, 10)  # a node that has just started retries so fast that it alone could make the next five

    def is_calm():
        before = metric_of(a, "peer_tls_handshakes_total")
        cluster.wait_lookups(c, 5)
        return metric_of(a, "peer_tls_handshakes_total") == before

    wait_until(is_calm, "lookups without a new connection")


@pytest.mark.parametrize("kind", ["holdfastd", "holdfastd certificates", "etcd", "etcd certificates"])
def test_all_members_start_at_the_next_address_and_the_records_come_late(nodes, names, kind):
    cluster = Named(nodes, names, kind)
    a, b, c = members = cluster.found()
    for node in members:
        node.stop()
    a.listen_host, b.listen_host, c.listen_host = b.listen_host, c.listen_host, a.listen_host
    for node in members:
        cluster.start(node)
    for dialer, node, name in (a, b, c.host), (b, c, a.host), (c, a, b.host):
        wait_misled(dialer, node, name)
    for node in members:
        names.set(node.host, node.listen_host)
    wait_ready(members)


@PLAIN
def test_a_cluster_forms_if_each_name_has_the_addresses_of_all_members(nodes, names, kind):
    cluster = Named(nodes, names, kind)
    for node in cluster.members:
        names.set(node.host, *(n.listen_host for n in cluster.members))
    cluster.found()


@pytest.mark.parametrize(("other", "record"), [("no cluster", "replaced"), ("no cluster", "added"), ("another cluster", "added")])
def test_a_name_that_has_led_to_a_stranger_is_dialed_again(nodes, names, other, record):
    cluster = Named(nodes, names, "holdfastd")
    a, b, c = cluster.found()
    c.stop()
    stranger = cluster.make("stranger")
    stranger.listen_host = c.listen_host
    names.set(stranger.host, stranger.listen_host)
    if other == "another cluster":
        found_alone(stranger)
    else:
        stranger.start()
    for node in a, b:
        wait_misled(node, stranger, c.host)
    c.listen_host = names.new_address()
    names.set(c.host, *[stranger.listen_host] * (record == "added"), c.listen_host)
    wait_ready([cluster.start(c)])


def member_ids(node):
    return {member.get("name"): member["ID"] for member in call(node, "cluster/member/list")["members"]}


def test_a_new_node_at_the_former_address_of_a_member_does_not_get_its_place(nodes, names):
    cluster = Named(nodes, names, "etcd")
    a, b, c = cluster.found()
    before = wait_until(lambda: member_ids(a).get(c.id), "the name of the member")
    new = cluster.make("n4")
    for node in c, new:
        names.remove(node.host)
    c.stop()
    cluster.wait_lookups(c, 4)
    new.listen_host = c.listen_host
    cluster.start(new, [a, b, new], ["--initial-cluster-state=existing"])
    wait_misled(a, new, c.host)
    cluster.wait_lookups(c, 8)
    assert member_ids(a).get(c.id) == before


def test_the_name_of_a_silent_member_is_followed(nodes, names):
    cluster = Named(nodes, names, "holdfastd")
    a, _, c = cluster.found()
    c.freeze()
    with socket.create_server((names.new_address(), cluster.port)) as successor:
        names.set(c.host, successor.getsockname()[0])
        successor.settimeout(PATIENCE)
        successor.accept()[0].close()
    a.wait_log("its name now resolves to another address")


@PLAIN
def test_the_name_of_a_dead_member_holds_up_no_other_lookup(nodes, names, kind):
    cluster = Named(nodes, names, kind)
    cluster.found()
    dead, b, c = cluster.members
    names.hang(dead.host)
    dead.kill_all()
    wait_until(lambda: names.is_awaited(dead.host), "a lookup that hangs")
    b.stop()
    cluster.move(b, names.new_address())
    wait_ready([b, c])


def test_the_last_address_is_dialed_while_the_lookup_hangs(nodes, names):
    cluster = Named(nodes, names, "holdfastd")
    a, _, c = cluster.found()
    names.hang(c.host)
    c.stop()
    wait_until(lambda: names.is_awaited(c.host), "a lookup that hangs")
    c.url = f"http://{c.bound(c.http)}"
    seen = len(a.log())
    cluster.start(c)
    wait_until(lambda: f"connected to node {c.id}" in a.log()[seen:], "a new connection")
    wait_ready([c])


def test_a_peer_url_whose_lookup_hangs_does_not_hold_up_the_next(nodes, names):
    members = [wire(nodes.node(name), "http://hangs.test:{p},http://works.test:{p}", "http://127.0.0.1:{p}") for name in "ab"]
    names.hang("hangs.test")
    names.set("works.test", "127.0.0.1")
    for node in members:
        launch(node, *wired_flags(node), listing(members))
    writes(members)


def test_a_join_address_whose_lookup_hangs_does_not_hold_up_the_next(nodes, names):
    first = found_alone(nodes.node("n1"))
    names.hang("hangs.test")
    second = nodes.node("n2", join=f"hangs.test:{port_of(first.http)}, {first.http}").start()
    wait_ready([second])
    assert names.is_awaited("hangs.test")
