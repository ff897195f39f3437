"""The tiers together leave out no test, selectors find their jobs, and budgets hold them."""

import glob
import os
import re
import runpy
import subprocess

import pytest

import budgets
import declarations
import tiers
from costs import Cost
from job import CHECK, CI, FULL, ROOT, Job


@pytest.fixture(autouse=True)
def whole_tree(monkeypatch):
    for name in ("T", "FILES", "FROM"):
        monkeypatch.delenv(name, raising=False)


def words_of(tier):
    return {word for job in tiers.select(tier, []) for word in [*job.command, *map("=".join, job.variables.items())]}


def text_of(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        return f.read()


def test_every_system_test_runs_whole_in_a_tier():
    words = words_of(FULL)
    assert set(glob.glob("tests/system/**/*_test.py", root_dir=ROOT, recursive=True)) <= words
    assert "-k" not in words
    parts = {tuple(job.command[-2:]) for job in tiers.select(FULL, ["system"]) if job.command[-3] == "-m"}
    first = {(marks, path) for marks, path in parts if not marks.startswith("not ")}
    assert first and parts - first == {(f"not ({marks})", path) for marks, path in first}


def test_every_file_with_cases_is_run_by_a_job():
    words, scripts = words_of(FULL), {path: text_of(path) for path in glob.glob("tests/**/*.py", root_dir=ROOT, recursive=True)}
    run = {path for path in scripts if path in words or (path.endswith("_test.py") and os.path.dirname(path) in words)}
    run |= {path for path in scripts if "It is no test" in scripts[path].partition("\n")[0]}
    taken_in = {name + ".py" for path in run for name in re.findall(r"^from (\w+) import \*", scripts[path], re.MULTILINE)}
    assert [path for path in scripts.keys() - run if "\ndef test_" in scripts[path] and os.path.basename(path) not in taken_in] == []
    units = {"build/tests/unit/" + os.path.basename(path)[:-2] for path in glob.glob(f"{ROOT}/tests/unit/**/*_test.c", recursive=True)}
    series = re.findall(r'^    "(.*)": Fixed\(', text_of("tests/nemesis/run"), re.MULTILINE)
    assert series and {*units, *series} <= words


def test_check_needs_one_build_and_later_tiers_repeat_its_programs_with_the_sanitizers():
    check = words_of(CHECK)
    assert not [word for word in check if "build/asan" in word or "build/tsan" in word]
    programs = {word for word in check | words_of(CI) if word.startswith("build/tests/")}
    assert len(programs) > 100 and {word.replace("build/", "build/asan/") for word in programs} <= words_of(FULL)


def test_check_needs_no_root_browser_or_container():
    jobs = tiers.select(CHECK, [])
    assert [job.title for job in jobs if {"root", "network"} & set(job.needs) or "packages-" in " ".join(job.all_targets)] == []


def test_ci_has_the_strongest_tests():
    there = {job.title for job in tiers.select(CI, [])}
    assert {"system:crash", "sanitized:http_api (sanitized)", "tsan:nodes", "power:a few cuts", "lint:changed"} <= there


def test_of_the_compatibility_tests_only_the_short_ones_may_come_before_the_last_tier():
    assert {job.name for job in tiers.select(None, ["compatibility"]) if job.tier != FULL} <= {"short"}


def test_every_test_of_the_promises_runs_in_a_tier_for_all_releases():
    words = words_of(FULL)
    files = glob.glob("tests/promises/**/*_test.py", root_dir=ROOT, recursive=True)
    assert files and [path for path in files if not {path, os.path.dirname(path)} & words] == []
    assert {f"RELEASE={commit}" for commit in runpy.run_path(f"{ROOT}/tests/promises/releases.py")["RELEASES"]} <= words


def test_interfaces_are_compared_with_the_newest_release_alone(monkeypatch):
    known = runpy.run_path(f"{ROOT}/tests/promises/releases.py")
    monkeypatch.delenv("FROM", raising=False)
    assert titles("promises:interfaces*") == {f"promises:interfaces-of-{known['NEWEST']}"}
    assert titles("promises:storage*") == {f"promises:storage-of-{commit}" for commit in known["RELEASES"]}


def test_a_title_selects_its_job_alone():
    for job in tiers.select(None, ["sim", "nemesis", "raft", "lint"]):
        assert tiers.select(None, [job.title]) == [job]


def titles(*selectors, tier=None):
    return {job.title for job in tiers.select(tier, selectors) if not job.name.endswith(")")}


def test_a_selector_keeps_to_its_tier_where_it_can():
    assert {job.tier for job in tiers.select(CHECK, ["unit", "system", "worker/"])} == {CHECK}
    assert {job.title for job in tiers.select(CHECK, ["system:join"])} == {"system:join", "system:join (smoke)"}
    assert "tsan:nodes" in titles("tsan", tier="extra") and titles("counts", tier=CI) == {"counts:steady"}
    assert {job.tier for job in tiers.select(CHECK, ["nemesis"])} == {CI}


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


@pytest.mark.parametrize("tier, selector", [(None, "nothing"), (None, "system:nothing"), (None, "nothing/"), (CHECK, "tsan:nothing")])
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


@pytest.mark.parametrize("text", [
    "# tier: full\n# needs: root disk\n",
    "#Tier : Full \r\n# needs: root, disk (it mounts one)\r\n",
    "/* tier: full */\n/* needs: root */\n/* needs: disk */",
])
def test_a_declaration_is_read_as_people_type_it(text):
    assert declarations.parse(text, "a") == {"tier": "full", "needs": ("root", "disk"), "smoke": False}


@pytest.mark.parametrize("text, cause", [
    ("# tier: ful", "tier ful; there are: check ci full"),
    ("# needs: rot", "need rot; there are: root"),
    ("# tier: ci\n# tier: full", "once"),
    ("# tier:", "one value"),
    ("# minutes: ten", "a number"),
])
def test_a_wrong_declaration_is_an_error(text, cause):
    with pytest.raises(LookupError, match=cause):
        found = declarations.parse(text, "a")
        Job("system", "a", [], tier=found.get("tier", CI), needs=found["needs"])


def test_an_exceeded_budget_names_the_jobs_to_move(monkeypatch):
    monkeypatch.setattr(budgets, "CPU_SECONDS_A_MINUTE", 1)
    jobs = [Job("build", "all", [], CHECK), *(Job("unit", name, [], CHECK) for name in "abc"), Job("unit", "d", [], CI)]
    table = {job.title: Cost(seconds, 0) for job, seconds in zip(jobs, (100, 1, 10, 50, 5))}
    for tier, limit, named in (CHECK, 161, ""), (CHECK, 160, "a"), (CHECK, 155, "b"), (CHECK, 105, "cb"), (CI, 166, ""), (CI, 165, "d"):
        monkeypatch.setitem(budgets.MINUTES, tier, limit)
        fits, lines = budgets.judge(tier, jobs, table)
        assert (fits, re.findall(r"unit:(.)", " ".join(lines))) == (not named, list(named))


def test_a_job_without_a_cost_counts_as_an_average_one_of_its_kind(monkeypatch):
    monkeypatch.setattr(budgets, "CPU_SECONDS_A_MINUTE", 1)
    table = {"unit:a": Cost(1, 1), "unit:b": Cost(5, 1), "system:c": Cost(100, 1)}
    for limit, fits in (3, True), (2, False):
        monkeypatch.setitem(budgets.MINUTES, CI, limit)
        assert budgets.judge(CI, [Job("unit", "new", [])], table)[0] == fits


def test_help_describes_at_most_25_targets():
    said = subprocess.check_output(["make", "-s", "BUILDS=", "help"], cwd=ROOT, env={"PATH": os.environ["PATH"]}, text=True)
    texts = dict(re.findall(r"^  make (\S+) *(.*)", said, re.MULTILINE))
    assert "full" in texts and len(texts) <= 25 and all(texts.values())
