"""/v1 over HTTP/2, with curl and python3-h2. The unit tests have the frames, floods and deadlines."""
# needs: documents

import json
import os
import pathlib
import signal
import re
import subprocess

import h2.connection
import h2.events
from api_client import Api
from credentials import Authority, with_https
from forger import dial
from metric_text import scrape
from nodes import PATIENCE, ROOT, wait_until
from token_leak_test import leaks, memory_of


class Curl:
    """Over TLS it is not told to use HTTP/2."""

    def __init__(self, node, authority=None):
        self.url = f"https://{node.https}" if authority else node.url
        self.words = ["curl", "-q", "-sS", "--noproxy", "*", "--max-time", str(PATIENCE)]
        self.words += ["--cacert", authority.path] if authority else ["--http2-prior-knowledge"]

    def ask(self, path, *words, data=None):
        """Returns the status and the body."""
        words += ("-X", "PUT", "--data-binary", "@-") if data is not None else ()
        command = [*self.words, *words, "-w", " %{http_version} %{http_code}", self.url + path]
        body, version, status = subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True).stdout.rsplit(b" ", 2)
        assert version == b"2"
        return int(status), body

    def start(self, path):
        return subprocess.Popen([*self.words, "-N", self.url + path], stdout=subprocess.PIPE)


class Client:
    """Many requests on one plain connection. It gives no credit, so it takes 65,535 bytes in all."""

    def __init__(self, node):
        self.socket, self.h2, self.events = dial(node.http), h2.connection.H2Connection(), []
        self.h2.initiate_connection()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def begin(self, method, path, *headers, body=None):
        stream = self.h2.get_next_available_stream_id()
        fields = [(":method", method), (":scheme", "http"), (":authority", "localhost"), (":path", path), *headers]
        self.h2.send_headers(stream, fields, end_stream=body is None)
        if body is not None:
            self.h2.send_data(stream, body, end_stream=True)
        return stream

    def flush(self):
        self.socket.sendall(self.h2.data_to_send())

    def all_of(self, kind, stream):
        return [event for event in self.events if isinstance(event, kind) and event.stream_id == stream]

    def wait(self, kind, stream):
        while not self.all_of(kind, stream):
            self.flush()
            data = self.socket.recv(65536)
            assert data
            self.events += self.h2.receive_data(data)
        return self.all_of(kind, stream)[0]

    def answer(self, stream):
        self.wait(h2.events.StreamEnded, stream)
        status = dict(self.wait(h2.events.ResponseReceived, stream).headers)[b":status"]
        return int(status), b"".join(event.data for event in self.all_of(h2.events.DataReceived, stream))


def gauge(node, name):
    return scrape(node).value("holdfast_" + name)


def check_requests(curl, key):
    value = os.urandom(1536 << 10)
    assert curl.ask(key, "-H", "Expect: 100-continue", data=value)[0] == 201
    assert curl.ask(key) == (200, value)
    status, head = curl.ask(key, "--head")
    assert status == 200 and b"content-length: 1572864\r\n" in head and b"cache-control: no-store\r\n" in head
    assert curl.ask(key, "-H", "If-None-Match: *") == (304, b"")
    status, refusal = curl.ask(key, data=bytes(8 << 20))
    assert (status, json.loads(refusal)["code"]) == (413, "too_large")
    assert curl.ask(key, "-H", "Origin: http://other.example", data=b"1")[0] == 403
    assert curl.ask(key, "-H", "Origin: " + curl.url, "-H", 'If-Match: "999"', data=b"1")[0] == 412
    status, backup = curl.ask("/v1/backup")
    assert status == 200 and value in backup


def check_streams(node):
    with Client(node) as client:
        watch = client.begin("GET", "/v1/watch?prefix=many/", ("accept", "text/event-stream"))
        client.wait(h2.events.DataReceived, watch)
        puts = [client.begin("PUT", f"/v1/kv/many/{n}", body=b"%d" % n) for n in range(100)]
        assert [client.answer(stream)[0] for stream in puts] == [201] * 100
        gets = [client.begin("GET", f"/v1/kv/many/{n}") for n in range(100)]
        assert [client.answer(stream) for stream in gets] == [(200, b"%d" % n) for n in range(100)]
        assert b"many/0" in b"".join(event.data for event in client.all_of(h2.events.DataReceived, watch))
        wait_until(lambda: (gauge(node, "http2_connections"), gauge(node, "http2_streams")) == (1, 1), "the gauges")
        assert gauge(node, "watches") == 1
        client.h2.reset_stream(watch)
        client.flush()
        wait_until(lambda: gauge(node, "watches") == 0, "the end of the watch")
        for _ in range(2000):
            client.h2.ping(b"12345678")
        client.flush()
        wait_until(lambda: gauge(node, "http2_floods_total") == 1, "the end of the flood")


def check_broken_backup(node, curl):
    for n in range(24):
        Api(node).ask(f"PUT /v1/kv/large/{n}", "v" * (1 << 20), 201)
    with curl.start("/v1/backup") as backup:
        assert backup.stdout.read(1)
        node.kill("consensus")
        backup.stdout.read()
    assert backup.returncode == 92  # a stream was reset
    node.wait_workers()


def test_requests_watches_and_backups(nodes):
    authority = Authority(nodes)
    node = with_https(nodes.node(), authority).start()
    plain, secure = Curl(node), Curl(node, authority)
    check_requests(plain, "/v1/kv/plain")
    check_requests(secure, "/v1/kv/secure")
    assert plain.ask("/set?key=m2&val=1")[0] == 200 and plain.ask("/v1/kv/m2") == (200, b"1")
    check_streams(node)
    check_broken_backup(node, secure)
    with secure.start("/v1/watch?prefix=last") as watch:
        assert watch.stdout.readline()
        assert secure.ask("/v1/kv/last", data=b"1")[0] == 201
        assert any(b'"last"' in line for line in watch.stdout)
        assert node.stop() == 0
        watch.stdout.read()
    assert watch.returncode == 0


def test_a_replaced_worker_finishes_its_requests(nodes):
    authority = Authority(nodes)
    node = with_https(nodes.node(http_tls_clients="ask", http_tls_client_ca=authority.path), authority).start()
    curl, old = Curl(node, authority), set(node.http_workers().values())
    assert curl.ask("/v1/kv/a", data=b"1")[0] == 201
    node.signal(signal.SIGSTOP, "consensus")
    with curl.start("/v1/kv/a") as read:
        wait_until(lambda: gauge(node, "http_requests_in_flight") == 1, "the request")
        pathlib.Path(authority.path).write_text(authority.pem + Authority(nodes).pem)
        node.signal(signal.SIGHUP)
        wait_until(lambda: set(node.http_workers().values()) - old, "a new worker")
        node.signal(signal.SIGCONT, "consensus")
        assert read.stdout.read() == b"1"
    assert read.returncode == 0
    wait_until(lambda: old.isdisjoint(node.workers().values()), "the end of the old workers")


def test_certificates_tokens_and_the_limit_of_connections(nodes):
    authority = Authority(nodes)
    node = nodes.node(http_tls_clients="ask", http_tls_client_ca=authority.path, http_connections_max=4, http_workers=1)
    admin = Api(with_https(node, authority).start()).protect()
    curl, bearer = Curl(node, authority), admin.headers["Authorization"]
    admin.ask("PUT /v1/access/app", {"admin": True, "certificate": "app"}, 201)
    assert curl.ask("/v1/kv")[0] == 401
    assert curl.ask("/v1/kv", "--cert", authority.issue("app"))[0] == 200
    with Client(node) as client:
        status, made = client.answer(client.begin("PUT", "/v1/access/new", ("authorization", bearer)))
        assert status == 201
        assert client.answer(client.begin("GET", "/v1/kv", ("token", bearer.split()[1])))[0] == 401
    wait_until(lambda: gauge(node, "http2_connections") == 0, "the end of the connection")
    assert not leaks(memory_of(node.workers()["http 0"]), [bearer.split()[1], json.loads(made)["token"]])
    with dial(node.http), dial(node.http), dial(node.http), dial(node.http):
        status, refusal = curl.ask("/livez")
        assert status == 503 and b"connections_max" in refusal


def test_the_content_type_of_grpc_does_not_capture_the_requests_of_other_apis(nodes):
    """gRPC answers 200 also when it has done nothing."""
    curl, grpc = Curl(nodes.node().start()), ("-H", "Content-Type: application/grpc")
    assert curl.ask("/v1/kv/a", *grpc, data=b"1")[0] == 201
    assert curl.ask("/v1/batch", *grpc, "-d", '[{"put":{"key":"b","value":"2"}}]')[0] == 200
    assert curl.ask("/v3/kv/put", *grpc, "-d", '{"key":"Yw==","value":"Mw=="}')[0] == 200
    assert [curl.ask(f"/v1/kv/{key}", *grpc) for key in "abc"] == [(200, b"1"), (200, b"2"), (200, b"3")]
    assert curl.ask("/v1/kv/a", *grpc, "-d", "4")[0] == 405
    assert curl.ask("/etcdserverpb.KV/Put", *grpc, data=b"")[0] == 404


def test_the_recipe_for_if_match_never_writes_without_its_condition(nodes, tmp_path):
    authority = Authority(nodes)
    node = with_https(nodes.node(), authority).start()
    curl = Curl(node, authority)
    manual = pathlib.Path(ROOT, "docs/use/HTTP.md").read_text()
    recipe = re.search(r"### Reading ETags in scripts.*?```sh\n(.*?)```", manual, re.DOTALL)[1]

    def edit(key, meanwhile):
        environment = {"PATH": os.environ["PATH"], "CURL_CA_BUNDLE": authority.path, "url": f"{curl.url}/v1/kv/{key}"}
        script = f"edit() {{ printf mine >$1; {meanwhile}; }}\n{recipe}"
        done = subprocess.run(["sh", "-c", script], cwd=tmp_path, env=environment, capture_output=True, timeout=PATIENCE, check=False)
        return done.returncode == 0, curl.ask(f"/v1/kv/{key}")[1]

    another_writes = 'curl -fsS -X PUT -d theirs "$url"'
    curl.ask("/v1/kv/a", data=b"old")
    assert edit("a", ":") == (True, b"mine")
    assert edit("a", another_writes) == (False, b"theirs")
    assert edit("absent", another_writes) == (False, b"theirs")
