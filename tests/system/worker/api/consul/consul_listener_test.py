"""The listener for Consul's API: reloads, TLS, sockets of systemd, access control, and blocking queries through faults."""

import concurrent.futures
import json
import pathlib
import socket

import pytest
import requests
from api_client import Api
from credentials import Authority
from ctl import Ctl
from nodes import PATIENCE, free_port, read_text, wait_until
from systemd_test import bound, launch_with_sockets
from token_leak_test import leaks, memory_of
from under_load import leader_of
from watch_crowd import metric


def new_address():
    return f"127.0.0.1:{free_port()}"


def ask(address, line, body=None, verify=True, **headers):
    """Returns the status, the text and the index. Headers have _ for each -."""
    method, path = line.split()
    url = (address if "://" in address else f"http://{address}") + "/v1/" + path
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    answer = requests.request(method, url, data=body, headers=headers, timeout=2 * PATIENCE, verify=verify)
    return answer.status_code, answer.text, int(answer.headers.get("X-Consul-Index", 0))


def assert_closed(address):
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address.split(":"), PATIENCE)


def wait_watches(node, count):
    wait_until(lambda: metric(node, "watches") == count, f"{count} watches")


def test_the_listener_follows_reloads(nodes):
    authority = Authority(nodes)
    certificate = authority.issue("127.0.0.1")
    conf = pathlib.Path(nodes.directory, "n1.conf")
    conf.write_text("", encoding="ascii")
    node, first, second = nodes.node(config=conf).start(), new_address(), new_address()

    def reload(listen, more=""):
        conf.write_text(f"[consul]\nlisten = {listen}\n{more}", encoding="ascii")
        return node.hang_up()

    assert "was reloaded" in reload(first)
    assert ask(first, "PUT kv/a", "1")[:2] == (200, "true")
    status, text, _ = ask(first, "PUT kv/a", "2", X_Consul_Namespace="team")
    assert status == 400 and text.startswith('Bad request: Invalid header: "X-Consul-Namespace" - ')
    assert Api(node).ask("GET /v1/kv/a").text == "1"
    assert ask(first, "GET status/leader")[1] == json.dumps(node.peer)
    assert json.loads(ask(first, "GET agent/self")[1])["Config"]["NodeName"] == "n1"
    assert ask(first, "GET catalog/services") == (200, '{"consul":[]}', 1)
    assert ask(first, "GET catalog/services?index=1")[0] == 501
    status, text, _ = ask(first, "GET catalog/nodes")
    assert status == 501 and "not a Consul agent" in text and "[http] listen" in text
    for line in ("put a 2", "put a 2 --if-absent", "del --prefix a", "get a", "lease grant 1h"):
        assert "the port of [consul] listen" in Ctl(nodes)(f"-e {first} {line}", 5).err
    assert ask(first, "GET kv/a?raw") == (200, "1", 2)
    for path, hints in {"?prefix=a": (True, False), "a/?recurse": (True, True), "a?keys": (True, True), "a?raw": (False, True)}.items():
        status, text, _ = ask(node.http, f"GET kv/{path}")
        assert status == 400 and ("/v1/kv?prefix=" in text, "[consul] listen" in text) == hints

    with bound() as taken:
        taken.listen()
        assert "it is in use by another process" in reload(f"{second}, 127.0.0.1:{taken.getsockname()[1]}")
    assert_closed(second)
    assert "are the same port" in reload(node.http)
    node.kill(next(name for name in node.workers() if name.startswith("http")))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(ask, first, "GET kv/a?raw&index=2")
        wait_watches(node, 1)
        # The same port under another name, so that old and new sockets overlap.
        renamed = first.replace("127.0.0.1", "localhost")
        reload(f"{renamed}, tls://{second}", f"datacenter = eu\n[http]\ntls_certificate = {certificate}\ntls_key = {certificate}\n")
        assert waiting.result() == (200, "1", 2)
    assert ask(f"https://{second}", "GET kv/a?raw&dc=eu", verify=authority.path) == (200, "1", 2)
    assert ask(renamed, "GET kv/a?dc=dc1")[:2] == (500, "No path to datacenter")

    assert "was reloaded" in reload("")
    assert_closed(second)
    assert "was reloaded" in reload(second)
    assert ask(second, "GET kv/a?raw") == (200, "1", 2)
    assert node.stop() == 0
    assert "cannot accept" not in node.log()


def test_a_listener_on_loopback_does_not_limit_the_names_of_the_other(nodes):
    consul, socket_path = new_address(), f"{nodes.directory}/http.sock"
    node = nodes.node(consul_listen=consul, http_listen=f"unix:{socket_path}", http_advertise="http://127.0.0.1:1")
    with bound() as passed:
        passed.listen()
        launch_with_sockets(node, [passed])
        http = f"127.0.0.1:{passed.getsockname()[1]}"
    node.wait_workers()
    assert ask(http, "PUT kv/a", Host="store.example")[0] == 201
    assert ask(consul, "PUT kv/a", Host="store.example")[0] == 403


def test_tokens_grants_and_limits_on_a_socket_of_systemd(nodes, monkeypatch):
    audit = pathlib.Path(nodes.directory, "audit")
    node = nodes.node(audit_file=audit, log_level="debug", limits_address_failures=3, http_workers=1)  # that limit is a worker's
    monkeypatch.setenv("LISTEN_FDNAMES", "consul")
    with bound() as passed:
        passed.listen()
        launch_with_sockets(node, [passed])
        consul = f"127.0.0.1:{passed.getsockname()[1]}"
    node.wait_workers()
    for key in ("app/a", "other/b"):
        assert ask(consul, f"PUT kv/{key}", "x", X_Consul_Token="ignored")[0] == 200
    assert ask(consul, "PUT kv/a", Origin="http://evil.example")[0] == 403
    assert ask(consul, "PUT kv/a", Host="evil.example")[0] == 403
    for size in (512 * 1024 + 1, 4 << 20):
        status, text, _ = ask(consul, "PUT kv/a", bytes(size))
        assert status == 413 and "too large" in text

    admin = Api(node).protect()
    token = admin.principal("app", "read,write keys app/")
    assert ask(consul, "GET kv/?keys", X_Consul_Token=token, Authorization="Bearer wrong")[:2] == (200, '["app/a"]')
    assert ask(consul, "GET kv/app/a?raw&token=", X_Consul_Token="", Authorization=f"Bearer {token}")[1] == "x"
    assert ask(consul, "PUT kv/other/b", X_Consul_Token=token)[:2] == (403, "Permission denied")
    assert ask(consul, "GET kv/other/?recurse", X_Consul_Token=token)[:2] == (404, "")
    assert ask(consul, "GET kv/app/a")[:2] == (403, "Permission denied")
    assert ask(consul, "GET status/peers")[:2] == (200, json.dumps([node.peer]))
    assert not leaks(memory_of(node.workers()["http 0"]), [token])

    with concurrent.futures.ThreadPoolExecutor() as pool:
        index = ask(consul, "GET kv/?keys", X_Consul_Token=token)[2]
        partly_granted = pool.submit(ask, consul, f"GET kv/?keys&index={index}", X_Consul_Token=token)
        granted = pool.submit(ask, consul, f"GET kv/app/?keys&index={index}", X_Consul_Token=token)
        wait_watches(node, 2)
        assert ask(consul, f"PUT kv/app/c?token={token}", X_Consul_Token="wrong")[1] == "true"
        assert partly_granted.result()[1] == granted.result()[1] == '["app/a","app/c"]'

    assert [ask(consul, "GET kv/app/a?token=wrong")[:2] for _ in range(3)] == [(403, "ACL not found")] * 3
    assert ask(consul, "GET kv/app/a", X_Consul_Token=token)[0] == 429
    metrics = Api(node).ask("GET /metrics").text
    assert 'holdfast_http_requests_total{method="PUT",route="consul:/v1/kv/*",code="200"} 3' in metrics
    node.stop()
    lines = map(json.loads, read_text(audit).splitlines())
    assert any(line.get("operation") == "PUT consul:/v1/kv/*" and line["principal"] == "app" for line in lines)
    assert token not in read_text(audit) + node.log() + metrics


def test_blocking_queries_outlast_faults(nodes):
    def with_listener(node):
        node.options["consul-listen"] = new_address()
        return node

    cluster = nodes.cluster(3, with_listener, raft_election="300ms", raft_heartbeat="30ms", limits_request="30s")
    leader = leader_of(cluster)
    here, there = (node for node in cluster if node is not leader)
    consul, other = here.options["consul-listen"], there.options["consul-listen"]
    # More than one piece of a response, and more than one page.
    for i in range(8):
        assert ask(other, f"PUT kv/app/{i}", bytes(500_000))[0] == 200
    index = ask(other, "GET kv/app/?keys")[2]

    with socket.create_connection(consul.split(":"), PATIENCE) as leaves:
        leaves.sendall(f"GET /v1/kv/app/0?index={index} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        wait_watches(here, 1)
    wait_watches(here, 0)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        prefix, absent = (pool.submit(ask, consul, f"GET kv/{what}&index={index}") for what in ("app/?recurse", "app/new?raw"))
        wait_watches(here, 2)
        elsewhere = Api(there)("PUT /v1/kv/elsewhere", "x", 201)["revision"]
        Api(there)("POST /v1/compact", {"revision": elsewhere})
        here.kill("consensus")
        here.wait_workers()
        leader.kill_all()
        leader_of([here, there])
        assert not prefix.done() and not absent.done()
        assert ask(other, "PUT kv/app/new", "v")[1] == "true"
        assert absent.result() == (200, "v", elsewhere + 1)
        assert prefix.result() == ask(other, "GET kv/app/?recurse")
        assert len(json.loads(prefix.result()[1])) == 9
