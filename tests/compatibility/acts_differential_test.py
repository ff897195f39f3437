"""The same random acts of an operator on three members of etcd 3.5 and of Holdfast, while four clients hold watches, leases and locks:
Go's, Patroni's, python3-etcd3 and npm's etcd3. What they all see is equal, or docs/move/ETCD.md lists the difference.
The folder acts has the parts.

ACTS_SEED=n is the first seed, ACTS_SEQUENCES=n their number, and ACTS_JOBS=n the number of clusters at a time.
build/acts keeps the logs of sequences that differ, and etcd's steps for each seed until the test changes.

The acts change passwords, rights, members and certificates, or restart, compact, defragment, raise an alarm and restore. After each
one, the test compares what etcdctl printed and what the clients see. A difference fails it, unless acts/differences.py has it. A
failure prints its seed and acts. The test needs micromamba and npm.
"""
# needs: documents

import collections
import concurrent.futures
import hashlib
import json
import os
import pathlib
import shutil

import programs
from acts import differences, libraries
from acts.clients import GO_PROGRAM
from acts.run import FOLDER, run
from install import etcd, etcdctl, tell
from launched import LAUNCHER
from nodes import ROOT, read_text

PARTS = pathlib.Path(__file__).with_name("acts")
SOURCES = b"".join(path.read_bytes() for path in sorted(PARTS.glob("*.*")) if path.name != "differences.py")
KEPT = pathlib.Path(FOLDER, "etcd-" + hashlib.sha256(SOURCES).hexdigest()[:12])


def has_failed(steps):
    return any("failure" in seen for _, seen in steps)


def has_panicked(logs):
    return any(line.startswith("panic: ") for path in pathlib.Path(logs).glob("go.log") for line in read_text(path).splitlines())


def steps_of_etcd(seed, logs, attempts=3):
    """Now and then Go's client panics when it resumes a watch on etcd. That leaves nothing to compare with, so etcd's half is repeated."""
    kept = KEPT / f"{seed}.json"
    if kept.exists():
        return json.loads(kept.read_text())
    steps = run(etcd(), etcdctl(), seed, logs)
    if not has_failed(steps):
        KEPT.mkdir(exist_ok=True)
        kept.write_text(json.dumps(steps))
    elif attempts > 1 and has_panicked(logs):
        tell(f"seed {seed}: Go's client has panicked on etcd")
        return steps_of_etcd(seed, logs, attempts - 1)
    return steps


def judge(seed):
    """Returns the number of steps, the words of the listed differences that were met, and a report on the others."""
    logs = os.path.join(FOLDER, f"seed-{seed}")
    theirs, ours = steps_of_etcd(seed, f"{logs}/etcd"), run(LAUNCHER, etcdctl(), seed, f"{logs}/holdfast")
    found = list(differences.compare(theirs, ours))
    unlisted = [difference for difference in found if not difference[-1]]
    report = [f"ACTS_SEED={seed} ACTS_SEQUENCES=1 differs; its logs are in {logs}"] if unlisted else []
    for number, (act, _) in enumerate(theirs if unlisted else []):
        report.append(f"  {number}. {act}")
        report += [f"      {aspect}\n        etcd:     {a}\n        Holdfast: {b}" for at, aspect, a, b, _ in unlisted if at == number]
    print("\n".join(report) or f"seed {seed}: {len(ours)} steps", flush=True)
    if not unlisted:
        shutil.rmtree(logs)
    return len(ours), [difference[-1].words for difference in found if difference[-1]], "\n".join(report)


def test_the_page_lists_each_known_difference():
    page = " ".join(" ".join(read_text(f"{ROOT}/docs/move/{name}.md") for name in ("ETCD", "ETCD-VERSIONS")).split())
    assert [row.words for row in [*differences.LISTED, differences.ROOT_ROLE] if row.words not in page] == []


def test_operators_and_clients_see_the_same():
    first, count, jobs = (int(os.environ.get(f"ACTS_{name}", default)) for name, default in (("SEED", 1), ("SEQUENCES", 20), ("JOBS", 6)))
    os.makedirs(FOLDER, exist_ok=True)
    programs.build_go(GO_PROGRAM, str(PARTS / "client.go"))
    libraries.programs()
    with concurrent.futures.ProcessPoolExecutor(jobs) as pool:
        steps, listed, reports = zip(*pool.map(judge, range(first, first + count)))
    for words, times in collections.Counter(words for some in listed for words in some).most_common():
        tell(f"known, and met {times} times: {words}")
    differing = [seed for seed, report in enumerate(reports, first) if report]
    tell(f"{count} sequences with {sum(steps)} steps; {len(differing)} have a difference that is not listed")
    assert not differing, "\n".join(filter(None, reports))
