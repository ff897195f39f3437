"""A program that uses python3-etcd3 as its manual shows, on Holdfast."""
# tier: check

import queue

import etcd3
import etcd3.events
import pytest

from nodes import PATIENCE


def check_keys(etcd):
    etcd.put("app/a", "1")
    assert etcd.put("app/a", "2", prev_kv=True).prev_kv.value == b"1"
    assert etcd.put_if_not_exists("app/b", "3") and not etcd.put_if_not_exists("app/b", "4")
    assert etcd.replace("app/b", "3", "5") and not etcd.replace("app/b", "3", "6")
    found = [(about.key, value, about.version) for value, about in etcd.get_prefix("app/", sort_order="descend")]
    assert found == [(b"app/b", b"5", 2), (b"app/a", b"2", 2)]
    steps = etcd.transactions
    held, responses = etcd.transaction([steps.version("app/a") > 2], [steps.delete("app/a")], [steps.get("app/a")])
    assert not held and responses[0][0][0] == b"2"
    assert etcd.delete("app/a") and not etcd.delete("app/a") and etcd.get("app/a") == (None, None)
    assert etcd.delete_prefix("app/").deleted == 1


def check_a_lease_and_its_events(etcd):
    responses = queue.Queue()
    watch = etcd.add_watch_prefix_callback("up/", responses.put)
    lease = etcd.lease(600)
    etcd.put("up/me", "here", lease=lease)
    assert (lease.granted_ttl, list(lease.keys), lease.refresh()[0].TTL) == (600, [b"up/me"], 600)
    lease.revoke()
    events = []
    while len(events) < 2:
        events += responses.get(timeout=PATIENCE).events
    assert [(type(event), event.key) for event in events] == [(etcd3.events.PutEvent, b"up/me"), (etcd3.events.DeleteEvent, b"up/me")]
    etcd.cancel_watch(watch)
    etcd.compact(events[1].mod_revision)
    with pytest.raises(etcd3.exceptions.RevisionCompactedError):
        next(etcd.watch("up/me", start_revision=events[0].mod_revision)[0])


# The thread of its watches goes on after close(), and ends with an exception.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_keys_leases_watches_and_locks(nodes):
    node = nodes.node().start()
    host, port = node.http.split(":")
    with etcd3.client(host, port, timeout=PATIENCE, grpc_options=[("grpc.enable_http_proxy", 0)]) as etcd:
        check_keys(etcd)
        check_a_lease_and_its_events(etcd)
        with etcd.lock("job", ttl=600) as lock:
            assert lock.is_acquired() and not etcd.lock("job").is_acquired()
        assert not lock.is_acquired()
        assert [(member.name, list(member.client_urls)) for member in etcd.members] == [(node.id, [node.url])]
        assert etcd.status().leader.name == node.id and not list(etcd.list_alarms())
