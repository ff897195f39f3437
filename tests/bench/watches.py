"""What watches cost: latency, throughput and memory."""

import http.client
import multiprocessing
import resource
import select
import statistics
import time

from machine import KEYS, VALUE_BYTES, Cluster, cpu_seconds, fill, now, percentile, show_machine, wrk  # first: for the path

from nodes import wait_until
from under_load import Load, leader_of, status
from watch_crowd import Crowd, metric, pss_bytes, put_key
from watcher import Stream

FORK = multiprocessing.get_context("fork")
MIB = 1 << 20
ROUNDS = 5
MARK_SECONDS = 10  # an idle watch gets a comment this often, so a shorter run could miss their cost


def idle_queries(count):
    """Keys that nobody writes, spread among those of wrk."""
    return [f"key=bench/{i * KEYS // count:08d}-idle" for i in range(count)]


def wait_unwatched(node):
    wait_until(lambda: metric(node, "watches") == 0, "the end of the watches")


# --- from put to event ---


def put_times(node, first, step, count):
    """Each value is the time at which its put was sent."""
    connection = http.client.HTTPConnection(node.http)
    connection.connect()
    for i in range(count):
        time.sleep(max(0, first + i * step - time.monotonic()))
        connection.request("PUT", "/v1/kv/timed", str(now()).ljust(VALUE_BYTES))
        connection.getresponse().read()


def time_events(leader, node, seconds, rate=500, writers=10):
    """With several writers a slow put does not hold back the next ones."""
    with Stream(node.http, key="timed") as stream:
        began, each = time.monotonic() + 0.5, seconds * rate // writers
        processes = [FORK.Process(target=put_times, args=(leader, began + i / rate, writers / rate, each)) for i in range(writers)]
        for p in processes:
            p.start()
        took = [-int(stream.changes(1)[0]["value"]) + now() for _ in range(each * writers)]
        reached = len(took) / (time.monotonic() - began)
        for p in processes:
            p.join()
    return f"{reached:8.0f}{percentile(took, 0.5) / 1000:8.2f}{percentile(took, 0.99) / 1000:8.2f}"


def bench_watch_latency():
    with Cluster() as cluster:
        show_machine(cluster.nodes.directory)
        leader = leader_of(cluster.all)
        print(f"\n{'put to event, one watcher matches':34}{'puts/s':>8}{'p50':>8}{'p99':>8}  ms")
        for name, node in (("the leader", leader), ("a follower", next(n for n in cluster.all if n is not leader))):
            for count in (1, 100, 10000):
                with Crowd(node.http, idle_queries(count - 1)):
                    print(f"{f'{count:6} watchers on {name}':34}{time_events(leader, node, MARK_SECONDS)}", flush=True)
                wait_unwatched(node)


# --- throughput ---


def count_events(sockets, seconds):
    """Parses nothing, so that the node is the bottleneck. Each event has one brace."""
    by_number, room, count = {s.fileno(): s for s in sockets}, bytearray(MIB), 0
    with select.epoll() as poll:
        for s in sockets:
            s.setblocking(False)
            poll.register(s, select.EPOLLIN)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for number, _ in poll.poll(0.1):
                size = by_number[number].recv_into(room)
                assert size > 0, "a watch has ended"
                count += room.count(b"{", 0, size)
    return count


def bench_watch_fanout(seconds):
    print(f"\n100 watchers of everything on the leader, values of {VALUE_BYTES} bytes")
    print(f"{'puts/s':>8}{'events/s':>10}{'revisions behind':>18}{'cores: node':>13}{'reader':>8}")
    for rate in (2000, 5000, 0):
        with Cluster() as cluster, Crowd((node := leader_of(cluster.all)).http, ["prefix="] * 100) as crowd:
            load = Load(cluster.nodes, [node], *f"--connections 64 --keys 1000 --rate {rate}".split(), history=False)
            cpu, own = cpu_seconds(node), time.process_time()
            events = count_events(crowd.sockets, seconds)
            cores = f"{(cpu_seconds(node) - cpu) / seconds:13.2f}{(time.process_time() - own) / seconds:8.2f}"
            puts = status(node)["revision"] - 1
            print(f"{puts / seconds:8.0f}{events / seconds:10.0f}{puts - events // 100:18}{cores}", flush=True)
            load.stop()


def put_rate(node, watchers):
    with Crowd(node.http, idle_queries(watchers)):
        f = wrk(node, "put", 64, MARK_SECONDS)
        assert f["errors"] == 0 and metric(node, "watches") == watchers, f
    wait_unwatched(node)
    return f["requests"] / f["seconds"]


def bench_watch_idle():
    with Cluster() as cluster:
        node, ratios = leader_of(cluster.all), []
        fill(node, 0, KEYS)
        print(f"\nputs/s over 64 connections\n{'no watcher':>12}{'10,000 idle':>13}{'ratio':>8}")
        for i in range(ROUNDS):
            rates = {count: put_rate(node, count) for count in ((0, 10000), (10000, 0))[i % 2]}
            ratios.append(rates[10000] / rates[0])
            print(f"{rates[0]:12.0f}{rates[10000]:13.0f}{ratios[-1]:8.2f}", flush=True)
        print(f"{'median':25}{statistics.median(ratios):8.2f}")


# --- memory ---


def measure_memory(count, tls):
    with Cluster(tls=tls, http_workers=1) as cluster:
        node = leader_of(cluster.all)
        client = tls and cluster.protect.https.client()
        put_key(node, "first", "1")
        before = pss_bytes(node)
        queries = [f"range=key:own/{i}&range=key:all" for i in range(count)]
        with Crowd(node.https or node.http, queries, lambda s: client.wrap_socket(s, server_hostname="127.0.0.1") if tls else s) as crowd:
            sizes = [pss_bytes(node)]
            for value_bytes in (VALUE_BYTES, 16384):
                for _ in range(3):
                    put_key(node, "all", "end".rjust(value_bytes, "v"))
                    crowd.read_until(b"vend")
                sizes.append(pss_bytes(node))
            assert metric(node, "watches") == count
        print(f"{'TLS' if tls else 'plain':6}{''.join(f'{(size - before) // count:22}' for size in sizes)}  of {count}", flush=True)


def bench_watch_memory():
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    count = min(20000, files - 300)
    print(f"\n{count} watches of two keys on one HTTP worker (ulimit -Hn is {files}): bytes of PSS for each, in all processes")
    print(f"{'new':>28}{f'after events of {VALUE_BYTES}':>22}{'and of 16 KiB':>22}")
    measure_memory(count, None)
    measure_memory(count // 4, "secret")  # handshakes take long


# --- a reader that stops ---


def read_on(stream, last):
    """Says what the stream has up to that revision."""
    began, seen = time.monotonic(), [int(stream.next()["id"])]
    while seen[-1] < last and (event := stream.next())["type"] in ("put", ":"):
        if event["type"] == "put":
            seen.append(event["modify"])
    gaps = sum(b != a + 1 for a, b in zip(seen, seen[1:]))
    end = "it is up to date" if seen[-1] == last else event
    return f"{len(seen) - 1} of {last - seen[0]} events in {time.monotonic() - began:.1f} s, {gaps} gaps or repetitions; then {end}"


def stop_reader(seconds, window):
    """The other follower has the same window and no watch, so the difference is the cost of the reader."""
    with Cluster(window_memory=window) as cluster:
        leader = leader_of(cluster.all)
        followers = [n for n in cluster.all if n is not leader]
        before = list(map(pss_bytes, followers))
        with Stream(followers[0].http, prefix="") as stream:
            Load(cluster.nodes, [leader], *f"--connections 64 --keys 1000 --rate 5000 --duration {seconds}".split(), history=False).finish()
            last = status(leader)["revision"]
            print(f"\na reader stops for {seconds} s at {last / seconds:.0f} puts/s, [window] memory = {window}")
            for name, node, was in zip(("its node", "the other follower"), followers, before):
                grown, kept = (pss_bytes(node) - was) / MIB, metric(node, "window_bytes") / MIB
                print(f"  {name:18} grew by {grown:6.1f} MiB: window {kept:6.1f}, the rest {grown - kept:5.1f}")
            print(f"  it goes on: {read_on(stream, last)}", flush=True)


def bench_watch_stopped(seconds):
    stop_reader(seconds, "256MiB")
    stop_reader(seconds // 4, "1MiB")
