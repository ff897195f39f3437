"""The recipes of etc/examples, as they are: over /v1 and through python3-etcd3.

All run at once on one cluster with access control, and each step is done for both folders before the next begins. Leases are too
long to expire, so whatever ends one is a step of the test.
"""

import contextlib
import json
import os
import signal
import subprocess

from nodes import PATIENCE, ROOT, read_text, wait_until
from principals import Access
from roaming import Roaming, Unanswered
from under_load import leader_of, wait_ready

TIMES = ("--ttl", "300", "--interval", "0.1")


class Program:
    def __init__(self, cluster, folder, recipe, *arguments):
        nodes = cluster[0].nodes
        self.output = os.path.join(nodes.directory, f"{folder}-{recipe}-{arguments[-1]}".replace("/", "-"))
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        addresses = [node.http if recipe == "registration" else node.url for node in cluster]  # http:// may be left out
        environment |= nodes.environment() | {"HOLDFAST_NODES": " ".join(addresses), "PYTHONDONTWRITEBYTECODE": "1"}
        with open(self.output, "wb") as output:
            command = [f"{ROOT}/etc/examples/{folder}/{recipe}.py", *arguments]
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment)

    def said(self, beginning):
        assert self.process.poll() is None, read_text(self.output)
        return [line for line in read_text(self.output).split("\n")[:-1] if line.startswith(beginning)]

    def wait(self, beginning, times=1):
        """Returns the last such line."""
        return wait_until(lambda: self.said(beginning)[times - 1 :], f"'{beginning}' in {self.output}")[-1]

    def wait_state(self, keys):
        wait_until(lambda: self.said("{")[-1:] == [json.dumps(keys, sort_keys=True)], f"{keys} in {self.output}")

    def end(self):
        self.process.terminate()
        assert self.process.wait(PATIENCE) == 0, read_text(self.output)


class Recipes:
    """Two candidates, one instance of a service, and one follower of the prefix that has the service and some settings."""

    def __init__(self, cluster, folder, admin):
        self.name, self.admin = folder, {"Authorization": f"Bearer {admin}"}
        self.client = Roaming([node.http for node in cluster], timeout=PATIENCE)
        self.candidates = {me: Program(cluster, folder, "election", *TIMES, folder, me) for me in ("a", "b")}
        self.service = f"{folder}/app/web"
        self.instance = Program(cluster, folder, "registration", *TIMES, self.service, "here")
        self.follower = Program(cluster, folder, "configuration", f"{folder}/app/")
        self.state = {self.service: "here"}
        self.leader, self.token = None, 0

    def ask(self, method, path, body=None):
        key = {"Idempotency-Key": os.urandom(8).hex()}

        def answer():
            with contextlib.suppress(Unanswered):
                return self.client.ask(method, path, body, self.admin | key)

        return wait_until(answer, f"an answer to {method} {path}")

    def get(self, key):
        return self.ask("POST", "/v1/txn", {"then": [{"get": {"key": key}}]})["results"][0]

    def configure(self, **settings):
        """In one batch. None deletes."""
        keys = {f"{self.name}/app/{name}": value for name, value in settings.items()}
        steps = [{"delete": {"key": key}} if value is None else {"put": {"key": key, "value": value}} for key, value in keys.items()]
        self.state = {key: value for key, value in (self.state | keys).items() if value is not None}
        return self.ask("POST", "/v1/batch", steps)["revision"]

    def wait_write(self):
        """Waits until some leader writes, and returns (candidate, token)."""
        before = self.get(f"{self.name}/result")
        me, token = wait_until(lambda: (now := self.get(f"{self.name}/result")) != before and now["value"], "a leader's write").split()
        self.candidates[me].wait(f"leading with token {token}")
        return me, int(token)

    def wait_new_leader(self):
        wait_until(lambda: self.wait_write()[1] > self.token, "a new leader")
        self.leader, self.token = self.wait_write()

    def leadership(self):
        """The path of a DELETE that deposes the leader and leaves its lease, and that lease."""
        if self.name == "python":
            return f"/v1/locks/python?token={self.token}", self.ask("GET", "/v1/locks/python")["lease"]
        return f"/v1/kv/{self.name}/leader", self.get(f"{self.name}/leader")["lease"]

    # --- the steps ---

    def begin(self):
        self.wait_new_leader()
        self.configure(a="1", b="1")
        self.follower.wait_state(self.state)
        self.lease = self.get(self.service)["lease"]

    def go_on_undisturbed(self):
        assert self.wait_write() == (self.leader, self.token)
        self.configure(a="2", b="2")
        self.follower.wait_state(self.state)
        self.ask("DELETE", f"/v1/kv/{self.service}")
        assert wait_until(lambda: self.get(self.service).get("lease"), "the key that was put back") == self.lease
        assert [program.said("not ") for program in (self.instance, *self.candidates.values())] == [[], [], []]

    def depose_a_paused_leader(self):
        """Its lease lives on, so only the fence can stop it."""
        deposed = self.candidates[self.leader]
        deposed.process.send_signal(signal.SIGSTOP)
        self.ask("DELETE", self.leadership()[0])
        self.wait_new_leader()
        assert self.candidates[self.leader] is not deposed
        deposed.process.send_signal(signal.SIGCONT)
        assert "fence" in deposed.wait("not leading")

    def lose_the_leases(self):
        deposed = self.candidates[self.leader]
        times = len(deposed.said("not leading"))
        for lease in (self.leadership()[1], self.lease):
            self.ask("DELETE", f"/v1/leases/{lease}")
        deposed.wait("not leading", times + 1)
        self.wait_new_leader()
        self.instance.wait("not registered")
        assert wait_until(lambda: self.get(self.service).get("lease"), "the new registration") != self.lease

    def leave_in_order(self):
        self.instance.end()
        del self.state[self.service]
        self.follower.wait_state(self.state)
        self.candidates[self.leader].end()
        self.wait_new_leader()
        self.candidates[self.leader].end()

    def check_the_history(self, since):
        """No write of a deposed leader came after one of its successor, and the follower has seen no half of a batch."""
        tokens, last = [], self.get(f"{self.name}/result")["modify"]
        while since < last:
            answer = self.ask("GET", f"/v1/watch?key={self.name}/result&since={since}&wait=10s")
            tokens, since = tokens + [int(event["value"].split()[1]) for event in answer["events"]], answer["revision"]
        assert tokens == sorted(tokens) and len(set(tokens)) >= 3
        states = [json.loads(line) for line in self.follower.said("{")]
        assert all(state.get(f"{self.name}/app/a") == state.get(f"{self.name}/app/b") for state in states)


def compact_behind_the_followers(both, survivors):
    """They are paused and lose their connections, so that they miss a deletion. Returns the compaction's revision."""
    for recipes in both:
        recipes.follower.process.send_signal(signal.SIGSTOP)
    for node in survivors:
        node.kill_http_workers()
    for recipes in both:
        recipes.configure(a=None, b=None)
        revision = recipes.configure(**{f"many/{i}": "" for i in range(1001)})  # more than one page
    both[0].ask("POST", "/v1/compact", {"revision": revision})
    for node in survivors:
        Roaming([node.http], timeout=PATIENCE).ask("GET", f"/v1/kv?limit=1&level=stale&min_revision={both[0].configure(c='1')}")
    for recipes in both:
        recipes.follower.process.send_signal(signal.SIGCONT)
    for recipes in both:
        recipes.follower.wait_state(recipes.state)
        assert any("no longer kept" in line for line in recipes.follower.said("reading all keys again"))
    return revision


def test_they_outlast_a_dead_node_a_compaction_and_lost_leases(nodes):
    cluster = nodes.cluster(3, limits_request="30s")
    wait_ready(cluster)
    leader = leader_of(cluster)
    cluster.sort(key=lambda node: node is not leader)  # the recipes begin with the first node
    admin = Access(leader).switch(True).admin
    both = [Recipes(cluster, folder, admin) for folder in ("python", "python-etcd3")]
    for recipes in both:
        recipes.begin()
    leader.kill_all()
    for recipes in both:
        recipes.go_on_undisturbed()
    compacted = compact_behind_the_followers(both, cluster[1:])
    for step in (Recipes.depose_a_paused_leader, Recipes.lose_the_leases, Recipes.leave_in_order):
        for recipes in both:
            step(recipes)
    for recipes in both:
        recipes.check_the_history(compacted)
