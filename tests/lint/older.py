"""The list of files that are older than `make lint`, older.txt, and the guards that keep it from growing.

The linters leave those files alone, and findings in their headers are dropped. The list's length must equal COUNT. Every entry must
exist, and descend from a file of BASE. The check of descent is skipped where git lacks that commit.
"""

import os

from checkout import ROOT, git, read

LIST = "tests/lint/older.txt"
BASE = "223f896"  # the last commit whose files are exempt
COUNT = 1215  # of the list's entries. It may only fall.


def entries():
    return [line for line in read(LIST).splitlines() if line and not line.startswith("#")]


def descendants():
    """For each file that descends from one of BASE, all the paths that it has had. None without that history."""
    born = git("ls-tree", "-r", "-z", "--name-only", BASE)
    if born is None:
        return None
    moves = ["-z", "--name-status", "--find-renames", "-l0", "--diff-filter=DR"]
    committed = git("log", "--reverse", "--first-parent", "--format=", *moves, f"{BASE}..HEAD")
    fields = iter(committed + git("diff", *moves, "HEAD"))
    paths = {path: {path} for path in born}
    for status in fields:
        former = paths.pop(next(fields), None)
        if status.startswith("R"):
            path = next(fields)
            if former:
                paths[path] = former | {path}
    return paths


def check_entries():
    """Complaints that need no history."""
    listed = entries()
    for path in listed:
        if not os.path.isfile(os.path.join(ROOT, path)):
            yield f"{LIST}: {path} is not there; after `git mv` or `git rm`, run `tests/lint/run --follow`"
    if listed != sorted(set(listed)):
        yield f"{LIST}: the entries must be sorted and unique"
    if len(listed) > COUNT:
        yield f"{LIST}: it has grown from {COUNT} to {len(listed)} entries; a new file must pass the linters"
    if len(listed) < COUNT:
        yield f"{LIST}: it has shrunk; lower COUNT in tests/lint/older.py to {len(listed)}"


def check_descent(paths):
    return [f"{LIST}: {path} descends from no file of {BASE}" for path in entries() if path not in paths]


def follow(paths):
    """Rewrites the list: a file that has moved gets its new path, and one that is gone is dropped."""
    listed = set(entries())
    heading = [line for line in read(LIST).splitlines() if line.startswith("#")]
    kept = sorted(path for path, former in paths.items() if former & listed)
    with open(os.path.join(ROOT, LIST), "w", encoding="utf-8") as f:
        f.write("\n".join(heading + kept) + "\n")
