"""Hey API generates a client in TypeScript from a node's /openapi.json. openapi_client.ts uses it, and tsc checks the types."""

import os
import re
import shutil
import subprocess

from install import from_npm, node_js, tell
from principals import Access

STEP_SECONDS = 600
GENERATOR = "@hey-api/openapi-ts@0.99.0"


def test_a_generated_client_puts_lists_and_runs_a_transaction(nodes):
    # The generator calls the compiler's JavaScript API, which TypeScript 7 lacks.
    modules = from_npm("openapi", GENERATOR, "typescript@6.0.3", "@types/node@26.6.13")
    environment = os.environ | nodes.environment() | {"PATH": f"{modules}/.bin:{node_js()}:{os.environ['PATH']}", "NO_COLOR": "1"}

    def run(*command):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run(command, cwd=nodes.directory, env=environment, text=True, timeout=STEP_SECONDS, check=False, **streams)
        assert done.returncode == 0, done.stdout
        return done.stdout

    node = nodes.node().start()
    admin = Access(node).switch(True).admin
    said = run("openapi-ts", "--input", f"{node.url}/openapi.json", "--output", "./holdfast")
    assert not re.search(r"warn|error|deprecat|skip", said, re.IGNORECASE), said
    shutil.copy(os.path.join(os.path.dirname(__file__), "openapi_client.ts"), nodes.directory)
    types = ["--typeRoots", f"{modules}/@types", "--types", "node"]
    run("tsc", "--strict", "--target", "es2022", "--module", "node16", *types, "openapi_client.ts")
    lines = run("node", "openapi_client.js", node.url, admin).splitlines()
    assert len(lines) == 4
    for line in lines:
        tell(f"the client of {GENERATOR} {line}")
