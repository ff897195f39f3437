"""holdfastctl revert --by, against a model with random writers."""

import random

import pytest

from ctl import Relay
from nodes import Nodes, new_directory
from people import Team
from revert_test import answer_question

NAMES = "ann", "bob", "eve"


class Office:
    def __init__(self, nodes):
        self.team = Team(nodes)
        self.ctl, self.root = self.team.ctl(), self.team.root
        self.people = {name: self.team.add(name) for name in NAMES} | {"root": self.root}

    def write(self, name, changes):
        """A value of None deletes. Returns the revision."""
        steps = [{"delete": {"key": key}} if value is None else {"put": {"key": key, "value": value}} for key, value in changes.items()]
        return self.people[name]("POST /v1/txn", {"then": steps})["revision"]

    def values(self, prefix):
        return {record["key"]: record["value"] for record in self.root(f"GET /v1/kv?prefix={prefix}")["keys"]}


@pytest.fixture(scope="module")
def office():
    nodes = Nodes(new_directory(), log_segment="8MiB")
    try:
        yield Office(nodes)
    finally:
        nodes.close()


class Model:
    """For each key its changes, as (revision, author, value)."""

    def __init__(self, office, seed):
        self.office, self.dice, self.prefix = office, random.Random(seed), f"seed{seed}/"
        self.changes = {f"{self.prefix}{i}": [(0, None, None)] for i in range(25)}

    def values(self):
        return {key: past[-1][2] for key, past in self.changes.items() if past[-1][2] is not None}

    def record(self, revision, name, changes):
        for key, value in changes.items():
            if value is not None or key in self.values():
                self.changes[key].append((revision, name, value))

    def write_at_random(self, count):
        for _ in range(count):
            name, keys = self.dice.choice(NAMES + ("eve",)), self.dice.sample(sorted(self.changes), self.dice.choice([1, 1, 2, 5]))
            changes = {key: self.dice.choice([None, "same", str(self.dice.random())]) for key in keys}
            revision = self.office.write(name, changes)
            self.record(revision, name, changes)
        return revision

    def undo(self, name, since):
        """What is to be written, and the keys that must be skipped."""
        writes, skipped = {}, set()
        for key, past in self.changes.items():
            theirs = [revision > since and author == name for revision, author, _ in past]
            if not any(theirs):
                continue
            before = max(i for i in range(len(past)) if theirs[i])
            while theirs[before]:
                before -= 1
            if past[before][2] == past[-1][2]:
                continue
            if theirs[-1]:
                writes[key] = past[before][2]
            else:
                skipped.add(key)
        return writes, skipped


@pytest.mark.parametrize("seed", range(20))
def test_it_undoes_one_author_and_never_loses_the_write_of_another(office, seed):
    model = Model(office, seed)
    points = [model.write_at_random(10) for _ in range(6)]
    for name in "eve", "ann":
        since = model.dice.choice(points[:-1])
        writes, skipped = model.undo(name, since)
        line = f"revert --by {name} --prefix {model.prefix} --to {since}"
        preview = [words.split()[:2] for words in office.ctl(line + " --dry-run").out.splitlines()]
        assert {key for verb, key in preview if verb == "skip"} == skipped
        assert {key for verb, key in preview if verb in ("restore", "change", "delete")} == set(writes)
        assert office.values(model.prefix) == model.values()
        model.record(office.ctl.json(line + " --yes").get("revision"), "root", writes)
        assert office.values(model.prefix) == model.values()
        model.write_at_random(5)


@pytest.mark.parametrize("seed", range(20, 32))
def test_a_write_between_any_two_of_its_requests_survives(office, seed):
    model = Model(office, seed)
    since = model.write_at_random(10)
    model.write_at_random(30)
    latest = {}

    def interfere(number, answer):
        if number == 1 + seed % 6:
            for key in model.dice.sample(sorted(model.undo("eve", since)[0]), 2):
                office.write("bob", {key: "passing"})
                latest[key] = model.dice.choice([None, "bob's"])
                office.write("bob", {key: latest[key]})
        return answer

    with Relay(office.team.node, interfere) as relay:
        process = office.ctl.start(f"-e {relay.http} revert --by eve --prefix {model.prefix} --to {since} --yes")
        said = process.communicate(timeout=60)
    assert process.returncode in (0, 4), said
    assert latest and {key: office.values(model.prefix).get(key) for key in latest} == latest


def test_a_key_that_was_written_and_deleted_during_the_question_stays_deleted(office):
    since = office.write("ann", {"aba": "v"})
    office.write("eve", {"aba": None})

    def meanwhile():
        office.write("bob", {"aba": "w"})
        office.write("bob", {"aba": None})

    answer_question(office.ctl, f"revert --by eve aba --to {since}", "y", 4, meanwhile)
    assert office.values("aba") == {}


def test_it_needs_the_right_to_see_authors_and_names_a_stranger(office):
    since = office.write("ann", {"k": "v"})
    assert "authors" in office.team.ctl(office.people["bob"])(f"revert --by ann k --to {since - 1} --yes", status=7).err
    assert "anne has changed no such key" in office.ctl(f"revert --by anne --to {since - 1} --yes").err
    assert office.values("k") == {"k": "v"}
