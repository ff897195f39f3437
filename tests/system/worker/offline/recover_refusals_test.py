"""Directories from which --recover-alone must not make a cluster."""

import pathlib
import shutil

import pytest

from ctl import Ctl, ready
from offline import offline
from recover_test import identity_of, is_untouched, recover
from shipping import put


@pytest.fixture
def pair(nodes):
    _, *cluster = ready(nodes, 2, log_segment="64KiB")
    put(cluster[0], "k")
    return cluster


def check_refused(node, status, cause):
    identity = identity_of(node)
    code, said = recover(node, "--yes")
    assert code == status and cause in said and is_untouched(node, identity), said


def test_a_removed_node(nodes, pair):
    Ctl(nodes, pair[0])("remove n2")
    pair[1].wait_log("removed")
    for node in pair:
        node.stop()
    check_refused(pair[1], 78, "was removed from its cluster earlier")


def test_a_log_that_is_older_than_the_state_or_missing(pair):
    node, other = pair
    log, old = pathlib.Path(node.data, "log"), node.data + ".old"
    node.stop()
    shutil.copytree(log, old)
    put(node.start(), "later")
    node.stop(), other.stop()
    shutil.rmtree(log)
    check_refused(node, 74, "the log is missing")
    shutil.copytree(old, log)
    check_refused(node, 74, "the log does not contain the last applied entry")


def test_a_backup_that_ends_anywhere_is_not_restored(nodes, pair):
    Ctl(nodes, *pair)("backup file")
    whole, node = pathlib.Path(nodes.directory, "file").read_bytes(), nodes.node("restored", log_segment="64KiB")
    for size in range(0, len(whole), 23):
        status, said = offline(node, "--restore", "-", text=whole[:size])
        assert status == 65 and "nothing was restored" in said, size
    assert recover(node, "--yes")[0] == 66
