"""The chart and the plain manifests under real kubelets. POD_IMAGE names an archive with the image; by default it is made of the build.

It needs root, cgroup v1 and the git history. docs/develop/EVIDENCE.md "The Helm chart" has the setup. It checks that:

* The chart starts three pods with TLS, access control, Consul's API, metrics and a continuous backup to MinIO.
* No write fails or is lost during a rolling upgrade to another tag of the same image, deletion of the leader's pod, loss of a volume,
  or scaling.
* Scaling down is blocked until the member is removed, empty pods never form a cluster, and a restore recovers every write.
* A reinstallation with user-supplied Secrets reuses the old volumes.
* The first chart and then the previous release's image upgrade under load, keeping volumes, keys, principals and settings.
* An unauthenticated client can never read or write a key, from before the first start. This covers installations with and without
  hooks, and a subchart restoring an open cluster's backup.
* The plain manifests start a cluster, and apply over the earlier manifests under load.
"""

import json
import os
import subprocess
import tarfile

import pytest

import install
from builds import built_tree
from charts import CHART, FIRST_RELEASE, folder_at, parent_of
from nodes import BUILD, ROOT
from releases import NEWEST
from scenario import SCENARIO_SECONDS, SCENARIOS
from scenarios.kubeadm_images import SANDBOX, add_file, add_image

FORMER = "faf2946b"  # the last commit whose manifests did not come from the chart


def write_image(path, name, programs, command):
    with tarfile.open(path, "w") as archive:
        entry = add_image(archive, [name], {os.path.basename(program): program for program in programs}, command)
        add_file(archive, "manifest.json", json.dumps([entry]).encode())
    return path


def write_holdfast_image(path, name, build):
    programs = [os.path.join(build, program) for program in ("holdfastd", "holdfast-worker", "holdfastctl")]
    return write_image(path, name, programs, ["holdfastd"])


def run_pods(place, part, *folders, **variables):
    """Returns the number of its steps, all of which have passed."""
    tools = install.container_tools()
    image = os.environ.get("POD_IMAGE") or write_holdfast_image(place / "holdfast.tar", "trial.invalid/built:1", BUILD)
    variables |= {
        "BIN": install.kubernetes(),
        "TOOLS": tools,
        "CNI": os.path.join(install.from_debian("containernetworking-plugins"), "usr/lib/cni"),
        "FOLDERS": ":".join([BUILD, install.from_conda("coredns", "coredns=1.8.4"), *folders]),
        "PAUSE": write_image(place / "pause.tar", "trial.invalid/pause:1", [f"{tools}/busybox"], SANDBOX),
        "IMAGE": os.path.abspath(image),
        "TMPDIR": place,
    }
    done = subprocess.run([os.path.join(SCENARIOS, "pods.sh"), part], env=os.environ | variables, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True, timeout=SCENARIO_SECONDS, check=False)
    if done.returncode == 77:
        pytest.skip(done.stdout)
    for line in done.stdout.splitlines():
        install.tell(line)
    assert done.returncode == 0
    return done.stdout.count("\nok ") + done.stdout.startswith("ok ")


def test_the_chart_is_installed_upgraded_resized_and_restored(tmp_path):
    assert run_pods(tmp_path, "chart", install.helm(), install.minio(), CHART=CHART) == 16


def test_the_first_chart_is_upgraded_and_new_clusters_are_never_open(tmp_path):
    old = folder_at(FIRST_RELEASE, "etc/helm/holdfast", tmp_path)
    image = write_holdfast_image(tmp_path / "old.tar", "trial.invalid/holdfast:old", f"{built_tree(NEWEST)}/build")
    charts = {"CHART": CHART, "OLD": old, "PARENT": parent_of(CHART, tmp_path / "shop")}
    assert run_pods(tmp_path, "access", install.helm(), install.minio(), OLD_IMAGE=image, **charts) == 13


def test_the_plain_manifests_apply_over_the_former_ones(tmp_path):
    assert run_pods(tmp_path, "plain", OLD=folder_at(FORMER, "etc/kubernetes", tmp_path), NEW=os.path.join(ROOT, "etc/kubernetes")) == 7
