"""What today's Consul and its clients have beyond Consul 1.7.3."""
# thresholds: ci

import json

import consul
import pytest
import requests
from api_client import Api
from consul_listener_test import ask
from consul_nodes import with_consul
from nodes import PATIENCE


@pytest.fixture(name="node")
def fixture_node(nodes):
    node = with_consul(nodes.node(http_probes="protected")).start()
    for key in ("d", "d/1", "e/1"):
        assert ask(node.consul, f"PUT kv/{key}", "x")[1] == "true"
    return node


def txn(node, *operations):
    status, text, _ = ask(node.consul, "PUT txn", json.dumps([{"KV": o} for o in operations]))
    return status, text


def keys_of(node):
    return json.loads(ask(node.consul, "GET kv/?keys")[1])


def test_no_tenant_reaches_the_keys_of_another(node):
    for line in ("DELETE kv/?recurse&", "PUT kv/new?", "GET kv/d?", "PUT txn?", "PUT session/create?", "GET session/list?"):
        for status, text, _ in (ask(node.consul, line + "partition=b"), ask(node.consul, line, X_Consul_Partition="b")):
            assert status == 400 and "Partitions are a Consul Enterprise feature" in text, line
    for member in ("Partition", "namespace"):
        answers = [txn(node, {"Verb": "set", "Key": "new"}, {"Verb": "delete-tree", member: "b"})]
        for path in ("session/create", "catalog/register"):
            answers.append(ask(node.consul, f"PUT {path}", json.dumps({"Node": "n", member: "b"})))
        assert all(a[0] == 400 and f"{member.title()}s are a Consul Enterprise feature" in a[1] for a in answers)
    assert keys_of(node) == ["d", "d/1", "e/1"] and ask(node.consul, "GET session/list")[1] == "[]"

    assert ask(node.consul, "GET kv/d?raw&partition=default", X_Consul_Partition="default")[1] == "x"
    assert txn(node, {"Verb": "get", "Key": "d", "Partition": "default", "Namespace": ""})[0] == 200


def test_a_semicolon_neither_adds_nor_hides_a_parameter(node):
    for line in ("DELETE kv/d?x=1;recurse", "DELETE kv/d?x=1;cas=1"):
        status, text, _ = ask(node.consul, line)
        assert status == 500 and "semicolon" in text
    assert keys_of(node) == ["d", "d/1", "e/1"]


def test_a_semicolon_separates_the_parameters_of_a_read(node):
    assert ask(node.consul, "GET kv/d?raw;stale")[:2] == (200, "x")
    assert json.loads(ask(node.consul, "GET kv/?keys&separator=;")[1]) == ["d", "d/1", "e/1"]
    assert json.loads(ask(node.consul, "GET kv/?keys;separator=/")[1]) == ["d", "d/", "e/"]
    for path in ("session/list", "status/leader", "agent/self"):
        assert ask(node.consul, f"GET {path}?stale;pretty")[0] == 200
    assert ask(node.consul, "GET kv/d?raw;partition=b")[0] == 400
    for verb, status in (("get", 200), ("delete", 500)):
        assert ask(node.consul, "PUT txn?stale;pretty", json.dumps([{"KV": {"Verb": verb, "Key": "d"}}]))[0] == status
    assert ask(node.consul, "PUT kv/new?x;cas=1", "x")[0] == 500 and keys_of(node) == ["d", "d/1", "e/1"]


def test_a_transaction_has_get_or_empty_and_128_operations(node):
    def get(key):
        return {"Verb": "get-or-empty", "Key": key}

    status, text = txn(node, *[get("none")] * 128)
    absent = {"LockIndex": 0, "Key": "none", "Flags": 0, "Value": None, "CreateIndex": 0, "ModifyIndex": 0}
    assert status == 200 and json.loads(text)["Results"] == [{"KV": absent}] * 128
    put = {"Verb": "set", "Key": "none", "Value": "eQ==", "Flags": 7}
    text = txn(node, get("none"), put, get("none"), get("d"), {"Verb": "delete", "Key": "d"}, get("d"))[1]
    found = [(r["KV"]["Key"], r["KV"]["Value"], r["KV"]["Flags"]) for r in json.loads(text)["Results"]]
    assert found == [("none", None, 0), ("none", None, 7), ("none", "eQ==", 7), ("d", "eA==", 0), ("d", None, 0)]


def test_keys_and_sessions_cannot_act_on_a_terminal(node):
    name = "a\u009b\x7f\u202e\U000e0041\u00e9"
    txn(node, {"Verb": "set", "Key": name})
    ask(node.consul, "PUT session/create", json.dumps({"Name": name}))
    for line in ("GET kv/a?keys", "GET kv/a?recurse&pretty", "GET session/list"):
        assert '"a\\u009b\\u007f\\u202e\\udb40\\udc41\u00e9"' in ask(node.consul, line)[1]


def test_a_client_registers_its_node_and_finds_the_leader(node):
    client = consul.Consul(*node.consul.split(":"))
    assert client.catalog.register("n1", "127.0.0.1") is True
    assert client.agent.self()["Stats"]["consul"]["leader_addr"] == node.peer
    for body, status in (({"Service": {"Service": "db"}}, 501), ({"Checks": [{}]}, 501), ({"Node": ""}, 500), ({"Datacenter": "b"}, 500)):
        assert ask(node.consul, "PUT catalog/register", json.dumps({"Node": "n"} | body))[0] == status


def test_grants_show_in_lists_and_guard_the_datacenter(node):
    token = Api(node).protect().principal("app", "read keys d/")
    for query, filtered in {"?recurse": "true", "?keys&separator=/": "true", "e/?keys": "true", "d/?recurse": None}.items():
        answer = requests.get(f"http://{node.consul}/v1/kv/{query}", headers={"X-Consul-Token": token}, timeout=PATIENCE)
        assert answer.headers.get("X-Consul-Results-Filtered-By-ACLs") == filtered, query
    for line, body in (("GET catalog/datacenters", None), ("PUT catalog/register", '{"Node":"n"}')):
        assert [ask(node.consul, line, body, X_Consul_Token=t)[0] for t in ("", token)] == [403, 200]


def test_consuls_client_is_sent_to_its_own_port(node):
    for line in ("PUT kv/new", "DELETE kv/d"):
        status, text, _ = ask(node.http, line, User_Agent="Go-http-client/1.1", X_Consul_Token="t")
        assert status == 400 and "[consul] listen" in text
    assert keys_of(node) == ["d", "d/1", "e/1"]
    assert ask(node.http, "PUT kv/go", User_Agent="Go-http-client/1.1")[0] == 201
    assert ask(node.http, "PUT kv/script", X_Consul_Token="t")[0] == 201
