"""A plugin of pytest that skips the system tests which cannot work on a static program."""

import subprocess

import pytest

# These are about how the separate programs find each other.
OF_SEPARATE_PROGRAMS = ("test_an_installed_tree_runs_from_elsewhere", "test_the_separate_etcd_names_the_program_that_it_lacks")


@pytest.fixture(autouse=True)
def skip_what_needs_shared_libraries(request, monkeypatch):
    if "fake" in request.fixturenames or request.node.name in OF_SEPARATE_PROGRAMS:
        pytest.skip("not applicable: the static program takes no other worker")
    start = subprocess.Popen.__init__

    def start_unless_preloaded(process, command, *arguments, **how):
        if "LD_PRELOAD" in (how.get("env") or {}) or any(word in str(command) for word in ("LD_PRELOAD", "'faketime'", "'valgrind'")):
            pytest.skip("not applicable: it preloads a library")
        start(process, command, *arguments, **how)

    monkeypatch.setattr(subprocess.Popen, "__init__", start_unless_preloaded)
