"""The backup that init sets up and the cluster remembers, beside an earlier release."""

import json
import os
import pathlib
import re
import tempfile

import pytest

from answers import as_json
from either import SMALL, Node, by_holdfastd, guard, requires, run, wait_for
from mock_machine import MockMachine, may_mount
from nodes import bearer, free_port
from verdict import unless

HOST, LATER_HOST = "127.0.0.1", "127.0.0.2"
ADMIN = {"HOLDFAST_CONFIG": "prod/admin/client.conf", "HOLDFAST_TIMEOUT": "2m"}
LOAD = {"cpu", "disk_slow", "disk_sluggish", "disk_low", "write_slow"}  # a busy machine brings these findings about


def ctl(build, line):
    status, out, err = run([build.ctl, *line.split()], env=ADMIN if os.path.exists("prod") else None)
    assert status == 0, f"holdfastctl {line}: {err}"
    return out.strip()


def init(build, flags=""):
    ctl(build, f"init prod {HOST} --http-port {free_port()} --peer-port {free_port()} {flags}")


def new_target(nodes):
    return tempfile.mkdtemp(dir=nodes.directory)


def machine_with(build):
    if not may_mount():
        pytest.skip("mounting is not permitted")
    return MockMachine(build.nodes, "first", build.programs)


def install(machine):
    status, said = machine.run(f"holdfastctl install prod/{HOST}")
    assert status == 0, said


def shipping_faults(build, target, key):
    """A write reaches the target, encrypted for the key in prod."""
    ctl(build, "wait-ready --cluster")
    ctl(build, f"put {key} red")
    status, out, err = run([build.ctl, "backup", "--check", target, "--identity", "prod/backup.key"], env=ADMIN)
    files = [path.name for path in pathlib.Path(target).glob("*/base/**/*.zst*")]
    return unless(status == 0, out + err) + unless(files and all(name.endswith(".age") for name in files), f"the bases are {files}")


def backup_files():
    """The key, and all that the nodes share."""
    return {path: path.read_bytes() for path in (pathlib.Path("prod/backup.key"), *pathlib.Path("prod/_shared").iterdir())}


def test_the_old_commands_on_a_directory_with_a_backup(old, new, verdict, nodes):
    requires(old.complete)
    machine, target = machine_with(old), new_target(nodes)
    pathlib.Path("s3").touch(0o600)
    pathlib.Path("s3").write_text("aws_access_key_id = a\naws_secret_access_key = b\nendpoint_url = http://127.0.0.1:9\n")
    init(new, "--backup s3://bucket/unused --credentials s3")  # so that the folders have a shared file too
    ctl(new, f"init prod --backup {target}")
    before = backup_files()
    install(machine)
    verdict.probe("init --backup: the old install starts a node that ships", shipping_faults(old, target, "first"))

    ctl(old, "cert renew prod")
    install(machine)
    wait_for(lambda: ctl(old, "cert check prod") is not None, "the renewed certificate")
    verdict.probe("init --backup: it still ships after the old cert renew", shipping_faults(old, target, "renewed"))

    ctl(old, "cert client prod shop")
    ctl(old, "access set shop --certificate-name urn:holdfast:client:shop read:first")
    value = ctl(old, "--config prod/shop/client.conf get first")
    verdict.probe("init --backup: the old cert client issues a client", unless(value == "red", f"the key has {value!r}"))

    ctl(old, f"cert node prod {LATER_HOST}")
    conf = pathlib.Path("prod", LATER_HOST, "holdfast.conf")
    status, _, err = run([old.holdfastd, "-t", "-c", conf.absolute(), "--data", "unused"])
    verdict.probe("init --backup: the old cert node writes a valid folder", unless(status == 0, err))
    listed = ctl(old, "cert list prod")
    faults = [f"{name} is missing" for name in (HOST, LATER_HOST, "admin", "shop") if name not in listed]
    verdict.probe("init --backup: the old cert list has all folders", faults + unless("_shared" not in listed, listed))

    ctl(new, "init prod")
    faults = unless(f"target = {target}\n" in conf.read_text(), conf.read_text()) + unless(backup_files() == before, "its files differ")
    verdict.probe("init --backup: today's init gives the backup to the node of the old cert node", faults)


def test_a_backup_for_an_old_directory(old, new, verdict, nodes):
    requires(old.has("holdfastctl init"))
    machine, target = machine_with(old), new_target(nodes)
    init(old)
    install(machine)
    ctl(old, "wait-ready --cluster")
    ctl(old, "put kept red")
    ctl(new, f"init prod --backup {target}")
    install(machine)
    verdict.probe("init --backup: an old directory gets a backup, which the old node ships", shipping_faults(new, target, "old"))
    machine.replace()
    machine.programs = new.programs
    status, said = machine.run(f"holdfastctl install --restore --identity prod/backup.key prod/{HOST}")
    assert status == 0, said
    faults = shipping_faults(new, target, "new") + unless(ctl(new, "list").split() == ["kept", "new", "old"], "keys are missing")
    verdict.probe("init --backup: today's install restores from it", faults)


def test_doctor_after_an_upgrade_without_a_backup(old, new, verdict):
    requires(old.complete)
    group = by_holdfastd(old, 3)
    token = guard(group[0])["root"]

    def examine(build):
        """(the exit status, the findings), once the load of this machine causes no problem."""
        status, out, _ = run([build.ctl, "-e", group[0].http, "--json", "doctor"], env={"HOLDFAST_TOKEN": token})
        codes = {finding["code"] for finding in json.loads(out)["findings"]}
        assert not codes & {"disk_slow", "no_leader", "down", "hung", "peer_unreachable"}, codes
        return status, codes - LOAD

    def level():
        return group[0].json("GET", "/v1/status", None, bearer(token))["feature_level"]

    def probe(when):
        for build, name in (old, "the old"), (new, "today's"):
            status, codes = wait_for(lambda: examine(build), "doctor")
            verdict.probe(f"no backup: {name} doctor keeps its status {when}", unless(status == before, f"it is {status}, for {codes}"))
        return codes

    (before, _), first_level = wait_for(lambda: examine(old), "doctor"), level()
    assert before == 0
    for node in group:
        node.stop()
        node.start(new).ready()
        if node is group[0]:
            probe("during the upgrade")
    wait_for(lambda: level() > first_level, "the new feature level")
    codes = probe("after the upgrade")
    verdict.probe("no backup: today's doctor warns of it", unless("no_backup" in codes, f"it finds {codes}"))
    missing = [node.gauge("backup_missing") for node in group]
    verdict.probe("no backup: no node raises the alert", unless(not any(missing), f"the metrics are {missing}"))


@pytest.mark.parametrize("encrypted", [False, True])
def test_the_old_build_reads_what_a_mixed_cluster_has_shipped(old, new, verdict, nodes, encrypted):
    """Only today's node has the target, so all files and the heartbeat are its own."""
    requires(old.complete)
    first, _, shipper = by_holdfastd(old, 3, ["--log-segment", "4MiB"])
    target, level = new_target(nodes), first.status()["feature_level"]
    run(["age-keygen", "-o", "backup.key"])
    identity = ["--identity", os.path.abspath("backup.key")] * encrypted
    shipper.stop()
    shipper.args += ["--backup-target", target, "--backup-interval", "200ms", "--backup-heartbeat", "1s"]
    shipper.args += ["--backup-recipients", run(["age-keygen", "-y", "backup.key"])[1].strip()] * encrypted
    shipper.start(new).ready()
    revisions = []
    for name in "abc":
        revisions.append(shipper.json("PUT", f"/v1/kv/mixed/{name}", 1)["revision"])
        shipper.wait_shipped(revisions[-1])

    def backup(build, *args):
        status, out, err = run([build.ctl, "-e", first.http, "--json", "backup", target, *args])
        assert status == 0, err
        return as_json(out)

    wait_for(lambda: backup(new, "--list")["heartbeats"][0]["revision"] == revisions[-1], "a heartbeat of the last write")
    assert shipper.status()["feature_level"] == level
    backup(old, "--check", *identity)
    shipper.stop()

    title = f"stored: the old build and {'an encrypted' if encrypted else 'a plain'} target of a mixed cluster"
    then, now = (backup(build, "--verify", *identity) for build in (old, new))
    faults = unless([span["to"]["revision"] for span in then["spans"]] == revisions[-1:], f"the spans are {then['spans']}")
    faults += unless([beat["revision"] for beat in then["heartbeats"]] == revisions[-1:], f"the heartbeats are {then['heartbeats']}")
    verdict.probe(f"{title}: it is checked and verified", faults + unless(then["spans"] == now["spans"], f"today's are {now['spans']}"))
    for until, wanted in ([], "abc"), (["--until", str(revisions[0])], "a"):
        node = Node(nodes, "restored", SMALL)
        status, out, err = run(node.command(old, "--restore", target, *identity, *until))
        assert status == 0, err
        keys = "".join(re.findall(r'"mixed/(\w)"', node.start(old).ready().get("/v1/kv?prefix=mixed/")[2].decode()))
        faults = unless(keys == wanted, f"it has {keys}") + unless(until or "whose last heartbeat" in out + err, out + err)
        verdict.probe(f"{title}: it is restored {'with --until' if until else 'to its end'}", faults)
        node.kill_all()
