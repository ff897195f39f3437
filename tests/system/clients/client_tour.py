"""The short scenario of CI's tier: each main feature once, across the death of the leader."""

from client_driver import contents, to_hex
from nodes import wait_until


def tour(world):
    leader = world.leader()
    client = world.driver(leader, HOLDFAST_TIMEOUT="30s")
    client("put", key=b"app/\xff", value=b"\0\xff", if_revision=0)
    assert client.failure("put", key=b"app/\xff", value="", if_revision=0) == ("ConflictError", "condition", "no")
    assert client.failure("get", key="secret") == ("AccessError", "forbidden", "no")
    mirror, lock = client.open("mirror", prefix="app/"), client.open("lock", name="app/job", value="first", ttl=60)
    rival = client.start("election", name="app/job", value="second", ttl=60)

    counts = [client("increment", key="app/count", fence=lock)]
    with world.killed(leader):
        counts += [call.result() for call in [client.start("increment", key="app/count", fence=lock) for _ in range(5)]]
        assert sorted(counts) == [1, 2, 3, 4, 5, 6]
        world.compact()
        assert rival.reply is None and client("held", of=lock)
        client("release", of=lock)
        assert rival.result()["token"] > lock.result()["token"]
        assert client("leader", name="app/job") == {"token": rival.result()["token"], "value": to_hex("second")}
        assert client.failure("put", key="app/count", value="0", fence=lock) == ("LostError", "fence", "no")

        watch = client.start("watch", prefix="app/", since=1)
        assert wait_until(lambda: watch.events, "the watch to start over")[0]["reset"]
        last = client("put", key="app/last", value="", fence=rival)
        expected = {b"app/\xff": b"\0\xff", b"app/count": b"6", b"app/last": b""}
        assert contents(client("mirror_read", of=mirror, revision=last)["entries"]) == expected
        assert contents(client("list", prefix="app/")) == world.store() == expected

        world.finish()
        assert watch.failure() == ("ClosedError", "closed", "no")
        assert world.admin("GET", "/v1/leases")["leases"] == []
