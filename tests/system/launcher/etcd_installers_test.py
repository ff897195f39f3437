"""What installers need of the program etcd: lines of its log, a process by its name, and directories of any owner."""

import datetime
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from etcd_data import serving, start_etcds
from etcd_members import call, peer_url
from etcd_users import User, b64
from launched import LAUNCHER, initial_cluster, launch, launch_cluster
from nodes import BUILD, PATIENCE, read_text, wait_until

READY = "ready to serve client requests"
# Bitnami's trial start waits for one of these, and deletes the member's data after any but the first.
ESTABLISHED = "established TCP streaming connection with remote peer"
REMOVED = "the member has been permanently removed from the cluster"
MISMATCH = '"error":"cluster ID mismatch"'
PHRASES = "|".join([ESTABLISHED, REMOVED, MISMATCH, "ignored streaming request; ID mismatch", '"level":"fatal"'])
OWNER, OTHER = 61001, 61002

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="it changes owners")


def verdict_of_trial(node):
    node.wait_log(PHRASES)
    node.stop()
    return set(re.findall(PHRASES, node.log()))


def wipe(node):
    shutil.rmtree(node.data)
    return node


# --- the log ---

@pytest.mark.parametrize("zone, end", [("UTC", "Z"), ("XXX-5:30", "+0530")])
def test_the_log_has_etcds_layout_and_ready_means_ready(nodes, zone, end):
    node = launch(nodes.node(), TZ=zone)
    node.wait_log(READY)
    header = User(node).must("kv/put", key=b64("k"))["header"]
    node.stop()
    for line in map(json.loads, node.log().splitlines()):
        assert line["caller"] and line["ts"].endswith(end) and datetime.datetime.strptime(line["ts"], "%Y-%m-%dT%H:%M:%S.%f%z")
    assert f"{int(header['member_id']):x} became leader" in node.log() and node.log().count(READY) == 1


def test_a_trial_ends_while_the_member_waits_in_a_takeover(nodes):
    first, second, _ = start_etcds([nodes.node(name) for name in "abc"])
    first.stop()
    launch(first).wait_log("all workers have started")
    assert verdict_of_trial(first) == {ESTABLISHED} and READY not in first.log()
    launch(first)
    second.stop()
    launch(second)
    first.wait_log(READY)


@pytest.mark.parametrize("token, verdict", [("other", MISMATCH), ("etcd-cluster", ESTABLISHED)])
def test_a_trial_ends_on_a_volume_of_another_cluster(nodes, token, verdict):
    *others, old = members = launch_cluster(nodes, 3)
    for node in members:
        node.stop()
    for node in others:
        launch(wipe(node), initial_cluster(members), f"--initial-cluster-token={token}")
    for node in others:
        node.wait_log(READY)
    assert verdict_of_trial(old.launch()) == {verdict}
    assert not any(MISMATCH in node.log() for node in others)


def test_one_stray_node_costs_no_member_its_data(nodes):
    stray, *others = launch_cluster(nodes, 3)
    for node in stray, *others:
        node.stop()
    launch(wipe(stray)).wait_log(READY)
    others[0].launch().wait_log("belongs to another cluster")
    others[1].launch()
    assert verdict_of_trial(others[0]) == {ESTABLISHED}


def test_a_trial_ends_on_a_member_that_was_added_again(nodes):
    *others, old = launch_cluster(nodes, 3)
    number = User(old).must("maintenance/status")["header"]["member_id"]
    old.stop()
    wait_until(lambda: call(others[0], "cluster/member/remove", ID=number).get("code") in (None, 5) and
               len(call(others[0], "cluster/member/list").get("members", [])) == 2, "the removal")
    wait_until(lambda: call(others[0], "cluster/member/add", peerURLs=[peer_url(old)]) and
               len(call(others[0], "cluster/member/list").get("members", [])) == 3, "the addition")
    assert old.launch().wait_exit() == 0 and set(re.findall(PHRASES, old.log())) == {REMOVED}


# --- the process ---

def test_only_the_supervisor_is_called_etcd(nodes):
    node = launch(nodes.node())
    node.wait_log(READY)
    pid = node.process.pid
    assert read_text(f"/proc/{pid}/cmdline").split("\0")[:-1] == node.command() and read_text(f"/proc/{pid}/comm") == "etcd\n"
    for worker in node.workers().values():
        assert not any(read_text(f"/proc/{worker}/{name}").startswith("etcd") for name in ("comm", "cmdline"))
    reload, check = (subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
                     for command in ([f"{BUILD}/holdfastd", f"--reload={pid}"], [LAUNCHER, f"--holdfast-check={pid}"]))
    assert reload.returncode == 0 and "changes=0" in reload.stdout
    assert check.returncode == 1 and "is already running Holdfast" in check.stderr


# --- owners, modes, names and links ---

def files_of(node):
    return [pathlib.Path(node.data), *pathlib.Path(node.data).rglob("*")]


def give(node, user):
    for path in files_of(node):
        os.lchown(path, user, user)


def launch_as(node, user, *groups):
    """With a copy of the programs, which that user can reach."""
    folder = pathlib.Path(node.nodes.directory)
    folder.chmod(0o777)
    for name in "etcd", "holdfastd", "holdfast-worker":
        if not (folder / name).exists():
            shutil.copy(f"{BUILD}/{name}", folder)
    flags = node.command()[1:]
    node.command = lambda: ["setpriv", f"--reuid={user}", f"--regid={user}", f"--groups={groups[0] if groups else user}", folder / "etcd",
                            *flags]
    return node.launch()


def write_and_count(node, key):
    user = User(serving(node))
    user.must("kv/put", key=b64(key), value=b64("v" * 100000))
    return int(user.must("kv/range", key=b64("\0"), range_end=b64("\0"), count_only=True)["count"])


@needs_root
@pytest.mark.parametrize("first, flags", [("etcd", ()), ("holdfast", ()), ("holdfast", ("--force-new-cluster",))])
def test_root_starts_on_a_users_directory_and_leaves_it_to_that_user(nodes, first, flags):
    node = nodes.node()
    write_and_count(start_etcds([node])[0] if first == "etcd" else launch(node), "a")
    node.stop()
    give(node, OWNER)
    assert write_and_count(launch(node, *flags), "b") == 2 and f"belongs to user {OWNER}" in node.log()
    node.kill_all()
    assert not [path for path in files_of(node) if path.lstat().st_uid != OWNER]
    assert write_and_count(launch_as(node, OWNER), "c") == 3


@needs_root
def test_another_user_of_the_group_starts(nodes):
    """As after Kubernetes has applied fsGroup."""
    node = launch(nodes.node())
    write_and_count(node, "a")
    node.kill_all()
    give(node, OWNER)
    for path in files_of(node):
        path.chmod(path.stat().st_mode | (0o2070 if path.is_dir() else 0o060))
    assert write_and_count(launch_as(node, OTHER, OWNER), "b") == 2


def test_modes_other_files_and_links_stop_no_start(nodes):
    node = launch(nodes.node())
    write_and_count(node, "a")
    node.stop()
    home, target = pathlib.Path(node.data, "member/holdfast"), pathlib.Path(nodes.directory, "target")
    (home / "run").mkdir(exist_ok=True)
    for path in home / "run/notes", target:
        path.write_text("mine")
    (home / "lock").unlink()
    (home / "lock").symlink_to(target)
    for path in home, home / "run":
        path.chmod(0o775)
    assert write_and_count(node.launch(), "b") == 2 and "0700 is recommended" in node.log()
    assert home.stat().st_mode & 0o777 == 0o775 and target.read_text() == "mine"
