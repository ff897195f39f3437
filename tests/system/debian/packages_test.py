""".ci/packages: `make` names the Debian packages that are missing, `make deps` installs them. Here on a Debian of scripts."""

import glob
import os
import re
import shutil
import subprocess

import pytest

from nodes import ROOT


@pytest.fixture
def packages(tmp_path):
    """Runs .ci/packages as root of a machine that has gcc and nothing else; says how it ended and what apt-get was told."""
    told = tmp_path / "told"
    commands = {
        "dpkg-query": "echo 'installed gcc'",
        "id": "echo 0",
        "sudo": "exit 1",
        "apt-get": f'echo "$@" >>{told}',
    }
    for name, line in commands.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}

    def run(*arguments):
        done = subprocess.run([f"{ROOT}/.ci/packages", *arguments], env=environment, capture_output=True, text=True, check=False)
        return done, told.read_text() if told.exists() else ""

    return run


def test_missing_packages_are_named_and_not_installed(packages):
    done, told = packages("gcc", "libnng-dev", "libdb-dev")
    assert done.returncode == 1
    assert "apt-get update && apt-get install libnng-dev libdb-dev\n" in done.stderr
    assert told == ""


def test_missing_packages_are_installed_when_asked_for(packages):
    done, told = packages("--install", "gcc", "libnng-dev", "libdb-dev")
    assert done.returncode == 0
    assert told.splitlines()[-1].endswith("install libnng-dev libdb-dev")


def test_nothing_is_said_or_done_when_all_are_there(packages):
    for arguments in (["gcc"], ["--install", "gcc"]):
        done, told = packages(*arguments)
        assert (done.returncode, done.stdout, done.stderr, told) == (0, "", "", "")


@pytest.mark.parametrize("words", ["release", "release ARCHITECTURES=amd64", "site", "deb", "format", "packages-nspawn", "packages-lint"])
def test_the_advised_command_installs_what_was_missing(packages, tmp_path, words):
    """In a tree that has only the makefiles, so that the target itself does nothing."""
    tree = tmp_path / "tree"
    for name in ("Makefile", "configure.ac", ".ci/packages", *glob.glob("*/*.mk", root_dir=ROOT, include_hidden=True)):
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(f"{ROOT}/{name}", tree / name)
    (tree / "config.mk").touch()

    def run(line):
        environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        return subprocess.run(line, shell=True, cwd=tree, env=environment, input="", capture_output=True, text=True, check=False).stderr

    advice, missing = re.search(r"`(.*)`.*\n.*apt-get install (.*)", run(f"make {words}")).groups()
    assert advice == f"make deps {words}"
    run(advice)
    assert set(missing.split()) <= set((tmp_path / "told").read_text().split())


@pytest.mark.parametrize("arguments", [["libdb-dev"], ["--install", "libdb-dev"]])
def test_make_deps_is_not_advised_to_a_user_who_cannot_install(packages, tmp_path, arguments):
    (tmp_path / "id").write_text("#!/bin/sh\necho 1000\n")
    done, told = packages(*arguments)
    assert (done.returncode, told) == (1, "")
    assert "apt-get install libdb-dev\n" in done.stderr and "make deps" not in done.stderr


@pytest.fixture
def compilers(packages, tmp_path):
    """Runs a copy of .ci/packages with compilers of these versions, beside a script in place of .ci/install-gcc."""
    shutil.copy(f"{ROOT}/.ci/packages", tmp_path)
    for name in "sh", "flock", "sed", "grep", "dirname", "env":
        (tmp_path / name).symlink_to(shutil.which(name))

    def run(versions, *arguments):
        for name, line in {"install-gcc": f"echo install-gcc >>{tmp_path}/told", **{cc: f"echo {v}" for cc, v in versions.items()}}.items():
            (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
            (tmp_path / name).chmod(0o755)
        (tmp_path / "told").touch()
        done = subprocess.run([tmp_path / "packages", *arguments], env={"PATH": tmp_path}, capture_output=True, text=True, check=False)
        return done, (tmp_path / "told").read_text()

    return run


@pytest.mark.parametrize("versions", [{"gcc": "16.2.0"}, {"gcc": "17.1.0"}, {"gcc": "12.2.0", "gcc-16": "16.1.0"}])
def test_any_gcc_16_will_do(compilers, versions):
    done, told = compilers(versions, "--install", "gcc-16")
    assert (done.returncode, done.stderr, told) == (0, "", "")


@pytest.mark.parametrize("versions", [{}, {"gcc": "12.2.0"}])
def test_a_missing_gcc_16_is_named_and_installed_when_asked_for(compilers, versions):
    done, told = compilers(versions, "gcc-16")
    assert (done.returncode, told) == (1, "") and "/install-gcc " in done.stderr and "apt-get" not in done.stderr
    assert "Without root" in done.stderr
    done, told = compilers(versions, "--install", "gcc-16", "libdb-dev")
    assert done.returncode == 0 and told.startswith("install-gcc\n") and told.endswith("install libdb-dev\n")


def test_an_unknown_architecture_gets_no_compiler():
    done = subprocess.run([f"{ROOT}/.ci/install-gcc", "aarch64"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "it must be amd64, arm64" in done.stderr
