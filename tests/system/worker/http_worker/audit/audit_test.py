"""The audit log and the limits against floods, on a real node."""

import base64
import concurrent.futures
import fcntl
import json
import os
import signal
import socket
import struct
import time

import pytest

from api_client import Api
from metric_text import scrape
from nodes import PATIENCE, read_text, wait_until
from raw_http import ask, connect, get, head, put, read_answer

WRONG = {"Authorization": "Bearer hf_wrong"}


class Audited(Api):
    def __init__(self, nodes, prepare=lambda path: None, **options):
        self.path = os.path.join(nodes.directory, "audit")
        self.seen = 0
        prepare(self.path)
        super().__init__(nodes.node(**{"audit_file": self.path, "http_workers": 1, **options}))
        self.node.start()

    def lines(self):
        return [json.loads(line) for line in read_text(self.path).split("\n")[:-1]]

    def expect(self, **members):
        """The next line has these members."""
        line = wait_until(lambda: self.lines()[self.seen :], "a line")[0]
        self.seen += 1
        assert {name: line.get(name) for name in members} == members, line
        return line

    def protect(self):
        """Switches access control on. Returns the headers of an admin, and of a principal that may use app/."""
        made = []
        for name, body in ("root", {"admin": True}), ("app", {"grants": [{"prefix": "app/", "allow": ["read", "write"]}]}):
            made.append({"Authorization": "Bearer " + self(f"PUT /v1/access/{name}", body, 201)["token"]})
            self.expect(principal="anonymous", keys=[{"do": "put", "principal": name} | ({"admin": True} if name == "root" else {})])
        self("PUT /v1/access", {"enabled": True}, **made[0])
        self.expect(keys=[{"do": "enable"}])
        return made

    def metric(self, name):
        return scrape(self.node).value("holdfast_" + name)

    def begin(self, line, who):
        s = connect(self.node)
        s.sendall(head(f"{line} HTTP/1.1", "Host: localhost", "Content-Length: 0", "Authorization: " + who["Authorization"]))
        return s

    def wait_flights(self, count):
        wait_until(lambda: self.metric("http_requests_in_flight") == count, f"{count} requests in flight")


def write_long_lines(node, count):
    body = json.dumps({"then": [{"put": {"key": f"{i:0300}", "value": ""}} for i in range(20)]}).encode()
    with connect(node) as s, s.makefile("rb") as stream:
        for _ in range(count):
            s.sendall(head("POST /v1/txn HTTP/1.1", "Host: localhost", f"Content-Length: {len(body)}") + body)
            yield read_answer(stream)[0]


def test_lines_tell_who_has_got_a_lock_and_name_leases_and_members(nodes):
    a = Audited(nodes)
    lease = a("POST /v1/locks/l", {"ttl": "1m"})["lease"]
    a.expect(keys=[{"do": "lock", "lock": "l", "lease": lease}], outcome="ok")
    a("POST /v1/locks/l", {"ttl": "1m"}, 409)
    a.expect(outcome="failed", code="held")
    a("DELETE /v1/members/n1", None, 409)
    a.expect(member="n1", outcome="failed")


def test_a_key_cannot_reorder_its_line(nodes):
    audited = Audited(nodes)
    audited("PUT /v1/kv/a%E2%80%AE%1B%C2%9B%7F", "v", 201)
    audited.expect(keys=[{"do": "put", "key": "a\u202e\x1b\x9b\x7f"}])
    for text in (read_text(audited.path), audited.ask("GET /v1/kv").text, audited.ask("GET /v1/watch?since=1&wait=1s").text):
        assert "202e" in text.lower() and text.replace("\n", "").isprintable()


def test_readyz_warns_of_a_file_that_cannot_be_written(nodes):
    a = Audited(nodes, prepare=os.mkdir)
    wait_until(lambda: "warn audit" in a.ask("GET /readyz?verbose").text, "the warning")


def test_changes_backups_and_refusals_get_one_line_each(nodes):
    a = Audited(nodes)
    root, app = a.protect()
    revision = a("PUT /v1/kv/app/%22%7D%0A", "secret", 201, **app)["revision"]
    line = a.expect(node="n1", principal="app", keys=[{"do": "put", "key": 'app/"}\n'}], outcome="ok", revision=revision)
    assert line["address"].startswith("127.0.0.1:") and line["operation"] == "PUT /v1/kv/*"
    a("GET /v1/kv?prefix=app/", **app)
    a("PUT /v1/kv/app/x", "secret", 412, If_Match='"9"', **app)
    a.expect(outcome="failed", code="condition", revision=None)
    a("GET /v1/kv/other", None, 403, **app)
    a.expect(principal="app", outcome="refused", code="forbidden", keys=[{"do": "read", "key": "other"}])
    a("DELETE /v1/kv/x", None, 401, **WRONG)
    a.expect(principal=None, code="unauthenticated")
    a("PUT /v1/kv/app/x", "secret", 403, Origin="http://evil.example", **app)
    a.expect(outcome="refused", code="cross_site", keys=[{"do": "put", "key": "app/x"}])
    a.ask("GET /v1/backup", **root)
    a.expect(principal="root", operation="GET /v1/backup", outcome="ok", revision=revision)
    with a.begin("GET /v1/watch?prefix=app/", app) as s:
        assert b" 200 " in s.recv(100)
        a("DELETE /v1/access/app", **root)
        assert {(x["principal"], x["outcome"]) for x in (a.expect(), a.expect())} == {("root", "ok"), ("app", "refused")}
    assert a.node.stop() == 0 and len(a.lines()) == a.seen
    assert "secret" not in read_text(a.path) and "hf_" not in read_text(a.path)


def test_a_write_without_an_answer_keeps_its_line_and_name(nodes):
    a = Audited(nodes)
    _, app = a.protect()
    a.node.signal(signal.SIGSTOP, "consensus")
    a("PUT /v1/kv/app/late?timeout=10ms", "", 504, **app)
    with a.begin("PUT /v1/kv/app/gone", app) as s:
        a.wait_flights(1)
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    a.wait_flights(0)
    a.node.signal(signal.SIGCONT, "consensus")
    a.expect(principal="app", outcome="unknown", code="timeout")
    a.expect(principal="app", outcome="ok", hung_up=True)
    a.node.signal(signal.SIGSTOP, "consensus")
    with a.begin("PUT /v1/kv/app/killed", app):
        a.wait_flights(1)
        a.node.kill("consensus")
        a.expect(outcome="unknown", code="restarted")


def test_workers_share_a_file_through_a_rotation_and_a_stop(nodes):
    a = Audited(nodes, http_workers=3)
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        writers = pool.map(lambda _: set(write_long_lines(a.node, 10)), range(12))
        wait_until(lambda: a.metric("audit_lines_total"))
        os.rename(a.path, a.path + ".1")
        a.node.hang_up()
        assert list(writers) == [{200}] * 12
    wait_until(lambda: os.path.exists(a.path), "the new file")
    assert list(write_long_lines(a.node, 1)) == [200] and a.node.stop() == 0
    texts = (read_text(a.path + ".1") + read_text(a.path)).splitlines()
    lines = [json.loads(text) for text in texts]
    assert sorted(line["revision"] for line in lines) == list(range(2, 123))
    assert max(map(len, texts)) < 4095 and {len(line["keys"]) + line["omitted"] for line in lines} == {20}


def test_a_fifo_without_a_reader_loses_refusals_first_and_counts_them(nodes):
    a = Audited(nodes, os.mkfifo, limits_principal_requests=1)
    sent = len(list(write_long_lines(a.node, 400)))
    lost = a.metric("audit_lines_lost_total")
    assert lost > 0
    time.sleep(1)
    a("PUT /v1/kv/last", "", 201)
    with open(a.path) as fifo:
        wait_until(lambda: "audit log has resumed" in a.node.log())
        lines = [json.loads(fifo.readline()) for _ in range(int(sent - lost) + 2)]
    assert lines[-2]["keys"] == [{"do": "put", "key": "last"}] and lines[-1]["lost"] == lost
    a.node.wait_log(f"were lost lost={int(lost)}")


@pytest.mark.parametrize("trouble", ["full", "hung"])
def test_required_refuses_writes_and_loses_none(nodes, trouble):
    a = Audited(nodes, lambda path: trouble == "full" and os.symlink("/dev/full", path), audit_required="yes")
    with open(a.path, "a") as held:
        if trouble == "hung":
            fcntl.flock(held, fcntl.LOCK_EX)
        a("PUT /v1/kv/k", "", 201)
        wait_until(lambda: ask(a.node, put("/v1/kv/k", b""))[0] == 503, "a refusal")
        answer = a.ask("PUT /v1/kv/refused", "", 503)
        assert (answer.json()["code"], answer.json()["applied"], answer.headers["Retry-After"]) == ("unaudited", "no", "1")
        assert list(a.keys()) == ["k"]
    if trouble == "full":
        os.unlink(a.path)
        a.node.hang_up()
    wait_until(lambda: ask(a.node, put("/v1/kv/k", b""))[0] == 200, "a write")
    last = a("GET /v1/kv")["revision"]
    assert a.node.stop() == 0
    assert [line["revision"] for line in a.lines() if line["outcome"] == "ok"] == list(range(2, last + 1))


def test_the_journal_gets_bare_lines(nodes):
    node = nodes.node(audit_journal="yes")
    node.start()
    Api(node)("PUT /v1/kv/k", "", 201)
    assert json.loads(node.wait_log(r"(?m)^\{.*\n")[0])["revision"] == 2


def test_connections_are_limited_by_address(nodes):
    a = Audited(nodes, limits_address_connections=2)

    def dial():
        return socket.create_connection(a.node.http.split(":"), PATIENCE, ("127.0.0.2", 0))

    def probe(s):
        s.sendall(get("/livez"))
        with s.makefile("rb") as stream:
            return read_answer(stream)

    with dial() as one, dial() as two:
        assert probe(one)[0] == probe(two)[0] == 200
        with dial() as three:
            status, headers, body = probe(three)
        assert (status, headers["retry-after"]) == (429, "1") and b"[limits] address_connections" in body
        assert a.expect(code="limited", operation=None)["address"].startswith("127.0.0.2:")
        assert a.metric("limited_by_connections_total") == 1
    wait_until(lambda: a.metric("http_connections") <= 1)
    with dial() as again:
        assert probe(again)[0] == 200


def test_invalid_tokens_are_delayed_and_then_banned(nodes):
    a = Audited(nodes, limits_address_failures=2)
    root, _ = a.protect()
    for _ in range(3):
        a("GET /v1/kv/k", None, 401)
        a.expect(principal="anonymous")
    for delay, line in (0.1, "GET /v1/kv/k"), (0.2, "DELETE /v1/kv/k"):
        began = time.monotonic()
        a(line, None, 401, **WRONG)
        assert time.monotonic() - began >= delay
        a.expect(principal=None, code="unauthenticated")
    answer = a.ask("GET /v1/kv/k", None, 429, **root)
    assert 1 < int(answer.headers["Retry-After"]) <= 60 and "[limits] address_failures" in answer.text
    a.expect(code="limited")
    a.ask("GET /readyz", **root)
    assert (a.metric("invalid_tokens_total"), a.metric("limited_by_failures_total")) == (2, 1)


def test_a_principal_in_debt_is_refused_in_every_dialect_but_renews(nodes):
    a = Audited(nodes, limits_principal_bytes="2KiB")
    root, app = a.protect()
    a("PUT /v1/kv/app/k", "x" * 200000, 201, **root)
    lease = a("POST /v1/leases", {"ttl": "1m"}, 201, **app)["lease"]
    a.ask("GET /v1/kv/app/k", **app)
    for line in "GET /v1/kv/app/k", "GET /v1/watch?prefix=app/", "GET /key/k", "DELETE /key/k", "GET /get?key=k":
        answer = a.ask(line, None, 429, **app)
        assert 30 < int(answer.headers["Retry-After"]) < 100 and "[limits] principal_bytes" in answer.text
    a(f"POST /v1/leases/{lease}/renew", **app)
    a.ask("GET /readyz", **app)
    assert a.metric("limited_by_bytes_total") == 5


def test_a_refusal_that_only_the_api_of_etcd_makes_has_its_line(nodes):
    def keys(first, end):
        return {"key": base64.b64encode(first).decode(), "range_end": base64.b64encode(end).decode()}

    a = Audited(nodes)
    root, app = a.protect()
    everything, token = keys(b"a", b"z"), app["Authorization"].split()[1]
    # Permitted calls get no line, so each refusal below has the next one.
    a("POST /v3/kv/range", keys(b"app/", b"app0"), **app)
    a("POST /v3/maintenance/hashkv", {}, **root)
    a("POST /v3/auth/authenticate", {"name": "app", "password": token})
    for path, body in [
        ("kv/range", everything),
        ("kv/range", everything | {"count_only": True}),
        ("kv/range", everything | {"sort_target": "MOD", "limit": 1}),
        ("kv/txn", {"success": [{"request_range": everything}]}),
    ]:
        a(f"POST /v3/{path}", body, 403, **app)
        line = a.expect(principal="app", operation=f"POST /v3/{path}", outcome="refused", code="forbidden")
        assert line["keys"][0] == {"do": "read", "from": "a", "to": "z"}
    a("POST /v3/maintenance/hashkv", {}, 403, **app)
    a.expect(principal="app", operation="POST /v3/maintenance/hashkv", outcome="refused", code="forbidden")
    for name, password, principal in ("root", token, "app"), ("", token, "app"), ("app", "hf_wrong", None):
        a("POST /v3/auth/authenticate", {"name": name, "password": password}, 400)
        a.expect(principal=principal, operation="POST /v3/auth/authenticate", outcome="refused", code="unauthenticated")
    a("PUT /v1/kv/app/k", "v", 201, **app)
    a.expect(outcome="ok")
