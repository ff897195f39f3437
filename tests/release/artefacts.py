"""Finds and unpacks the files of a release."""

import json
import os
import pathlib
import subprocess
import tarfile

import pytest

from nodes import ROOT

RELEASE = pathlib.Path(ROOT, "build/release")
ROOTS = pathlib.Path(ROOT, os.environ.get("ROOTS") or "build/release-roots")
ARCHITECTURES = (os.environ.get("ARCHITECTURES") or "amd64 arm64").split()
NATIVE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]


def output_of(*command, **how):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, **how).stdout


def artefact(pattern):
    """The file with the shortest name that matches."""
    found = min(RELEASE.glob(pattern), key=lambda path: len(path.name), default=None)
    return found or pytest.fail(f"`make release` has written no {pattern}")


def unpack(pattern, into):
    """Returns the folder, which has the content of the tarball's only folder."""
    os.makedirs(into, exist_ok=True)
    output_of("tar", "-xf", artefact(pattern), "--strip-components=1", "-C", into)
    return pathlib.Path(into)


def tree_of(architecture, below):
    return unpack(f"holdfast-*-linux-{architecture}.tar.gz", pathlib.Path(below, architecture))


def unpack_image(archive, architecture, into):
    """Follows the index to this architecture, and unpacks its layer. Returns the image's configuration."""
    with tarfile.open(archive) as layout:

        def blob(descriptor):
            return layout.extractfile("blobs/" + descriptor["digest"].replace(":", "/")).read()

        (index,) = json.load(layout.extractfile("index.json"))["manifests"]
        platforms = {entry["platform"]["architecture"]: entry for entry in json.loads(blob(index))["manifests"]}
        assert sorted(platforms) == sorted(ARCHITECTURES)
        manifest = json.loads(blob(platforms[architecture]))
        (layer,) = manifest["layers"]
        os.makedirs(into, exist_ok=True)
        subprocess.run(["tar", "-xz", "--numeric-owner", "-C", into], input=blob(layer), check=True)
        return json.loads(blob(manifest["config"]))


def inside(root, *command, user="0:0"):
    """The command that runs this one in a root, to which it adds /dev and /proc."""
    enter = 'cd "$0"; mkdir -p dev proc; mount --rbind /dev dev; mount --rbind /proc proc; exec chroot "$@"'
    return ["unshare", "--mount", "sh", "-ec", enter, root, f"--userspec={user}", ".", *command]
