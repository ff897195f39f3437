"""The tiers together leave out no test, and tests/run finds, times and repeats their jobs."""

import glob
import os
import shutil
import subprocess

import pytest

import tiers
from tiers import CHECK, EXTRA, LONG, ROOT


@pytest.fixture(autouse=True)
def whole_tree(monkeypatch):
    for name in ("T", "FILES", "FROM"):
        monkeypatch.delenv(name, raising=False)


def words_of(tier):
    return {word for job in tiers.select(tier, []) for word in job.command}


def test_every_system_test_runs_whole_in_a_tier():
    words = words_of(CHECK) | words_of(LONG) | words_of(EXTRA)
    assert set(glob.glob("tests/system/**/*_test.py", root_dir=ROOT, recursive=True)) <= words
    assert "-k" not in words


def test_the_lists_of_system_tests_name_files():
    names = {*tiers.LONGEST, *tiers.LONG_SYSTEM, *tiers.EXTRA_SYSTEM, *tiers.ALONE, *tiers.IN_MEMORY}
    assert names <= set(tiers.system_files())


def test_check_needs_one_build_and_long_repeats_its_programs_with_the_sanitizers():
    check = words_of(CHECK)
    assert not [word for word in check if "build/asan" in word or "build/tsan" in word]
    programs = {word for word in check if word.startswith("build/tests/")}
    assert len(programs) > 100 and {word.replace("build/", "build/asan/") for word in programs} <= words_of(LONG)


def test_of_the_compatibility_tests_only_the_short_ones_are_in_a_tier():
    assert [(job.name, job.tier) for job in tiers.select(None, ["compatibility"]) if job.tier] == [("short", LONG)]


def test_every_test_of_the_promises_runs_in_a_tier_for_the_newest_release():
    words = words_of(CHECK) | words_of(LONG)
    files = glob.glob("tests/promises/**/*_test.py", root_dir=ROOT, recursive=True)
    assert files and [path for path in files if not {path, os.path.dirname(path)} & words] == []
    assert len([word for word in words if word.startswith("RELEASE=")]) == 1


def test_a_title_selects_its_job_alone():
    for job in tiers.select(None, ["sim", "nemesis", "raft", "lint"]):
        assert tiers.select(None, [job.title]) == [job]


def titles(*selectors):
    return {job.title for job in tiers.select(CHECK, selectors)}


def test_a_folder_selects_the_tests_in_it_and_below_it(monkeypatch):
    assert titles("system:ctl") == {"system:ctl"}
    assert {"system:ctl", "system:ctl_doctor"} <= titles("system:ctl/")
    assert titles("ctl/job") == {"unit:job_test", *titles("system:ctl/job/")}
    assert not titles("worker/http/") & titles("worker/http_worker/")
    of_log = titles("unit:worker/log/")
    monkeypatch.setenv("T", "worker/log/")
    assert "unit:wal_test" in of_log and titles("unit") == of_log
    monkeypatch.setenv("T", "wal")
    assert titles("unit") == {"unit:wal_test"}


@pytest.mark.parametrize("tier, selector", [(None, "nothing"), (None, "system:nothing"), (None, "nothing/"), (CHECK, "tsan")])
def test_a_selector_that_names_no_job_is_an_error(tier, selector):
    with pytest.raises(LookupError):
        tiers.select(tier, [selector])


def test_quick_runs_a_system_file_once_and_whole_if_any_row_asks_for_that():
    chosen = ["unit:wal_test", "system:ctl::test_a", "system:ctl::test_b", "system:launcher", "system:launcher::test_c"]
    *_, wal, ctl, launcher = (job.command for job in tiers.quick_jobs(chosen))
    assert wal == ["build/tests/unit/wal_test"]
    assert ctl[-2:] == ["tests/system/ctl/ctl_test.py::test_a", "tests/system/ctl/ctl_test.py::test_b"]
    assert [word for word in launcher if "_test.py" in word] == ["tests/system/launcher/launcher_test.py"]


def test_a_kind_without_tests_is_an_error(monkeypatch):
    monkeypatch.setitem(tiers.KINDS, "empty", list)
    with pytest.raises(LookupError):
        tiers.select(CHECK, [])


TWO_JOBS = """
BURNS = "import time\\nwhile time.process_time() < 0.6: pass\\nprint('1..1\\\\nok 1')"
KINDS = {"unit": lambda: [Job("unit", "burns", ["/usr/bin/python3", "-c", BURNS]), Job("unit", "bad one", ["false"], tier=LONG)]}
KINDS["raft"] = lambda: [Job("raft", "late one", ["false"], tier=EXTRA)]
"""


@pytest.fixture
def run(tmp_path):
    """tests/run in a tree whose check has a job that passes, and whose other tiers have one that fails."""
    shutil.copytree(os.path.join(ROOT, "tests/runner"), tmp_path / "tests/runner")
    shutil.copy(os.path.join(ROOT, "tests/run"), tmp_path / "tests")
    with open(tmp_path / "tests/runner/tiers.py", "a", encoding="utf-8") as f:
        f.write(TWO_JOBS)

    def call(*arguments):
        done = subprocess.run([tmp_path / "tests/run", *arguments], capture_output=True, text=True, timeout=120, check=False)
        return done.returncode, done.stdout.splitlines()

    return call


def test_the_sum_needs_both_tiers_and_the_failed_jobs_run_again(run):
    status, lines = run("--tier", "check")
    assert (status, lines[-1]) == (0, "1 passed, 0 failed")
    assert next(line for line in lines if line.startswith("unit ")).split()[-1] != "0:00", "the processor time"
    status, lines = run("--sum")
    assert (status, lines[-1]) == (1, "1 passed, 1 failed") and "`make long` has left no result" in lines
    assert run("--tier", "long")[0] == 1
    assert run("--tier", "long", "unit:bad*")[0] == 1
    status, lines = run("--sum")
    assert (status, lines[-1]) == (1, "1 passed, 1 failed") and "tests/run 'unit:bad one'" in lines
    assert run("--failed")[1][-1] == "0 passed, 1 failed"
    assert run("--tier", "extra")[0] == 1
    assert run("--sum")[1][-1] == "1 passed, 2 failed"
