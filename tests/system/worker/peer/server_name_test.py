"""A proxy that passes TLS through routes by the server name."""

import contextlib
import socket

import pytest

from credentials import Authority, new_secret, with_certificate, with_secrets
from nodes import PATIENCE, free_port


@pytest.mark.parametrize("host, sent", [("localhost", "localhost"), ("127.0.0.1", None)])
@pytest.mark.parametrize("by_secret", [False, True])
def test_a_node_names_the_host_that_it_dials(nodes, host, sent, by_secret):
    node, port = nodes.node(), free_port()
    with_secrets(node, new_secret()) if by_secret else with_certificate(node, Authority(nodes))
    node.options["members"] = f"n1={node.peer}, n2={host}:{port}"
    with socket.create_server(("127.0.0.1", port)) as proxy:
        proxy.settimeout(PATIENCE)
        node.launch()
        with contextlib.closing(proxy.accept()[0]) as call:
            head = call.recv(5, socket.MSG_WAITALL)
            hello = call.recv(int.from_bytes(head[3:]), socket.MSG_WAITALL)
    assert head[0] == 22 and (b"\0" + len(host).to_bytes(2) + host.encode() in hello) == bool(sent)
