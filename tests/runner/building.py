"""Builds what jobs need, in steps, so that the first jobs run while make compiles the programs of the others.

One make for all would not do: it compiles every object before it links the first program.
"""

import itertools
import os
import re
import subprocess

from catalog import KINDS
from job import CORES, ROOT, TIERS, Job

BUILD = "build"  # the kind of the steps
STEP_SECONDS = 2 * 3600
# Two runners in one tree must not write one object at once.
MAKE = ["flock", "--close", "Makefile", "make", "--no-print-directory"]


def make_variables():
    """The make that has started the runner passes on its variables and its -j, but its jobserver is closed here."""
    flags = re.sub(r" --jobserver-\S+", "", os.environ.get("MAKEFLAGS", ""))
    # With -i a failed build would pass, and with -B each step would replace the programs of running jobs.
    flags = re.sub(r"^[a-zA-Z]+(?= |$)", lambda letters: re.sub("[iB]", "", letters[0]), flags)
    return {"MAKEFLAGS": flags or f"-j{CORES}", "MAKELEVEL": "1"}


def is_packages(target):
    return target.startswith("packages-")


def prepare(jobs):
    """Does what would disturb running jobs: it installs packages, and notes the commit that holdfastd names. True if all is well."""
    targets = sorted({"packages-test", *(target for job in jobs for target in job.all_targets if is_packages(target))})
    command = [*MAKE, "BUILDS=", "deps", "build/commit", *targets]
    return subprocess.run(command, cwd=ROOT, env=os.environ | make_variables(), timeout=STEP_SECONDS, check=False).returncode == 0


def steps_for(jobs):
    """A step for each tier and kind whose jobs need a target that no earlier step has."""

    def place(job):
        return TIERS.index(job.tier), list(KINDS).index(job.kind)

    steps, made = [], set()
    for (tier, kind), some in itertools.groupby(sorted(jobs, key=place), lambda job: (job.tier, job.kind)):
        if targets := sorted({target for job in some for target in job.all_targets if not is_packages(target)} - made):
            how = {"tier": tier, "targets": targets, "variables": make_variables(), "seconds": STEP_SECONDS}
            steps.append(Job(BUILD, f"{kind} for {tier}", [*MAKE, "-o", "git-head", *targets], needs=["network", "disk"], **how))
            made.update(targets)
    return steps
