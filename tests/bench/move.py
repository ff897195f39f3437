"""Time and memory of the move from etcd (docs/move/NEW-MACHINES.md)."""

import os
import signal
import subprocess
import time

import requests

from stores import Etcd, encoded

from nodes import BUILD, Nodes, read_text

SIZES = ((100000, 256), (1000000, 256), (100000, 4096))  # keys, and bytes of a value
ROWS = {
    "copy_s": "the first copy, while etcd serves, s",
    "finish_s": "from SIGINT to the whole file, s",
    "restore_s": "the restore, s",
    "start_s": "until the first node is ready, s",
    "join_s": "until two more are ready, s",
    "pause_s": "these four: the time without writes, s",
    "compare_s": "compare, s",
    "backup_mib": "memory of holdfastctl backup, MiB",
    "compare_mib": "memory of holdfastctl compare, MiB",
    "file_mib": "the file, MiB",
    "load": "load average",
}
SECONDS_MOST = 1800


def start_ctl(nodes, name, *words):
    """GNU time notes the peak of its memory. A direct child would inherit that of this process."""
    command = ["/usr/bin/time", "-f", "%M", "-o", f"{nodes.directory}/{name}.kib", f"{BUILD}/holdfastctl", "--config", os.devnull]
    how = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE, "start_new_session": True}
    return subprocess.Popen([*command, "--timeout", f"{SECONDS_MOST}s", name, *words], env=nodes.environment(), **how)


def finish_ctl(nodes, name, process):
    """Returns its memory in MiB."""
    _, said = process.communicate(timeout=SECONDS_MOST)
    assert process.returncode == 0, said
    return int(read_text(f"{nodes.directory}/{name}.kib")) / 1024


def move_once(nodes, url):
    figures, path, last = {}, f"{nodes.directory}/etcd.backup", time.monotonic()

    def lap(name):
        nonlocal last
        figures[name], last = time.monotonic() - last, time.monotonic()

    backup = start_ctl(nodes, "backup", "--from-etcd", url, "--follow", path)
    said = backup.stderr.readline()
    assert b"following etcd" in said, said
    requests.post(url + "/v3/kv/put", json={"key": encoded("last"), "value": encoded("write")}, timeout=60).raise_for_status()
    lap("copy_s")
    os.killpg(backup.pid, signal.SIGINT)  # time ignores it
    figures["backup_mib"] = finish_ctl(nodes, "backup", backup)
    lap("finish_s")
    first = nodes.node("n1", raft_image_rate=0)
    subprocess.run([*first.command(), "--restore", path], capture_output=True, check=True)
    lap("restore_s")
    finish_ctl(nodes, "wait-ready", start_ctl(nodes, "wait-ready", "-e", first.launch().http))
    lap("start_s")
    members = [first, *(nodes.node(name, join=first.http).launch() for name in ("n2", "n3"))]
    endpoints = ",".join(member.http for member in members)
    finish_ctl(nodes, "wait-ready", start_ctl(nodes, "wait-ready", "--cluster", "-e", endpoints))
    lap("join_s")
    figures["compare_mib"] = finish_ctl(nodes, "compare", start_ctl(nodes, "compare", "--etcd", url, "-e", endpoints))
    lap("compare_s")
    pause = sum(figures[name] for name in ("finish_s", "restore_s", "start_s", "join_s"))
    return figures | {"pause_s": pause, "file_mib": os.path.getsize(path) / 2**20, "load": os.getloadavg()[0]}


def run(a, results):
    for keys, size in [(shape.keys, shape.size) for shape in a.shape] if a.shape else SIZES:
        with Etcd(1) as etcd:
            etcd.load(keys, size)
            etcd.settle()
            nodes = Nodes(etcd.directory, http_workers=1)
            try:
                results[f"{keys:,} x {size:,} B"] = move_once(nodes, etcd.leader())
            finally:
                nodes.clean_up()


def table(results):
    lines = [["the move from etcd", *results], ["---"] * (len(results) + 1)]
    lines += [[text, *(f"{figures[name]:.1f}" for figures in results.values())] for name, text in ROWS.items()]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines) if results else ""
