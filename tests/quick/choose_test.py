"""Which unit tests `make quick` chooses. Each test has a small repository with a copy of tests/quick/choose."""

import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SECONDS = 120
FILES = {
    "build/links": "tests/unit/a_test.c common/a.c -lm\ntests/unit/b_test.c worker/kv/\ntests/unit/store_test.c worker/store/ worker/kv/",
    "Makefile": "",
    "README.md": "",
    "common/a.c": '#include "common/a.h"\n',
    "common/a.h": '#include "common/inner.h"\n',
    "common/inner.h": '#include "common/a.h"\n#define WIRE_TABLE "common/a.def"\n',
    "common/a.def": "",
    "worker/kv/lease/b.c": "",
    "worker/store/store.c": "",
    "tests/http/cases.txt": "",
    "tests/unit/a_test.c": "",
    "tests/unit/b_test.c": 'check_file("tests/http/cases.txt");\n',
    "tests/unit/store_test.c": "",
}


def run(top, *command):
    return subprocess.run(command, cwd=top, stdout=subprocess.PIPE, text=True, check=True, timeout=SECONDS).stdout


def git(top, *arguments):
    run(top, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false", *arguments)


def append(top, path, text="\n"):
    (top / path).parent.mkdir(parents=True, exist_ok=True)
    with open(top / path, "a", encoding="utf-8") as f:
        f.write(text)


def choose(top):
    note, *names = run(top, "tests/quick/choose", "build/links").splitlines()
    assert note.startswith("# ") and note.endswith(f"{len(names)} of 3")
    return names


@pytest.fixture
def top(tmp_path):
    for path, text in FILES.items():
        append(tmp_path, path, text)
    for path in (".gitignore", "tests/common/checkout.py", "tests/quick/choose"):
        append(tmp_path, path)
        shutil.copy(ROOT / path, tmp_path / path)
    git(tmp_path, "init")
    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "-m", "base")
    return tmp_path


@pytest.mark.parametrize(
    "path, names",
    [
        ("common/a.c", ["a_test"]),
        ("common/inner.h", ["a_test"]),
        ("common/a.def", ["a_test"]),
        ("tests/unit/a_test.c", ["a_test"]),
        ("tests/http/cases.txt", ["b_test"]),
        ("worker/kv/untracked.c", ["b_test", "store_test"]),
        ("worker/store/store.c", ["store_test"]),
        ("Makefile", ["a_test", "b_test", "store_test"]),
        ("README.md", []),
    ],
)
def test_a_change_selects_the_tests_that_are_made_from_it(top, path, names):
    append(top, path)
    assert choose(top) == names


def test_a_deleted_source_counts(top):
    (top / "worker/kv/lease/b.c").unlink()
    assert choose(top) == ["b_test", "store_test"]


def test_commits_count_until_the_upstream_branch_has_them(top):
    git(top, "branch", "shared")
    git(top, "branch", "--set-upstream-to", "shared")
    append(top, "common/a.c")
    git(top, "commit", "-am", "a")
    append(top, "tests/unit/b_test.c")
    assert choose(top) == ["a_test", "b_test"]
    git(top, "branch", "--force", "shared")
    assert choose(top) == ["b_test"]


def test_without_changes_the_last_commit_counts(top):
    append(top, "common/a.c")
    git(top, "commit", "-am", "a")
    assert choose(top) == ["a_test"]


def test_without_git_all_tests_are_chosen(top):
    shutil.rmtree(top / ".git")
    assert choose(top) == ["a_test", "b_test", "store_test"]
