"""What the tarballs and images contain, and that each does its job.

It checks the checksums, SBOMs, notices, sources and the images' size. It starts a node from the tarball and from each image's root, and
links the objects again.
"""
# needs: documents

import filecmp
import json
import os
import pathlib
import re
import tarfile
import tempfile
import zipfile

import pytest
import requests

from artefacts import ARCHITECTURES, NATIVE, RELEASE, ROOTS, artefact, inside, output_of, tree_of, unpack, unpack_image
from etcd_members import call
from launched import flags_of, workers_flag
from nodes import PATIENCE, ROOT

each_architecture = pytest.mark.parametrize("architecture", ARCHITECTURES)
IMAGES = ["holdfast-*-image.tar", "holdfast-*-etcd-image.tar"]
NOTICES = ["-sources.tar", "Sleepycat", "Niels Provos", "Marijn Haverbeke", "Kevin Decker", "Daniel Stenberg", "The Holdfast authors"]
NOTICES += ["GNU LESSER GENERAL PUBLIC LICENSE", "TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION"]


def test_every_file_has_its_checksum():
    checked = re.findall(r"(.*): OK", output_of("sha256sum", "--check", "SHA256SUMS", cwd=RELEASE))
    assert {*checked, "SHA256SUMS"} == set(os.listdir(RELEASE)) - {"SHA256SUMS.asc"}


def test_the_client_libraries_have_the_version_of_the_release():
    version = artefact("holdfast-*-sources.tar").name.removeprefix("holdfast-").removesuffix("-sources.tar")
    with zipfile.ZipFile(artefact("holdfast-*.whl")) as wheel, tarfile.open(artefact(f"holdfast-{version}.tgz")) as npm:
        normal = re.sub(r"\+0+(?=\d+$)", "+", version)  # Python takes a commit without letters for a number
        assert {"holdfast/py.typed", f"holdfast-{normal}.dist-info/METADATA"} < set(wheel.namelist())
        assert json.load(npm.extractfile("package/package.json"))["version"] == version


@each_architecture
def test_the_sbom_has_the_program_and_its_libraries(architecture, tmp_path):
    program, *libraries, system = json.loads(artefact(f"*-{architecture}.spdx.json").read_text())["packages"]
    shipped = tree_of(architecture, tmp_path) / program["packageFileName"]
    assert program["checksums"][0]["checksumValue"] == output_of("sha256sum", shipped).split()[0]
    listed = re.findall(r"(?m)^([^#\s]+) (\S+)$", artefact(f"*-{architecture}-libraries.txt").read_text())
    assert [(library["name"], library["versionInfo"]) for library in libraries] == listed
    assert (system["name"], system["primaryPackagePurpose"]) == ("debian", "OPERATING_SYSTEM")


@each_architecture
def test_every_artefact_has_the_notices_and_the_same_static_program(architecture, tmp_path):
    tree = tree_of(architecture, tmp_path)
    program, etcd = tree / "sbin/holdfastd", unpack(f"etcd-v*-{architecture}.tar.gz", tmp_path / "etcd")
    headers = output_of("readelf", "--file-header", "--program-headers", "--dynamic", program)
    assert {"amd64": "X86-64", "arm64": "AArch64"}[architecture] in headers and not re.search("INTERP|NEEDED", headers)
    places = [tree / "share/doc/holdfast", etcd, unpack(f"*-{architecture}-objects.tar.gz", tmp_path / "objects")]
    assert filecmp.cmp(program, etcd / "etcd", shallow=False)
    for number, image in enumerate(IMAGES):
        root = tmp_path / f"image{number}"
        assert unpack_image(artefact(image), architecture, root)["architecture"] == architecture
        assert int(output_of("du", "--bytes", "--summarize", root).split()[0]) <= 20 << 20
        for path in "sbin/holdfastd", "bin/holdfastctl", "libexec/holdfast/holdfast-worker", "local/bin/etcd", "local/bin/holdfastctl":
            assert filecmp.cmp(program, root / "usr" / path, shallow=False)
        places.append(root / "usr/share/doc/holdfast")
    for place in places:
        assert [notice for notice in NOTICES if notice not in (place / "NOTICES").read_text()] == []
        assert (place / "LIBRARIES").read_text() == artefact(f"*-{architecture}-libraries.txt").read_text()


@each_architecture
def test_the_sources_have_holdfast_and_every_library(architecture):
    libraries = re.findall(r"(?m)^([^#\s]+) (?:\d+:)?(\S+)$", artefact(f"*-{architecture}-libraries.txt").read_text())
    assert {"glibc", "systemd", "libxcrypt", "db5.3", "curl", "openssl"} < {name for name, _ in libraries}
    with tarfile.open(artefact("*-sources.tar")) as sources:
        members = {member.name.partition("/")[2]: member for member in sources}
        assert "holdfast/release/build" in members
        for name, version in libraries:
            description = sources.extractfile(members[f"debian/{name}_{version}.dsc"]).read().decode()
            parts = re.findall(r"(?m)^ [0-9a-f]{64} (\d+) (\S+)$", description)
            assert parts and all(members[f"debian/{part}"].size == int(size) for size, part in parts)


@each_architecture
@pytest.mark.skipif(not os.environ.get("CLIENT_TOOLS"), reason="not applicable: the release was made without CLIENT_TOOLS")
def test_installers_find_the_packagers_tools_and_their_notices(architecture, tmp_path):
    tarball, tools = artefact(f"etcd-v*-{architecture}.tar.gz"), pathlib.Path(ROOT, os.environ["CLIENT_TOOLS"])
    output_of("tar", "-xf", tarball, "-C", tmp_path)
    folder = tmp_path / tarball.name.removesuffix(".tar.gz")
    for name in "etcdctl", "etcdutl":
        assert filecmp.cmp(folder / name, tools / architecture / name, shallow=False) and os.access(folder / name, os.X_OK)
    assert (folder / "NOTICES").read_text().endswith((tools / "NOTICES").read_text())


def test_the_objects_link_to_the_same_program_and_take_a_changed_library(tmp_path):
    with tempfile.TemporaryDirectory(dir=ROOTS / NATIVE / "tmp") as place:
        objects = unpack(f"*-{NATIVE}-objects.tar.gz", place)
        enter, link = [f"{ROOT}/release/enter", ROOTS / NATIVE], [f"/tmp/{objects.name}/link", "-s"]
        output_of(*enter, "CC=gcc-16", *link)
        assert filecmp.cmp(objects / "holdfastd", tree_of(NATIVE, tmp_path) / "sbin/holdfastd", shallow=False)
        library = objects / "lib/libsystemd.a"
        library.write_bytes(library.read_bytes().replace(b"LISTEN_FDNAMES", b"LISTEN_CHANGED"))
        output_of(*enter, *link)  # by Debian 13's own compiler
        assert b"LISTEN_CHANGED" in (objects / "holdfastd").read_bytes()
        assert output_of(objects / "holdfastd", "--version").startswith("holdfast ")


def test_the_tarball_runs_a_node_and_its_client(nodes):
    tree = tree_of(NATIVE, nodes.directory)
    unit = (tree / "lib/systemd/system/holdfast.service").read_text()
    assert "ExecStart=/usr/local/sbin/holdfastd -c ${CONFIGURATION_DIRECTORY}\n" in unit
    assert (tree / "share/man/man8/holdfastd.8").is_file() and not (tree / "bin/etcd").exists()
    output_of(tree / "sbin/holdfastd", "-t", "-c", tree / "share/doc/holdfast/examples/holdfast.conf", "--data", f"{nodes.directory}/tried")
    node = nodes.node(program=str(tree / "sbin/holdfastd")).start()
    ctl = [tree / "bin/holdfastctl", "--config", os.devnull, "-e", node.http]
    output_of(*ctl, "put", "a", "1")
    assert output_of(*ctl, "get", "a").strip() == "1"
    assert "using the fast path for tested versions" in node.log() and node.stop() == 0


def test_the_image_of_holdfastd_serves_as_its_user(nodes):
    root, node = pathlib.Path(nodes.directory, "root"), nodes.node()
    image = unpack_image(artefact(IMAGES[0]), NATIVE, root)["config"]
    flags = ["--http", node.http, "--peer", node.peer, "--http-workers", node.options["http-workers"]]
    node.command = lambda: inside(root, *image["Entrypoint"], *flags, user=image["User"])
    node.start(**dict(variable.split("=") for variable in image["Env"] if not variable.startswith("PATH=")))
    assert requests.put(f"{node.url}/v1/kv/a", data="1", timeout=PATIENCE).ok
    assert {path.stat().st_uid for path in (root / "var/lib/holdfast").iterdir()} == {999}


def test_the_image_of_etcd_serves(nodes):
    root, node = pathlib.Path(nodes.directory, "root"), nodes.node()
    image = unpack_image(artefact(IMAGES[1]), NATIVE, root)["config"]
    node.command = lambda: inside(root, *image["Cmd"], *flags_of(node), workers_flag(node))
    assert call(node.start(), "kv/put", key="YQ==")["header"]["revision"] == "2"


@each_architecture
def test_the_program_was_optimized_by_a_profile(architecture, tmp_path):
    """GCC has functions that it knows to be hot only then. A new version of it needs `make profile`."""
    objects = unpack(f"holdfast-*-linux-{architecture}-objects.tar.gz", tmp_path)
    sections = dict(re.findall(r"(?m)^(\.text\S*) +(\d+)", output_of("size", "-A", objects / "holdfast.o")))
    assert int(sections.get(".text.hot", 0)) > int(sections[".text"]) / 10
