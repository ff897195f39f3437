"""[backup] follow, and holdfastd --promote."""

import concurrent.futures
import os
import pathlib
import shutil
import struct
import subprocess
import time

import pytest

from api_client import Api
from backup_file import crc32c
from ctl import Ctl
from nodes import wait_until
from offline import RECORD, offline, wrong_clock
from shipping import SHORT_LOG, Target, outrun_the_log, promote, put, ship, wait_followed, wait_shipped
from under_load import Load, metric_of, status


@pytest.mark.smoke
def test_it_follows_refuses_clients_and_becomes_a_cluster_once_the_primary_is_quiet(nodes):
    target, own = Target(nodes, encrypted=True), Target(nodes)
    standby = target.standby(backup_target=own.url).start()
    assert "it has no state: no cluster has shipped" in promote(standby, "--force", status=75)
    primary = nodes.node(**target.options, backup_heartbeat="500ms").start()
    wait_followed(standby, ship(primary, "a"))
    assert "is a standby at revision 2 of" in Api(standby)("PUT /v1/kv/b", "v", 503)["error"]
    refusal = Ctl(nodes, standby)("status -t 1s", status=5).err
    assert "behind its target" in refusal and "name the primary's nodes with --endpoints" in refusal
    assert [finding["code"] for finding in Ctl(nodes, standby).json("doctor")["findings"]] == ["standby"]
    assert "which is normal for a standby" in " ".join(Ctl(nodes, standby)("doctor").out.split())
    load = Load(nodes, [primary], "--rate", "100", "--keys", "20", "--connections", "1")
    load.wait_writes(50)
    assert "the primary is still shipping" in promote(standby, status=75)
    load.stop()
    revision, keys = status(primary)["revision"], Api(primary)("GET /v1/kv")["keys"]
    primary.stop()
    assert f"promoted at revision {revision} of" in promote(standby)
    assert Api(standby)("GET /v1/kv")["keys"] == keys and metric_of(standby, "standby") == 0
    assert ship(standby, "new") == own.point() and "no standby is running" in promote(standby, status=69)
    assert standby.stop() == 0 and "new" in Api(standby.start()).keys()


def test_it_keeps_its_state_over_a_crash_and_can_be_forced_without_its_target(nodes):
    target = Target(nodes)
    primary, standby = nodes.node(**target.options).start(), target.standby().start()
    ship(primary, "a"), wait_followed(standby, ship(primary, "b"))
    standby.kill_all(), primary.stop(), shutil.rmtree(target.path)
    assert offline(standby, "--restore", "/dev/null")[0] == 73
    standby.options["backup-follow"] += "/0123456789abcdef-1"
    standby.start().wait_log("(?s)stays unused.*cannot follow")
    assert "journalctl -u holdfast -g standby" in Ctl(nodes, standby)("doctor", status=9).out
    standby.stop()
    del standby.options["backup-follow"]
    assert standby.launch().wait_exit() == 78 and "belongs to a standby" in standby.log()
    plain = standby.command
    standby.command = lambda: [*plain(), "--restore", target.url, "--follow"]
    standby.start()
    standby.command = plain
    wait_until(lambda: metric_of(standby, "standby_lag_seconds") > 1)
    assert "is at revision 3 of 20" in promote(standby, status=75)
    promote(standby, "--force")
    assert list(Api(standby).keys()) == ["a", "b"]


def test_it_crosses_a_gap_and_gives_the_space_of_old_values_back(nodes):
    target = Target(nodes)
    primary, standby = nodes.node(**target.options, **SHORT_LOG).start(), target.standby(log_segment="1MiB").start()
    wait_followed(standby, ship(primary, "a"))
    away = target.path.rename(target.path.with_name("away"))
    outrun_the_log(primary)
    away.rename(target.path), primary.hang_up(), wait_shipped(primary)
    for _ in range(40):
        point = ship(primary, "large", b"x" * (1 << 19))
    wait_followed(standby, point)
    assert standby.log().count("loaded the full backup") == 2 and sum(map(os.path.getsize, standby.value_files())) < 8 << 20
    promote(standby, "--force")
    assert Api(standby)("GET /v1/kv")["keys"] == Api(primary)("GET /v1/kv")["keys"]


def test_it_stops_at_a_bad_file_and_does_not_take_an_ended_history_for_a_current_one(nodes):
    target = Target(nodes)
    primary = nodes.node(**target.options).start()
    points = [ship(primary, n) for n in range(3)]
    primary.stop()
    victim = target.files("delta")[-1]
    whole = victim.read_bytes()
    victim.write_bytes(whole[:30])
    standby = target.standby().start()
    assert victim.name in promote(standby, status=75) and metric_of(standby, "standby_revision") == points[1][0]
    victim.write_bytes(whole), wait_followed(standby, points[2])
    successor = target.restore()[0]
    successor.options |= primary.options
    point = ship(successor.start(), "restored")
    history = status(successor)["cluster"] + "-1"
    assert f"generation {history} is newer" in promote(standby, status=75)
    standby.stop()
    standby.options["backup-follow"] += "/" + history
    wait_followed(standby.start(), point)


def test_a_promotion_watches_the_target_from_its_own_start(nodes):
    target = Target(nodes)
    primary, standby = nodes.node(**target.options).start(), target.standby().start()
    wait_followed(standby, ship(primary, "a")), time.sleep(5)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        refusal = pool.submit(promote, standby, status=75)
        time.sleep(0.5), wait_until(lambda: put(primary, "b") and refusal.done())
    assert "the primary is still shipping" in refusal.result()


def test_a_forced_promotion_takes_new_deltas_and_a_base_behind_a_gap(nodes):
    target = Target(nodes)
    primary = nodes.node(**target.options, **SHORT_LOG).start()
    point, standby = ship(primary, "a"), target.standby(backup_interval="1m").start()
    wait_followed(standby, point), ship(primary, "b")
    away = target.path.rename(target.path.with_name("away"))
    outrun_the_log(primary)
    away.rename(target.path), primary.hang_up()
    assert f"promoted at revision {wait_shipped(primary)[0]} " in promote(standby, "--force")
    later = wrong_clock("+1h")
    assert "there is a gap" in Ctl(nodes)(f"backup --verify {target.url}", status=10, **later).err


def spoil_state_hash(delta):
    rest, frames, crc = subprocess.check_output(["zstd", "-dc", delta]), b"", 0
    while rest:
        size = int.from_bytes(rest[:4], "little")
        payload, rest = rest[8:8 + size], rest[8 + size:]
        payload = payload if frames else payload[:-8] + bytes(8)
        crc = crc32c(crc, payload)
        frames += struct.pack("<II", size, crc) + payload
    delta.write_bytes(subprocess.check_output(["zstd"], input=frames))


def test_after_a_wrong_state_hash_it_goes_back_to_the_last_good_point(nodes):
    target = Target(nodes)
    primary = nodes.node(**target.options).start()
    points = [ship(primary, key) for key in "abcd"]
    primary.stop(), spoil_state_hash(target.files("delta")[-2])
    standby = target.standby().start()
    wait_followed(standby, points[1])
    assert "has a wrong state hash" in promote(standby, "--force") and list(Api(standby).keys()) == ["a", "b"]


def test_a_crash_at_any_point_of_a_promotion_loses_nothing(nodes):
    target = Target(nodes)
    primary, standby = nodes.node(**target.options).start(), target.standby(log_segment="1MiB").start()
    ship(primary, "a"), wait_followed(standby, ship(primary, "b"))
    standby.stop(), primary.stop(), shutil.rmtree(target.path)
    whole = shutil.copytree(standby.data, standby.data + ".whole", symlinks=True, ignore=shutil.ignore_patterns("*.sock"))
    record = pathlib.Path(nodes.directory, "record")

    def count_calls():
        with record.open("rb") as f:
            return int.from_bytes(f.read(16)[8:], "little")

    def attempt(at):
        """Returns how many calls had changed the disk before the promotion, and after it."""
        shutil.rmtree(standby.data), shutil.copytree(whole, standby.data, symlinks=True), record.write_bytes(b"")
        standby.start(LD_PRELOAD=RECORD, POWER_RECORD=record, POWER_DATA=standby.data, POWER_NODE="1", POWER_KILL=str(at))
        calls = [count_calls()]
        offline(standby, "--promote", "--force")
        calls.append(count_calls())
        standby.kill_all()
        if "standby" in standby.start().workers():
            promote(standby, "--force")
        assert list(Api(standby).keys()) == ["a", "b"] and put(standby, "c") > 10**9
        standby.kill_all()
        return calls

    first, last = attempt(1 << 40)
    assert last - first > 10
    for at in range(first + 1, last + 1):
        attempt(at)
