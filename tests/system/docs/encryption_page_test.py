"""docs/operate/ENCRYPTION.md on a loop device, with a mock systemctl, and with the host key of systemd instead of a TPM."""
# tier: full
# needs: root disk systems documents

import contextlib
import ctypes
import fcntl
import os
import pathlib
import re
import struct
import subprocess
import textwrap

import pytest
import requests

from ctl import Ctl
from disk_error_test import CLONE_NEWNS, read_all, run, unmount
from documents import scripts_of
from install_test import SYSTEMCTL, inodes
from kits import Kit
from metric_text import scrape
from nodes import PATIENCE, wait_until
from scrub_test import stop_and_lose_a_write, wait_repaired
from under_load import leader_of, wait_equal

DATA = pathlib.Path("/var/lib/holdfast")
CANNOT_CREATE, BLOCK, FIBMAP = 73, 4096, 1
MARKER = "a-marker-in-plain-text"
# The short values stay in the btree, and the long ones go to a value file.
RECORDS = {f"k{k:04}": MARKER.ljust(200 if k % 2 else 50, "a") for k in range(1000)}
pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="it takes root")


class Machine:
    """This process and its children get an ext4 at /var/lib, an empty /run, and a copy of /etc."""

    def __init__(self, nodes, undo):
        self.nodes, self.place = nodes, pathlib.Path(nodes.directory)
        self.image, self.options = self.place / "image", "loop"
        self.ctl = Ctl(nodes)
        self.ctl.env["FSCRYPT_ROOT_MNT"] = "/var/lib"
        run("mkfs.ext4", "-q", "-b", str(BLOCK), self.image, "256M")
        run("tune2fs", "-O", "encrypt", self.image)
        for name in "upper", "work":
            (self.place / name).mkdir()
        run("mount", "-t", "overlay", "-o", f"lowerdir=/etc,upperdir={self.place}/upper,workdir={self.place}/work", "etc", "/etc")
        undo.callback(unmount, "/etc")
        run("mount", "-t", "tmpfs", "run", "/run")
        undo.callback(unmount, "/run")
        run("mount", "-o", self.options, self.image, "/var/lib")
        undo.callback(self.switch_off)
        self.give_systemctl("#!/bin/sh\n")
        self("""sed -i '/^holdfast:/d' /etc/passwd /etc/group
            echo holdfast:x:0:0::/:/bin/false >>/etc/passwd; echo holdfast:x:0: >>/etc/group
            rm -rf /etc/fscrypt.conf /etc/holdfast; : >/etc/fstab; printf %032x 1 >/etc/machine-id
            mkdir -p /etc/systemd/system /run/systemd/system; mkdir -m 700 /var/lib/holdfast""")

    def __call__(self, script, status=0):
        pipe = subprocess.PIPE
        return Ctl.finish(subprocess.Popen(["sh", "-exc", script], 0, None, pipe, pipe, pipe, env=self.ctl.env, cwd=self.place), status)

    def give_systemctl(self, script):
        (self.place / "systemctl").write_text(script)
        (self.place / "systemctl").chmod(0o755)

    def encrypt(self):
        for script in scripts_of("docs/operate/ENCRYPTION.md", "Encrypt a node with fscrypt"):
            # The setup would spend seconds on tuning the hash of passphrases, which a raw key does not use.
            self(textwrap.dedent(script).replace("=tpm2", "=host").replace("fscrypt setup", "fscrypt setup --time=1ms"))
        self.unlock()

    def unlock(self):
        """As systemd would run the page's unit."""
        unit = pathlib.Path("/etc/systemd/system/holdfast-unlock.service").read_text()
        name, sealed = re.search(r"LoadCredentialEncrypted=(.*):(.*)", unit).groups()
        self(f"systemd-creds decrypt --name={name} {sealed} /run/{name}; " + re.search(r"ExecStart=(.*)", unit)[1].replace("%d", "/run"))
        assert re.search(r"contents:AES_256_XTS.*\nUnlocked: Yes", self(f"fscrypt status {DATA}").out)

    def switch_off(self):
        """The kernel forgets the key with the filesystem."""
        wait_until(lambda: subprocess.run(["umount", "-R", "/var/lib"], capture_output=True, check=False).returncode == 0, "the unmount")

    def reboot(self):
        self.switch_off()
        run("mount", "-o", self.options, self.image, "/var/lib")
        run("mount", "-a")

    def node(self, **options):
        node = self.nodes.node(**options)
        node.data = str(DATA)
        return node

    def shows_marker(self):
        run("sync", "-f", DATA)
        return subprocess.run(["grep", "-qF", MARKER, self.image], env=os.environ | {"LC_ALL": "C"}, check=False).returncode == 0

    def spoil_below_cache(self, path, block):
        """Changes a block of the file on the device, and checks that the kernel's cache still has the old one."""
        with open(path, "rb", buffering=0) as file, open(self.image, "r+b") as image:
            os.fsync(file.fileno())
            cached = os.pread(file.fileno(), BLOCK, block * BLOCK)
            (place,) = struct.unpack("i", fcntl.ioctl(file, FIBMAP, struct.pack("i", block)))
            assert place > 0
            os.pwrite(image.fileno(), b"?" * BLOCK, place * BLOCK)
            assert os.pread(file.fileno(), BLOCK, block * BLOCK) == cached


@pytest.fixture
def machine(nodes):
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        pytest.skip("mounting is not permitted")
    run("mount", "--make-rprivate", "/")
    with contextlib.ExitStack() as undo:
        made = Machine(nodes, undo)
        undo.callback(nodes.clean_up)
        yield made


def fill(node):
    puts = [{"put": {"key": key, "value": value}} for key, value in RECORDS.items()]
    wait_until(lambda: requests.post(node.url + "/v1/batch", json=puts, timeout=PATIENCE).ok, "a batch")
    return node


def facts():
    return {path: (s.st_ino, s.st_mode, s.st_size, s.st_ctime_ns) for path in [DATA, *DATA.parent.rglob("*")] for s in [path.lstat()]}


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_the_device_shows_values_only_without_encryption(machine, is_encrypted):
    if is_encrypted:
        machine.encrypt()
    assert fill(machine.node().start()).stop() == 0
    assert machine.shows_marker() != is_encrypted


@pytest.mark.parametrize("mode", [0o700, 0o755], ids=oct)
def test_a_start_without_the_key_names_the_cause_and_changes_nothing(machine, mode):
    machine.encrypt()
    node = fill(machine.node().start())
    Ctl(machine.nodes, node)("backup saved")
    assert node.stop() == 0
    DATA.chmod(mode)
    machine.reboot()
    before = facts()
    assert node.launch().wait_exit() == CANNOT_CREATE and "is encrypted and locked" in node.log()
    for flags in "-t", "--bootstrap", "--restore saved", "--recover-alone", "--reset-access":
        assert "is encrypted and locked" in machine(f"holdfastd --id n1 {flags} {DATA}", CANNOT_CREATE).err
    assert facts() == before
    machine.unlock()
    assert read_all(node.start()) == RECORDS


def test_a_member_is_replaced_by_an_encrypted_one_which_repairs_itself(machine):
    cluster = machine.nodes.cluster(3)
    wait_equal([fill(cluster[0]), *cluster[1:]])
    node = next(n for n in cluster if n is not leader_of(cluster))
    assert node.stop() == 0
    machine.encrypt()
    node.data, node.options["join"] = str(DATA), ",".join(n.http for n in cluster)
    node.start()
    wait_until(lambda: any("REPLACED" in n.log() for n in cluster), "the replacement")
    Ctl(machine.nodes, *cluster)("wait-ready --cluster")
    wait_equal(cluster)
    stop_and_lose_a_write(node)
    node.launch().wait_log("its records do not add up to the state hash")
    wait_repaired(cluster, node)
    assert requests.get(node.url + "/v1/kv/k0007?level=stale", timeout=PATIENCE).text == RECORDS["k0007"]
    assert not machine.shows_marker()


def test_a_restore_cannot_replace_the_directory_with_a_plain_one(machine):
    machine.encrypt()
    node = fill(machine.node().start())
    Ctl(machine.nodes, node)("backup saved")
    assert node.stop() == 0
    assert "busy" in machine(f"mv -T {DATA} {DATA}.before-restore", 1).err
    machine(f"rm -r {DATA}/*; holdfastd --id n1 --http {node.http} --peer {node.peer} --restore saved {DATA}")
    assert read_all(node.start()) == RECORDS and not machine.shows_marker()


def test_an_installation_keeps_the_encryption_and_does_not_take_a_locked_directory_for_empty(machine):
    machine.encrypt()
    machine.give_systemctl(SYSTEMCTL)
    kit = Kit(machine.nodes, 1)
    kit(f"init again 127.0.0.1 --http-port {kit.port} --peer-port {kit.peer_port}")
    del machine.ctl.env["HOLDFAST_CONFIG"]
    machine.ctl.env["HOLDFAST_ENDPOINTS"] = f"https://127.0.0.1:{kit.port}"
    use = f"holdfastctl wait-ready; holdfastctl put a {MARKER}; systemctl stop holdfast"
    machine(f"mkdir -p /etc/holdfast/conf.d; : >/run/pid; holdfastctl install prod/127.0.0.1; {use}")
    machine.reboot()
    before = facts(), inodes(pathlib.Path("/etc/holdfast"))
    for flag in "", "--set-aside":
        said = machine(f"holdfastctl install {flag} again/127.0.0.1", 1).err
        assert (facts(), inodes(pathlib.Path("/etc/holdfast"))) == before
        assert re.search("key not available|and locked", said)
    machine.unlock()
    machine(f"holdfastctl install --set-aside again/127.0.0.1; {use}")
    assert list(DATA.glob("set-aside-*/identity")) and not machine.shows_marker()


@pytest.mark.parametrize("file", ["state.db", "values.*"])
@pytest.mark.parametrize("kind", ["fscrypt", "data=journal"])
def test_a_scrub_reads_the_device_although_the_kernel_has_the_block(machine, kind, file):
    """Before Linux 7.3, ext4 serves O_DIRECT on fscrypt from its cache. With data=journal it does so on every kernel."""
    if kind == "fscrypt":
        machine.encrypt()
    else:
        machine.options += "," + kind
        machine.reboot()
    node = fill(machine.node(state_scrub="100ms").start())
    assert node.stop() == 0 and node.start().stop() == 0
    machine.reboot()  # so that the journal has no later copy of the block
    if kind == "fscrypt":
        machine.unlock()
    assert read_all(node.start()) == RECORDS
    wait_until(lambda: scrape(node).value("holdfast_scrubs_total") > 1, "scrubs of the sound state")
    (path,) = DATA.glob(f"state/{file}")
    node.freeze()
    machine.spoil_below_cache(path, path.read_bytes().index(b"k0501") // BLOCK)
    node.thaw()
    node.wait_log(rf"the state is damaged file=\S*/{path.name} ")
