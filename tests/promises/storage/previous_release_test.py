"""The previous release beside today's authors, settings and continuous backup."""

import glob
import json
import re
import tempfile

from either import SMALL, Node, by_holdfastd, guard, request, requires, run, wait_for
from nodes import bearer
from steady_writer import Load
from verdict import unless


def test_an_upgrade_and_its_continuous_backup_across_the_level(old, new, verdict):
    requires(old.complete)
    target = tempfile.mkdtemp(dir=old.nodes.directory)
    group = by_holdfastd(old, 3, ["--log-segment", "4MiB", "--backup-target", target, "--backup-interval", "200ms"])
    root = bearer(guard(group[0])["root"])

    def bases():
        return glob.glob(f"{target}/*/base/*")

    def statuses():
        return [node.json("GET", "/v1/status", None, root) for node in group]

    def hashes():
        states = statuses()
        return all(state["revision"] == revision for state in states) and {state["hash"] for state in states}

    group[0].wait_shipped(group[0].json("PUT", "/v1/kv/old", 1, root)["revision"])
    old_bases = bases()
    with Load(group, root) as load:
        for node in reversed(group):
            load.wait_more(50)
            node.stop()
            node.start(new).ready()
        wait_for(lambda: all(state["feature_level"] == state["feature_level_most"] for state in statuses()), "the level")
        load.wait_more(50)
    revision = group[0].json("PUT", "/v1/kv/new", 1, root)["revision"]
    seen = wait_for(hashes, "the last write on all nodes")
    wait_for(lambda: any(node.gauge("backup_point_revision") == revision for node in group), "the continuous backup")
    status, out, err = run(Node(new.nodes, "restored", SMALL).command(new, "--restore", target))
    verdict.probe("stored: the old build's full backup and the later log replay to the same hash",
                  unless(status == 0 and set(re.findall(r"hash=(\w+)", out)) == seen, out + err)
                  + unless(old_bases and bases() == old_bases, "a later base"))


def test_the_old_export_and_import_beside_authors(old, new, verdict):
    requires(old.complete)
    (ours,), (theirs,) = by_holdfastd(new, 1), by_holdfastd(old, 1)
    env = {"HOLDFAST_TOKEN": guard(ours)["root"]}
    ours.json("PUT", "/v1/kv/k", "v", bearer(env["HOLDFAST_TOKEN"]))
    exports, faults = [run([build.ctl, "-e", ours.http, "export"], env=env)[1] for build in (old, new)], []
    for node in ours, theirs:
        status, _, err = run([old.ctl, "-e", node.http, "import", "-"], env=env, stdin=exports[0].encode())
        faults += unless(status == 0, err)
    faults += unless(exports[0] == exports[1] and "root" not in exports[0], str(exports))
    faults += unless(theirs.get("/v1/kv/k")[2] == b'"v"', "no key")
    verdict.probe("stored: both builds export the same, which the old one imports", faults)


def test_the_settings_can_be_sent_back_during_an_upgrade(old, new, verdict):
    requires(old.complete)
    _, _, upgraded = by_holdfastd(old, 3)
    upgraded.stop()
    settings = upgraded.start(new).ready().json("GET", "/v1/settings") | {"strict_rights": True}
    status, _, said = request(upgraded.http, "PUT", "/v1/settings", json.dumps(settings))
    verdict.probe("stored: a half upgraded cluster takes the settings that it has shown", unless(status == 200, str(said)))
