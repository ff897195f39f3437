"""Reads of the past on real nodes: what keeps the window, what shortens it, and that it is never wrong."""
# needs: disk

import functools
import glob
import os
import pathlib
import random
import resource
import shutil
import subprocess
import time

import pytest
import requests

from nodes import PATIENCE, restart_all, wait_until
from offline import base_in, offline
from past import Compacted, Listing, Model, body_of, count_at, list_at, steps_of
from under_load import leader_of, metric_of, status, wait_equal

PREFIX = "w/"
KEYS = 40
CHANGES = 5  # of each revision after the first
LEAST_MEMORY = 64 * 1024


@pytest.fixture(autouse=True)
def small_nodes(nodes):
    """These tests start many nodes, and small ones start faster."""
    nodes.node = functools.partial(nodes.node, log_segment="64KiB", state_cache="4MiB")


def in_memory(memory):
    """The options for a window without an archive."""
    return {"window_memory": memory, "window_disk": 2 * memory - 1}


class Writer(Model):
    """The only client that writes. `first` is the revision that filled the keys, `last` the newest one.

    A third of the values are small enough to stay in the btree. The others take no memory of the window, but the keys do."""

    def __init__(self, node, value_bytes=500, key_bytes=450):
        super().__init__()
        self.dice, self.value_bytes = random.Random(1), value_bytes
        self.keys = [f"{PREFIX}{i:03}".ljust(key_bytes, "k") for i in range(2 * KEYS)]
        self.commit(node, {key: self.value() for key in self.keys[::2]})
        self.first = self.last

    def value(self):
        return self.dice.randbytes(self.dice.choice((60, self.value_bytes, self.value_bytes)) // 2).hex()

    def commit(self, node, changes):
        # With a token, the node itself repeats a write whose leader has changed.
        token = {"Idempotency-Key": f"w{len(self.changes)}"}
        answer = requests.post(node.url + "/v1/batch", json=steps_of(changes), headers=token, timeout=PATIENCE)
        self.last = body_of(answer)["revision"]
        self.note(self.last, changes)

    def churn(self, node, revisions=3):
        """Each revision creates a key and overwrites some. Most delete one, but not all, so that counts differ."""
        for _ in range(revisions):
            present = [k.key for k in self.at(self.last)]
            new = self.dice.choice([key for key in self.keys if key not in present])
            gone, *kept = self.dice.sample(present, CHANGES - 1)
            first = {gone: None if len(self.changes) % 3 or len(present) > 1.5 * KEYS else self.value()}
            self.commit(node, first | {key: self.value() for key in (new, *kept)})

    def overwrite(self, node, revisions):
        """Each revision replaces one value."""
        for _ in range(revisions):
            self.commit(node, {self.dice.choice(self.at(self.last)).key: self.value()})

    def expect(self, node, revision, **query):
        wanted = self.at(revision)
        assert list_at(node, PREFIX, revision, limit=25, **query) == wanted
        assert count_at(node, PREFIX, revision, **query) == len(wanted)

    def expect_floor(self, node, floor, **query):
        """The node answers from this revision on, and not below."""
        for revision in (floor, (floor + max(floor, self.last)) // 2):
            self.expect(node, revision, **query)
        with pytest.raises(Compacted) as refusal:
            list_at(node, PREFIX, floor - 1, **query)
        assert refusal.value.oldest == floor


def shown(node, name):
    return metric_of(node, f"window_{name}")


def files_of(node):
    return sorted(map(pathlib.Path, glob.glob(os.path.join(node.data, "window", "*"))))


def base_of(path):
    return int(path.name, 16)


# --- what keeps it ---


@pytest.mark.parametrize("reverse", [None, 1], ids=["forwards", "backwards"])
def test_pages_from_any_node_are_one_snapshot_while_keys_change(nodes, reverse):
    cluster = nodes.cluster(3)
    writer = Writer(leader_of(cluster))
    listing = Listing(PREFIX, limit=4, reverse=reverse)
    while not listing.ended:
        listing.next_page(writer.dice.choice(cluster))
        writer.churn(writer.dice.choice(cluster))
    assert listing.revision == writer.first
    assert listing.keys == sorted(writer.at(writer.first), reverse=bool(reverse))
    assert len(set(listing.keys) & set(writer.at(writer.last))) < KEYS / 2


def with_file(node):
    node.options["config"] = node.data + ".conf"
    pathlib.Path(node.options["config"]).touch()
    return node


def stop_and_start(node):
    assert node.stop() == 0
    node.start()


def kill_and_start(node):
    restart_all([node])


def replace_consensus_worker(node):
    old = node.workers()["consensus"]
    pathlib.Path(node.options["config"]).write_text("[window]\nage = 20m\n", encoding="ascii")
    assert "not reloaded" not in node.hang_up()
    wait_until(lambda: node.workers().get("consensus", old) != old, "another consensus worker")
    node.wait_workers()


@pytest.mark.parametrize("count", [1, 3])
def test_a_list_goes_on_across_restarts_kills_and_reloads(nodes, count):
    cluster = nodes.cluster(count, with_file)
    writer = Writer(cluster[0])
    listing = Listing(PREFIX, limit=4)
    listing.next_page(cluster[0])
    for interrupt in (stop_and_start, kill_and_start, replace_consensus_worker):
        for node in cluster:
            writer.churn(node)
            interrupt(node)
            listing.next_page(node)
            writer.expect(node, writer.first, level="stale")
            assert shown(node, "misses_total") == 0, "the leader had to answer"
    assert listing.finish(cluster[0]) == writer.at(writer.first)


def test_a_node_that_got_an_image_asks_the_leader(nodes):
    leader = nodes.node("n1", log_budget="256KiB").start()
    writer = Writer(leader, value_bytes=4000)
    wait_until(lambda: writer.churn(leader) or status(leader)["first"] > 1, "the log to be cut")
    late = nodes.node("n2", join=leader.http).start()
    late.wait_log("installed a snapshot")
    wait_equal([leader, late])
    assert shown(late, "floor") == writer.last
    for misses, level in enumerate(("stale", "linearizable"), 1):
        assert list_at(late, PREFIX, writer.first, level=level) == writer.at(writer.first)
        assert shown(late, "misses_total") == misses
    assert shown(leader, "misses_total") == 0


def test_a_refusal_names_the_floor_of_the_leader_if_that_is_lower(nodes):
    leader = nodes.node("n1", **in_memory(2 * LEAST_MEMORY)).start()
    writer = Writer(leader, key_bytes=2000)
    short = nodes.node("n2", join=leader.http, **in_memory(LEAST_MEMORY)).start()
    wait_equal([leader, short])
    writer.churn(leader, 25)
    wait_equal([leader, short])
    assert writer.first < shown(leader, "floor") < shown(short, "floor")
    writer.expect_floor(short, int(shown(leader, "floor")), level="stale")


# --- its bounds ---


def wait_secret_gone(node):
    wait_until(lambda: subprocess.run(["grep", "-rqs", "secret", f"{node.data}/window"]).returncode == 1, "the value to leave the files")


def test_age_bounds_it_under_writes_and_when_idle(nodes):
    node = nodes.node(window_age="1s").start()
    writer = Writer(node)
    wait_until(lambda: writer.churn(node, 1) or shown(node, "floor") > writer.first, "the floor to rise under writes")
    wait_until(lambda: shown(node, "floor") == writer.last, "the window to expire")
    writer.expect_floor(node, writer.last)
    for value in "secret 1", "secret 2", "last":
        revision = requests.put(node.url + "/v1/kv/z", value, timeout=PATIENCE).json()["revision"]
    wait_until(lambda: shown(node, "floor") == revision, "the window to expire")
    wait_secret_gone(node)
    assert [shown(node, name) for name in ("changes", "floor_age_seconds")] == [1, 0]


def test_what_has_expired_at_a_start_stays_expired_with_a_longer_retention(nodes):
    node = nodes.node().start()
    for value in "secret", "last":
        requests.put(node.url + "/v1/kv/z", value, timeout=PATIENCE).raise_for_status()
    time.sleep(2)
    requests.post(node.url + "/v1/leases", json={"ttl": "1h"}, timeout=PATIENCE).raise_for_status()  # brings that time into the log
    for node.options["window-age"] in "1s", "24h":
        assert node.stop() == 0
        wait_secret_gone(node.start())
        assert requests.get(node.url + "/v1/kv/z?revision=2", timeout=PATIENCE).status_code == 410


def test_memory_bounds_it_and_its_files(nodes):
    node = nodes.node(**in_memory(LEAST_MEMORY)).start()
    writer = Writer(node)
    writer.churn(node, 80)
    floor = int(shown(node, "floor"))
    assert writer.first < floor < writer.last == metric_of(node, "revision")
    assert 0.9 * LEAST_MEMORY < shown(node, "bytes") <= LEAST_MEMORY
    assert shown(node, "changes") == CHANGES * (writer.last - floor)
    writer.expect_floor(node, floor)
    assert shown(node, "misses_total") == 1
    wait_until(lambda: floor < base_of(files_of(node)[1]), "the next commit to remove old files")
    files = files_of(node)
    assert base_of(files[0]) <= floor
    assert sum(f.stat().st_size for f in files) < 1.25 * LEAST_MEMORY
    ages = [shown(node, "floor_age_seconds")]
    wait_until(lambda: ages.append(shown(node, "floor_age_seconds")) or ages[-1] > ages[0] + 2, "the floor to age without writes")
    assert ages == sorted(ages)
    stop_and_start(node)
    # Memory is counted in blocks, and the revisions fall into them differently now. So the floor may move a little.
    assert 0.9 * LEAST_MEMORY < shown(node, "bytes") <= LEAST_MEMORY
    writer.expect_floor(node, int(shown(node, "floor")))


def test_older_revisions_move_to_an_archive_that_outlasts_a_kill_and_gives_way_to_damage(nodes):
    node = nodes.node(window_memory=8 * LEAST_MEMORY).start()
    writer = Writer(node)
    writer.churn(node, 60)
    copy = pathlib.Path(node.data, "window", f"{1:016x}")
    wait_until(lambda: not copy.exists(), "the oldest revisions to leave the memory")
    kill_and_start(node)
    for revision in range(writer.first, writer.last, 20):
        writer.expect(node, revision)
    first, second, *_ = sorted(pathlib.Path(node.data, "window").glob("*.segment"))
    second.write_bytes(bytes(second.stat().st_size))
    with pytest.raises(Compacted):
        list_at(node, PREFIX, writer.first)
    node.wait_log("a history file is corrupt or missing")
    wait_until(lambda: not first.exists() and not second.exists(), "the files before the floor to go")
    writer.expect_floor(node, int(shown(node, "floor")))


def test_replaced_values_take_no_memory_and_are_read_from_the_value_files(nodes):
    node = nodes.node().start()
    writer = Writer(node, value_bytes=4000, key_bytes=5)
    writer.overwrite(node, 100)
    for interrupt in (lambda _: None, kill_and_start):
        interrupt(node)
        writer.expect(node, writer.last)
        assert 0 < shown(node, "bytes") < 10 * 4000
        for revision in range(writer.first, writer.last, 9):
            writer.expect(node, revision)


def test_a_compaction_holds_on_all_nodes_and_after_a_restart(nodes):
    cluster = nodes.cluster(3, **in_memory(4 * LEAST_MEMORY))
    leader = leader_of(cluster)
    asked, away = (n for n in cluster if n is not leader)
    writer = Writer(leader)
    writer.churn(leader, 30)
    wait_equal(cluster)
    assert away.stop() == 0
    mark = writer.last - 4
    body_of(requests.post(asked.url + "/v1/compact", json={"revision": mark}, timeout=PATIENCE))
    for interrupt in (away.start, lambda: restart_all(cluster)):
        interrupt()
        for node in cluster:
            writer.expect_floor(node, mark)
            assert shown(node, "floor") == mark and status(node)["revision"] == writer.last
            assert writer.first < base_of(files_of(node)[0]) <= mark


# --- what shortens it ---


def flip(path, at):
    content = bytearray(path.read_bytes())
    content[at] ^= 1
    path.write_bytes(content)


def test_bad_files_shorten_it_and_never_stop_the_node(nodes):
    node, twin = (nodes.node(name, **in_memory(2 * LEAST_MEMORY)).start() for name in ("n1", "n2"))
    # The twin is another cluster. It has the same revisions, in files of the same names.
    for n in (twin, node):
        writer = Writer(n)
        writer.churn(n, 30)
        assert n.stop() == 0
    whole = {path: path.read_bytes() for path in files_of(node)}
    _, middle, following, *_, newest = whole
    directory, after_gap = middle.parent, base_of(following)
    for name, harm, floor in (
        ("a bit of a record", lambda: flip(middle, -100), after_gap),
        ("a bit of the head", lambda: flip(middle, 0), after_gap),
        ("truncated", lambda: os.truncate(middle, len(whole[middle]) - 1), after_gap),
        ("empty", lambda: os.truncate(middle, 0), after_gap),
        ("missing", middle.unlink, after_gap),
        ("of another cluster", lambda: shutil.copy(os.path.join(twin.data, "window", middle.name), middle), after_gap),
        ("under another name", lambda: shutil.copy(following, middle), after_gap),
        ("strangers", lambda: [middle.rename(directory / "notes"), shutil.copy(newest, directory / ("f" * 16))], after_gap),
        ("the newest is truncated", lambda: os.truncate(newest, len(whole[newest]) - 1), writer.last),
        ("no directory", lambda: shutil.rmtree(directory), writer.last),
    ):
        print(name)
        for path, content in whole.items():
            path.write_bytes(content)
        harm()
        writer.expect_floor(node.start(), floor)
        assert node.log().count("consensus worker started") == 1 and "error:" not in node.log()
        assert node.stop() == 0
    writer.churn(node.start())
    stop_and_start(node)
    writer.expect_floor(node, floor)


@pytest.mark.parametrize("harm", [lambda path: flip(path, -100), pathlib.Path.unlink], ids=["a bit", "missing"])
def test_a_file_that_goes_bad_under_a_running_node_shortens_it_only_at_the_next_start(nodes, harm):
    node = nodes.node(**in_memory(2 * LEAST_MEMORY)).start()
    writer = Writer(node)
    writer.churn(node, 30)
    stop_and_start(node)
    _, bad, following, *_ = files_of(node)
    harm(bad)
    writer.expect(node, writer.first)
    assert node.log().count("consensus worker started") == 1
    stop_and_start(node)
    writer.expect_floor(node, base_of(following))


def test_a_read_without_a_free_descriptor_does_not_stop_the_node(nodes):
    node = nodes.node(state_scrub="0s").start()
    writer = Writer(node, value_bytes=4000)
    writer.overwrite(node, 20)
    stop_and_start(node)
    count_at(node, PREFIX, None)
    pid = node.workers()["consensus"]
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (min(set(range(len(used) + 1)) - used), limits[1]))
    writer.expect(node, writer.first)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    assert node.workers()["consensus"] == pid


def expect_new_cluster(node, writer, floor):
    assert floor > writer.last
    writer.expect_floor(node.start(), floor)
    assert status(node)["revision"] == shown(node, "floor") == floor
    with pytest.raises(Compacted):
        list_at(node, PREFIX, writer.last)
    writer.churn(node, 2)
    assert writer.last == floor + 2
    stop_and_start(node)
    writer.expect_floor(node, floor)


def test_a_restore_raises_the_revision_and_the_floor(nodes):
    old, new = nodes.node("n1").start(), nodes.node("m1")
    writer = Writer(old)
    writer.churn(old)
    # This moves the index away from the revision.
    assert body_of(requests.delete(old.url + "/v1/kv/absent", timeout=PATIENCE))["revision"] == writer.last
    code, said = offline(new, "--restore", "-", text=requests.get(old.url + "/v1/backup", timeout=PATIENCE).content)
    assert code == 0, said
    expect_new_cluster(new, writer, base_in(said))


def test_a_recovery_raises_the_revision_and_the_floor(nodes):
    cluster = nodes.cluster(2)
    writer = Writer(leader_of(cluster))
    writer.churn(cluster[0])
    wait_equal(cluster)
    wait_until(lambda: files_of(cluster[0]), "the next commit to save the window")
    for node in cluster:
        node.kill_all()
    assert files_of(cluster[0])
    code, said = offline(cluster[0], "--recover-alone", "--yes")
    assert code == 0, said
    expect_new_cluster(cluster[0], writer, base_in(said))
