import os
import sys

import pytest

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(TESTS, "common"))
sys.path += [os.path.join(TESTS, folder) for folder in ("compatibility", "bench")]  # for MinIO

# pylint: disable=wrong-import-position
from machine import Machine, Unable, make_root  # noqa: E402


@pytest.fixture(scope="session")
def root():
    try:
        make_root()
    except Unable as e:
        pytest.skip(str(e))


@pytest.fixture(scope="session")
def machine(root):
    try:
        with Machine() as made:
            yield made
    except Unable as e:
        pytest.skip(str(e))
