"""holdfastd --restore TARGET, and holdfastctl backup --verify and revert --from."""
# sanitized: ci

import datetime
import json
import os
import subprocess
import time

import pytest

from api_client import Api
from ctl import Ctl, ready
from offline import offline
from shipping import Target, indexed_point_of, make_identity, point_of, put, ship, wait_shipped


def now():
    time.sleep(0.01)
    moment = datetime.datetime.now(datetime.timezone.utc).isoformat()
    time.sleep(0.01)
    return moment


def shipped(nodes, name="n1", **how):
    """A target with a base at revision 1. Its last deltas have one of the revisions 2 to 5 each."""
    target = Target(nodes, **how)
    node = nodes.node(name, **target.options).start()
    points = [ship(node, n, os.urandom(100_000)) for n in range(4)]
    node.stop()
    return target, node, points


def test_each_revision_and_each_moment_can_be_restored_also_within_a_file(nodes):
    target = Target(nodes)
    _, node = ready(nodes, **target.options | {"backup_interval": "1m"})
    # The base is at revision 1 too, but before the entry that records it.
    api, history, recorded = Api(node), [], (wait_shipped(node), now())
    lease = api.grant("1h")
    for key in f"leased?lease={lease}", "a", "a", "b":
        put(node, key, os.urandom(300))
        history.append((point_of(node), now()))
    api.principal("reader", "read keys a")
    last = point_of(node)
    node.stop()
    assert len(target.files("delta")) <= 2 and target.point() == last
    assert target.point("--until", 1)[0] == 1 and target.point("--until", recorded[1]) == recorded[0]
    for point, moment in history:
        assert target.point("--until", point[0]) == target.point("--until", moment) == point
    for beyond in last[0] + 1, now():
        copy, said = target.restore("--until", beyond, status=65)
        assert f"its newest point is revision {last[0]} of" in said and os.listdir(copy.data) == ["lock"]
    assert "its oldest point is revision 1 of" in target.restore("--until", "1h", status=65)[1]
    assert "neither a revision nor a time" in target.restore("--until", "teatime", status=64)[1]
    copy = Api(target.restore("--until", 3)[0].start())
    assert list(copy.keys()) == ["a", "leased"] and copy(f"GET /v1/leases/{lease}") and put(copy.node, "new") > last[0]


def test_a_restore_to_a_moment_says_so_if_no_later_write_follows(nodes):
    """Without a lease, for whose sake the leader would write down the time now and then."""
    target = Target(nodes)
    _, node = ready(nodes, **target.options | {"backup_interval": "1m"})
    wait_shipped(node)
    put(node, "a")
    in_between = now()
    Api(node).principal("reader", "read keys a")
    at_the_end = now()
    node.stop()
    assert ["no later write" in target.restore("--until", moment)[1] for moment in (in_between, at_the_end)] == [False, True]


def test_a_revision_ends_with_its_write_although_later_entries_change_the_hash(nodes):
    target = Target(nodes)
    _, node = ready(nodes, **target.options)
    wait_shipped(node)
    revision, written = put(node, "a"), indexed_point_of(node)
    Api(node)("DELETE /v1/kv/absent", Idempotency_Key="once")
    later = indexed_point_of(node)
    node.stop()
    assert later[1][0] == revision and later[1] != written[1]
    assert target.indexed_point("--until", revision) == written and target.indexed_point() == later


def flip(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


@pytest.mark.parametrize("encrypted", [False, True])
def test_a_missing_cut_changed_or_foreign_file_is_named_with_the_last_good_point(nodes, encrypted):
    target, _, points = shipped(nodes, encrypted=encrypted)
    ctl, (earlier, victim, _) = Ctl(nodes), target.files("delta")[-3:]
    whole, foreign = victim.read_bytes(), shipped(nodes, "other")[0].files("delta")[-2].read_bytes()
    for content in None, b"", whole[:-1], whole[:70_000], flip(whole, 80_000), flip(whole, -2), whole + b"x", earlier.read_bytes(), foreign:
        victim.unlink() if content is None else victim.write_bytes(content)
        verified = ctl(f"backup --verify {target.url} {target.flags}", status=10)
        for said in target.restore(status=65)[1], target.restore("--until", 4, status=65)[1], verified.err:
            assert victim.name[:17] in said and "the last good point is revision 3 of" in said
        assert " 1-3 " in verified.out
    assert target.point("--until", 3) == points[1]
    victim.write_bytes(whole), victim.with_name("notes \x1b.txt").touch()
    verified = ctl(f"backup --verify {target.url} {target.flags}", status=10)
    assert "notes ?.txt: ignored, because it does not belong to this backup" in verified.err
    assert target.point() == points[-1]


def test_an_earlier_base_stands_in_for_a_bad_one(nodes):
    target, node, _ = shipped(nodes)
    target.keys["identity"], node.options["backup-recipients"] = make_identity(target.path.with_suffix(".key"))
    node.start().wait_log("shipped a new full backup")
    last = ship(node, "last")
    first, second = target.files("base")
    second.write_bytes(second.read_bytes()[:300_000])
    assert second.name in target.restore()[1] and target.point() == last
    assert second.name in Ctl(nodes)(f"backup --verify {target.url} {target.flags}", status=10).err
    first.write_bytes(shipped(nodes, "other")[0].files("base")[0].read_bytes())
    assert f"{first.name}: it belongs to another backup" in target.restore(status=65)[1]


def test_age_reads_our_files_and_we_read_its(nodes):
    target, _, points = shipped(nodes, encrypted=True)
    old, (new, recipient) = target.keys.pop("identity"), make_identity(target.path.with_suffix(".new"))
    backup = subprocess.check_output(f"age -d -i {old} {target.files('base')[0]} | zstd -d", shell=True)
    assert "as of revision=1 " in offline(nodes.node("piped"), "--restore", "-", text=backup)[1]
    others = [f"--recipient={make_identity(target.path.with_suffix(f'.{n}'))[1]}" for n in range(2)]
    for path in target.files("*"):
        plain = subprocess.check_output(["age", "-d", "-i", old, path])
        path.write_bytes(subprocess.check_output(["age", others[0], "-r", recipient, others[1]], input=plain))
    assert "give the secret key with --identity" in target.restore(status=77)[1]
    assert "encrypted to another key" in target.restore("--identity", old, status=77)[1]
    Ctl(nodes)(f"backup --verify {target.url} --identity {old}", status=7)
    new.write_bytes((old.read_text() + new.read_text()).replace("\n", "\r\n").encode("utf-8-sig"))
    assert target.point("--identity", new) == points[-1]


def test_revert_brings_a_pattern_back_behind_a_compaction(nodes):
    target = Target(nodes, encrypted=True)
    ctl, node = ready(nodes, **target.options)
    wait_shipped(node)
    api, revert = Api(node), f"revert --from {target.url} {target.flags}"
    kept, ended = api.grant("1h"), api.grant("1h")
    for key in "r/ns/shop", "r/ns/shopping", "r/pods/blog/a", "r/pods/shop/same?ttl=1h", f"r/svc/specs/shop/b?lease={kept}&flags=7", "r/*":
        put(node, key)
    put(node, f"r/events/shop/c?lease={ended}")
    ctl("put --type image/png r/pods/shop/a", stdin=bytes(range(256)))
    moment, before = now(), ctl.json("get r/pods/shop/a")
    api(f"DELETE /v1/leases/{ended}")
    for prefix in "r/ns/", "r/svc/", "r/*":
        ctl(f"del --prefix --yes {prefix}")
    for key in "r/pods/shop/a", "r/pods/shop/new", "r/pods/blog/a":
        revision = put(node, key, "later")
    ctl(f"compact {revision}"), wait_shipped(node)

    def planned(arguments):
        lines = map(json.loads, ctl(f"{revert} --to {moment} --json --dry-run {arguments}").out.splitlines())
        return [f"{line['action']} {line['key']}" for line in lines]

    assert planned("'r/*/shop/*' r/ns/shop") == [
        "skip r/events/shop/c", "restore r/ns/shop", "change r/pods/shop/a", "delete r/pods/shop/new", "restore r/svc/specs/shop/b"]
    assert planned("--prefix r/pods/b r/ns/shop r/ns/") == ["restore r/ns/shop", "restore r/ns/shopping", "change r/pods/blog/a"]
    assert planned(r"'r/\*'") == ["restore r/*"] and planned("'r/ns/shop*shop'") == []
    ctl(f"{revert} --to {moment} --yes 'r/*/shop/*' r/ns/shop")
    assert planned("'r/*/shop/*' r/ns/shop") == ["skip r/events/shop/c"] and ctl("get r/pods/blog/a").out == "later"
    assert [ctl.json("get r/pods/shop/a")[name] for name in ("value64", "content_type")] == [before["value64"], "image/png"]
    assert "--all" in ctl(f"{revert} --to 2 '*'", status=2).err and "newest point" in ctl(f"{revert} --to 999 a", status=8).err
    assert "no key matches" in ctl(f"{revert} --to 2 r/").err and "only --from" in ctl("revert --to 2 a b", status=2).err


def test_revert_takes_no_key_for_absent_that_the_grants_hide(nodes):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options)
    put(node, "app/own/k")
    revision, _ = ship(node, "app/hidden")
    ctl("del app/own/k")
    token = Api(node).protect().principal("user", "read,write keys app/own/")
    revert = f"revert --from {target.url} --to {revision} --dry-run --prefix"
    assert "hidden" not in ctl(f"{revert} app/", status=7, HOLDFAST_TOKEN=token).out
    assert "app/own/k" in ctl(f"{revert} app/own/", HOLDFAST_TOKEN=token).out


def test_a_restore_says_if_it_opens_the_cluster(nodes):
    ctl, node = ready(nodes)
    ctl("backup open")
    ctl("backup closed", HOLDFAST_TOKEN=Api(node).protect().headers["Authorization"].split()[1])
    said = [offline(nodes.node(f"r{n}", **options), "--restore", f"{nodes.directory}/{file}")
            for n, (file, options) in enumerate([("open", {}), ("closed", {}), ("open", {"access_first_admin": "a"})])]
    assert [(status, "access control is off" in text) for status, text in said] == [(0, True), (0, False), (0, False)]
