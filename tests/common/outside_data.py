"""Test data that others wrote. It lies outside the repository, in the folder that SHARED names."""

import os

import pytest

from nodes import ROOT, read_text

SHARED = os.path.abspath(os.path.join(ROOT, os.environ.get("SHARED", "../shared")))


def path(name):
    """The test is skipped without that file."""
    if not os.path.exists(os.path.join(SHARED, name)):
        pytest.skip(f"it needs data that others wrote, and $SHARED has no {name}")
    return os.path.join(SHARED, name)


def readme_of(store):
    return read_text(path(f"dialects/{store}.README.md"))
