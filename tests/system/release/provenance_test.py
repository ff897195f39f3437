"""The SBOM and the signature of a release, on small files. tests/release has the real ones."""

import hashlib
import json
import os
import re
import subprocess
import tempfile

import pytest

from nodes import PATIENCE, ROOT

KEY = "release@example.org"


def run(*command, **how):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False, **how)


def sbom_of(folder, program):
    (folder / "program").write_bytes(program)
    (folder / "list").write_text("# a remark\nca-certificates 20250419\nzlib 1:1.3.dfsg+really1.3.1-1\n")
    done = run(f"{ROOT}/release/sbom", "name", "1.0+abc", "program", "list", cwd=folder, env=os.environ | {"SOURCE_DATE_EPOCH": "86400"})
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_the_sbom_names_the_program_and_each_library(tmp_path):
    sbom = sbom_of(tmp_path, b"one")
    program, _, zlib, system = sbom["packages"]
    assert (system["name"], system["versionInfo"], system["primaryPackagePurpose"]) == ("debian", "13", "OPERATING_SYSTEM")
    assert program["checksums"][0]["checksumValue"] == hashlib.sha256(b"one").hexdigest()
    assert zlib["externalRefs"][0]["referenceLocator"] == "pkg:deb/debian/zlib@1:1.3.dfsg%2Breally1.3.1-1?arch=source&distro=debian-13"
    assert all(re.fullmatch(r"SPDXRef-[A-Za-z0-9.-]+", package["SPDXID"]) for package in sbom["packages"])
    links = [(link["spdxElementId"], link["relatedSpdxElement"]) for link in sbom["relationships"]]
    links.remove((system["SPDXID"], program["SPDXID"]))
    assert [target for _, target in links] == [package["SPDXID"] for package in sbom["packages"] if package != system]
    assert sbom["creationInfo"]["created"] == "1970-01-02T00:00:00Z" and sbom_of(tmp_path, b"one") == sbom
    assert sbom_of(tmp_path, b"two")["documentNamespace"] != sbom["documentNamespace"]


@pytest.fixture
def release(tmp_path, monkeypatch):
    """A folder with one file and its checksum, and a key ring with KEY."""
    (tmp_path / "file").write_text("content")
    (tmp_path / "SHA256SUMS").write_text(run("sha256sum", "file", cwd=tmp_path).stdout)
    with tempfile.TemporaryDirectory() as home:
        monkeypatch.setenv("GNUPGHOME", home)
        run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", KEY, "ed25519").check_returncode()
        yield tmp_path
        run("gpgconf", "--kill", "gpg-agent")


def test_the_signature_holds_for_these_checksums_only(release):
    assert run("make", "-C", ROOT, "release-sign", f"FOLDER={release}", f"KEY={KEY}").returncode == 0
    run("gpg", "--output", "key.gpg", "--export", KEY, cwd=release)
    verify = "gpgv", "--keyring", "./key.gpg", "SHA256SUMS.asc", "SHA256SUMS"
    assert run(*verify, cwd=release).returncode == 0
    (release / "SHA256SUMS").write_text("other")
    assert "BAD signature" in run(*verify, cwd=release, env=os.environ | {"LC_ALL": "C"}).stderr


@pytest.mark.parametrize("key, content, cause", [
    ("", "content", "name your key"),
    ("other@example.org", "content", "could not sign"),
    (KEY, "changed", "do not match"),
])
def test_a_mistake_leaves_no_signature(release, key, content, cause):
    (release / "file").write_text(content)
    done = run(f"{ROOT}/release/sign", release, key)
    assert done.returncode == 1 and cause in done.stderr and not (release / "SHA256SUMS.asc").exists()


def test_a_release_can_be_signed_again(release):
    assert [run(f"{ROOT}/release/sign", release, KEY).returncode for _ in range(2)] == [0, 0]


@pytest.mark.parametrize("make, name", [("mkdir", "newer one"), ("touch", "newer one"), ("touch", ".hidden")])
def test_nothing_is_signed_beside_what_the_checksums_leave_out(release, make, name):
    run(make, release / name).check_returncode()
    done = run(f"{ROOT}/release/sign", release, KEY)
    assert done.returncode == 1 and f"does not list {name}" in done.stderr and not (release / "SHA256SUMS.asc").exists()
