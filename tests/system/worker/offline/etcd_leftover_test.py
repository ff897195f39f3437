"""etcd's database stays in the directory after a takeover, and a backup job may still copy it."""

import pathlib
import shutil

from ctl import Ctl
from etcd_data import serving, start_etcds
from etcd_members import call
from launched import launch
from nodes import wait_until
from under_load import metric_of

WARNING = r"member/snap/db is etcd's old database.*remove member/snap and member/wal/0\*"


def findings(nodes, node):
    return [f for f in Ctl(nodes, node).json("doctor --read-only")["findings"] if f["code"] == "etcd_leftover"]


def test_the_old_database_is_a_warning_at_each_start_and_a_finding_until_it_is_removed(nodes):
    (node,) = start_etcds([nodes.node()])
    assert "header" in call(node, "kv/put", key="YQ==", value="Yg==")
    for _ in range(2):
        node.stop()
        serving(launch(node)).wait_log(WARNING)
        (found,) = wait_until(lambda: findings(nodes, node), "the finding")
        assert found["severity"] == "warning" and "member/wal/0*" in found["remedy"]
    assert metric_of(node, "etcd_leftover_bytes") == pathlib.Path(node.data, "member/snap/db").stat().st_size
    shutil.rmtree(f"{node.data}/member/snap")
    wait_until(lambda: not findings(nodes, node), "the finding to go")
    assert node.log().count("old database") == 1


def test_a_database_without_data_is_no_finding(nodes):
    """Each is put in the place of one with data, so the node has surely looked at it when the finding goes."""
    node, empty = start_etcds([nodes.node()])[0], start_etcds([nodes.node("empty")])[0]
    empty.stop()
    call(node, "kv/put", key="Yg==", value="Yg==")
    node.stop()
    database = pathlib.Path(node.data, "member/snap/db")
    old = database.read_bytes()
    for content in b"", pathlib.Path(empty.data, "member/snap/db").read_bytes():
        database.write_bytes(old)
        serving(launch(node)).wait_log(WARNING)
        database.with_name("next").write_bytes(content)
        database.with_name("next").rename(database)
        wait_until(lambda: not findings(nodes, node), "the finding to go")
        node.stop()
        assert not findings(nodes, serving(launch(node))) and "old database" not in node.log()
        node.stop()
