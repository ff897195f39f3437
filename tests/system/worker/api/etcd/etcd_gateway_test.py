"""etcd's JSON gateway: answers that were recorded from etcd, its streams, python3-etcd3gw, and what guards it."""
# thresholds: ci

import base64
import json
import os
import queue
import re

import etcd3gw
import h2.events
import pytest

from api_client import Api
from credentials import Authority, with_https
from etcd_gateway import begin
from http2_test import Client, Curl
from metric_text import scrape
from nodes import PATIENCE, read_text, wait_until
from principals import Access
from token_leak_test import leaks, memory_of

# --- the recordings ---

PROBE = re.compile(r"### (\S+) (\S+) ?(.*)\nHTTP/1.1 (\d+) .*\n((?:.+\n)*)\n((?:(?!###).*\n)*)")
# These tell of the server itself. Only their names and types must be equal.
OWN_VALUES = "cluster_id|member_id|raft_term|dbSize|dbSizeInUse|leader|raftIndex|raftTerm|raftAppliedIndex|name|peerURLs|clientURLs"


def comparable(text):
    text = re.sub(rf'"({OWN_VALUES})":(\[?)"[^"]+"', r'"\1":\2""', text)
    text = re.sub(r'"version":"3\.\d+\.\d+"', '"version":""', text)
    text = re.sub(r'"ID":"\d{6,}"', '"ID":""', text)
    text = re.sub(r'"key":"bXkv[^"]+"', '"key":""', text)  # my/LEASE, the key of a lock
    return [json.loads(line) if line.startswith("{") else line for line in text.split("Grpc-Trailer")[0].strip().split("\n")]


def replay(node, name, amend):
    """Returns how many of the file's requests to the gateway got the recorded status, content type and body."""
    probes = PROBE.findall(read_text(os.path.join(os.path.dirname(__file__), name)))
    probes = [probe for probe in probes if probe[1].startswith("/v3")]
    for method, path, request, status, headers, body in probes:
        status, wanted = amend(path, int(status), comparable(body))
        with begin(node.http, path, request, method) as response:
            lines = [response.readline() for _ in wanted] if path == "/v3/watch" else [response.read()]
            assert (response.status, comparable(b"".join(lines).decode())) == (status, wanted), (path, request)
            assert f"Content-Type: {response.headers['Content-Type']}\n" in headers
    return len(probes)


def as_in_3_5(path, status, body):
    """The recording from 3.5 has the differences of Alarm and of the status 412. Status has the fields of 3.6."""
    if path == "/v3/maintenance/status" and status == 200:
        body = [body[0] | {"storageVersion": "3.6.0", "downgradeInfo": {}}]
    if path == "/v3/maintenance/alarm":
        body = [{"header": {"cluster_id": "", "member_id": "", "revision": "19", "raft_term": ""}}]
    return 400 if status == 412 else status, body


def with_error_text(_path, status, body):
    """Debian's etcd 3.5 lacks the member "error", which Patroni reads."""
    return status, body if status == 200 else [body[0] | {"error": body[0]["message"]}]


def test_probes_of_etcd_3_4(nodes):
    api = Api(nodes.node().start())
    for _ in range(8):
        api.ask("POST /v3/kv/put", {"key": "YQ=="})
        api.ask("POST /v3/kv/deleterange", {"key": "YQ=="})
    api.ask("POST /v3/kv/compaction", {"revision": 5})
    assert replay(api.node, "etcd_gateway_3.4.txt", as_in_3_5) == 33


def test_probes_of_etcd_3_5(nodes):
    assert replay(nodes.node().start(), "etcd_gateway_3.5.txt", with_error_text) == 30


# --- streams and clients ---


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def put(api, key, value="v", **more):
    return api("POST /v3/kv/put", {"key": encoded(key), "value": encoded(value)}, **more)


def watch_request(key, **fields):
    return json.dumps({"create_request": {"key": encoded(key), **fields}})


def check_etcd3gw(node):
    host, port = node.http.split(":")
    client, events = etcd3gw.Etcd3Client(host, port), queue.Queue()
    client.session.trust_env = False
    assert client.create("gw/a", "1") and not client.create("gw/a", "2") and client.replace("gw/a", "1", "3")
    assert client.get("gw/a") == [b"3"] and [value for value, _ in client.get_prefix("gw/")] == [b"3"]
    # The creation and the first events leave in one turn, and this client needs a chunk for each.
    watcher = etcd3gw.watch.Watcher(client, "gw/a", events.put, start_revision=1)
    try:
        assert client.delete("gw/a")
        assert [events.get(timeout=PATIENCE)["kv"].get("value") for _ in range(3)] == [b"1", b"3", None]
    finally:
        watcher.stop()
    lease = client.lease(600)
    client.put("gw/b", "1", lease)
    assert lease.refresh() == 600 and lease.keys() == [b"gw/b"] and lease.revoke() and client.get("gw/b") == []
    with client.lock("gw", 600) as lock:
        assert lock.is_acquired() and not client.lock("gw", 600).acquire()
    assert client.members()[0]["clientURLs"] == [node.url] and client.status()["version"].startswith("3.6.")


def check_many_requests_in_one_body(api):
    lease = api.grant("60s")
    lines = api.ask("POST /v3/lease/keepalive", f'{{"ID":"{lease}"}}\n{{"ID":5}}' * 600).text.splitlines()
    assert [json.loads(line)["result"].get("TTL") for line in lines] == ["60", None] * 600
    assert "the limit is 262144" in api("POST /v3/lease/keepalive", "{}" * 140_000, 429)["message"]
    with begin(api.node.http, "/v3/watch", watch_request("x") + watch_request("y") + '{"cancel_request":{}} {bad}') as response:
        *results, last = map(json.loads, response)
    assert [(r["result"].get("watch_id"), "created" in r["result"]) for r in results] == [(None, True), ("1", True), (None, False)]
    assert (last["error"]["grpc_code"], last["error"]["http_status"]) == (3, "Bad Request")


def check_a_stream_in_both_directions(api):
    def send(text):
        client.h2.send_data(stream, text.encode())

    def wait_for(count):
        while len(lines := b"".join(event.data for event in client.all_of(h2.events.DataReceived, stream)).splitlines()) < count:
            client.flush()
            client.events += client.h2.receive_data(client.socket.recv(65536) or pytest.fail("the connection has ended"))
        return json.loads(lines[count - 1])["result"]

    with Client(api.node) as client:
        stream = client.h2.get_next_available_stream_id()
        client.h2.send_headers(stream, [(":method", "POST"), (":scheme", "http"), (":authority", "a"), (":path", "/v3beta/watch")])
        second = watch_request("h2", watch_id=7)
        send(watch_request("other") + second[:25])
        assert wait_for(1)["created"]
        send(second[25:])
        assert wait_for(2)["watch_id"] == "7"
        revision = put(api, "h2")["header"]["revision"]
        assert wait_for(3)["events"][0]["kv"]["mod_revision"] == revision
        send('{"progress_request":{}}')
        assert wait_for(4)["watch_id"] == "-1"
        status, body = client.answer(client.begin("POST", "/v3alpha/kv/range", body=b'{"key":"aDI="}'))
        assert (status, json.loads(body)["count"]) == (200, "1")


def check_large_values(api):
    value = "v" * 1_000_000
    for n in range(5):
        put(api, f"large/{n}", value)
    records = api("POST /v3/kv/range", {"key": encoded("large/"), "range_end": encoded("large0")})["kvs"]
    assert [record["value"] for record in records] == [encoded(value)] * 5
    assert put(api, "large/0", "w" * 1_600_000, status=400)["message"] == "etcdserver: request is too large"
    assert put(api, "large/0", "w" * 2_200_000, status=429)["message"].startswith("grpc: received message larger than max")


def check_pages_of_other_sites(api):
    for path in "/v3/kv/put", "/v3beta/kv/range", "/v3/watch":
        assert api(f"POST {path}", {"key": encoded("page")}, 403, Origin="http://other.example")["code"] == 7
    assert Curl(api.node).ask("/v3/watch", "-H", "Origin: http://other.example", "-d", watch_request("page"))[0] == 403
    assert put(api, "page", Host="rebound.example", status=403)["code"] == 7
    assert "page" not in api.keys()
    trusted = {"Origin": "http://trusted.example"}
    for line, body, status, more in [
        ("OPTIONS /v3/kv/put", None, 200, {"Access_Control_Request_Method": "POST"}),
        ("POST /v3/kv/put", {"key": encoded("page")}, 200, {}),
        ("POST /v3/kv/put", "{", 400, {}),
    ]:
        assert api.ask(line, body, status, **trusted, **more).headers["Access-Control-Allow-Origin"] == trusted["Origin"]


def test_streams_clients_and_limits(nodes):
    api = Api(nodes.node(http_origins="http://trusted.example").start())
    check_etcd3gw(api.node)
    check_many_requests_in_one_body(api)
    check_a_stream_in_both_directions(api)
    check_pages_of_other_sites(api)
    check_large_values(api)
    assert api("POST /v3/cluster/member/remove", {"ID": 2**64 - 1}, 404)["message"] == "etcdserver: member not found"
    assert "user name is empty" in api("POST /v3/auth/user/add", {}, 400)["message"]
    assert scrape(api.node).value("holdfast_http_requests_total", method="POST", route="/v3/kv/range", code="403") == 1
    wait_until(lambda: scrape(api.node).value("holdfast_watches") == 0, "the end of the watches whose clients have gone")
    with begin(api.node.http, "/v3/watch", watch_request("k")) as response:
        assert json.loads(response.readline())["result"]["created"]
        api.node.stop()
        assert json.load(response)["error"]["message"] == "etcdserver: server stopped"
    api.node.options["http-dialects"] = "m2"
    api.node.start()
    assert "[http] dialects" in put(api, "k", status=404)["message"]


def test_access_control_and_the_audit_log(nodes):
    audit = os.path.join(nodes.directory, "audit")
    authority = Authority(nodes)
    # With one worker, a later answer shows that it has ended the turn in which it must wipe a token.
    node = nodes.node(audit_file=audit, http_tls_clients="ask", http_tls_client_ca=authority.path, http_workers=1)
    with_https(node, authority).start()
    api, access = Api(node), Access(node)
    token = access.principal("app", "app/", certificate="app.example")
    access.switch(True)
    for name, password in ("admin", token), ("app", "hf_wrong"):
        assert api("POST /v3/auth/authenticate", {"name": name, "password": password}, 400)["code"] == 3
    assert api("POST /v3/auth/authenticate", {"name": "app", "password": token})["token"] == token
    for _ in range(2):  # the worker has ended the turn of that answer
        api.ask("GET /livez")
    assert not leaks(memory_of(node.workers()["http 0"]), [token])

    assert put(api, "app/a", status=400)["message"] == "etcdserver: user name is empty"
    assert put(api, "app/a", Authorization="hf_wrong", status=401)["message"] == "etcdserver: invalid auth token"
    assert put(api, "secret", Authorization=token, status=403)["message"] == "etcdserver: permission denied"
    put(api, "app/a", Authorization=token)
    put(api, "app/a", Authorization=f"Bearer {token}")
    api.ask("GET /v1/kv/app/a", status=401, Authorization=token)
    read = ("-d", json.dumps({"key": encoded("app/a")}))
    assert Curl(node).ask("/v3/kv/range", "-H", f"Authorization: {token}", *read)[0] == 200
    assert Curl(node, authority).ask("/v3/kv/range", "--cert", authority.issue("app.example"), *read)[0] == 200
    with begin(node.http, "/v3/watch", watch_request("app/a") + watch_request("secret"), Authorization=token) as response:
        assert ["canceled" in json.loads(response.readline())["result"] for _ in range(2)] == [False, True]

    def lines():
        return [(line["principal"], line["operation"]) for line in map(json.loads, read_text(audit).split("\n")[:-1])]

    wait_until(lambda: ("app", "POST /v3/watch") in lines(), "the line of the refused watch")
    assert lines().count(("app", "POST /v3/kv/put")) == 3 and (None, "POST /v3/auth/authenticate") in lines()
    assert token not in read_text(audit) + node.log()
