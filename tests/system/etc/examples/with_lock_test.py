"""etc/examples/with-lock. With -s, the first test tells its story."""

import os
import pathlib
import signal
import subprocess

import pytest
import requests

from nodes import PATIENCE, ROOT, children_of, is_alive, kill_those, wait_until
from under_load import metric_of


def test_three_machines_with_a_killed_and_a_paused_holder():
    status = subprocess.run([f"{ROOT}/tests/nemesis/three-jobs"], timeout=4 * PATIENCE, check=False).returncode
    if status == 77:
        pytest.skip("no network namespaces for us here")
    assert status == 0


def start_job(node, name, first=":"):
    """The script, and the pid and the token of its job. Nothing listens at the script's first address."""
    environment = os.environ | node.nodes.environment() | {"HOLDFAST_NODES": f"http://127.0.0.1:1 {node.url}", "HOLDFAST_TTL": "5"}
    command = [f"{ROOT}/etc/examples/with-lock", name, "sh", "-c", first + "; echo $$ ${HOLDFAST_FENCE#*=}; exec sleep 100"]
    script = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=environment, start_new_session=True)
    with script.stdout:
        return script, *map(int, script.stdout.readline().split())


def wait_guard(script):
    """It starts just after the job, and then leaves the script's session."""
    wait_until(lambda: any("--guard" in line and os.getsid(pid) == pid for pid, line in children_of(script.pid).items()), "the guard")


def test_a_job_never_outlives_its_lock_or_its_script(nodes):
    """All cases at once, because each takes seconds."""
    node, doomed = nodes.node("n1").start(), nodes.node("n2").start()
    cut_off, cut_off_job, _ = start_job(doomed, "cut-off")
    doomed.freeze()
    lasting, lasting_job, _ = start_job(node, "lasting")
    evicted, stubborn_job, token = start_job(node, "evicted", "trap '' TERM")
    requests.delete(f"{node.url}/v1/locks/evicted?token={token}", timeout=PATIENCE).raise_for_status()
    killed, orphan, _ = start_job(node, "killed")
    wait_guard(killed)
    killed.kill()
    killed.wait()
    assert evicted.wait(PATIENCE) == 75 and not is_alive(stubborn_job)
    assert cut_off.wait(PATIENCE) == 75 and not is_alive(cut_off_job)
    wait_until(lambda: metric_of(node, "leases") == 1, "the end of the killed script's lease")
    assert not is_alive(orphan) and is_alive(lasting_job)

    def try_lasting():
        return requests.post(f"{node.url}/v1/locks/lasting", json={"ttl": "5s"}, timeout=PATIENCE).status_code

    assert try_lasting() == 409
    lasting.terminate()
    assert lasting.wait(PATIENCE) == 128 + 15
    assert try_lasting() == 200


def test_no_process_of_a_job_meets_the_next_holder(nodes):
    """Each job has a child without an environment and an orphan in a session of its own, which both take a second to end."""
    node = nodes.node("n1").start()
    worker = """sh -c 'trap "sleep 1; exit" TERM; echo $$ >>$0; for _ in $(seq 999); do sleep 0.1; done' """
    blows = {
        "term": lambda script: script.terminate(),
        "usr1": lambda script: script.send_signal(signal.SIGUSR1),
        "kill": lambda script: script.kill(),
        "kill-guard": lambda script: kill_those(pid for pid, line in children_of(script.pid).items() if "--guard" in line),
        "stop-group": lambda script: os.killpg(script.pid, signal.SIGSTOP),
    }
    scripts, workers = {}, {}
    for name in blows:
        path = pathlib.Path(nodes.directory, name)
        path.touch()
        child = "" if name == "usr1" else "env -i"
        scripts[name] = start_job(node, name, f"{child} {worker} {path} & (setsid {worker} {path} &)")[0]
        workers[name] = wait_until(lambda: len(pids := path.read_text().split()) == 2 and list(map(int, pids)))
        wait_guard(scripts[name])
    survivors = {}

    def all_are_free():
        for name in blows.keys() - survivors.keys():
            if not requests.get(f"{node.url}/v1/locks/{name}", timeout=PATIENCE).json()["held"]:
                survivors[name] = sum(map(is_alive, workers[name]))
        return len(survivors) == len(blows)

    try:
        for name, blow in blows.items():
            blow(scripts[name])
        wait_until(all_are_free)
        assert survivors == dict.fromkeys(blows, 0)
        os.killpg(scripts["stop-group"].pid, signal.SIGCONT)
        assert [script.wait(PATIENCE) for script in scripts.values()] == [128 + signal.SIGTERM, 128 + signal.SIGUSR1, -9, 75, 75]
    finally:
        kill_those(filter(is_alive, sum(workers.values(), [script.pid for script in scripts.values()])))
