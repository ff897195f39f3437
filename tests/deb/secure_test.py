"""A secure cluster from the packages, by the manual alone.

Three machines with DNS names get it from `holdfastctl init`, and go through its runbooks under writes. Meanwhile a client without
credentials tries every port.
"""
# needs: documents

import subprocess

from packages import Debian, packages_of
from three_machines import follow_the_manual, site_of


def test_three_machines_get_a_secure_cluster_from_the_packages(tmp_path):
    (client,) = packages_of("HEAD").glob("holdfast-client_*.deb")
    subprocess.run(["dpkg-deb", "--extract", client, tmp_path], check=True)
    with site_of(tmp_path, tmp_path / "usr/bin", Debian, lambda machine: machine.install("HEAD")) as site:
        follow_the_manual(site)
        machine = site.machines["kv1"]
        assert "/etc/" not in machine.must("dpkg --verify holdfast holdfast-client")
        assert "restarting holdfast.service" in machine.install("HEAD")
