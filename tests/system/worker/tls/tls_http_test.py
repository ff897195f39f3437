"""Listeners for HTTP: with TLS, on a Unix socket, several at once; and the requests of nodes to each other."""
# sanitized: full

import contextlib
import hmac
import os
import re
import socket
import ssl
import stat
import subprocess
import time
import warnings

import pytest
import requests
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

import forger
from credentials import Authority, Protection, with_https, write_private
from forger import dial, read_to_end
from metric_text import scrape
from nodes import PATIENCE, read_text, wait_all_workers, wait_until
from raw_http import get, put, read_answer
from under_load import is_ready, leader_of, status, wait_equal, wait_ready

VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]


@pytest.fixture
def authority(nodes):
    return Authority(nodes)


def connect(node, context, **how):
    return context.wrap_socket(dial(node.https), server_hostname="127.0.0.1", suppress_ragged_eofs=False, **how)


def ask(s, request):
    s.sendall(request)
    with s.makefile("rb") as stream:
        return read_answer(stream)


def is_served(node, context):
    try:
        with connect(node, context) as s:
            return ask(s, get("/livez"))[0] == 200
    except (ssl.SSLError, ConnectionError):
        return False


def only(version, context):
    with warnings.catch_warnings(action="ignore"):
        context.minimum_version = context.maximum_version = version
    context.set_ciphers("ALL:@SECLEVEL=0")
    return context


@pytest.mark.parametrize("version", VERSIONS)
def test_values_of_all_sizes_are_pipelined_to_a_late_reader(nodes, authority, version):
    node = with_https(nodes.node(), authority).start()
    values = [os.urandom(size) for size in (0, 1, 16000, 16384, 16385, 32768, 100000, 1 << 20)]
    with connect(node, only(version, authority.client())) as s, s.makefile("rb") as stream:
        s.sendall(b"".join(put(f"/v1/kv/{len(v)}", v) for v in values))
        assert [read_answer(stream)[0] for _ in values] == [201] * len(values)
        s.sendall(b"".join(get(f"https://h/v1/kv/{len(v)}") for v in values * 12))
        time.sleep(0.5)  # lets the socket fill
        assert all(read_answer(stream)[2] == v for v in values * 12)
        # Only close_notify tells this client that it has all.
        s.sendall(b"GET /v1/backup HTTP/1.0\r\n\r\n")
        assert values[3] in stream.read()


def test_a_client_that_closes_its_sending_side_is_answered(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    with connect(node, authority.client()) as s, s.makefile("rb") as stream:
        s.sendall(put("/v1/kv/a", b"1") + get("/v1/kv/a"))
        socket.socket.shutdown(s, socket.SHUT_WR)
        assert (read_answer(stream)[0], read_answer(stream)[2], stream.read()) == (201, b"1", b"")


def test_a_client_that_reads_nothing_is_cut_off(nodes, authority):
    node = with_https(nodes.node(http_body_timeout="1s"), authority).start()
    with connect(node, authority.client()) as s:
        s.sendall(put("/v1/kv/a", bytes(1 << 20)) + get("/v1/kv/a") * 50)
        wait_until(lambda: scrape(node).value("holdfast_http_slow_clients_total") == 1, "the cut")


def seal(secret, number, content):
    """A record of TLS 1.3 with AES-128-GCM (RFC 8446 §5.2, §7.3). The last byte of `content` is its type."""

    def expand(label, size):
        return hmac.digest(secret, bytes([0, size, 6 + len(label)]) + b"tls13 " + label + b"\0\1", "sha256")[:size]

    head = b"\x17\3\3" + (len(content) + 16).to_bytes(2)
    return head + AESGCM(expand(b"key", 16)).encrypt((int.from_bytes(expand(b"iv", 12)) ^ number).to_bytes(12), content, head)


def test_half_a_key_update_does_not_hold_a_connection_for_ever(nodes, authority):
    node = with_https(nodes.node(http_body_timeout="500ms"), authority).start()
    context = authority.client()
    context.keylog_filename = nodes.directory + "/keys"
    with connect(node, context) as s:
        secret = bytes.fromhex(re.search(r"CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)", read_text(context.keylog_filename))[1])
        os.write(s.fileno(), seal(secret, 0, get("/livez") + b"\x17") + seal(secret, 1, b"\x18\0\0\1\x16"))
        wait_until(lambda: scrape(node).value("holdfast_http_slow_clients_total") == 1, "the cut")


def test_plain_text_on_a_tls_port_is_told_so_and_not_applied(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    answer = requests.put(f"http://{node.https}/v1/kv/a", data="1", timeout=PATIENCE)
    assert answer.status_code == 400 and "use https://" in answer.text
    assert requests.get(node.url + "/v1/kv/a", timeout=PATIENCE).status_code == 404


@pytest.mark.parametrize("least, refused", [("1.2", ssl.TLSVersion.TLSv1_1), ("1.3", ssl.TLSVersion.TLSv1_2)])
def test_older_versions_are_refused(nodes, authority, least, refused):
    node = with_https(nodes.node(http_tls_min=least), authority).start()
    with pytest.raises(ssl.SSLError, match="ALERT_PROTOCOL_VERSION"):
        connect(node, only(refused, authority.client()))
    node.wait_log(r"the TLS handshake with the client at 127\.0\.0\.1:\d+ failed: .*unsupported protocol")


def test_renegotiation_is_refused(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    command = ["openssl", "s_client", "-tls1_2", "-connect", node.https]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, bufsize=0) as client:
        client.stdin.write(b"R\n")  # its input stays open, so only the refusal ends it
        client.wait(PATIENCE)
        assert b"no renegotiation" in client.stderr.read()


def test_alpn_chooses_http_2_or_1_1_or_refuses(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    context = authority.client()
    for offered, chosen in ((["http/1.1", "h2"], "h2"), (["ftp", "http/1.1"], "http/1.1")):
        context.set_alpn_protocols(offered)
        with connect(node, context) as s:
            assert s.selected_alpn_protocol() == chosen
    context.set_alpn_protocols(["ftp"])
    assert not is_served(node, context)


def test_alpn_may_prefer_http_1_1_and_still_serves_clients_of_grpc(nodes, authority):
    node = with_https(nodes.node(http_tls_prefer_http1="yes"), authority).start()
    context = authority.client()
    for offered, chosen in ((["h2", "http/1.1"], "http/1.1"), (["grpc-exp", "h2"], "h2")):
        context.set_alpn_protocols(offered)
        with connect(node, context) as s:
            assert s.selected_alpn_protocol() == chosen


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("clients", ["no", "ask"])
def test_any_worker_resumes_a_session_unless_certificates_are_asked_for(nodes, authority, version, clients):
    asks = {"http_tls_client_ca": authority.path} if clients == "ask" else {}
    node = with_https(nodes.node(http_workers="3", http_tls_clients=clients, **asks), authority).start()
    context, session, reused = only(version, authority.client()), None, []
    for _ in range(12):
        with connect(node, context, session=session) as s:
            assert ask(s, get("/livez"))[0] == 200
            session = s.session
            reused.append(s.session_reused)
    assert reused == [False] + [clients == "no"] * 11


@pytest.mark.parametrize("clients", ["ask", "require"])
def test_client_certificates(nodes, authority, clients):
    other, trusted = Authority(nodes), write_private(nodes.directory + "/trusted", authority.pem)
    node = with_https(nodes.node(http_tls_clients=clients, http_tls_client_ca=trusted, http_drain="200ms", http_idle_timeout="1h"), authority).start()
    good, expired, foreign = authority.issue("app"), authority.issue("app", days=-1), other.issue("app")
    for version in VERSIONS:
        served = [is_served(node, only(version, authority.client(c))) for c in (good, None, expired, foreign)]
        assert served == [True, clients == "ask", False, False]
    with connect(node, authority.client(good)) as s:
        assert ask(s, get("/livez"))[0] == 200
        write_private(trusted, other.pem)
        node.hang_up()
        assert s.recv(1) == b""
    wait_all_workers(lambda: is_served(node, authority.client(foreign)), "the new authority of clients")
    assert [is_served(node, authority.client(c)) for c in (good, foreign)] == [False, True]


def test_a_new_certificate_is_used_and_connections_stay(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    other = Authority(nodes)
    with connect(node, authority.client()) as s:
        with_https(node, other).hang_up()
        wait_until(lambda: is_served(node, other.client()), "the new certificate")
        assert ask(s, get("/livez"))[0] == 200


def test_a_refused_reload_leaves_even_a_new_worker_with_the_old_certificate(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    assert "is not currently valid" in with_https(node, authority, days=-1).hang_up()
    write_private(node.options["http-tls-key"], "half written")
    assert "not reloaded" in node.hang_up()
    node.kill_http_workers()
    assert is_served(node, authority.client())


def test_nothing_is_computed_for_a_client_that_has_given_up(nodes, authority):
    node = with_https(nodes.node(), authority).start()
    node.freeze()
    wait_until(lambda: all("(stopped)" in read_text(f"/proc/{pid}/status") for pid in node.pids()), "the workers to stand still")
    with forger.half_handshakes(node.https, 1, forger.client_hello()) as (s,):
        s.shutdown(socket.SHUT_WR)
        node.thaw()
        assert read_to_end(s) == b""


def test_a_handshake_has_a_deadline(nodes, authority):
    node = with_https(nodes.node(http_header_timeout="300ms"), authority).start()
    for sent in (b"", forger.client_hello()[:20], forger.client_hello()):
        with forger.half_handshakes(node.https, 1, sent) as (s,):
            read_to_end(s)


@pytest.mark.parametrize("most, halves, given_up", [(10, 300, 150), (10000, 1500, 476)], ids=["connections", "handshakes"])
def test_half_handshakes_are_limited_and_keep_no_client_out(nodes, authority, most, halves, given_up):
    no_timeouts = {"http_header_timeout": "1h", "http_idle_timeout": "1h"}
    node = with_https(nodes.node(http_workers=1, http_connections_max=most, **no_timeouts), authority).start()
    with connect(node, authority.client()) as bystander:
        assert ask(bystander, get("/livez"))[0] == 200
        with forger.half_handshakes(node.https, halves, forger.client_hello()) as sockets:
            # Each is answered or closed. Each has its own deadline, because a busy machine takes long for all of them.
            for s in sockets:
                with contextlib.suppress(ConnectionResetError):
                    s.recv(1)
            wait_until(lambda: scrape(node).value("holdfast_http_accepted_total") > halves + 10, "all of them")
            wait_until(lambda: scrape(node).value("holdfast_http_connections") <= halves - given_up + 2, "the limit")
            assert is_served(node, authority.client())
            assert ask(bystander, get("/livez"))[0] == 200
            assert node.stop() == 0
    assert "stopped with open connections" not in node.log()


def test_a_client_beyond_the_limit_is_told_so_over_tls(nodes, authority):
    node = with_https(nodes.node(http_workers=1, http_connections_max=1), authority).start()
    with connect(node, authority.client()) as first:
        assert ask(first, get("/livez"))[0] == 200
        with connect(node, authority.client()) as second:
            assert b"connections_max" in ask(second, get("/livez"))[2]


def test_a_unix_socket_outlives_a_crash_and_replaces_no_other_file(nodes):
    node = nodes.node(http_workers="2")
    path = node.data + "/run/http"
    node.http = f"unix:{path}, {node.http}"
    node.start().kill_all()
    node.start()
    assert stat.S_IMODE(os.stat(path).st_mode) == 0o660
    rival = nodes.node("rival")
    rival.http += f", unix:{path}"
    assert rival.launch().wait_exit() == 75
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(PATIENCE)
        s.connect(path)
        assert ask(s, put("/v1/kv/a", b"1"))[0] == 201
    assert status(node)["http"] == node.url
    assert node.stop() == 0 and not os.path.exists(path)
    write_private(path, "somebody's")
    assert node.launch().wait_exit() == 75 and os.path.isfile(path)


def test_a_unix_socket_that_a_dying_process_still_has_is_waited_for(nodes):
    node, path = nodes.node(), nodes.directory + "/http"
    node.http += f", unix:{path}"
    with socket.create_server(path, family=socket.AF_UNIX):
        node.launch().wait_log("waiting up to 5 s")
    node.wait_workers()


@pytest.mark.parametrize("kind", Protection.KINDS)
def test_nodes_join_redirect_and_repair_over_tls(nodes, kind):
    protect = Protection(nodes, kind)
    options = {"http_tls_clients": "require", "http_tls_client_ca": protect.https.path}
    options |= {"peer_tls_names": "n1, n2, n3"} if kind == "certificates" else {}
    first = protect(nodes.node("n1", **options)).start()
    cluster = [first] + [protect(nodes.node(name, join=f"https://{first.https}", **options)).start() for name in ("n2", "n3")]
    wait_ready(cluster)
    assert {m["http"] for m in status(first)["members"]} == {f"https://{n.https}" for n in cluster}
    follower = next(n for n in cluster[1:] if n is not leader_of(cluster))
    answer = requests.post(follower.url + "/key", json={"a": "1"}, allow_redirects=False, timeout=PATIENCE)
    assert answer.headers["Location"] in [f"https://{n.https}/key" for n in cluster]
    follower.stop()
    write_private(follower.data + "/identity", "damaged")
    follower.start().wait_log("by joining at https://")
    wait_until(lambda: is_ready(follower), "the repair")
    wait_equal(cluster)


def test_a_node_with_a_certificate_also_trusts_the_authorities_of_the_system(nodes, authority):
    first = with_https(nodes.node("n1"), authority).start()
    second = with_https(nodes.node("n2", join=f"https://{first.https}"), authority)
    del second.options["cluster-tls-ca"]
    second.start(SSL_CERT_FILE=authority.path)
    wait_until(lambda: is_ready(second), "the join")


def test_a_node_joins_no_server_that_it_cannot_trust(nodes, authority):
    first = with_https(nodes.node("n1"), authority).start()
    trusted = write_private(nodes.directory + "/trusted", Authority(nodes).pem)
    second = nodes.node("n2", join=f"https://{first.https}", cluster_tls_ca=trusted).start()
    second.wait_log(r"does not add this node.*certificate.*\[cluster\] tls_ca")
    write_private(trusted, authority.pem)
    second.hang_up()
    wait_until(lambda: is_ready(second), "the join")
