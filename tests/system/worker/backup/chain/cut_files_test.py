"""A file on the target that is shorter than it was written."""

import os

from ctl import ready
from nodes import wait_until
from shipping import Target, findings, ship, shipper_of, wait_shipped
from under_load import metric_of


def wait_heartbeats(target):
    """The first one may have been under way."""
    for _ in range(2):
        (path,) = wait_until(lambda: list(target.path.glob("*/heartbeat")), "a heartbeat")
        last = path.read_bytes()
        wait_until(lambda: path.read_bytes() != last, "another heartbeat")


def test_the_check_finds_a_cut_base_without_the_key_and_the_nodes_replace_it(nodes):
    target = Target(nodes, encrypted=True)
    ctl, node = ready(nodes, 1, **target.options, backup_heartbeat="200ms")
    ship(node, "a")
    wait_heartbeats(target)
    ctl("backup --check")
    (base,) = target.files("base")
    size = base.stat().st_size
    os.truncate(base, size // 2)
    assert f"{base.name} was truncated to {size // 2} of its {size} bytes" in ctl("backup --check", 10).err
    wait_until(lambda: len(target.files("base")) == 2, "a new base")
    wait_until(lambda: "continuous_backup_gap" in findings(ctl))
    assert target.point() == wait_shipped(node) and metric_of(node, "backup_gaps_total") == 1


def test_the_check_finds_a_cut_delta_of_an_earlier_shipper(nodes):
    target = Target(nodes)
    ctl, *cluster = ready(nodes, 3, **target.options, backup_heartbeat="200ms")
    wait_shipped(*cluster)
    first = shipper_of(cluster)
    for key in "abc":
        ctl(f"put {key} 1")
        wait_shipped(*cluster)
    delta = target.files("delta")[-2]
    wait_heartbeats(target)
    first.stop()
    cluster.remove(first)
    shipper_of(cluster)
    ctl("put d 1")
    wait_shipped(*cluster)
    wait_heartbeats(target)
    ctl("backup --check")
    os.truncate(delta, delta.stat().st_size - 1)
    assert "was truncated" in ctl("backup --check", 10).err
    assert delta.name in ctl(f"backup --verify {target.url}", 10).err
