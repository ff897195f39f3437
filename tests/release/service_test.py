"""docs/operate/INSTALL.md "Install from the tarball", in a minimal Debian under systemd."""

import pytest

from artefacts import NATIVE, RELEASE
from documents import scripts_of
from machine import Machine
from packages import clean_root


@pytest.mark.skipif(NATIVE != "amd64", reason="the page names the tarball for amd64")
def test_the_page_installs_a_service_that_reloads_and_restarts(tmp_path):
    with Machine(clean_root(), shared={RELEASE: "/release"}, place=tmp_path) as machine:
        (script,) = scripts_of("docs/operate/INSTALL.md", "Install from the tarball")
        machine.must("sh -e", f"cd /release\n{script}")
        machine.must("systemctl reload holdfast && systemctl restart holdfast")
        assert machine.must("holdfastctl get greeting").strip() == "hello"
        assert machine.must("ps -o user= -C holdfastd").strip() == "holdfast"
