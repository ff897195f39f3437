"""What a restore and backup --verify make of files that are missing, cut, denied or pruned.

tests/unit/worker/backup/chain/chain_reading_test.c has more.
"""

import shutil

import pytest

from ctl import Ctl
from nodes import wait_until
from s3_mock import BUCKET, S3, error
from shipping import Target, make_identity, ship


@pytest.fixture
def s3():
    with S3() as server:
        server.page = 1000
        yield server


def shipped(nodes, s3, writes, **options):
    """A bucket with a delta for each of the revisions from 3 on, and their names."""
    target = Target(nodes, f"s3://{BUCKET}/a", s3.credentials(), encrypted=True)
    node = nodes.node(**target.options, **options).start()
    for n in range(writes + 1):
        ship(node, n)
    return target, node, names(s3, "delta")[-writes:]


def names(s3, kind):
    return sorted(name for name in list(s3.objects) if f"/{kind}/" in name)


def test_the_heartbeat_shows_that_the_newest_files_are_missing(nodes, s3):
    target, node, deltas = shipped(nodes, s3, 3, backup_heartbeat="300ms")
    beats = s3.requests.count
    request = "put", deltas[0].split("delta/")[0] + "heartbeat"
    before = beats(request)
    wait_until(lambda: beats(request) > before + 2)
    node.stop()
    s3.store(deltas[-1], None)
    assert "--until 4" in target.restore(status=65)[1] and target.point("--until", 4)[0] == 4
    assert "--until 4" in Ctl(nodes)(f"backup --verify {target.url} {target.flags}", status=10).err


def test_delete_markers_behind_the_end_are_named(nodes, s3):
    s3.is_versioned = True
    target, node, deltas = shipped(nodes, s3, 3)
    node.stop()
    for name in deltas[-1], deltas[0].split("delta/")[0] + "heartbeat":
        s3.store(name, None)
    assert "delete markers" in target.restore()[1]
    assert deltas[-1][2:] in Ctl(nodes)(f"backup --verify {target.url} {target.flags}", status=10).err
    s3.remove_markers()
    assert target.point()[0] == 5


def test_a_denial_is_no_bad_file(nodes, s3):
    target, node, _ = shipped(nodes, s3, 2)
    node.stop()
    s3.refuse("get", "/delta/", error(403, "RequestTimeTooSkewed"))
    assert "RequestTimeTooSkewed" in Ctl(nodes)(f"backup --verify {target.url} {target.flags}", status=7).err


def test_the_pruning_overtakes_a_verification_and_a_span_limits_one(nodes, s3):
    target, node, old = shipped(nodes, s3, 2)
    node.stop()
    other, recipient = make_identity(target.path.with_suffix(".new"))
    target.keys["identity"].write_text(target.keys["identity"].read_text() + other.read_text())
    node.options["backup-recipients"] = recipient
    node.start().wait_log("shipped a new full backup")
    ship(node, "a"), ship(node, "b")
    node.stop()
    ctl, verify, first = Ctl(nodes), f"backup --verify {target.url} {target.flags}", names(s3, "base")[0]
    rule = s3.hold("get", first)
    process = ctl.start(verify)
    wait_until(lambda: rule.keys)
    for name in first, *old:
        s3.store(name, None)
    rule.end()
    assert " 4-6 " in ctl.finish(process).out
    assert " 4-5 " in ctl(f"{verify} --since 4 --until 5").out
    assert "is later than --until" in ctl(f"{verify} --since 5 --until 4", status=2).err
    assert "need --list or --verify" in ctl("backup --since 1h file", status=2).err


def test_deltas_are_fetched_ahead(nodes, s3):
    target, node, deltas = shipped(nodes, s3, 12)
    node.stop()
    rule = s3.hold("get", "/delta/")
    process = Ctl(nodes).start(f"backup --verify {target.url} {target.flags}")
    wait_until(lambda: len(rule.keys) >= 4, "four requests at once")
    rule.end()
    Ctl.finish(process)
    assert [s3.requests.count(("get", name)) for name in deltas] == [1] * len(deltas)


def test_gaps_cost_no_further_list(nodes, s3):
    target, node, deltas = shipped(nodes, s3, 8)
    node.stop()
    base = names(s3, "base")[0]
    for name in deltas[1::2]:
        index, _, rest = name.rsplit("/", 1)[1].split("-", 2)
        s3.store(f"{base.rsplit('/', 1)[0]}/{index}-{rest}", s3.objects[base]), s3.store(name, None)
    s3.counts.clear()
    assert len(Ctl(nodes).json(f"backup --list {target.url} {target.flags}")["spans"]) == 5
    assert s3.counts["list"] == 5, "the histories, those within them, the bases, the deltas, and the bases again"


def test_an_empty_delta_is_a_hole_and_an_overlapping_one_stands_in_for_a_damaged_one(nodes):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    point = [ship(node, n) for n in range(4)][-1]
    node.stop()
    kept = shutil.copytree(target.path, target.path.with_name("kept"))
    victim, last = target.files("delta")[-2:]
    victim.write_bytes(b""), last.write_bytes(b"")
    listed = Ctl(nodes)(f"backup --list {target.url}")
    assert "-3 " in listed.out and victim.name in listed.err
    node.start()
    wait_until(lambda: target.files("delta")[-1] != last)
    node.stop()
    victim.write_bytes((kept / victim.relative_to(target.path)).read_bytes()[:-9])
    assert "using an overlapping incremental backup instead" in target.restore()[1] and target.point()[0] == point[0]
