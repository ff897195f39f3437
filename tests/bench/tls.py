"""What TLS costs: for each request, for each handshake, and for a bystander while strangers begin handshakes."""

import concurrent.futures
import socket
import statistics
import time

from machine import Cluster, cpu_seconds, fill, peak_mib, show_machine, wrk  # first: the path of tests/common comes with it

import forger
from under_load import Load, leader_of

ROUNDS = 3
KEYS = 10000
HALVES = 10000
DIALERS = 4


def measure(cluster, what, connections, seconds):
    """Requests a second, and microseconds of processor time for each on all nodes together."""
    leader = leader_of(cluster.all)
    before = sum(map(cpu_seconds, cluster.all))
    f = wrk(leader, what, connections, seconds, KEYS)
    assert f["errors"] == 0, f
    return f["requests"] / f["seconds"], (sum(map(cpu_seconds, cluster.all)) - before) * 1e6 / f["requests"]


def bench_tls(seconds, all_connections):
    with Cluster() as plain, Cluster(tls="secret") as secure:
        show_machine(plain.nodes.directory)
        for cluster in (plain, secure):
            fill(leader_of(cluster.all), 0, KEYS)
        print(f"\n{f'medians of {ROUNDS}':14}{'plain/s':>10}{'TLS/s':>10}{'ratio':>8}{'plain CPU':>12}{'TLS CPU':>10}  us")
        for what in ("put", "get"):
            for connections in all_connections:
                rounds = [measure(plain, what, connections, seconds) + measure(secure, what, connections, seconds) for _ in range(ROUNDS)]
                rate, cpu, tls_rate, tls_cpu = map(statistics.median, zip(*rounds))
                print(f"{what:6}{connections:4}    {rate:10.0f}{tls_rate:10.0f}{tls_rate / rate:8.2f}{cpu:12.0f}{tls_cpu:10.0f}", flush=True)


def visit(node, context, session=None):
    """One request on a new connection. Returns the session."""
    with context.wrap_socket(forger.dial(node.https), server_hostname="127.0.0.1", session=session) as s:
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        s.sendall(b"GET /livez HTTP/1.0\r\n\r\n")
        assert b" 200 " in forger.read_to_end(s) and s.session_reused == (session is not None)
        return s.session


def count_visits(node, context, resumes, seconds):
    end, count, session = time.monotonic() + seconds, 0, None
    while time.monotonic() < end:
        session = visit(node, context, session if resumes else None)
        count += 1
    return count


def bench_handshakes(seconds):
    with Cluster(tls="certificates") as cluster, concurrent.futures.ThreadPoolExecutor(DIALERS) as pool:
        node, client = leader_of(cluster.all), cluster.protect.https.client
        for name, resumes in (("full", False), ("resumed", True)):
            before = cpu_seconds(node)
            count = sum(pool.map(lambda _, r=resumes: count_visits(node, client(), r, seconds), range(DIALERS)))
            print(f"{name} handshakes with one request, P-256: {count / seconds:.0f}/s, {(cpu_seconds(node) - before) * 1e6 / count:.0f} us of CPU each")
        print(f"\n{'a client with 200 reads/s':36}{'p50':>8}{'p99':>8}{'a new client':>14}  ms{'failed':>8}{'peak MiB':>10}")
        for name, address, count in (("HTTP", node.https, 0), ("HTTP", node.https, HALVES), ("peer", node.peer, HALVES)):
            load = Load(cluster.nodes, [node], *"--connections 1 --rate 200 --reads 100 --keys 1".split(), history=False)
            time.sleep(0.2)
            with forger.half_handshakes(address, count, forger.client_hello()):
                began = time.monotonic()
                visit(node, client())
                newcomer = (time.monotonic() - began) * 1000
                time.sleep(3)
                f = load.stop()["reads"]
            times = f"{f['p50_us'] / 1000:8.2f}{f['p99_us'] / 1000:8.2f}{newcomer:14.1f}"
            print(f"{f'{count} half handshakes, {name} port':36}{times}{f['failed'] + f['unknown']:12}{peak_mib(node):10.0f}", flush=True)
