"""The system tests on the static program. SYSTEM names some of their files or folders."""

import os
import pathlib
import subprocess
import sys
import tempfile

from artefacts import NATIVE, output_of, tree_of
from nodes import BUILD, ROOT

NAMES = "etcd", "holdfastd", "holdfastctl", "holdfast-worker"


def test_the_system_tests_pass():
    output_of("make", "-C", ROOT, "system-needs")
    with tempfile.TemporaryDirectory(dir=BUILD) as place:
        os.chmod(place, 0o755)  # some workers are not root's
        build, program = pathlib.Path(place), tree_of(NATIVE, place) / "sbin/holdfastd"
        for name in NAMES:
            os.link(program, build / name)
        for name in set(os.listdir(BUILD)) - {*NAMES, NATIVE, build.name}:
            os.symlink(os.path.join(BUILD, name), build / name)
        command = [sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "without_preloads"]
        command += (os.environ.get("SYSTEM") or "tests/system").split()
        subprocess.run(command, cwd=ROOT, env=os.environ | {"BUILD": place, "PYTHONPATH": os.path.dirname(__file__)}, check=True)
