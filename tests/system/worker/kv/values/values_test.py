"""Value files on real nodes: their space comes back, and nobody who needs an old value notices the collector."""
# sanitized: ci
# needs: disk

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from backup_file import read_backup
from nodes import PATIENCE, ROOT, restart_all, wait_until
from offline import offline
from overwrites import CHANGES, FILE_BYTES, PREFIX, SIZES, SMALL_FILES, Overwrites, bytes_on_disk
from past import Compacted, body_of, count_at, list_at, steps_of
from slow_reader import SlowReader
from under_load import metric_of, status, wait_equal
from watcher import Stream

FRAME_HEAD_BYTES = 12
LEAST_APART = 128  # bytes of the smallest value in a value file
FULL_FILE_BYTES = FILE_BYTES + max(SIZES) + 100


def live_bytes(keys):
    return sum(FRAME_HEAD_BYTES + len(k.key) + len(k.value) for k in keys if len(k.value) >= LEAST_APART)


def wait_space(node, live, most):
    def is_back():
        shown = [metric_of(node, name) for name in ("value_live_bytes", "window_disk_bytes", "value_files_bytes")]
        return shown == [live, 0, bytes_on_disk(node)] and shown[-1] <= most

    wait_until(is_back, f"{node.id} to have {live} live bytes in at most {most}")


def test_space_comes_back_after_overwrites_and_after_deleting_everything(nodes):
    cluster = nodes.cluster(3, window_age="1s", **SMALL_FILES)
    writer = Overwrites(cluster[0], keys=400)
    writer.churn(cluster[0], 150)
    live = live_bytes(writer.at(writer.last))
    for node in cluster:
        wait_space(node, live, 1.7 * live + 3 * FULL_FILE_BYTES)
        assert metric_of(node, "value_moved_bytes_total") > 0
        writer.expect(node, writer.last, level="stale")
    assert body_of(requests.delete(cluster[0].url + "/v1/kv?prefix=", timeout=PATIENCE))["deleted"] == 400
    wait_equal(cluster)
    restart_all(cluster[2:])
    for node in cluster:
        wait_space(node, 0, FULL_FILE_BYTES)


def expect_events(stream, writer, since):
    """Every change after this revision, with the value that it has replaced."""
    held = {k.key: k.value for k in writer.at(since)}
    for revision in range(since + 1, writer.last + 1):
        changes = writer.changes[revision]
        events = {e["key"]: (e["modify"], e["value"], e["previous"]["value"]) for e in stream.changes(CHANGES)}
        assert events == {key: (revision, value, held[key]) for key, value in changes.items()}
        held |= changes


def test_the_past_and_previous_values_outlive_collection_restart_and_kill(nodes):
    node = nodes.node(**SMALL_FILES).start()
    writer = Overwrites(node)
    for interrupt in (lambda: None, lambda: node.stop() == 0 and node.start(), lambda: restart_all([node])):
        with Stream(node.http, prefix=PREFIX, previous=1) as present:
            since = writer.last
            writer.churn_until_moved(node)
            expect_events(present, writer, since)
        interrupt()
        for revision in range(writer.first, writer.last, (writer.last - writer.first) // 5):
            writer.expect(node, revision)
        with Stream(node.http, prefix=PREFIX, previous=1, since=writer.first) as past:
            expect_events(past, writer, writer.first)
        assert node.log().count("consensus worker started") == 1


def test_the_disk_option_bounds_the_window_also_after_a_kill(nodes):
    most = 4 * FILE_BYTES
    node = nodes.node(window_disk=most, **SMALL_FILES).start()
    writer = Overwrites(node)
    writer.churn(node, 120)
    live = live_bytes(writer.at(writer.last))
    wait_until(lambda: bytes_on_disk(node) <= 1.7 * live + 3 * FULL_FILE_BYTES + most, "old files to go")
    assert 0 < metric_of(node, "window_disk_bytes") <= most

    def read_at_floor():
        """The floor may still rise."""
        floor = int(metric_of(node, "window_floor"))
        try:
            writer.expect(node, floor)
        except Compacted as refusal:
            assert refusal.oldest > floor
            return None
        return floor

    for interrupt in (lambda: None, lambda: restart_all([node])):
        interrupt()
        floor = wait_until(read_at_floor, "a read at the floor")
        assert writer.first < floor < writer.last
        with pytest.raises(Compacted):
            list_at(node, PREFIX, floor - 1)
        assert node.log().count("consensus worker started") == 1


def test_a_backup_keeps_the_values_that_are_overwritten_meanwhile_and_is_restored(nodes):
    old = nodes.node("n1", window_disk="64KiB", http_body_timeout="60s", log_segment="1MiB").start()
    writer = Overwrites(old, keys=600, sizes=(100, 20000, 20000))
    reader = SlowReader(old)
    writer.churn_until_moved(old)
    wait_until(lambda: metric_of(old, "window_floor") > writer.first, "the window to pass the backup")
    assert metric_of(old, "http_streams") == 1
    backup = reader.rest()
    reader.close()
    wanted = writer.at(writer.first)
    assert {key.decode(): r.value.decode() for key, r in read_backup(backup, sums=False).keys.items()} == {k.key: k.value for k in wanted}
    wait_until(lambda: metric_of(old, "window_disk_bytes") <= 64 * 1024, "the files that the backup has kept to go")
    new = nodes.node("m1")
    code, said = offline(new, "--restore", "-", text=backup)
    assert code == 0, said
    assert bytes_on_disk(new) == live_bytes(wanted)
    assert list_at(new.start(), PREFIX, None) == wanted


def test_an_image_is_whole_although_its_values_are_overwritten_and_moved(nodes):
    options = {"window_disk": "64KiB", "log_budget": "1MiB", "log_image_budget": "1GiB", **SMALL_FILES}
    leader = nodes.node("n1", raft_image_rate="1MiB", **options).start()
    writer = Overwrites(leader, keys=400, sizes=(100, 8000, 8000))
    wait_until(lambda: writer.churn(leader) or status(leader)["first"] > 1, "the log to be cut")
    late = nodes.node("n2", join=leader.http, **options).start()
    leader.wait_log("sending a snapshot")
    writer.churn_until_moved(leader)
    late.wait_log("installed a snapshot")
    writer.churn_until_moved(leader, at=late)
    wait_equal([leader, late])
    writer.expect(late, writer.last, level="stale")
    assert all(n.log().count("consensus worker started") == 1 for n in (leader, late))


def drop_cached_values(node):
    for path in node.value_files():
        with open(path, "rb") as f:
            os.fsync(f.fileno())
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def can_miss_the_cache(path):
    """Not on tmpfs, for example."""
    with open(path, "rb") as f:
        try:
            os.preadv(f.fileno(), [bytearray(1)], 0, os.RWF_NOWAIT)
        except OSError as e:
            return isinstance(e, BlockingIOError)
    return True


def test_reads_are_right_after_the_page_cache_was_dropped(nodes):
    device = {"LD_PRELOAD": f"{ROOT}/build/tests/system/preload/slow_device.so", "ASAN_OPTIONS": "verify_asan_link_order=0"}
    node = nodes.node(state_scrub="0s", **SMALL_FILES).start(**device)
    writer = Overwrites(node)
    writer.churn(node)
    present = {k.key: k.value for k in writer.at(writer.last)}

    def get_all():
        with ThreadPoolExecutor(8) as pool:
            found = pool.map(lambda key: requests.get(f"{node.url}/v1/kv/{key}", timeout=PATIENCE).text, present)
        assert list(found) == list(present.values())

    for read in (get_all, lambda: writer.expect(node, writer.first), lambda: writer.expect(node, writer.last, limit=7)):
        drop_cached_values(node)
        read()
    if not any(map(can_miss_the_cache, node.value_files())):
        pytest.skip("this filesystem does not tell what is cached")
    # A miss is counted before its answer, also if nothing is written.
    assert metric_of(node, "value_misses_total") > 0
    before = metric_of(node, "value_misses_total")
    drop_cached_values(node)
    writer.expect(node, writer.first)
    assert metric_of(node, "value_misses_total") > before


def test_a_watcher_gets_a_delete_of_50000_keys_at_one_revision(nodes):
    node = nodes.node(limits_request="10m").start()
    held = {f"{PREFIX}{i:05}": f"{i:05}" * (40 if i % 2 else 2) for i in range(50000)}
    steps = steps_of(held)
    for at in range(0, len(steps), 5000):
        full = body_of(requests.post(node.url + "/v1/batch", json=steps[at : at + 5000], timeout=PATIENCE))["revision"]
    with Stream(node.http, "lines", prefix=PREFIX, previous=1) as stream:
        said = body_of(requests.delete(node.url + "/v1/kv", params={"prefix": PREFIX}, timeout=PATIENCE))
        assert said == {"revision": full + 1, "deleted": len(held)}
        events = stream.changes(len(held))
    assert [(e["type"], e["key"], e["previous"]["value"]) for e in events] == [("delete", *item) for item in held.items()]
    assert [e["id"] for e in events] == [f"{full + 1}.{i}" for i in range(1, len(held))] + [str(full + 1)]
    restart_all([node])
    assert [count_at(node, PREFIX, revision) for revision in (full, full + 1)] == [len(held), 0]
    assert [k.value for k in list_at(node, PREFIX + "4999", full)] == list(held.values())[-10:]
