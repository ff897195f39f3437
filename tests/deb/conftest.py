import os
import shutil

import pytest

from packages import PLACE, copy_clean_root


@pytest.fixture
def root():
    """A clean Debian that the test may change."""
    made = PLACE / f"changed-{os.getpid()}"
    copy_clean_root(made)
    yield made
    shutil.rmtree(made)
