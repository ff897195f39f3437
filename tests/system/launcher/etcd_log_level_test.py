"""Bitnami's scripts delete a member's data when they read the level `fatal`. So only damage of that data has it."""

import json
import pathlib
import socket

import pytest

from etcd_data import serving, start_etcds
from etcd_users import User, b64
from launched import launch
from small_disks import fill, small_fixture  # noqa: F401


def levels_of_refusal(node, cause):
    assert node.wait_exit() == 1 and cause in node.log(), node.log()
    return {json.loads(line)["level"] for line in node.log().splitlines() if line.startswith("{")} & {"error", "fatal"}


@pytest.mark.parametrize("flags, cause", [
    ("--discovery=a", "is refused"),
    ("--config-file=/nonexistent", "cannot open"),
    ("--holdfast-http-workers=many", "--holdfast-http-workers"),
    ("--listen-client-urls=https://127.0.0.1:1 --cert-file=/nonexistent --key-file=/nonexistent", "/nonexistent"),
    ("--data-dir=/dev/null/data", "cannot create"),
    ("--initial-cluster=other=http://127.0.0.1:1", "couldn't find local name"),
])
def test_a_refused_flag_is_an_error(nodes, flags, cause):
    assert levels_of_refusal(launch(nodes.node(), *flags.split()), cause) == {"error"}


@pytest.mark.parametrize("port", ["http", "peer"])
def test_a_port_in_use_is_an_error(nodes, port):
    node = nodes.node()
    with socket.create_server(("127.0.0.1", int(getattr(node, port).split(":")[1]))):
        assert levels_of_refusal(launch(node), "cannot listen") == {"error"}


def test_a_full_disk_is_an_error(nodes, small):
    fill(node := small(nodes.node()))
    assert levels_of_refusal(launch(node), "cannot") == {"error"}


def test_a_refused_takeover_is_an_error(nodes):
    (node,) = start_etcds([nodes.node()])
    User(node).must("kv/put", key=b64("k" * 5000))
    node.stop()
    assert levels_of_refusal(launch(node), "nothing of etcd's was changed") == {"error"}


def test_damage_of_the_nodes_own_data_is_fatal(nodes):
    node = serving(launch(nodes.node()))
    node.stop()
    identity = pathlib.Path(node.data, "member/holdfast/identity")
    identity.write_bytes(identity.read_bytes()[:-2])
    assert "fatal" in levels_of_refusal(launch(node), "is damaged")
