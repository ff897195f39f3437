"""Closes a port on loopback."""

import contextlib
import subprocess

import pytest

from nodes import wait_until


@contextlib.contextmanager
def closed_port(port, verdict="reject with tcp reset"):
    """The table goes away with the process that owns it."""
    if subprocess.run(["nft", "list", "tables"], capture_output=True, check=False).returncode != 0:
        pytest.skip("changing the firewall is not permitted")
    chain = f"type filter hook input priority 0; ip daddr 127.0.0.0/8 tcp dport {port} {verdict};"
    with subprocess.Popen(["nft", "-i"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0) as firewall:
        firewall.stdin.write(f"add table ip holdfast{port} {{ flags owner; chain c {{ {chain} }}; }}\n".encode())
        wait_until(lambda: f"holdfast{port}" in subprocess.check_output(["nft", "list", "tables"], text=True))
        yield
