#!/usr/bin/python3
"""kubeadm_images.py ARCHIVE PAUSE REPOSITORY KUBERNETES TAG MOVED NEXT: the images of kubeadm.sh, as `ctr images import` reads them.

PAUSE is the name of the sandbox's image, and KUBERNETES the tag of the control plane. The last three are tags of etcd's image.
The programs come from the variables of kubeadm.sh.
"""

import hashlib
import io
import json
import os
import re
import subprocess
import sys
import tarfile

SANDBOX = ["busybox", "sh", "-c", "trap exit TERM INT; busybox sleep 1000000 & wait"]


def add_file(archive, name, data):
    entry = tarfile.TarInfo(name)
    entry.size = len(data)
    archive.addfile(entry, io.BytesIO(data))
    return name


def add_blob(archive, data):
    return add_file(archive, hashlib.sha256(data).hexdigest(), data)


def libraries_of(program):
    listing = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    # A static program that is position independent still needs the loader.
    return libraries_of("/bin/sh") if "statically linked" in listing else re.findall(r"(/\S+) \(0x", listing)


def add_image(archive, tags, programs, command=None):
    """Returns its entry of the manifest."""
    files = {"usr/local/bin/" + name: path for name, path in programs.items()}
    files |= {library[1:]: library for path in programs.values() for library in libraries_of(path)}
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w", dereference=True) as layer:
        for name, path in files.items():
            layer.add(path, name)
    digest = add_blob(archive, data.getvalue())
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
        "os": "linux",
        "config": {"Env": ["PATH=/usr/local/bin"], "Entrypoint": command},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + digest]},
    }
    return {"Config": add_blob(archive, json.dumps(config).encode()), "RepoTags": tags, "Layers": [digest]}


def images(pause, repository, kubernetes, tag, moved, later):
    """Yields the arguments of add_image()."""
    yield [pause], {"busybox": os.environ["TOOLS"] + "/busybox"}, SANDBOX
    tags = [f"{repository}/etcd:{t}" for t in (moved, later, tag)]
    if os.environ["FROM"]:
        yield [tags.pop()], {"etcd": os.environ["FROM"]}
    yield tags, {"etcd": os.environ["ETCD"], **{os.path.basename(path): path for path in os.environ["WITH"].split()}}
    for name in "kube-apiserver", "kube-controller-manager", "kube-scheduler":
        yield [f"{repository}/{name}:{kubernetes}"], {name: os.environ["BIN"] + "/" + name}


def main(path, *names):
    with tarfile.open(path, "w") as archive:
        manifest = [add_image(archive, *image) for image in images(*names)]
        add_file(archive, "manifest.json", json.dumps(manifest).encode())


if __name__ == "__main__":
    main(*sys.argv[1:])
