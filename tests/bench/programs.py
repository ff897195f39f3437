"""Finds, unpacks or builds the programs that the comparison runs. They go below build/, and nothing is installed."""

import functools
import os
import shutil
import subprocess
import sys

from machine import BUILD, ROOT

ETCD_RELEASE = "trixie"  # Debian 13 has etcd 3.5


def git(*arguments):
    return subprocess.run(["git", *arguments], cwd=ROOT, stdout=subprocess.PIPE, check=False).stdout


def build_revision(revision):
    """Returns the path of its holdfastd."""
    commit = git("rev-parse", "--verify", f"{revision}^{{commit}}").decode().strip() or sys.exit(f"there is no revision {revision}")
    tree = os.path.join(BUILD, "base", commit)
    os.makedirs(tree, exist_ok=True)
    subprocess.run(["tar", "-xC", tree], input=git("archive", commit), check=True)
    subprocess.run(["make", f"-j{os.cpu_count()}", "-C", tree], stdout=subprocess.DEVNULL, check=True)
    return os.path.join(tree, "build/holdfastd")


def base_program(name):
    """The holdfastd of a tree that is built already, or else of a revision."""
    built = os.path.abspath(os.path.join(name, "build/holdfastd"))
    return built if os.path.exists(built) else build_revision(name)


def unpacked(package, path, version_flag, *release, below=BUILD):
    """The program at this path of a Debian package; None if the package cannot be had or its program does not run here."""
    directory = os.path.join(below, "-".join([package, *release]))
    if not os.path.isdir(directory):
        print(f"unpacking {package} into {directory}", file=sys.stderr)
        subprocess.run([os.path.join(ROOT, ".ci/unpack"), package, directory, *release], check=False)
    program = os.path.join(directory, path)
    if os.path.exists(program) and subprocess.run([program, version_flag], capture_output=True, check=False).returncode == 0:
        return program
    return None


@functools.cache
def nginx():
    return shutil.which("/usr/sbin/nginx") or unpacked("nginx", "usr/sbin/nginx", "-v") or sys.exit("cannot get nginx; install it")


@functools.cache
def etcd():
    """Returns its path, and its version and origin in words."""
    if program := unpacked("etcd-server", "usr/bin/etcd", "--version", ETCD_RELEASE):
        origin = "of Debian 13"
    elif program := shutil.which("etcd"):
        origin = "as installed"
    elif program := unpacked("etcd-server", "usr/bin/etcd", "--version"):
        origin = "of this system's release"
    else:
        sys.exit("cannot get etcd; install it, or give --no-etcd")
    return program, f"etcd {subprocess.check_output([program, '--version'], text=True).split()[2]} {origin}"


def build_go(name, source):
    program = os.path.join(BUILD, name)
    go = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOCACHE": os.path.join(BUILD, "go")}
    if not os.path.exists(program) or os.path.getmtime(program) < os.path.getmtime(source):
        print(f"building {program}", file=sys.stderr)
        subprocess.run(["go", "build", "-o", program, source], env={**os.environ, **go}, check=True)
        os.utime(program)
    return program


def kube():
    return build_go("kube", os.path.join(ROOT, "tests/bench/kube.go"))


def victim():
    return build_go("victim", os.path.join(ROOT, "tests/bench/victim.go"))


def neighbour():
    return build_go("neighbour", os.path.join(ROOT, "tests/bench/neighbour.go"))


def apiload():
    return build_go("apiload", os.path.join(ROOT, "tests/bench/apiload/main.go"))


def etcdload():
    return build_go("etcdload", os.path.join(ROOT, "tests/bench/etcdload/main.go"))
