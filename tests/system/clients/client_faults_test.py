"""The client libraries under one fault at a time: lost responses, hung nodes, holders that are cut off, and a replaced cluster."""
# tier: full
# needs: root

import shutil
import signal
import socket

import pytest

from client_driver import Driver, contents, to_hex
from client_world import RIGHTS
from ctl import ready
from nodes import wait_until
from unread import unread_requests

pytest_plugins = ["client_fixtures"]
UNAVAILABLE = "UnavailableError", "unavailable"


def wait_waiters(world, count):
    wait_until(lambda: world.admin("GET", "/v1/locks/app/job")["waiters"] == count, f"{count} waiters")


def follower_of(world):
    return min(set(world.kit.hosts) - {world.leader()})


def replace_cluster(small_world):
    small_world.kit.running["127.0.0.1"].kill_all()
    shutil.rmtree(small_world.kit.running["127.0.0.1"].data)
    small_world.start_node("127.0.0.1")
    small_world.admit()
    small_world.write({"app/new": "1"})


def test_a_write_whose_response_is_lost_is_applied_once(world):
    host = follower_of(world)
    client = world.driver(host)
    client("get", key="app/a")
    with world.muted(host):
        revision = client("put", key="app/a", value="1")
    assert [version["revision"] for version in world.admin("GET", "/v1/history/app/a")["versions"]] == [revision], "applied twice"


def test_an_abandoned_attempt_is_reset(world):
    """A node carries out a request that is followed by an orderly close, even if it resumes after the idempotency key has expired."""
    host = follower_of(world)
    client = world.driver(host)
    client("get", key="app/a")
    with world.paused(host):
        client("put", key="app/a", value="1", timeout=9)
        assert unread_requests(f"{host}:{world.kit.port}") == 0, "the request still waits"


def test_an_abandoned_attempt_is_reset_without_tls(nodes, command):
    ctl, node = ready(nodes)
    client = Driver(command, ctl.env, nodes.directory, None)
    node.freeze()
    put = client.start("put", key="a", value="1", timeout=3600)
    wait_until(lambda: unread_requests(node.http), "the request")
    client.finish()
    assert put.failure() == ("ClosedError", "closed", "unknown")
    wait_until(lambda: not unread_requests(node.http), "the reset")


def test_a_repeated_transaction_invents_no_value_after_a_compaction(world):
    host, a = follower_of(world), to_hex("app/a")
    client = world.driver(host)
    client("put", key="app/a", value="old")
    with world.muted(host):
        txn = client.start("txn", compares=[], then=[{"get": a}, {"delete": a}], timeout=24)
        wait_until(lambda: not world.store(), "the first attempt")
        world.compact()
        assert txn.failure() == ("CompactedError", "compacted", "unknown")


def test_an_error_says_whether_the_write_may_be_applied(small_world):
    client = small_world.driver()
    client("get", key="app/a")
    with small_world.muted("127.0.0.1"):
        assert client.failure("put", key="app/a", value="1", timeout=2) == (*UNAVAILABLE, "unknown")
    with small_world.killed("127.0.0.1"):
        assert client.failure("get", key="app/a", timeout=1) == (*UNAVAILABLE, "no")
        assert client.failure("put", key="app/b", value="1", timeout=1) == (*UNAVAILABLE, "no")
    assert small_world.store() == {b"app/a": b"1"}


def test_a_retry_never_takes_another_credential(world):
    """Each principal has its own idempotency keys, so the write would be applied again."""
    host, kit = follower_of(world), world.kit
    for name in "one", "two":
        kit(f"access set {name} {RIGHTS} --save-token {name}")
    client = world.driver(host, HOLDFAST_CONFIG="/dev/null", HOLDFAST_TLS_CA="prod/app/ca.crt", HOLDFAST_TOKEN_FILE="one")
    client("get", key="app/a")
    others = ",".join(world.url(other) for other in kit.hosts if other != host)
    with world.muted(host):
        put = client.start("put", key="app/a", value="1", timeout=24)
        wait_until(world.store, "the first attempt")
        shutil.move(kit.path.with_name("two"), kit.path.with_name("one"))
        kit(f"--endpoints {others} access delete one --yes")
        assert put.failure() == ("AccessError", "unauthenticated", "unknown")
    assert client("get", key="app/a")["version"] == 1


def test_every_call_ends_while_all_nodes_hang(small_world):
    client = small_world.driver(HOLDFAST_TIMEOUT="2s", DRIVER_OUTAGE="1")
    key, prefix, name = {"key": "app/a"}, {"prefix": "app/"}, {"name": "app/job"}
    lock, mirror = client.open("lock", ttl=4, **name), client.open("mirror", **prefix)
    calls = [client.start("watch", **prefix), client.start("observe", **name), client.start("election", ttl=4, value="", **name)]
    wait_waiters(small_world, 1)
    with small_world.paused("127.0.0.1"):
        calls += [client.start(op, **key) for op in ("get", "delete", "history", "increment")]
        calls += [client.start(op, **prefix) for op in ("list", "delete_prefix", "watch", "mirror")]
        calls += [client.start(op, value="", **name) for op in ("lock", "election")]
        calls += [client.start("put", value="", **key), client.start("lease"), client.start("leader", **name)]
        calls += [client.start("txn", compares=[], then=[{"get": "61"}]), client.start("mirror_read", of=mirror, revision=10**15 * 9)]
        assert {call.op: call.failure()[:2] for call in calls if call.failure()[:2] != UNAVAILABLE} == {}
        lock.wait_lost()
        client.start("release", of=lock).wait()
        wait_until(lambda: not client("mirror_read", of=mirror)["connected"], "the mirror to notice")
    revision = small_world.write({"app/z": "back"})
    assert contents(client("mirror_read", of=mirror, revision=revision, timeout=30)["entries"])[b"app/z"] == b"back"


def test_closing_ends_all_calls_and_leaves_nothing_while_all_nodes_hang(small_world):
    client = small_world.driver(HOLDFAST_TIMEOUT="1h")
    lock = client.open("lock", name="app/job", ttl=4)
    client.open("mirror", prefix="app/")
    calls = [client.start("watch", prefix="app/"), client.start("election", name="app/job", value="", ttl=4)]
    wait_waiters(small_world, 1)
    for call in [client.start("get", key="app/a") for _ in range(8)]:  # they leave idle connections
        call.result()
    with small_world.paused("127.0.0.1"):
        put = client.start("put", key="app/a", value="1")
        assert client.failure("get", key="app/a", timeout=0.3)[:2] == UNAVAILABLE
        assert client.connections()
        assert client("close") == {"left": []} and client.connections() == []
        assert put.failure() == ("ClosedError", "closed", "unknown")
        assert {call.failure() for call in [*calls, client.start("get", key="app/a")]} == {("ClosedError", "closed", "no")}
        lock.wait_lost()


def test_a_holder_that_is_cut_off_is_told_before_its_successor(world):
    holder, rival = world.driver(), world.driver()
    held = holder.open("lock", name="app/job", ttl=6)
    waiter = rival.start("lock", name="app/job")
    wait_waiters(world, 1)
    with world.cut_off(holder):
        rival("put", key="app/owner", value="rival", fence=waiter.result()["fence"])
    assert held.lost_at and held.lost_at < waiter.replied_at, "the holder was not told in time"
    assert holder("held", of=held) is False
    assert holder.failure("put", key="app/owner", value="holder", fence=held) == ("LostError", "fence", "no")
    assert world.store() == {b"app/owner": b"rival"}


def test_a_holder_that_was_paused_knows_at_once_and_cannot_write(small_world):
    holder, rival = small_world.driver(), small_world.driver()
    held = holder.open("lock", name="app/job", ttl=3)
    holder.process.send_signal(signal.SIGSTOP)
    rival.open("lock", name="app/job")
    first, late = holder.start("held", of=held), holder.start("increment", key="app/count", fence=held)
    holder.process.send_signal(signal.SIGCONT)
    assert first.result() is False and late.failure() == ("LostError", "fence", "no")
    assert small_world.store() == {}


@pytest.mark.parametrize("fault", ["killed", "paused", "partitioned"])
def test_a_holder_and_a_waiter_outlast_their_node(world, fault):
    leader = world.leader()
    holder, rival = world.driver(leader), world.driver(leader)
    held = holder.open("lock", name="app/job", ttl=12)
    waiter = rival.start("election", name="app/job", value="", ttl=12)
    wait_waiters(world, 1)
    with getattr(world, fault)(leader):
        # This key outlives a lease that nobody renews.
        holder("put", key="app/timer", value="", ttl=14, timeout=30)
        wait_until(lambda: not holder("get", key="app/timer", timeout=30), "more than a TTL")
        assert holder("held", of=held) and waiter.reply is None
        holder("release", of=held)
        assert waiter.result()["token"] > held.result()["token"]


def test_a_holder_hears_of_a_forced_release_while_its_node_hangs(world):
    host = follower_of(world)
    lock = world.driver(host, HOLDFAST_TIMEOUT="1h").open("lock", name="app/job", ttl=12)
    wait_until(lambda: "\nholdfast_watches 1\n" in world.ask(host, "GET", "/metrics").text, "the holder's watch")
    with world.paused(host):
        world.admin("DELETE", "/v1/locks/app/job", params={"token": lock.result()["token"]})
        lock.wait_lost()


def test_a_waiter_that_loses_its_lease_queues_again(small_world):
    holder, rival = small_world.driver(), small_world.driver()
    held = holder.open("lock", name="app/job")
    waiter = rival.start("election", name="app/job", value="", ttl=3)
    wait_waiters(small_world, 1)
    with small_world.cut_off(rival):
        wait_waiters(small_world, 0)
    holder("release", of=held)
    rival("put", key="app/a", value="", fence=waiter.result()["fence"])


def test_a_campaign_that_begins_in_an_outage_outlasts_it(small_world):
    client = small_world.driver(HOLDFAST_TIMEOUT="2s")
    client("get", key="app/a")
    with small_world.killed("127.0.0.1"):
        campaign = client.start("election", name="app/job", value="")
        assert client.failure("get", key="app/a", timeout=4)[:2] == UNAVAILABLE
    assert campaign.result()["token"] == small_world.admin("GET", "/v1/locks/app/job")["token"]


def test_a_watch_starts_over_when_its_changes_are_compacted(small_world):
    client = small_world.driver(HOLDFAST_TIMEOUT="3s")
    small_world.write({"app/kept": "1", "app/gone": "1"})
    mirror, watch = client.open("mirror", prefix="app/"), client.start("watch", prefix="app/")
    wait_until(lambda: watch.events, "the first batch")
    with small_world.cut_off(client):
        with small_world.killed("127.0.0.1"):
            pass
        revision = small_world.write({"app/gone": None, "app/new": "1"})
        small_world.compact()
    expected = {b"app/kept": b"1", b"app/new": b"1"}
    assert contents(client("mirror_read", of=mirror, revision=revision, timeout=30)["entries"]) == expected, "the mirror differs"
    wait_until(lambda: len(watch.events) == 2, "the second batch")
    assert watch.events[1]["reset"] and contents(change["entry"] for change in watch.events[1]["changes"]) == expected


def test_nothing_carries_over_to_a_new_cluster_at_the_same_address(small_world):
    world, client = small_world, small_world.driver()
    world.write({"app/old": "1"})
    mirror, lock = client.open("mirror", prefix="app/"), client.open("lock", name="app/job", ttl=3600)
    with world.cut_off(client):
        replace_cluster(world)
        world.driver().open("lock", name="app/job")
    wait_until(lambda: contents(client("mirror_read", of=mirror)["entries"]) == {b"app/new": b"1"}, "the new cluster's keys")
    assert client.failure("put", key="app/late", value="", fence=lock)[:2] == ("CompactedError", "other_cluster")
    lock.wait_lost()


def test_a_mirror_finds_a_new_cluster_while_the_other_endpoints_hang(small_world):
    """No single call has the time to ask the new cluster as often as there are endpoints."""
    world, hosts = small_world, ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
    with socket.create_server((hosts[1], world.kit.port)), socket.create_server((hosts[2], world.kit.port)):
        client = world.driver(HOLDFAST_ENDPOINTS=",".join(map(world.url, hosts)), HOLDFAST_TIMEOUT="3s")
        mirror = client.open("mirror", prefix="app/")
        with world.cut_off(client):
            replace_cluster(world)
        wait_until(lambda: client("mirror_read", of=mirror)["entries"], "the new cluster's keys")
