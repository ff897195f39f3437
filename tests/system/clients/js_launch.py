"""Says how to start the JavaScript library's driver for the scenarios. Node.js strips the types, so the sources run as they are."""

import functools
import pathlib
import subprocess

from nodes import PATIENCE, ROOT

HERE = pathlib.Path(__file__).resolve().parent
SOURCES = pathlib.Path(ROOT, "clients/js")


@functools.cache
def library() -> str:
    """The path to import. Fails if this Node.js is too old for it."""
    done = subprocess.run([f"{ROOT}/tools/need_node"], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stderr
    return str(SOURCES / "src/index.ts")


def commands() -> dict[str, list[str]]:
    return {"js": ["node", str(HERE / "js_driver.mjs"), library()]}
