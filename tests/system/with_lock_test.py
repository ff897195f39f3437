"""etc/examples/with-lock. With -s, the first test tells its story."""

import os
import subprocess

import pytest
import requests

from nodes import PATIENCE, ROOT, is_alive, wait_until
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
    script = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=environment)
    with script.stdout:
        return script, *map(int, script.stdout.readline().split())


def test_a_job_never_outlives_its_lock_or_its_script(nodes):
    """All cases at once, because each takes seconds."""
    node, doomed = nodes.node("n1").start(), nodes.node("n2").start()
    cut_off, cut_off_job, _ = start_job(doomed, "cut-off")
    doomed.freeze()
    lasting, lasting_job, _ = start_job(node, "lasting")
    evicted, stubborn_job, token = start_job(node, "evicted", "trap '' TERM")
    requests.delete(f"{node.url}/v1/locks/evicted?token={token}", timeout=PATIENCE).raise_for_status()
    killed, orphan, _ = start_job(node, "killed")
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
