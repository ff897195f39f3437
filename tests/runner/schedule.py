"""Decides which jobs run side by side, runs them, and tells how each one went.

Jobs with real nodes have deadlines, so together they may need no more cores than there are. Compilers and the jobs that only compute
take the time that those leave, at a lower priority.
"""

import re
import select
import signal
import sys
import time

import costs
import outcomes
import sandbox
from building import BUILD
from job import CORES
from timings import Record, minutes

NOTE_SECONDS = 30  # of silence, after which the running jobs are named
SLOWDOWN_MOST = 10  # a job's time limit grows by so many times its usual CPU time, because it shares the cores
IS_GOOD = re.compile(r"ok |\S+::.* PASSED |  (CC|LD|AR|GEN) ")


def say(text):
    print(text, flush=True)


def exit_on_signals():
    for number in sandbox.STOP_SIGNALS:
        signal.signal(number, lambda number, _frame: sys.exit(128 + number))


def cores_of(job):
    """What a job with real nodes is taken to need."""
    cost = costs.of(job)
    return max(job.cores, cost.cpu_seconds / max(cost.seconds, 1))


def next_job(waiting, running, cores):
    """The first of the waiting jobs that may begin now, or None. Steps of the build come first in that list."""
    unbuilt = {target for job in waiting + running if job.kind == BUILD for target in job.targets}
    kinds = {job.kind for job in running}
    taken = sum(cores_of(job) for job in running if job.cores)
    computing = sum(cores if job.kind == BUILD else 1 for job in running if not job.cores)
    is_full = False
    for job in waiting:
        if job.kind == BUILD:
            if BUILD not in kinds:
                return job
        elif (job.serial and job.kind in kinds) or (unbuilt and ("make" in job.needs or not unbuilt.isdisjoint(job.all_targets))):
            continue
        elif not job.cores:
            if computing <= cores:  # one more than there are cores, because these jobs wait for the disk at times
                return job
        elif not is_full and (not taken or taken + cores_of(job) <= cores):
            return job
        else:
            is_full = True  # smaller jobs would otherwise keep this one waiting until the end
    return None


def judge(job, lines, status):
    if job.kind != BUILD:
        return outcomes.judge_junit(job.junit, status) if job.junit else outcomes.judge_tap(lines, status)
    return outcomes.Outcome(failed=int(status != 0))


def record_of(job, outcome, seconds=0, cpu_seconds=0):
    counts = outcome.passed, outcome.failed, outcome.skipped
    return Record(job.kind, job.name, *counts, seconds, cpu_seconds, sorted(outcome.skip_reasons), outcome.complaints)


def conclude(running):
    """Waits for a job, tells how it went, and returns its record."""
    job, (lines, status, cpu_seconds) = running.job, running.finish()
    outcome, seconds = judge(job, lines, status), time.monotonic() - running.began
    mark = "FAILED" if outcome.failed else "SKIP" if outcome.skipped and not outcome.passed else "ok"
    report = [f"{mark:6}  {job.kind}: {job.name}{'' if job.kind == BUILD else f': {outcome}'} ({seconds:.1f} s)"]
    if outcome.failed:
        report += [f"        | {line}" for line in lines if not IS_GOOD.match(line)] + [f"        {c}" for c in outcome.complaints]
    else:
        report += [f"        {line[2:]}" for line in lines if job.tell and line.startswith("# ")]
    say("\n".join(report))
    return record_of(job, outcome, seconds, cpu_seconds)


def progress_of(running):
    done = sum(bool(IS_GOOD.match(line)) for line in running.lines())
    what = "files" if running.job.kind == BUILD else "results"
    return f"{running.job.title} ({done} {what} in {minutes(time.monotonic() - running.began)})"


def run_all(jobs, steps=(), on_record=lambda job, record: None):
    """Returns the records of the jobs, and of the steps that build their programs."""
    records = [record_of(job, outcomes.Outcome(skipped=1, skip_reasons={job.lack})) for job in jobs if job.lack]
    # A long job that begins last would run on alone.
    waiting, running = [*steps, *sorted((job for job in jobs if not job.lack), key=lambda job: -costs.of(job).seconds)], []
    try:
        while waiting or running:
            starting = []
            while job := next_job(waiting, [one.job for one in running] + starting, CORES):
                waiting.remove(job)
                starting.append(job)
            has_nodes = any(job.cores for job in [one.job for one in running] + starting)
            for job in starting:
                running.append(sandbox.Running(job, job.seconds + SLOWDOWN_MOST * costs.of(job).cpu_seconds, has_nodes and not job.cores))
            ended = select.select(running, [], [], NOTE_SECONDS)[0]
            if not ended:
                say(f"        running: {', '.join(map(progress_of, running))}; {len(waiting)} jobs are waiting")
            for one in ended:
                running.remove(one)
                records.append(conclude(one))
                on_record(one.job, records[-1])
                if one.job.kind == BUILD and records[-1].failed:
                    # Their programs may be there, from older sources.
                    for job in [job for job in waiting if not set(one.job.targets).isdisjoint(job.all_targets)]:
                        waiting.remove(job)
                        records.append(record_of(job, outcomes.Outcome(failed=1)))
    finally:
        for one in running:
            one.stop()
        for one in running:
            one.finish()
    return records
