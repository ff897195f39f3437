"""holdfastctl install, in a mount namespace with a mock systemctl. tests/nspawn has it under a real systemd."""
# tier: full

import os
import re
import shutil
import subprocess

import pytest

from ctl import Ctl
from kits import Kit
from nodes import wait_until

FOLDER = "prod/127.0.0.1"
OTHER = "again/127.0.0.1"
DATA = "/var/lib/holdfast"
SYSTEMCTL = f"""#!/bin/sh
pid=$(cat /run/pid)
runs() {{ [ -e "/proc/$pid/exe" ]; }}
case "$*" in
*is-active*) runs;;
start*) [ ! -e /run/broken ] || exit 1
    STATE_DIRECTORY={DATA} setsid holdfastd -c /etc/holdfast --cluster-listen-first=1ms >>/run/log 2>&1 &
    echo $! >/run/pid;;
stop*) runs && kill $pid; while runs; do sleep 0.02; done; : >/run/pid;;
reload*) holdfastd --reload $pid;;
esac
"""


class Host:
    """A machine whose /etc, /run and /var/lib are folders in the test's directory."""

    def __init__(self, nodes):
        self.kit = Kit(nodes, 1)
        self.kit(f"init again 127.0.0.1 --http-port {self.kit.port} --peer-port {self.kit.peer_port}")
        self.root = self.kit.path.parent
        self.data = self.root / DATA[1:]
        self.mounts = ["/etc", "/run", "/var/lib"]
        for folder in "etc/holdfast/conf.d", "run/systemd/system", self.data:
            (self.root / folder).mkdir(parents=True)
        self.append("etc/passwd", "holdfast:x:0:0::/:/bin/false\n")
        self.append("run/pid", "")
        for name, script in ("systemctl", SYSTEMCTL), ("journalctl", "#!/bin/sh\necho the journal\n"):
            self.append(name, script)
            (self.root / name).chmod(0o755)

    def append(self, path, text):
        with open(self.root / path, "a") as f:
            f.write(text)

    def __call__(self, line, status=0):
        print("#", line)
        script = "".join(f"mount -n --bind .{path} {path}; " for path in self.mounts) + f"unset HOLDFAST_CONFIG; {line}"
        words, pipe = ["unshare", "--mount", "sh", "-ec", script], subprocess.PIPE
        return Ctl.finish(subprocess.Popen(words, 0, None, pipe, pipe, pipe, env=self.kit.env, cwd=self.root), status)

    def install(self, words):
        return self(f"holdfastctl install {words}; holdfastctl wait-ready -e https://127.0.0.1:{self.kit.port}")

    def fill(self):
        assert "and started" in self.install(FOLDER).out
        self("holdfastctl put a 1")

    def keys(self):
        return self("holdfastctl list").out.split()

    def refusal(self, words):
        """What an installation says that must fail, and must touch neither the configuration nor the service."""
        def facts():
            return inodes(self.root / "etc"), (self.root / "run/pid").read_text()

        before, said = facts(), self(f"holdfastctl install {words}", 1).err
        assert facts() == before
        return said


def inodes(folder):
    return {path.relative_to(folder): path.lstat().st_ino for path in folder.rglob("*")}


@pytest.fixture
def host(nodes):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        pytest.skip("mounting is not permitted")
    made = Host(nodes)
    yield made
    made("systemctl stop holdfast; [ ! -e /run/log ] || cat /run/log")


def test_an_update_restarts_the_node_only_if_it_must(host):
    host.fill()
    host.kit("cert renew prod")
    assert "and reloaded" in host.install(FOLDER).out
    host(f"cmp {FOLDER}/node.crt /etc/holdfast/node/node.crt")
    host.kit("cert node prod 127.0.0.2")
    assert "and restarted" in host.install(FOLDER).out
    host("systemctl stop holdfast; touch /run/broken")
    assert "the journal" in host(f"holdfastctl install {FOLDER}", 1).err
    host("rm /run/broken")
    assert "and started" in host.install(FOLDER).out
    assert host.keys() == ["a"]


def test_no_running_member_is_set_aside(host):
    host.fill()
    host("cp -r prod grown; holdfastctl cert node grown 127.0.0.2")
    for folder in FOLDER, "grown/127.0.0.2":
        assert "runs 127.0.0.1 of the same cluster" in host.refusal(f"--set-aside {folder}")
    assert host.keys() == ["a"]
    host("systemctl stop holdfast")
    before = inodes(host.data)
    host.install(f"--set-aside {FOLDER}")
    assert [inodes(aside) for aside in host.data.parent.glob("*.set-aside-*")] == [before] and host.keys() == []


def test_an_interrupted_move_within_a_volume_is_continued(host):
    host.mounts.append(DATA)
    host.fill()
    host("systemctl stop holdfast")
    before = inodes(host.data)
    # A mount point cannot be renamed, so each attempt gets one file further.
    for name in sorted(path.name for path in host.data.iterdir() if not path.is_symlink()):
        assert "busy" in host(f"mount -n --bind {DATA}/{name} {DATA}/{name}; holdfastctl install --set-aside {OTHER}", 1).err
        assert "--set-aside" in host.refusal(OTHER)
    (host.data / "lock").touch()  # as a start of the node does
    host.install(f"--set-aside {OTHER}")
    aside, = host.data.glob("set-aside*")
    assert inodes(aside).items() > before.items() and host.keys() == []


def test_the_data_of_an_open_node_is_never_kept(host, nodes):
    node = nodes.node("127.0.0.1").start()
    Ctl(nodes, node)("put a 1")
    node.stop()
    os.rename(node.data, host.data)
    for flag in "", "--keep-data":
        assert "data of an earlier node (127.0.0.1)" in host.refusal(f"{flag} {FOLDER}")
    assert "moved the old data" in host.install(f"--set-aside {FOLDER}").out and host.keys() == []


def test_an_unused_node_is_replaced_without_an_option(host):
    host.kit(f"init waiting 127.0.0.2 127.0.0.3 127.0.0.4 --http-port {host.kit.port} --peer-port {host.kit.peer_port}")
    host("holdfastctl install waiting/127.0.0.2")
    wait_until((host.data / "identity").exists)
    host.fill()


def test_a_folder_of_other_cas_keeps_the_data_only_when_asked(host):
    host.append(f"{FOLDER}/holdfast.conf", "[log]\njson = yes\n")
    host.fill()
    assert "another run of init" in host.refusal(OTHER)
    assert "previously installed directory set [log] json" in host.install(f"--keep-data {OTHER}").err
    shutil.rmtree(host.root / "etc/holdfast")
    host.install(f"--keep-data {OTHER}")
    assert host.keys() == ["a"]


def test_no_folder_leaves_the_data_behind(host):
    host("cp -r prod plain")
    host.append(f"{FOLDER}/holdfast.conf", f"[node]\ndata = {DATA}/own\n")
    host.fill()
    assert f"data is in {DATA}/own" in host.refusal("plain/127.0.0.1")


def test_a_wrong_folder_or_machine_is_refused(host):
    assert "not a node's directory" in host.refusal("prod")
    for mistake, said in [
        (r"printf '[node]\nid = n1\n' >/etc/holdfast/conf.d/old.conf", "old.conf:2 sets [node] id"),
        (f": >{FOLDER}/node.key", "no private key"),
        ("mkdir /etc/holdfast/node", "node is in the way"),
        ("touch /etc/holdfast/conf.d/00-node.conf", "00-node.conf is in the way"),
        ("rmdir /run/systemd/system", "does not run systemd"),
    ]:
        host(mistake)
        assert said in host.refusal(FOLDER)


def test_a_private_file_stays_private_whatever_its_name(host):
    host.append(f"{FOLDER}/with-key.crt", "secret")
    (host.root / FOLDER / "with-key.crt").chmod(0o600)
    host.install(FOLDER)
    assert host("cd /etc/holdfast/node; stat -c %a with-key.crt ca.crt").out.split() == ["640", "644"]


def ship_and_lose(host, *keys):
    """The node ships these keys, and then its machine is a new one."""
    for key in keys:
        host(f"holdfastctl put {key} 1")
    host(f"holdfastctl backup --check; systemctl stop holdfast; rm -r {DATA}/* /etc/holdfast/node* /etc/holdfast/conf.d/*")


@pytest.fixture
def shipping_host(host):
    (host.root / "etc/systemd/system").mkdir(parents=True)
    (host.root / "target").mkdir()
    host.kit(f"init prod --backup {host.root}/target")
    host.install(FOLDER)
    return host


def test_a_restore_needs_only_the_folder_and_the_key_and_leaves_no_copy_of_that(shipping_host):
    host, restore = shipping_host, f"--restore --identity - {FOLDER} <prod/backup.key"
    assert f"ReadWritePaths=-{host.root}/target\n" in (host.root / "etc/systemd/system/holdfast.service.d/backup-paths.conf").read_text()
    host("holdfastctl put a 1")
    assert "stop it first" in host.refusal(restore)
    ship_and_lose(host, "b")
    assert "the backup is encrypted" in host(f"holdfastctl install --restore {FOLDER}", 2).err
    said = host(f"age-keygen 2>/dev/null | holdfastctl install --restore --identity - {FOLDER}", 1).err
    assert "another key" in said and "the node is stopped" in said and (host.root / "run/pid").read_text() == ""
    assert "restored keys=2" in host.install(restore).out and host.keys() == ["a", "b"]
    assert "the key opens" in host("holdfastctl backup --check --identity prod/backup.key").out
    host("! grep -rs AGE-SECRET-KEY /etc /var/lib /run")

    ship_and_lose(host, "c")
    choice = host(f"holdfastctl install {restore}", 1).err
    ends = {name: int(last) for name, last in re.findall(r"; (\S+) has revisions \d+ to (\d+)", choice)}
    host.install(f"--from {host.root}/target/{max(ends, key=ends.get)} {restore}")
    assert len(ends) == 2 and host.keys() == ["a", "b", "c"]


def test_a_restore_takes_a_file_and_sets_data_aside_only_if_told(shipping_host):
    host, restore = shipping_host, f"--restore --from old.age --identity prod/backup.key {FOLDER}"
    host("holdfastctl put a 1; holdfastctl backup --recipients prod/backup.key old.age; holdfastctl put b 1; systemctl stop holdfast")
    assert "--set-aside moves it away before the restore" in host.refusal(restore)
    assert "moved the old data" in host.install(f"--set-aside {restore}").out and host.keys() == ["a"]


def test_a_machine_that_overrides_the_shared_backup_is_named(shipping_host):
    shipping_host.append("etc/holdfast/conf.d/old.conf", f"[backup]\ntarget = {shipping_host.root}\n")
    assert "old.conf:2 overrides [backup] target of the directory being installed" in shipping_host.install(FOLDER).err


def test_a_folder_that_replaces_the_target_or_a_recipient_says_so(host):
    (host.root / "etc/systemd/system").mkdir(parents=True)
    for name in "old", "new":
        (host.root / name).mkdir()
    recipient = host("age-keygen 2>/dev/null | age-keygen -y").out.strip()
    host.append("etc/holdfast/holdfast.conf", f"[backup]\ntarget = {host.root}/old\nrecipients = {recipient}\n")
    host.install(FOLDER)
    host.kit(f"init prod --backup {host.root}/new")
    said = host.install(FOLDER).err
    assert f"target was {host.root}/old" in said and f"{recipient} is no longer among" in said
    assert "[backup]" not in host.install(FOLDER).err


def test_a_standby_is_updated_without_a_wait_for_readiness(shipping_host):
    host, install = shipping_host, f"holdfastctl init prod; holdfastctl install {FOLDER}"
    ship_and_lose(host, "a")
    host.append(f"{FOLDER}/holdfast.conf", f"[backup]\nfollow = {host.root}/target\n")
    host(install)
    wait_until(lambda: "standby at revision 2" in host("holdfastctl doctor || true").out, "the standby's state")
    assert "reloaded" in (said := host(install)).out and "not ready" not in said.err
    host.append(f"{FOLDER}/holdfast.conf", "[log]\nsegment = 32MiB\n")
    assert "restarted" in host(install).out


def test_the_key_of_a_standby_leaves_its_machine_with_follow(host):
    (host.root / "etc/systemd/system").mkdir(parents=True)
    host.kit(f"init prod --backup {host.root}")
    conf = host.root / FOLDER / "holdfast.conf"
    host.append(conf, "[backup]\nfollow = /nowhere\n")
    host(f"holdfastctl init prod; holdfastctl install {FOLDER}; grep -q AGE-SECRET-KEY /etc/holdfast/node/backup.key")
    host(f"sed -i /^follow/d {conf}; systemctl stop holdfast; rm -rf {DATA}/*; holdfastctl init prod")
    assert "previously installed directory" not in host(f"holdfastctl install {FOLDER}").err
    host("ls -d /etc/holdfast/node.before-*; ! grep -r AGE-SECRET-KEY /etc")
