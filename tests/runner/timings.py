"""Where the time of a run went. build/timings/NAME.json keeps it: the name of the tier for a whole one, `last` for any other run."""

import dataclasses
import glob
import json
import os

from job import ROOT

FOLDER = os.path.join(ROOT, "build/timings")
LONGEST_SHOWN, LONGEST_SECONDS_LEAST = 12, 10
NOT_APPLICABLE = "not applicable"  # how a reason begins if no machine could run the case in this job


@dataclasses.dataclass
class Record:
    """Of one job."""

    kind: str
    name: str
    passed: int
    failed: int
    skipped: int
    seconds: float
    cpu_seconds: float
    skip_reasons: list = dataclasses.field(default_factory=list)
    complaints: list = dataclasses.field(default_factory=list)

    @property
    def title(self):
        return f"{self.kind}:{self.name}"

    @property
    def missing(self):
        """Was a case skipped for want of something?"""
        return any(not reason.startswith(NOT_APPLICABLE) for reason in self.skip_reasons)


@dataclasses.dataclass
class Run:
    name: str
    build_seconds: float  # that make took before the runner began
    test_seconds: float
    records: list


def save(run):
    os.makedirs(FOLDER, exist_ok=True)
    with open(os.path.join(FOLDER, f"{run.name}.json"), "w", encoding="utf-8") as f:
        json.dump(dataclasses.asdict(run), f, indent=1)


def load(name):
    """None if there is no such run."""
    try:
        with open(os.path.join(FOLDER, f"{name}.json"), encoding="utf-8") as f:
            run = json.load(f)
        return Run(**run | {"records": [Record(**record) for record in run["records"]]})
    except (OSError, ValueError, TypeError, KeyError):
        return None


def all_records():
    """Of all saved runs, the newest last."""
    names = (os.path.basename(path).removesuffix(".json") for path in sorted(glob.glob(f"{FOLDER}/*.json"), key=os.path.getmtime))
    return [record for run in map(load, names) if run for record in run.records]


def minutes(seconds):
    return "{}:{:02}".format(*divmod(round(seconds), 60))


def kind_table(records):
    """Jobs overlap, so their wall times add up to more than the run took."""
    lines = [f"{'kind':14}{'jobs':>6}{'passed':>8}{'failed':>8}{'skipped':>9}{'wall':>9}{'processor':>11}"]
    for kind in sorted({r.kind for r in records}):
        rows = [(r.passed, r.failed, r.skipped, r.seconds, r.cpu_seconds) for r in records if r.kind == kind]
        passed, failed, skipped, wall, cpu = map(sum, zip(*rows))
        lines.append(f"{kind:14}{len(rows):6}{passed:8}{failed:8}{skipped:9}{minutes(wall):>9}{minutes(cpu):>11}")
    return lines


def longest_table(records):
    longest = sorted((r for r in records if r.seconds >= LONGEST_SECONDS_LEAST), key=lambda r: -r.seconds)[:LONGEST_SHOWN]
    lines = [f"{r.title:45.45}{minutes(r.seconds):>9}{minutes(r.cpu_seconds):>11}" for r in longest]
    return [f"{'the longest jobs':45}{'wall':>9}{'processor':>11}", *lines] if lines else []


def total_line(run):
    whole, cpu = minutes(run.build_seconds + run.test_seconds), minutes(sum(r.cpu_seconds for r in run.records))
    return f"{whole} in all, with {cpu} of processor time (build/timings/{run.name}.json)"


def tables(runs):
    """Each is a list of lines."""
    records = [record for run in runs for record in run.records]
    return [longest_table(records), kind_table(records), [total_line(run) for run in runs]]
