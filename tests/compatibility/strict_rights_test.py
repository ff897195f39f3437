"""Patroni, Vault and Kubernetes as users of a cluster with strict rights, and through the upgrade that brings them.

login_ends_test.py has Patroni on a new cluster.
"""

import os
import pathlib
import secrets
import subprocess
import sys
import time

import requests

import install
from clusters import Cluster
from control_plane import ControlPlane
from credentials import Authority
from etcd_data import serving
from etcd_users import User, span
from kubernetes_faults_test import SECONDS, check_under
from kubernetes_test import CHECKS
from launched import LAUNCHER, flags_of, initial_cluster, workers_flag
from login_ends_test import Site
from nodes import PATIENCE, ROOT, bearer, free_port, wait_until
from patroni_test import FAULT_SECONDS, Patroni
from scenario import free_ports, run_scenario
from under_load import is_ready

sys.path.append(os.path.join(ROOT, "tests/promises"))
from builds import built_tree  # noqa: E402 (it is found by the line above)

BEFORE_STRICT_RIGHTS = "fc1c027b"


class Guarded(Cluster):
    """The program etcd with access control. Kubernetes has a certificate and the role root. The others have passwords and prefixes."""

    name = "Holdfast"

    def __init__(self, nodes, program=LAUNCHER):
        self.program, self.members = program, [nodes.node(f"n{i + 1}") for i in range(3)]
        authority, key = Authority(nodes), pathlib.Path(nodes.directory, "jwt.key")
        key.write_text(secrets.token_hex(32) + "\n")
        server, client = authority.issue("127.0.0.1"), authority.issue("apiserver.example")
        self.kubernetes_flags = f"--etcd-cafile={authority.path}", f"--etcd-certfile={client}", f"--etcd-keyfile={client}"
        flags = [initial_cluster(self.members), "--bcrypt-cost=4", f"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=1h"]
        flags += [f"--cert-file={server}", f"--key-file={server}", f"--trusted-ca-file={authority.path}", "--client-cert-auth"]
        for node in self.members:
            node.https = f"127.0.0.1:{free_port()}"
            urls = f"--listen-client-urls={node.url},https://{node.https}"
            node.command = lambda node=node, urls=urls: [self.program, *flags_of(node), workers_flag(node), urls, *flags]
            node.launch()
        nobody = User(serving(self.members[0]))
        nobody.add("root"), nobody.add("apiserver.example")
        nobody.set_up("auth/user/grant", user="apiserver.example", role="root")
        nobody.add("app", ("READWRITE", "/service/", "/service0"))
        nobody.add("vault", ("READWRITE", "/", "/r"), ("READWRITE", "/t", "0"))
        nobody.set_up("auth/enable", "user name is empty")

    def is_ready(self, member):
        return is_ready(member)

    def ask(self, path, **body):
        return User(self.members[0], "root").read(path, **body)

    def settings(self, **changes):
        token = User(self.members[0], "root").headers["Authorization"]
        answer = requests.request("PUT" if changes else "GET", self.members[0].url + "/v1/settings", json=changes or None,
                                  headers=bearer(token), timeout=PATIENCE)
        return answer.ok and answer.json()


VAULT_LOGIN = {"ETCD_USERNAME": "vault", "ETCD_PASSWORD": "vault-pw"}


def test_vault(nodes):
    programs, cluster = install.from_conda("vault", "vault=2.0.1"), Guarded(nodes)
    assert cluster.settings()["strict_rights"]
    assert run_scenario(nodes, "vault.sh", f"etcd://{cluster.members[1].http}", BIN=programs, **VAULT_LOGIN) == 5


def test_kubernetes(nodes):
    programs, cluster = install.kubernetes(), Guarded(nodes)
    assert cluster.settings()["strict_rights"]
    assert run_scenario(nodes, "kubernetes.sh", cluster.endpoints(), BIN=programs, EXTRA=" ".join(cluster.kubernetes_flags)) == CHECKS


class Vault:
    """One active server, which holds its lock by a lease."""

    def __init__(self, nodes, cluster):
        port, conf = free_ports(2), pathlib.Path(nodes.directory, "vault.hcl")
        self.cluster, self.url, self.token = cluster, f"http://127.0.0.1:{port}", ""
        conf.write_text(f'disable_mlock = true\napi_addr = "{self.url}"\n'
                        f'listener "tcp" {{\naddress = "127.0.0.1:{port}"\ntls_disable = true\n}}\n'
                        f'storage "etcd" {{\naddress = "{",".join(member.url for member in cluster.members)}"\nha_enabled = "true"\n}}\n')
        environment = nodes.environment() | VAULT_LOGIN | {"HOME": nodes.directory, "DBUS_SESSION_BUS_ADDRESS": "disabled:"}
        with open(conf.with_suffix(".log"), "wb") as log:
            subprocess.Popen([install.from_conda("vault", "vault=2.0.1") + "/vault", "server", f"-config={conf}"], env=environment,
                             stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: self.ask("GET", "sys/health") == 501, "Vault", SECONDS)
        made = requests.post(self.url + "/v1/sys/init", json={"secret_shares": 1, "secret_threshold": 1}, timeout=SECONDS).json()
        self.token = made["root_token"]
        assert self.ask("POST", "sys/unseal", key=made["keys"][0]) == 200
        wait_until(lambda: self.ask("GET", "sys/health") == 200, "an active Vault", SECONDS)
        self.first_lock = self.lock()
        assert len(self.first_lock) == 1

    def ask(self, method, path, **body):
        try:
            return requests.request(method, f"{self.url}/v1/{path}", json=body or None, headers={"X-Vault-Token": self.token},
                                    timeout=SECONDS).status_code
        except requests.ConnectionError:
            return None

    def lock(self):
        return self.cluster.ask("kv/range", **span("/vault/core/lock/", "/vault/core/lock0")).get("kvs", [])

    def is_unchanged(self):
        return self.lock() == self.first_lock and self.ask("POST", "cubbyhole/a", value="b") == 204


class Patronis(Site):
    def __init__(self, nodes, cluster):
        self.ask, self.patronis = cluster.ask, []
        for role in "primary", "replica":
            self.patronis.append(Patroni(nodes, role, [member.http for member in cluster.members], username="app", password="app-pw"))
            wait_until(lambda: self.patronis[-1].role() == role, f"the {role}", 120)
        self.leader = self.record_of("leader")


def test_all_keep_their_leases_and_watches_through_the_upgrade_and_the_switch(nodes):
    cluster = Guarded(nodes, built_tree(BEFORE_STRICT_RIGHTS) + "/build/etcd")
    patronis, vault = Patronis(nodes, cluster), Vault(nodes, cluster)
    plane = ControlPlane(nodes, cluster.endpoints(), "--etcd-compaction-interval=10s", *cluster.kubernetes_flags)
    plane.start_controllers()
    early = User(cluster.members[2], "app")

    def compacts():
        revision = cluster.ask("kv/range", key="AA==")["header"]["revision"]
        wait_until(lambda: "compacted" in str(User(cluster.members[0], "root")("kv/range", key="AA==", revision=revision)),
                   "a compaction by Kubernetes", SECONDS)

    def upgrade(cluster, wait_writes):
        cluster.program = LAUNCHER
        cluster.restart_in_turn(wait_writes)
        assert not wait_until(cluster.settings, "the new feature level")["strict_rights"]
        assert cluster.settings(strict_rights=True)["strict_rights"]
        wait_writes(), compacts()
        time.sleep(FAULT_SECONDS)  # so that a lease which is no longer renewed ends

    _, watchers = check_under(upgrade, cluster, plane)
    install.tell(f"through the upgrade, the watchers of Kubernetes got {sum(watcher.events for watcher in watchers)} events")
    assert patronis.is_unchanged() and vault.is_unchanged()
    patronis.wait_until_all_see("upgraded")
    assert early.read("kv/range", **span("/service/test/leader"))["kvs"]
