"""In etcd mode, a member that can only dial out takes part, as in etcd."""
# needs: root

import pytest

from etcd_repair_test import put
from etcd_users import User
from firewall import closed_port
from launched import initial_cluster, launch, launch_cluster
from nodes import port_of, wait_until


def on_its_own_host(node):
    """Its calls come from 127.0.0.1 all the same, as through a NAT."""
    node.peer = f"127.0.0.1{node.id[1]}:{port_of(node.peer)}"
    return node


@pytest.mark.parametrize("verdict", ["tcp flags syn drop", "reject with tcp reset"])
def test_a_member_behind_a_firewall_is_part_of_the_quorum(nodes, verdict):
    a, b, c = launch_cluster(nodes, 3, prepare=on_its_own_host)
    put(User(b), "before")
    b.stop()
    with closed_port(port_of(b.peer), verdict):
        put(User(b.launch()), "with all")
        c.stop()
        put(User(a), "without n3")
        wait_until(lambda: f"cannot connect to node n2 at {b.peer}, so" in a.log(), "the warning")


def test_it_founds_a_cluster(nodes):
    members = a, b = nodes.node("n1"), nodes.node("n2")
    with closed_port(port_of(b.peer)):
        for node in members:
            launch(node, initial_cluster(members))
        put(User(a), "first")
