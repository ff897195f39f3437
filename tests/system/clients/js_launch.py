"""Builds the JavaScript library, and says how to start its driver for the scenarios."""

import fcntl
import functools
import hashlib
import pathlib
import shutil
import subprocess

from nodes import BUILD, ROOT

HERE = pathlib.Path(__file__).resolve().parent
SOURCES = pathlib.Path(ROOT, "clients/js")
BUILD_SECONDS = 300


@functools.cache
def library() -> str:
    """The path of the compiled index.js. Parallel jobs share one build, which lasts until a source changes."""
    inputs = sorted([*SOURCES.glob("src/*.ts"), *SOURCES.glob("types/*.ts"), *SOURCES.glob("*.json")])
    digest = hashlib.sha256(b"\0".join(path.read_bytes() for path in inputs)).hexdigest()
    package = pathlib.Path(BUILD, "js", digest[:16])
    package.mkdir(parents=True, exist_ok=True)
    with open(package / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (package / "package.json").exists():
            subprocess.run(["tsc", "--project", SOURCES, "--outDir", package / "dist"], timeout=BUILD_SECONDS, check=True)
            shutil.copy(SOURCES / "package.json", package)
    return str(package / "dist/index.js")


def commands() -> dict[str, list[str]]:
    return {"js": ["node", str(HERE / "js_driver.mjs"), library()]}
