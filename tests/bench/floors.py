"""What this machine can do at best: a sync, a round trip between two processes, an answer over HTTP, and a request to three nodes."""

import contextlib
import os
import re
import socket
import statistics
import subprocess
import tempfile
import time

import programs
from machine import VALUE_BYTES, sync_cost, wrk_at  # first: the path of tests/common comes with it

from nodes import BUILD, free_port, is_free, wait_until

ROUND_TRIPS = 5000
FLOOR_NODES = 3
NGINX_CONF = """daemon off; master_process off; pid pid; events {{ worker_connections 2048; }}
http {{ access_log off; keepalive_requests 1000000000; {paths}
    server {{ listen 127.0.0.1:{port}; return 200 {value}; }} }}"""


def round_trip_us():
    ours, theirs = socket.socketpair()
    took = []
    with theirs, subprocess.Popen(["cat"], stdin=theirs, stdout=theirs), ours:
        for _ in range(ROUND_TRIPS):
            begun = time.perf_counter_ns()
            ours.send(bytes(64))
            ours.recv(64)
            took.append((time.perf_counter_ns() - begun) / 1000)
    return statistics.median(took)


@contextlib.contextmanager
def nginx(directory):
    port = free_port()
    paths = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    with open(os.path.join(directory, "conf"), "w", encoding="ascii") as f:
        f.write(NGINX_CONF.format(port=port, paths=paths, value="v" * VALUE_BYTES))
    with subprocess.Popen([programs.nginx(), "-p", directory, "-c", "conf", "-e", "stderr"]) as process:
        try:
            wait_until(lambda: not is_free(port), "nginx")
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


def run_floor(arguments, value_bytes, seconds):
    """Runs floor/floor.c, whose first arguments are the request, the callers and their rate. Returns its figures by their units."""
    command = [os.path.join(BUILD, "tests/bench/floor"), *arguments.split(), str(value_bytes), "1", str(seconds)]
    line = subprocess.check_output(command, cwd=BUILD, text=True, timeout=120)
    return {name: float(figure) for figure, name in re.findall(r"([\d.]+) ([^,\n]+)", line)}


def measure_floors(rounds):
    with tempfile.TemporaryDirectory(prefix="bench-", dir=BUILD) as directory, nginx(directory) as url:
        one, many = ([wrk_at(url, n, 1, "get", VALUE_BYTES, 10000) for _ in range(rounds)] for n in (1, 64))
        return {
            "fdatasync of a prepared block, us": statistics.median(sync_cost(directory)),
            "round trip over a Unix socket, us": round_trip_us(),
            "nginx's fixed answer at 1 connection, p50 in us": statistics.median(f["p50_us"] for f in one),
            "nginx's fixed answers a second at 64 connections": statistics.median(f["requests"] / f["seconds"] for f in many),
        }
