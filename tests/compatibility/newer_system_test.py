"""Holdfast with a later OpenSSL and a later compiler than Debian 12 has.

A node on OpenSSL 3.6 uses post-quantum key exchange, and a plain `make` has no -Werror.
"""

import os
import subprocess

import install
from credentials import Authority, with_https
from nodes import PATIENCE, ROOT


def test_a_node_prefers_post_quantum_key_exchange_and_serves_older_clients(nodes):
    programs = install.from_conda("openssl", "openssl=3.6.5")
    node = with_https(nodes.node(), Authority(nodes)).start(LD_LIBRARY_PATH=f"{programs}/../lib")
    for flags, group in ([], "group: X25519MLKEM768"), (["-groups", "X25519"], "Key: X25519,"), (["-tls1_2"], "Key: X25519,"):
        command = [f"{programs}/openssl", "s_client", "-brief", "-connect", node.https, *flags]
        assert group in subprocess.run(command, input="", capture_output=True, text=True, timeout=PATIENCE).stderr


def test_no_warning_stops_a_plain_make():
    command = ["make", "--dry-run", "--what-if=daemon/main.c", "build/obj/daemon/main.o"]
    shown = subprocess.run(command, cwd=ROOT, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=True).stdout.split()
    assert "-Wextra" in shown and "-Werror" not in shown
