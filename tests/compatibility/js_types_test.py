"""The JavaScript library is built with Debian's tsc and its own declarations of Node.js. It also fits npm's TypeScript and @types/node."""

import os
import pathlib
import shutil
import subprocess

from install import from_npm, node_js
from nodes import ROOT

STEP_SECONDS = 600
LIBRARY = pathlib.Path(ROOT, "clients/js")


def test_the_library_and_a_program_that_uses_it_compile_and_run(nodes):
    modules = from_npm("js-types", "typescript@7.1.2", "@types/node@26.6.13")
    folder = pathlib.Path(nodes.directory)
    tsc = [f"{modules}/.bin/tsc", "--strict", "--target", "esnext", "--lib", "esnext", "--module", "nodenext"]
    tsc += ["--typeRoots", f"{modules}/@types", "--types", "node"]

    def run(*command, path=f"{node_js()}:{os.environ['PATH']}"):
        environment = nodes.environment() | {"PATH": path, "HOLDFAST_CONFIG": "/dev/null"}
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=STEP_SECONDS, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()

    run(*tsc, "--noEmit", LIBRARY / "src/index.ts")
    tarball = run(LIBRARY / "pack", ".", path=os.environ["PATH"])
    run("npm", "install", "--offline", "--no-audit", "--cache", "cache", "--prefix", ".", tarball)
    shutil.copy(pathlib.Path(__file__).with_name("js_types_program.mts"), folder)
    run(*tsc, "js_types_program.mts")
    assert run("node", "js_types_program.mjs", nodes.node().start().url) == "1 green\nfree"
