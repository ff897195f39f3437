"""A program in TypeScript compiles against the declarations in the JavaScript library's tarball, and runs."""

import os
import pathlib
import shutil
import subprocess

from nodes import ROOT

STEP_SECONDS = 600
LIBRARY = pathlib.Path(ROOT, "clients/js")


def test_a_program_that_uses_the_library_compiles_and_runs(nodes):
    modules = f"{ROOT}/node_modules"
    folder = pathlib.Path(nodes.directory)
    tsc = [f"{modules}/.bin/tsc", "--strict", "--target", "esnext", "--lib", "esnext", "--module", "nodenext"]
    tsc += ["--typeRoots", f"{modules}/@types", "--types", "node"]

    def run(*command):
        environment = nodes.environment() | {"PATH": os.environ["PATH"], "HOLDFAST_CONFIG": "/dev/null"}
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=STEP_SECONDS, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()

    tarball = run(LIBRARY / "pack", ".")
    run("npm", "install", "--offline", "--no-audit", "--cache", "cache", "--prefix", ".", tarball)
    shutil.copy(pathlib.Path(__file__).with_name("js_types_program.mts"), folder)
    run(*tsc, "js_types_program.mts")
    assert run("node", "js_types_program.mjs", nodes.node().start().url) == "1 green\nfree"
