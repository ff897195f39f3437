"""The guard keeps etcd out wherever its log lies and whoever has written it, and a start is reported only when it is true."""

import os
import pathlib
import shutil
import socket
import subprocess

import pytest

from etcd_data import GUARD, contents, launch_etcd, serving, start_etcds
from etcd_members import call
from etcd_users import User, b64
from launched import initial_cluster, launch
from nodes import BUILD, PATIENCE, wait_until

NOBODY = 65534


def keys(node):
    return [kv.key.decode() for kv in contents(User(serving(node)))["keys"]]


def etcd_is_kept_out(node, *flags):
    wait_until(node.ports_are_free, "the ports")
    launch_etcd(node, *flags)
    wait_until(lambda: node.process.poll() is not None or "ready to serve" in node.log(), "etcd's end")
    return node.process.poll() not in (None, 0) and "illegal tag 0" in node.log()


def swapped_with_wal_dir(nodes, folder):
    node = nodes.node()
    flag = f"--wal-dir={os.path.join(node.data, folder)}"
    User(*start_etcds([node], flag)).must("kv/put", key=b64("old"))
    node.kill()
    copy = shutil.copytree(node.data, node.data + ".copy")
    User(serving(launch(node, flag))).must("kv/put", key=b64("new"))
    assert ("not in --wal-dir" in node.log()) == (folder.rstrip("/") != "member/wal")
    node.stop()
    return node, flag, copy


@pytest.mark.parametrize("folder", ["../wal", "wal", "member/wal", "member/wal/"])
def test_the_log_is_read_and_guarded_in_the_wal_dir(nodes, folder):
    node, flag, _ = swapped_with_wal_dir(nodes, folder)
    assert etcd_is_kept_out(node, flag) and etcd_is_kept_out(node)
    assert keys(launch(node, flag)) == keys_after_step_5(node, flag) == ["new", "old"]


def keys_after_step_5(node, flag):
    node.stop()
    shutil.rmtree(f"{node.data}/member/snap")
    for log in pathlib.Path(flag.partition("=")[2]).glob("0*"):
        log.unlink()
    return keys(launch(node, flag))


def test_a_log_that_was_moved_to_the_usual_place_is_guarded_in_both(nodes):
    node, flag = nodes.node(), f"--wal-dir={nodes.directory}/wal"
    User(*start_etcds([node], flag)).must("kv/put", key=b64("old"))
    node.stop()
    assert launch(node).wait_exit() == 1 and "If etcd had --wal-dir, pass the same" in node.log()
    os.rename(f"{nodes.directory}/wal", f"{node.data}/member/wal")
    assert keys(launch(node, flag)) == ["old"]
    node.stop()
    assert etcd_is_kept_out(node, flag)


def test_two_logs_stop_no_takeover_that_has_begun(nodes):
    node, flag, _ = swapped_with_wal_dir(nodes, "../wal")
    shutil.rmtree(f"{node.data}/member/holdfast")
    os.unlink(f"{node.data}/{GUARD}")
    for log in pathlib.Path(nodes.directory, "wal").glob("0*"):
        shutil.copy(log, f"{node.data}/member/wal")
    assert launch(node, flag).wait_exit() == 1 and "contain an etcd WAL" in node.log()
    # As a crash between the two guards leaves it.
    os.mkdir(f"{node.data}/member/holdfast", 0o700)
    assert keys(launch(node, flag)) == ["old"]


def test_a_guard_that_is_left_alone_lets_holdfast_start(nodes):
    node, flag, copy = swapped_with_wal_dir(nodes, "../wal")
    shutil.rmtree(node.data)
    shutil.copytree(copy, node.data)
    assert keys(launch(node, flag)) == ["old"]
    node.stop()
    shutil.rmtree(node.data)
    for _ in range(2):
        assert keys(launch(node, flag)) == []
        node.stop()
    assert etcd_is_kept_out(node, flag)


def test_a_database_that_is_copied_back_without_its_log_founds_no_empty_cluster(nodes):
    members = [nodes.node(name) for name in "abc"]
    flags = {node: (f"--wal-dir={node.data}.wal", initial_cluster(members)) for node in members}
    for node in members:
        launch_etcd(node, *flags[node])
    User(serving(members[0])).set_up("kv/put", key=b64("old"))
    for node in members:
        node.stop()
    copy = shutil.copytree(node.data, node.data + ".copy")
    for node in members:
        launch(node, *flags[node])
    assert [keys(member) for member in members] == [keys_after_step_5(node, flags[node][0])] * 3
    node.stop()
    shutil.rmtree(node.data)
    os.rename(copy, node.data)
    assert launch(node, *flags[node]).wait_exit() == 1 and "--initial-cluster-state=existing" in node.log()
    assert keys(launch(node, *flags[node], "--initial-cluster-state=existing")) == ["old"]


@pytest.mark.skipif(os.geteuid() != 0, reason="takes root")
@pytest.mark.parametrize("has_data, folder", [(True, "wal"), (False, "wal"), (False, "n1/member/wal")])
def test_the_guards_of_root_are_readable_for_the_owner(nodes, has_data, folder):
    node, wal = nodes.node(), f"{nodes.directory}/{folder}"
    if has_data:
        start_etcds([node], f"--wal-dir={wal}")[0].stop()
    for path in node.data, f"{nodes.directory}/wal":
        os.makedirs(path, 0o700, exist_ok=True)
        subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", path], check=True)
    os.chmod(nodes.directory, 0o755)
    serving(launch(node, f"--wal-dir={wal}")).stop()
    guards = [f"{node.data}/{GUARD}", f"{wal}/{os.path.basename(GUARD)}"]
    assert subprocess.run(["cat", *guards], user=NOBODY, group=NOBODY, capture_output=True, check=True).stdout.count(b"Holdfast") == 2


@pytest.mark.parametrize("count", [1, 3])
def test_members_that_are_a_majority_are_ready_only_after_the_import(nodes, count):
    members = start_etcds([nodes.node(f"n{i}") for i in range(count)])
    User(members[0]).set_up("kv/put", key=b64("old"))
    for node in members:
        node.stop()
    # So the start takes longer than a node waits before it says that it waits.
    (illness := pathlib.Path(nodes.directory, "illness")).write_text("slow 1100")
    slow = {"LD_PRELOAD": f"{BUILD}/tests/system/preload/sick_disk.so", "SICK_DISK": str(illness)}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"{nodes.directory}/notify")
        systemd.settimeout(PATIENCE)
        for other in members[1:]:
            launch(other)
        node = launch(members[0], NOTIFY_SOCKET=systemd.getsockname(), **slow)
        node.wait_log("etcd can no longer be started")
        illness.unlink()
        while b"READY=1" not in systemd.recv(4096):
            pass
    assert "has taken over from etcd" in node.log() and "waits until a majority" not in node.log()
    assert len(call(node, "kv/range", key=b64("old"))["kvs"]) == 1
