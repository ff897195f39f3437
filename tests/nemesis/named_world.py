"""Worlds whose members know each other only by DNS names, and change their addresses as pods do.

A node has two addresses. The clients use the one that stays. The other members use the one that moves, under the name ID.db.test,
which the node advertises on both ports. Its certificates have only names.

The clusters take turns: plain text, a secret and certificates, under holdfastd and in etcd mode. There --peer-auto-tls stands for the
secret. The workloads are register, set, counter and etcd register. The resolver waits longer for an answer than the test does, so a
node that waits for a hanging lookup fails the round.
"""

import itertools
import pathlib

import requests

import world as worlds
from credentials import Protection, with_certificate, with_secrets, write_private
from etcd_members import call
from launched import LAUNCHER
from name_server import NameServer
from nodes import PATIENCE, wait_until
from world import run

DOMAIN = "db.test"
NAME_SERVER = worlds.CLIENTS.split("/")[0]
HTTP_PORT, HTTPS_PORT, PEER_PORT = 8080, 8443, 9000
# Few, so that a node often gets one that another has had.
MOVING_ADDRESSES = [f"10.77.1.{number}" for number in range(1, 10)]


class NamedProtection(Protection):
    def __call__(self, node):
        if self.give is with_secrets:
            with_secrets(node, *self.trusted)
        else:
            with_certificate(node, *self.trusted, name=node.host)
            del node.options["peer-tls-names"]  # founders need none
        for_clients = f"{node.id}.clients.test"
        node.nodes.names.set(for_clients, node.address)
        node.https = f"{for_clients}:{HTTPS_PORT}"
        own = self.https.issue(node.host, for_clients, path=node.data + ".https")
        node.options |= {"http-tls-certificate": own, "http-tls-key": own, "cluster-tls-ca": self.https.path}
        node.options["http-advertise"] = f"https://{node.host}:{HTTPS_PORT}"
        return node


class NamedNode(worlds.Node):
    def __init__(self, world, node_id, options, program):
        super().__init__(world, node_id, options, program)
        self.listen_host = "0.0.0.0"
        self.moving_address = None
        self.rename(f"{node_id}.{DOMAIN}")
        self.move_to(MOVING_ADDRESSES[self.number - 1])
        self.publish()

    def rename(self, name):
        self.peer = f"{name}:{PEER_PORT}"
        self.options |= {"peer-advertise": self.peer, "http-advertise": f"http://{name}:{HTTP_PORT}"}

    def give_up_address(self):
        """Returns it."""
        address, self.moving_address = self.moving_address, None
        run("ip", "-n", self.id, "address", "delete", f"{address}/24", "dev", "eth0")
        return address

    def move_to(self, address):
        """Its record stays as it is."""
        self.moving_address = address
        run("ip", "-n", self.id, "address", "add", f"{address}/24", "dev", "eth0")
        for node in self.nodes.all:  # as a gratuitous ARP would tell them
            run("ip", "-n", node.id, "neighbour", "flush", "to", address)

    def publish(self):
        self.nodes.names.set(self.host, self.moving_address)


class NamedWorld(worlds.World):
    NODE, PROTECTION = NamedNode, NamedProtection
    # Names decide who reaches whom. The other workloads would add time, and no other way to fail.
    WORKLOADS = ("register", "set", "counter", "etcd register")

    def before_nodes(self):
        target = pathlib.Path("/etc/resolv.conf").resolve()
        if target.is_relative_to("/run"):  # which is empty here
            target.parent.mkdir(parents=True, exist_ok=True)
            target.touch()
        self.names = NameServer(self.directory, NAME_SERVER, has_namespace=True)
        self.generations = itertools.count(2)

    def traits(self):
        return [*super().traits(), "names"]

    def free_addresses(self):
        return [address for address in MOVING_ADDRESSES if all(node.moving_address != address for node in self.all)]

    def replace(self, lost, live):
        """A new machine with a new name and an empty disk takes the id of one that is lost. The live nodes keep their command lines."""
        self.remove(lost, live)
        lost.rename(f"{lost.id}-{next(self.generations)}.{DOMAIN}")
        lost.publish()
        self.protect(lost).empty_disk()
        self.let_join(lost, live)

    def remove(self, lost, live):
        def is_removed():
            return requests.delete(f"{live[0].url}/v1/members/{lost.id}", timeout=PATIENCE).status_code in (200, 404)

        wait_until(is_removed, f"the removal of {lost.id}")

    def let_join(self, new, live):
        if self.tls == "certificates":  # docs/operate/SECURITY.md "With certificates"
            write_private(self.conf, f"[peer]\ntls_names = *.{DOMAIN}\n")
            for node in live:
                node.hang_up()
        new.options.pop("members", None)
        new.options["join"] = ", ".join(node.options["http-advertise"] for node in live)
        new.launch()

    def dissolve(self):
        self.names.close()
        super().dissolve()


class EtcdNode(NamedNode):
    """It takes its flags from its options. In the place of a secret, it makes its own certificate for the peer port."""

    FLAGS = {"peer-tls-certificate": "peer-cert-file", "peer-tls-key": "peer-key-file", "peer-tls-ca": "peer-trusted-ca-file",
             "http-tls-certificate": "cert-file", "http-tls-key": "key-file", "http-advertise": "advertise-client-urls"}
    FLAGS |= {name: f"holdfast-{name}" for name in ("http-workers", "log-segment", "log-budget", "raft-image-rate", "limits-request")}

    def peer_url(self, address=None):
        return f"{'https' if self.nodes.tls else 'http'}://{address or self.peer}"

    def command(self):
        flags = {flag: self.options[name] for name, flag in self.FLAGS.items() if name in self.options}
        flags |= {"name": self.id, "data-dir": self.data, "election-timeout": 500, "heartbeat-interval": 50}
        flags["listen-client-urls"] = f"http://{self.bound(self.http)}" + (f",https://{self.bound(self.https)}" if self.https else "")
        flags |= {"listen-peer-urls": self.peer_url(self.bound(self.peer)), "initial-advertise-peer-urls": self.peer_url()}
        listed = (member.split("=") for member in self.options["members"].split(", "))
        flags["initial-cluster"] = ",".join(f"{name}={self.peer_url(address)}" for name, address in listed)
        flags["initial-cluster-state"] = self.options.get("initial-cluster-state", "new")
        if self.nodes.tls:
            flags["peer-auto-tls" if self.nodes.tls == "secret" else "peer-client-cert-auth"] = "true"
        return ["ip", "netns", "exec", self.id, LAUNCHER, *(f"--{flag}={value}" for flag, value in flags.items())]

    def wait_workers(self):
        self.wait_log("all workers have started")


class EtcdWorld(NamedWorld):
    NODE = EtcdNode

    def traits(self):
        return [*super().traits(), "etcd mode"]

    @staticmethod
    def members(node):
        return wait_until(lambda: call(node, "cluster/member/list", linearizable=True).get("members"), "the members")

    def remove(self, lost, live):
        def is_removed():
            found = [member["ID"] for member in self.members(live[0]) if member["peerURLs"] == [lost.peer_url()]]
            return not found or "header" in call(live[0], "cluster/member/remove", ID=found[0])

        wait_until(is_removed, f"the removal of {lost.id}")

    def let_join(self, new, live):
        def is_added():
            call(live[0], "cluster/member/add", peerURLs=[new.peer_url()])
            return any(member["peerURLs"] == [new.peer_url()] for member in self.members(live[0]))

        wait_until(is_added, f"a place for {new.id}")
        new.options["members"] = ", ".join(f"{node.id}={node.peer}" for node in self.all)
        new.options["initial-cluster-state"] = "existing"
        new.launch()
