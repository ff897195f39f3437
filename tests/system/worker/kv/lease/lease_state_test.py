"""Leases, times to live and locks in backups, recoveries, images and metrics."""

import pytest

from image_test import SMALL, leave_behind
from nodes import PATIENCE, wait_until
from offline import base_in, offline
from restore_test import backup_of
from roaming import Roaming, now
from under_load import leader_of, metric_of, wait_equal


class Client(Roaming):
    def __init__(self, node):
        super().__init__([node.http], timeout=PATIENCE)

    def grant(self, ttl, key=None):
        lease = self.ask("POST", "/v1/leases", {"ttl": ttl})["lease"]
        if key:
            self.ask("PUT", f"/v1/kv/k/{key}?lease={lease}")
        return lease

    def keys(self):
        return {k["key"].removeprefix("k/") for k in self.ask("GET", "/v1/kv?prefix=k/")["keys"]}

    def lock(self, lease):
        return self.ask("POST", "/v1/locks/l", {"lease": lease})["token"]

    def waiters(self):
        return self.ask("GET", "/v1/locks/l")["waiters"]


def line_up(node):
    """Returns a client that waits for the lock."""
    client, waiter = Client(node), Client(node)
    before = client.waiters()
    waiter.send("POST", "/v1/locks/l", {"lease": client.grant("5m"), "wait": "60s"})
    wait_until(lambda: client.waiters() > before, "a place in the line")
    return waiter


def restore(nodes, node):
    backup, new = backup_of(node).content, nodes.node("r1")
    return new, offline(new, "--restore", "-", text=backup)


def recover(nodes, node):
    for n in nodes.all:
        n.kill_all()
    return node, offline(node, "--recover-alone", typed="yes\n")


@pytest.mark.parametrize("revive", [restore, recover])
def test_a_new_cluster_keeps_leases_and_deadlines_and_releases_locks(nodes, revive):
    leader = leader_of(nodes.cluster(3))
    old = Client(leader)
    holder = old.grant("1h", "long-lease")
    token = old.lock(holder)
    _waiter = line_up(leader)
    old.ask("PUT", "/v1/kv/k/long-ttl?ttl=1h")
    old.ask("PUT", "/v1/kv/k/short-ttl?ttl=2s")
    old.grant("2s", "short-lease")
    node, (status, said) = revive(nodes, leader)
    assert status == 0, said

    started, new = now(), Client(node.start())
    assert new.keys() == {"long-lease", "long-ttl", "short-lease", "short-ttl"}
    assert new.renew(holder)
    assert new.ask("PUT", "/v1/kv/fenced", 0, {"Holdfast-Fence": f"l={token}"}, ["fence"])["code"] == "fence"
    assert new.lock(new.grant("5m")) > base_in(said) > token
    assert new.waiters() == 0
    wait_until(lambda: "short-lease" not in new.keys(), "the end of the short lease")
    assert now() > started + 2
    wait_until(lambda: new.keys() == {"long-lease", "long-ttl"}, "the end of the short time to live")
    new.ask("DELETE", f"/v1/leases/{holder}")
    assert new.keys() == {"long-ttl"}


def test_a_follower_gets_leases_and_waiters_by_an_image_and_then_leads(nodes):
    cluster = nodes.cluster(3, **SMALL)
    leader, follower = leave_behind(cluster)
    old = Client(leader)
    lasting, holder = old.grant("1h", "lasting"), old.grant("2s", "held")
    token = old.lock(holder)
    waiters = [line_up(leader) for _ in range(3)]
    old.ask("PUT", "/v1/kv/k/ttl?ttl=2s")
    follower.launch()
    wait_until(lambda: old.renew(holder) and "installed a snapshot" in follower.log(), "the image")
    wait_equal(cluster)
    renewed = now()
    assert old.renew(holder)
    old.ask("POST", "/v1/leader", {"id": follower.id})
    assert leader_of(cluster) is follower

    new = Client(follower)
    for waiter in waiters:
        before, token = token, waiter.receive()["token"]
        assert token > before and now() > renewed + 2
        new.ask("DELETE", f"/v1/locks/l?token={token}")
    wait_until(lambda: new.keys() == {"lasting"}, "the end of the keys")
    assert new.renew(lasting) and not new.renew(holder)
    wait_equal(cluster)


def test_the_metrics_count_leases_renewals_waiters_and_ends(nodes):
    cluster = nodes.cluster(2, raft_election="1s")
    leader = leader_of(cluster)
    follower = next(n for n in cluster if n is not leader)
    client = Client(follower)

    def expect(name, *wanted):
        wait_until(lambda: (metric_of(leader, name), metric_of(follower, name)) == wanted, f"{name} to be {wanted}")

    lease = client.grant("5m")
    assert all(client.renew(lease) for _ in range(3))
    expect("lease_renewals_total", 3, 0)
    client.grant("1s")
    expect("expiry_entries_total", 1, 0)
    expect("leases", 1, 0)
    expect("expiry_lag_seconds", 0, 0)
    client.lock(lease)
    waiter = line_up(follower)
    expect("lock_waiters", 0, 1)
    waiter.connection.close()
    expect("lock_waiters", 0, 0)
    client.ask("POST", "/v1/leader", {"id": follower.id})
    expect("leases", 0, 2)
