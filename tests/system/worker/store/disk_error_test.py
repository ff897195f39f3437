"""One write of a real block device fails, under ext4 and the kernel's page cache. No acknowledged write may be lost.

It is tried with small and with large values, and needs root and FUSE.
"""
# needs: disk root

import contextlib
import ctypes
import os
import shutil
import subprocess
import sys

import pytest
import requests

from nodes import PATIENCE, wait_until

KEYS, BATCH = 2000, 200
CLONE_NEWNS = 0x20000
SMALL, LARGE = 100, 200  # bytes of a value that stays in the btree, and of one that goes to a value file
# The first block that matches belongs to this file. A value reaches them in this order. Each must match near the start of a
# request: FUSE reports a later error as a short write, which a loop device ignores.
FRAME = r".*\x05\0\0\0\xc8\0\0\0k\d{4}<new"  # the sizes of key and value, and both
LEAF = r"\x01\0\0\0.{20}\x01\x05"  # the head of one
STUBS = r"(?!.*<new)(.*?\xc8\0\0\0){4}"  # they have the size of their value, but not the value
BLOCKS = {
    ("raft log", SMALL): r".*<new1000",
    ("log of the state", SMALL): r".*<old.*<new",
    ("page of the state", SMALL): LEAF + ".*<new",
    ("value file", LARGE): FRAME,
    ("log of the state", LARGE): f"(?!{LEAF}){STUBS}",
    ("page of the state", LARGE): LEAF + STUBS,
}
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/fuse"), reason="it takes root and FUSE")


def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=PATIENCE).stdout.strip()


def unmount(path):
    """A process that was killed, or a loop device, may still be closing its files."""
    wait_until(lambda: subprocess.run(["umount", path], capture_output=True).returncode == 0, f"{path} to be free")


class Filesystem:
    def __init__(self, directory, undo):
        image, served, self.order, self.path = (os.path.join(directory, name) for name in ("image", "served", "order", "mounted"))
        os.mkdir(served)
        os.mkdir(self.path)
        run("truncate", "-s", "256M", image)
        run("mkfs.ext4", "-q", "-b", "4096", "-E", "nodiscard", image)
        server = subprocess.Popen([sys.executable, "-B", os.path.dirname(__file__) + "/failing_device.py", image, self.order, served])
        undo.callback(server.wait, PATIENCE)
        undo.callback(server.terminate)
        wait_until(lambda: os.path.exists(served + "/device"), "the device")
        undo.callback(unmount, served)
        self.device = served + "/device"
        self.mount()
        undo.callback(unmount, self.path)

    def mount(self):
        run("mount", "-o", "loop,noinit_itable", self.device, self.path)

    def fail(self, block):
        with open(self.order + ".new", "w") as f:
            f.write(block)
        os.rename(self.order + ".new", self.order)

    def reboot(self):
        unmount(self.path)
        self.mount()


@pytest.fixture
def filesystem(nodes):
    # Otherwise a mount namespace that somebody makes meanwhile would keep the filesystem, and its cache, alive.
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        pytest.skip("mounting is not permitted")
    run("mount", "--make-rprivate", "/")
    with contextlib.ExitStack() as undo:
        made = Filesystem(nodes.directory, undo)
        undo.callback(nodes.clean_up)
        yield made


def records(word, size):
    return {f"k{k:04}": f"<{word}{k:04}>".ljust(size, word[0]) for k in range(KEYS)}


def put_all(node, word, size):
    puts = [{"put": {"key": key, "value": value}} for key, value in records(word, size).items()]
    for at in range(0, KEYS, BATCH):
        wait_until(lambda: requests.post(node.url + "/v1/batch", json=puts[at:at + BATCH], timeout=PATIENCE).ok, "a batch")


def read_all(node):
    found, after = {}, "k"
    while after is not None:
        page = requests.get(node.url + "/v1/kv", params={"after": after}, timeout=PATIENCE).json()
        found |= {record["key"]: record["value"] for record in page["keys"]}
        after = page["next"]
    return found


@pytest.mark.parametrize("file, size", BLOCKS)
def test_d6_acknowledged_writes_outlive_a_failed_write_and_a_reboot(nodes, filesystem, file, size):
    n1 = nodes.node("n1", log_segment="1MiB")
    n1.data = filesystem.path + "/data"
    put_all(n1.start(), "old", size)
    assert n1.stop() == 0
    # The window has the rows too, and no write of it ends the worker.
    os.symlink(shutil.move(n1.data + "/window", nodes.directory), n1.data + "/window")
    first = n1.start().workers()["consensus"]
    filesystem.fail(BLOCKS[file, size])
    put_all(n1, "new", size)
    wait_until(lambda: n1.workers().get("consensus") not in (first, None), "the worker to end for the failed write")
    assert not os.path.exists(filesystem.order)
    assert ("/values." in n1.log()) == (file == "value file")
    n1.wait_workers()
    assert read_all(n1) == records("new", size)
    assert n1.stop() == 0
    filesystem.reboot()
    assert read_all(n1.start()) == records("new", size)
    n1.wait_log("scrub finished: no corruption found")
