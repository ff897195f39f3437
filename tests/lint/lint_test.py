"""That `make lint` would say it if something were wrong. Each test has a small tree with copies of the linters' files."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = [".clang-tidy", ".flake8", ".gitignore", ".mypy.ini", "eslint.config.mjs", "tests/common/checkout.py"]
COPIED += ["tests/lint/imports.d.ts", "tests/lint/linters.py", "tests/lint/older.py", "tests/lint/run"]
SECONDS = 600

NULL_READ = "int planted(void)\n{\n\tint *p = 0;\n\n\treturn *p;\n}\n"
BARE_MACRO = "#define TWICE(x) x * 2\n"
# Path: (text, the linter that must object, its rule).
MISTAKES = {
    "common/planted.c": (NULL_READ, "clang-tidy", "clang-analyzer-core.NullDereference"),
    "common/planted.h": (BARE_MACRO, "clang-tidy", "bugprone-macro-parentheses"),
    "tests/planted.py": ("print(unknown)\n", "flake8", "F821"),
    "tests/planted": ("#!/usr/bin/python3\nimport os\n", "flake8", "F401"),
    "tools/planted.py": ("def untyped(x):\n    return x\n", "mypy", "no-untyped-def"),
    "tools/planted": ('#!/usr/bin/env python3\nnumber: int = "one"\n', "mypy", "assignment"),
    "tests/planted.sh": ("#!/bin/sh\nls $1\n", "shellcheck", "SC2086"),
    "debian/planted.postinst": ("#!/bin/sh\nls $1\n", "shellcheck", "SC2086"),
    "worker/api/ui/planted.js": ("export const a = unknown?.b ?? 1;\n", "eslint", "no-undef"),
    "worker/api/ui/for_node.js": ("process.exit();\n", "eslint", "no-undef"),
    "tests/for_browser.mjs": ("document.close();\n", "eslint", "no-undef"),
    "tests/unformatted.go": ("package main\n\nfunc main() {\n  println()\n}\n", "gofmt", "not formatted"),
    "tests/planted.go": ('package main\n\nimport "fmt"\n\nfunc main() {\n\tfmt.Printf("%d", "one")\n}\n', "go-vet", "wrong type"),
    "tests/planted.ts": ('import { a } from "./generated";\nexport const b: number = `${a}`;\n', "tsc", "TS2322"),
}


class Tree:
    def __init__(self, top):
        self.top = top
        self.older = []
        for path in COPIED:
            (top / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, top / path)
        shutil.copy(ROOT / "compile_commands.json", top)
        (top / "node_modules").symlink_to(ROOT / "node_modules")
        self.list_as_older(*COPIED)

    def write(self, path, text):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        (self.top / path).write_text(text)

    def set_constant(self, name, value):
        text = (self.top / "tests/lint/older.py").read_text()
        self.write("tests/lint/older.py", re.sub(rf"(?m)^{name} = \S+", f"{name} = {value!r}", text))

    def list_as_older(self, *paths):
        self.older += paths
        self.write("tests/lint/older.txt", "".join(f"{path}\n" for path in sorted(self.older)))
        self.set_constant("COUNT", len(self.older))

    def git(self, *arguments):
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false", *arguments]
        return subprocess.run(command, cwd=self.top, capture_output=True, text=True, check=True, timeout=SECONDS).stdout.strip()

    def begin_history(self):
        self.git("init")
        self.git("add", ".")
        self.git("commit", "-m", "base")
        self.set_constant("BASE", self.git("rev-parse", "HEAD"))

    def lint(self, *arguments):
        """Returns (exit status, output)."""
        command = [self.top / "tests/lint/run", *arguments]
        done = subprocess.run(command, cwd=self.top, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=SECONDS)
        return done.returncode, done.stdout

    def assert_passes(self, *arguments):
        status, output = self.lint(*arguments)
        assert status == 0, output

    def assert_fails(self, text, *arguments):
        status, output = self.lint(*arguments)
        assert status == 1 and text in output, output


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


@pytest.mark.parametrize("path", MISTAKES)
def test_a_mistake_in_a_new_file_fails(tree, path):
    text, linter, rule = MISTAKES[path]
    tree.begin_history()
    tree.write(path, text)
    status, output = tree.lint()
    assert status == 1 and re.findall(r"(?m)^not ok \d+ - (\S+)", output) == [linter], output
    assert re.search(rf"(?m)^# {re.escape(path)}[:(].*{rule}", output), output


@pytest.mark.parametrize("path, text, rule", [
    ("clients/python/holdfast/planted.py", "from ._encoding import quote\n\nquote(1)\n", "arg-type"),
    ("clients/js/src/planted.ts", "export function untyped(x) { return x; }\n", "TS7006"),
    ("clients/js/src/planted.ts", "export enum NotErasable { A }\n", "TS1294"),
    ("clients/js/src/planted.ts", "debugger;\nexport {};\n", "no-debugger"),
])
def test_a_mistake_in_a_client_library_fails(tree, path, text, rule):
    shutil.copytree(ROOT / "clients", tree.top / "clients")
    tree.write(path, text)
    tree.assert_fails(rule, path)


def test_a_mistake_fails_in_a_tree_that_is_reached_by_a_link(tree, tmp_path_factory, monkeypatch):
    tree.write("common/planted.c", NULL_READ)
    link = tmp_path_factory.mktemp("beside") / "link"
    link.symlink_to(tree.top)
    monkeypatch.setenv("PWD", str(link))
    tree.assert_fails("common/planted.c:5")


def test_older_files_are_left_alone(tree):
    for path, (text, _, _) in MISTAKES.items():
        tree.write(path, text)
    tree.list_as_older(*MISTAKES)
    tree.assert_passes()
    tree.assert_passes("common/planted.c")


def test_an_older_header_is_left_alone_in_a_new_source(tree):
    tree.write("common/old.h", BARE_MACRO + "static inline int read_it(int *p)\n{\n\treturn *p;\n}\n")
    tree.list_as_older("common/old.h")
    tree.write("common/new.c", '#include "common/old.h"\nint fresh(void)\n{\n\treturn read_it(0);\n}\n')
    tree.assert_passes()


def test_a_source_that_does_not_compile_fails(tree):
    tree.write("common/new.c", '#include "common/missing.h"\n')
    tree.assert_fails("file not found")


def test_the_lock_file_has_hashes_and_names_no_registry():
    packages = json.loads((ROOT / "package-lock.json").read_text())["packages"]
    assert [name for name, package in packages.items() if name and ("resolved" in package or "integrity" not in package)] == []


def test_tests_need_no_annotations(tree):
    tree.write("tests/new.py", MISTAKES["tools/planted.py"][0])
    tree.assert_passes()


def test_without_git_new_files_are_found_and_ignored_ones_are_not(tree):
    tree.write("configure", MISTAKES["tests/planted.sh"][0])
    tree.write("build/made.sh", MISTAKES["tests/planted.sh"][0])
    tree.assert_passes()
    tree.write("tests/configure", MISTAKES["tests/planted.sh"][0])
    tree.assert_fails("tests/configure:2")


def test_only_the_named_files_are_read(tree):
    tree.write("a/bad.sh", MISTAKES["tests/planted.sh"][0])
    tree.write("b/good.sh", "#!/bin/sh\nls\n")
    tree.assert_passes("b/good.sh")
    tree.assert_fails("SC2086", "a/")
    tree.assert_fails("names no file", "b/misspelt.sh")


def test_only_what_has_changed_since_the_release_is_read(tree):
    bad = MISTAKES["tests/planted.sh"][0]
    tree.write("released.sh", bad)
    tree.write("released.py", MISTAKES["tests/planted.py"][0])
    tree.write("edited.sh", "#!/bin/sh\nls\n")
    tree.begin_history()
    tree.write("tests/promises/releases.py", f"NEWEST = {tree.git('rev-parse', 'HEAD')!r}\n")
    tree.assert_passes("--changed")
    tree.assert_fails("released.sh:2")
    for path in "edited.sh", "new.sh":
        tree.write(path, bad)
        tree.assert_fails(path + ":2", "--changed")
    tree.git("add", ".")
    tree.git("commit", "-m", "later")
    tree.write(".flake8", (ROOT / ".flake8").read_text() + "# edited\n")
    assert set(re.findall(r"(?m)^# (\S+?):\d", tree.lint("--changed")[1])) == {"edited.sh", "new.sh", "released.py"}
    tree.write("tests/promises/releases.py", 'NEWEST = "0123456789"\n')
    tree.assert_fails("released.sh:2", "--changed")


def test_the_list_cannot_grow(tree):
    tree.write("new.sh", MISTAKES["tests/planted.sh"][0])
    tree.list_as_older("new.sh")
    tree.set_constant("COUNT", len(COPIED))
    tree.assert_fails("it has grown")


def test_the_list_keeps_no_room_to_grow(tree):
    tree.set_constant("COUNT", len(COPIED) + 1)
    tree.assert_fails("lower COUNT")


def test_the_list_names_no_missing_file(tree):
    tree.list_as_older("gone.c")
    tree.assert_fails("gone.c is not there")


def test_a_new_file_cannot_pose_as_an_older_one(tree):
    tree.begin_history()
    tree.write("new.sh", MISTAKES["tests/planted.sh"][0])
    tree.list_as_older("new.sh")
    tree.assert_fails("new.sh descends from no file")


def test_the_list_follows_moves(tree):
    tree.write("first.sh", MISTAKES["tests/planted.sh"][0])
    tree.list_as_older("first.sh")
    tree.begin_history()
    tree.git("mv", "first.sh", "second.sh")
    tree.git("commit", "-m", "move")
    tree.git("mv", "second.sh", "third.sh")
    tree.assert_fails("first.sh is not there")
    tree.assert_passes("--follow")
    tree.assert_passes()
