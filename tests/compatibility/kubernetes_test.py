"""The control plane of Kubernetes 1.34 on three nodes, driven by the scenario kubernetes.sh.

It runs without kubelets: plain, with TLS and access control, and held for 450 seconds, until kube-apiserver has compared its caches
with the store.
"""

import pytest

import install
from clusters import Holdfast
from credentials import Authority
from principals import Access
from scenario import run_scenario

CHECKS = 31


# After 450 seconds, kube-apiserver has compared its caches with the store.
@pytest.mark.parametrize("hold", [0, 450])
def test_plain(nodes, hold):
    programs = install.kubernetes()
    assert run_scenario(nodes, "kubernetes.sh", Holdfast(nodes).endpoints(), BIN=programs, HOLD=hold) == CHECKS


def test_with_tls_and_a_client_certificate(nodes):
    """As docs/move/ETCD.md "Kubernetes" says. With access control, only the certificate lets kube-apiserver in."""
    programs = install.kubernetes()
    authority = Authority(nodes)
    cluster = Holdfast(nodes, authority)
    access = Access(cluster.leader())
    access.ask("PUT", "/v1/access/apiserver", {"admin": True, "certificate": "apiserver.example"})
    access.switch(True)
    pem = authority.issue("apiserver.example")
    flags = f"--etcd-cafile={authority.path} --etcd-certfile={pem} --etcd-keyfile={pem}"
    assert run_scenario(nodes, "kubernetes.sh", cluster.endpoints(), BIN=programs, EXTRA=flags) == CHECKS
