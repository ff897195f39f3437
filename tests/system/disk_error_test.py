"""One write of a real block device fails, under ext4 and the kernel's page cache. No acknowledged write may be lost."""

import contextlib
import os
import subprocess
import sys

import pytest
import requests

from nodes import PATIENCE, wait_until

KEYS, BATCH = 2000, 200
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/fuse"), reason="it takes root and FUSE")


def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=PATIENCE).stdout.strip()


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
        undo.callback(wait_until, lambda: subprocess.run(["umount", served], capture_output=True).returncode == 0, "the device's end")
        self.loop = run("losetup", "--find", "--show", served + "/device")
        undo.callback(run, "losetup", "--detach", self.loop)
        self.mount()
        undo.callback(run, "umount", self.path)

    def mount(self):
        run("mount", "-o", "noinit_itable", self.loop, self.path)

    def fail(self, number, text):
        with open(self.order + ".new", "w") as f:
            f.write(f"{number} {text}")
        os.rename(self.order + ".new", self.order)

    def reboot(self):
        run("umount", self.path)
        self.mount()


@pytest.fixture
def filesystem(nodes):
    with contextlib.ExitStack() as undo:
        made = Filesystem(nodes.directory, undo)
        undo.callback(nodes.clean_up)
        yield made


def records(word):
    return {f"k{k:04}": f"<{word}{k:04}>".ljust(200, word[0]) for k in range(KEYS)}


def put_all(node, word):
    puts = [{"put": {"key": key, "value": value}} for key, value in records(word).items()]
    for at in range(0, KEYS, BATCH):
        wait_until(lambda: requests.post(node.url + "/v1/batch", json=puts[at:at + BATCH], timeout=PATIENCE).ok, "a batch")


def read_all(node):
    found, after = {}, "k"
    while after is not None:
        page = requests.get(node.url + "/v1/kv", params={"after": after}, timeout=PATIENCE).json()
        found |= {record["key"]: record["value"] for record in page["keys"]}
        after = page["next"]
    return found


@pytest.mark.parametrize("number", [1, 2, 3], ids=["raft log", "log of the state", "page of the state"])
def test_d6_acknowledged_writes_outlive_a_failed_write_and_a_reboot(nodes, filesystem, number):
    n1 = nodes.node("n1", log_segment="1MiB")
    n1.data = filesystem.path + "/data"
    put_all(n1.start(), "old")
    assert n1.stop() == 0
    first = n1.start().workers()["consensus"]
    filesystem.fail(number, "new1111>")
    put_all(n1, "new")
    wait_until(lambda: n1.workers().get("consensus") not in (first, None), "the worker to end for the failed write")
    assert not os.path.exists(filesystem.order)
    n1.wait_workers()
    assert read_all(n1) == records("new")
    assert n1.stop() == 0
    filesystem.reboot()
    assert read_all(n1.start()) == records("new")
    n1.wait_log("the scrub has found the state sound")
