"""Machines with systemd and DNS names in a network of their own, and the manual's way to a secure cluster on them.

The test's thread enters that network, and is the operator's workstation. Its scp and ssh are scripts that enter a machine's
namespaces, so the commands of the manual and those that holdfastctl prints run as they are.
"""

import concurrent.futures
import contextlib
import ctypes
import http.client
import itertools
import json
import os
import shutil
import ssl
import subprocess
import threading
import time

from documents import scripts_of
from name_server import NameServer
from nodes import read_text, wait_all_workers, wait_until

CLONE_NEWNET = 0x40000000
NETWORK, DOMAIN = "10.77.0", "example.com"
RUNBOOKS = "docs/operate/RUNBOOKS.md"
TOOLS = {
    "ssh": """[ "$1" != -t ] || shift; host=$1; shift
        exec nsenter --all --target "$(cat "${0%/*}/$host.pid")" env -i PATH=/usr/local/bin:/usr/bin sh -c "cd /root; ${*#sudo }" """,
    "scp": """tar -c -C "${2%/*}" "${2##*/}" | ssh -t "${3%:}" tar -x""",
}
ATTEMPTS = (
    ("GET", "/v1/kv/greeting?level=stale", None),
    ("PUT", "/v1/kv/stranger", "x"),
    ("POST", "/v3/kv/range", '{"key": "AA==", "range_end": "AA==", "serializable": true}'),
    ("POST", "/v3/kv/put", '{"key": "c3RyYW5nZXI="}'),
    ("GET", "/set?key=stranger&val=x", None),
    ("GET", "/v1/backup?level=stale", None),
)


def sh(script):
    subprocess.run(["sh", "-ec", script], check=True, timeout=60)


class Site:
    def __init__(self, stack, place, programs, new_machine, equip):
        self.stack, self.place, self.new_machine, self.equip = stack, place, new_machine, equip
        self.machines, self.ends, self.numbers = {}, {}, itertools.count(11)
        self.names = stack.enter_context(contextlib.closing(NameServer(place, f"{NETWORK}.1", resolver="")))
        self.env = {"PATH": f"{place}/tools:{programs}:{os.environ['PATH']}", "HOME": str(place), "HOLDFAST_TIMEOUT": "30s"}
        (place / "tools").mkdir()
        for name, script in TOOLS.items():
            (place / "tools" / name).write_text(f"#!/bin/sh\n{script}\n")
            (place / "tools" / name).chmod(0o755)

    def boot(self, name):
        """A new machine with Holdfast, at a new address. It gets the name, and any older one of that name is turned off."""
        if name in self.ends:
            self.machines.pop(name)
            self.ends[name].close()
        number = next(self.numbers)
        self.ends[name] = self.stack.enter_context(contextlib.ExitStack())
        machine = self.ends[name].enter_context(self.new_machine(f"{name}-{number}"))
        pid = machine.first_pid = machine.leader()
        sh(f"ip link add veth{number} type veth peer name eth0 netns {pid}; ip link set veth{number} master switch up")
        sh(f"nsenter -n -t {pid} sh -ec 'ip address add {NETWORK}.{number}/24 dev eth0; ip link set eth0 up'")
        machine.must(f"rm -f /etc/resolv.conf; echo nameserver {NETWORK}.1 >/etc/resolv.conf")
        (self.place / f"tools/{name}.{DOMAIN}.pid").write_text(str(pid))
        self.names.set(f"{name}.{DOMAIN}", f"{NETWORK}.{number}")
        self.machines[name] = machine
        self.equip(machine)
        return machine

    def run(self, script, status=0):
        """Runs it on the workstation, and returns all that it printed."""
        how = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        done = subprocess.run(["bash", "-ec", script], cwd=self.place, env=self.env, timeout=300, check=False, **how)
        assert done.returncode == status, f"{script}\n{done.stdout}"
        return done.stdout

    def install_as_printed(self, printed):
        commands = [line for line in printed.splitlines() if line.startswith("  scp ")]
        assert commands, printed
        return self.run("\n".join(commands))

    def wait_voters(self, count):
        def roles():
            return [member["role"] for member in json.loads(self.run("holdfastctl members -o json"))["members"]]

        wait_until(lambda: roles() == ["voter"] * count, f"{count} voters")
        self.run("holdfastctl wait-ready --cluster")

    def pids(self):
        return [machine.must("systemctl show -p MainPID holdfast") for machine in self.machines.values()]


@contextlib.contextmanager
def site_of(place, programs, new_machine, equip):
    """programs: the folder of the workstation's holdfastctl. equip(machine) installs Holdfast on a booted new_machine(name)."""
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net", "rb") as home, contextlib.ExitStack() as stack:
        assert libc.unshare(CLONE_NEWNET) == 0
        stack.callback(libc.setns, home.fileno(), CLONE_NEWNET)
        sh("ip link set lo up; ip link add switch address 02:00:00:00:00:01 type bridge; ip link set switch up")
        sh(f"ip address add {NETWORK}.1/24 dev switch")
        site = Site(stack, place, programs, new_machine, equip)
        try:
            yield site
        except AssertionError:
            for name, machine in site.machines.items():
                print(f"--- {name}\n{machine.run('journalctl -o cat -n 40 -u holdfast').stdout}")
            raise


@contextlib.contextmanager
def repeated(*steps):
    """Repeats each step in a thread during the block, and raises what it has raised."""
    over = threading.Event()

    def repeat(step):
        while not over.wait(0.05):
            step()

    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            over.set()
            for one in running:
                one.result()


class Stranger:
    """Tries to read and write keys without credentials, on every port that a machine has or is about to open."""

    def __init__(self, site, name):
        self.site, self.name, self.statuses, self.count = site, name, set(), 0
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE

    def ports(self):
        found = {8080, 8443, 9000}
        with contextlib.suppress(KeyError, OSError):
            for table in "tcp", "tcp6":
                rows = [row.split() for row in read_text(f"/proc/{self.site.machines[self.name].first_pid}/net/{table}").splitlines()]
                found |= {int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A"}
        return found

    def __call__(self):
        for attempt, port, has_tls in itertools.product(ATTEMPTS, self.ports(), (True, False)):
            connection = http.client.HTTPConnection(f"{self.name}.{DOMAIN}", port, timeout=1)
            self.count += 1
            time.sleep(0.01)
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
                connection.connect()
                if has_tls:
                    connection.sock = self.context.wrap_socket(connection.sock)
                connection.request(*attempt)
                self.statuses.add(connection.getresponse().status)


class Writer:
    """An application with its own copy of its folder. None of its writes may fail."""

    def __init__(self, site):
        self.site, self.keys, self.copies = site, [], itertools.count()
        site.run(site.run("holdfastctl cert client prod shop").splitlines()[1])
        self.take_folder()

    def take_folder(self):
        self.folder = shutil.copytree(self.site.place / "prod/shop", self.site.place / f"shop-{next(self.copies)}")

    def __call__(self):
        key = f"shop/{len(self.keys):06}"
        self.site.run(f"holdfastctl --config {self.folder}/client.conf put {key} x")
        self.keys.append(key)

    def wait_writes(self):
        wanted = len(self.keys) + 5
        wait_until(lambda: len(self.keys) >= wanted, "more writes")


def set_up(site):
    init, install, use = scripts_of("docs/operate/INSTALL.md", "Three machines")
    began = time.monotonic()
    printed = site.run(init)
    assert [line.strip().replace("sudo ", "") for line in printed.splitlines() if " scp " in line] == install.splitlines()
    print(printed + site.run(install) + site.run(use))
    print(f"# {1 + 2 * len(install.splitlines())} commands, and {time.monotonic() - began:.1f} s until the first write")
    site.env["HOLDFAST_CONFIG"] = f"{site.place}/prod/admin/client.conf"
    for machine in site.machines.values():
        assert machine.must("holdfastctl get greeting") == "hello"
        assert machine.must("stat -c '%a %U %G' /etc/holdfast/node/node.key") == "640 root holdfast\n"
        machine.must("systemctl is-enabled holdfast")


def repair_damage(site, _):
    machine = site.machines["kv2"]
    machine.must("systemctl stop holdfast; dd if=/dev/urandom of=$(ls /var/lib/holdfast/log/*.log | head -1) bs=64 count=1 conv=notrunc")
    machine.must("systemctl start holdfast")
    site.wait_voters(3)
    assert "damaged" in machine.must("ls /var/lib/holdfast")


def replace_machine(site, _):
    site.boot("kv3")
    assert "holdfast_window_floor" in site.run("".join(scripts_of(RUNBOOKS, "Replace a dead node")))
    site.wait_voters(3)


def add_and_remove(site, _):
    add, remove = scripts_of(RUNBOOKS, "Add or remove a node")
    site.boot("kv4")
    assert site.install_as_printed(site.run(add)).count("and restarted") == 3
    site.wait_voters(4)
    site.install_as_printed(site.run(remove))
    site.wait_voters(3)
    site.machines.pop("kv4")
    site.run("grep -r kv4 prod --exclude-dir=ca --include='*.conf' --include='*.yml'", status=1)


def served_certificates(site):
    served = {name: ssl.get_server_certificate((f"{name}.{DOMAIN}", 8443)) for name in site.machines}
    return set(served.values()), {read_text(site.place / f"prod/{name}.{DOMAIN}/node.crt") for name in served}


def renew_certificates(site, _):
    pids, (before, _) = site.pids(), served_certificates(site)
    renew, check = scripts_of(RUNBOOKS, "Renew certificates")
    printed = site.run(renew)
    assert site.run(check, status=9).count("its certificate differs") == 3
    site.install_as_printed(printed)
    site.run(check)
    wait_all_workers(lambda: set.__eq__(*served_certificates(site)), "the new certificates")
    assert not before & served_certificates(site)[0] and site.pids() == pids


def replace_ca(site, writer):
    pids = site.pids()
    site.run("cp -r prod stolen; rm prod/ca/current/*.key")
    *steps, check = scripts_of(RUNBOOKS, "Replace the CA")
    for step in steps:
        printed = site.run(step)
        writer.take_folder()
        writer.wait_writes()
        site.install_as_printed(printed)
        writer.wait_writes()
    site.run(check)
    assert site.pids() == pids
    for folder in "admin", f"kv1.{DOMAIN}":
        theft = f"holdfastctl --config stolen/{folder}/client.conf --tls-ca prod/admin/ca.crt --timeout 2s get greeting"
        assert "hello" not in site.run(f"! {theft}")


def follow_the_manual(site):
    strangers = [Stranger(site, name) for name in ("kv1", "kv2", "kv3")]
    with repeated(*strangers):
        for stranger in strangers:
            site.boot(stranger.name)
        set_up(site)
        writer = Writer(site)
        with repeated(writer):
            for procedure in repair_damage, replace_machine, add_and_remove, renew_certificates, replace_ca:
                procedure(site, writer)
                writer.wait_writes()
                print(f"# {procedure.__name__}: {len(writer.keys)} writes so far, and none has failed")
    for name in site.machines:
        assert site.run(f"holdfastctl -e {name}.{DOMAIN}:8443 list").split() == ["greeting", *writer.keys]
    found = json.loads(site.run("holdfastctl -o json doctor --read-only || true"))["findings"]
    assert {finding["code"] for finding in found} - {"cpu", "disk_sluggish", "disk_low"} == {"no_backup"}, found
    for stranger in strangers:
        print(f"# {stranger.name} has answered {stranger.count} attempts without credentials with {sorted(stranger.statuses)}")
        assert 401 in stranger.statuses and min(stranger.statuses) >= 400
    # The rig can fail.
    site.run("holdfastctl access disable")
    wait_until(lambda: strangers[0]() or 200 in strangers[0].statuses, "the stranger's success in an open cluster")
