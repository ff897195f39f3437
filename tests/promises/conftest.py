"""Does today's build keep the two promises? `make promises`

interfaces/: A program that was written for the previous release keeps working. One script runs on both builds, and today's answers must
contain the old ones.
storage/: What any release has stored opens whole.

RELEASE names the commit, by default the newest of releases.py. Each test gets the Builds `old` and `new`, and a Verdict.

Answers are statuses, headers, fields, metrics, options, columns, units and the rendered chart. Stored things are data directories,
backups, exports, the directory of `init`, the target of a continuous backup and its standby, also in a rolling upgrade.

A release's tests are skipped if git lacks its commit. So are those of data that it could not store, and the rendering of the chart
if there is no micromamba to install helm.
"""

import inspect
import os
import sys
import traceback

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [HERE, *(os.path.join(os.path.dirname(HERE), folder) for folder in ("common", "compatibility", "bench", "mistakes"))]

from builds import Build, built_tree  # noqa: E402 (it is found by the line above)
from nodes import BUILD, ROOT, Nodes, new_directory, read_text  # noqa: E402
from releases import NEWEST  # noqa: E402
from verdict import Verdict  # noqa: E402

RELEASE = os.environ.get("RELEASE") or NEWEST


@pytest.fixture(scope="session")
def old_tree():
    return built_tree(RELEASE)


@pytest.fixture
def nodes(monkeypatch):
    """Their directory is the current one."""
    made = Nodes(new_directory())
    monkeypatch.chdir(made.directory)
    yield made
    made.close()


@pytest.fixture
def old(old_tree, nodes):
    return Build(nodes, old_tree, old_tree + "/build", complete=RELEASE == NEWEST)


@pytest.fixture
def new(nodes):
    return Build(nodes, ROOT, BUILD, complete=False)


@pytest.fixture
def verdict():
    return Verdict()


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """A test prints all its probes, and fails if one has fallen."""
    test, fixtures = pyfuncitem.obj, pyfuncitem.funcargs
    if "verdict" not in fixtures:
        return None
    verdict, nodes = fixtures["verdict"], fixtures["nodes"]
    try:
        test(**{name: fixtures[name] for name in inspect.signature(test).parameters})
    except Exception as error:
        traceback.print_exc()
        verdict.probe(f"{pyfuncitem.name} did not come to its end", [repr(error)])
    print("", *verdict.lines, sep="\n", flush=True)
    if verdict.falls:
        for path in filter(os.path.exists, (node.log_path for node in nodes.all[-4:])):
            print(f"--- the end of {path}:", *(line[:300] for line in read_text(path).splitlines()[-15:]), sep="\n")
        pytest.fail("\n".join(verdict.falls), pytrace=False)
    return True
