"""Reads the mutants' files, and applies them to texts. tests/mutants/run describes the format."""

import dataclasses
import os
import re

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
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
    lines: list  # of tests/README.md, or "node" for what is in none of them; none: a control
    text: str
    changes: list
    test: str = ""  # that must catch it: tests/unit/FOLDER/NAME_test.c, or FILE.py::FUNCTION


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
    """What a mutant can stand for: the lines of the tables in tests/README.md, or none of them."""
    rows = re.findall(r"^\| ([A-Z]\d+(?:, [A-Z]\d+)*) \|", read_source("tests/README.md"), re.MULTILINE)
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


def load(name, known):
    mutant = parse(name, read_source(f"tests/mutants/{name}.diff"))
    for line in mutant.lines:
        if line not in known:
            raise Wrong(f"tests/README.md has no line {line}")
    if mutant.test:
        check_test(mutant.test)
    mutate(mutant.changes, read_source)
    return mutant


def load_all(names):
    """The mutants, and what is wrong with the others."""
    known = known_lines()
    mutants, complaints = [], []
    for name in names:
        try:
            mutants.append(load(name, known))
        except (Wrong, OSError) as e:
            complaints.append(f"{name}: {e}")
    return mutants, complaints
