"""Large answers pass through shared memory and reused buffers. Each client must get exactly its own bytes."""
# tier: full

import base64
import collections
import errno
import os
import random
import re
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
import requests
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc

from consul_nodes import with_consul
from nodes import PATIENCE, read_text, wait_until
from sandbox_test import refusing

# For each prefix, the number of its keys and the most bytes of a value.
PREFIXES = {"a/": (300, 3000), "b/": (250, 30000), "c/": (8, 1400000), "d/": (3, 70000)}
KILLED = "http 0", "consensus", "http 1", "consensus"


def fill(node):
    dice, stored = random.Random(1), {}
    with requests.Session() as session:
        for prefix, (count, most) in PREFIXES.items():
            stored[prefix] = {f"{prefix}{i:03}": dice.randbytes(dice.randint(1, most)) for i in range(count)}
            for key, value in stored[prefix].items():
                assert session.put(f"{node.url}/v1/kv/{key}", data=value, timeout=PATIENCE).ok
    return stored | {"": dict(collections.ChainMap(*stored.values()))}


def ask_range(node, prefix):
    """The node collects the page of a prefix, and streams the list of all keys."""
    with grpc.insecure_channel(node.http, [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)]) as channel:
        request = pb.RangeRequest(key=prefix.encode() + b"0", range_end=prefix.encode() + b"~", limit=500 if prefix else 0)
        return rpc_pb2_grpc.KVStub(channel).Range(request, PATIENCE)


def by_grpc(node, prefix):
    return {kv.key.decode(): kv.value for kv in ask_range(node, prefix).kvs}


def by_consul(node, prefix):
    answer = requests.get(f"http://{node.consul}/v1/kv/{prefix}?recurse", timeout=PATIENCE)
    answer.raise_for_status()
    return {entry["Key"]: base64.b64decode(entry["Value"]) for entry in answer.json()}


def read_all(node, stored):
    for prefix, values in stored.items():
        for read in by_grpc, by_consul:
            assert not read(node, prefix).items() ^ values.items()


def areas_of(pid):
    """The permissions and the resident KiB of each."""
    return re.findall(r"(r.-s) .*/memfd:holdfast-answers(?s:.*?)\nRss: +(\d+)", read_text(f"/proc/{pid}/smaps"))


def test_readers_get_their_own_bytes_while_workers_stall_and_die(nodes):
    node = with_consul(nodes.node(http_workers=2)).start()
    stored, over, done, pids = fill(node), threading.Event(), collections.Counter(), set()

    def keep_reading(read, prefix):
        while not over.is_set():
            try:
                assert not read(node, prefix).items() ^ stored[prefix].items()
                done[read, prefix] += 1
            except grpc.RpcError as error:
                assert error.code() == grpc.StatusCode.UNAVAILABLE
            except (requests.ConnectionError, requests.HTTPError, requests.exceptions.ChunkedEncodingError):
                pass

    def wait_for_each():
        before = done.copy()
        wait_until(lambda: any(r.done() and r.result() for r in readers) or len(done - before) == len(readers), "each reader")

    with ThreadPoolExecutor(2 * len(stored)) as pool:
        readers = [pool.submit(keep_reading, read, prefix) for read in (by_grpc, by_consul) for prefix in stored]
        try:
            for name in KILLED:
                wait_for_each()
                pids.add(pid := wait_until(lambda name=name: (now := node.workers().get(name)) not in pids and now, name))
                os.kill(pid, signal.SIGSTOP)
                over.wait(0.1)
                os.kill(pid, signal.SIGKILL)
            wait_for_each()
        finally:
            over.set()
    assert not any(reader.result() for reader in readers)
    wait_until(lambda: sum(len(areas_of(pid)) for pid in node.pids()) <= 4, "the end of the old areas")


def test_an_idle_node_gives_the_shared_memory_back(nodes):
    node = with_consul(nodes.node(http_workers=1)).start()
    read_all(node, fill(node))
    workers = node.workers()
    wait_until(lambda: areas_of(workers["consensus"]) + areas_of(workers["http 0"]) == [("rw-s", "0"), ("r--s", "0")], "empty areas")


@pytest.mark.parametrize("calls", ["memfd_create:1=1", f"mmap:1={8 << 20}:3=1", f"mmap:1={8 << 20}:2=1:3=1"])  # the last is read-only
def test_a_node_serves_without_shared_memory(nodes, calls):
    node = refusing(with_consul(nodes.node(http_workers=1)), errno.EPERM, calls).start()
    read_all(node, fill(node))
    assert node.log().count("large responses will take more CPU time") == 1


@pytest.mark.parametrize("prefix", ["c/", ""])
def test_the_metrics_count_all_of_a_large_range(nodes, prefix):
    node = nodes.node(etcd_metrics="yes").start()
    fill(node)
    size, metrics = ask_range(node, prefix).ByteSize(), requests.get(f"{node.url}/metrics", timeout=PATIENCE).text
    assert 4 << 20 < size <= float(re.search(r"\netcd_network_client_grpc_sent_bytes_total (.*)", metrics)[1]) < size + 100
