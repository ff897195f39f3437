"""One list that is far larger than the node's memory budget, in each API that has no pages."""

import base64
import json
import os
import struct
import subprocess
import time

from machine import BATCH, Cluster, fill, show_machine  # first: it sets the path

from nodes import Node, free_port
from under_load import leader_of
from usage import anonymous_mib

BUDGET = "256MiB"
VALUE_BYTES = 4000
FIRST, END = b"bench/", b"bench0"
SAMPLE_SECONDS = 0.02


def lists_of(node: Node, consul: str) -> dict[str, tuple[list[str], bytes]]:
    """The arguments of curl and its input, by API."""
    request = b"\x0a%c%s\x12%c%s" % (len(FIRST), FIRST, len(END), END)  # etcd's RangeRequest
    grpc = ["--http2-prior-knowledge", "-H", "Content-Type: application/grpc", "--data-binary", "@-"]
    in_json = json.dumps({"key": base64.b64encode(FIRST).decode(), "range_end": base64.b64encode(END).decode()})
    return {
        "gRPC": ([*grpc, f"{node.url}/etcdserverpb.KV/Range"], struct.pack(">?I", False, len(request)) + request),
        "etcd's gateway": (["--data-binary", "@-", f"{node.url}/v3/kv/range"], in_json.encode()),
        "Consul's API": ([f"http://{consul}/v1/kv/{FIRST.decode()}?recurse"], b""),
    }


def measure_list(node: Node, name: str, arguments: list[str], body: bytes, least: int) -> None:
    groups = node.pids(), [pid for role, pid in node.workers().items() if role != "consensus"]
    before = most = [anonymous_mib(pids) for pids in groups]
    words = ["curl", "-sSf", "--noproxy", "*", "-o", os.devnull, "-w", "%{size_download}", *arguments]
    begun = time.monotonic()
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as curl:
        curl.stdin.write(body)
        curl.stdin.close()
        while curl.poll() is None:
            most = [max(mib, anonymous_mib(pids)) for mib, pids in zip(most, groups)]
            time.sleep(SAMPLE_SECONDS)
        took, received = time.monotonic() - begun, int(curl.stdout.read())
    print(f"{name:16}{received:16}{took:9.1f}{before[0]:18.0f}{most[0]:9.0f}{before[1]:22.0f}{most[1]:9.0f}", flush=True)
    assert curl.returncode == 0 and received > least, "the list is incomplete"


def bench_large_list(megabytes: int) -> None:
    keys, consul = max(1, megabytes * 10**6 // VALUE_BYTES // BATCH) * BATCH, f"127.0.0.1:{free_port()}"
    with Cluster(1, limits_memory=BUDGET, consul_listen=consul) as cluster:
        show_machine(cluster.nodes.directory)
        node = leader_of(cluster.all)
        fill(node, 0, keys, FIRST.decode(), value_bytes=VALUE_BYTES)
        print(f"\n{keys} values of {VALUE_BYTES} bytes in one list, with [limits] memory = {BUDGET}; anonymous memory in MiB")
        print(f"{'':16}{'bytes received':>16}{'seconds':>9}{'node, before':>18}{'at most':>9}{'HTTP workers, before':>22}{'at most':>9}")
        for name, (arguments, body) in lists_of(node, consul).items():
            measure_list(node, name, arguments, body, keys * VALUE_BYTES)
