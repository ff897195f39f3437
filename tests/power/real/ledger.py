"""What the clients were told, and the comparison of a node with it."""

import contextlib
import time

from client import Client, digest
from filesystem import PATIENCE
from lone_node import NET_ERRORS, Loss


def compare(what, got, expected):
    if wrong := sorted(key for key in got.keys() | expected.keys() if got.get(key) != expected.get(key)):
        first = wrong[0]
        raise Loss(f"{what}: {len(wrong)} differ, such as {first!s:.60}, which is {got.get(first)} and should be {expected.get(first)}")


def list_keys(api, query):
    return {k["key"]: (k["modify"], digest(k["value"], k.get("lease"))) for k in api.pages("/v1/kv?" + query, "keys")}


class Ledger:
    def __init__(self, dice, stats):
        self.dice, self.stats = dice, stats
        self.clients = [Client(number, dice.random(), stats) for number in range(3)]
        self.compacted = self.compacting = 1  # the last that was acknowledged, and the last that was sent
        self.may_lose_past = False  # as documented: after an I/O error, on a full disk, or at a limit

    def revision(self):
        return max(client.revision for client in self.clients)

    def compact(self, api, purges):
        revision = self.revision() - self.dice.randint(1, 300)
        with contextlib.suppress(*NET_ERRORS):
            if revision > self.compacting:
                self.compacting = revision
                if api.ask("POST", "/v1/compact", {"revision": revision})[0] == 200:
                    self.compacted = revision
                    self.stats["compactions"] += 1
            if purges:
                self.stats["purges begun"] += 1
                self.stats["purges ended"] += api.ask("POST", "/v1/purge")[0] == 200

    def check(self, api):
        """The node has every acknowledged write, lease and compaction, nothing that was never sent, and the past since the compaction."""
        for client in self.clients:
            if client.wrong_answer:
                raise Loss(client.wrong_answer)
        leases = {lease["lease"] for lease in api.pages("/v1/leases?limit=1000", "leases")}
        for client in self.clients:
            client.settle(api, leases)
        compare("leases", dict.fromkeys(leases, True), {lease: True for client in self.clients for lease in client.leases})
        keys = {key: version for client in self.clients for key, version in client.now.items()}
        compare("present keys (revision, size, sum, lease)", list_keys(api, "prefix=c"), keys)
        self.stats["keys compared"] += len(keys)
        if self.revision() > 0:
            self.check_floor(api.get("/v1/revision")["floor"])
            self.check_past(api, self.compacting)

    def check_floor(self, floor):
        if floor < self.compacted:
            raise Loss(f"the compaction at {self.compacted} is lost: the floor is {floor}")
        if floor > self.compacting and not self.may_lose_past:
            raise Loss(f"past revisions are lost: the floor is {floor}, and no compaction went beyond {self.compacting}")
        self.stats["pasts shortened by an I/O error, a full disk or a limit"] += floor > self.compacting
        self.compacted, self.compacting = floor, max(floor, self.compacting)

    def check_past(self, api, floor):
        changes = api.pages("/v1/history?prefix=c", "changes")
        written = [(revision, key, value) for c in self.clients for key, versions in c.versions.items() for revision, value in versions]
        compare(
            "history",
            {(change["revision"], change["key"]): change.get("deleted", False) for change in changes if change["revision"] > floor},
            {(revision, key): value is None for revision, key, value in written if revision > floor},
        )
        top = max(floor, self.revision())
        revisions = [floor, self.dice.randint(floor, top), max(floor, top - self.dice.randint(1, 40))]
        for client, revision in zip(self.dice.sample(self.clients, len(revisions)), revisions):
            compare(f"keys at revision {revision}", list_keys(api, f"prefix={client.prefix}&revision={revision}"), client.keys_at(revision))
            self.stats["past revisions compared"] += 1
            client.forget_before(floor)

    def check_scrub(self, api):
        end = time.monotonic() + PATIENCE
        while True:
            metrics = api.metrics()
            if metrics["scrub_failures_total"] or time.monotonic() > end:
                raise Loss("the scrub has failed, or does not end")
            if metrics['worker_restarts_total{worker="consensus"}']:
                raise Loss("the consensus worker has ended after the start")
            if metrics["scrubs_total"]:
                break
            time.sleep(0.1)
        self.stats["scrubs"] += 1
        self.may_lose_past = False
