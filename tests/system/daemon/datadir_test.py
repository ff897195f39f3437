"""What a new data or run directory may hold."""
# needs: disk

import os
import signal
import subprocess

import pytest
import requests

from nodes import PATIENCE, is_alive, is_asleep, kill_those, wait_until

COMPANIONS = [".gitkeep", ".keep", ".DS_Store", ".snapshot/x", "lost+found/x", "README", "notes.txt", "holdfast.conf", "conf.d/a.conf"]
COMPANIONS += ["node.pem", "peer.secret", "nohup.out", "n1.log", "n1.pid"]


@pytest.mark.parametrize("mode, names", [(0o755, COMPANIONS), (0o700, ["anything", "src/main.c"])], ids=["companions", "private"])
def test_a_new_directory_with_other_files_is_used_and_they_stay(nodes, mode, names):
    run = os.path.join(nodes.directory, "run")
    node = nodes.node(node_run=run)
    paths = [os.path.join(top, name) for top in (node.data, run) for name in names]
    for path in paths:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as f:
            f.write(b"mine")
    for top in (node.data, run):
        os.chmod(top, mode)
    node.start()
    wait_until(lambda: requests.put(node.url + "/v1/kv/a", data=b"1", timeout=PATIENCE).ok, "a write")
    assert node.stop() == 0
    assert [os.stat(top).st_mode & 0o777 for top in (node.data, run)] == [0o700] * 2
    assert [os.path.getsize(path) for path in paths] == [4] * len(paths)


def test_a_companion_does_not_excuse_a_directory_that_others_use(nodes):
    node = nodes.node()
    for name in (".git", "bin"):
        os.makedirs(os.path.join(node.data, name))
    os.chmod(node.data, 0o755)
    assert node.launch().wait_exit() == 73
    assert 'it contains "bin"' in node.log() and "chmod 700" in node.log()
    assert os.stat(node.data).st_mode & 0o777 == 0o755


@pytest.mark.skipif(os.geteuid() != 0, reason="only root hands a directory over")
def test_root_does_not_give_its_home_away(nodes):
    node = nodes.node(node_user="nobody")
    os.chmod(nodes.directory, 0o755)
    os.makedirs(os.path.join(node.data, ".ssh"))
    node.launch()
    wait_until(lambda: 'it contains ".ssh"' in node.log() or os.stat(node.data).st_uid != 0, "a verdict")
    assert os.stat(node.data).st_uid == 0
    assert node.wait_exit() == 73


def write(node, value):
    wait_until(lambda: requests.put(node.url + "/v1/kv/a", data=value, timeout=PATIENCE).ok, "a write")


def expect_stop(node, pids, cause="was replaced or hidden by a mount"):
    """The supervisor stays, so that nothing restarts the node on the wrong directory."""
    node.wait_log(f"(?s){cause}.*serves nothing until it is restarted")
    wait_until(lambda: not any(map(is_alive, pids[1:])) and node.ports_are_free() and is_asleep(pids[0]), "a supervisor that only waits")
    assert node.stop() == 73


def test_under_a_watchdog_a_node_without_its_directory_exits(nodes):
    node = nodes.node().start(WATCHDOG_USEC="60000000")
    os.rename(node.data, node.data + ".moved")
    os.mkdir(node.data)
    assert node.wait_exit() == 73


@pytest.mark.parametrize("below", ["", "/data"], ids=["the directory", "its parent"])
def test_a_node_stops_when_a_mount_hides_its_data(nodes, below):
    node = nodes.node()
    point = node.data
    node.data += below
    write(node.start(), "kept")
    pids = node.pids()
    if subprocess.run(["mount", "-t", "tmpfs", "holdfast-test", point], check=False).returncode != 0:
        pytest.skip("mounting is not permitted")
    try:
        expect_stop(node, pids)
        assert not os.listdir(point)
    finally:
        subprocess.run(["umount", "-l", point], check=True)
    node.start()
    wait_until(lambda: requests.get(node.url + "/v1/kv/a", timeout=PATIENCE).text == "kept", "the value")


def test_a_node_survives_a_rename_until_another_directory_takes_the_name(nodes):
    node = nodes.node().start()
    write(node, "before")
    pids = node.pids()
    os.unlink(node.data + "/lock")
    os.rename(node.data, node.data + ".moved")
    node.wait_log("was moved or removed")
    write(node, "after")
    os.mkdir(node.data)
    expect_stop(node, pids)


@pytest.mark.parametrize("command", ["rm -r $0", "rm -r $0/*", "mkdir $0.new; mv $0/* $0.new"])
def test_a_node_stops_when_its_files_are_taken_away(nodes, command):
    node = nodes.node().start()
    write(node, "before")
    pids = node.pids()
    node.freeze()
    subprocess.run(["sh", "-ec", command, node.data], check=True)
    # The workers stay frozen, so that none of them misses a file first.
    node.signal(signal.SIGCONT)
    expect_stop(node, pids, "were deleted or moved away")


def test_a_restarted_worker_founds_no_cluster_in_an_emptied_directory(nodes):
    tried = []

    def was_worker_first():
        """On a busy machine the supervisor may notice first, which proves nothing of the worker."""
        node = nodes.node(f"n{len(tried)}", node_run=os.path.join(nodes.directory, f"run{len(tried)}")).start()
        tried.append(node)
        write(node, "before")
        node.signal(signal.SIGSTOP, "consensus")
        worker = node.workers()["consensus"]
        # The supervisor's next check comes a second after this message.
        os.rename(node.data, node.data + ".moved")
        node.wait_log("was moved or removed")
        subprocess.run(["sh", "-ec", "rm -r $0.moved/*; mv $0.moved $0", node.data], check=True)
        kill_those([worker])
        node.wait_log("stopped status=73")
        assert not os.listdir(node.data)
        return "there is no data to open" in node.log()

    wait_until(was_worker_first, "a worker that notices before the supervisor", 4 * PATIENCE)


def test_a_first_start_points_to_data_that_lies_one_level_down(nodes):
    node = nodes.node().start()
    write(node, "before")
    assert node.stop() == 0 and "contains no node data" not in node.log()
    os.rename(node.data, node.data + ".old")
    os.renames(node.data + ".old", node.data + "/holdfast")
    for warnings in 1, 0:
        write(node.start(), "after")
        assert node.stop() == 0
        assert node.log().count(f"contains no node data, but {node.data}/holdfast does") == warnings
