"""Certificates that etcd accepts and OpenSSL refuses, at real nodes."""

import http.client
import secrets
import ssl

import pytest

from any_certificate import Certificate, Key, chain_file, name, name_constraints, netscape_type, policy_constraints
from credentials import write_private
from ctl import Ctl
from etcd_check_test import assert_findings, check
from etcd_data import launch_etcd
from etcd_members import call
from launched import launch
from nodes import PATIENCE, free_port, wait_until
from wired import listing, start_wired_etcds, swap_wired, wire, wired_flags, writes

HOST = "127.0.0.1"
HTTPS = "https://" + HOST + ":{p}"
ACME = name(O="acme", CN="kubernetes")
RECIPES = {
    "the subject of its CA": {"subject": ACME},
    "no digitalSignature": {"usage": ["keyEncipherment", "dataEncipherment"], "purposes": ["server", "client"]},
    "any extended usage": {"purposes": ["any"]},
    "nsCertType": {"more": [netscape_type("server")]},
    "a common name outside the constraints": {"subject": name(CN="etcd.node")},
    "the serial number of a former CA": {"issuer_id": "other serial"},
}


def new_ca(**how):
    return Certificate(ACME, is_ca=True, more=[name_constraints(["DNS:example.com"])], **how)


def issue(ca, *recipes):
    usual = {"subject": name(CN="node"), "issuer": ca, "names": [f"IP:{HOST}"]}
    return Certificate(**usual | {k: v for r in recipes for k, v in RECIPES[r].items()})


def file_of(nodes, *chain, with_key=True):
    return write_private(f"{nodes.directory}/{secrets.token_hex(4)}.pem", chain_file(chain) if with_key else chain[0].pem())


def peer_flags(nodes, ca, *chain):
    own = file_of(nodes, *chain)
    return [f"--peer-cert-file={own}", f"--peer-key-file={own}", f"--peer-trusted-ca-file={file_of(nodes, ca, with_key=False)}",
            "--peer-client-cert-auth"]


def client_flags(node, ca, *chain):
    """The node gets a second URL for clients, whose port is node.secure."""
    own, node.secure = file_of(node.nodes, *chain), free_port()
    return [f"--listen-client-urls={node.url},https://{HOST}:{node.secure}", f"--cert-file={own}", f"--key-file={own}",
            f"--trusted-ca-file={file_of(node.nodes, ca, with_key=False)}", "--client-cert-auth"]


def is_served(node, certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(file_of(node.nodes, certificate))
    connection = http.client.HTTPSConnection(HOST, node.secure, timeout=PATIENCE, context=context)
    try:
        connection.request("GET", "/health")
        return connection.getresponse().status == 200
    except (ssl.SSLError, ConnectionError):
        return False
    finally:
        connection.close()


@pytest.mark.parametrize("start", [launch, launch_etcd], ids=["holdfast", "etcd"])
def test_clients_are_served_and_their_forged_twins_are_not(nodes, start):
    ca, node = new_ca(), nodes.node()
    writes([start(node, *client_flags(node, ca, issue(ca)))])
    assert [recipe for recipe in RECIPES if not is_served(node, issue(ca, recipe))] == []
    assert not any(is_served(node, twin) for recipe in RECIPES for twin in issue(ca, recipe).twins(Key()))


def test_holdfastctl_trusts_such_a_server_but_not_its_twin(nodes):
    ca, node = new_ca(), nodes.node()
    own = issue(ca, "the subject of its CA", "no digitalSignature")
    client, trusted = file_of(nodes, issue(ca)), file_of(nodes, ca, with_key=False)
    for certificate, status in (own, 0), (own.twins(Key())[1], 5):
        writes([launch(node, *client_flags(node, ca, certificate))])
        flags = f"-e https://{HOST}:{node.secure} --tls-ca {trusted} --tls-certificate {client} --tls-key {client}"
        Ctl(nodes, node)(f"{flags} put a b", status=status)
        node.stop()


def test_holdfastd_refuses_them(nodes):
    ca, port = new_ca(), free_port()
    own, trusted = file_of(nodes, issue(ca)), file_of(nodes, ca, with_key=False)
    node = nodes.node(http_tls_certificate=own, http_tls_key=own, http_tls_clients="require", http_tls_client_ca=trusted)
    node.https, node.secure = f"{HOST}:{port}", port
    node.start()
    assert is_served(node, issue(ca))
    assert not any(is_served(node, issue(ca, recipe)) for recipe in RECIPES)


def test_members_pass_the_check_and_are_migrated(nodes):
    ca = new_ca()
    kinds = {"a": ["the subject of its CA"], "b": ["no digitalSignature", "nsCertType"],
             "c": ["any extended usage", "a common name outside the constraints", "the serial number of a former CA"]}
    members = start_wired_etcds([wire(nodes.node(n), HTTPS, None, *peer_flags(nodes, ca, issue(ca, *kinds[n]))) for n in kinds])
    for node in members:
        found = check(node)
        assert_findings(found["problem"] + found["warning"])
    swap_wired(members)
    assert not any("the certificate of the other side is refused" in node.log() for node in members)


def test_a_member_with_a_forged_twin_is_kept_out_and_the_log_says_why(nodes):
    ca = new_ca()
    good = issue(ca, "the subject of its CA")
    members = [wire(nodes.node(n), HTTPS, None, *peer_flags(nodes, ca, own)) for n, own in zip("abc", (good, good, good.twins(Key())[1]))]
    for node in members:
        launch(node, *wired_flags(node), listing(members))
    writes(members[:2])
    members[0].wait_log("the certificate of the other side is refused: unable to get local issuer")
    members[2].wait_log("must be signed by a CA in .*: unable to get local issuer")
    assert "ready to serve" not in members[2].log()


def test_a_call_to_the_http_port_of_another_node_accepts_such_a_server(nodes):
    """A repair makes the same calls as a join, which is easier to bring about."""
    ca, first = new_ca(), nodes.node("a")
    own, trusted = file_of(nodes, issue(ca, "the subject of its CA", "any extended usage")), file_of(nodes, ca, with_key=False)
    first.https = f"{HOST}:{free_port()}"
    first.options.update({"http-tls-certificate": own, "http-tls-key": own})
    first.start()
    join, foreign = f"https://{first.https}", file_of(nodes, new_ca(), with_key=False)
    nodes.node("b", join=join, cluster_tls_ca=trusted).launch().wait_log("self.signed certificate")
    nodes.node("c", join=join, cluster_tls_ca=foreign, etcd_process="yes").launch().wait_log("local issuer")
    nodes.node("d", join=join, cluster_tls_ca=trusted, etcd_process="yes").launch()
    wait_until(lambda: len(call(first, "cluster/member/list").get("members", [])) == 2, "the new member")


def test_what_stays_refused_is_a_problem_of_the_check(nodes):
    (node,) = start_wired_etcds([wire(nodes.node(), "http://127.0.0.1:{p}")])

    def problems(ca, *chain, more=()):
        return check(node, *client_flags(node, ca, *chain), *more)["problem"]

    ca, weak = new_ca(), new_ca(key=Key("RSA-1024"))
    assert_findings(problems(ca, issue(ca, "the subject of its CA")))
    assert_findings(problems(ca, issue(new_ca())))
    both = write_private(f"{nodes.directory}/both.pem", ca.pem() + weak.pem())
    assert_findings(problems(weak, issue(weak, "the subject of its CA"), more=[f"--trusted-ca-file={both}"]), "CA certificate key too weak")
    middle = Certificate(name(CN="middle"), ca, is_ca=True, more=[policy_constraints()])
    assert_findings(problems(ca, issue(middle), middle))
    assert_findings(problems(ca, issue(middle, "any extended usage"), middle), "policy constraints")
    assert_findings(problems(ca, issue(ca, "no digitalSignature"), more=["--tls-max-version=TLS1.2"]), "digitalSignature")
