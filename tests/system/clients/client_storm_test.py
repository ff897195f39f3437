"""Clients count, watch and compete for a lock, while leaders are killed, paused and partitioned, and history is compacted.

Every verdict compares the test's own record of the replies with what an admin reads from the store.
"""
# tier: full
# needs: root
# cores: 2

import contextlib
import itertools
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from client_driver import contents, to_hex
from nodes import wait_until

pytest_plugins = ["client_fixtures"]
FAULTS = ["killed", "paused", "partitioned"] * 2


def await_progress(records):
    before = [*map(len, records)]
    wait_until(lambda: all(len(record) > size + 2 for record, size in zip(records, before)), "the clients to go on", seconds=90)


def compact_behind(world, readers, records):
    """The readers lose their streams while they are paused, so they must start over."""
    for reader in readers:
        reader.process.send_signal(signal.SIGSTOP)
    for node in world.kit.running.values():
        node.kill_http_workers()
    await_progress(records)
    world.compact()
    for reader in readers:
        reader.process.send_signal(signal.SIGCONT)


def storm(world, records):
    """Each fault lasts until another node leads, and every client has added to its record."""
    for fault in FAULTS:
        await_progress(records)
        leader = world.leader()
        with getattr(world, fault)(leader):
            wait_until(lambda: world.leader() != leader, "another leader")
            await_progress(records)
            world.compact()
        world.kit("wait-ready --cluster")


@contextlib.contextmanager
def repeating(*steps):
    """Calls each step over and over, in a thread of its own."""
    def repeat(step):
        while not over.wait(0.02):
            step()

    over = threading.Event()
    with ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            over.set()
            for future in running:
                future.result()


class Counting:
    """A client increments the shared counter, and rewrites two keys of its own at one revision."""

    def __init__(self, driver, name):
        self.driver, self.name, self.counts, self.revisions = driver, name, [], []

    def __call__(self):
        self.counts.append(self.driver("increment", key="app/count"))
        keys = [to_hex(f"app/{self.name}/{i}") for i in (len(self.counts), len(self.counts) - 3)]
        self.revisions.append(self.driver("txn", compares=[], then=[{"put": keys[0], "value": "00"}, {"delete": keys[1]}])["revision"])


def replay(batches):
    """Returns the keys after these batches. Between resets, no version of a key may be missing or repeated."""
    entries = {}
    assert batches[0]["reset"]
    for batch in batches:
        if batch["reset"]:
            entries = {}
        for change in batch["changes"]:
            old = entries.pop(change["key"], None)
            if change["entry"]:
                assert batch["reset"] or change["entry"]["version"] == (old["version"] if old else 0) + 1
                entries[change["key"]] = change["entry"]
    return contents(entries.values())


def test_a_counter_is_exact_and_a_mirror_ends_equal_to_the_store(world):
    clients = [Counting(world.driver(host, HOLDFAST_TIMEOUT="20s"), host) for host in world.kit.hosts]
    readers = [world.driver(host, HOLDFAST_TIMEOUT="4s") for host in world.kit.hosts]
    views = [(reader, reader.open("mirror", prefix="app/"), reader.start("watch", prefix="app/")) for reader in readers]
    wait_until(lambda: all(watch.events for _, _, watch in views), "the first batches")
    with repeating(*clients):
        compact_behind(world, readers, [client.counts for client in clients])
        storm(world, [client.counts for client in clients])
    last, store = world.write({"app/end": ""}), world.store()

    counts = sorted(count for client in clients for count in client.counts)
    assert counts == list(range(1, len(counts) + 1)) and int(store[b"app/count"]) == len(counts), "the counter is not exact"
    resets = 0
    for reader, mirror, watch in views:
        assert contents(reader("mirror_read", of=mirror, revision=last, timeout=30)["entries"]) == store
        wait_until(lambda: watch.events[-1]["revision"] >= last, "the last batch")
        assert replay(watch.events) == store
        written = {revision for client in clients for revision in client.revisions}
        for before, batch in itertools.pairwise(watch.events):
            assert batch["reset"] or batch["revision"] > before["revision"]
            assert batch["reset"] or written.isdisjoint(range(before["revision"] + 1, batch["revision"])), "a revision is missing"
            resets += batch["reset"]
    assert resets >= len(views)
    print(f"{len(counts)} increments, counter {int(store[b'app/count'])}; 3 mirrors and 3 watches have {len(store)} keys; {resets} resets")


class Competing:
    """A client takes the lock, and writes with its fence. Afterwards it writes again, as a holder would that has not noticed the end."""

    def __init__(self, driver):
        self.driver, self.tenures, self.writes, self.refused = driver, [], [], 0

    def write(self, lock):
        reply = self.driver.start("put", key="app/owner", value=str(lock.result()["token"]), fence=lock).wait()
        if "ok" in reply:
            self.writes.append((reply["ok"], lock.result()["token"]))
        else:
            assert reply["error"]["code"] == "fence", reply
            self.refused += 1

    def __call__(self):
        lock = self.driver.open("election", name="app/job", value="", ttl=4)
        for _ in range(3):
            self.write(lock)
        if self.tenures:
            self.write(self.tenures[-1][0])
        self.tenures.append((lock, min(lock.lost_at or time.monotonic(), time.monotonic())))
        self.driver("release", of=lock)


def test_no_former_holder_writes_and_no_two_believe_that_they_hold(world):
    clients = [Competing(world.driver(host, HOLDFAST_TIMEOUT="20s")) for host in world.kit.hosts]
    with repeating(*clients):
        storm(world, [client.tenures for client in clients])

    tenures = sorted((lock.result()["token"], lock.replied_at, end) for client in clients for lock, end in client.tenures)
    for (token, _, end), (next_token, begin, _) in itertools.pairwise(tenures):
        assert token < next_token and end < begin, f"the holders of {token} and {next_token} overlap"
    # A token is the revision at which its lock was acquired.
    successor = dict(itertools.pairwise(token for token, _, _ in tenures))
    writes = sorted(write for client in clients for write in client.writes)
    assert [(revision, token) for revision, token in writes if not token < revision < successor.get(token, revision + 1)] == []
    entry = world.admin("GET", "/v1/kv?prefix=app/owner")["keys"][0]
    assert (entry["version"], entry["modify"], int(entry["value"])) == (len(writes), *writes[-1])
    refused = sum(client.refused for client in clients)
    assert refused >= len(tenures) - len(clients)
    print(f"{len(tenures)} tenures without overlap; {len(writes)} fenced writes, all by the holder; {refused} of former holders refused")
