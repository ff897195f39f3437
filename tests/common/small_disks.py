"""Nodes on small filesystems of their own, and a foreign file that takes what is free there."""

import glob
import os
import subprocess

import pytest

from nodes import wait_until
from under_load import status

FILLER = "lost+found"  # a new filesystem has one, so that an empty node takes the directory
MIB = 1024 * 1024
# With segments of 1 MiB: full below 6 MiB free, room again from 7.5 MiB on, a ballast of 9 MiB.
SEGMENT, BYTES = "1MiB", 96 * MIB


@pytest.fixture(name="small")
def small_fixture(nodes):
    """small(node): gives it a filesystem of its own under its data directory."""
    made = []

    def mount(node, size=BYTES):
        os.mkdir(node.data)
        done = subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "holdfast-test", node.data],
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode != 0:
            os.rmdir(node.data)
            pytest.skip(f"mounting is not permitted: {done.stderr.strip()}")
        made.append(node.data)
        return node

    try:
        yield mount
    finally:
        nodes.clean_up()
        for path in made:
            subprocess.run(["umount", "-l", path], check=True)


def free(node):
    v = os.statvfs(node.data)
    return v.f_bavail * v.f_frsize


def fill(node, leave=0):
    """A foreign file takes all but `leave` bytes, as fast as it goes; to the last byte when 0."""
    with open(os.path.join(node.data, FILLER), "ab", buffering=0) as f:
        try:
            while free(node) > leave:
                f.write(b"x" * max(1, min(MIB, free(node) - leave)))
        except OSError:
            pass


def count_state_logs(node):
    return len(glob.glob(f"{node.data}/state.0/log.0*"))


def squeeze(node, leave):
    """Leaves the node this much for good. After its last checkpoint it gives space back, so the filler must come later."""

    def is_seen():
        fill(node, leave)
        return status(node)["free_bytes"] < leave + MIB

    wait_until(lambda: count_state_logs(node) <= 2, "the old logs to go")
    wait_until(is_seen, "the node to see its disk")


def empty(node):
    os.unlink(os.path.join(node.data, FILLER))
