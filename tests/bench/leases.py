"""What leases, times to live and locks cost. A broken guarantee is an AssertionError."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import signal
import socket
import threading
import time

from machine import Cluster, percentile, show_machine, wrk  # first: the path of tests/common comes with it

from contest import Contest, count_ordered_pairs, flaws_of, of_kind, pause_holder, strike_holder
from growth import Times
from nodes import PATIENCE, wait_until
from roaming import Roaming, Unanswered, now
from under_load import Load, is_ready, leader_of, metric_of, status
from watch_crowd import pss_bytes
from watcher import Stream

CONNECTIONS = 64
LATE_SECONDS = 1
PUT_RATE = 1000
FAILOVER_TTL = 10
LOCK_TTL = 2


def read_success(stream):
    first, length = stream.readline(), 0
    while line := stream.readline().strip():
        if line.startswith(b"Content-Length:"):
            length = int(line.split()[1])
    body = stream.read(length)
    assert first.startswith(b"HTTP/1.1 20"), (first, body)


def send_all(node, count, request_of):
    """request_of(1) to request_of(count) return ("METHOD PATH", body), each right before it is sent. All must succeed.
    http.client would be slower than the cluster."""
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_connection(node.http.split(":"), PATIENCE)) for _ in range(CONNECTIONS)]
        streams = [stack.enter_context(s.makefile("rb")) for s in sockets]
        for i in range(count + CONNECTIONS):
            if i >= CONNECTIONS:
                read_success(streams[i % CONNECTIONS])
            if i < count:
                line, body = request_of(i + 1)
                sockets[i % CONNECTIONS].sendall(f"{line} HTTP/1.1\r\nHost: h\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


def grant(number, ttl):
    return "POST /v1/leases", json.dumps({"id": str(number), "ttl": ttl})


def renew_all(node, count):
    send_all(node, count, lambda i: (f"POST /v1/leases/{i}/renew", ""))


# --- renewals ---


def show_rate(name, f, remark=""):
    print(f"  {name:28}{f['requests'] / f['seconds']:8.0f}/s  p99 {f['p99_us'] / 1000:6.1f} ms  {remark}", flush=True)
    assert f["errors"] == 0, f


def bench_lease_renewals(count, seconds):
    with Cluster() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        show_machine(cluster.nodes.directory)
        leader = leader_of(cluster.all)
        before, began = {n: pss_bytes(n) for n in cluster.all}, now()
        send_all(leader, count, lambda i: grant(i, "60s"))
        print(f"\n{count} leases of 60 s, {CONNECTIONS} connections to the leader: {count / (now() - began):.0f} grants/s")
        grown = [f"{'leader' if n is leader else 'follower'} {(pss_bytes(n) - was) // count}" for n, was in before.items()]
        print(f"  bytes of memory for each, with caches: {', '.join(grown)}")
        last = status(leader)["last"]
        alone = wrk(leader, "renew", CONNECTIONS, seconds, count)
        renew_all(leader, count)  # wrk picks at random, and misses some
        entries = status(leader)["last"] - last
        show_rate("renewals alone", alone, f"{entries} log entries")
        puts = pool.submit(wrk, leader, "put", CONNECTIONS, seconds)
        show_rate("renewals beside puts", wrk(leader, "renew", CONNECTIONS, seconds, count))
        show_rate("puts beside renewals", puts.result())
        show_rate("puts alone", wrk(leader, "put", CONNECTIONS, seconds))
        assert entries == 0, "renewals have caused log entries"
        assert metric_of(leader, "leases") == count, "leases have ended"


# --- many ends in one second ---


def make_leased_keys(leader, count, ttl_of):
    send_all(leader, count, lambda i: grant(i, ttl_of(i)))
    send_all(leader, count, lambda i: (f"PUT /v1/kv/end/{i}?lease={i}", "v"))


def make_ttl_keys(leader, count, ttl_of):
    send_all(leader, count, lambda i: (f"PUT /v1/kv/end/{i}?ttl={ttl_of(i)}", "v"))


def time_ends(name, count, make):
    """An end is timed from the sending of its request to its event at a watcher. So it was less late than it seems."""
    with Cluster() as cluster:
        leader = leader_of(cluster.all)
        first, due = now() + 4 + count / 1500, {}

        def ttl_of(i):
            sent = now()
            ms = int((first + i / count - sent) * 1000)
            due[f"end/{i}"] = sent + ms / 1000
            return f"{ms}ms"

        with Stream(leader.http, form="lines", silence=first - now() + PATIENCE, prefix="end/", only="delete") as stream:
            make(leader, count, ttl_of)
            assert now() < first - 1, "this machine is too slow to prepare the keys in time"
            times = os.path.join(cluster.nodes.directory, "times")
            load = Load(cluster.nodes, [leader], *f"--connections 64 --keys 1000 --rate {PUT_RATE} --times".split(), times, history=False)
            late = [-due.pop(stream.changes(1)[0]["key"]) + now() for _ in range(count)]
            last = now()
        load.stop()
        during, before = Times(times).split([(first * 1e6, last * 1e6)])
        print(f"\n{count} {name} end in one second, beside {PUT_RATE} puts/s")
        print(f"  ms after their time: earliest {min(late) * 1000:.0f}, median {percentile(late, 0.5) * 1000:.0f}, latest {max(late) * 1000:.0f}")
        print(f"  p99 of puts: {percentile(during, 0.99) / 1000:.1f} ms meanwhile, {percentile(before, 0.99) / 1000:.1f} ms before")
        print(f"  log entries for the ends: {metric_of(leader, 'expiry_entries_total'):.0f}", flush=True)
        assert min(late) >= 0, "one ended early"
        assert max(late) <= LATE_SECONDS, "one ended late"


def bench_lease_ends(count):
    time_ends("leases with a key each", count, make_leased_keys)


def bench_ttl_ends(count):
    time_ends("keys with ttl", count, make_ttl_keys)


# --- changes of the leader ---


def start_again(node):
    node.start()
    wait_until(lambda: is_ready(node), f"{node.id} to be ready")


def kill_leader(cluster):
    leader = leader_of(cluster.all)
    leader.kill_all()
    leader_of(cluster.all)
    start_again(leader)


def pause_leader(cluster):
    leader = leader_of(cluster.all)
    leader.freeze()
    leader_of([n for n in cluster.all if n is not leader])
    time.sleep(1)
    leader.thaw()


def restart_in_turn(cluster):
    for node in cluster.all:
        assert node.stop() == 0
        start_again(node)


def keep_renewing(client, leases, ending):
    """Returns the number of renewals."""
    done, renewed = 0, dict.fromkeys(leases, now())
    while not ending.is_set():
        lease, sent = leases[done % len(leases)], now()
        try:
            assert client.renew(lease), f"lease {lease} was gone {now() - renewed[lease]:.1f} s after its last renewal"
            done, renewed[lease] = done + 1, sent
            ending.wait(renewed[leases[done % len(leases)]] + FAILOVER_TTL / 3 - now() if done >= len(leases) else 0)
        except Unanswered:
            ending.wait(0.02)
    return done


def bench_lease_failover(count, clients=8):
    with Cluster() as cluster, concurrent.futures.ThreadPoolExecutor(clients) as pool:
        send_all(leader_of(cluster.all), count, lambda i: grant(i, f"{FAILOVER_TTL}s"))
        ending, addresses = threading.Event(), [n.http for n in cluster.all]
        renewers = [pool.submit(keep_renewing, Roaming(addresses, i), range(i + 1, count + 1, clients), ending) for i in range(clients)]
        print(f"\n{count} leases of {FAILOVER_TTL} s, renewed through all nodes")
        try:
            time.sleep(FAILOVER_TTL)  # from now on they live only by renewals, which no follower knows of
            for name, fault in (("kill -9 of the leader", kill_leader), ("SIGSTOP of the leader", pause_leader), ("rolling restart", restart_in_turn)):
                fault(cluster)
                time.sleep(FAILOVER_TTL / 2)
                leader = leader_of(cluster.all)
                print(f"  {name:24}term {status(leader)['term']}, {count - metric_of(leader, 'leases'):.0f} have ended", flush=True)
        finally:
            ending.set()
        renewals = sum(r.result() for r in renewers)
        renew_all(leader, count)
        print(f"  {renewals} renewals; every lease is alive")


# --- one lock ---


def disturb_contest(cluster, contest, seconds):
    """Each fault happens at least once. Returns their number."""

    def kill_the_holder(_):
        assert strike_holder(cluster.nodes, signal.SIGKILL, PATIENCE), "nobody holds the lock"
        contest.add_client()

    def pause_the_holder(_):
        wait_until(lambda: pause_holder(cluster.nodes, LOCK_TTL + LATE_SECONDS), "a holder")

    rounds, began = max(1, seconds // 30), now()
    faults = [kill_leader, pause_the_holder, pause_leader, kill_the_holder] * rounds
    for i, fault in enumerate(faults):
        time.sleep(max(0, began + (i + 0.3) * seconds / len(faults) - now()))
        fault(cluster)
    time.sleep(max(LOCK_TTL + LATE_SECONDS, began + seconds - now()))
    return len(faults)


def bench_lock(clients, seconds):
    with Cluster() as cluster:
        contest = Contest(cluster.nodes, clients, LOCK_TTL)
        wait_until(lambda: len({e["pid"] for e in contest.events()}) == clients, "all clients")
        began = now()
        faults = disturb_contest(cluster, contest, seconds)
        ended = now()
        contest.kill()
        events = contest.events()
    grants, writes, refusals = (of_kind(events, kind) for kind in ("grant", "write", "refusal"))
    times = sorted(g["time"] for g in grants if g["time"] > began)
    best = max(len(list(second)) for _, second in itertools.groupby(times, int))
    gap = max(b - a for a, b in itertools.pairwise([*times, ended]))
    flaws, pairs = flaws_of(events), count_ordered_pairs(grants)
    print(f"\n{clients} clients, one lock of {LOCK_TTL} s, {ended - began:.0f} s, {faults} times kill -9 or SIGSTOP of the leader or the holder")
    print(f"  {len(times) / (ended - began):.0f} grants/s with two fenced writes each; {best} in the best second; none for {gap:.1f} s at most")
    for law, checked in (
        ("unique", f"{len(grants)} tokens"),
        ("fair", f"{pairs} pairs that waited together in a known order"),
        ("fenced", f"{len(writes)} writes; {len(refusals)} more were refused"),
        ("kept", f"{len(of_kind(events, 'lost'))} lost leases"),
    ):
        print(f"  {law:8}{sum(f.startswith(law) for f in flaws)} violations in {checked}", flush=True)
    assert not flaws, "\n".join(flaws[:10])
    assert pairs and refusals, "the order or the fence was not put to the test"
