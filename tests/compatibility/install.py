"""Installs other people's programs into build/programs, or into the folder that PROGRAMS names. What is there already is used."""

import contextlib
import fcntl
import glob
import os
import shutil
import subprocess

import pytest

import programs
from nodes import BUILD, ROOT

PROGRAMS = os.path.join(ROOT, os.environ.get("PROGRAMS") or os.path.join(BUILD, "programs"))
INSTALL_SECONDS = 1200


def tell(text):
    """Prints a line that `make compatibility` shows even if the test passes."""
    print(f"\n# {text}", flush=True)


@contextlib.contextmanager
def locked():
    """Several runs may share the folder."""
    os.makedirs(PROGRAMS, exist_ok=True)
    with open(os.path.join(PROGRAMS, ".lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def from_conda(name, *packages, optional=False):
    """Installs packages, each NAME=VERSION, from conda-forge into a folder of that name. Returns the folder of their programs.
    If micromamba is needed and missing, the test fails, or is skipped if they are `optional`."""
    prefix = os.path.join(PROGRAMS, name)
    with locked():
        if not all(glob.glob(os.path.join(glob.escape(prefix), "conda-meta", p.replace("=", "-") + "-*.json")) for p in packages):
            if not shutil.which("micromamba"):
                why = "it comes from conda-forge, and there is no micromamba in PATH; see docs/develop/RELEASE-TESTS.md"
                if optional:
                    pytest.skip(f"{name} is left out: {why}")
                pytest.fail(f"cannot install {name}: {why}", pytrace=False)
            tell(f"installing {' '.join(packages)} from conda-forge into {prefix}")
            command = ["micromamba", "create", "--yes", "--quiet", "--root-prefix", os.path.join(PROGRAMS, "micromamba")]
            command += ["--prefix", prefix, "--override-channels", "--channel", "conda-forge", *packages]
            environment = os.environ | {"MAMBA_REGISTER_ENVS": "false"}  # it would note the folder in ~/.conda
            subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, timeout=INSTALL_SECONDS, check=True)
    return os.path.join(prefix, "bin")


def node_js():
    """The folder with node and npm."""
    return from_conda("nodejs", "nodejs=26.10.0")


def from_npm(name, *packages):
    """Installs packages, each NAME@VERSION, into a folder of that name. Returns their node_modules."""
    prefix = os.path.join(PROGRAMS, name)
    done = os.path.join(prefix, " ".join(packages).replace("/", "-"))
    environment = os.environ | {"PATH": f"{node_js()}:{os.environ['PATH']}"}
    with locked():
        if not os.path.exists(done):
            tell(f"installing {' '.join(packages)} from npm into {prefix}")
            command = ["npm", "install", "--silent", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier"]
            command += ["--cache", os.path.join(prefix, "cache"), "--prefix", prefix, *packages]
            subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, timeout=INSTALL_SECONDS, check=True)
            open(done, "wb").close()
    return os.path.join(prefix, "node_modules")


def from_debian_13(package, path, version_flag="--version"):
    """Unpacks the package without its dependencies. Returns the program at this path of it."""
    with locked():
        program = programs.unpacked(package, path, version_flag, "trixie", below=PROGRAMS)
    return program or pytest.fail(f"cannot get {package} of Debian 13, or its {path} does not run here", pytrace=False)


def kubernetes(optional=False):
    """The folder with kube-apiserver, kube-controller-manager, kube-scheduler, kubectl, kubeadm and kubelet."""
    return from_conda("kubernetes", "kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "kubernetes-node=1.34.3", optional=optional)


def from_debian(package):
    """Unpacks the package of this system's release, without its dependencies. Returns its folder."""
    folder = os.path.join(PROGRAMS, package)
    with locked():
        if not os.path.exists(folder):
            tell(f"unpacking {package} into {folder}")
            subprocess.run([os.path.join(ROOT, ".ci/unpack"), package, folder], timeout=INSTALL_SECONDS, check=True)
    return folder


def container_tools():
    """A folder with links to containerd, runc, busybox, etcdctl and etcdutl."""
    folder = os.path.join(PROGRAMS, "container-tools")
    tools = [f"{from_debian('containerd')}/usr/bin/{name}" for name in ("containerd", "containerd-shim-runc-v2", "ctr")]
    tools += [f"{from_debian('runc')}/usr/sbin/runc", f"{from_debian('busybox-static')}/bin/busybox"]
    tools += [etcdctl(), os.path.join(os.path.dirname(etcd()), "etcdutl")]
    os.makedirs(folder, exist_ok=True)
    for tool in tools:
        with contextlib.suppress(FileExistsError):
            os.symlink(os.path.relpath(tool, folder), os.path.join(folder, os.path.basename(tool)))
    return folder


def consul():
    """The folder with the program consul."""
    return from_conda("consul", "consul=1.7.3")


def vault():
    """The folder with the program vault."""
    return from_conda("vault", "vault=2.0.1")


def helm(version="4.2.0", optional=False):
    """The folder with the program helm."""
    return from_conda(f"helm-{version}", f"kubernetes-helm={version}", optional=optional)


def minio():
    """The folder with the program minio."""
    return from_conda("minio", "minio-server=2025.01.20.14.49.07")


def etcd():
    return from_debian_13("etcd-server", "usr/bin/etcd")


def etcdctl():
    return from_debian_13("etcd-client", "usr/bin/etcdctl", "version")


def etcd_e2e():
    """The folder with the end-to-end tests of etcd 3.5."""
    folder = os.path.join(PROGRAMS, "etcd-e2e")
    with locked():
        if not os.path.exists(folder):
            tell(f"building etcd's end-to-end tests in {folder}")
            subprocess.run([os.path.join(ROOT, "tests/compatibility/build-etcd-e2e"), folder], timeout=INSTALL_SECONDS, check=True)
    return folder


def postgresql(nodes):
    """The folder with the programs of Debian's server and client, whose installation would start a server.
    They are copied into the test's directory, because the user postgres may have no way into PROGRAMS."""
    root = os.path.join(nodes.directory, "postgresql")
    if not os.path.exists(root):
        for package in "postgresql-15", "postgresql-client-15":
            unused = shutil.ignore_patterns("bitcode", "doc", "locale", "man")
            shutil.copytree(os.path.join(from_debian(package), "usr"), root, symlinks=True, ignore=unused, dirs_exist_ok=True)
    return os.path.join(root, "lib/postgresql/15/bin")
