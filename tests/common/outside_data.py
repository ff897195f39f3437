"""Test data that others wrote. It lies outside the repository, in the folder that SHARED names."""

import os

import pytest

from nodes import ROOT

SHARED = os.path.abspath(os.path.join(ROOT, os.environ.get("SHARED", "../shared")))


def readme_of(store):
    """The text of that server's README. The test is skipped without it."""
    name = f"dialects/{store}.README.md"
    if not os.path.exists(os.path.join(SHARED, name)):
        pytest.skip(f"it needs data that others wrote, and $SHARED has no {name}")
    with open(os.path.join(SHARED, name), encoding="utf-8") as f:
        return f.read()
