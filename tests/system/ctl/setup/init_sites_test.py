"""init, cert node and etcd mode give nodes their zones and priorities."""

# tier: full

import os

import pytest

from ctl import Ctl
from etcd_data import serving
from kits import Kit
from launched import launch
from nodes import wait_until
from under_load import status


def test_the_nodes_get_their_values_in_the_order_of_the_hosts(nodes):
    kit = Kit(nodes, flags="--zone 'east, west #2,Zürich' --priority 1,7,0").up()
    kit("cert node prod 127.0.0.4 --zone north --priority 3")
    kit("init prod")
    kit.node("127.0.0.4").start()
    expected = [("127.0.0.1", "east", 1), ("127.0.0.2", "west #2", 7), ("127.0.0.3", "Zürich", 0), ("127.0.0.4", "north", 3)]
    wait_until(lambda: sorted((m["id"], m["zone"], m["priority"]) for m in kit.json("members")["members"]) == expected, "all values")
    assert "edit DIR/HOST/holdfast.conf" in kit("init prod --priority 1,1,1", 2).err


@pytest.mark.parametrize("flag, cause", [
    ("--zone a,b", "one value for each host, separated by commas: 3, not 2"), ("--priority 1,1,0,", "3, not 4"),
    ("--zone a,,c", "empty value"),
    ("--priority 1,101,0", "100"), ("--priority 1,high,0", "high"), ("--zone 'a,b\nid = x,c'", "zone"), (f"--zone a,b,{'c' * 129}", "128")])
def test_a_mistake_is_named_and_nothing_is_written(nodes, flag, cause):
    ctl = Ctl(nodes)
    assert cause in ctl(f"init prod a.example b.example c.example {flag}", 2).err
    assert "prod" not in str(os.listdir(nodes.directory))


def test_etcd_mode_takes_both_as_flags(nodes):
    node = serving(launch(nodes.node(), "--holdfast-priority=0", "--holdfast-zone=east"))
    assert (status(node)["priority"], status(node)["zone"]) == (0, "east")
