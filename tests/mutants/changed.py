"""Which mutants the tiers try: those of the files that changed last.

Those are the uncommitted files and the files of the last 50 commits. The files take turns, the newest first.
"""

import itertools
import os
import sys

from diffs import ROOT

sys.path.insert(0, os.path.join(ROOT, "tests/common"))
import checkout  # noqa: E402 (it is found by the line above)

COMMITS = 50
MUTANTS_MOST = 60


def changed_files():
    """The newest first: uncommitted files, then those of the last commits. Without git, all files."""
    committed = checkout.git("log", f"-{COMMITS}", "-z", "--format=", "--name-only", "--no-renames")
    if committed is None:
        return checkout.files()
    uncommitted = checkout.git("diff", "-z", "--name-only", "HEAD", "--") + checkout.git("ls-files", "-z", "--others", "--exclude-standard")
    return list(dict.fromkeys(uncommitted + committed))


def in_turns(mutants, files):
    """The mutants of these files. Each file gets its first mutant before any gets its second. A mutant's own diff is such a file."""
    of_file = {path: [] for path in files}
    for mutant in mutants:
        for path in {mutant.path, *(change.path for change in mutant.changes)} & of_file.keys():
            of_file[path].append(mutant)
    turns = itertools.chain.from_iterable(itertools.zip_longest(*of_file.values()))
    return list({mutant.name: mutant for mutant in turns if mutant and mutant.lines}.values())
