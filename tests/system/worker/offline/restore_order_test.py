"""Each restore or recovery goes on above all earlier ones, whatever it begins with, and large revisions stay exact."""

import os
import re
import struct
import subprocess
import time

import pytest
import requests

import backup_file
from lease_state_test import Client
from nodes import BUILD, PATIENCE
from offline import base_in, offline, short_base_now, wrong_clock
from restore_test import backup_of, grow
from under_load import leader_of, metric_of, status, wait_equal


def restored(nodes, backup, *flags, **environment):
    node = nodes.node(f"r{len(nodes.all)}")
    code, node.said = offline(node, "--restore", "-", *flags, text=backup, **environment)
    assert code == 0, node.said
    return node


def take_lock(node):
    """Returns the lease's id and the token."""
    client = Client(node)
    lease = client.grant("1m")
    return lease, client.lock(lease)


def early_backup(level, index):
    """A backup with one key, in the format of feature level 0 or 1."""
    records = [(backup_file.KEYS, b"k", bytes([1, 2, 2, 1, 0, 0, 0]) + b"old")]
    records += [(backup_file.SETTINGS, b"level", bytes([1, level]))] * level
    digest = sum(backup_file.hash_record(*r) for r in records) % 2**128
    head = struct.pack("<BB5Q", backup_file.HEAD, 1 + level, 77, 1, index, 0, 0) + digest.to_bytes(16, "little")
    body = b"".join(struct.pack("<BI", t, len(k)) + k + struct.pack("<I", len(v)) + v for t, k, v in records)
    end = struct.pack("<BQQ", backup_file.END, len(records), sum(len(k) + len(v) for _, k, v in records))
    data, crc = b"", 0
    for frame in (head + struct.pack("<H", level) * level, bytes([backup_file.RECORD]) + body, end):
        crc = backup_file.crc32c(crc, frame)
        data += struct.pack("<II", len(frame), crc) + frame
    return data


def test_s7_each_restore_goes_on_above_every_earlier_one(nodes):
    first = nodes.node("n1").start()
    Client(first).ask("PUT", "/v1/kv/k", "v")
    oldest = backup_of(first).content
    given = [take_lock(first)]

    def go_on(node):
        given.append(take_lock(node.start()))
        earlier, token = given[-2][1], given[-1][1]
        assert earlier < token < 2**53, given
        assert Client(node).ask("PUT", "/v1/kv/k", 0, {"Holdfast-Fence": f"l={earlier}"}, ["fence"]).get("code") == "fence"
        return node

    twins = [restored(nodes, oldest), restored(nodes, oldest)]
    go_on(twins[0])
    of_restored = backup_of(go_on(twins[1])).content
    for backup in (of_restored, of_restored, oldest):
        go_on(restored(nodes, backup)).stop()
    survivor, lost = grow(nodes, twins[0], "lost")
    wait_equal([survivor, lost])
    lost.kill_all()
    survivor.kill_all()
    assert offline(survivor, "--recover-alone", "--yes")[0] == 0
    go_on(survivor)
    go_on(restored(nodes, oldest)).stop()
    assert given[-1][1] < 10**14
    # An earlier version may have restored these, so they get 16 digits. So does all that descends from them.
    go_on(restored(nodes, early_backup(0, 9))).stop()
    long = go_on(restored(nodes, early_backup(1, 9)))
    go_on(restored(nodes, backup_of(long).content)).stop()
    long.stop()
    assert "--revision-floor" in long.said
    go_on(restored(nodes, oldest, "--revision-floor", str(given[-1][1])))
    assert len({lease for lease, _ in given}) == len(given)


@pytest.mark.parametrize(
    "faketime, why",
    [("@1999-01-01 00:00:00", "it shows 19"), ("-2d", "but the old cluster reached"), ("@2250-06-01 00:00:00", "it shows 2250")],
)
def test_a_wrong_clock_is_refused_unless_a_floor_is_named(nodes, faketime, why):
    index = time.time_ns() // 1000
    backup, node, floor = early_backup(0, index), nodes.node("r"), index + 10**12
    code, said = offline(node, "--restore", "-", text=backup, **wrong_clock(faketime))
    assert code == 78 and why in said and "--revision-floor" in said, said
    code, said = offline(node, "--restore", "-", "--revision-floor", str(floor), text=backup, **wrong_clock(faketime))
    assert code == 0 and base_in(said) == floor, said


def test_a_recovery_refuses_a_wrong_clock_before_it_changes_anything(nodes):
    survivor, lost = nodes.cluster(2)
    assert requests.put(f"{leader_of([survivor, lost]).url}/v1/kv/k", data="v", timeout=PATIENCE).ok
    survivor.kill_all()
    lost.kill_all()
    clock, floor = wrong_clock("@1999-01-01 00:00:00"), 2**40
    code, said = offline(survivor, "--recover-alone", "--yes", **clock)
    assert code == 78 and "it shows 19" in said and not os.path.exists(os.path.join(survivor.data, "unfinished")), said
    code, said = offline(survivor, "--recover-alone", "--yes", "--revision-floor", str(floor), **clock)
    assert code == 0 and take_lock(survivor.start())[1] == floor + 1, said


def test_an_old_backup_names_the_flag_for_short_revisions(nodes):
    began = short_base_now()
    said = restored(nodes, early_backup(1, 9)).said
    offer = re.search(r"--revision-base (\d+)\. That is safe if no client has seen", said)
    assert base_in(said) > 10**15 and began <= int(offer[1]) <= short_base_now(), said
    node = restored(nodes, early_backup(1, 9), "--revision-base", offer[1])
    assert take_lock(node.start())[1] == int(offer[1]) + 1 and "16 digits" not in node.said


def test_an_exact_base_may_be_the_last_revision_but_no_lower(nodes):
    code, said = offline(nodes.node("r"), "--restore", "-", "--revision-base", "8", text=early_backup(1, 9))
    assert code == 78 and "--revision-base must be at least 9" in said, said
    code, said = offline(nodes.node("s"), "--restore", "-", "--revision-base", "9", "--revision-floor", "9", text=early_backup(1, 9))
    assert code == 64 and "can't be combined" in said, said
    node = restored(nodes, early_backup(1, 9), "--revision-base", "9")
    assert "use that number only once" in node.said
    survivor, lost = grow(nodes, leader_of([node.start()]), "lost")
    assert take_lock(survivor)[1] == 10
    wait_equal([survivor, lost])
    lost.kill_all()
    survivor.kill_all()
    code, said = offline(survivor, "--recover-alone", "--yes", "--revision-base", "10")
    least = re.search(r"must be at least (\d+)", said)
    assert code == 78 and least, said
    code, said = offline(survivor, "--recover-alone", "--yes", "--revision-base", least[1])
    assert code == 0 and take_lock(survivor.start())[1] == int(least[1]) + 1, said


def test_a_backup_from_the_future_gets_a_warning(nodes):
    path = os.path.join(nodes.directory, "backup")
    with open(path, "wb") as f:
        f.write(early_backup(0, 9))
    os.utime(path, (0, time.time() + 3600))
    code, said = offline(nodes.node("r"), "--restore", path)
    assert code == 0 and "is dated later than this machine's clock" in said, said


def test_the_highest_revisions_are_exact_everywhere(nodes):
    base = 2**53 - 2**48
    code, said = offline(nodes.node("r"), "--restore", "-", "--revision-floor", str(base + 1), text=early_backup(0, 9))
    assert code == 78 and "too close to 2^53" in said, said
    node = restored(nodes, early_backup(0, 9), "--revision-floor", str(base))
    assert "every further restore or recovery needs --revision-floor" in node.said
    cluster = grow(nodes, leader_of([node.start()]), "follower")

    def ctl(*words):
        command = [os.path.join(BUILD, "holdfastctl"), "--config", "/dev/null", "-e", node.http, *words]
        return subprocess.run(command, capture_output=True, text=True, check=True, timeout=PATIENCE).stdout

    for n in (1, 2, 3):
        put = requests.put(f"{node.url}/v1/kv/k", data=str(n), timeout=PATIENCE)
        assert (put.json()["revision"], put.headers["ETag"]) == (base + n, f'"{base + n}"')
    wait_equal(cluster)
    node.stop()
    leader_of([node.start(), cluster[1]])
    for n in cluster:
        assert status(n)["revision"] == base + 3
        assert f"\nholdfast_revision {base + 3}\n" in requests.get(f"{n.url}/metrics", timeout=PATIENCE).text
        assert metric_of(n, "window_floor") <= base + 1
        assert requests.get(f"{n.url}/v1/kv/k?revision={base + 1}", timeout=PATIENCE).text == "1"
    with requests.get(f"{node.url}/v1/watch?key=k&since={base + 2}", stream=True, timeout=PATIENCE) as watch:
        assert f'"modify":{base + 3},"version":4,'.encode() in next(line for line in watch.iter_lines(1) if b'"modify"' in line)
    assert f" {status(node)['applied']} " in ctl("status") and str(base + 3) in ctl("get", "k", "-o", "json")
    assert backup_file.read_backup(backup_of(node).content).revision == base + 3
