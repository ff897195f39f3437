"""Which tests `make quick` chooses. Most tests have a small repository with a copy of tests/quick/choose."""

import pathlib
import runpy
import shutil
import subprocess

import pytest

from by_folder import ROWS

ROOT = pathlib.Path(__file__).resolve().parents[2]
SECONDS = 120
FILES = {
    "build/links": "tests/unit/a_test.c common/a.c\ntests/unit/b_test.c worker/kv/lease/b.c worker/kv/untracked.c\n"
    "tests/unit/store_test.c worker/store/store.c worker/kv/lease/b.c worker/kv/untracked.c",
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


def choose(top, kind="unit"):
    note, *lines = run(top, "tests/quick/choose", "build/links").splitlines()
    assert note.startswith("# ") and note.endswith(f"{sum(line.startswith('unit:') for line in lines)} of 3")
    return [line.removeprefix(f"{kind}:") for line in lines if line.startswith(f"{kind}:")]


@pytest.fixture
def top(tmp_path):
    for path, text in FILES.items():
        append(tmp_path, path, text)
    for path in (".gitignore", "tests/common/checkout.py", "tests/quick/by_folder.py", "tests/quick/choose"):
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


@pytest.mark.parametrize(
    "paths, folders",
    [
        (["launcher/main.c"], ["launcher"]),
        (["worker/standby/promoter.c", "common/a.c"], ["worker/standby"]),
        (["ctl/new/deeper/a.c", "Makefile"], ["ctl"]),
        (["worker/api/ui/main.js", "etc/client.conf"], ["worker/api/ui", "etc"]),
        (["common/inner.h", "worker/store/store.c", "README.md", "tests/soak"], []),
    ],
)
def test_a_change_that_no_unit_test_links_gets_the_system_tests_of_its_folder(top, paths, folders):
    for path in paths:
        append(top, path)
    assert choose(top, "system") == sorted(test for folder in folders for test in ROWS[folder])


def test_every_file_of_the_product_gets_a_test():
    chooser = runpy.run_path(str(ROOT / "tests/quick/choose"))
    files = chooser["checkout"].files()
    lines = (ROOT / "build/unit_links").read_text().splitlines()
    linked = set().union(*(chooser["inputs_of"](line.split()) for line in lines))
    product = [path for path in files if "/" in path and not path.startswith(("tests/", ".ci/", ".github/"))]
    assert "worker/log/wal.c" in linked and "launcher/main.c" in product
    assert [path for path in product if path not in linked and not chooser["by_folder"].tests_for(path)] == []


@pytest.mark.parametrize("name", ["wal_test", "from_etcd_test", "watch_test", "log_test"])
def test_the_links_are_those_of_the_linker(name):
    """A program's debugging information names each source that went into it."""
    (line,) = (line for line in (ROOT / "build/unit_links").read_text().splitlines() if line.split()[0].endswith(f"/{name}.c"))
    units = run(ROOT, "readelf", "--debug-dump=info", "--dwarf-depth=1", f"build/tests/unit/{name}")
    linked = {row.split()[-1] for row in units.splitlines() if "DW_AT_name" in row}
    assert set(line.split()) == {path for path in linked if (ROOT / path).is_file()}


def test_the_rows_name_folders_and_tests_that_are_there():
    for folder, tests in ROWS.items():
        assert (ROOT / folder).is_dir()
        for name, _, function in (test.partition("::") for test in tests):
            (path,) = ROOT.glob(f"tests/system/**/{name}_test.py")
            assert not function or f"def {function}(" in path.read_text()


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
