"""The chart and the plain manifests under real kubelets. POD_IMAGE names an archive with the image; by default it is made of the build."""

import json
import os
import subprocess
import tarfile

import pytest

import install
from nodes import BUILD, ROOT
from scenario import SCENARIO_SECONDS, SCENARIOS
from scenarios.kubeadm_images import SANDBOX, add_file, add_image

FORMER = "faf2946b"  # the last commit whose manifests did not come from the chart


def write_image(path, name, programs, command):
    with tarfile.open(path, "w") as archive:
        entry = add_image(archive, [name], {os.path.basename(program): program for program in programs}, command)
        add_file(archive, "manifest.json", json.dumps([entry]).encode())
    return path


def run_pods(place, part, *folders, **variables):
    """Returns the number of its steps, all of which have passed."""
    tools = install.container_tools()
    programs = [os.path.join(BUILD, name) for name in ("holdfastd", "holdfast-worker", "holdfastctl")]
    image = os.environ.get("POD_IMAGE") or write_image(place / "holdfast.tar", "trial.invalid/built:1", programs, ["holdfastd"])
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
    assert run_pods(tmp_path, "chart", install.helm(), install.minio(), CHART=os.path.join(ROOT, "etc/helm/holdfast")) == 16


def test_the_plain_manifests_apply_over_the_former_ones(tmp_path):
    former = subprocess.check_output(["git", "archive", FORMER, "etc/kubernetes"], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=former, cwd=tmp_path, check=True)
    assert run_pods(tmp_path, "plain", OLD=tmp_path / "etc/kubernetes", NEW=os.path.join(ROOT, "etc/kubernetes")) == 7
