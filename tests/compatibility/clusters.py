"""Three nodes of any store, behind one interface.

    @pytest.mark.parametrize("store", [Holdfast, Etcd])
    def test_something(nodes, store):
        cluster = store(nodes)          # started, and ready
        cluster.endpoints()             # "http://127.0.0.1:12001,http://..."
        cluster.kill_leader().start()

The members are Nodes (tests/common/nodes.py), also those of etcd and Consul: they have http, url, start(), stop(), kill_all() and freeze().
advertise(member) may return other addresses, for clients and for peers, at which the others are to reach a member.
"""

import os

import requests

import install
from consul_nodes import leader_of_consul, start_consul, with_consul
from credentials import with_https
from nodes import Node, wait_until
from under_load import is_ready, leader_of


class Cluster:
    name = None
    members = ()

    def is_ready(self, member):
        raise NotImplementedError

    def leader(self):
        """Waits for a member that leads."""
        raise NotImplementedError

    def followers(self):
        leader = self.leader()
        return [member for member in self.members if member is not leader]

    def endpoints(self):
        return ",".join(f"https://{member.https}" if member.https else member.url for member in self.members)

    def wait_ready(self):
        wait_until(lambda: all(map(self.is_ready, self.members)), f"all members of {self.name}")

    def kill_leader(self):
        """Kills (-9) all its processes, and returns it."""
        leader = self.leader()
        leader.kill_all()
        return leader

    def restart_in_turn(self, between=lambda: None):
        """A rolling restart with SIGTERM. Calls between() after each member, when all are ready again."""
        for member in self.members:
            member.stop()
            member.start()
            self.wait_ready()
            between()


class Holdfast(Cluster):
    name = "Holdfast"

    def __init__(self, nodes, authority=None, advertise=None, consul=False, **options):
        """With an Authority, endpoints() speak TLS and require its client certificates. With `consul`, each member has an address
        of that name. Options are those of Nodes.node()."""
        if authority:
            options |= {"http_tls_clients": "require", "http_tls_client_ca": authority.path}

        def prepare(node):
            if consul:
                with_consul(node)
            if advertise:
                node.options["http-advertise"], node.options["peer-advertise"] = advertise(node)
            return with_https(node, authority) if authority else node

        self.members = nodes.cluster(3, prepare, **options)
        self.wait_ready()

    def is_ready(self, member):
        return is_ready(member)

    def leader(self):
        return leader_of(self.members)


class EtcdMember(Node):
    def command(self):
        peer = f"http://{self.peer}"
        flags = {"name": self.id, "data-dir": self.data, "listen-client-urls": self.url, "advertise-client-urls": self.url}
        flags |= {"listen-peer-urls": peer, "initial-advertise-peer-urls": peer, **self.options}
        del flags["http-workers"]
        return [self.program, *(f"--{name}={value}" for name, value in flags.items())]

    def wait_workers(self):
        """It has none, and serves nothing until it has joined a majority."""

    def ask(self, method, path):
        """The answer as JSON, or {} while there is no good one."""
        try:
            answer = requests.request(method, self.url + path, json={}, timeout=2)
            return answer.json() if answer.ok else {}
        except (requests.RequestException, ValueError):
            return {}

    def leads(self):
        status = self.ask("POST", "/v3/maintenance/status")
        return "leader" in status and status["leader"] == status["header"]["member_id"]


class Etcd(Cluster):
    name = "etcd 3.5"

    def __init__(self, nodes, advertise=None, **options):
        """Options are etcd's flags, with _ for each -."""
        options = {name.replace("_", "-"): value for name, value in options.items()}
        self.members = [EtcdMember(nodes, f"etcd{i + 1}", options, install.etcd()) for i in range(3)]
        nodes.all += self.members
        peers = {}
        for member in self.members:
            http, peers[member.id] = advertise(member) if advertise else (member.http, member.peer)
            member.options |= {"advertise-client-urls": f"http://{http}", "initial-advertise-peer-urls": f"http://{peers[member.id]}"}
        for member in self.members:
            member.options["initial-cluster"] = ",".join(f"{name}=http://{peer}" for name, peer in peers.items())
            member.launch()
        self.wait_ready()

    def is_ready(self, member):
        return member.ask("GET", "/health").get("health") == "true"

    def leader(self):
        return wait_until(lambda: next((member for member in self.members if member.leads()), None), "a leader of etcd")


class Consul(Cluster):
    name = "Consul 1.7"

    def __init__(self, nodes, count=3):
        self.members = start_consul(nodes, os.path.join(install.consul(), "consul"), count, performance={"raft_multiplier": 2})

    def is_ready(self, member):
        return member.is_ready()

    def leader(self):
        return leader_of_consul(self.members)
