"""kubeadm with real kubelets and pods, on the programs of the image that `make image` builds.

It tries init, joins, a killed leader, upgrade, reset, restore, and the swap from etcd. It needs root and cgroup v1.
"""

import os
import re
import subprocess

import pytest

from etcd_members import call
from install import container_tools, etcd, kubernetes, tell
from launched import flags_of, workers_flag
from nodes import BUILD, ROOT
from scenario import SCENARIO_SECONDS, SCENARIOS


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    """Its unpacked root."""
    place, name = tmp_path_factory.mktemp("image"), "example.invalid/etcd:1"
    programs = [os.path.join(BUILD, program) for program in ("etcd", "holdfastd", "holdfast-worker")]
    subprocess.run(["docker/etcd-image", place / "image.tar", name, *programs], cwd=ROOT, check=True)
    subprocess.run(f"tar -xf image.tar --one-top-level && umoci raw unpack --image image:{name} root", shell=True, cwd=place, check=True)
    return place / "root"


def test_the_image_has_all_that_a_node_needs(nodes, image):
    node = nodes.node()
    enter = 'cd $0; mkdir -p dev proc; mount --rbind /dev dev; mount --rbind /proc proc; exec chroot . /usr/local/bin/etcd "$@"'
    node.command = lambda: ["unshare", "--mount", "sh", "-ec", enter, image, *flags_of(node), workers_flag(node)]
    assert call(node.start(), "kv/put", key="YQ==")["header"]["revision"] == "2"


@pytest.mark.parametrize("tag", ["3.5.24-0", "3.6.5-0"])
def test_init_joins_a_killed_leader_upgrade_and_reset(image, tag):
    script, programs = os.path.join(SCENARIOS, "kubeadm.sh"), image / "usr/local/bin"
    variables = {"BIN": kubernetes(), "TOOLS": container_tools(), "TAG": tag,
                 "WITH": f"{programs}/holdfastd {programs}/holdfast-worker", "TMPDIR": str(image.parent)}
    if tag.startswith("3.5"):
        variables["FROM"] = etcd()
    done = subprocess.run([script, programs / "etcd"], env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          text=True, timeout=SCENARIO_SECONDS, check=False)
    if done.returncode == 77:
        pytest.skip(done.stdout)
    for line in done.stdout.splitlines():
        tell(line)
    assert re.search(r"(?m)^ok .* the cluster is back", done.stdout) and done.returncode == 0
