"""The sources and programs of an earlier commit, and those of today.

An earlier commit is built once, in build/releases or in the folder that RELEASES_DIR names.
"""

import fcntl
import glob
import os
import re
import shutil
import subprocess

import pytest

import checkout
from nodes import ROOT, read_text

RELEASES_DIR = os.path.join(ROOT, os.environ.get("RELEASES_DIR") or "build/releases")
BUILD_SECONDS = 1800
PROGRAMS = {"holdfastd": "daemon", "holdfast-worker": "worker", "holdfastctl": "ctl", "etcd": "launcher"}  # with their sources


def compile_programs(source):
    """Optimization would take most of the time, and a later compiler may have new warnings."""
    targets = [f"build/{name}" for name, folder in PROGRAMS.items() if os.path.isdir(f"{source}/{folder}")]
    # The make that has started the tests would pass on its variables and its jobserver.
    environment = {name: value for name, value in os.environ.items() if re.fullmatch("PATH|HOME|TMPDIR|CCACHE_.*", name)}
    with open(f"{source}/make.log", "wb") as log:
        done = subprocess.run(["make", "CFLAGS=-O0 -w", *targets], cwd=source, env=environment, stdin=subprocess.DEVNULL,
                              stdout=log, stderr=log, timeout=BUILD_SECONDS, check=False)
    if done.returncode != 0:
        pytest.fail(f"the build in {source} has failed:\n{read_text(f'{source}/make.log')[-2000:]}", pytrace=False)
    shutil.rmtree(f"{source}/build/obj")


def built_tree(commit):
    """The folder with its sources and programs. The test is skipped if git does not have that commit."""
    found = checkout.git("rev-parse", "--verify", "--quiet", commit + "^{commit}")
    if not found:
        pytest.skip(f"this tree has no commit {commit} to compare with; it needs a clone with the whole history")
    source = os.path.join(RELEASES_DIR, found[0].strip())
    os.makedirs(RELEASES_DIR, exist_ok=True)
    with open(source + ".lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(source + "/built"):
            shutil.rmtree(source, ignore_errors=True)
            os.makedirs(source)
            archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT, timeout=BUILD_SECONDS)
            subprocess.run(["tar", "-xC", source], input=archive, timeout=BUILD_SECONDS, check=True)
            compile_programs(source)
            open(source + "/built", "wb").close()
    return source


def version_of(text):
    """(0, 11) for 0.11.0."""
    return tuple(map(int, text.split(".")[:2]))


class Build:
    """Its nodes belong to `nodes`. A `complete` one has every feature that the tests ask for."""

    def __init__(self, nodes, source, programs, complete):
        self.nodes, self.source, self.programs, self.complete = nodes, source, programs, complete
        self.holdfastd, self.ctl, self.etcd = (os.path.join(programs, name) for name in ("holdfastd", "holdfastctl", "etcd"))
        self.daemon = [self.holdfastd, "-c", os.devnull]
        self.has_ctl, self.has_etcd = os.path.exists(self.ctl), os.path.exists(self.etcd)
        self.version = version_of(re.search(r"AC_INIT\(\[holdfast\], \[([\d.]+)", self.text("configure.ac"))[1])
        folders = ("docs", "docs/use", "docs/operate", "docs/move")
        # The first release has no reference, and none of the features.
        self.manual = self.text(*(f"{f}/*.md" for f in folders)) if self.text(*(f"{f}/HTTP.md" for f in folders)) else ""

    def has(self, words):
        """Does its manual name this route or feature?"""
        assert words in self.manual or not self.complete, f"the manual of the newest release no longer says {words}"
        return words in self.manual

    def paths(self, *patterns):
        found = (path for pattern in patterns for path in sorted(glob.glob(pattern, root_dir=self.source, recursive=True)))
        return list(filter(os.path.isfile, (os.path.join(self.source, path) for path in found)))

    def text(self, *patterns):
        return "\n".join(map(read_text, self.paths(*patterns)))
