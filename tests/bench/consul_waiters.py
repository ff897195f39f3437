"""What blocking queries of Consul's API cost while they wait, beside as many watches."""

import contextlib
import resource
import socket
import time

from machine import Cluster, cpu_seconds, show_machine  # first: for the path

from nodes import PATIENCE, free_port, wait_until
from watch_crowd import AT_A_TIME, metric, pss_bytes, put_key, read_until


def open_waiters(stack, node, address, targets):
    sockets = []
    for first in range(0, len(targets), AT_A_TIME):
        for target in targets[first : first + AT_A_TIME]:
            sockets.append(stack.enter_context(socket.create_connection(address.split(":"), PATIENCE)))
            sockets[-1].sendall(f"GET {target} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        wait_until(lambda: metric(node, "watches") == len(sockets), "the watches")
    return sockets


def measure_waiters(name, target, count, seconds):
    """Each kind gets a new node, because a process keeps the memory that it once had. All wait for one key."""
    consul = f"127.0.0.1:{free_port()}"
    with Cluster(1, http_workers=1, consul_listen=consul) as cluster, contextlib.ExitStack() as stack:
        node = cluster.all[0]
        revision = put_key(node, "k", "old")
        memory, began = pss_bytes(node), cpu_seconds(node)
        sockets = open_waiters(stack, node, consul if "index" in target else node.http, [target.format(revision)] * count)
        opened = cpu_seconds(node)
        time.sleep(seconds)
        memory, waited = pss_bytes(node) - memory, cpu_seconds(node)
        put_key(node, "k", "new")
        for s in sockets:
            read_until(s, b"bmV3" if "index" in target else b"new")
        woken = cpu_seconds(node)
        print(f"{name:22}{memory / count:12.0f}{100 * (waited - opened) / seconds:12.1f}", end="")
        print(f"{1e6 * (opened - began) / count:12.0f}{1e6 * (woken - waited) / count:12.0f}", flush=True)


def bench_consul_waiters(count, seconds):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    show_machine(".")
    print(f"\n{count} clients wait for {seconds} s at one node: memory and processor time of all its processes")
    print(f"{'':22}{'bytes each':>12}{'% of a core':>12}{'us to open':>12}{'us to wake':>12}")
    measure_waiters("watches", "/v1/watch?key=k&since={}", count, seconds)
    measure_waiters("long polls", "/v1/watch?key=k&since={}&wait=10m", count, seconds)
    measure_waiters("queries of a key", "/v1/kv/k?index={}&wait=10m", count, seconds)
    measure_waiters("queries of a prefix", "/v1/kv/k?recurse&index={}&wait=10m", count, seconds)
