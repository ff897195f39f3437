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


def from_conda(name, *packages):
    """Installs packages, each NAME=VERSION, from conda-forge into a folder of that name. Returns the folder of their programs."""
    prefix = os.path.join(PROGRAMS, name)
    with locked():
        if not all(glob.glob(os.path.join(glob.escape(prefix), "conda-meta", p.replace("=", "-") + "-*.json")) for p in packages):
            if not shutil.which("micromamba"):
                pytest.fail(f"cannot install {name} from conda-forge: no micromamba in PATH; see docs/develop/TESTING.md", pytrace=False)
            tell(f"installing {' '.join(packages)} from conda-forge into {prefix}")
            command = ["micromamba", "create", "--yes", "--quiet", "--root-prefix", os.path.join(PROGRAMS, "micromamba")]
            command += ["--prefix", prefix, "--override-channels", "--channel", "conda-forge", *packages]
            environment = os.environ | {"MAMBA_REGISTER_ENVS": "false"}  # it would note the folder in ~/.conda
            subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, timeout=INSTALL_SECONDS, check=True)
    return os.path.join(prefix, "bin")


def from_npm(name, node_js, *packages):
    """Installs packages, each NAME@VERSION, into a folder of that name, with the npm in `node_js`. Returns their node_modules."""
    prefix = os.path.join(PROGRAMS, name)
    done = os.path.join(prefix, " ".join(packages).replace("/", "-"))
    with locked():
        if not os.path.exists(done):
            tell(f"installing {' '.join(packages)} from npm into {prefix}")
            command = ["npm", "install", "--silent", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier"]
            command += ["--cache", os.path.join(prefix, "cache"), "--prefix", prefix, *packages]
            environment = os.environ | {"PATH": f"{node_js}:{os.environ['PATH']}"}
            subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, timeout=INSTALL_SECONDS, check=True)
            open(done, "wb").close()
    return os.path.join(prefix, "node_modules")


def from_debian_13(package, path, version_flag="--version"):
    """Unpacks the package without its dependencies. Returns the program at this path of it."""
    with locked():
        program = programs.unpacked(package, path, version_flag, "trixie", below=PROGRAMS)
    return program or pytest.fail(f"cannot get {package} of Debian 13, or its {path} does not run here", pytrace=False)


def kubernetes():
    """The folder with kube-apiserver, kube-controller-manager, kube-scheduler, kubectl, kubeadm and kubelet."""
    return from_conda("kubernetes", "kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "kubernetes-node=1.34.3")


def container_tools(script):
    """The folder with containerd, runc, busybox, etcdctl and etcdutl, which this script unpacks from Debian's packages."""
    folder = os.path.join(PROGRAMS, "drop-in")
    with locked():
        if not os.path.exists(os.path.join(folder, "etcdutl")):
            subprocess.run([script, os.path.join(ROOT, ".ci/unpack"), folder], timeout=INSTALL_SECONDS, check=True)
    return folder


def consul():
    """The folder with the program consul."""
    return from_conda("consul", "consul=1.7.3")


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


def postgresql():
    """The folder with the programs of Debian's server and client. Their installation would start a server."""
    folders = [os.path.join(PROGRAMS, package) for package in ("postgresql-15", "postgresql-client-15")]
    server, client = (os.path.join(folder, "usr/lib/postgresql/15/bin") for folder in folders)
    with locked():
        for folder in folders:
            if not os.path.exists(folder):
                subprocess.run([os.path.join(ROOT, ".ci/unpack"), os.path.basename(folder), folder], timeout=INSTALL_SECONDS, check=True)
        shutil.copytree(client, server, dirs_exist_ok=True, ignore=lambda _, names: set(names) & set(os.listdir(server)))
    return server
