"""The commands of docs/move/NEW-MACHINES.md, as they stand, lead from a protected etcd to three protected nodes.

A machine is a directory and an address in 127.0.0.0/8. Only paths, addresses, ports and the user are replaced in the commands.
Small scripts stand in for systemctl and runuser; tests/nspawn has the real ones.
"""
# tier: full
# needs: documents

import json
import os
import re
import shutil
import signal
import subprocess
import textwrap

import pytest
from cryptography.hazmat.primitives import serialization

import documents
from credentials import PEM, Authority, write_private
from ctl_etcd_test import Etcd, wait_said
from nodes import BUILD, HTTP_WORKERS, PATIENCE, free_port, read_text

PAGE = documents.read("docs/move/NEW-MACHINES.md")
ADDRESSES = ("10.0.0.4", "10.0.0.5", "10.0.0.6")
KEYS = {"/app/color": "blue", "/service/leader": "pg1", "/registry/x": "1"}

# As the unit does, a start returns when the node is ready.
SYSTEMCTL = """#!/usr/bin/python3
import os, select, signal, socket, subprocess, sys
machine, verb = os.environ["MACHINE"], sys.argv[1]
if verb in ("stop", "restart"):
    node = os.pidfd_open(int(open(machine + "/data/lock").read()))
    signal.pidfd_send_signal(node, signal.SIGTERM)
    select.select([node], [], [])
if verb in ("start", "restart"):
    notices, log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), open(machine + "/journal", "a")
    notices.bind("")
    notices.settimeout(60)
    unit = {"NOTIFY_SOCKET": "@" + notices.getsockname()[1:].decode(), "STATE_DIRECTORY": machine + "/data"}
    subprocess.Popen(["holdfastd", "-c", machine + "/etc"], env=os.environ | unit, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    while b"READY=1" not in notices.recv(4096):
        pass
"""
RUNUSER = '#!/bin/sh\nshift 3\nexec "$@"\n'


def scripts_in(heading):
    text = documents.section(PAGE, heading).split("\n### ")[0]
    return [textwrap.dedent(script) for script in re.findall(r"```sh\n(.*?) *```", text, re.DOTALL)]


class Machine:
    """The package has just been installed, and has started its node."""

    def __init__(self, site, address):
        self.site, self.address, self.root = site, address, f"{site.nodes.directory}/{address}"
        self.variables = ""  # what earlier commands have set in the shell
        os.makedirs(f"{self.root}/etc/conf.d")
        ports = f"[http]\nlisten = 127.0.0.1:{free_port()}\nworkers = {HTTP_WORKERS}\n[peer]\nlisten = 127.0.0.1:{free_port()}\n"
        for_a_busy_machine = "[log]\nsegment = 8MiB\n[raft]\nelection = 2s\n"
        write_private(f"{self.root}/etc/holdfast.conf", f"{ports}{for_a_busy_machine}[node]\nid = host{address[-1]}\n")
        self.run("systemctl start holdfast")

    def start(self, script):
        script = self.site.localize(script).replace("/etc/holdfast", f"{self.root}/etc").replace("/var/lib/holdfast", f"{self.root}/data")
        whole = self.variables + script
        self.variables += "".join(re.findall(r"^(?:export |etcd=).*\n", script, re.MULTILINE))
        path = f"{self.site.nodes.directory}/bin:{BUILD}:{os.environ['PATH']}"
        environment = self.site.nodes.environment() | {"PATH": path, "MACHINE": self.root, "HOLDFAST_CONFIG": os.devnull}
        environment["HOLDFAST_TIMEOUT"] = f"{PATIENCE:.0f}s"
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen(["bash", "-ec", whole], bufsize=0, cwd=self.root, env=environment, start_new_session=True, **pipes)

    def finish(self, process, status=0):
        output = b"".join(process.communicate(timeout=3 * PATIENCE)).decode()
        assert process.returncode == status, output + read_text(f"{self.root}/journal")
        return output

    def run(self, script, status=0):
        return self.finish(self.start(script), status)

    def etcdctl(self, user, address, words, status=0):
        files = f"ETCDCTL_CACERT=ca.pem ETCDCTL_CERT={user}.pem ETCDCTL_KEY={user}.key"
        return self.run(f"{files} etcdctl --dial-timeout 30s --command-timeout 30s --endpoints {address} {words}", status)


class Site:
    """An etcd with client certificates and four users, and three machines that have done steps 1 and 2."""

    def __init__(self, nodes):
        self.nodes, self.authority = nodes, Authority(nodes)
        self.etcd = Etcd(nodes, authority=self.authority)
        self.ports = {port: str(free_port()) for port in ("8443", "9000", "2379", "2380")}
        os.mkdir(f"{nodes.directory}/bin")
        for name, script in {"systemctl": SYSTEMCTL, "runuser": RUNUSER}.items():
            os.chmod(write_private(f"{nodes.directory}/bin/{name}", script), 0o700)
        self.machines = [Machine(self, address) for address in ADDRESSES]
        self.first = self.machines[0]
        self.protect_etcd()
        certify, configure, self.copy, self.restore, self.check = scripts_in("Migration steps")
        self.first.run(certify)
        for machine in self.machines[1:]:
            for name in ("ca.pem", "node.pem", "node.key"):
                shutil.copy(f"{self.first.root}/{name}", machine.root)
        for machine in self.machines:
            machine.run(configure.replace("address=10.0.0.4", f"address={machine.address}"))

    def localize(self, script):
        script = re.sub(r"https://10\.0\.0\.[123]:2379", self.etcd.https, script)
        script = re.sub(r"(?<=:)(8443|9000|2379|2380)\b", lambda port: self.ports[port[0]], script)
        return script.replace("10.0.0.", "127.0.0.").replace("-o holdfast -g holdfast", f"-o {os.geteuid()} -g {os.getegid()}")

    def protect_etcd(self):
        home, key = self.first.root, self.authority.key
        write_private(f"{home}/ca.pem", self.authority.pem)
        write_private(f"{home}/ca.key", key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode())
        for user in ("root", "app", "monitor", "stranger"):
            shutil.copy(self.authority.issue(user, path=f"{home}/{user}.pem"), f"{home}/{user}.key")
        commands = [f"put {name} {value}" for name, value in KEYS.items()]
        commands += [f"user add {user}:secret" for user in ("root", "app", "monitor", "patroni")]
        for user, rights in {"app": "readwrite /app/", "monitor": "read /", "patroni": "readwrite /service/"}.items():
            commands += [f"role add {user}", f"role grant-permission {user} {rights} --prefix", f"user grant-role {user} {user}"]
        for words in [*commands, "role add root", "user grant-role root root", "auth enable"]:
            self.first.etcdctl("root", self.etcd.https, words)

    def restore_and_check(self):
        """Steps 4 and 5."""
        assert f"restored keys={len(KEYS)} " in self.first.run(self.restore)
        output = self.first.run(self.check)
        assert f"all {len(KEYS)} keys are equal" in output and "access control is on" in output
        assert "access control is off" not in output and "could not repair itself" not in output
        assert "a stranger is refused" in output and "strict rights are off" not in output


@pytest.fixture(name="site")
def site_fixture(nodes):
    return Site(nodes)


def check_protection(first):
    members = json.loads(first.run("holdfastctl members -o json"))["members"]
    assert sorted(member["id"] for member in members) == ["host4", "host5", "host6"]
    options = first.run("holdfastctl config")
    assert [options.count(option) for option in ("[cluster] join", "[peer] tls_certificate", "[http] tls_clients")] == [3, 3, 3]
    for node in (f"https://{address}:8443" for address in ADDRESSES):
        assert "blue" in first.etcdctl("monitor", node, "get /app/color")
        assert "permission denied" in first.etcdctl("monitor", node, "put /registry/x 2", status=1)
    assert "permission denied" in first.etcdctl("app", node, "put /registry/x 2", status=1)
    assert "permission denied" in first.etcdctl("monitor", node, "compaction 1", status=1)
    first.etcdctl("stranger", node, "get /app/color", status=1)
    first.etcdctl("app", node, "put /app/color green")
    first.etcdctl("stranger", node, "--user patroni:secret put /service/leader pg2")
    assert first.run("holdfastctl get /registry/x") == "1"
    settings = re.search(r"```text\n(endpoints = .*?)```", PAGE, re.DOTALL)[1].replace("/root/", "$PWD/")
    alone = "env -u ETCDCTL_CACERT -u ETCDCTL_CERT -u ETCDCTL_KEY -u HOLDFAST_ENDPOINTS HOLDFAST_CONFIG=client.conf"
    assert first.run(f"cat >client.conf <<END\n{settings}END\n{alone} holdfastctl get /registry/x") == "1"


def test_the_move_and_the_way_back(site):
    first = site.first
    follower = first.start(site.copy)
    wait_said(follower, "following etcd")
    first.etcdctl("root", site.etcd.https, "put /service/leader late")
    os.killpg(follower.pid, signal.SIGINT)
    assert re.search(r"holdfastctl: the backup has .*", PAGE)[0] in first.finish(follower)
    site.restore_and_check()
    site.etcd.process.kill()
    check_protection(first)

    mirror = "etcdctl --endpoints $HOLDFAST_ENDPOINTS make-mirror --dest-cacert ca.pem --dest-cert root.pem --dest-key root.key "
    mirror += "https://10.0.0.1:2379 &\n"
    wait = "until holdfastctl compare --etcd https://10.0.0.1:2379 --values-only; do sleep 1; done\n"
    site.etcd = Etcd(site.nodes, "back", site.authority)
    assert f"all {len(KEYS)} keys are equal" in first.run(f"{mirror}{wait}kill $!")
    assert site.etcd("Range", key=b"/app/color").kvs[0].value == b"green"


def test_the_move_from_a_snapshot_file(site):
    site.first.etcdctl("root", site.etcd.https, "snapshot save etcd.backup")
    site.first.run("".join(site.copy.splitlines(keepends=True)[:-1]))
    site.restore_and_check()
    check_protection(site.first)
