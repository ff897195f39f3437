"""Nodes that serve Consul's API: those of Holdfast, and servers of Consul to hold them against. Either has `consul`, its HOST:PORT.

    ours = nodes.cluster(3, with_consul)
    theirs = start_consul(nodes, program, 3)
"""

import contextlib
import json

import requests

from nodes import Node, free_port, wait_until


def with_consul(node):
    node.consul = node.options["consul-listen"] = f"127.0.0.1:{free_port()}"
    return node


class ConsulServer(Node):
    """It listens on loopback only, and asks nobody for updates."""

    def __init__(self, nodes, node_id, program, settings):
        super().__init__(nodes, node_id, {}, program)
        self.consul, self.gossip = self.http, f"127.0.0.1:{free_port()}"
        self.data += "-consul"
        self.log_path = self.data + ".log"
        addresses = {"http": self.http, "server": self.peer, "serf_lan": self.gossip}
        ports = {name: int(address.split(":")[1]) for name, address in addresses.items()}
        self.settings = {"server": True, "node_name": node_id, "data_dir": self.data, "ports": ports | {"dns": -1, "serf_wan": -1}}
        self.settings |= {"bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "disable_update_check": True, **settings}

    def command(self):
        with open(self.data + ".json", "w", encoding="utf-8") as f:
            json.dump(self.settings, f)
        return [self.program, "agent", "-config-file", f.name]

    def wait_workers(self):
        """It has none, and serves nothing until it has joined a majority."""

    def ask(self, path):
        """The answer as JSON, or None while there is no good one."""
        with contextlib.suppress(requests.RequestException, ValueError):
            return requests.get(f"{self.url}/v1/{path}", timeout=2).json()
        return None

    def is_ready(self):
        """A session needs the health check of its node, which the leader registers."""
        return any(check["Status"] == "passing" for check in self.ask(f"health/node/{self.id}") or [])

    def leads(self):
        return self.ask("status/leader") == self.peer


def start_consul(nodes, program, count, **settings):
    """Returns the servers when they are ready. They are named like Holdfast's nodes, and end with `nodes`."""
    servers = [ConsulServer(nodes, f"n{i + 1}", program, {"bootstrap_expect": count, **settings}) for i in range(count)]
    nodes.all += servers
    for server in servers:
        server.settings |= {"retry_join": [other.gossip for other in servers if other is not server], "retry_interval": "1s"}
        server.launch(CHECKPOINT_DISABLE="1")
    wait_until(lambda: all(server.is_ready() for server in servers), "the servers of Consul", 120)
    return servers


def leader_of_consul(servers):
    return wait_until(lambda: next((server for server in servers if server.leads()), None), "a leader of Consul", 120)
