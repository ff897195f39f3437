"""Backup files that are encrypted with age: written by hand and by the schedule, and read by all that reads a backup."""

import json
import os
import pathlib
import subprocess

import pytest

from ctl import ready
from nodes import SUPERVISOR, wait_until
from offline import offline
from shipping import make_identity, put
from under_load import metric_of

CHUNK = 64 * 1024 + 16
MARKER = b"a value that must not be readable"


class Site:
    def __init__(self, nodes, **options):
        self.nodes, self.path = nodes, pathlib.Path(nodes.directory)
        self.public = [make_identity(self.path / name)[1] for name in ("one.key", "two.key", "wrong.key")]
        self.ctl, self.node = ready(nodes, 1, **options)
        put(self.node, "secret", MARKER + os.urandom(3 * CHUNK))

    def age(self, *words):
        return subprocess.check_output(["age", *words], cwd=self.path)

    def restore(self, name, key, status=0):
        node = self.nodes.node(f"r{len(list(self.path.iterdir()))}", **({"identity": self.path / key} if key else {}))
        code, said = offline(node, "--restore", str(self.path / name))
        assert code == status, said
        return said


@pytest.fixture
def site(nodes):
    return Site(nodes)


def test_age_opens_a_manual_backup_and_holdfast_opens_what_age_has_made(site):
    (site.path / "public.txt").write_bytes(f"# the team\r\n{site.public[0]}\r\n{site.public[1]}\r\n".encode("utf-8-sig"))
    site.ctl("backup plain")
    plain = (site.path / "plain").read_bytes()
    for recipients in f"{site.public[0]},{site.public[1]}", "public.txt", "two.key":
        site.ctl(f"backup --recipients {recipients} sealed")
        assert MARKER in plain and MARKER not in (site.path / "sealed").read_bytes()
        assert site.age("-d", "-i", "two.key", "sealed") == plain
    piped = site.ctl(f"backup --recipients {site.public[0]} -").raw
    assert "is complete" in site.ctl("backup --verify - --identity one.key", stdin=piped).out
    site.age("-r", site.public[0], "-o", "foreign", "plain")
    assert "restored keys=1" in site.restore("foreign", "one.key") and "restored keys=1" in site.restore("plain", "missing.key")
    assert "not encrypted" in site.ctl("backup --verify - --identity one.key", stdin=plain).err


def test_a_wrong_key_and_a_cut_file_are_named(site):
    site.ctl("backup --recipients one.key sealed")
    whole = (site.path / "sealed").read_bytes()
    assert "--identity" in site.ctl("backup --verify sealed", 10).err and "--identity" in site.restore("sealed", None, 65)
    assert "another key" in site.ctl("backup --verify sealed --identity wrong.key", 7).err
    assert "another key" in site.restore("sealed", "wrong.key", 77) and "missing.key" in site.restore("sealed", "missing.key", 77)
    payload = whole.index(b"\n", whole.index(b"\n--- ") + 1) + 1 + 16
    changed = whole[:payload] + bytes([whole[payload] ^ 1]) + whole[payload + 1 :]
    cuts = {whole[:size]: "truncated" for size in (40, payload, payload + CHUNK, payload + CHUNK + 9, len(whole) - 1)}
    for content, cause in (cuts | {changed: "it was modified"}).items():
        (site.path / "bad").write_bytes(content)
        assert cause in site.ctl("backup --verify bad --identity one.key", 10).err and cause in site.restore("bad", "one.key", 65)


def test_bad_recipients_write_no_file(site):
    secret = (site.path / "one.key").read_text().split()[-1]
    (site.path / "empty").touch()
    for recipients in "''", "empty", site.public[0][:-1], secret, "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z":
        assert secret not in site.ctl(f"backup --recipients {recipients} sealed", 2).err
    assert "--recipients" in site.ctl("backup --identity one.key sealed", 2).err and not list(site.path.glob("sealed*"))


def test_encrypted_snapshots_of_etcd_and_exports_are_read_too(nodes):
    site = Site(nodes, etcd_snapshots="yes")
    subprocess.run(["etcdctl", "--endpoints", site.node.http, "snapshot", "save", "db"], cwd=site.path, check=True, env=site.ctl.env)
    site.ctl("export '' export")
    site.ctl(f"backup --from-etcd http://{site.node.http} --recipients one.key copy.age")
    for name in "db", "export":
        site.age("-r", site.public[0], "-o", f"{name}.age", name)
        site.ctl("del secret")
        site.ctl(f"import {name}.age --identity one.key")
        assert site.ctl("get secret").raw.startswith(MARKER)
    for name in "db.age", "copy.age":
        assert "is complete" in site.ctl(f"backup --verify {name} --identity one.key").out
        assert "restored keys=1" in site.restore(name, "one.key")
    (site.path / "cut.age").write_bytes((site.path / "db.age").read_bytes()[:-1])
    assert "truncated" in site.restore("cut.age", "one.key", 65)


def test_scheduled_backups_are_encrypted_only_on_request(site):
    directory = site.path / "scheduled"
    directory.mkdir()

    def run_with(**options):
        site.node.stop()
        site.node.options |= options
        site.node.start()
        wait_until(lambda: metric_of(site.node, "backups_total") >= 2, "two backups")
        site.node.stop()
        names = sorted(directory.glob("*.backup*"))
        site.node.start()
        return names

    plain = run_with(backup_directory=directory, backup_every="1s", backup_keep=2, backup_recipients=site.public[0])
    assert [path.suffix for path in plain] == [".backup"] * 2
    sealed = run_with(backup_encrypt_files="yes")
    site.node.stop()
    assert [path.suffixes[-2:] for path in sealed] == [[".backup", ".age"]] * 2
    newest = max(directory.glob("*.age"))
    assert MARKER not in newest.read_bytes() and MARKER in site.age("-d", "-i", "one.key", newest)
    assert json.loads(site.ctl(f"--json backup --verify {newest} --identity one.key").out)["revision"] == 2
    words = [SUPERVISOR, "-c", os.devnull, "-t", "--backup-encrypt-files=yes"]
    refusal = subprocess.run(words, capture_output=True, text=True, cwd=site.path)
    assert refusal.returncode == 78 and "[backup] recipients" in refusal.stderr
