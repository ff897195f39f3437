"""The old build ships a continuous backup to a directory. Today's restores that, goes on in the same history, and promotes its standby."""

import os
import pathlib
import re
import shutil
import tempfile

import pytest

from answers import Record, as_json, series
from either import SMALL, Node, by_holdfastd, requires, run, wait_for
from stored import Stored, changes, storing
from verdict import unless


class Shipped:
    """A primary and a standby of the old build. The keys in load/ are marks, by which the points of the target differ."""

    def __init__(self, old, new, encrypted):
        self.old, self.new, self.encrypted, self.target = old, new, encrypted, tempfile.mkdtemp(dir=old.nodes.directory)
        key = self.target + ".key"
        run(["age-keygen", "-o", key])
        self.identity = ["--identity", key] * encrypted
        pace = ["--log-segment", "4MiB", "--backup-interval", "200ms", *storing(old)]
        pace += ["--backup-heartbeat", "1s"] * old.has("[backup] heartbeat")
        recipients = ["--backup-recipients", run(["age-keygen", "-y", key])[1].strip()] * encrypted
        (self.primary,) = by_holdfastd(old, 1, [*pace, "--backup-target", self.target, *recipients])
        self.stored = Stored(self.primary, old, 0)
        self.standby = Node(old.nodes, "standby", [*pace, "--backup-follow", self.target, *self.identity]).start(old).ready("/livez")
        self.first = self.mark("a")
        self.mark("b")
        self.old_series, self.refusal = self.series(), self.standby.get("/v1/kv/m2")[0]
        self.primary.kill_all()
        self.standby.stop()
        self.verified = self.backup(old, "--verify", *self.identity)[1]
        self.files = [str(path) for path in pathlib.Path(self.target).rglob("*") if path.is_file() and "/partial" not in str(path.parent)]
        assert {name.endswith(".age") for name in self.files if not name.endswith("/heartbeat")} == {encrypted}, self.files
        assert any("/delta/" in name for name in self.files), self.files

    def ctl(self, build, *args):
        return run([build.ctl, "-e", self.primary.http, "--json", *args], env={"HOLDFAST_TOKEN": self.stored.token})

    def backup(self, build, *args):
        """(status, answer)"""
        status, out, _ = self.ctl(build, "backup", self.target, *args)
        return status, as_json(out)

    def series(self):
        return {name for node in (self.primary, self.standby) for name in series(node) if re.match("holdfast_(backup|standby)", name)}

    def mark(self, name):
        revision = self.primary.json("PUT", "/v1/kv/load/" + name, 1, self.stored.auth)["revision"]
        self.primary.wait_shipped(revision)
        wait_for(lambda: self.standby.gauge("standby_revision") >= revision, "the standby")
        return revision

    def mark_faults(self, node, wanted, what):
        marks = "".join(sorted(key.decode().removeprefix("load/") for key in self.stored.read(node) if key.startswith(b"load/")))
        return unless(marks == wanted, f"{what} has the marks {marks}, and not {wanted}")

    def restored(self, *until):
        node = Node(self.new.nodes, "restored", SMALL + storing(self.old))
        status, _, err = run(node.command(self.new, "--restore", self.target, *self.identity, *until))
        assert status == 0, err
        return node.start(self.new).ready()

    def reading_faults(self):
        faults = changes(self.verified, self.backup(self.new, "--verify", *self.identity)[1], "--verify")
        if self.old.has("[backup] heartbeat"):
            verify = ["--verify", *self.identity, "--since"]
            for args in ["--list", "--until", str(self.first)], [*verify, str(self.first)], [*verify, str(2**40)]:
                faults += changes(self.backup(self.old, *args), self.backup(self.new, *args), " ".join(args))
            faults += unless(self.verified["heartbeats"], "it has no heartbeat")
        node = self.restored()
        faults += self.stored.faults(node, restored=True) + self.mark_faults(node, "ab", "the newest point")
        faults += self.stored.later_faults(node)
        node.kill_all()
        node = self.restored("--until", str(self.first))
        faults += self.mark_faults(node, "a", "--until")
        node.kill_all()
        return faults

    def shipping_faults(self):
        self.primary.start(self.new).ready()
        self.standby.start(self.new).ready("/livez")
        last = self.mark("c")
        spans = [(span["history"], span["from"], span["to"]["revision"]) for span in self.backup(self.new, "--list")[1]["spans"]]
        faults = unless(spans == [(span["history"], span["from"], last) for span in self.verified["spans"]], f"the spans are {spans}")
        faults += [f"{os.path.basename(name)} is gone" for name in self.files if not os.path.exists(name)]
        faults += sorted(self.old_series - self.series())
        faults += unless(self.standby.get("/v1/kv/m2")[0] == self.refusal, "the standby answers otherwise")
        node = self.restored()
        faults += self.stored.faults(node, restored=True) + self.mark_faults(node, "abc", "a restore")
        node.kill_all()
        return faults

    def promotion_faults(self):
        status, _, err = self.ctl(self.new, "revert", "--from", self.target, *self.identity, "--to", str(self.first), "--yes", "load/*")
        faults = [err] if status else self.mark_faults(self.primary, "a", "revert --from")
        self.mark("d")
        self.primary.stop()
        status, _, err = run([*self.new.daemon, "--promote", self.standby.data])
        if status:
            return [*faults, err]
        faults += self.stored.faults(self.standby.ready(), restored=True) + self.mark_faults(self.standby, "ad", "the standby")
        return faults + self.stored.later_faults(self.standby)


@pytest.mark.parametrize("encrypted", [False, True])
def test_target(old, new, verdict, encrypted):
    requires(old.has("[backup] retention"))
    shipped, title = Shipped(old, new, encrypted), f"stored: {'an encrypted' if encrypted else 'a plain'} target"
    verdict.probe(f"{title} of {len(shipped.files)} files is verified and restored", shipped.reading_faults())
    verdict.probe(f"{title} goes on in the same history", shipped.shipping_faults())
    verdict.probe(f"{title} serves revert --from, and its standby is promoted", shipped.promotion_faults())


def copy_beside_writes(build):
    """A job copies a target in the order of its names, and so takes the heartbeat last."""
    def write():
        node.wait_shipped(node.json("PUT", "/v1/kv/a", 1)["revision"])

    def heartbeats():
        return {str(path): path.read_bytes() for path in pathlib.Path(target).glob("*/heartbeat")}

    r, target = Record(), tempfile.mkdtemp(dir=build.nodes.directory)
    copy = target + ".copy"
    (node,) = by_holdfastd(build, 1, ["--log-segment", "4MiB", "--backup-target", target, "--backup-heartbeat", "1s"])
    write()
    write()
    shutil.copytree(target, copy, ignore=shutil.ignore_patterns("partial"))
    write()
    for _ in range(2):  # the first may have begun before the write
        before = heartbeats()
        wait_for(lambda: heartbeats() != before, "a heartbeat")
    node.stop()
    for path in heartbeats():
        shutil.copy(path, path.replace(target, copy))
    status, _, err = run(Node(build.nodes, "restored").command(build, "--restore", copy))
    r.works("a copy that was made beside writes is restored", status == 0, err.split(".copy: ")[-1])
    return r


def test_habits_with_a_target(old, new, verdict):
    requires(old.complete)
    verdict.compare("habits with a target", copy_beside_writes(old), copy_beside_writes(new))
