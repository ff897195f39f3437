"""The ports that tests get can be used by any program."""

import socket
import subprocess
import sys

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


def test_a_process_is_alive_while_any_of_its_threads_can_hold_a_port():
    """The threads of a killed worker end one by one. etcd, started in its place, tries its ports only once."""
    port = nodes.free_port()
    program = (
        f"import ctypes, os, socket, threading; listener = socket.create_server(('127.0.0.1', {port}));"
        "threading.Thread(target=os.read, args=(0, 1)).start(); ctypes.CDLL(None).pthread_exit(None)"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE) as process:
        try:
            nodes.wait_until(lambda: "State:\tZ" in nodes.read_text(f"/proc/{process.pid}/status"), "the end of its main thread")
            assert not nodes.is_free(port) and nodes.is_alive(process.pid)
        finally:
            process.kill()
        nodes.wait_until(lambda: not nodes.is_alive(process.pid), "its death")
        assert nodes.is_free(port)
