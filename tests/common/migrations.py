"""The steps of docs/move/FROM-ETCD.md, on real etcds."""

import json
import os
import pathlib
import shutil
import subprocess

from ctl import Ctl
from etcd_data import GUARD, contents, files_of_etcd, serving, start_etcds
from etcd_members import call, peer_url
from etcd_users import User, b64
from launched import LAUNCHER, flags_of, initial_cluster, launch
from nodes import PATIENCE, wait_until

JOIN = "--initial-cluster-state=existing"


def put(node, key, value=""):
    wait_until(lambda: "header" in call(node, "kv/put", key=b64(key), value=b64(value)), f"a put at {node.id}")


def keys(node):
    return {kv.key.decode(): kv.value.decode() for kv in contents(User(serving(node)))["keys"]}


def three_etcds(nodes):
    members = start_etcds([nodes.node(name) for name in "abc"])
    put(members[0], "first")
    return members


def run_check(*flags, before=(), **how):
    """Returns the findings by their kind."""
    done = subprocess.run([*before, LAUNCHER, *flags], capture_output=True, text=True, timeout=10 * PATIENCE, check=False, **how)
    *lines, verdict = done.stdout.splitlines() or [done.stderr]
    found = {kind: [line for line in lines if line.startswith(kind)] for kind in ("problem", "warning", "note")}
    assert sum(map(len, found.values())) == len(lines), done.stdout
    assert (done.returncode, verdict.split(".")[0]) == (
        (1, "This member is not ready for the swap") if found["problem"] else (0, "This member is ready for the swap")), done.stdout
    return found


def problems(node, *flags):
    return "\n".join(run_check("--holdfast-check", *flags_of(node), *flags)["problem"])


def swap_in_order(*members):
    for node in members:
        node.stop()
        launch(node)
    for node in members:
        node.wait_log("has taken over from etcd")


def refusal(node, *flags):
    before = files_of_etcd(node)
    launch(node, *flags)
    wait_until(lambda: node.process.poll() is not None or os.path.exists(f"{node.data}/{GUARD}"), "the verdict")
    assert files_of_etcd(node) == before and node.wait_exit() == 1 and "nothing of etcd's was changed" in node.log()
    return node.log()


def join_empty(node, members):
    shutil.rmtree(node.data)
    return launch(node, initial_cluster(members), JOIN)


def write_unfinished_guard(nodes, node):
    """As if the node had locked etcd out. The second guard of --wal-dir is such a one."""
    launch(other := nodes.node("other"), f"--wal-dir={nodes.directory}/wal").wait_log("all workers have started")
    other.stop()
    shutil.copy(f"{nodes.directory}/wal/{os.path.basename(GUARD)}", f"{node.data}/{GUARD}")


def leftovers(node):
    """Doctor's findings about etcd's files, whatever else it finds."""
    ctl = Ctl(node.nodes, node)
    process = ctl.start("-o json doctor --read-only")
    report = process.communicate(timeout=2 * PATIENCE)[0]
    return [finding for finding in json.loads(report)["findings"] if finding["code"].startswith("etcd_")]


def advises_removal(finding):
    return "remove member/snap" in finding["remedy"]


def is_unconfirmed(finding):
    """Nothing is wrong, but etcd's files belong in an archive."""
    return "no second member" in finding["text"] and "archive" in finding["remedy"]


def etcdctl(*words):
    subprocess.run(["etcdctl", f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s", *map(str, words)], check=True,
                   timeout=2 * PATIENCE, stdout=subprocess.DEVNULL)


def save_snapshot(node, name):
    path = pathlib.Path(node.nodes.directory, name)
    etcdctl("--endpoints", node.http, "snapshot", "save", path)
    return path


def restore_snapshot(path, node, members, *flags):
    shutil.rmtree(node.data, ignore_errors=True)
    etcdctl("snapshot", "restore", path, "--name", node.id, "--data-dir", node.data, initial_cluster(members),
            "--initial-advertise-peer-urls", peer_url(node), *flags)
