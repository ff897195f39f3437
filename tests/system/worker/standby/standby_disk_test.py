"""A standby whose own files are removed or damaged, or whose disk is small."""
# tier: full

import base64
import os
import pathlib
import re
import shutil
import signal

import pytest
import requests

from api_client import Api
from ctl import Ctl
from nodes import PATIENCE, wait_until
from shipping import Target, findings, promote, put, ship, wait_followed
from small_disks import MIB, SEGMENT, empty, fill, small_fixture  # noqa: F401
from under_load import metric_of

VALUE = "precious" * 500


def start_sites(nodes, **options):
    """The base has the treasure, so its page is on the standby's disk."""
    target = Target(nodes)
    primary = nodes.node(backup_heartbeat="300ms").start()
    put(primary, "treasure", VALUE), primary.stop()
    primary.options |= target.options
    point = ship(primary.start(), "a")
    standby = wait_followed(target.standby(**options).start(), point)
    return target, primary, standby


def flip_bit(path, text):
    with open(path, "r+b") as f:
        os.pwrite(f.fileno(), bytes([text[0] ^ 1]), f.read().index(text))


def cut(path):
    os.truncate(path, 30)


def spoil(path):
    path.write_bytes(path.read_bytes()[:-9] + b"x" * 9)


def promote_and_compare(primary, standby):
    wait_followed(standby, ship(primary, "last"))
    assert not re.search("corrupt|damaged", promote(standby, "--force"))
    assert Api(standby)("GET /v1/kv")["keys"] == Api(primary)("GET /v1/kv")["keys"]
    assert requests.get(f"{standby.url}/v1/kv/treasure", timeout=PATIENCE).text == VALUE


@pytest.mark.parametrize("names", ["*", "state*"])
def test_it_stops_when_its_files_are_removed_and_begins_again(nodes, names):
    """Between two rounds. Within one, a scrub may be the first to miss them, and then a base replaces the state."""
    _, primary, standby = start_sites(nodes, backup_interval="1m")
    for path in list(pathlib.Path(standby.data).glob(names)):
        if path.name != "standby.sightings":  # as if a round had written it again
            (shutil.rmtree if path.is_dir() and not path.is_symlink() else os.unlink)(path)
    standby.signal(signal.SIGHUP)  # begins a round
    assert standby.wait_exit() != 0
    standby.wait_log("was removed or replaced while the standby|were deleted or moved away")  # the supervisor may be first
    standby.options["backup-interval"] = "100ms"
    promote_and_compare(primary, standby.start())


@pytest.mark.parametrize("place", ["value", "page"])
def test_a_scrub_finds_damage_and_a_base_replaces_the_state(nodes, place):
    _, primary, standby = start_sites(nodes, state_scrub="100ms")
    assert standby.stop() == 0  # from now on it is idle, and writes no page again
    standby.start().wait_log("state finished: no corruption found")
    flip_bit(*((standby.value_files()[0], b"precious") if place == "value" else (f"{standby.data}/state/state.db", b"treasure")))
    standby.wait_log("(?s)standby's state is corrupt.*loaded the full backup")
    assert metric_of(standby, "scrub_failures_total") == 1
    promote_and_compare(primary, standby)


def test_damage_that_the_collector_finds_brings_a_base_too(nodes):
    _, primary, standby = start_sites(nodes, log_segment="1MiB", state_scrub="0s")
    flip_bit(standby.value_files()[0], b"precious")

    def has_found_it():
        """Later files keep more live values than the first."""
        revision = put(primary, "large", "x" * (1 << 19))
        wait_followed(standby, ship(primary, revision, VALUE * (revision > 12) * 4))
        return "standby's state is corrupt" in standby.log()

    wait_until(has_found_it, "the collector")
    promote_and_compare(primary, standby)


@pytest.mark.parametrize("lose", [os.unlink, cut])
def test_a_promotion_replaces_a_state_that_lacks_a_value_file(nodes, lose):
    _, primary, standby = start_sites(nodes, state_scrub="0s")
    primary.stop(), lose(standby.value_files()[0])
    assert not re.search("corrupt|damaged", promote(standby, "--force"))
    assert requests.get(f"{standby.url}/v1/kv/treasure", timeout=PATIENCE).text == VALUE


def test_damage_that_an_entry_meets_keeps_the_last_copy_until_the_target_is_mended(nodes):
    target, primary, standby = start_sites(nodes, state_scrub="0s")
    wait_followed(standby, ship(primary, "only"))
    victim = target.files("delta")[-1]
    whole, last = victim.read_bytes(), ship(primary, "b")
    wait_followed(standby, last), spoil(victim), flip_bit(standby.value_files()[0], b"precious")
    key = base64.b64encode(b"treasure").decode()
    txn = {"compare": [{"key": key, "target": "VALUE", "result": "GREATER", "value": "YQ=="}],
           "success": [{"request_put": {"key": "YQ=="}}]}
    requests.post(f"{primary.url}/v3/kv/txn", json=txn, timeout=PATIENCE).raise_for_status()
    standby.wait_log("cannot follow its target")
    assert f"it is at revision {last[0]} " in promote(standby, status=75)
    victim.write_bytes(whole)
    promote_and_compare(primary, standby)


@pytest.mark.parametrize("lose", [os.unlink, spoil])
def test_a_damaged_state_with_the_last_copy_of_a_write_stays_and_is_promoted_only_by_force(nodes, lose):
    target, primary, standby = start_sites(nodes, state_scrub="100ms")
    last = ship(primary, "last")
    wait_followed(standby, last), primary.stop(), lose(target.files("delta")[-1])
    flip_bit(standby.value_files()[0], b"precious")
    standby.wait_log("the target lacks some of its writes")
    assert "standby_stuck" in findings(Ctl(nodes, standby)) and "its state is corrupt" in promote(standby, status=75)
    standby.stop(), standby.start()
    assert "its state is corrupt" in promote(standby, status=75)
    said = promote(standby, "--force")
    assert "no scrub has verified" in said
    assert f"promoted at revision {last[0]} " in said and "its state is corrupt" in said
    assert standby.wait_exit() == 74


def start_small_standby(nodes, small, size):
    target = Target(nodes)
    primary = nodes.node(**target.options).start()
    return primary, wait_followed(small(target.standby(log_segment=SEGMENT), size).start(), ship(primary, "treasure", VALUE))


def test_garbage_gives_way_on_a_small_disk(nodes, small):
    """A third of each file is garbage, which a large disk would keep."""
    primary, standby = start_small_standby(nodes, small, 96 * MIB)
    for i in range(1000):
        put(primary, i if i % 3 else "again", "x" * 90000)
    promote_and_compare(primary, standby)
    put(standby, "new")


def test_a_filesystem_without_a_size_is_not_full(nodes, small):
    primary, standby = start_small_standby(nodes, small, 0)
    assert os.statvfs(standby.data).f_blocks == 0
    promote_and_compare(primary, standby)
    put(standby, "new")


def test_a_full_standby_waits_for_space_and_can_start_and_be_promoted(nodes, small):
    primary, standby = start_small_standby(nodes, small, 48 * MIB)
    fill(standby, 8 * MIB)
    point = ship(primary, "a")
    standby.wait_log("the standby's disk is full")
    empty(standby), wait_followed(standby, point), standby.stop()
    for i in range(120):
        put(primary, i, "x" * (MIB // 2))
    ship(primary, "b"), primary.stop()
    for _ in range(2):
        assert "disk is full" in promote(standby.start(), status=75)
        standby.stop()
    assert "later writes may be lost" in promote(standby.start(), "--force")
    assert requests.get(f"{standby.url}/v1/kv/treasure", timeout=PATIENCE).text == VALUE
