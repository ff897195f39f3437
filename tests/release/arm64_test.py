"""The program for arm64 under qemu-user, beside that for amd64. It needs Linux 6.7, where a user namespace has its own binfmt_misc.

The unit tests of formats run, and the program leads two amd64 nodes on a directory of amd64.
"""

import shutil

import pytest

import install
from artefacts import ARCHITECTURES, NATIVE, ROOTS, output_of, tree_of
from nodes import PATIENCE, ROOT, wait_until
from shipping import put
from under_load import leader_of, status, wait_equal

pytestmark = pytest.mark.skipif(NATIVE != "amd64" or len(ARCHITECTURES) < 2, reason="it needs both programs, on amd64")

FORMATS = "crc wire snapshot_file kv_golden value_format image wal frame hello".split()
# Byte 18 of an ELF file names the machine. P keeps the name that the program is called by.
BINFMT = r":arm64:M:18:\xb7\x00::{qemu}:P"


@pytest.fixture(scope="module")
def qemu():
    return install.from_debian_13("qemu-user", "usr/bin/qemu-aarch64")


def emulate(node, program, qemu):
    """From its next start on. The supervisor executes its workers, so the kernel must know the emulator."""
    register = 'cd /proc/sys/fs; mount -t binfmt_misc none binfmt_misc; printf %s "$0" >binfmt_misc/register; exec "$@"'
    node.program = str(program)
    node.options["supervisor-silence"] = "120s"
    command = node.command
    node.command = lambda: ["unshare", "--map-root-user", "--mount", "sh", "-ec", register, BINFMT.format(qemu=qemu), *command()]
    return node


@pytest.mark.parametrize("name", FORMATS)
def test_the_unit_tests_of_formats_pass(qemu, name):
    """They link the objects that went into the release."""
    enter, test = [f"{ROOT}/release/enter", ROOTS / "arm64"], f"build/tests/unit/{name}_test"
    shutil.copy(qemu, ROOTS / "arm64/src/build/qemu")
    output_of(*enter, "make", "PACKAGES=:", f"T={name}", test)
    output_of(*enter, "build/qemu", test)


def test_it_opens_a_directory_of_amd64_and_leads_two_such_nodes(nodes, qemu):
    amd64, arm64 = (tree_of(architecture, nodes.directory) for architecture in ("amd64", "arm64"))
    cluster = a, b, c = nodes.cluster(3, program=str(amd64 / "sbin/holdfastd"), raft_election="5s", log_segment="8MiB")
    leader_of(cluster)
    large = bytes(range(256)) * 1200
    put(a, "größe", large)
    before = wait_equal(cluster)[0]["revision"]
    assert c.stop() == 0
    emulate(c, arm64 / "sbin/holdfastd", qemu).launch()
    wait_until(lambda: status(c), "the emulated node", 4 * PATIENCE)
    assert wait_equal(cluster)[2]["revision"] == before and "snapshot" not in c.log()

    ctl = [amd64 / "bin/holdfastctl", "--config", "/dev/null", "--timeout", "30s"]
    output_of(*ctl, "-e", a.http, "transfer", c.id)
    assert leader_of(cluster) is c
    for number, node in enumerate(cluster * 10):
        put(node, f"k{number}", large[: number * 999])
    assert wait_equal(cluster)[2]["revision"] == before + 30
    exports = {output_of(*ctl, "-e", node.http, "export", "") for node in (b, c)}
    assert [export.count('"key"') for export in exports] == [31]
    output_of(qemu, arm64 / "bin/holdfastctl", *ctl[1:], "-e", c.http, "backup", f"{nodes.directory}/backup")
    output_of(*ctl, "backup", "--verify", f"{nodes.directory}/backup")
    assert c.stop() == 0
