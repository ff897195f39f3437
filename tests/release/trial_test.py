"""kubeadm with real kubelets and pods, on the image as `make release` writes it.

It needs cgroup v1.
"""

import os
import subprocess

import pytest

from artefacts import artefact
from install import container_tools, kubernetes
from scenario import SCENARIO_SECONDS, SCENARIOS


def test_init_joins_a_killed_leader_upgrade_and_reset(tmp_path):
    variables = {"BIN": kubernetes(), "TOOLS": container_tools(), "IMAGE": str(artefact("*-etcd-image.tar")), "TAG": "3.6.5-0"}
    # The image that the script makes by itself cannot serve, so only that of the release can pass.
    done = subprocess.run([os.path.join(SCENARIOS, "kubeadm.sh"), "/bin/false"], env=os.environ | variables | {"TMPDIR": str(tmp_path)},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=SCENARIO_SECONDS, check=False)
    print(done.stdout)
    if done.returncode == 77:
        pytest.skip(done.stdout)
    assert done.returncode == 0 and "the cluster is back" in done.stdout
