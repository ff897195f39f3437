"""vip-manager moves an address with Patroni's leader key. It changes interfaces, so all runs in a network namespace."""

import ctypes
import os
import subprocess

import pytest

from clusters import Holdfast
from install import from_debian_13
from nodes import PATIENCE
from scenario import run_scenario

CLONE_NEWNET = 0x40000000


@pytest.fixture
def enter_own_network():
    """A function that moves this thread, and the processes that it starts, into a new namespace until the test ends."""
    libc = ctypes.CDLL(None, use_errno=True)

    def enter():
        if libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip(f"cannot make a network namespace: {os.strerror(ctypes.get_errno())}")
        subprocess.run(["ip", "link", "set", "lo", "up"], timeout=PATIENCE, check=True)

    with open("/proc/thread-self/ns/net", "rb") as before:
        yield enter
        assert os.path.samestat(os.fstat(before.fileno()), os.stat(before.name)) or libc.setns(before.fileno(), CLONE_NEWNET) == 0


def test_the_address_follows_the_leader_key(enter_own_network, nodes):
    program = from_debian_13("vip-manager2", "usr/bin/vip-manager")
    enter_own_network()
    cluster = Holdfast(nodes)
    follower = next(member for member in cluster.members if member is not cluster.leader())
    assert run_scenario(nodes, "vip-manager.sh", f"etcd://{follower.http}", BIN=os.path.dirname(program)) == 3
