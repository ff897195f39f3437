"""docs/operate/INSTALL.md "Install from the tarball", in a minimal Debian under systemd.

It is also tried with BusyBox and without root. Three machines then do what tests/deb/secure_test.py does with the packages.
"""
# needs: documents

import pytest

from artefacts import NATIVE, RELEASE, tree_of
from documents import scripts_of
from install import from_debian
from machine import Machine
from packages import clean_root
from three_machines import follow_the_manual, site_of

UNPACK, START, WITHOUT_ROOT = scripts_of("docs/operate/INSTALL.md", "Install from the tarball")
pytestmark = pytest.mark.skipif(NATIVE != "amd64", reason="the page names the tarball for amd64")


def test_the_page_installs_a_service_that_reloads_and_restarts(tmp_path):
    with Machine(clean_root(), shared={RELEASE: "/release"}, place=tmp_path) as machine:
        machine.must("sh -e", f"cd /release\n{UNPACK}{START}")
        machine.must("systemctl reload holdfast && systemctl restart holdfast")
        assert machine.must("holdfastctl get greeting").strip() == "hello"
        assert machine.must("ps -o user= -C holdfastd").strip() == "holdfast"


def test_an_ordinary_user_runs_it_with_the_tar_of_busybox(tmp_path):
    with Machine(clean_root(), shared={RELEASE: "/release", from_debian("busybox-static"): "/busybox"}, place=tmp_path) as machine:
        machine.must("useradd -m user && ln -s /busybox/bin/busybox /usr/local/bin/tar")
        script = f"trap 'kill $!' EXIT; cd /release\n{WITHOUT_ROOT}holdfastctl get greeting\n"
        assert machine.must("runuser -l user -c 'sh -e'", script).endswith("hello")
        machine.must("sh -e", f"cd /release\n{UNPACK}{START}")


def test_three_machines_get_a_secure_cluster_from_the_tarball(tmp_path):
    def new_machine(name):
        return Machine(clean_root(), shared={RELEASE: "/release"}, place=tmp_path / name)

    with site_of(tmp_path, tree_of(NATIVE, tmp_path) / "bin", new_machine, lambda m: m.must("sh -e", f"cd /release\n{UNPACK}")) as site:
        follow_the_manual(site)
