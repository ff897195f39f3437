"""A node loads changed certificates without a reload. Its files are replaced as Kubernetes does it in the volume of a Secret."""

import os
import tempfile

import pytest

from credentials import Authority, with_certificate, with_https, write_private
from nodes import read_text, wait_until
from raw_http import get
from tls_http_test import ask, connect, is_served

KEY_BEGINS = "-----BEGIN PRIVATE KEY-----"


def issue(authority):
    certificate, mark, key = read_text(authority.issue("127.0.0.1")).partition(KEY_BEGINS)
    return {"tls.crt": certificate, "tls.key": mark + key, "ca.crt": authority.pem}


def swap(volume, files):
    """The names are links into ..data, which is a link to the present version."""
    version = tempfile.mkdtemp(prefix="..", dir=volume)
    for name, text in files.items():
        write_private(f"{version}/{name}", text)
        if not os.path.islink(f"{volume}/{name}"):
            os.symlink(f"..data/{name}", f"{volume}/{name}")
    os.symlink(version, f"{volume}/..data_tmp")
    os.rename(f"{volume}/..data_tmp", f"{volume}/..data")


def test_only_a_whole_and_matching_pair_is_loaded(nodes):
    old, new, volume = Authority(nodes), Authority(nodes), tempfile.mkdtemp(dir=nodes.directory)
    first, second = issue(old), issue(new)
    swap(volume, first)
    node = with_https(nodes.node(supervisor_certificate_poll="100ms", http_tls_clients="ask"), old)
    node.options |= {f"http-tls-{o}": f"{volume}/{f}" for o, f in zip(("certificate", "key", "client-ca"), first)}
    node.start()
    with connect(node, old.client()) as earlier:
        swap(volume, first | {"tls.crt": second["tls.crt"]})
        node.wait_log("changed certificates were not loaded.*tls_key")
        swap(volume, second | {"tls.crt": second["tls.crt"][:300]})
        node.wait_log("changed certificates were not loaded.*corrupt")
        assert is_served(node, old.client())
        swap(volume, second | {"ca.crt": old.pem})
        wait_until(lambda: is_served(node, new.client()), "the new certificate")
        assert ask(earlier, get("/livez"))[0] == 200
    stranger = new.client(new.issue("client"))
    assert not is_served(node, stranger)
    swap(volume, second)
    wait_until(lambda: is_served(node, stranger), "the new authority of clients")
    assert (node.log().count("certificates were not loaded"), node.log().count("certificates were loaded")) == (2, 2)


@pytest.mark.parametrize("rule, names, doubt", [
    ({"peer_tls_allowed_cn": "peer"}, ("renamed", "127.0.0.1"), "common name"),
    ({"peer_tls_allowed_hostname": "peer"}, ("renamed", "127.0.0.1"), "allowed host names"),
    ({"peer_tls_by_address": "yes"}, ("peer", "127.0.0.9"), "peer URL"),
], ids=["common name", "host name", "address"])
@pytest.mark.parametrize("poll", ["100ms", "1h"], ids=["poll", "reload"])
def test_a_renewal_that_may_part_the_nodes_gets_a_warning(nodes, poll, rule, names, doubt):
    def renew(*new_names):
        loads = node.log().count("certificates were loaded")
        authority.issue(*new_names, path=node.data + ".peer")
        if poll == "1h":
            assert "not reloaded" not in node.hang_up()
        else:
            wait_until(lambda: node.log().count("certificates were loaded") > loads, "the new certificate")

    authority = Authority(nodes)
    node = with_certificate(nodes.node(supervisor_certificate_poll=poll, **rule), authority)
    authority.issue("peer", "127.0.0.1", path=node.data + ".peer")
    node.start()
    renew("peer", "127.0.0.1")
    assert "may refuse" not in node.log()
    renew(*names)
    node.wait_log(f"warning: other nodes may refuse.*{doubt}")


def test_a_callers_certificate_that_loses_its_host_is_doubted_beside_an_older_doubt(nodes):
    authority = Authority(nodes)
    caller = authority.issue("127.0.0.1")
    node = nodes.node(supervisor_certificate_poll="100ms", peer_tls_by_address="yes", peer_tls_allowed_cn="others",
                      peer_tls_client_certificate=caller, peer_tls_client_key=caller)
    assert "may refuse" not in with_certificate(node, authority).start().log()
    authority.issue("127.0.0.9", path=caller)
    node.wait_log("certificates were loaded")
    assert "may refuse" in node.log()
