"""A second build, from another folder and in new roots, gives the same bytes. It fails if Debian has updated a package meanwhile."""
# minutes: 120

import os
import pathlib
import tempfile

from artefacts import RELEASE, output_of
from nodes import BUILD, ROOT


def test_a_second_build_has_the_same_checksums():
    variables = {name: value for name, value in os.environ.items() if name not in ("ROOTS", "MAKEFLAGS")}
    if variables.get("CLIENT_TOOLS"):
        variables["CLIENT_TOOLS"] = os.path.join(ROOT, variables["CLIENT_TOOLS"])
    with tempfile.TemporaryDirectory(dir=BUILD) as clone:
        output_of("git", "clone", "--quiet", f"file://{ROOT}", clone)
        output_of("make", "release", cwd=clone, env=variables, umask=0o077)
        assert pathlib.Path(clone, "build/release/SHA256SUMS").read_text() == (RELEASE / "SHA256SUMS").read_text()
