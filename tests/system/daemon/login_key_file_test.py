"""What counts as another content of the file that --auth-token names."""

import pathlib

import pytest

from launched import initial_cluster, launch, launch_cluster
from login_keys_test import add_root, log_in, works
from nodes import wait_until

BLOCK = b"-----BEGIN PRIVATE KEY-----\n%s\n-----END PRIVATE KEY-----\n"
# A file, another with the same key, and one with a new key.
FILES = {
    "hex": (b"0a" * 32 + b"\n", b"0a" * 32 + b"\n", b"0b" * 32 + b"\n"),
    "binary without a zero": (b"\x81\x07\xf3" * 11, b"\x81\x07\xf3" * 11, b"\x81\x07\xf4" * 11),
    "like a comment": (b"#secret", b"#secret", b"#secret\n"),
    "PEM": (BLOCK % b"AAAA", b"Our key\r\n" + (BLOCK % b"AAAA").replace(b"\n", b"\r\n"), BLOCK % b"BBBB"),
}


@pytest.mark.parametrize("kind", FILES)
def test_only_a_new_key_ends_logins(nodes, kind):
    first, same, new = FILES[kind]
    path = pathlib.Path(nodes.directory, "jwt.key")
    flags = "--bcrypt-cost=4", f"--auth-token=jwt,sign-method=HS256,priv-key={path},ttl=1h"
    path.write_bytes(first)
    cluster = launch_cluster(nodes, 2, *flags)
    add_root(cluster[0])
    root = log_in("root", cluster)

    def restart(content):
        cluster[0].stop()
        path.write_bytes(content)
        launch(cluster[0], initial_cluster(cluster), *flags).wait_workers()

    restart(same)
    wait_until(lambda: all(works(root, node) for node in cluster), "the old key at the member")
    restart(new)
    wait_until(lambda: not any(works(root, node) for node in cluster), "the end of the login")
    assert log_in("root", cluster)
