"""The committed times of the jobs, costs.txt. They order the jobs and fill the budgets, so neither depends on today's machine."""

import collections
import functools
import os
import statistics

from job import ROOT

TABLE = "tests/runner/costs.txt"
HEAD = "# Seconds of CPU and of wall time, in a run of the job's tier on two cores. `tests/run --record` writes this file.\n"

Cost = collections.namedtuple("Cost", "cpu_seconds seconds")


@functools.cache
def load():
    """The costs by title."""
    table = {}
    with open(os.path.join(ROOT, TABLE), encoding="utf-8") as f:
        for number, line in enumerate(map(str.strip, f), 1):
            if line and not line.startswith("#"):
                try:
                    cpu_seconds, seconds, title = line.split(None, 2)
                    table[title] = Cost(float(cpu_seconds), float(seconds))
                except ValueError as error:
                    raise LookupError(f"{TABLE}:{number}: expected two numbers and a job") from error
    return table


def of(job, table=None):
    """A job without a recorded time is taken for an average one of its kind."""
    table = load() if table is None else table
    if job.title in table:
        return table[job.title]
    alike = [cost for title, cost in table.items() if title.startswith(job.kind + ":")] or [Cost(0, 0)]
    return Cost(*map(statistics.fmean, zip(*alike)))


def save(table):
    with open(os.path.join(ROOT, TABLE), "w", encoding="utf-8") as f:
        f.writelines([HEAD, *(f"{cost.cpu_seconds:7.1f} {cost.seconds:7.1f}  {title}\n" for title, cost in sorted(table.items()))])
