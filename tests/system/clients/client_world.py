"""A cluster from holdfastctl init with an application's credentials, the faults that befall it, and the test's own view of its keys."""

import base64
import contextlib
import os
import subprocess

import pytest
import requests

from client_driver import Driver
from kits import Kit
from nodes import PATIENCE, free_port, wait_until

RIGHTS = "read,write:app/ locks,read,write:app/"


def raw(record, name):
    return base64.b64decode(record[f"{name}64"]) if f"{name}64" in record else record[name].encode()


def new_group():
    """The firewall tells processes apart by their group. Port numbers are unique among the tests that run, so they serve as ids."""
    return free_port() if os.geteuid() == 0 else None


@contextlib.contextmanager
def dropping(*matches):
    """The table goes away with the process that owns it."""
    if subprocess.run(["nft", "list", "tables"], capture_output=True).returncode != 0:
        pytest.skip("changing the firewall is not permitted")
    table, rules = f"holdfast{free_port()}", "".join(f"ip daddr 127.0.0.0/8 {match} drop; " for match in matches)
    with subprocess.Popen(["nft", "-i"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0) as firewall:
        chain = f"type filter hook output priority 0; {rules}"
        firewall.stdin.write(f"add table ip {table} {{ flags owner; chain c {{ {chain} }}; }}\n".encode())
        wait_until(lambda: table in subprocess.check_output(["nft", "list", "tables"], text=True), "the firewall's rules")
        yield


class World:
    def __init__(self, nodes, command, count=3):
        self.nodes, self.command, self.drivers = nodes, command, []
        self.kit = kit = Kit(nodes, count)
        self.groups = {host: new_group() for host in kit.hosts}
        for host in kit.hosts:
            self.start_node(host)
        kit("cert client prod app")
        self.admit()

    def start_node(self, host):
        node = self.kit.node(host)
        if group := self.groups[host]:
            node.command = lambda plain=node.command: ["setpriv", f"--regid={group}", "--clear-groups", *plain()]
        node.start()

    def admit(self):
        self.kit("wait-ready --cluster")
        self.kit(f"access set app --certificate-name urn:holdfast:client:app {RIGHTS}")

    def url(self, host):
        return f"https://{host}:{self.kit.port}"

    def environment(self, first=None, **variables):
        """For an application that has only the folder from `cert client`. It tries the host `first` first."""
        env = self.nodes.environment() | {"PATH": os.environ["PATH"], "HOLDFAST_CONFIG": str(self.kit.path / "app/client.conf")}
        if first:
            env["HOLDFAST_ENDPOINTS"] = ",".join(map(self.url, sorted(self.kit.hosts, key=lambda host: host != first)))
        return env | variables

    def driver(self, first=None, **variables):
        self.drivers.append(Driver(self.command, self.environment(first, **variables), self.nodes.directory, new_group()))
        return self.drivers[-1]

    def finish(self):
        while self.drivers:
            self.drivers.pop().finish()

    # --- The admin's view, which owes nothing to the libraries ---

    def ask(self, host, method, path, timeout=PATIENCE, who="admin", **more):
        folder = self.kit.path / who
        tls = {"verify": folder / "ca.crt", "cert": (folder / "client.crt", folder / "client.key")}
        answer = requests.request(method, self.url(host) + path, timeout=timeout, **tls, **more)
        answer.raise_for_status()
        return answer

    def leader(self):
        def find():
            for host in self.kit.hosts:
                with contextlib.suppress(requests.RequestException):
                    return self.ask(host, "GET", "/leader?timeout=500ms", timeout=1) and host

        return wait_until(find, "a leader")

    def admin(self, method, path, **more):
        return self.ask(self.leader(), method, path, **more).json()

    def store(self, prefix="app/"):
        found, query = {}, {"prefix": prefix}
        while True:
            page = self.admin("GET", "/v1/kv", params=query)
            found |= {raw(record, "key"): raw(record, "value") for record in page["keys"]}
            if not (page.get("next") or page.get("next64")):
                return found
            query |= {"after": raw(page, "next"), "revision": page["revision"]}

    def write(self, values):
        """Changes these keys at one revision, and returns that. None deletes a key."""
        steps = [{"delete": {"key": key}} if value is None else {"put": {"key": key, "value": value}} for key, value in values.items()]
        return self.admin("POST", "/v1/batch", json=steps)["revision"]

    def compact(self):
        self.admin("POST", "/v1/compact", json={"revision": self.write({"other": ""})})

    # --- Faults, each of which lasts as long as its block ---

    @contextlib.contextmanager
    def killed(self, *hosts):
        for host in hosts:
            self.kit.running[host].kill_all()
        yield
        for host in hosts:
            self.kit.running[host].start()

    @contextlib.contextmanager
    def paused(self, *hosts):
        for host in hosts:
            self.kit.running[host].freeze()
        yield
        for host in hosts:
            self.kit.running[host].thaw()

    def partitioned(self, host):
        """Clients still reach it, but its peers do not."""
        peers = f"tcp dport {self.kit.peer_port}"
        return dropping(f"ip daddr {host} {peers}", f"meta skgid {self.groups[host]} {peers}")

    def muted(self, host):
        """Requests on open connections still reach it, but its responses are lost."""
        return dropping(f"ip saddr {host} tcp sport {self.kit.port}")

    def cut_off(self, driver):
        clients = f"tcp dport {self.kit.port}"
        return dropping(f"meta skgid {driver.group} {clients}")
