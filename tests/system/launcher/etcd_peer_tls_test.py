"""etcd's flags for the certificates of members: whom they let in, and whom they keep out."""
# tier: full

import datetime
import pathlib
import re
import shutil
import socket
import ssl

import pytest
import requests
from cryptography import x509
from cryptography.hazmat.primitives import hashes

import forger
from credentials import PEM, Authority, subject, write_private
from etcd_check_test import assert_findings, check
from etcd_data import launch_etcd
from etcd_members import call
from etcd_peer_changes_test import HOST, HTTPS, PROGRAMS, found
from etcd_peer_urls_test import answer_to_plain_text
from etcd_repair_test import HARMS
from launched import launch
from launcher_test import run
from nodes import PATIENCE, wait_until
from wired import listing, peer_tls, start_wired_etcds, swap_wired, wire, wired_flags, writes

TWO_LISTENERS = "https://127.0.0.1:{p},https://127.0.0.1:{q}"
KINDS = pytest.mark.parametrize("kind", ["crl-file", "cert-allowed-cn", "cert-allowed-hostname"])
REFUSES = "the certificate of the other side is refused"
BRIEFLY = {"Grpc-Timeout": "200m"}
UNPROTECTED = "the peer port is not protected"


def path_of(flags):
    return flags[0].split("=")[1]


def revoke(authority, *certificates):
    """Returns the path of the authority's list, which has these and no others."""
    now = datetime.datetime.now(datetime.timezone.utc)
    made = x509.CertificateRevocationListBuilder().issuer_name(subject(authority.name))
    made = made.last_update(now).next_update(now + datetime.timedelta(1))
    for path in certificates:
        number = x509.load_pem_x509_certificate(pathlib.Path(path).read_bytes()).serial_number
        made = made.add_revoked_certificate(x509.RevokedCertificateBuilder().serial_number(number).revocation_date(now).build())
    return write_private(authority.path + ".crl", made.sign(authority.key, hashes.SHA256()).public_bytes(PEM).decode())


class Policy:
    """The flags of an insider and of an outsider, whose certificates are of one authority. Only the insider has the flag."""

    def __init__(self, nodes, kind, allowed="other.invalid,insider.invalid"):
        self.authority = Authority(nodes)
        self.outsider = peer_tls(self.authority, "outsider.invalid", HOST)
        value = revoke(self.authority, path_of(self.outsider)) if kind == "crl-file" else allowed
        self.insider = [*peer_tls(self.authority, "insider.invalid", HOST), f"--peer-{kind}={value}"]


def is_answered(url, certificate, start=launch):
    """Says what a member of that program would say first."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate)
    with socket.create_connection(url.split("//")[1].split(":"), PATIENCE) as plain:
        try:
            with context.wrap_socket(plain) as s:
                s.sendall(forger.hello("visitor") if start is launch else b"GET /members HTTP/1.0\r\n\r\n")
                return s.recv(4) in (b"hold", b"HTTP")
        except (ssl.SSLError, ConnectionError):
            return False


def connections(node):
    metrics = requests.get(node.url + "/metrics", timeout=PATIENCE).text
    plain, tls = re.findall(r"(?m)^holdfast_peer_(?:plain|tls)_connections (\d+)$", metrics)
    return int(plain) + int(tls)


def assert_kept_out(outsider, insider):
    outsider.wait_log('"warn".*remote error: tls: bad certificate')
    insider.wait_log(f'"warn".*{REFUSES}')
    wait_until(lambda: "code" in call(outsider, "kv/range", headers=BRIEFLY, key="YQ=="), "the outsider's client port")
    assert connections(outsider) == 0


def relaunch(node, flags, *more):
    node.more = flags
    return launch(node, *wired_flags(node), *more)


@KINDS
@PROGRAMS
def test_an_outsider_is_kept_out_at_every_listener(nodes, start, kind):
    """etcd 3.4 takes no list of names."""
    policy = Policy(nodes, kind, "insider.invalid")
    (node,) = found(start, [wire(nodes.node(), TWO_LISTENERS, None, *policy.insider)])
    for url in node.urls:
        shown = path_of(policy.insider), path_of(policy.outsider), None
        assert [is_answered(url, certificate, start) for certificate in shown] == [True, False, False]
    node.wait_log("rejected connection")


@KINDS
def test_an_outsider_does_not_found_join_or_repair_itself(nodes, kind):
    policy = Policy(nodes, kind)
    a, b, c = members = [wire(nodes.node(name), HTTPS, None, *policy.insider) for name in "abc"]
    c.more = policy.outsider
    for node in members:
        launch(node, *wired_flags(node), listing(members))
    writes([a, b])
    assert_kept_out(c, a)
    c.stop()
    shutil.rmtree(c.data)
    joins = listing(members), "--initial-cluster-state=existing"
    assert_kept_out(relaunch(c, policy.outsider, *joins), a)
    c.stop()
    writes([relaunch(c, policy.insider, *joins)])
    c.stop()
    HARMS["identity"](c)
    writes([a, b])
    relaunch(c, policy.outsider, *joins).wait_log("will rejoin its old one")
    assert_kept_out(c, a)
    c.stop()
    writes([relaunch(c, policy.insider, *joins)])


@KINDS
def test_an_outsider_has_no_vote_in_a_takeover_and_the_check_says_so(nodes, kind):
    policy = Policy(nodes, kind)
    a, b = members = [wire(nodes.node("a"), HTTPS, None, *policy.insider[:-1]), wire(nodes.node("b"), HTTPS, None, *policy.outsider)]
    start_wired_etcds(members)
    assert_findings(check(a, policy.insider[-1])["problem"], REFUSES)
    a.stop()
    relaunch(a, policy.insider).wait_log("waits until a majority")
    assert_findings(check(b)["problem"], "it closes the connection after the handshake")
    b.stop()
    relaunch(b, policy.outsider).wait_log("remote error: tls: bad certificate")
    a.wait_log(REFUSES)
    assert "has taken over" not in a.log() + b.log()
    b.stop()
    writes([relaunch(b, policy.insider), a])


def test_a_good_certificate_for_servers_does_not_make_up_for_the_one_for_calls(nodes):
    policy = Policy(nodes, "cert-allowed-cn")
    barred = path_of(policy.outsider)
    a, b, c = members = [wire(nodes.node(name), HTTPS, None, *policy.insider) for name in "abc"]
    # Without allowed names of its own, c would take a reverse connection.
    c.more = [flag for flag in c.more if "allowed" not in flag]
    c.more += [f"--peer-client-cert-file={barred}", f"--peer-client-key-file={barred}"]
    for node in members:
        launch(node, *wired_flags(node), listing(members))
    writes([a, b])
    c.wait_log("remote error: tls: bad certificate")
    wait_until(lambda: "code" in call(c, "kv/range", headers=BRIEFLY, key="YQ==") and connections(c) >= 2, "the calls of a and b")
    assert "header" not in call(c, "kv/put", headers={"Grpc-Timeout": "2S"}, key="YQ==") and connections(c) <= 2


@KINDS
def test_a_good_certificate_for_calls_does_not_make_up_for_the_one_for_servers(nodes, kind):
    policy = Policy(nodes, kind)
    good = path_of(policy.insider)
    a, b, c = members = [wire(nodes.node(name), HTTPS, None, *policy.insider) for name in "abc"]
    c.more = [*policy.outsider, f"--peer-client-cert-file={good}", f"--peer-client-key-file={good}"]
    for node in members:
        launch(node, *wired_flags(node), listing(members), "--log-level=debug")
    writes([a, b])
    for node in a, b:
        node.wait_log("refusing a reverse connection")
    wait_until(lambda: "code" in call(c, "kv/range", headers=BRIEFLY, key="YQ=="), "the client port of c")
    assert "header" not in call(c, "kv/put", headers=BRIEFLY, key="YQ==")


def test_a_changed_revocation_list_counts_for_open_connections(nodes):
    authority = Authority(nodes)
    crl = "--peer-crl-file=" + revoke(authority)
    a, b, c = found(launch, [wire(nodes.node(name), HTTPS, None, *peer_tls(authority, HOST), crl) for name in "abc"])
    revoke(authority, path_of(c.more))
    wait_until(lambda: connections(c) == 0, "the end of c's connections")
    writes([a, b])
    assert "header" not in call(c, "kv/put", headers=BRIEFLY, key="YQ==")
    write_private(authority.path + ".crl", "damaged")
    a.wait_log("cannot be used, so new connections")
    assert not is_answered(a.urls[0], path_of(b.more))
    revoke(authority)
    writes([c])


def bytes_read(task):
    return int(pathlib.Path(f"/proc/{task}/io").read_text().split()[1])


def test_the_loop_of_consensus_does_not_read_a_revocation_list(nodes):
    authority, size = Authority(nodes), 4 << 20
    crl = revoke(authority)
    (node,) = found(launch, [wire(nodes.node(), HTTPS, None, *peer_tls(authority, HOST), f"--peer-crl-file={crl}")])
    pid = node.workers()["consensus"]
    before = bytes_read(f"{pid}/task/{pid}")
    write_private(crl, "a comment of 16\n" * (size // 16) + pathlib.Path(crl).read_text())
    node.wait_log("has changed, reopening all peer connections")
    assert bytes_read(f"{pid}/task/{pid}") - before < size <= bytes_read(pid)


def test_certificates_for_servers_and_for_clients_pass_the_check_and_swap(nodes):
    authority = Authority(nodes)
    server, client = (authority.issue(HOST, extensions=[x509.ExtendedKeyUsage([use])])
                      for use in (x509.ExtendedKeyUsageOID.SERVER_AUTH, x509.ExtendedKeyUsageOID.CLIENT_AUTH))
    flags = [f"--peer-cert-file={server}", f"--peer-key-file={server}", f"--peer-trusted-ca-file={authority.path}",
             f"--peer-client-cert-file={client}", f"--peer-client-key-file={client}", "--tls-max-version=TLS1.2"]
    a, b = members = start_wired_etcds([wire(nodes.node(name), HTTPS, None, *peer_tls(authority, HOST)) for name in "ab"])
    a.more = b.more = flags
    findings = check(a)
    assert_findings(findings["problem"] + findings["warning"])
    assert_findings(check(a, "--peer-client-cert-file=", "--peer-client-key-file=")["problem"], "would not be able to reach member")
    swap_wired(members)
    assert is_answered(a.urls[0], client) and not is_answered(a.urls[0], server)


def test_members_with_auto_tls_pass_the_check_and_swap_with_their_files(nodes):
    members = start_wired_etcds([wire(nodes.node(name), HTTPS, "https://0.0.0.0:{p}", "--peer-auto-tls") for name in "ab"])
    kept, lost = (pathlib.Path(node.data, "fixtures/peer/cert.pem") for node in members)
    before = kept.read_bytes()
    for node in members:
        assert_findings(check(node)["problem"])
    members[1].stop()
    shutil.rmtree(lost.parent)
    assert_findings(check(members[1])["problem"])
    assert not lost.parent.exists()
    writes([launch_etcd(members[1], *wired_flags(members[1]))])
    swap_wired(members)
    assert kept.read_bytes() == before and answer_to_plain_text(members[0].urls[0]) == b"holdTLS!"
    assert UNPROTECTED in members[0].log()


def test_auto_tls_does_not_weaken_certificates_that_are_given(nodes):
    tls = peer_tls(Authority(nodes), HOST)
    a, b = members = [wire(nodes.node("a"), HTTPS, "https://0.0.0.0:{p}", "--peer-auto-tls", *tls),
                      wire(nodes.node("b"), HTTPS, None, "--peer-auto-tls")]
    for node in members:
        launch(node, *wired_flags(node), listing(members))
    assert_kept_out(b, a)
    assert not is_answered(a.urls[0], None) and is_answered(b.urls[0], None)
    assert UNPROTECTED not in a.log() and not pathlib.Path(a.data, "fixtures").exists()


@pytest.mark.parametrize("flags, is_open", [([], True), (["--peer-client-cert-auth"], False), ([f"--peer-cert-allowed-cn={HOST}"], False)])
def test_without_an_authority_the_systems_count(nodes, monkeypatch, flags, is_open):
    authority = Authority(nodes)
    monkeypatch.setenv("SSL_CERT_FILE", authority.path)
    own, foreign = peer_tls(authority, HOST)[:2], peer_tls(Authority(nodes), HOST)[:2]
    a, b = members = [wire(nodes.node("a"), HTTPS, "https://0.0.0.0:{p}", *own, *flags), wire(nodes.node("b"), HTTPS, None, *foreign)]
    for node in members:
        launch(node, *wired_flags(node), listing(members))
    a.wait_log(f"cannot reach .*{REFUSES}")
    assert [is_answered(a.urls[0], shown) for shown in (path_of(own), path_of(foreign), None)] == [True, is_open, is_open]
    assert (UNPROTECTED in a.log()) == ("allowed" not in str(flags))
    assert ("any CA that the system trusts" in a.log()) == (flags == ["--peer-client-cert-auth"])


@pytest.mark.parametrize("flags, cause", [
    ("--peer-auto-tls --peer-trusted-ca-file=a", "--peer-trusted-ca-file would have no effect"),
    ("--peer-auto-tls --peer-cert-allowed-cn=a", "--peer-cert-allowed-cn would have no effect"),
    ("--peer-auto-tls --peer-cert-file=a", "needs --peer-key-file"),
    ("--peer-cert-file=a --peer-key-file=a --peer-client-cert-file=a", "needs --peer-client-key-file"),
    ("--peer-cert-file=a --peer-cert-allowed-cn=a --peer-cert-allowed-hostname=a", "mutually exclusive"),
])
def test_flags_that_do_not_fit_are_named(tmp_path, flags, cause):
    done = run(tmp_path, "--listen-peer-urls=https://127.0.0.1:1", *flags.split(), "--holdfast-print")
    assert done.returncode == 1 and cause in done.stderr, done.stderr
