"""The ports that tests get can be used by any program."""

import socket

import nodes


def test_a_port_on_which_a_closed_connection_lingers_is_not_handed_out(monkeypatch):
    """A test that has just ended leaves such connections for a minute. Only a socket with SO_REUSEADDR could bind beside them."""
    used, unused = nodes.free_port(), nodes.free_port()
    with socket.create_server(("127.0.0.1", used)) as listener, socket.create_connection(("127.0.0.1", used)) as client:
        listener.accept()[0].close()
        assert client.recv(1) == b""
    assert nodes.is_free(used)
    monkeypatch.setattr(nodes, "claimed_ports", iter([used, unused]))
    with socket.socket() as s:
        s.bind(("127.0.0.1", nodes.free_port()))
        assert s.getsockname()[1] == unused
