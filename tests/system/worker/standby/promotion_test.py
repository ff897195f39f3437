"""What keeps a standby from becoming a second primary, and what it says of its lag.

tests/unit/worker/standby/standby_test.c has the many variants.
"""

import os
import re
import shutil
import signal
import socket
import time

import pytest

from api_client import Api
from credentials import Protection
from ctl import Ctl
from nodes import free_port, wait_until
from offline import wrong_clock
from principals import Access
from s3_mock import BUCKET, S3
from shipping import Target, make_identity, promote, put, ship, shipper_of, wait_followed, wait_shipped
from under_load import Load, metric_of, status


@pytest.mark.parametrize("successor", ["restored", "set back"])
def test_a_named_history_that_another_has_followed_is_not_promoted(nodes, successor):
    """The dates say the opposite, because the first primary's clock is fast."""
    target = Target(nodes)
    primary = nodes.node(**target.options).start()
    ship(primary, "a")
    history = status(primary)["cluster"] + "-1"
    primary.stop()
    shutil.copytree(primary.data, primary.data + ".copy", symlinks=True)
    point = ship(primary.start(**wrong_clock("+1h")), "b")
    standby = wait_followed(target.standby(backup_follow=f"{target.url}/{history}").start(), point)
    primary.stop()
    if successor == "restored":
        options, primary = primary.options, target.restore()[0]
        primary.options |= options
    else:
        shutil.rmtree(primary.data)
        os.rename(primary.data + ".copy", primary.data)
    put(primary.start(), "c")
    wait_until(lambda: len(target.files("base")) > 1, "a base of the new history")
    primary.stop()
    assert f"is newer than {history}" in promote(standby, status=75)
    assert "has taken over" in Api(standby)("GET /v1/kv/a", None, 503)["error"]
    assert [finding["code"] for finding in Ctl(nodes, standby).json("doctor", status=9)["findings"]] == ["standby_stuck"]
    standby.kill_all()
    assert "is newer than" in promote(standby.start(), status=75)
    assert "later writes may be lost: generation" in promote(standby, "--force")


@pytest.mark.parametrize("guard", ["none", "access control", "TLS", "certificates of clients"])
def test_a_primary_that_cannot_ship_is_asked(nodes, guard):
    with S3() as s3:
        target, protect = Target(nodes, f"s3://{BUCKET}", s3.credentials()), Protection(nodes, "secret")
        options = {"http_tls_clients": "require", "http_tls_client_ca": protect.https.path} if "clients" in guard else {}
        primary = nodes.node(**target.options, **options)
        point = ship((protect(primary) if guard == "TLS" or options else primary).start(), "a")
        standby = wait_followed(target.standby().start(), point)
        s3.refuse("put")
        if guard == "access control":
            Access(primary).switch(True)
        put(primary, "b")
        assert re.search(r"its member n1 at https?://127.0.0.1:\d+ answers", promote(standby, status=75))


def test_the_heartbeat_tells_an_idle_primary_from_a_dead_one(nodes):
    """The standby cannot reach the primary. At its addresses something accepts connections, and stays silent."""
    target = Target(nodes)
    with socket.create_server(("127.0.0.1", free_port())) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        primary = nodes.node(**target.options, backup_heartbeat="2s", http_advertise=address, peer_advertise=address).start()
        standby = wait_followed(target.standby().start(), ship(primary, "a"))
        wait_until(lambda: list(target.path.glob("*/heartbeat")))
        assert "the primary is still shipping, most recently revision 2" in promote(standby, status=75)
        primary.kill_all()
        said = promote(standby)
    assert "the standby will wait another" in said and "promoted at revision 2 " in said and "make sure that the member is stopped" in said


def test_a_promotion_tells_of_files_behind_delete_markers(nodes):
    with S3() as s3:
        s3.is_versioned = True
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
        primary = nodes.node(**target.options).start()
        point = [ship(primary, key) for key in "abc"][1]
        primary.stop()
        for key in [key for key in s3.objects if "/delta/" in key and "-r4-" in key or key.endswith("heartbeat")]:
            s3.store(key, None)
        assert re.search("later writes may be lost: .*delete marker", promote(wait_followed(target.standby().start(), point), "--force"))


def test_it_applies_the_first_deltas_before_it_has_listed_all(nodes):
    with S3() as s3:
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials())
        primary = nodes.node(**target.options).start()
        standby = wait_followed(target.standby().start(), ship(primary, "a"))
        standby.stop()
        Load(nodes, [primary], "--count", "1200", "--keys", "20", "--reads", "0", history=False).finish()
        wait_shipped(primary)
        revision = ship(primary, "b")[0]
        primary.stop()
        s3.requests.clear()
        assert f"promoted at revision {revision} " in promote(standby.start(), "--force")
        reads = [(action, key) for action, key in s3.requests if action == "list" or "/delta/" in key]
        first, last = (next(i for i, (_, key) in enumerate(reads) if part in key) for part in ("/delta/", f"-r{revision}-"))
        assert any(action == "list" for action, _ in reads[first:last])


def test_after_an_absence_it_knows_its_lag_and_takes_the_newer_base(nodes):
    with S3() as s3:
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials(), encrypted=True)
        primary = nodes.node(**target.options).start()
        standby = wait_followed(target.standby().start(), point := ship(primary, "a"))
        standby.stop()
        left = time.monotonic()
        wait_until(lambda: put(primary, "b") and s3.counts["put"] > 10, "some deltas")
        for _ in range(5):
            ship(primary, "large", os.urandom(1 << 20))
        Api(primary)("DELETE /v1/kv/large")
        wait_shipped(primary)
        primary.stop()
        # New recipients bring a new base.
        primary.options["backup-recipients"] += "," + make_identity(target.path / "second.key")[1]
        primary.start().wait_log("shipped a new full backup")
        revision = ship(primary, "c")[0]
        primary.stop()
        rule = s3.refuse("list")
        away = time.monotonic() - left
        lag = metric_of(wait_followed(standby.start(), point), "standby_lag_seconds")
        s3.requests.clear()
        rule.end()
        assert f"promoted at revision {revision} " in promote(standby, "--force")
        ends = [int(re.search(r"-r(\d+)-", key)[1]) for action, key in s3.requests if action == "get" and "/delta/" in key]
        assert (lag >= away, [end for end in ends if end < revision - 1]) == (True, []), (lag, away)


def test_a_planned_move_under_load_loses_no_acknowledged_write(nodes):
    """The shipper stops first, and the others before one of them has stepped in."""
    target = Target(nodes)
    cluster = nodes.cluster(3, **target.options | {"backup_interval": None, "backup_heartbeat": "1s"})
    standby = wait_followed(target.standby(backup_interval=None).start(), wait_shipped(*cluster))
    first = shipper_of(cluster)
    load = Load(nodes, cluster, "--rate", "2000", "--keys", "1000", "--drain", "100")
    load.wait_writes(2000)
    assert first.stop() == 0
    load.wait_writes(500)
    others = [node for node in cluster if node is not first]
    others[0].signal(signal.SIGTERM)
    assert [others[1].stop(), others[0].wait_exit()] == [0, 0]
    load.process.terminate()
    load.process.communicate()
    with open(load.history, encoding="ascii") as history:
        acknowledged = max(map(int, re.findall(r"(?m)^\d+ \d+ ok put \S+ \S+ (\d+)", history.read())))
    said = promote(standby)
    assert int(re.search(r"promoted at revision (\d+)", said)[1]) >= acknowledged and "may be lost" not in said
