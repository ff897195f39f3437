"""A node loads changed certificates without a reload. Its files are replaced as Kubernetes does it in the volume of a Secret."""

import os
import tempfile

from credentials import Authority, with_https, write_private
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
        node.wait_log("changed certificates were not loaded.*damaged")
        assert is_served(node, old.client())
        swap(volume, second | {"ca.crt": old.pem})
        wait_until(lambda: is_served(node, new.client()), "the new certificate")
        assert ask(earlier, get("/livez"))[0] == 200
    stranger = new.client(new.issue("client"))
    assert not is_served(node, stranger)
    swap(volume, second)
    wait_until(lambda: is_served(node, stranger), "the new authority of clients")
    assert (node.log().count("certificates were not loaded"), node.log().count("certificates were loaded")) == (2, 2)
