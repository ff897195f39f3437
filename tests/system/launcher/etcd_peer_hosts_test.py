"""The hosts in peer URLs and in the certificates of members. etcd is the control."""

import ctypes
import socket
import ssl
import subprocess

import pytest

import forger
from credentials import Authority, with_certificate
from etcd_data import launch_etcd
from etcd_members import call
from etcd_peer_changes_test import HOST, HTTPS, PROGRAMS, found
from launched import launch
from nodes import PATIENCE, port_of, wait_until
from under_load import wait_ready
from wired import listing, peer_tls, wire, wired_flags

CLONE_NEWNET = 0x40000000
# The DNS names in a certificate, the name that has the caller's address, the name of that address, and whether the caller gets in.
CALLERS = [
    (["a.test"], "a.test", "other.test", True),
    (["missing.test", "B.test"], "b.test", "other.test", True),
    (["c.test"], None, "c.test", True),
    (["*.d.test"], None, "x.y.d.test", True),
    (["missing.test"], None, "other.test", False),
    (["elsewhere.test"], None, "other.test", False),
    (["*.e.test"], "x.e.test", "other.test", False),
    (["*.f.test"], None, "xf.test", False),
    (["g.test"], None, "x.g.test", False),
    (["missing.test", "x.test,h.test"], "h.test", "other.test", False),
    (["missing.test", "i.test\0.x.test"], "i.test", "other.test", False),
    (["{number}"], None, "other.test", False),
]


def is_let_in(node, start, certificate, source):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(certificate)
    with socket.create_connection((HOST, port_of(node.peer)), PATIENCE, (source, 0)) as plain:
        try:
            with context.wrap_socket(plain) as s:
                s.sendall(forger.hello("visitor") if start is launch else b"GET /members HTTP/1.0\r\n\r\n")
                return s.recv(4) in (b"hold", b"HTTP")
        except (ssl.SSLError, ConnectionError):
            return False


@PROGRAMS
def test_the_resolver_must_tie_a_certificate_to_its_caller(nodes, names, start):
    authority = Authority(nodes)
    (node,) = found(start, [wire(nodes.node(), HTTPS, "https://0.0.0.0:{p}", *peer_tls(authority, HOST))])
    names.set("elsewhere.test", names.new_address())

    def assert_kept_out(certificate, source, pointer):
        wanted = names.asked[pointer] + 4
        wait_until(lambda: is_let_in(node, start, certificate, source) or names.asked[pointer] >= wanted, "several lookups")
        assert names.asked[pointer] >= wanted and not is_let_in(node, start, certificate, source)

    def try_caller(hosts, forward, reverse, is_welcome):
        source, other = names.new_address(), names.new_address()
        certificate = authority.issue(*(host.format(number=int.from_bytes(socket.inet_aton(source), "big")) for host in hosts))
        if forward:
            names.set(forward, source)
        pointer = names.set_reverse(source, reverse)
        if is_welcome:
            assert_kept_out(certificate, other, names.set_reverse(other, "other.test"))
            wait_until(lambda: is_let_in(node, start, certificate, source), f"a caller with {hosts}")
            assert_kept_out(authority.issue("missing.test"), source, pointer)
        else:
            assert_kept_out(certificate, source, pointer)

    for caller in CALLERS:
        try_caller(*caller)


def test_a_name_that_hangs_does_not_hold_up_the_others_of_a_certificate(nodes, names):
    authority = Authority(nodes)
    (node,) = found(launch, [wire(nodes.node(), HTTPS, None, *peer_tls(authority, HOST))])
    certificate, source = authority.issue("hangs.test", "late.test"), names.new_address()
    names.hang("hangs.test")
    wait_until(lambda: is_let_in(node, launch, certificate, source) or "names neither this member" in node.log(), "a refusal")
    assert "names neither this member" in node.log()
    names.set("late.test", source)
    wait_until(lambda: is_let_in(node, launch, certificate, source), "the caller")
    node.stop()


def with_own_name(nodes, names, authority, name, spelling=None):
    """Calls come from 127.0.0.1."""
    names.set(f"{name}.test", HOST)
    return wire(nodes.node(name), f"https://{spelling or name + '.test'}:{{p}}", HTTPS, *peer_tls(authority, f"{name}.test"))


def change_members(node, path, **body):
    return wait_until(lambda: "header" in (answer := call(node, path, **body)) and answer, path)


def test_a_learner_that_was_away_follows_a_leader_that_has_joined_meanwhile(nodes, names):
    authority = Authority(nodes)
    first, learner, later = (with_own_name(nodes, names, authority, name) for name in ("first", "learner", "later"))
    found(launch, [first])

    def join(node, members, is_learner):
        number = change_members(first, "cluster/member/add", peerURLs=node.urls, isLearner=is_learner)["member"]["ID"]
        wait_ready([launch(node, *wired_flags(node), listing(members), "--initial-cluster-state=existing")])
        return number

    join(learner, [first, learner], True)
    learner.stop()
    number = join(later, [first, learner, later], False)
    change_members(first, "maintenance/transfer-leadership", targetID=number)
    change_members(later, "cluster/member/remove", ID=call(first, "maintenance/status")["header"]["member_id"])
    first.wait_exit()
    change_members(later, "kv/put", key="YQ==", value="Yg==")
    learner.launch().wait_log("following leader later")
    wait_until(lambda: "kvs" in call(learner, "kv/range", key="YQ==", serializable=True), "the new key")


def test_final_dots_and_upper_case_form_the_cluster_that_etcd_forms(nodes, names):
    authority = Authority(nodes)
    members = [with_own_name(nodes, names, authority, *spelled) for spelled in (("a", "a.test."), ("b", "B.Test."))]
    assert_same_ids_as_etcd(members)


def assert_same_ids_as_etcd(members):
    seen = []
    for start in launch, launch_etcd:
        listed = call(found(start, members)[0], "cluster/member/list")
        seen.append((listed["header"]["cluster_id"], sorted((m["ID"], m["peerURLs"]) for m in listed["members"])))
        for node in members:
            node.stop()
            node.data += ".next"
    assert seen[0] == seen[1]


@pytest.fixture
def link():
    """The calling thread enters a network of its own, whose loopback interface has fe80::1."""
    with open("/proc/thread-self/ns/net", "rb") as before:
        libc = ctypes.CDLL(None)
        if libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip("a network namespace is not permitted")
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            if subprocess.run(["ip", "address", "add", "fe80::1/64", "dev", "lo", "nodad"], check=False).returncode != 0:
                pytest.skip("the machine has no IPv6")
            yield
        finally:
            assert libc.setns(before.fileno(), CLONE_NEWNET) == 0


@pytest.mark.usefixtures("link")
def test_addresses_with_a_zone_form_the_cluster_that_etcd_forms(nodes):
    layouts = {"a": "http://[fe80::1%25lo]:{p}", "b": "http://[fe80::1%251]:{p}"}
    assert_same_ids_as_etcd([wire(nodes.node(name), url, "http://[::]:{p}") for name, url in layouts.items()])


@pytest.mark.usefixtures("link")
def test_a_certificate_names_an_address_without_its_zone(nodes):
    authority = Authority(nodes)

    def prepare(node):
        node.peer = f"[fe80::1%lo]:{port_of(node.peer)}"
        authority.issue("fe80::1", path=with_certificate(node, authority).options["peer-tls-certificate"])
        return node

    wait_ready(nodes.cluster(2, prepare))
