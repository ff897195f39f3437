"""tests/run builds, schedules, isolates and remembers jobs. Here it does so in a small tree of its own."""

import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys

import pytest

import costs
from job import ROOT, Job
from schedule import next_job

GOOD = "echo 1..1; echo ok 1"


class Tree:
    def __init__(self, top):
        self.top = top
        shutil.copytree(f"{ROOT}/tests/runner", top / "tests/runner", ignore=shutil.ignore_patterns("*.toml"))
        shutil.copy(f"{ROOT}/tests/run", top / "tests")
        self.add("tests/common/checkout.py", pathlib.Path(ROOT, "tests/common/checkout.py").read_text())
        self.add("tests/runner/catalog.py", 'KINDS = {"unit": with_tables("unit")}')
        self.add(".gitignore", "/build/\n/.passes")
        self.add("Makefile", "deps build/commit packages-test: ; @:")
        self.add("build/ran", "")

    def add(self, path, text):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        with open(self.top / path, "a", encoding="utf-8") as f:
            f.write(text + "\n")

    def job(self, name, script=GOOD, **fields):
        self.add(f"{name}.sh", f"echo '{name}' >>build/ran\n{script}")
        lines = (f"{key} = {value!r}" for key, value in ({"run": f"sh '{name}.sh'"} | fields).items())
        self.add("tests/a/jobs.toml", "\n".join([f"[unit.'{name}']", *lines]))

    def start(self, *arguments, **variables):
        environment = {"PATH": os.environ["PATH"], **variables}
        return subprocess.Popen([self.top / "tests/run", *arguments], env=environment, stdout=subprocess.PIPE, text=True)

    def run(self, *arguments, **variables):
        with self.start(*arguments, **variables) as process:
            lines = process.communicate(timeout=300)[0].splitlines()
        print(*lines, sep="\n")
        return process.returncode, lines

    def ran_in_full(self, **variables):
        (self.top / "build/ran").write_text("")
        self.run("--build", "--tier", "full", **variables)
        return set((self.top / "build/ran").read_text().split())


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


def test_the_sum_needs_both_tiers_and_the_failed_jobs_run_again(tree):
    # The process that burns the time is an orphan, as the workers of a killed node are.
    tree.job("burns", f"({sys.executable} -c 'import time\nwhile time.process_time() < 0.6: pass' &) | cat; {GOOD}", tier="check")
    tree.job("bad one", "false")
    tree.job("late one", "false", tier="full")
    status, lines = tree.run("--tier", "check")
    assert (status, lines[-1]) == (0, "1 passed, 0 failed")
    assert next(line for line in lines if line.startswith("unit ")).split()[-1] != "0:00", "the processor time"
    status, lines = tree.run("--sum")
    assert (status, lines[-1]) == (1, "1 passed, 1 failed") and "`make ci` has left no result" in lines
    assert tree.run("--tier", "ci")[0] == 1
    assert tree.run("--tier", "ci", "unit:bad*")[0] == 1
    status, lines = tree.run("--sum")
    assert (status, lines[-1]) == (1, "1 passed, 1 failed") and "tests/run 'unit:bad one'" in lines
    assert tree.run("--failed")[1][-1] == "0 passed, 1 failed"
    assert tree.run("--tier", "extra")[0] == 1
    assert tree.run("--sum")[1][-1] == "1 passed, 2 failed"
    assert tree.run("--record")[0] == 0
    ((cpu_seconds, _, title),) = map(str.split, (tree.top / costs.TABLE).read_text().splitlines()[1:])
    assert title == "unit:burns" and float(cpu_seconds) >= 0.6


def test_full_repeats_only_what_has_not_passed_on_this_tree(tree):
    tree.job("good", tier="check")
    tree.job("reader", needs=["documents"])
    tree.job("bad", "false")
    tree.job("partly", "echo 1..2; echo ok 1; echo 'ok 2 - b # SKIP no such device'")
    tree.job("older", "echo 1..2; echo ok 1; echo 'ok 2 - b # SKIP not applicable: it lacks the feature'")
    tree.add("tests/a.py", 'os.environ.get("ROUNDS"), os.environ.get(f"SIZE_{name}")')
    always = {"bad", "partly"}
    every = always | {"good", "reader", "older"}
    tree.run("--build", "--tier", "check")
    assert tree.ran_in_full() == every - {"good"}
    tree.add(".passes", '["cut sho')
    assert tree.ran_in_full() == always
    tree.add("docs/page.md", "more")
    assert tree.ran_in_full() == always | {"reader"}
    assert tree.ran_in_full(ROUNDS="1") == tree.ran_in_full(SIZE_A="1") == every
    tree.add("source.py", "more")
    tree.run("unit:good")  # without --build, its program may be of older sources
    assert tree.ran_in_full() == every


def test_a_later_failure_revokes_a_pass(tree):
    tree.job("flaky", f"test -e build/race && exit; {GOOD}")
    assert tree.ran_in_full() == {"flaky"}
    tree.add("build/race", "")
    assert tree.run()[0] == 1
    assert tree.ran_in_full() == {"flaky"}


def test_a_test_of_the_last_commit_does_not_vouch_for_a_changed_tree(tree):
    tree.job("package", needs=["commit"])
    commit = "git init -q && git add -A && git -c user.name=test -c user.email=test@localhost commit -qm all"
    subprocess.run(commit, shell=True, cwd=tree.top, env={"PATH": os.environ["PATH"]}, check=True)
    assert tree.ran_in_full() == {"package"}
    tree.add("source.c", "")
    status, lines = tree.run("--build", "--tier", "full")
    assert status == 1 and "without uncommitted changes" in "".join(lines)


def test_no_pass_is_kept_if_a_source_changes_meanwhile(tree):
    tree.job("edits", f"echo >>source.c; {GOOD}")
    assert tree.ran_in_full() == {"edits"}
    (tree.top / "source.c").unlink()
    assert tree.ran_in_full() == {"edits"}


def test_a_skipped_job_is_named_and_fails_the_last_tier(tree):
    tree.job("good")
    tree.job("skips", "echo '1..0 # SKIP it needs FUSE'")
    for tier, failed in ("ci", 0), ("full", 1):
        status, lines = tree.run("--tier", tier)
        assert (status, lines[-1]) == (failed, f"1 passed, {failed} failed, 1 skipped")
        assert "unit:skips (all of it): it needs FUSE" in lines


def test_a_job_begins_while_others_are_built_and_never_after_a_failed_build(tree):
    tree.add("Makefile", "first: ; touch build/first\nsecond: ; cat build/pipe\nthird: ; false")
    os.mkfifo(tree.top / "build/pipe")
    tree.job("a", f"echo >build/pipe; test -e build/first || exit; {GOOD}", tier="check", targets=["first"])
    tree.job("b", targets=["second"])
    tree.job("c", tier="full", targets=["third"])
    status, lines = tree.run("--build", MAKEFLAGS="i")
    assert (status, lines[-1]) == (1, "2 passed, 2 failed") and (tree.top / "build/ran").read_text().split() == ["a", "b"]


@pytest.mark.parametrize("ending", [None, signal.SIGINT, signal.SIGKILL])
def test_nothing_of_a_job_stays(tree, ending):
    os.mkfifo(tree.top / "build/pipe")
    tree.job("litters", f"exec 3>build/pipe; setsid sleep 9999 & echo $JOB_DIR >&3; {'sleep 9999' if ending else GOOD}")
    with tree.start() as runner, open(tree.top / "build/pipe", encoding="utf-8") as pipe:
        scratch = pipe.readline().strip()
        if ending:
            assert os.path.isdir(scratch)
            runner.send_signal(ending)
        assert pipe.read() == "", "the pipe ends with the last process that has it"
        assert (runner.wait(120) == 0) == (ending is None)
    subprocess.run(["sh", "-c", 'while [ -e "$0" ]; do sleep 0.1; done', scratch], timeout=120, check=True)


def test_a_job_has_its_own_ports_unless_it_needs_the_network(tree):
    if subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        pytest.skip("network namespaces are not permitted")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        tree.add("binds.py", f"import socket as s\nit = s.create_server({taken.getsockname()})\ns.create_connection(it.getsockname())")
        tree.job("apart", f"{sys.executable} binds.py || exit; {GOOD}")
        tree.job("outside", f"{sys.executable} binds.py && exit; {GOOD}", needs=["network"])
        assert tree.run()[1][-1] == "2 passed, 0 failed"


def test_a_forked_pytest_has_its_own_modules_and_variables(tree):
    tree.add("a/job.py", "OWN = True")
    tree.add("a/a_test.py", "import job, os\ndef test_a(): assert job.OWN and os.environ['BUILD'] == 'build/b'\ndef test_b(): assert 0")
    tree.job("python", run="pytest a/a_test.py", build="build/b")
    status, lines = tree.run()
    assert (status, lines[-1]) == (1, "1 passed, 1 failed") and "        not ok: test_b: assert 0" in lines


def started(waiting, cores=2):
    running = []
    while job := next_job([job for job in waiting if job not in running], running, cores):
        running.append(job)
    return "".join(job.name for job in running)


def test_no_more_clusters_run_than_the_cores_can_carry(monkeypatch):
    light = [Job("k", name, [], cores=0.5) for name in "abcdef"]
    assert (started(light), started(light, cores=1)) == ("abcd", "ab")
    assert started([Job("k", "x", [], cores=8), *light]) == "x"
    assert started([*light, *(Job("k", name, []) for name in "1234")]) == "abcd123"
    monkeypatch.setattr(costs, "load", lambda: {"k:a": costs.Cost(14, 10), "k:b": costs.Cost(10, 10)})
    assert started(light) == "a"


def test_jobs_wait_for_what_they_share():
    assert started([Job(kind, name, [], serial=True) for kind, name in ("ka", "kb", "lc")]) == "ac"
    steps = [Job("build", name, [], targets=[name]) for name in "12"]
    assert started([*steps, Job("k", "a", [], needs=["make"]), Job("k", "b", [], targets=["2"]), Job("k", "c", [])]) == "1c"
