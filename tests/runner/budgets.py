#!/usr/bin/python3 -B
"""Do the committed CPU times of each tier fit into its budget? Prints TAP, and runs no test.

A minute of budget is 108 CPU seconds, or 90 % of two cores. If a tier exceeds its budget, this names jobs to move to the next one. If
the last tier is too long, make jobs cheaper or raise its budget here.
"""

import fnmatch
import os
import sys

import building
import costs
import tiers
from job import CHECK, CI, FULL, TIERS

# On two cores, with the build and with the tiers before it.
MINUTES = {CHECK: 5, CI: 50, FULL: 270}
# The rest goes to configure, the runner, the kernel's own threads, and moments in which every job waits.
CPU_SECONDS_A_MINUTE = 2 * 60 * 0.9


def all_jobs():
    """With the steps of the build, and whatever the environment chooses."""
    for name in "T", "FILES", "FROM":
        os.environ.pop(name, None)
    jobs = tiers.select(None, [])
    return jobs + building.steps_for(jobs)


def to_move(titles, table, excess):
    """The fewest jobs that make up for the excess. The last one is no larger than it has to be."""
    left, chosen = sorted(titles, key=table.get), []
    while excess > 0 and left:
        chosen.append(next((title for title in left if table[title].cpu_seconds >= excess), left[-1]))
        left.remove(chosen[-1])
        excess -= table[chosen[-1]].cpu_seconds
    return chosen


def judge(tier, jobs, table):
    """Returns (whether the tier fits, lines that say why)."""
    rank, budget = TIERS.index(tier), MINUTES[tier] * CPU_SECONDS_A_MINUTE
    known = {job.title: costs.of(job, table) for job in jobs if TIERS.index(job.tier) <= rank}
    used = sum(cost.cpu_seconds for cost in known.values())
    own = [job.title for job in jobs if job.tier == tier and job.kind != building.BUILD]
    lines = [f"the tier {tier} takes {used:,.0f} of its {budget:,.0f} CPU seconds"]
    if unknown := [title for title in own if title not in table]:
        lines.append(f"{len(unknown)} jobs count as average ones of their kind, until `tests/run --record` enters their time.")
    if used > budget and tier == FULL:
        lines.append("There is no longer tier. Make jobs cheaper, or raise the budget in tests/runner/budgets.py and in the documents.")
    elif used > budget:
        lines.append(f"Move these jobs, or others that take as long, to the tier {TIERS[rank + 1]}:")
        lines += [f"  {title} ({known[title].cpu_seconds:.1f} s)" for title in to_move(own, known, used - budget)]
    return used <= budget, lines


def record(records, patterns):
    """Enters the jobs that have no cost yet, and those that a pattern names. Drops those that are gone. Returns the entered titles."""
    titles = {job.title for job in all_jobs()}
    table = {title: cost for title, cost in costs.load().items() if title in titles}

    def is_wanted(title):
        return title not in table or any(fnmatch.fnmatchcase(title, pattern if ":" in pattern else pattern + ":*") for pattern in patterns)

    good = [r for r in records if r.title in titles and not r.failed and (r.passed or r.kind == building.BUILD)]
    new = {r.title: costs.Cost(r.cpu_seconds, r.seconds) for r in good if is_wanted(r.title)}
    costs.save(table | new)
    return list(new)


def main():
    jobs = all_jobs()
    verdicts = {tier: judge(tier, jobs, costs.load()) for tier in TIERS}
    print(f"1..{len(TIERS)}")
    for number, (tier, (fits, lines)) in enumerate(verdicts.items(), 1):
        print(f"{'ok' if fits else 'not ok'} {number} - the budget of the tier {tier}", *lines, sep="\n# ")
    return all(fits for fits, _ in verdicts.values())


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
