"""No process and no file keeps a token."""

import base64
import contextlib
import pathlib
import socket

import grpc
import pytest
from api_client import Api
from credentials import Authority, new_secret, with_https
from etcd3 import etcdrpc
from nodes import PATIENCE, read_text, wait_until
from raw_http import connect, get, head, read_answer
from under_load import metric_of

# Only the sanitizers' shadows are larger.
MAPPING_BYTES_MAX = 200 << 20


def memory_of(pid):
    with open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for line in read_text(f"/proc/{pid}/maps").splitlines():
            start, end = (int(n, 16) for n in line.split()[0].split("-"))
            if line.split()[1].startswith("rw") and end - start <= MAPPING_BYTES_MAX:
                with contextlib.suppress(OSError):  # unmapped meanwhile
                    memory.seek(start)
                    yield line, memory.read(end - start)


def leaks(places, secrets):
    """Looks for the middle of each, because free() overwrites the first bytes of a block."""
    return [(place, secret) for place, data in places for secret in secrets if secret[32:56].encode() in data]


@pytest.mark.parametrize("tls", [False, True])
def test_tokens_leave_no_trace(nodes, tls):
    authority = Authority(nodes)
    node = with_https(nodes.node(http_workers="1", log_level="debug"), authority).start()
    admin = Api(node).protect()
    token = admin.headers["Authorization"].split()[1]
    secrets = [token, base64.b64encode(f"u:{token}".encode()).decode()]
    bearer, basic = f"Authorization: Bearer {token}", f"Authorization: Basic {secrets[1]}"

    def request(line, *headers):
        """The padding keeps shorter requests from overwriting the token."""
        return head(f"{line} HTTP/1.1", "Host: h", "Padding: " + "p" * 2000, *headers)

    def dial():
        """A lane ends the handshake after the client has, and the loop reads nothing before that."""
        if not tls:
            return connect(node)
        host, port = node.https.split(":")
        before = metric_of(node, "http_tls_handshakes_total")
        s = authority.client().wrap_socket(socket.create_connection((host, port), PATIENCE), server_hostname=host)
        wait_until(lambda: metric_of(node, "http_tls_handshakes_total") > before, "the end of the handshake")
        return s

    def settle():
        """The worker has ended the turns of all that was sent before."""
        for _ in range(2):
            Api(node).ask("GET /livez")

    def in_worker(wanted):
        settle()
        return leaks(memory_of(node.workers()["http 0"]), wanted)

    with dial() as s:
        visible = new_secret()
        s.sendall(get("/" + visible)[:-2])
        assert in_worker([visible])
    split = request("GET /v1/kv", bearer, "More: " + "m" * 9000)
    for pieces, statuses in (
        ([request("GET /v1/kv", bearer) + request("GET /v1/kv", basic)], [200, 200]),
        ([split[:2200], split[2200:]], [200]),
        ([request("PUT /v1/kv/k", bearer, "Content-Length: 1", "Expect: 100-continue")], [100]),
        ([request("GET /v1/kv", bearer, "malformed")], [400]),
        ([request("GET /v1/kv", bearer, "More: " + "m" * 40000)], [431]),
        ([split[:2200]], []),
        ([request("PUT /v1/access/" + "n" * 64, bearer)], [201]),
    ):
        with dial() as s, s.makefile("rb") as stream:
            for piece in pieces:
                s.sendall(piece)
                settle()
            answers = [read_answer(stream) for _ in statuses]
            assert [a[0] for a in answers] == statuses
            secrets += [a[2].decode().split('"')[-2] for a in answers if a[0] == 201]
            if not statuses:
                s.shutdown(socket.SHUT_RDWR)
            assert not in_worker(secrets), statuses
    options = [("grpc.enable_http_proxy", 0)]
    trust = grpc.ssl_channel_credentials(authority.pem.encode())
    with grpc.secure_channel(node.https, trust, options) if tls else grpc.insecure_channel(node.http, options) as channel:
        sign_in = etcdrpc.AuthenticateRequest(name="n" * 64, password=secrets[-1])
        assert etcdrpc.AuthStub(channel).Authenticate(sign_in, PATIENCE).token == secrets[-1]
        assert not in_worker(secrets)
    assert not leaks([(p, admin.ask(f"GET {p}").content) for p in ("/metrics", "/v1/backup", "/v1/access")], secrets)
    for pid in node.pids():
        assert not leaks(memory_of(pid), secrets)
    node.stop()
    assert not leaks(((p, p.read_bytes()) for p in pathlib.Path(nodes.directory).rglob("*") if p.is_file()), secrets)
