"""A member of the program etcd may have any name, and its data directory any path."""

import json
import pathlib
import re
import subprocess

import pytest
import requests

from etcd_data import serving, start_etcds
from etcd_users import User, b64
from launched import LAUNCHER, initial_cluster, launch
from nodes import PATIENCE, wait_until

READY = "ready to serve client requests"
METRIC_LINE = r'#.*|\w+(\{(\w+="([^"\\]|\\[n"\\])*",?)*\})? \S+'
NAMES = ["TestLong/with a blank;and-" + "x" * 486, "Zürich 東京 👩\u200d💻", "<b>\"q\\ %s{}'"]


def named(nodes, names):
    members = [nodes.node(f"n{i}") for i in range(len(names))]
    for node, name in zip(members, names):
        node.id = name
    return members


def names_at(node):
    return sorted(member.get("name", "") for member in User(node).must("cluster/member/list")["members"])


def test_members_found_a_cluster_under_any_names(nodes):
    members = named(nodes, NAMES)
    for node in members:
        launch(node, initial_cluster(members), "--holdfast-http-dialects=all")
    for node in members:
        node.wait_log(READY)
    for node in members:
        wait_until(lambda node=node: names_at(node) == sorted(NAMES), "all names")
        assert all(json.loads(line)["caller"] for line in node.log().split("\n")[:-1])
        assert json.dumps(node.id) in json.dumps(requests.get(f"{node.url}/v1/status", timeout=PATIENCE).json())
        metrics = requests.get(f"{node.url}/metrics", timeout=PATIENCE).content.decode()
        assert all(re.fullmatch(METRIC_LINE, line) for line in metrics.split("\n")[:-1])


def test_a_member_with_data_may_change_its_name(nodes):
    (node,) = named(nodes, ["before"])
    serving(launch(node)).stop()
    node.id = "a=b, c"
    launch(node).wait_log(READY)
    wait_until(lambda: names_at(node) == [node.id], "the new name")


def test_any_names_pass_the_check_and_the_takeover(nodes):
    members = start_etcds(named(nodes, NAMES))
    User(members[0]).set_up("kv/put", key=b64("k"))
    check = subprocess.run([LAUNCHER, f"--holdfast-check={members[0].process.pid}"], capture_output=True, text=True, check=False,
                           timeout=2 * PATIENCE)
    assert check.returncode == 0, check.stdout
    for node in members:
        node.stop()
    for node in members:
        launch(node)
    for node in members:
        node.wait_log(READY)
    assert names_at(members[0]) == sorted(NAMES) and User(members[1]).must("kv/range", key=b64("k"), serializable=True)["count"] == "1"


def test_a_name_that_other_members_would_not_take_is_refused(nodes):
    (node,) = named(nodes, ["x" * 513])
    assert launch(node).wait_exit() == 1 and "512" in node.log()


def test_a_new_data_directory_may_end_with_a_dot(nodes):
    node = nodes.node()
    node.data += "/new/."
    launch(node).wait_log(READY)


@pytest.mark.parametrize("depth", [1, 9])
def test_the_data_directory_may_have_a_long_path(nodes, depth):
    node = nodes.node()
    node.data += ("/" + "d" * 200) * depth
    launch(node).wait_log(READY)
    User(node).must("kv/put", key=b64("k"))
    node.kill("consensus")
    assert User(serving(node)).must("kv/range", key=b64("k"))["count"] == "1"
    assert "cannot use the fast path" not in node.log().partition(READY)[0]
    node.stop()
    assert not list(pathlib.Path(node.data).rglob("*.sock"))
