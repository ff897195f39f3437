"""Terraform and OpenTofu keep and lock their state in Holdfast, through Consul's API.

Two runs at once outlive the leader. etcdctl reads a state, curl watches it, and holdfastctl reverts it.
"""

import base64
import json
import os
import pathlib
import subprocess

import pytest
import requests

import install
from clusters import Holdfast
from ctl import Ctl
from nodes import PATIENCE, read_text, wait_until
from scenario import run_scenario

PACKAGES = {"terraform": "terraform=1.15.5", "tofu": "opentofu=1.11.5"}
STATE = "tf/state"
RUN_SECONDS = 300

# A run makes the resource that it targets. Meanwhile it is in a folder that only one run can have, and waits for the file "go".
CONFIGURATION = """
terraform {
  backend "consul" {}
}
variable "text" { default = "one" }
resource "terraform_data" "each" {
  for_each = toset(["a", "b"])
  input    = var.text
  provisioner "local-exec" {
    command = "set -e; cd ..; mkdir inside; touch began.${each.key}; until [ -e go ]; do sleep 0.1; done; rmdir inside"
  }
}
output "text" { value = var.text }
"""


def folder_of(program):
    return install.from_conda(PACKAGES[program].split("=")[0], PACKAGES[program])


class Checkout:
    """A working directory of Terraform, whose backend is one node."""

    def __init__(self, nodes, name, node):
        self.program, self.folder = os.path.join(folder_of("terraform"), "terraform"), pathlib.Path(nodes.directory, name)
        self.log = self.folder / "terraform.log"
        self.environment = nodes.environment() | {"PATH": "/usr/bin:/bin", "HOME": str(self.folder), "CHECKPOINT_DISABLE": "1"}
        self.environment |= {"TF_INPUT": "0", "TF_CLI_ARGS": "-no-color"}
        self.folder.mkdir()
        (self.folder / "main.tf").write_text(CONFIGURATION)
        self.run("init", f"-backend-config=address={node.consul}", f"-backend-config=path={STATE}")

    def start(self, *words):
        with open(self.log, "wb") as log:
            how = {"cwd": self.folder, "env": self.environment, "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            return subprocess.Popen([self.program, *words], **how)

    def finish(self, process, status=0):
        assert process.wait(RUN_SECONDS) == status, read_text(self.log)
        return read_text(self.log)

    def run(self, *words, status=0):
        return self.finish(self.start(*words), status)


def ask(node, path):
    answer = requests.get(f"http://{node.consul}/v1/{path}", timeout=PATIENCE)
    return answer.json() if answer.status_code == 200 else None


def state_on(node):
    return base64.b64decode(ask(node, f"kv/{STATE}")[0]["Value"])


@pytest.mark.parametrize("program", PACKAGES)
def test_state_locks_and_workspaces(nodes, program):
    programs = folder_of(program)
    follower = Holdfast(nodes, consul=True).followers()[0]
    assert run_scenario(nodes, "terraform.sh", f"consul://{follower.consul}", BIN=programs, PROGRAM=program) == 6


def test_two_runs_at_once_outlive_the_leader(nodes):
    cluster, top = Holdfast(nodes, consul=True), pathlib.Path(nodes.directory)
    one, other = cluster.followers()
    checkouts = {"a": Checkout(nodes, "a", one), "b": Checkout(nodes, "b", other)}
    third = Checkout(nodes, "c", other)
    runs = {
        name: checkout.start("apply", "-auto-approve", f"-lock-timeout={RUN_SECONDS}s", f'-target=terraform_data.each["{name}"]')
        for name, checkout in checkouts.items()
    }
    began = wait_until(lambda: list(top.glob("began.*")), "a run that holds the lock", RUN_SECONDS)
    wait_until(lambda: len(ask(one, "session/list")) > 1, "the other run to ask for the lock", RUN_SECONDS)
    lock = ask(one, f"kv/{STATE}/.lock")
    assert lock[0]["Session"]

    killed = cluster.kill_leader()
    wait_until(lambda: cluster.is_ready(one) and cluster.is_ready(other), "a new leader")
    assert "Error acquiring the state lock" in third.run("plan", status=1)
    assert ask(other, f"kv/{STATE}/.lock") == lock and list(top.glob("began.*")) == began

    (top / "go").touch()
    for name, process in runs.items():
        assert "1 added, 0 changed, 0 destroyed" in checkouts[name].finish(process)
    # If the second run had not read the state of the first, a resource would be missing.
    assert third.run("state", "list").split() == ['terraform_data.each["a"]', 'terraform_data.each["b"]']
    killed.start()
    cluster.wait_ready()
    assert len({state_on(member) for member in cluster.members}) == 1 and ask(killed, f"kv/{STATE}/.lockinfo") is None
    install.tell(f"Terraform: run {began[0].suffix[1:]} kept the lock while {killed.id} was killed; the state has both resources")


def test_the_state_is_read_by_etcdctl_watched_by_curl_and_undone_by_holdfastctl(nodes):
    cluster = Holdfast(nodes, consul=True)
    a, b, c = cluster.members
    checkout = Checkout(nodes, "a", a)
    pathlib.Path(nodes.directory, "go").touch()
    checkout.run("apply", "-auto-approve", "-parallelism=1")
    first, revision = state_on(a), requests.get(a.url + "/v1/revision", timeout=PATIENCE).json()["revision"]

    events = pathlib.Path(nodes.directory, "events")
    curl = ["curl", "-sSN", "--noproxy", "*", "-o", events, f"{c.url}/v1/watch?key={STATE}&since={revision}"]
    subprocess.Popen(curl, env=os.environ | nodes.environment())

    def watched():
        lines = events.read_text().split("\n")[:-1] if events.exists() else []
        records = [json.loads(line.removeprefix("data:")) for line in lines if line.startswith("data:")]
        return [record["value"].encode() for record in records if "value" in record]

    checkout.run("apply", "-auto-approve", "-var=text=two")
    etcdctl = [install.etcdctl(), "--endpoints", b.http, "get", STATE, "--print-value-only"]
    second = subprocess.check_output(etcdctl, env={}, timeout=PATIENCE).removesuffix(b"\n")
    assert json.loads(second)["outputs"]["text"]["value"] == "two" and second == state_on(a)
    wait_until(lambda: watched()[-1:] == [second], "the event of the new state")

    Ctl(nodes, b)(f"revert --prefix {STATE} --to {revision} --yes")
    wait_until(lambda: watched()[-1] == first, "the event of the old state")
    assert checkout.run("output", "-raw", "text") == "one"
    checkout.run("plan", "-detailed-exitcode")
