"""Responses name their cluster, and what a client has learnt in one cluster does not count in another."""

import os
import shutil
import signal

import pytest
import requests

from api_client import Api
from nodes import PATIENCE, wait_until
from raw_http import ask, head
from under_load import status
from watcher import Refused, Stream

OTHER = "0123456789abcdef"


def named(node, path="/livez"):
    return requests.get(node.url + path, timeout=PATIENCE).headers.get("Holdfast-Cluster")


def put_keys(node, count):
    """Returns the cluster."""
    for i in range(count):
        Api(node)(f"PUT /v1/kv/a/{i}", "v", 201)
    return status(node)["cluster"]


def refusal_of_watch(node, **options):
    with pytest.raises(Refused) as refused:
        Stream(node.http, prefix="a/", **options).close()
    return refused.value.status, refused.value.body["code"]


def test_every_response_names_the_cluster(nodes):
    n1 = nodes.node(http_workers=2).start()
    assert named(n1) is None and named(n1, "/v1/kv") is None
    cluster = Api(n1).ask("PUT /v1/kv/k", "v", 201).headers.get("Holdfast-Cluster")
    assert cluster == status(n1)["cluster"]
    paths = ["/livez", "/metrics", "/", "/nowhere", "/v1/kv/k", "/v1/kv/none", "/v1/kv?x", "/get?key=k", "/v1/backup", "/v1/watch?wait=1ms"]
    assert {path: named(n1, path) for path in paths} == dict.fromkeys(paths, cluster)
    assert ask(n1, head("no request"))[1]["holdfast-cluster"] == cluster
    n1.stop()
    n1.start()
    wait_until(lambda: named(n1) == cluster, "a node that has answered no request to name its cluster")


def test_a_request_for_another_cluster_does_nothing(nodes):
    api = Api(nodes.node().start())
    assert api("PUT /v1/kv/k", "v", 410, Holdfast_Cluster=OTHER)["applied"] == "no"
    assert status(api.node)["cluster"] is None
    cluster = put_keys(api.node, 2)
    for line in ("PUT /v1/kv/k", "GET /v1/kv?after=a/0", "DELETE /v1/kv?prefix=", "GET /v1/backup", "GET /version", "GET /v1/watch"):
        assert api(line, None, 410, Holdfast_Cluster=OTHER)["code"] == "other_cluster"
    assert len(api("GET /v1/kv", Holdfast_Cluster=cluster.upper())["keys"]) == 2
    assert api.keys().keys() == {"a/0", "a/1"}
    for bad in ("", "0" * 16, cluster[1:], cluster + "0", "+" + cluster[1:]):
        assert "16 hexadecimal digits" in api("GET /v1/kv", None, 400, Holdfast_Cluster=bad)["error"]
    assert "two clusters" in api(f"GET /v1/watch?cluster={cluster}", None, 400, Holdfast_Cluster=OTHER)["error"]


def test_a_watch_is_not_resumed_in_another_cluster(nodes):
    n1 = nodes.node().start()
    first = put_keys(n1, 5)
    with Stream(n1.http, prefix="a/", since=1, cluster=first) as s:
        last = s.changes(5)[-1]["id"]
    n1.stop()
    shutil.rmtree(n1.data)
    n1.start()
    gone = (410, "other_cluster")
    assert refusal_of_watch(n1, since=last, cluster=first) == gone
    assert refusal_of_watch(n1, last_id=last) == refusal_of_watch(n1, since=1, last_id=last) == gone
    with Stream(n1.http, prefix="a/", since=last, last_id=last) as echoed:
        assert echoed.next()["id"] == last
    put_keys(n1, 8)
    assert refusal_of_watch(n1, since=1, last_id=last, cluster=first) == gone
    assert refusal_of_watch(n1, since=last, wait="1s", cluster=first) == gone


def test_a_watch_ends_when_the_next_consensus_worker_is_of_another_cluster(nodes):
    n1, n2 = nodes.node().start(), nodes.node("n2")
    with Stream(n1.http, prefix="a/") as s:
        put_keys(n1, 2)
        s.changes(2)
        n2.id = n1.id
        put_keys(n2.start(), 8)
        n2.stop()
        n1.signal(signal.SIGSTOP, "consensus")
        for name in set(os.listdir(n2.data)) & set(os.listdir(n1.data)) - {"lock", "run"}:
            os.rename(os.path.join(n1.data, name), os.path.join(nodes.directory, "old-" + name))
            os.rename(os.path.join(n2.data, name), os.path.join(n1.data, name))
        n1.kill("consensus")
        event = s.next()
        assert (event["type"], event.get("code")) == ("compacted", "other_cluster")
        assert s.next() is None


def test_a_node_that_waits_for_its_cluster_does_not_call_it_another(nodes):
    n1, n2 = nodes.node(), nodes.node("n2")
    n1.options["members"] = f"n1={n1.peer}, n2={n2.peer}"
    assert Api(n1.start())("GET /v1/kv?level=stale", None, 503, Holdfast_Cluster=OTHER)["code"] == "no_leader"
