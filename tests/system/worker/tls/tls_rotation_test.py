"""Secrets and certificates change under 64 clients, and no request fails."""
# tier: full

import pytest
import requests

from credentials import Protection, new_secret, write_private
from metric_text import scrape
from nodes import PATIENCE, wait_until
from under_load import Load, check_history, leader_of, status, wait_equal

# A busy machine must not cause elections, or make a request time out.
CALM = {"raft_election": "3s", "limits_request": "30s"}


def begin_load(nodes, cluster):
    """Without tokens, so that no failure is hidden by a repetition."""
    leader_of(cluster)
    wait_equal(cluster)
    load = Load(nodes, cluster, *"--connections 64 --keys 5000 --reads 50 --value-size 64 --timeout 30000".split())
    load.wait_writes(100)
    return load


def end_load(load, cluster):
    load.wait_writes(100)
    figures = load.stop()
    print(figures, "term", status(cluster[0])["term"])
    assert [figures[kind][how] for kind in ("writes", "reads") for how in ("failed", "unknown")] == [0] * 4
    assert figures["repeated"] == 0
    wait_equal(cluster)
    check_history([load], cluster)


def wait_connections(node, tls, plain):
    def counted():
        m = scrape(node)
        return m.value("holdfast_peer_tls_connections"), m.value("holdfast_peer_plain_connections")

    wait_until(lambda: counted() == (tls, plain), f"{tls} connections with TLS and {plain} without on {node.id}")


def reload_and_renew(node):
    def handshakes():
        return scrape(node).value("holdfast_peer_tls_handshakes_total")

    before, workers = handshakes(), node.workers()
    assert "not reloaded" not in node.hang_up()
    wait_until(lambda: handshakes() >= before + 4, "new connections")
    wait_connections(node, 4, 0)
    assert node.workers() == workers


@pytest.mark.parametrize("kind", Protection.KINDS)
def test_rotation_fails_no_request(nodes, kind):
    protection = Protection(nodes, kind)
    cluster = nodes.cluster(3, protection, **CALM)
    load = begin_load(nodes, cluster)
    protection.rotate(cluster, reload_and_renew)
    end_load(load, cluster)


def configure(node, text=""):
    node.options["config"] = write_private(node.data + ".conf", f"[peer]\n{text}\n")
    return node


def warns(node):
    return "warn security: " in requests.get(node.url + "/readyz?verbose", timeout=PATIENCE).text


def test_from_plain_to_protected_fails_no_request(nodes):
    cluster = nodes.cluster(3, configure, **CALM)
    secret = "secret_file = " + write_private(nodes.directory + "/secret", new_secret())
    load = begin_load(nodes, cluster)
    for converted, node in enumerate(cluster):
        assert not warns(node)
        configure(node, secret + "\nprotect = offer").hang_up()
        for plain in cluster[converted + 1 :]:
            node.wait_log(f"the connection to node {plain.id} .* is in plain text")
        wait_connections(node, 2 * converted, 4 - 2 * converted)
        wait_until(lambda: warns(node), "the warning")
    for node in cluster:
        reload_and_renew(configure(node, secret + "\nprotect = require"))
        wait_until(lambda: not warns(node), "the end of the warning")
    end_load(load, cluster)
