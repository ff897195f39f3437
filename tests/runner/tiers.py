"""Chooses jobs: those of a tier, those that selectors name, or those of `make quick`."""

import difflib

import catalog
from catalog import KINDS, LOW, SANITIZED, SMOKE
from job import CHECK, CI, FULL, TIERS

# What each target of make runs. `make extra` is what `make full` adds to CI, but for the tests of a release.
RUNS = {
    CHECK: lambda job: job.tier == CHECK,
    CI: lambda job: job.tier == CI,
    FULL: lambda job: True,
    "extra": lambda job: job.tier == FULL and job.kind not in ("promises", "compatibility", "deb", "release"),
}
QUICK_UNIVERSES = 10


def short_name(job):
    """The name of a file stands for all its cases, and a kind such as `sanitized` need not be said twice."""
    return job.name.removesuffix({"sanitized": SANITIZED, "thresholds": LOW}.get(job.kind, SMOKE))


def named_by(selector):
    kind, _, name = selector.partition(":")
    if "/" in kind:
        every, name = KINDS["unit"]() + KINDS["system"](), selector
    elif kind in KINDS:
        every = KINDS[kind]()
    else:
        raise LookupError(f"no such kind of test: {kind} (there are: {' '.join(KINDS)}; a folder needs a slash)")
    jobs = [job for job in every if any(catalog.is_named(name or "*", own, job.folder) for own in (job.name, short_name(job)))]
    if not jobs:
        close = difflib.get_close_matches(selector, [job.title for job in every], 3)
        hint = f"did you mean {' or '.join(close)}? " if close else ""
        raise LookupError(f"{selector} names no job; {hint}`tests/run --list` names them all")
    return jobs


def narrow(jobs, selector, belongs):
    """Tests move between tiers, and a command should outlive that. So a job that is named exactly runs in any tier. And a
    selector that has no job in this tier takes those of the first tier that has some."""
    if all(selector == f"{job.kind}:{short_name(job)}" for job in jobs):
        return jobs
    first = min((job.tier for job in jobs), key=TIERS.index)
    return list(filter(belongs, jobs)) or [job for job in jobs if job.tier == first]


def select(tier, selectors):
    """The jobs of the tier, or of any if it is None, that the selectors name: KIND, KIND:NAME, KIND:FOLDER/ or FOLDER/.
    Without selectors, all of them. Raises LookupError for a selector that names no job, and for a kind without jobs."""
    belongs = RUNS[tier or FULL]
    if not selectors:
        return [job for kind in KINDS for job in named_by(kind) if belongs(job)]
    return list({job.title: job for selector in selectors for job in narrow(named_by(selector), selector, belongs)}.values())


def quick_jobs(chosen):
    """For `make quick`, from the lines of tests/quick/choose. The chosen tests of one system file share a process."""
    jobs = [catalog.table_job("sim", f"seeds 1 to {QUICK_UNIVERSES}", f"build/tests/sim --seed 1 --universes {QUICK_UNIVERSES}")]
    jobs += select(CHECK, ["raft"])
    files, by_file = catalog.system_files(), {}
    for kind, test in (line.split(":", 1) for line in chosen):
        name = test.partition("::")[0]
        if kind == "unit":
            jobs.append(catalog.program_job("unit", name, f"build/tests/unit/{name}"))
        else:
            by_file.setdefault(name, []).append(files[name] + test.removeprefix(name))
    for name, tests in by_file.items():
        whole = files[name]
        jobs += [catalog.system_job(name, *([whole] if whole in tests else tests), **fields) for fields in catalog.system_fields(whole)]
    return jobs
