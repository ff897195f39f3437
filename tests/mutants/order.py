"""In which order the tests get a mutant when the first catch is enough: the best chance for the time comes first.

The chances are guesses from names. A bad guess costs time and nothing else, because a survivor meets every test.
"""

import dataclasses
import os
import re

SETUP_SECONDS = 0.4  # for make and the linker
NOT_SIMULATED = ("ctl", "daemon", "launcher", "worker/consensus", "worker/api", "worker/http", "worker/offline", "worker/peer")
NOT_SIMULATED += ("worker/store", "worker/tls")
SIMULATED = ("worker/api/etcd", "worker/http_worker/dispatch", "worker/http_worker/credit")  # in spite of that
FILLERS = set("the and that with for not are its has was does from what when which than then all any one test worker common".split())


@dataclasses.dataclass
class Trial:
    """One run of a test program."""

    kind: str  # scripts, unit, long-times, sim or system
    name: str
    seeds: range = range(0)
    seconds: float = 0  # what it is expected to take
    cases: list = dataclasses.field(default_factory=list)  # the names of its tests


def words_of(text):
    """Cut short, so that `expires` meets `expiry`."""
    return {word.rstrip("s")[:5] for word in re.findall(r"[a-z][a-z0-9]+", text.lower()) if word not in FILLERS}


def share(part, whole):
    return len(part & whole) / max(len(part), 1)


def chance_of_unit(trial, mutant):
    paths = [os.path.splitext(change.path)[0] for change in mutant.changes]
    name = trial.name.removesuffix("_test")
    chance = 0.01 + 0.3 * share(words_of(name), words_of(" ".join([mutant.name, *paths]))) ** 2
    if any(name in (os.path.basename(path), "_".join(path.split("/")[-2:])) for path in paths):
        chance += 0.3
    if any(case.startswith(line.lower() + "_") for case in trial.cases for line in mutant.lines):
        chance += 0.3
    named, told = words_of(mutant.name), words_of(mutant.text)
    likeness = max((share(named, words) + share(told, words) for words in map(words_of, trial.cases)), default=0)
    return chance + 0.5 * likeness**3


def chance_of(trial, mutant):
    paths = [change.path for change in mutant.changes]
    if trial.kind == "unit":
        return chance_of_unit(trial, mutant)
    if trial.kind == "scripts":
        return 2 if any(path.startswith("worker/raft/") for path in paths) else 0
    if all(path.startswith(NOT_SIMULATED) and not path.startswith(SIMULATED) for path in paths):
        return 0
    # The first universes find most of what the simulation finds.
    return 0.3 if trial.kind == "long-times" or trial.seeds.start == 1 else 0.15


def best_first(trials, mutant, last_catch=None):
    """`last_catch` names the trial that caught this mutant in an earlier run."""
    return sorted(trials, key=lambda t: (t.name != last_catch, -chance_of(t, mutant) / (t.seconds + SETUP_SECONDS)))


def seed_ranges(seeds):
    """The seeds from 1 on, in ranges that grow."""
    ends = [end for end in (3, 10, 30, 60) if end < seeds] + [seeds]
    return [range(before + 1, end + 1) for before, end in zip([0, *ends], ends) if end > before]
