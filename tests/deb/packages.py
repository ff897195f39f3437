#!/usr/bin/python3 -B
"""tests/deb/packages.py: builds the packages of HEAD and $FROM (the newest release) in a clean Debian, unless they are there.

build/deb-check keeps what is made. Remove it to begin with a new debootstrap.

    clean/      debootstrap's minimum with systemd. apt has downloaded what the tests install
    builder/    the same with the Build-Depends, GCC 16 and ccache
    debs/       the packages, by commit
"""

import contextlib
import functools
import os
import pathlib
import runpy
import shutil
import subprocess
import sys

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ("common", "nspawn", "compatibility", "bench")]

# pylint: disable=wrong-import-position
from machine import Machine, debootstrap_command, output_of, release  # noqa: E402
from nodes import BUILD, ROOT  # noqa: E402

PLACE = pathlib.Path(BUILD, "deb-check")
DEBS = PLACE / "debs"
FROM = os.environ.get("FROM", "").split() or [runpy.run_path(os.path.join(ROOT, "tests/promises/releases.py"))["NEWEST"]]
APT = "DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Use-Pty=0 --no-install-recommends"


def git(*arguments):
    return output_of("git", "-C", ROOT, *arguments).strip()


def commit_of(revision):
    return git("log", "-1", "--abbrev=7", "--format=%h", revision)


@contextlib.contextmanager
def making(path):
    """Yields a path that gets this name when the work has succeeded."""
    unfinished = path.with_suffix(".unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    DEBS.mkdir(parents=True, exist_ok=True)
    yield unfinished
    unfinished.rename(path)


def clean_root():
    if not (root := PLACE / "clean").exists():
        with making(root) as new:
            subprocess.run(debootstrap_command(release(), ["systemd", "procps"], new), check=True)
            # As in release/root, for a mirror that is a snapshot.
            (new / "etc/apt/apt.conf.d/as-outside").write_text(output_of("apt-config", "dump", "Acquire::Check-Valid-Until"))
    return root


def copy_clean_root(root):
    with making(root) as new:
        subprocess.run(["cp", "-a", clean_root(), new], check=True)


def export(revision, to, *paths):
    to.mkdir(exist_ok=True)
    archive = subprocess.run(["git", "-C", ROOT, "archive", revision, *paths], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", to], input=archive, check=True)


def snapshot_of(revision):
    """What debian/build would learn from git."""
    return git("log", "-1", "--abbrev=7", "--format=SNAPSHOT='%ct %h'", revision)


def build(revision, to):
    if not (root := PLACE / "builder").exists():
        copy_clean_root(root)
    source = root / "src"
    shutil.rmtree(source, ignore_errors=True)
    export(revision, source)
    equip = f"{APT} update; {APT} upgrade; {APT} install ccache; {APT} build-dep -P pkg.holdfast.local-gcc /src"
    equip += "; /ci/install-gcc; ln -sf /usr/bin/ccache /usr/lib/ccache/gcc-16"
    Machine(root, online=True, shared={f"{ROOT}/.ci": "/ci"}).change(equip)
    Machine(root).change(f"cd /src; PATH=/usr/lib/ccache:$PATH {snapshot_of(revision)} make deb")
    shutil.move(source / "build/deb", to)


@functools.cache
def packages_of(revision):
    """The folder with its packages."""
    if not (folder := DEBS / f"{commit_of(revision)}-{git('rev-parse', '--short', 'HEAD:debian')}").exists():
        with making(folder) as new:
            build(revision, new)
            download = f"{APT} update; {APT} install --download-only age autopkgtest openssl dpkg-dev /debs/*.deb"
            download += f"; {APT} install --download-only etcd-server etcd-client"
            Machine(clean_root(), online=True, shared={new: "/debs"}).change(download)
    return folder


class Debian(Machine):
    """A clean one, with the packages of all commits below /debs."""

    def __init__(self, name, online=False, root=None):
        super().__init__(root or clean_root(), online, {DEBS: "/debs"}, PLACE / "transcripts" / name)
        self.volatile = root is None

    def __enter__(self):
        super().__enter__()
        self.write("/etc/apt/apt.conf.d/unattended", 'APT::Get::Assume-Yes "1"; APT::Install-Recommends "0"; quiet "2"; Dpkg::Use-Pty "0";\n')
        self.must("echo debconf debconf/frontend select Noninteractive | debconf-set-selections")
        return self

    def install(self, revision, names=("holdfast", "holdfast-client", "holdfast-doc")):
        """Returns what the maintainer scripts said."""
        files = [f"/debs/{path.relative_to(DEBS)}" for name in names for path in packages_of(revision).glob(f"{name}_*.deb")]
        return self.must(f"apt-get install --reinstall {' '.join(files)} 2>&1")

    def pid(self, unit="holdfast"):
        return int(self.must(f"systemctl show --value -p MainPID {unit}"))

    def runs(self, revision, unit="holdfast"):
        version = self.must(f"/proc/{self.pid(unit)}/exe --version").strip()
        return version.endswith(f"+{commit_of(revision)}")


if __name__ == "__main__":
    for wanted in ["HEAD", *FROM]:
        print(packages_of(wanted))
