"""Every test of processes gets `nodes` (tests/common/nodes.py), on 127.0.0.1 and all gone when it ends.

    def test_something(nodes):
        a, b, c = nodes.cluster(3)

In the sanitizers' build (BUILD=build/asan) its nodes are stopped in order first, so that their leak checkers are asked;
a report of any process is a failure.

Tests of joining, replacing and repairing a node use `also_with_names`, and so run with addresses and with DNS names. Without root,
tests with names are skipped.
"""

import glob
import os
import shutil
import sys
import tempfile

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "common"))
# A test may import from one in another folder. All names are unique.
sys.path += sorted({os.path.dirname(path) for path in glob.glob(f"{HERE}/**/*.py", recursive=True)})

# pylint: disable=wrong-import-position
from name_server import NameServer, NotPermitted  # noqa: E402
from nodes import BUILD, SANITIZED, Nodes, new_directory  # noqa: E402

# A node fills a segment with zeros, and reads it from the device after a kill. With the default size, the tests would mostly wait for
# the disk. log_segment=None gives a node the default.
SEGMENT = "8MiB"

collect_ignore = [] if SANITIZED else ["tests/common/sanitizer_test.py"]


def pytest_configure(config):
    config.addinivalue_line("markers", "smoke: runs in `make check`, whatever the tier of its file")
    config.addinivalue_line("markers", "root: this variant of a smoke test needs root, so it stays with its file")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    outcome = yield
    setattr(item, "result_" + outcome.get_result().when, outcome.get_result())


@pytest.fixture
def nodes(request):
    directory = new_directory()
    made = Nodes(directory, log_segment=SEGMENT)
    try:
        yield made
        if SANITIZED:
            made.end_in_order()
    finally:
        made.clean_up()
        reports = made.take_reports()
        if getattr(request.node, "result_call", None) is not None and request.node.result_call.failed:
            for node in made.all:
                if os.path.exists(node.log_path):
                    with open(node.log_path, errors="replace") as f:
                        print(f"--- {node.id}, the end of its log:\n{''.join(f.readlines()[-60:])}")
        shutil.rmtree(directory)
    if reports:
        pytest.fail("\n".join(reports))


@pytest.fixture
def names(nodes):
    """The name server of this test and its processes (tests/common/name_server.py)."""
    try:
        server = NameServer(nodes.directory)
    except NotPermitted as error:
        pytest.skip(str(error))
    yield server
    # Without the server, a node would ask the machine's own resolver.
    if SANITIZED:
        nodes.end_in_order()
    nodes.clean_up()
    server.close()


@pytest.fixture(params=["addresses", pytest.param("names", marks=pytest.mark.root)])
def also_with_names(request, nodes):
    """The test runs twice. The second time, every node is known only by a DNS name."""
    if request.param == "names":
        nodes.on_new = request.getfixturevalue("names").give


@pytest.fixture(scope="session")
def fake():
    """holdfastd beside a worker with fake roles (fake_worker.c)."""
    directory = tempfile.mkdtemp(prefix="hf-fake-", dir="/tmp")
    try:
        shutil.copy(os.path.join(BUILD, "holdfastd"), directory)
        shutil.copy(os.path.join(BUILD, "tests/system/fake_worker"), os.path.join(directory, "holdfast-worker"))
        yield os.path.join(directory, "holdfastd")
    finally:
        shutil.rmtree(directory)
