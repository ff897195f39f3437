"""The system tests on the static program. SYSTEM names some of them, or their folders, as for tests/run."""
# minutes: 180

import os
import pathlib
import subprocess
import tempfile

from artefacts import NATIVE, output_of, tree_of
from nodes import BUILD, ROOT

NAMES = "etcd", "holdfastd", "holdfastctl", "holdfast-worker"


def test_the_system_tests_pass():
    output_of("make", "-C", ROOT, "system-needs", "packages-browser")
    with tempfile.TemporaryDirectory(dir=BUILD) as place:
        os.chmod(place, 0o755)  # some workers are not root's
        build, program = pathlib.Path(place), tree_of(NATIVE, place) / "sbin/holdfastd"
        for name in NAMES:
            os.link(program, build / name)
        for name in set(os.listdir(BUILD)) - {*NAMES, NATIVE, build.name}:
            os.symlink(os.path.join(BUILD, name), build / name)
        variables = {"SYSTEM_BUILD": place, "PYTEST_PLUGINS": "without_preloads", "PYTHONPATH": os.path.dirname(__file__)}
        strictly = ["--tier", "full"] if "JOB_DIR" in os.environ else []  # as a job, it must not hide the skips of these
        chosen = [f"system:{name}" for name in (os.environ.get("SYSTEM") or "*").split()]
        subprocess.run(["tests/run", *strictly, *chosen], cwd=ROOT, env=os.environ | variables, check=True)
