"""The package's programs are optimized by a profile that still fits the source, and have lost no hardening by that."""

import re
import tempfile

import pytest

from packages import BUILD, output_of, packages_of  # first: it sets the path

from request_kinds import count_kinds

KINDS = ("put", "get", "renewal")
# Link-time optimization alone does not save this much, since hardening costs some of it.
LEAST_SAVING = 0.12


@pytest.fixture(name="tree", scope="module")
def unpacked_package():
    (package,) = packages_of("HEAD").glob("holdfast_*.deb")
    with tempfile.TemporaryDirectory(dir=BUILD) as tree:
        output_of("dpkg-deb", "--extract", package, tree)
        yield tree


def instructions_of(program):
    with tempfile.TemporaryDirectory(dir=BUILD) as directory:
        counts = count_kinds(program, directory, KINDS, {})
    return {kind: counts[kind]["instructions"] for kind in KINDS}


def test_a_request_takes_fewer_instructions_than_in_a_plain_build(tree):
    packaged, plain = instructions_of(f"{tree}/usr/sbin/holdfastd"), instructions_of(f"{BUILD}/holdfastd")
    savings = {kind: round(1 - packaged[kind] / plain[kind], 3) for kind in KINDS}
    print(savings)
    assert min(savings.values()) >= LEAST_SAVING, f"the profile saves too little: {savings}; `make profile` records a new one"


@pytest.mark.parametrize("program", ["sbin/holdfastd", "libexec/holdfast/holdfast-worker"])
def test_the_hardening_has_outlasted_the_link(tree, program):
    told = output_of("readelf", "--wide", "--dynamic", "--segments", "--dyn-syms", f"{tree}/usr/{program}")
    for mark in r"Flags: NOW PIE", r"GNU_RELRO", r"GNU_STACK .* RW ", r"__stack_chk_fail", r"__v?snprintf_chk", r"explicit_bzero":
        assert re.search(mark, told), mark
