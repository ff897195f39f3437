"""Finds the jobs of every kind of test. It has each kind's defaults, and names no test: those declare their own tier and needs."""

import dataclasses
import fnmatch
import functools
import glob
import os
import re
import runpy
import shlex

import declarations
from job import CHECK, CI, CORES, FULL, PYTEST, ROOT, Job

SANITIZED, LOW, SMOKE = " (sanitized)", " (low thresholds)", " (smoke)"  # how the names of such jobs end
SMOKE_CASES = "smoke and not root"
MUTATIONS = 1000
CLUSTER_CORES = 0.5  # even a cluster that mostly waits has bursts of work


def paths(pattern):
    return sorted(glob.glob(pattern, root_dir=ROOT, recursive=True))


@functools.cache
def files_below(folder, suffix):
    """The paths by name, without the suffix. tests/tidy checks that no name occurs twice."""
    return dict(sorted((os.path.basename(path).removesuffix(suffix), path) for path in paths(f"{folder}/**/*{suffix}")))


def unit_files():
    return {f"{name}_test": path for name, path in files_below("tests/unit", "_test.c").items()}


def system_files():
    return files_below("tests/system", "_test.py")


def mirrored_by(path):
    """worker/log/ for tests/unit/worker/log/wal_test.c."""
    return "".join(f"{name}/" for name in path.split("/")[2:-1])


def is_named(pattern, name, folder):
    """A pattern with a slash is a folder, which stands for all below it. Any other is a name, and may have the shell's wildcards."""
    return folder.startswith(pattern.rstrip("/") + "/") if "/" in pattern else fnmatch.fnmatchcase(name, pattern)


def declared(path, line, tier=None, needs=(), **defaults):
    """The fields of the file's job in the build that this line stands for, as a list that is empty if it has no job there."""
    found = declarations.of_file(path)
    fields = defaults | {"tier": found.get(line, tier), "needs": (*needs, *found["needs"])}
    if "minutes" in found:
        fields["seconds"] = 60 * found["minutes"]
    if "cores" in found:
        fields["cores"] = found["cores"]
    return [] if fields["tier"] in (None, "none") else [fields]


def program_job(kind, name, program, *arguments, targets=(), **fields):
    return Job(kind, name, [program, *arguments], targets=(*targets, *[program] * program.startswith("build/")), **fields)


def pytest_job(kind, name, *arguments, build="build", variables=None, **fields):
    report = f"{build}/tests/{kind}/{name.removesuffix(SANITIZED).replace(LOW, '-low').replace(SMOKE, '-smoke')}.xml"
    command = [*PYTEST, "-v", "--tb=short", "-p", "no:cacheprovider", "-o", "junit_family=xunit2", f"--junitxml={report}", *arguments]
    return Job(kind, name, command, junit=report, variables={"BUILD": build, **(variables or {})}, **fields)


def table_job(kind, name, run, minutes=20, **fields):
    words = [path for word in shlex.split(run.replace("$CORES", str(CORES))) for path in (paths(word) if "*" in word else [word])]
    if words[0] == "pytest":
        return pytest_job(kind, name, *words[1:], seconds=60 * minutes, **fields)
    return program_job(kind, name, *words, seconds=60 * minutes, **fields)


def table_jobs(kind):
    jobs = []
    for its_kind, name, fields in declarations.of_programs():
        if its_kind not in KINDS:
            raise LookupError(f"a jobs.toml has the kind {its_kind}; there are: {' '.join(KINDS)}")
        try:
            jobs += [table_job(kind, name, **fields)] if its_kind == kind else []
        except TypeError as error:
            raise LookupError(f"the fields of {kind}:{name} in its jobs.toml are wrong: {error}") from error
    return jobs


def in_both_builds(kind, name, path, tier, *arguments):
    return [
        program_job(kind, name + note, f"{build}/tests/{kind}/{name}", *arguments, folder=mirrored_by(path), **fields)
        for line, default, build, note in (("tier", tier, "build", ""), ("sanitized", CI, "build/asan", SANITIZED))
        for fields in declared(path, line, default)
    ]


def wanted_units():
    """T is as for the Makefile: a name without _test, or a folder."""
    wanted = os.environ.get("T") or "*"
    return [(name, path) for name, path in unit_files().items() if is_named(wanted, name.removesuffix("_test"), mirrored_by(path))]


def unit_jobs():
    return [job for name, path in wanted_units() for job in in_both_builds("unit", name, path, CHECK)]


def tsan_jobs():
    units = ((name, fields) for name, path in wanted_units() for fields in declared(path, "tsan"))
    return [program_job("tsan", name, f"build/tsan/tests/unit/{name}", **fields) for name, fields in units]


def fuzz_jobs():
    jobs = []
    for path in paths("tests/fuzz/*.c"):
        name = os.path.basename(path).removesuffix(".c")
        jobs += in_both_builds("fuzz", name, path, CI, "--mutations", str(MUTATIONS), f"tests/fuzz/corpus/{name}")
    return jobs


def system_job(name, *arguments, **fields):
    """SYSTEM_BUILD names another folder with the programs."""
    targets = ["system-programs" if fields["tier"] == CHECK else "system-needs"]
    return pytest_job("system", name, *arguments, build=os.environ.get("SYSTEM_BUILD", "build"), targets=targets, **fields)


def system_fields(path, line="tier", tier=CI):
    return declared(path, line, tier, cores=CLUSTER_CORES, folder=mirrored_by(path))


def system_jobs():
    """A job for each file. Its cases with the mark `smoke` are a job of their own, in the first tier."""
    jobs = []
    for name, path in system_files().items():
        for fields in system_fields(path):
            if declarations.of_file(path)["smoke"]:
                jobs.append(system_job(name + SMOKE, "-m", SMOKE_CASES, path, **fields | {"tier": CHECK}))
                jobs.append(system_job(name, "-m", f"not ({SMOKE_CASES})", path, **fields))
            else:
                jobs.append(system_job(name, path, **fields))
    return jobs


def sanitized_jobs():
    return [
        pytest_job("sanitized", name + SANITIZED, path, build="build/asan", targets=["sanitized-needs"], **fields)
        for name, path in system_files().items()
        for fields in system_fields(path, "sanitized", None)
    ]


def threshold_jobs():
    """With the sanitizers, and with ordinary inputs on the paths for large ones (common/threshold.h). All tests of the APIs have one."""
    how = {"build": "build/asan", "targets": ["sanitized-needs"], "variables": {"LOW_THRESHOLDS": "1"}}
    return [
        pytest_job("thresholds", name + LOW, path, **how, **fields)
        for name, path in system_files().items()
        for fields in system_fields(path, "thresholds", FULL if re.match("tests/system/worker/api/(?!ui/)", path) else None)
    ]


def lint_jobs():
    """FILES names the files to read, whether or not they have changed."""
    files, jobs = os.environ.get("FILES", "").split(), table_jobs("lint")
    named = [dataclasses.replace(job, command=[job.command[0], *files]) for job in jobs if job.name == "changed"]
    return named if files else jobs


def promise_jobs():
    """FROM names other commits than the releases. Of a release before the newest, only the data is promised."""
    known, jobs = runpy.run_path(os.path.join(ROOT, "tests/promises/releases.py")), []
    how = {"needs": ["network", "documents"], "targets": ["all", "packages-promises"], "seconds": 3000, "cores": CLUSTER_CORES}
    for commit in os.environ.get("FROM", "").split() or reversed(known["RELEASES"]):
        how |= {"variables": {"RELEASE": commit}, "tier": FULL, "tell": True}
        for part in ["storage"] if commit.startswith(tuple(known["EARLIER"])) else ["interfaces", "storage"]:
            jobs.append(pytest_job("promises", f"{part}-of-{commit.replace('/', '-')}", "-s", f"tests/promises/{part}", **how))
    return jobs


def release_jobs(kind, needs, *targets):
    """A job for each file of tests/KIND, or for the one that T names. Each runs whole machines or a control plane of Kubernetes."""
    how = {"needs": ["network", "disk", *needs], "targets": targets, "seconds": 3600, "cores": 2, "serial": True, "tell": True}
    return [
        pytest_job(kind, name, "-s", path, **fields)
        for name, path in files_below(f"tests/{kind}", "_test.py").items()
        if fnmatch.fnmatchcase(name, os.environ.get("T") or "*")
        for fields in declared(path, "tier", FULL, **how)
    ]


def with_tables(kind, found=list):
    return lambda: table_jobs(kind) + found()


# In the order in which their programs are built. Real nodes come first, because compilers can use the time in which they wait.
KINDS = {
    "system": system_jobs,
    **{kind: with_tables(kind) for kind in ("nemesis", "power", "mistakes", "nspawn")},
    "promises": with_tables("promises", promise_jobs),
    "compatibility": lambda: release_jobs("compatibility", [], "system-needs", "packages-compatibility"),
    "sanitized": sanitized_jobs,
    "thresholds": threshold_jobs,
    "tsan": with_tables("tsan", tsan_jobs),
    "lint": lint_jobs,
    **{kind: with_tables(kind) for kind in ("tidy", "runner", "counts", "sim", "raft")},
    "unit": unit_jobs,
    "fuzz": fuzz_jobs,
    "mutants": with_tables("mutants"),
    "deb": lambda: release_jobs("deb", ["root", "commit"], "deb-check-needs", "packages-deb-check"),
    "release": lambda: release_jobs("release", ["root", "commit", "make"], "release-check-needs", "packages-release-check"),
}
