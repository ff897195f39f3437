"""What came of a job, by its TAP or by pytest's report, and by its exit status.

A result that the plan promised and that did not come is a failure. So are a crash, an exit status that the results do not explain,
and a run of nothing. Where CI=true, a skip because $SHARED is absent is a failure too.
"""

import dataclasses
import os
import re
import signal
import xml.etree.ElementTree

from job import ROOT, SHARED


@dataclasses.dataclass
class Outcome:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    complaints: list = dataclasses.field(default_factory=list)
    skip_reasons: set = dataclasses.field(default_factory=set)

    def fail(self, why, count=1):
        self.failed += count
        self.complaints.append(why)

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped

    def __str__(self):
        text = f"{self.passed} passed, {self.failed} failed"
        return text + (f", {self.skipped} skipped" if self.skipped else "")


def is_failure_here(reason):
    """A skip for want of $SHARED is excused on a developer's machine only. One without a reason may be such a skip."""
    wanted = os.environ.get("CI") == "true" and not os.path.isdir(SHARED)
    return wanted and (reason == "" or "shared" in reason.lower())


def judge_skip(outcome, name, reason):
    if is_failure_here(reason):
        outcome.fail(f"{name}: skipped ({reason or 'no reason given'}), and CI allows no skip for want of {SHARED}")
    else:
        outcome.skipped += 1
        outcome.skip_reasons.add(reason or f"{name} gives no reason")


def judge_tap(lines, status):
    """Plan against results. cmocka prints one plan for each group, and `not ok 0` when a group's fixture failed."""
    outcome = Outcome()
    planned = results = 0
    plans = 0
    for before, line in zip(["", *lines], lines):
        plan = re.match(r"1\.\.(\d+)(\s*#\s*SKIP\b\s*(.*))?", line, re.IGNORECASE)
        result = re.match(r"(not )?ok\b *(\d*)[ -]*([^#]*)(#\s*SKIP\b\s*(.*))?", line, re.IGNORECASE)
        if plan:
            plans += 1
            planned += int(plan[1])
            if plan[2]:
                judge_skip(outcome, "the whole program", plan[3])
        elif result:
            results += result[2] != "0"
            if result[4]:
                # cmocka puts the test's name where others put the reason, so its tests print `# SKIP why` first.
                announced = before.removeprefix("# SKIP ") if before.startswith("# SKIP ") else ""
                judge_skip(outcome, result[3] or result[5], result[5] if result[3].strip() else announced)
            elif result[1]:
                outcome.fail(f"not ok: {result[3].strip()}")
            else:
                outcome.passed += 1
    if results < planned:
        outcome.fail(f"{planned - results} of {planned} planned tests gave no result", planned - results)
    if results > planned:
        outcome.fail(f"{results} results, but {planned} were planned")
    if plans == 0 or outcome == Outcome():
        outcome.fail("nothing ran")
    if status != 0 and outcome.failed == 0:
        outcome.fail("all results are good, but the program did not end well")
    if status != 0 and outcome.failed != 0:
        outcome.complaints.append(f"killed by {signal.Signals(-status).name}" if status < 0 else f"exit status {status}")
    return outcome


def judge_junit(path, status):
    outcome = Outcome()
    try:
        root = xml.etree.ElementTree.parse(os.path.join(ROOT, path)).getroot()
    except (OSError, xml.etree.ElementTree.ParseError) as e:
        outcome.fail(f"no report: {e}")
        return outcome
    for case in root.iter("testcase"):
        name = f"{case.get('classname')}.{case.get('name')}"
        skip = case.find("skipped")
        bad = case.findall("failure") + case.findall("error")
        if bad:
            outcome.fail(f"not ok: {case.get('name')}: {' '.join(bad[0].get('message', '').split()):.300}")
        elif skip is not None:
            judge_skip(outcome, name, skip.get("message", ""))
        else:
            outcome.passed += 1
    if outcome == Outcome():
        outcome.fail("nothing ran")
    if status != 0 and outcome.failed == 0:
        outcome.fail(f"pytest ended with status {status}")
    return outcome
