"""Runs the acts of a seed on one store, and notes after each what the operator and the clients see."""

import collections
import itertools
import random

from acts import libraries
from acts.clients import MARKS, GoClient, Patroni
from acts.cluster import Cluster
from etcd_users import b64, span
from nodes import wait_until

Setup = collections.namedtuple("Setup", "tls crl jwt token_seconds by_certificate")
SHORT_TOKEN_SECONDS = 8


def draw_setup(dice):
    tls = dice.random() < 0.4
    return Setup(tls, tls and dice.random() < 0.5, dice.random() < 0.4, dice.choice([SHORT_TOKEN_SECONDS, 3600, 3600]),
                 tls and dice.random() < 0.3)


class Sequence:
    """What is done depends only on the dice, never on what a store has answered. So the steps of two stores can be compared."""

    def __init__(self, nodes, program, etcdctl, seed):
        self.dice = random.Random(seed)
        self.setup = draw_setup(self.dice)
        self.cluster = Cluster(nodes, program, etcdctl, self.setup)
        self.steps = []  # [act, {aspect: what was seen}]
        self.seen = None  # of the step that has begun
        self.passwords = {"root": "root-0", "app": "app-0"}
        self.go = self.patroni = self.token = None
        self.libraries = []
        self.marks, self.locks = 0, itertools.count()
        self.told = 0  # the last mark that Go's client was to see

    @property
    def auth(self):
        return bool(self.cluster.root_password)

    def begin(self):
        cluster = self.cluster
        self.libraries += (libraries.Library(self, name, *program) for name, program in libraries.programs().items())
        cluster.members = [cluster.new_member() for _ in range(3)]
        cluster.start(*cluster.members)
        for name, password in self.passwords.items():
            self.must("auth/user/add", name=name, password=password)
            self.must("auth/role/add", name=name)
            self.must("auth/user/grant", user=name, role=name)
        self.must("auth/role/grant", name="app", perm={"permType": "READWRITE", **span("/service/", "/service0")})
        if self.dice.random() < 0.7:
            self.must("auth/enable")
            cluster.root_password = self.passwords["root"]
        cluster.settle()
        self.restart_clients()
        self.note(f"begin with {self.setup}, access control {'on' if self.auth else 'off'}")

    def must(self, path, **body):
        answer = self.cluster.as_root(self.cluster.running()[0], path, **body)
        assert "message" not in answer, (path, answer)
        return answer

    def restart_go(self):
        if self.go:
            self.go.stop()
        password = "" if self.setup.by_certificate else self.passwords["app"]
        self.go = GoClient(self.cluster, password, f"/service/locks/{next(self.locks)}", str(self.marks))
        self.told = self.marks

    def restart_clients(self):
        self.stop_clients()
        self.patroni = Patroni(self.cluster, self.passwords["app"])
        self.restart_go()
        for library in self.libraries:
            library.start(f"/service/locks/{next(self.locks)}")
        self.patroni.answer()

    def end_clients(self):
        while self.libraries:
            self.libraries.pop().end()
        self.stop_clients()

    def stop_clients(self):
        for library in self.libraries:
            library.ask("stop")
        for client in filter(None, (self.go, self.patroni)):
            client.stop()
        self.go = self.patroni = None

    def mark(self):
        """Makes one event, or returns why it cannot. An attempt without a verdict, as during an election, is repeated."""
        key = b64(f"{MARKS}{self.marks + 1}")
        put = {"compare": [{"key": key, "target": "CREATE", "create_revision": 0}],
               "success": [{"request_put": {"key": key, "value": b64(str(self.marks + 1))}}]}

        def verdict():
            message = self.cluster.as_root(self.cluster.running()[0], "kv/txn", **put).get("message", "ok")
            return (message == "ok" or "space exceeded" in message) and message

        result = wait_until(verdict, "the verdict on a write")
        self.marks += result == "ok"
        return result

    def verdicts_on(self, token):
        """Each member's verdict on a read with this token, on a new connection."""
        answers = (self.cluster.call(member, "kv/range", token, key=b64("/service/go")) for member in self.cluster.running())
        return sorted({answer.get("message", "ok") for answer in answers})

    def state(self, lists):
        members = {"; ".join(sorted(self.cluster.in_names(str(sorted(row.items()))) for row in rows)) for rows in lists}
        keys = self.must("kv/range", **span("\0", "\0"), keys_only=True).get("kvs", [])
        return {"members": sorted(members), "keys": len(keys), "leases": len(self.must("lease/leases").get("leases", []))}

    def note(self, act, printed=None, restarted=False):
        """Ends a step. etcd forgets simple tokens at a restart, unless it happens to replay their entries. So that is not compared."""
        self.seen = seen = {"printed": printed}
        self.cluster.settle()
        if self.token and (self.setup.jwt or not restarted):
            seen["earlier token"] = self.verdicts_on(self.token)
        seen["mark"] = self.mark()
        seen |= self.state(self.cluster.settle())
        for name, client in ("Go", self.go), ("Patroni", self.patroni):
            seen |= {f"{name} {aspect}": value for aspect, value in client.look(str(self.marks)).items()}
        if (seen["Go events"] or []) == [str(mark) for mark in range(self.told + 1, self.marks + 1)]:
            seen["Go events"] = "all"
        self.told = self.marks
        lasts = self.auth and self.setup.token_seconds != SHORT_TOKEN_SECONDS
        login_counts = not self.auth or self.setup.by_certificate or lasts and (self.setup.jwt or not restarted)
        for library in self.libraries:
            seen |= {f"{library.name} {aspect}": value for aspect, value in library.look(login_counts).items()}
        self.steps.append([act, seen])
        self.seen = None
        self.token = lasts and self.cluster.log_in(self.cluster.running()[0], "app", self.passwords["app"])
