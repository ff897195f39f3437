"""What each call of the client libraries does on a healthy cluster, with good and bad input, and with changing credentials."""
# tier: full

import shutil

from client_driver import contents, to_hex
from client_world import RIGHTS
from nodes import wait_until

pytest_plugins = ["client_fixtures"]
ODD_KEYS = [b"app/..", b"app/../x", b"app/./", b"app//", b"app/a b+c%2F?#&=", b"app/\0\r\n", b"app/\xff\xed\xb2\x80"]
ODD_KEYS += ["app/é\u2028😀".encode()]


def test_keys_values_and_numbers_stay_exact(small_world):
    client, value = small_world.driver(), bytes(range(256))
    watch = client.start("watch", prefix="app/")
    wait_until(lambda: watch.events, "the first batch")
    for key in ODD_KEYS:
        client("put", key=key, value=value + key)
        assert contents([client("get", key=key)]) == {key: value + key}
    assert contents(client("list", prefix="app/")) == small_world.store() == {key: value + key for key in ODD_KEYS}

    lease, flags, large = str(2**63 - 1), str(2**64 - 1), value * 6000
    small_world.ask("127.0.0.1", "POST", "/v1/leases", who="app", json={"ttl": "1h", "id": lease})
    revision = client("put", key="app/n", value=large, lease=lease, flags=flags, content_type="image/png")
    numbers = {"revision": revision, "create_revision": revision, "version": 1, "lease": lease, "flags": flags}
    entry = {"key": to_hex("app/n"), "value": large.hex(), "content_type": "image/png", **numbers}
    assert client("get", key="app/n") == entry
    wait_until(lambda: watch.events[-1]["revision"] == revision, "the last batch")
    assert [bytes.fromhex(batch["changes"][0]["key"]) for batch in watch.events[1:-1]] == ODD_KEYS
    assert watch.events[-1]["changes"] == [{"key": to_hex("app/n"), "revision": revision, "entry": entry}]


def test_conditions_and_deletes(small_world):
    client, conflict = small_world.driver(), ("ConflictError", "condition", "no")
    assert client("get", key="app/a") is None and client("delete", key="app/a") is False
    first = client("put", key="app/a", value="1", if_revision=0)
    second = client("put", key="app/a", value="", if_revision=first)
    assert client.failure("put", key="app/a", value="3", if_revision=first) == conflict
    assert client.failure("delete", key="app/a", if_revision=first) == conflict
    assert [client("get", key="app/a", revision=revision)["value"] for revision in (first, second)] == [to_hex("1"), ""]
    assert client("delete", key="app/a", if_revision=second) is True
    small_world.write({"app/b/1": "", "app/b/2": "", "app/c": ""})
    assert client("delete_prefix", prefix="app/b/") == 2
    client("put", key="app/brief", value="", ttl=1)
    wait_until(lambda: small_world.store() == {b"app/c": b""}, "the expiry")


def test_bad_input_is_refused(small_world):
    client = small_world.driver()
    assert client.failure("delete_prefix", prefix="")[0] == "ValueError"
    assert client.failure("delete", key="")[0] == "ValueError"
    assert client.failure("get", key="app/a", timeout=-1)[0] == "ValueError"
    assert client.failure("put", key="app/a", value=bytes(2 << 20)) == ("HoldfastError", "too_large", "no")
    assert client.failure("put", key="app/a", value="", lease="7") == ("LostError", "no_lease", "no")
    assert client.failure("get", key="app/a", revision=10**15 * 9) == ("HoldfastError", "future", "no")
    for op in "list", "watch", "mirror":
        assert client.failure(op, prefix="secret/") == ("AccessError", "forbidden", "no")
    assert client.failure("lock", name="secret") == ("AccessError", "forbidden", "no")
    assert small_world.admin("GET", "/v1/leases")["leases"] == []


def test_a_transaction_runs_one_branch(small_world):
    client, a, b = small_world.driver(), to_hex("app/a"), to_hex(b"app/\xff")
    revision = client("put", key="app/a", value=b"\xff")
    compares = [[a, "value", "=", "ff"], [a, "revision", "=", revision], [a, "lease", "=", "0"], [b, "create_revision", "<", 1]]
    steps = {"then": [{"put": b, "value": "00"}, {"delete": a}, {"get": a}, {"get": b}], "otherwise": [{"get": b}]}
    won, lost = client("txn", compares=compares, **steps), client("txn", compares=compares, **steps)
    entry = client("get", key=b"app/\xff")
    assert won == {"succeeded": True, "revision": revision + 1, "entries": [None, entry]}
    assert lost == {"succeeded": False, "revision": revision + 1, "entries": [entry]}
    assert small_world.store() == {b"app/\xff": b"\0"}


def test_all_pages_of_a_list_are_of_one_revision(small_world):
    client = small_world.driver()
    revision = small_world.write({f"app/{i:04}": "old" for i in range(2500)})
    before = small_world.store()
    listing = client.start("list", prefix="app/", pause=1)
    wait_until(lambda: listing.events, "the first page")
    small_world.write({"app/1500": None, "app/2400": "new", "app/9999": "new"})
    assert list(contents(listing.result()).items()) == sorted(before.items())
    assert contents(client("list", prefix="app/", revision=revision)) == before
    small_world.compact()
    assert client.failure("list", prefix="app/", revision=revision) == ("CompactedError", "compacted", "no")


def test_a_history_has_all_pages(small_world):
    client, values = small_world.driver(), [str(i) * 900_000 for i in range(5)] + [None]
    written = [(small_world.write({"app/a": value}), value and to_hex(value)) for value in values]
    history = client("history", key="app/a")
    assert [(change["revision"], change["entry"] and change["entry"]["value"]) for change in history] == written[::-1]
    assert {change["key"] for change in history} == {to_hex("app/a")}


def test_an_update_keeps_what_belongs_to_the_key(small_world):
    client = small_world.driver()
    lease = client.open("lease")
    client("put", key="app/n", value="41", lease=lease, flags="7", content_type="text/plain")
    assert client("increment", key="app/n") == 42
    entry = client("get", key="app/n")
    assert (entry["lease"], entry["flags"], entry["content_type"]) == (lease.result()["lease"], "7", "text/plain")
    client("release", of=lease)
    assert small_world.store() == {}


def test_many_concurrent_updates_of_one_key_all_succeed(small_world):
    client = small_world.driver(HOLDFAST_TIMEOUT="30s")
    calls = [client.start("increment", key="app/n") for _ in range(200)]
    assert sorted(call.result() for call in calls) == list(range(1, 201))


def test_a_watch_yields_whole_revisions_and_ends_with_its_loop(small_world):
    client, start = small_world.driver(), small_world.write({"app/a": "1", "app/ab": "1"})
    one, since = client.start("watch", prefix="app/a", exact=True), client.start("watch", prefix="app/", since=start)
    wait_until(lambda: one.events, "the first batch")
    last = small_world.write({"app/a": None, "app/ab": "2"})
    wait_until(lambda: len(one.events) == 2 and since.events, "the change")

    def summary(watch):
        return [(b["revision"], b["reset"], [(bytes.fromhex(c["key"]), bool(c["entry"])) for c in b["changes"]]) for b in watch.events]

    assert summary(one) == [(start, True, [(b"app/a", True)]), (last, False, [(b"app/a", False)])]
    assert summary(since) == [(last, False, [(b"app/a", False), (b"app/ab", True)])]
    for watch in one, since:
        client("stop", of=watch)
    small_world.write({"app/a": "3"})
    assert one.result() is since.result() is None
    wait_until(lambda: "\nholdfast_watches 0\n" in small_world.ask("127.0.0.1", "GET", "/metrics").text, "the end of both streams")


def test_a_watch_starts_over_if_its_revision_is_from_a_former_cluster(small_world):
    """A cluster that was rebuilt counts from 1 again. A node would wait for the revision, and send nothing until then."""
    client, revision = small_world.driver(), small_world.write({"app/a": "1"})
    watch = client.start("watch", prefix="app/", since=revision + 1000)
    first = wait_until(lambda: watch.events, "the first batch")[0]
    assert first["reset"] and contents(change["entry"] for change in first["changes"]) == {b"app/a": b"1"}
    revision = small_world.write({"app/b": "1"})
    wait_until(lambda: watch.events[-1]["revision"] == revision, "the next change")


def test_a_lock_passes_from_one_holder_to_the_next(small_world):
    first, second, name = small_world.driver(), small_world.driver(), b"app/a=b \xff"
    seen = second.start("observe", name=name)
    wait_until(lambda: seen.events, "the free lock")
    held = first.open("lock", name=name, value="first")
    for wait in 0, 0.2:
        assert second.failure("lock", name=name, wait=wait) == ("LockHeldError", "held", "no")
    assert [lease["lease"] for lease in small_world.admin("GET", "/v1/leases")["leases"]] == [held.result()["lease"]]
    second("put", key="app/a", value="", fence=held.result()["fence"])
    waiter = second.start("election", name=name, value="second")
    wait_until(lambda: small_world.admin("GET", "/v1/locks")["locks"][0]["waiters"], "the waiter")
    first("release", of=held)
    held.wait_lost()
    tokens = [call.result()["token"] for call in (held, waiter)]
    second("release", of=waiter)
    wait_until(lambda: len(seen.events) == 4, "all changes")
    assert [event["leader"] and event["leader"]["token"] for event in seen.events] == [None, *tokens, None]


def test_a_holder_hears_of_what_an_operator_does(small_world):
    client = small_world.driver()
    lock, lease = client.open("lock", name="app/job", ttl=3600), client.open("lease", ttl=4)
    small_world.kit("locks release app/job --yes")
    small_world.kit(f"lease revoke {lease.result()['lease']} --yes")
    for call in lock, lease:
        call.wait_lost()
        assert client("held", of=call) is False


def token_client(world, **variables):
    """Its file `token` has the only credential of the principal `bot`."""
    world.kit(f"access set bot {RIGHTS} --save-token token")
    settings = {"HOLDFAST_CONFIG": "/dev/null", "HOLDFAST_TLS_CA": "prod/app/ca.crt", "HOLDFAST_TOKEN_FILE": "token"}
    return world.driver(HOLDFAST_ENDPOINTS=f"127.0.0.1:{world.kit.port}", **settings | variables)


def test_a_prefix_that_the_permissions_cover_only_in_part_is_refused(small_world):
    client = small_world.driver()
    small_world.write({"app/a": "1"})
    assert client.failure("list", prefix="ap") == client.failure("mirror", prefix="ap") == ("AccessError", "forbidden", "no")


def test_a_new_token_is_read_from_its_file(small_world):
    client = token_client(small_world)
    mirror, lock = client.open("mirror", prefix="app/"), client.open("lock", name="app/job", ttl=8)
    small_world.kit("access token bot --yes --save-token next")
    shutil.move(small_world.kit.path.with_name("next"), small_world.kit.path.with_name("token"))
    revision = client("put", key="app/a", value="1", fence=lock)
    assert contents(client("mirror_read", of=mirror, revision=revision)["entries"]) == {b"app/a": b"1"}

    small_world.kit("access delete bot --yes")
    assert client.failure("put", key="app/a", value="2") == ("AccessError", "unauthenticated", "no")
    lock.wait_lost()
    assert client.failure("mirror_read", of=mirror, revision=revision + 100, timeout=30)[0] == "AccessError"


def test_a_holder_still_hears_of_a_release_after_its_new_token_came_late(small_world):
    client = token_client(small_world)
    lock = client.open("lock", name="app/job", ttl=3600)
    small_world.kit("access token bot --yes --save-token next")
    for _ in range(2):  # each waits for the new token as long as the lock's watch does
        assert client.failure("get", key="app/a")[0] == "AccessError"
    shutil.move(small_world.kit.path.with_name("next"), small_world.kit.path.with_name("token"))
    assert client("held", of=lock) is True
    small_world.kit("locks release app/job --yes")
    small_world.driver().open("lock", name="app/job")
    lock.wait_lost()


def test_a_mirror_and_a_watch_outlast_a_token_that_expires_before_its_file_is_renewed(small_world):
    client, kit = token_client(small_world), small_world.kit
    mirror, watch = client.open("mirror", prefix="app/"), client.start("watch", prefix="app/")
    wait_until(lambda: watch.events, "the first batch")
    kit("access token bot --keep --expires 1s")
    wait_until(lambda: "expired" in kit("access list --long").out, "the expiry")
    for _ in range(3):  # each waits for the new token as long as the watches do
        assert client.failure("get", key="app/a") == ("UnavailableError", "token_expired", "no")
    kit("access token bot --yes --expires never --save-token next")
    shutil.move(kit.path.with_name("next"), kit.path.with_name("token"))
    revision = small_world.write({"app/a": "1"})
    assert contents(client("mirror_read", of=mirror, revision=revision)["entries"]) == {b"app/a": b"1"}
    wait_until(lambda: watch.events[-1]["revision"] == revision, "the change")
    client("stop", of=watch)


def test_a_new_certificate_is_read_from_its_file(small_world):
    client, kit = small_world.driver(), small_world.kit
    assert client.failure("get", key="secret")[0] == "AccessError"
    for name in "client.crt", "client.key":
        shutil.copy(kit.path / "admin" / name, kit.path / "app")
    assert client("get", key="secret") is None


def test_a_node_with_a_foreign_certificate_is_not_trusted(small_world):
    small_world.kit("init other 127.0.0.1")
    client = token_client(small_world, HOLDFAST_TLS_CA="other/admin/ca.crt", HOLDFAST_TIMEOUT="1h")
    assert client.failure("put", key="app/a", value="1") == ("UnavailableError", "tls", "no")
    assert client.failure("watch", prefix="app/") == ("UnavailableError", "tls", "no")
