"""The packages as files, and the image that is made of them.

It runs lintian, `make deps deb` in another root, which must give the same hashes, and the Dockerfile's last stage without Docker.
"""
# needs: documents

import hashlib
import os
import re
import subprocess
import tempfile

from packages import APT, export, packages_of, snapshot_of  # first: it sets the path

from containers import Composed, Dockerfile, wait_healthy
from machine import Machine


def test_lintian_has_no_error_and_no_warning():
    (changes,) = packages_of("HEAD").glob("*.changes")
    subprocess.run(["lintian", "--allow-root", "--fail-on", "error,warning", "--display-info", changes], check=True)


def hashes_in(folder):
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in sorted(folder.glob("*.deb"))}


def test_make_deb_in_another_debian_gives_the_same_hashes(root):
    """As the README does it. Later, without ccache, and with another path, host name, time zone, locale and umask."""
    first = hashes_in(packages_of("HEAD"))
    export("HEAD", root / "elsewhere")
    Machine(root, online=True).change(
        f"{APT} update; {APT} upgrade; {APT} install make; cd /elsewhere; umask 077; TZ=UTC-13 LC_ALL=POSIX {snapshot_of('HEAD')} make deps deb"
    )
    print(*(f"{digest}  {name}" for name, digest in first.items()), sep="\n")
    assert len(first) >= 3 and hashes_in(root / "elsewhere/build/deb") == first


def test_the_last_stage_of_the_dockerfile_makes_an_image_that_serves(root):
    Machine(root).change("dpkg --purge systemd procps")  # Docker's Debian has neither
    for line in Dockerfile().all("RUN"):
        target, command = re.fullmatch(r"(?:--mount=from=build,source=/src/build/deb,target=(\S+) )?(.*)", line).groups()
        Machine(root, online=True, shared=target and {packages_of("HEAD"): target}).change(command)
    with tempfile.TemporaryDirectory(prefix="hf-", dir="/tmp") as directory, Composed(root, directory, built=True) as composed:
        os.chmod(directory, 0o755)
        for container in composed.containers.values():
            container.start()
        wait_healthy(composed.containers.values())
        composed.at_host("curl -fsS -X PUT -d red http://127.0.0.1:4001/v1/kv/color")
        inside = f"nsenter --target {composed.containers['node_3'].pid()} --mount --net --pid --root"
        assert composed.at_host(f"{inside} holdfastctl get color") == "red"
