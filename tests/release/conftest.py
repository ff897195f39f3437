"""The files that `make release` has written: `make release-check`."""

import os
import sys

import pytest

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path += [os.path.join(TESTS, folder) for folder in ("common", "nspawn", "deb", "compatibility", "bench")]

from nodes import Nodes, new_directory, read_text  # noqa: E402 (it is found by the line above)


@pytest.fixture
def nodes():
    made = Nodes(new_directory())
    yield made
    # pytest shows this only after a failure, or with -s.
    for node in made.all:
        if os.path.exists(node.log_path):
            print(f"--- the end of {node.id}:", *read_text(node.log_path).splitlines()[-15:], sep="\n")
    made.close()
