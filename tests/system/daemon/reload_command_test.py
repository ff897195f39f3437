"""holdfastd --reload PID: a reload whose outcome the caller learns."""

import os
import signal
import socket
import subprocess

from nodes import BUILD, PATIENCE, wait_until
from reload_test import Configured


def reload_command(pid):
    return [os.path.join(BUILD, "holdfastd"), "--reload", str(pid)]


def reload(pid):
    done = subprocess.run(reload_command(pid), capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
    return done.returncode, done.stdout + done.stderr


def test_a_refused_reload_fails_and_says_why(nodes):
    c = Configured(nodes)
    c.start()
    pid, workers = c.node.process.pid, c.node.workers()
    garbage = os.path.join(nodes.directory, "garbage.pem")
    with open(os.open(garbage, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write("no certificate\n")
    for changes, why in [
        ({"log_segment": "1MiB"}, "[log] segment: it cannot change while the node runs"),
        ({"log_levle": "info"}, "there is no option [log] levle"),
        ({"peer_tls_certificate": garbage, "peer_tls_key": garbage, "peer_tls_ca": garbage}, "garbage.pem"),
    ]:
        c.write(**changes)
        code, said = reload(pid)
        assert code == 78 and "the configuration was not reloaded" in said and why in said, said
        c.write(**dict.fromkeys(changes))
    assert c.node.workers() == workers

    c.write(raft_election="400ms")
    code, said = reload(pid)
    assert code == 0 and "[raft] election = 400ms" in said, said
    assert c.node.log().count("all workers have started") == 2
    assert c.node.workers()["consensus"] != workers["consensus"]


def test_a_reload_that_ends_the_node_fails(nodes):
    """The new consensus worker finds its port in use."""
    c = Configured(nodes)
    c.start()
    old, host, port = c.node.workers()["consensus"], *c.node.peer.split(":")
    c.write(raft_election="400ms")
    os.kill(old, signal.SIGSTOP)
    with subprocess.Popen(reload_command(c.node.process.pid), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as asking:
        assert "the configuration was reloaded" in asking.stdout.readline()
        c.node.signal(signal.SIGSTOP)
        os.kill(old, signal.SIGKILL)
        with socket.socket() as taker:
            wait_until(lambda: takes_port(taker, (host, int(port))), "the port to be free")
            c.node.signal(signal.SIGCONT)
            assert "the node is stopping" in asking.stdout.read()
            assert (asking.wait(), c.node.wait_exit()) == (69, 75)


def takes_port(taker, address):
    try:
        taker.bind(address)
    except OSError:
        return False
    taker.listen()
    return True


def test_another_process_gets_no_signal():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        code, said = reload(other.pid)
        assert code == 69 and "is not holdfastd" in said, said
    assert other.returncode == 0
    assert reload(other.pid)[0] == 69
    assert [reload(word)[0] for word in ("0", "-1", "1x", "4294967297")] == [64] * 4
