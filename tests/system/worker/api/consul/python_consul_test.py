"""A program that uses python3-consul as its manual shows, on Holdfast."""
# tier: check

import concurrent.futures

import consul
import pytest

from consul_nodes import with_consul
from nodes import PATIENCE, wait_until
from under_load import is_ready

FLAGS = 2**64 - 1


def client_of(node):
    client = consul.Consul(*node.consul.split(":"))
    client.http.session.trust_env = False  # or it might use a proxy
    return client


def check_keys(kv):
    assert kv.put("app/a", "1", flags=FLAGS) and kv.put("app/b/c", b"\0\xff") and kv.put("app/b/", None)
    index, entry = kv.get("app/a", consistency="consistent")
    assert (entry["Value"], entry["Flags"], entry["ModifyIndex"]) == (b"1", FLAGS, int(index))
    assert not kv.put("app/a", "2", cas=0) and kv.put("app/a", "2", cas=int(index)) and not kv.delete("app/a", cas=int(index))
    assert kv.get("app/", keys=True, separator="/")[1] == ["app/a", "app/b/"]
    found = [(entry["Key"], entry["Value"]) for entry in kv.get("app", recurse=True, consistency="stale")[1]]
    assert found == [("app/a", b"2"), ("app/b/", None), ("app/b/c", b"\0\xff")]
    assert kv.delete("app/", recurse=True) and kv.get("app/a")[1] is None


def check_a_blocking_query(node, kv):
    index, absent = kv.get("later")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(client_of(node).kv.get, "later", index=index, wait=f"{PATIENCE:.0f}s")
        assert kv.put("elsewhere", "1") and kv.put("later", "here")
        later, entry = waiting.result()
    assert absent is None and entry["Value"] == b"here" and int(later) > int(index)
    assert kv.get("later", index=later, wait="10ms") == (later, entry)


def check_sessions(client):
    kv, sessions = client.kv, client.session
    first, second = sessions.create("first", lock_delay=0, ttl=600), sessions.create("second", behavior="delete")
    assert sorted(session["Name"] for session in sessions.list()[1]) == ["first", "second"]
    assert sessions.renew(first)["TTL"] == "600s" and sessions.info(second)[1]["Behavior"] == "delete"
    assert kv.put("lock", "1", acquire=first) and not kv.put("lock", "2", acquire=second) and not kv.put("lock", "2", release=second)
    assert sessions.destroy(first) and "Session" not in kv.get("lock")[1] and sessions.info(first)[1] is None
    with pytest.raises(consul.NotFound):
        sessions.renew(first)
    assert kv.put("lock", "2", acquire=second)
    assert [kv.get("lock")[1][name] for name in ("Session", "LockIndex")] == [second, 2]
    assert sessions.destroy(second) and kv.get("lock")[1] is None


def test_keys_blocking_queries_and_sessions(nodes):
    node = with_consul(nodes.node()).start()
    wait_until(lambda: is_ready(node), "the node")
    client = client_of(node)
    check_keys(client.kv)
    check_a_blocking_query(node, client.kv)
    check_sessions(client)
    assert client.status.peers() == [client.status.leader()] and client.agent.self()["Config"]["NodeName"] == node.id
