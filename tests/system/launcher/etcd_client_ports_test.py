"""etcd's flags for the ports of clients and of metrics. Real etcd takes each test that it can, as the control."""
# tier: full

import datetime
import http.client
import itertools
import os
import pathlib
import re
import socket
import ssl
import subprocess

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from credentials import PEM, Authority, subject, write_private
from ctl import Ctl
from launched import LAUNCHER, REAL_ETCD, flags_of, initial_cluster, launch
from nodes import BUILD, PATIENCE, free_port, wait_until

BOTH = pytest.mark.parametrize("program", [LAUNCHER, REAL_ETCD], ids=["holdfast", "etcd"])
FORMS = pytest.mark.parametrize("program, form", [(LAUNCHER, "flag"), (LAUNCHER, "variable"), (LAUNCHER, "yaml"), (REAL_ETCD, "flag")],
                                ids=["flag", "variable", "yaml", "etcd"])
SECURITY_KEYS = {"cert-file": "cert-file", "key-file": "key-file", "trusted-ca-file": "trusted-ca-file", "auto-tls": "auto-tls",
                 "client-crl-file": "crl-file", "client-cert-allowed-cn": "allowed-cn", "client-cert-allowed-hostname": "allowed-hostname"}
GRPC = ["-H", "content-type: application/grpc", "--data-binary", "@-"]
RANGE = b"\0\0\0\0\3\x0a\1a"
GATEWAY, NATIVE = "/v3/kv/range", ["/v1/kv?prefix=a", "/ui/"]
PROBES = ["/health", "/livez", "/metrics"]
OF_ETCD = x509.Name([x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "etcd")])


def need_etcd_3_5(program):
    """Debian 12 has etcd 3.4, which lacks or ignores the flag. ETCD=PATH names another etcd."""
    if program == REAL_ETCD and "Version: 3.4." in subprocess.check_output([program, "--version"], text=True, timeout=PATIENCE):
        pytest.skip("not applicable to etcd 3.4; compatibility:etcd35_client_ports runs this control")


def address():
    return f"127.0.0.1:{free_port()}"


def yaml_of(flags):
    security = {SECURITY_KEYS[name]: flags.pop(name) for name in SECURITY_KEYS.keys() & flags.keys()}
    security |= {key: value.split(",") for key, value in security.items() if key.startswith("allowed")}
    return yaml.safe_dump(flags | {"client-transport-security": security})


def start(node, program, form="flag", prefix=(), **given):
    """Starts a member in the test's directory, and waits until it serves. The flags have _ for -."""
    flags = dict(flag[2:].split("=", 1) for flag in (*flags_of(node), initial_cluster([node]))) | {"election-timeout": 500}
    flags |= {name.replace("_", "-"): value for name, value in given.items()}
    if program == REAL_ETCD:
        flags["logger"] = "zap"
    words, variables = [f"--{name}={value}" for name, value in flags.items()], {}
    if form == "variable":
        words, variables = [], {"ETCD_" + name.upper().replace("-", "_"): str(value) for name, value in flags.items()}
    elif form == "yaml":
        words = ["--config-file=" + write_private(node.data + ".yaml", yaml_of(flags))]
    if program == LAUNCHER:
        words.append("--holdfast-log-segment=8MiB")
    ready = "all workers have started" if program == LAUNCHER else "serving client traffic"
    node.command = lambda: [*prefix, "env", "-C", os.path.dirname(node.data), program, *words]
    node.launch(**variables)
    wait_until(lambda: ready in node.log() or node.process.poll() is not None, "the start")
    assert ready in node.log(), node.log()
    return node


def context_of(certificate=None, version=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate)
    if version:
        context.minimum_version = context.maximum_version = version
    return context


def status(where, path="/version", context=None, host=None, session=None):
    """The status of a request in HTTP/1.1, or None if the client is kept out. A list as `session` carries one to the next call."""
    client = http.client.HTTPConnection("127.0.0.1", timeout=PATIENCE)
    client.sock = socket.create_connection(where.split(":"), PATIENCE)
    try:
        if context:
            client.sock = context.wrap_socket(client.sock, session=session[0] if session else None)
        client.request("POST" if path.startswith("/v3") else "GET", path, '{"key": "YQ=="}' if path.startswith("/v3") else None,
                       {"Host": where if host is None else host})
        stream, answer = client.sock, client.getresponse()
        if session is not None:
            session[:] = [stream.session]
        answer.read()
        return answer.status
    except (ssl.SSLError, ConnectionError):
        return None
    finally:
        client.close()


def curl(url, *more, prefix=(), directory=None, message=RANGE):
    """The answer with its headers and trailers; empty if the client is kept out."""
    command = [*prefix, "curl", "-qsk", "--noproxy", "*", "-m", str(PATIENCE), "-D", "-", *more, url]
    return subprocess.run(command, input=message, capture_output=True, cwd=directory, check=False).stdout.decode("latin-1")


def serves_grpc(url, *more, **how):
    return "grpc-status: 0" in curl(url + "/etcdserverpb.KV/Range", "--http2-prior-knowledge", *GRPC, *more, **how)


def wait_served(where, context=None, **how):
    wait_until(lambda: status(where, "/health", context, **how) == 200, "a leader")


class Ports:
    """A member's listeners of every kind. The first takes both schemes. Real etcd has only that and the one for metrics."""

    def __init__(self, node, program, scheme):
        self.main, self.metrics = node.http, address()
        self.flags = {"listen_client_urls": f"http://{self.main},https://{self.main}", "listen_metrics_urls": f"{scheme}://{self.metrics}"}
        self.grpc, self.routes = [self.main], [(self.main, path) for path in (GATEWAY, "/version", *PROBES)]
        if program == LAUNCHER:
            more, consul = address(), address()
            self.flags |= {"listen_client_http_urls": f"{scheme}://{more}", "holdfast_consul_listen": f"{scheme}://{consul}"}
            self.grpc.append(more)
            self.routes += [(more, GATEWAY), (consul, "/v1/status/leader"), *itertools.product(self.grpc, NATIVE)]

    def statuses(self, context=None, **how):
        return {status(where, path, context, **how) for where, path in self.routes}


def tls_flags(authority, own):
    return {"cert_file": own, "key_file": own, "trusted_ca_file": authority.path}


def serial_of(path):
    return x509.load_pem_x509_certificate(pathlib.Path(path).read_bytes()).serial_number


def crl_of(authority, *paths, days=1, encoding=PEM):
    now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)
    made = x509.CertificateRevocationListBuilder(subject(authority.name), now - 9 * day, now + days * day)
    for path in paths:
        made = made.add_revoked_certificate(x509.RevokedCertificateBuilder(serial_of(path), now - day).build())
    return made.sign(authority.key, hashes.SHA256()).public_bytes(encoding)


@FORMS
def test_a_refused_certificate_is_kept_out_on_every_route_and_port(nodes, tmp_path, program, form):
    need_etcd_3_5(program)
    authority, node = Authority(nodes), nodes.node()
    good, revoked = (authority.issue("app", "good.example", "127.0.0.1") for _ in range(2))
    refused = [revoked, authority.issue("app", "bad.example", "127.0.0.1"), None]
    ports, checks = Ports(node, program, "https"), {"client_cert_allowed_hostname": "other.example,good.example"}
    if program == LAUNCHER:
        checks["client_cert_allowed_cn"] = "other,app"
        refused.append(authority.issue("App", "good.example", "127.0.0.1"))
    (tmp_path / "crl").write_bytes(crl_of(authority, revoked))
    start(node, program, form, client_crl_file=str(tmp_path / "crl"), **ports.flags, **tls_flags(authority, good), **checks)
    wait_served(ports.main, context_of(good))
    ports.routes += [(ports.metrics, path) for path in PROBES]
    if program == REAL_ETCD:  # With allowed names, its gateway cannot call its own gRPC.
        ports.routes.remove((ports.main, GATEWAY))
    for certificate in good, *refused:
        assert ports.statuses(context_of(certificate)) == ({200} if certificate == good else {None})
        shown = ["--cert", certificate] if certificate else []
        assert {serves_grpc("https://" + where, *shown) for where in ports.grpc} == {certificate == good}
    assert status(ports.main) == 200 and serves_grpc("http://" + ports.main)
    if program == LAUNCHER:
        assert status(ports.grpc[1], GATEWAY) == status(ports.metrics, "/metrics") == 400
        assert f"http://{ports.main} has no TLS, so its clients need no certificate" in node.log()


@BOTH
def test_each_handshake_follows_the_revocation_list(nodes, tmp_path, program):
    authority, stranger, middle, node = Authority(nodes), Authority(nodes), Authority(nodes), nodes.node()
    write_private(middle.path, authority.sign(middle.name, middle.key, 90, x509.BasicConstraints(ca=True, path_length=None)))
    own, one, below = authority.issue("127.0.0.1"), authority.issue("one"), middle.issue("below")
    write_private(below, pathlib.Path(below).read_text() + pathlib.Path(middle.path).read_text())
    crl, der = tmp_path / "crl", serialization.Encoding.DER
    start(node, program, listen_client_urls=f"https://{node.http}", client_crl_file=crl, **tls_flags(authority, own))
    cases = [(crl_of(authority), {one, below}), (crl_of(authority, one), {below}), (crl_of(authority, one, encoding=der), {below}),
             (crl_of(authority, one, days=-1), {below}), (crl_of(stranger, one), {below}), (crl_of(middle, below), {one}),
             (crl_of(authority, middle.path), {one}), (crl_of(authority, one).replace(b"\n", b"\r\n"), {below}),
             (crl_of(authority) + crl_of(stranger, one), {one, below}), (b"", set()), (crl_of(authority)[:-40], set()),
             (crl_of(authority, encoding=der)[:-1], set()), (authority.pem.encode(), set())]
    if program == LAUNCHER:
        assert f"--client-crl-file: cannot use the revocation list {crl}" in node.log()
        cases += [(crl_of(authority, one).decode().encode("utf-16"), set()), (crl_of(authority, one).decode().encode("utf-8-sig"), {below}),
                  (crl_of(authority) + crl_of(middle, below), {one}),
                  (crl_of(middle, encoding=der) + crl_of(authority, one, encoding=der) + b"\n", {below}),
                  (crl_of(middle, encoding=der) + crl_of(authority, one, encoding=der)[:-1], set())]
    assert status(node.http, context=context_of(one)) is None
    for number, (content, served) in enumerate(cases):
        crl.write_bytes(content)
        assert {c for c in (one, below) if status(node.http, context=context_of(c)) == 200} == served, number
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        context, session = context_of(one, version), []
        for revoked, wanted in ([], 200), ([one], None):
            crl.write_bytes(crl_of(authority, *revoked))
            assert status(node.http, context=context, session=session) == wanted


@BOTH
def test_allowed_host_names_match_as_in_go(nodes, program):
    need_etcd_3_5(program)
    authority, node = Authority(nodes), nodes.node()
    allowed = "a.db.example,Upper.example,dot.example.,10.0.0.1,[fd00::1],.any.example,only-subject,n1.etcd"
    start(node, program, "yaml", listen_client_urls=f"https://{node.http}", client_cert_allowed_hostname=allowed,
          **tls_flags(authority, authority.issue("a.db.example")))
    served = ["a.db.example", "*.db.example", "upper.example", "dot.example", "10.0.0.1", "fd00::1", "*.etcd"]
    for name in *served, "b.db.example", "a*.db.example", "x.a.db.example", "x.any.example", "10.0.0.2":
        assert (status(node.http, context=context_of(authority.issue(name))) == 200) == (name in served), name
    bare = authority.sign("only-subject", authority.key, 90)
    key = authority.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()
    assert status(node.http, context=context_of(write_private(node.data + ".bare", bare + key))) is None


@BOTH
def test_allowed_common_names_match_exactly(nodes, program):
    need_etcd_3_5(program)
    authority, node = Authority(nodes), nodes.node()
    start(node, program, "yaml", listen_client_urls=f"https://{node.http}", client_cert_allowed_cn="app,Jo Doe/ops",
          **tls_flags(authority, authority.issue("app")))
    for names, wanted in (["app"], 200), (["Jo Doe/ops"], 200), (["ap"], None), (["apps"], None), (["other", "app"], None):
        assert status(node.http, context=context_of(authority.issue(*names))) == wanted, names
    assert status(node.http, context=context_of(Authority(nodes).issue("app"))) is None


@FORMS
def test_the_whitelist_keeps_other_hosts_out_of_plain_http(nodes, program, form):
    need_etcd_3_5(program)
    node = nodes.node()
    ports = Ports(node, program, "http")
    start(node, program, form, auto_tls=True, host_whitelist="db.example,::1", **ports.flags)
    wait_served(ports.main, host="db.example")
    for host in "db.example", "db.example:1", "[::1]:1":
        assert ports.statuses(host=host) == {200}, host
    for host in "evil.example", "DB.example", "db.example.", "db.example.evil.example", "db.example:1:1", "[::1]", ports.main, "":
        assert ports.statuses(host=host) == {421}, host
    assert status(ports.main, GATEWAY, context_of(), "evil.example") == status(ports.metrics, "/metrics", host="evil.example") == 200
    assert serves_grpc("http://" + ports.main, "-H", "Host: evil.example")
    if program == LAUNCHER:
        for path, more in (GATEWAY, GRPC), ("/v3/watch", ["-d", "{}"]), ("/v1/kv/a", GRPC), ("/v1/kv/a", []):
            assert curl(f"http://{ports.main}{path}", "--http2-prior-knowledge", *more).startswith("HTTP/2 421"), path
        assert curl(f"http://{ports.main}/version", "--http2-prior-knowledge", "-H", "Host: db.example").startswith("HTTP/2 200")


@FORMS
def test_without_the_gateway_only_grpc_reaches_the_keys(nodes, program, form):
    need_etcd_3_5(program)
    node = nodes.node()
    ports = Ports(node, program, "http")
    start(node, program, form, auto_tls=True, enable_grpc_gateway=False, **ports.flags)
    wait_served(ports.main)
    closed = [GATEWAY, "/v3beta/kv/range", "/v3/watch", "/v1/backup", "/v1/status", *NATIVE]
    for where, context in (ports.main, context_of()), *((where, None) for where in ports.grpc):
        assert {status(where, path, context) for path in closed} == {404}
        assert {status(where, path, context) for path in ("/version", *PROBES)} == {200}
    assert serves_grpc("http://" + ports.main)
    assert status(ports.metrics, NATIVE[0]) == 404


@FORMS
def test_the_newest_version_of_tls_holds_on_every_port(nodes, program, form):
    need_etcd_3_5(program)
    node = nodes.node()
    ports = Ports(node, program, "https")
    start(node, program, form, auto_tls=True, tls_max_version="TLS1.2", **ports.flags)
    wait_served(ports.main)
    ports.routes.append((ports.metrics, "/metrics"))
    assert ports.statuses(context_of()) == {200} and ports.statuses(context_of(version=ssl.TLSVersion.TLSv1_3)) == {None}


def expired_pair(name, issuer):
    key, day = ec.generate_private_key(ec.SECP256R1()), datetime.datetime(2020, 1, 1)
    made = x509.CertificateBuilder(issuer, name, key.public_key(), 1, day, day + datetime.timedelta(1)).sign(key, hashes.SHA256())
    return made.public_bytes(PEM).decode(), key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()


def test_auto_tls_keeps_its_certificate_through_a_swap_and_restarts(nodes):
    node = nodes.node()
    files, flags = pathlib.Path(node.data, "fixtures/client"), {"auto_tls": True, "listen_client_urls": f"https://{node.http}"}

    def shown(program, **more):
        start(node, program, **flags, **more)
        wait_served(node.http, context_of())
        assert curl(f"https://{node.http}/version", "--no-insecure", "--cacert", files / "cert.pem").startswith("HTTP/2 200")
        text = ssl.get_server_certificate(node.http.split(":"))
        node.stop()
        return x509.load_pem_x509_certificate(text.encode())

    of_etcd = shown(REAL_ETCD)
    assert shown(LAUNCHER) == of_etcd and "provides no authentication" in node.log()
    (files / "key.pem").unlink()
    made = shown(LAUNCHER, self_signed_cert_validity=3)
    assert (made.not_valid_after - made.not_valid_before).days == 3 * 365 and (files / "key.pem").stat().st_mode & 0o77 == 0
    assert shown(LAUNCHER) == made
    for name in "cert.pem", "key.pem":
        (files / name).unlink()
    expired, key = expired_pair(OF_ETCD, OF_ETCD)
    (files / "cert.pem").write_text(expired)
    (files / "key.pem").write_text(key)
    assert shown(LAUNCHER).not_valid_after > made.not_valid_before and (files / "key.pem").read_text() == key
    (files / "cert.pem").unlink()
    assert shown(LAUNCHER).not_valid_after > made.not_valid_before and (files / "key.pem").read_text() == key


@pytest.mark.parametrize("name, issuer, has_key, holds_key", [
    (OF_ETCD, subject("authority"), True, False),
    (OF_ETCD, subject("authority"), False, False),
    (subject("own"), subject("own"), True, False),
    (OF_ETCD, OF_ETCD, True, True),
], ids=["expired", "without its key", "signed by its owner", "with a key inside"])
def test_auto_tls_leaves_the_files_of_others_alone(nodes, tmp_path, name, issuer, has_key, holds_key):
    node, (certificate, key) = nodes.node(), expired_pair(name, issuer)
    given = {"real.pem": certificate + key * holds_key} | ({"real.key": key} if has_key else {})
    for file, text in given.items():
        (tmp_path / file).write_text(text)
    launch(node, "--auto-tls", f"--listen-client-urls=https://{node.http}", f"--holdfast-http-tls-certificate={tmp_path}/real.pem",
           f"--holdfast-http-tls-key={tmp_path}/real.key")
    node.wait_log("expired on|created the self-signed|real.key is missing")
    assert {file.name: file.read_text() for file in tmp_path.glob("real.*")} == given
    assert has_key or node.wait_exit() == 1


def test_auto_tls_weakens_nothing_that_was_given_and_doctor_names_it(nodes):
    authority, given, alone = Authority(nodes), nodes.node("given"), nodes.node("alone")
    own, plain = authority.issue("127.0.0.1"), alone.url
    start(given, LAUNCHER, auto_tls=True, listen_client_urls=f"https://{given.http}", **tls_flags(authority, own))
    assert os.listdir(given.data) == ["member"]
    start(alone, LAUNCHER, auto_tls=True, listen_client_urls=f"{plain},https://{alone.http}", trusted_ca_file=authority.path)
    assert [status(n.http, context=context_of(c)) for n in (given, alone) for c in (own, None)] == [200, None] * 2
    wait_served(alone.http)
    assert b"authenticates nobody" in Ctl(nodes, alone).start("doctor").communicate(timeout=PATIENCE)[0]


@BOTH
def test_unix_sockets_port_0_and_idle_certificates_are_taken(nodes, program):
    authority, node = Authority(nodes), nodes.node()
    own, here = authority.issue("127.0.0.1"), {"directory": os.path.dirname(node.data)}
    urls = "unix://localhost:1,unixs://localhost:2"
    start(node, program, listen_client_urls=urls, advertise_client_urls=urls, **tls_flags(authority, own))
    wait_until(lambda: serves_grpc("http://localhost", "--unix-socket", "localhost:1", **here), "a call")
    wait_until(lambda: serves_grpc("https://localhost", "--unix-socket", "localhost:2", "--cert", own, **here), "a call with TLS")
    assert not any(serves_grpc(scheme + "://localhost", "--unix-socket", "localhost:2", **here) for scheme in ("http", "https"))
    node.stop()
    start(node, program, listen_client_urls=f"http://127.0.0.1:0,{node.url},{node.url}", advertise_client_urls="http://127.0.0.1:0",
          client_cert_auth=True, **tls_flags(authority, own))
    # By gRPC, because etcd's gateway may dial port 0.
    members = node.url + "/etcdserverpb.Cluster/MemberList"
    wait_until(lambda: "http://127.0.0.1:0" in curl(members, "--http2-prior-knowledge", *GRPC, message=bytes(5)), "the URL")
    said = r'(?:served on |"address":")(127.0.0.1:\d+)'
    (chosen,) = wait_until(lambda: set(re.findall(said, node.log())) - {node.http, node.peer}, "the chosen port")
    assert status(chosen) == 200


def test_members_with_only_unix_sockets_form_a_cluster(nodes):
    members = [nodes.node(name) for name in "ab"]
    for n in members:
        launch(n, initial_cluster(members), f"--listen-client-urls=unix://{n.data}.s", f"--advertise-client-urls=unix://{n.data}.s")
    for n in members:
        wait_until(lambda n=n: serves_grpc("http://localhost", "--unix-socket", n.data + ".s"), "a call")


@pytest.mark.parametrize("wildcard, has_ipv6", [("0.0.0.0", True), ("[::]", False)])
def test_a_wildcard_opens_every_family_that_the_host_has(nodes, wildcard, has_ipv6):
    isolate = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else [])]
    if subprocess.run([*isolate, "ip", "link", "set", "lo", "up"], capture_output=True, check=False).returncode or not socket.has_ipv6:
        pytest.skip("no network namespaces for us here")
    node, metrics = nodes.node(), free_port()
    port = node.http.split(":")[1]
    prefix = [*isolate, "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    if not has_ipv6:
        prefix += ["env", f"LD_PRELOAD={BUILD}/tests/system/preload/no_ipv6.so", "ASAN_OPTIONS=verify_asan_link_order=0"]
    start(node, LAUNCHER, prefix=prefix, listen_client_urls=f"http://{wildcard}:{port}", listen_metrics_urls=f"http://{wildcard}:{metrics}")
    enter = ["nsenter", f"--target={node.process.pid}", "--net", *(["--user", "--preserve-credentials"] if os.geteuid() else [])]
    for one in port, metrics:
        assert [" 200 " in curl(f"http://{host}:{one}/livez", prefix=enter) for host in ("127.0.0.1", "[::1]")] == [True, has_ipv6]


@pytest.mark.parametrize("flags, listens", [
    ("--listen-client-urls=http://0.0.0.0:1,http://[::1]:1", "0.0.0.0:1, [::1]:1"),
    ("--listen-client-urls=https://[::1]:1,http://0.0.0.0:1 --auto-tls", "tls://[::1]:1, 0.0.0.0:1"),
    ("--listen-client-urls=http://0.0.0.0:1 --listen-metrics-urls=http://[::1]:1", "0.0.0.0:1"),
    ("--listen-client-urls=http://[::1]:1 --listen-metrics-urls=http://0.0.0.0:1", "0.0.0.0:1"),
    ("--listen-client-urls=http://0.0.0.0:1 --listen-peer-urls=http://[::1]:1", "0.0.0.0:1"),
    ("--listen-client-urls=http://[::1]:1 --listen-peer-urls=http://0.0.0.0:1", "0.0.0.0:1"),
    ("--listen-client-urls=http://0.0.0.0:1,http://[::1]:2,http://[::]:1", ":1, [::1]:2"),
])
def test_a_wildcard_leaves_ipv6_to_another_listener_on_its_port(tmp_path, flags, listens):
    command = [LAUNCHER, *flags.split(), "--advertise-client-urls=http://127.0.0.1:1", "--holdfast-print"]
    done = subprocess.run(command, cwd=tmp_path, env={}, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0 and f"listen = {listens}" in done.stdout.splitlines(), done.stderr


@pytest.mark.parametrize("flags, cause", [
    ("--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", "greater than max version"),
    ("--tls-max-version=TLS1.1", "must be one of: TLS1.2, TLS1.3"),
    ("--auto-tls --listen-client-urls=https://127.0.0.1:1 --tls-max-version=TLS1.2 --cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA", "ECDHE"),
    ("--listen-metrics-urls=https://127.0.0.1:1", "must be provided for metrics secure url"),
    ("--listen-peer-urls=unix://p:1", "cannot reach each other by Unix sockets"),
    ("grpc-proxy start", "not part of Holdfast"),
    ("gateway start", "not part of Holdfast"),
])
def test_what_cannot_work_is_refused_with_its_cause(tmp_path, flags, cause):
    command = [LAUNCHER, *flags.split(), "--holdfast-test"]
    done = subprocess.run(command, cwd=tmp_path, env={}, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and cause in done.stderr


def test_a_common_name_with_a_comma_in_yaml_is_not_taken_for_two(tmp_path):
    (tmp_path / "c.yaml").write_text('client-transport-security: {allowed-cn: ["Doe, Jo"]}')
    command = [LAUNCHER, "--config-file=c.yaml", "--holdfast-print"]
    done = subprocess.run(command, cwd=tmp_path, env={}, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and "comma" in done.stderr
