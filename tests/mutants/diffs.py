"""Reads the mutants' files, and applies them to texts. tests/mutants/run describes the format."""

import dataclasses
import glob
import os
import re

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
FOLDER = "tests/mutants"
SEED_RANGE = r"seeds (\d+) to (\d+)"


class Wrong(Exception):
    """A mutant that proves nothing: it does not fit, does not compile, or the control fails."""


@dataclasses.dataclass
class Change:
    path: str
    old: list
    new: list


@dataclasses.dataclass
class Mutant:
    name: str
    lines: list  # of tests/BUGS.md, or "node" for what is in none of them; none: a control
    text: str
    changes: list
    test: str = ""  # that must catch it: tests/unit/FOLDER/NAME_test.c, or FILE.py::FUNCTION

    @property
    def path(self):
        """Its folder mirrors that of the first file that it changes."""
        return os.path.join(FOLDER, os.path.dirname(self.changes[0].path), f"{self.name}.diff")


def parse(name, text):
    head, _, rest = text.partition("\n\n")
    head, _, test = head.partition("\nCaught by: ")
    what = re.fullmatch(r"(control|node|[A-Z]\d+(?:, [A-Z]\d+)*): (.*)", head, re.DOTALL)
    if not what:
        raise Wrong("it does not begin with the lines it stands for, a colon and a sentence")
    mutant = Mutant(name, [] if what[1] == "control" else what[1].split(", "), " ".join(what[2].split()), [], test.strip())
    path = change = None
    for line in rest.rstrip("\n").split("\n"):
        if line.startswith("--- "):
            path, change = line[4:], None
        elif line == "@@":
            change = None
        elif path is None or line[:1] not in ("-", "+", " "):
            raise Wrong(f"this is no line of a diff: {line}")
        else:
            if change is None:
                change = Change(path, [], [])
                mutant.changes.append(change)
            change.old += [line[1:]] if line[0] in "- " else []
            change.new += [line[1:]] if line[0] in "+ " else []
    if not mutant.changes:
        raise Wrong("it changes nothing")
    return mutant


def mutate(changes, read):
    """The changed files, by path. `read` gives a file's text."""
    texts = {}
    for c in changes:
        text = "\n" + (texts.get(c.path) or read(c.path))
        old, new = ("\n" + "".join(line + "\n" for line in lines) for lines in (c.old, c.new))
        places = len(re.findall(f"(?={re.escape(old)})", text))  # those that overlap, too
        if old == new:
            raise Wrong(f"it changes nothing in {c.path}")
        if places != 1:
            raise Wrong(f"its lines for {c.path} are there {places} times: {c.old[0].strip()} ...")
        texts[c.path] = text.replace(old, new)[1:]
    return texts


def read_source(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        return f.read()


def known_lines():
    """What a mutant can stand for: the lines of the tables in tests/BUGS.md, or none of them."""
    rows = re.findall(r"^\| ([A-Z]\d+(?:, [A-Z]\d+)*) \|", read_source("tests/BUGS.md"), re.MULTILINE)
    return {"node", *", ".join(rows).split(", ")}


def check_test(test):
    if re.fullmatch(SEED_RANGE, test):
        return
    path, _, function = test.partition("::")
    if not re.fullmatch(r"tests/unit/[\w/]+_test\.c|tests/system/[\w/]+\.py::\w+(\[.*\])?", test):
        raise Wrong(f"`Caught by:` must name tests/unit/FOLDER/NAME_test.c, tests/system/FOLDER/FILE.py::FUNCTION or seeds, not {test}")
    text = read_source(path)
    if function and f"def {function.partition('[')[0]}(" not in text:
        raise Wrong(f"{path} has no {function}")


def load(name, paths, known):
    if len(paths) != 1:
        raise Wrong(f"{' and '.join(paths)} have the same name" if paths else f"{FOLDER} has no such mutant or folder")
    mutant = parse(name, read_source(paths[0]))
    if mutant.path != paths[0]:
        raise Wrong(f"it changes {mutant.changes[0].path}, so move it to {mutant.path}")
    for line in mutant.lines:
        if line not in known:
            raise Wrong(f"tests/BUGS.md has no line {line}")
    if mutant.test:
        check_test(mutant.test)
    mutate(mutant.changes, read_source)
    return mutant


def find(words):
    """The paths by name. A word with a slash is a folder of the sources, and no word at all stands for every mutant."""
    every, found = {}, {}
    for path in sorted(glob.glob(f"{FOLDER}/**/*.diff", root_dir=ROOT, recursive=True)):
        every.setdefault(os.path.basename(path).removesuffix(".diff"), []).append(path)
    for word in words:
        below = {name: paths for name, paths in every.items() if "/" in word and paths[0].startswith(f"{FOLDER}/{word.rstrip('/')}/")}
        found |= below or {word: every.get(word, [])}
    return found or every


def load_all(words):
    """The mutants that the words name, and what is wrong with the others."""
    known = known_lines()
    mutants, complaints = [], []
    for name, paths in find(words).items():
        try:
            mutants.append(load(name, paths, known))
        except (Wrong, OSError) as e:
            complaints.append(f"{name}: {e}")
    return mutants, complaints
