"""[access] first_admin: a cluster that is founded, restored or promoted with it is never open."""

import concurrent.futures
import contextlib
import os
import re
import threading

import pytest
import requests

from credentials import Authority, with_https
from ctl import Ctl, ready
from nodes import TOKEN, wait_until
from offline import offline
from shipping import Target, promote, ship, wait_followed

ATTEMPTS = (
    ("GET", "/v1/kv/a?level=stale"),
    ("GET", "/v1/kv/a"),
    ("PUT", "/v1/kv/a"),
    ("GET", "/v1/backup?level=stale"),
    ("GET", "/v1/config"),
    ("DELETE", "/v1/members/n3"),
)


class Site:
    def __init__(self, nodes):
        self.nodes, self.ca = nodes, Authority(nodes)

    def protect(self, node):
        node.options |= {"http-tls-clients": "ask", "http-tls-client-ca": self.ca.path, "access-first-admin": "machines, boss"}
        return with_https(node, self.ca)

    def ctl(self, node, name="boss"):
        ctl, own = Ctl(self.nodes), self.ca.issue(name)
        ctl.env |= {"HOLDFAST_ENDPOINTS": node.https, "HOLDFAST_TLS_CA": self.ca.path}
        ctl.env |= {"HOLDFAST_TLS_CERTIFICATE": own, "HOLDFAST_TLS_KEY": own}
        return ctl

    def principals(self, node):
        own = self.ca.issue("boss")
        listed = requests.get(f"https://{node.https}/v1/access", verify=self.ca.path, cert=own, timeout=30).json()["principals"]
        return {p["name"]: (p["admin"], p.get("certificate")) for p in listed}


@pytest.fixture
def site(nodes):
    return Site(nodes)


@contextlib.contextmanager
def never_served(*cluster):
    """Each attempt is repeated without a credential during the block, and then until it gets 401."""
    over = threading.Event()

    def insist(node, method, path):
        seen = set()

        def is_refused():
            with contextlib.suppress(requests.ConnectionError):
                seen.add(requests.request(method, node.url + path, timeout=60).status_code)
            # A node without a cluster has nothing to back up, and says so with 409.
            assert seen <= {401, 503, 504, *[409] * ("backup" in path)}, (node.id, method, path)
            return over.is_set() and 401 in seen

        wait_until(is_refused, f"the refusal of {path}", 90)

    with concurrent.futures.ThreadPoolExecutor(len(cluster) * len(ATTEMPTS)) as pool:
        strangers = [pool.submit(insist, node, *attempt) for node in cluster for attempt in ATTEMPTS]
        try:
            yield
        finally:
            over.set()
        for stranger in strangers:
            stranger.result()


@pytest.mark.parametrize("count, is_listed", [(1, False), (1, True), (3, True)])
def test_a_new_cluster_serves_no_stranger_at_any_moment(nodes, site, count, is_listed):
    cluster = [site.protect(nodes.node(f"n{i + 1}")) for i in range(count)]
    with never_served(*cluster):
        for node in cluster:
            if is_listed:
                node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in cluster)
            node.start()
        ctl = site.ctl(cluster[-1])
        assert ctl.json("put b 1")["revision"] == 2
    assert site.principals(cluster[0]) == {"nodes": (True, "machines"), "admin": (True, "boss")}
    assert ctl.json("access settings")["strict_rights"]
    site.ctl(cluster[0], "admin")("get b", status=7)


def test_an_existing_cluster_stays_as_it_is(nodes, site):
    ctl, node = ready(nodes)
    node.stop()
    site.protect(node).start()
    ctl("put a 1")
    assert site.principals(node) == {}


def test_a_restart_does_not_bring_a_deleted_admin_back(nodes, site):
    node = site.protect(nodes.node()).start()
    site.ctl(node)("access delete nodes")
    node.kill_all()
    node.start()
    assert site.principals(node) == {"admin": (True, "boss")}


def test_a_founder_stays_out_if_the_deciding_node_lacks_the_option(nodes, site):
    _, b, c = nodes.cluster(3, lambda node: node if node.id == "n1" else site.protect(node))
    for node in b, c:
        node.wait_log("takes no part in a new cluster without access control")
        assert "first_admin" in requests.put(node.url + "/v1/kv/a", timeout=30).text


@pytest.mark.parametrize("names, reason", [("boss", "tls_clients"), (", ,", "names no admin")])
def test_a_node_refuses_the_option_if_no_admin_could_sign_in(nodes, names, reason):
    status, said = offline(nodes.node(access_first_admin=names), "-t")
    assert status == 78 and reason in said


def restored(site, ctl, name):
    ctl(f"backup {name}.backup")
    node = site.nodes.node(name, access_first_admin="machines, boss")
    status, said = offline(node, "--restore", os.path.join(site.nodes.directory, f"{name}.backup"))
    assert status == 0, said
    return site.protect(node)


def test_a_restore_closes_an_open_cluster_and_raises_no_token(nodes, site):
    ctl, _ = ready(nodes)
    ctl("put a 1")
    ctl("access set anonymous read,write:")
    tokens = [ctl(f"access set {words}").out.strip() for words in ("nodes read:x", "app read:x --certificate-name boss")]
    node = restored(site, ctl, "r1")
    with never_served(node):
        assert site.ctl(node.start())("get a").out == "1"
    job = "access set nodes --admin --certificate-name machines"
    site.ctl(node)(job, status=1)
    assert "the admin nodes-2" in site.ctl(node)(job, HOLDFAST_KEEP_ADMIN="yes").err
    assert site.principals(node) == {"nodes": (False, None), "nodes-2": (True, "machines"), "app": (True, "boss")}
    for token in tokens:
        Ctl(nodes, node)("get a", status=7, HOLDFAST_TOKEN=token)
    site.ctl(node)("backup again")  # which compares the records with the state hash


def test_the_job_of_the_chart_works_after_the_restore_of_a_cluster_that_was_opened(nodes, site):
    ctl, _ = ready(nodes)
    ctl("access set nodes --admin --certificate-name former")
    node = restored(site, ctl, "r1").start()
    site.ctl(node, "machines")("access set nodes --admin --certificate-name machines")


def test_a_restore_keeps_the_choices_of_a_protected_cluster(nodes, site):
    first = site.protect(nodes.node()).start()
    ctl = site.ctl(first)
    ctl("put a 1")
    ctl("access set anonymous read:")
    ctl("access settings strict_rights=no")
    node = restored(site, ctl, "r1").start()
    assert Ctl(nodes, node)("get a").out == "1"
    assert site.principals(node) == site.principals(first)
    assert not site.ctl(node).json("access settings")["strict_rights"]


def test_a_promotion_closes_an_open_cluster(nodes, site):
    target = Target(nodes)
    _, primary = ready(nodes, **target.options)
    point = ship(primary, "a")
    standby = wait_followed(site.protect(target.standby()).start(), point)
    primary.stop()
    with never_served(standby):
        promote(standby, "--force")
        assert site.ctl(standby)("get a").out == "v"


def test_neither_a_restore_nor_a_promotion_brings_a_deleted_admin_back(nodes, site):
    target = Target(nodes)
    primary = site.protect(nodes.node(**target.options)).start()
    ctl = site.ctl(primary)
    os.environ[TOKEN] = ctl("access set keeper --admin").out.strip()
    ctl("access delete nodes")
    standby = site.protect(target.standby()).start()
    wait_followed(standby, ship(primary, "a"))
    ctl("backup file")
    primary.stop()
    node = nodes.node("r1", access_first_admin="machines, boss, newcomer")
    status, restoring = offline(node, "--restore", os.path.join(nodes.directory, "file"))
    assert status == 0 and re.search("newcomer .* is now the admin admin-2", restoring), restoring
    for said in restoring, promote(standby, "--force"):
        assert re.search("machines .* was skipped.*--reset-access", said), said
    for successor in site.protect(node).start(), standby:
        site.ctl(successor)("get a")
        site.ctl(successor, "machines")("get a", status=7)
