"""Today's build opens the old one's data directories, backups and exports. From the previous release it also upgrades node by node."""

import pathlib

import pytest

from either import SMALL, Node, by_etcd, by_holdfastd, end_all, request, requires, run, wait_for
from steady_writer import Load
from stored import Stored, storing
from verdict import unless

WAYS = [(size, end, writes, by_holdfastd) for size in (1, 3) for end in ("TERM", "kill -9") for writes in (0, 6000)]
WAYS += [(1, "TERM", 0, by_etcd), (3, "kill -9", 6000, by_etcd)]


def wait_for_newest_level(group, stored):
    def has_it(node):
        status = node.json("GET", "/v1/status", None, stored.auth)
        return status["feature_level"] == status["feature_level_most"]

    wait_for(lambda: all(map(has_it, group)), "the newest feature level")


def cluster_faults(stored, group, load):
    def states():
        statuses = (node.json("GET", "/v1/status", None, stored.auth) for node in group)
        return {(status["applied"], status["hash"], status["quarantined"]) for status in statuses}

    wait_for_newest_level(group, stored)
    faults = [fault for node in group for fault in stored.faults(node.ready(), load=load)] + stored.past_faults(group)
    faults += stored.later_faults(group[0])
    wait_for(lambda: len(states()) == 1, "equal hashes")
    return faults


def import_faults(stored, new, path):
    """An import leaves out the keys with a lease, and gives new revisions."""
    def content(record):
        return record and (record[0], record[5])

    (node,) = by_holdfastd(new, 1, SMALL + storing(stored.old))
    status, _, err = run([new.ctl, "-e", node.http, "import", path])
    stored.auth = {}
    now = stored.read(node)
    return [err] if status else [key for key, then in stored.keys.items() if not then[4] and content(now.get(key)) != content(then)]


def probe_copies(verdict, title, stored, new, files):
    for name, path in files.items():
        if name == "export":
            verdict.probe(f"{title}: its export is imported", import_faults(stored, new, path))
            continue
        node = Node(new.nodes, "restored", SMALL + storing(stored.old))
        status, _, err = run(node.command(new, "--restore", "-"), stdin=pathlib.Path(path).read_bytes())
        faults = [err] if status else stored.faults(node.start(new).ready(), restored=True) + stored.later_faults(node)
        verdict.probe(f"{title}: its {name} is restored: {len(stored.keys)} keys", faults)
        status, _, err = run([new.ctl, "-e", node.http, "backup", "--verify", path])
        verdict.probe(f"{title}: holdfastctl backup --verify accepts its {name}", unless(status == 0, err))


@pytest.mark.parametrize("size, end, writes, form", WAYS)
def test_all_nodes_at_once(old, new, verdict, size, end, writes, form):
    requires(form is by_holdfastd or old.has_etcd)
    group = form(old, size, storing(old) + (SMALL if writes else [] if size == 1 else ["--log-segment", "4MiB"]))
    stored = Stored(group[0], old, writes)
    files = stored.copies(group[0]) if (size, end) == (1, "TERM") else {}
    with Load(group, stored.auth) as load:
        load.wait_more(50)
        for node in group:
            (node.stop if end == "TERM" else node.kill_all)()
    for node in group:
        node.start(new)
    title = f"stored: {size} node{'s' * (size > 1)}, {end}, {'compacted' if writes else 'whole'} log"
    title += ", the program etcd" * (form is by_etcd)
    verdict.probe(f"{title}: {len(stored.keys) + len(load.acknowledged)} keys, {len(stored.repeats)} tokens",
                  cluster_faults(stored, group, load))
    end_all(new.nodes)
    probe_copies(verdict, title, stored, new, files)


@pytest.mark.parametrize("form", [by_holdfastd, by_etcd])
def test_node_by_node(old, new, verdict, form):
    """Two nodes get today's build, go back, and then all get it."""
    requires(old.complete)
    a, b, c = group = form(old, 3, SMALL + storing(old))
    stored, faults = Stored(a, old, 3000), []
    with Load(group, stored.auth) as load:
        load.wait_more(50)
        for node, build in (c, new), (b, new), (b, old), (c, old), (c, new), (b, new), (a, new):
            node.stop()
            load.wait_more(30)
            faults += stored.faults(node.start(build).ready())
            load.wait_more(100)
        wait_for_newest_level(group, stored)
        load.wait_more(100)
    title = f"stored: rolling upgrade with a step back under {len(load.acknowledged)} writes" + ", the program etcd" * (form is by_etcd)
    verdict.probe(title, faults + cluster_faults(stored, group, load))


@pytest.mark.parametrize("form", [by_holdfastd, by_etcd])
def test_a_dead_member_is_removed(old, new, verdict, form):
    """It holds the level down until then."""
    requires(form is by_holdfastd or old.has_etcd)
    *group, dead = form(old, 3, SMALL + storing(old))
    stored = Stored(group[0], old, 0)
    with Load(group, stored.auth) as load:
        load.wait_more(50)
        for node in dead, *group:
            node.kill_all()
        for node in group:
            node.start(new)
        load.wait_more(50)
        held = group[0].ready().json("GET", "/v1/status", None, stored.auth)
        status, _, err = run([new.ctl, "-e", group[0].http, "remove", "--yes", dead.id], env={"HOLDFAST_TOKEN": stored.token})
        assert status == 0, err
        wait_for_newest_level(group, stored)
        load.wait_more(50)
    faults = unless(held["feature_level"] < held["feature_level_most"], "the level has risen without the dead member")
    verdict.probe(f"stored: a dead member is removed at level {held['feature_level']}" + ", the program etcd" * (form is by_etcd),
                  faults + cluster_faults(stored, group, load))


def test_the_same_directory(old, new, verdict):
    """However a later commit reads a configuration file, the node must find the data that it has stored under that file."""
    faults = []
    for text in '[node]\ndata = "d"\n', "[node] data = d\n":
        node, answers = Node(old.nodes, "n1"), []
        pathlib.Path(node.root, "node.conf").write_text(text)
        for build, method in (old, "PUT"), (new, "GET"):
            node.start(build, [build.holdfastd, "-c", "node.conf", *node.names(), *SMALL]).ready()
            answers.append(request(node.http, method, "/v1/kv/a")[0])
            node.stop()
        faults += unless(answers == [201, 200], f"{text!r}: its key gets {answers}")
    verdict.probe("stored: a node finds its data directory by its old configuration file", faults)
