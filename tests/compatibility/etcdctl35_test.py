"""Every served command of etcdctl 3.5 goes to etcd 3.5 and to Holdfast, and must print the same."""

import install
from etcd_peer import start_etcd
from etcdctl_test import check_transcripts


def test_etcdctl_prints_what_it_prints_with_etcd(nodes):
    check_transcripts(install.etcdctl(), nodes.node().start().http, start_etcd(nodes, install.etcd()))
