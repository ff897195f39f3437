"""A compacted value is gone: at once from answers and backups, and after a purge from every file."""
# needs: disk

import base64
import contextlib
import json
import os
import pathlib
import re
import subprocess

import pytest
import requests

from ctl import ready
from nodes import BUILD, PATIENCE, wait_until
from under_load import Load, check_history, leader_of, wait_equal


def call(node, method, path, **more):
    answer = requests.request(method, node.url + path, timeout=PATIENCE, **more)
    assert answer.ok, answer.text
    return answer


def compact(node, revision):
    call(node, "POST", "/v1/compact", json={"revision": revision})


def test_a_compaction_takes_the_values_out_of_remembered_answers_and_of_backups(nodes):
    cluster = nodes.cluster(3)
    node = cluster[0]
    # More than one entry forgets: each answer has 100 KB.
    names = [f"k{i:02}" for i in range(24)]

    def delete(name, at):
        step = {"delete": {"key": name, "previous": True}}
        return call(at, "POST", "/v1/txn", json={"then": [step]}, headers={"Idempotency-Key": name})

    for name in names:
        call(node, "PUT", f"/v1/kv/{name}", data="SECRET" * 17000)
    first = [delete(name, node).json() for name in names]
    assert delete(names[-1], node).json() == first[-1]
    compact(node, first[-1]["revision"])
    for member in cluster:
        assert b"SECRET" not in call(member, "GET", "/v1/backup").content
    call(node, "PUT", f"/v1/kv/{names[-1]}", data="again")
    del first[-1]["results"][0]["previous"]["value"]
    first[-1]["results"][0]["compacted"] = True
    for member in cluster:
        again = delete(names[-1], member)
        assert (again.json(), again.headers["Holdfast-Replayed"]) == (first[-1], "true")
    assert call(node, "GET", f"/v1/kv/{names[-1]}").text == "again"


# A small value lies in its row, and a large one in a value file. A remembered answer has a copy of its own.
SECRETS = {"small": "SMALL-SECRET" * 2, "large": "LARGE-SECRET" * 200, "remembered": "REMEMBERED-SECRET" * 10}
SMALL = {"log_segment": "128KiB", "window_memory": "256KiB", "window_disk": "64MiB"}
UNHEALTHY = 9


def holders(node, text="SECRET"):
    """The kinds of files that have the text."""
    found = set()
    for directory, _, names in os.walk(node.data):
        for path in (pathlib.Path(directory, name) for name in names if name != "ballast"):
            with contextlib.suppress(FileNotFoundError):  # the node has removed it meanwhile
                if path.is_file() and text.encode() in path.read_bytes():
                    found.add(re.sub(r"\.\d+(?=/)|\.?[0-9a-f]{10,}", "", str(path.relative_to(node.data))))
    return found


def purge(node):
    """Returns the exit status, and why each member was missed, or None."""
    command = [os.path.join(BUILD, "holdfastctl"), "--endpoints", node.url, "--json", "purge"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=4 * PATIENCE, check=False)
    return done.returncode, {m["node"]: m.get("problem") for m in json.loads(done.stdout)["members"]}


def put_all(node, values):
    return call(node, "POST", "/v1/batch", json=[{"put": {"key": k, "value": v}} for k, v in values.items()]).json()["revision"]


def rounds(node, name, count):
    """Overwrites small and large values, and returns what each revision had."""
    past = {}
    for i in range(count):
        values = {f"kept/{j:02}": f"{name}{i:03}." * (12, 60)[j % 4 == 0] for j in range(20)}
        past[put_all(node, values)] = values
    return past


def expect_past(node, past):
    for revision, values in past.items():
        keys = call(node, "GET", f"/v1/kv?prefix=kept/&revision={revision}&level=stale").json()["keys"]
        assert {k["key"]: k["value"] for k in keys} == values


def leak(node):
    """Puts the secrets among other values, and returns the revision that ends the last one."""
    rounds(node, "old", 50)
    # The long keys take overflow pages.
    secrets = {f"{kind}/{i:02}" + "k" * 2000 * (i == 1): value for kind, value in SECRETS.items() for i in range(50)}
    # With live values between them, the collector has no reason to remove their files.
    put_all(node, dict(pair for i, secret in enumerate(secrets.items()) for pair in (secret, (f"live/{i}", "stays" * 600))))
    rounds(node, "old", 2)
    steps = [{"delete": {"key": k, "previous": True}} for k in secrets if k.startswith("remembered/")]
    assert "REMEMBERED" in call(node, "POST", "/v1/txn", json={"then": steps}, headers={"Idempotency-Key": "leak"}).text
    # Only a checkpoint takes them to state.db, and a stop makes one.
    assert node.stop() == 0
    node.start()
    call(node, "DELETE", "/v1/kv?prefix=small/0")
    put_all(node, {k: "harmless" for k in secrets if k.startswith("large/") or k > "small/10"})
    # Small revisions share a file of the window, so that has a secret and some of the later past.
    revision = put_all(node, {"small/10": "harmless"})
    for i in range(3):
        put_all(node, {"tiny": str(i)})
    return revision


def test_a_purge_leaves_no_compacted_value_in_any_file_and_keeps_the_later_past(nodes):
    cluster = nodes.cluster(3, **SMALL)
    node = cluster[0]
    revision = leak(node)
    past = rounds(node, "new", 20)
    wait_until(lambda: "window/.segment" in holders(node, "SMALL-SECRET"), "the secrets to reach the archive")
    assert holders(node, "SMALL-SECRET") >= {"log/.log", "state/log", "state/state.db"}
    assert holders(node, "LARGE-SECRET") >= {"log/.log", "state/values"}
    assert holders(node, "REMEMBERED-SECRET") >= {"log/.log", "state/values", "state/state.db"}

    compact(node, revision)
    load = Load(nodes, cluster, "--connections", "2", "--keys", "20", "--reads", "30")
    load.wait_writes(20)
    assert purge(node) == (0, {n.id: None for n in cluster})
    assert [holders(n) for n in cluster] == [set()] * 3
    load.wait_writes(20)
    load.stop()
    check_history([load], cluster)

    past |= rounds(node, "end", 3)
    wait_equal(cluster)
    for member in cluster:
        assert member.stop() == 0
        member.start().wait_log("scrub finished: no corruption found")
        assert f"opened the history floor={revision} " in member.log()
        wait_equal(cluster)
        expect_past(member, past)
        assert holders(member) == set() and "damaged" not in member.log() and "is corrupt" not in member.log()


def test_a_purge_says_that_values_stay_which_are_not_compacted(nodes):
    ctl = ready(nodes)[0]
    ctl("put a b")
    old = ctl.json("put a c")["revision"]
    ctl(f"compact {old}")
    ctl("put s X")
    present = ctl.json("del s")["revision"]
    stays = ctl("purge").err
    assert f"after revision {old} remain" in stays and f"holdfastctl compact {present} " in stays
    ctl(f"compact {present}")
    assert "remain" not in ctl("purge").err


def test_a_purge_names_a_member_that_is_down_and_its_successor_gets_no_secret(nodes):
    cluster = nodes.cluster(3, **SMALL)
    compact(cluster[0], leak(cluster[0]))
    down = next(n for n in cluster if n is not leader_of(cluster))
    assert down.stop() == 0
    others = [n for n in cluster if n is not down]
    status, missed = purge(others[0])
    assert (status, {name for name, why in missed.items() if why}) == (UNHEALTHY, {down.id})
    assert holders(down) and [holders(n) for n in others] == [set()] * 2

    call(others[0], "DELETE", f"/v1/members/{down.id}")
    successor = nodes.node("n4", join=others[0].http, **SMALL).start()
    wait_until(lambda: requests.get(f"{successor.url}/v1/kv/live/0?level=stale", timeout=PATIENCE).ok, "the new member")
    wait_equal([*others, successor])
    assert successor.stop() == 0
    assert holders(successor) == set() and holders(successor, "stays")


def first_event(node, key, revision):
    """Of a watch of etcd's API that begins at this revision."""
    request = {"create_request": {"key": base64.b64encode(key).decode(), "start_revision": revision, "prev_kv": True}}
    with requests.post(f"{node.url}/v3/watch", json=request, stream=True, timeout=PATIENCE) as watch:
        results = (json.loads(line)["result"] for line in watch.iter_lines(1) if line)
        return next(result.get("events", [result])[0] for result in results if "events" in result or "canceled" in result)


@pytest.mark.parametrize("later_rounds", [1, 60], ids=["in memory", "archived"])
def test_etcdctl_defrag_purges_its_node_and_a_kill_brings_nothing_back(nodes, later_rounds):
    node = nodes.node(**SMALL).start()
    revision = leak(node)
    past = rounds(node, "new", later_rounds)
    archived = pathlib.Path(node.data, "window").glob
    wait_until(lambda: later_rounds == 1 or any(int(path.stem, 16) >= revision for path in archived("*.segment")), "the archive")
    event = first_event(node, b"small/10", revision)["kv"]
    for words in (["compact", str(revision)], ["defrag"]):
        command = ["etcdctl", f"--endpoints={node.http}", f"--command-timeout={PATIENCE}s", *words]
        subprocess.run(command, env={"ETCDCTL_API": "3", "PATH": os.environ["PATH"]}, capture_output=True, check=True)
    node.wait_log(f"purge finished purged={revision} ")
    assert holders(node) == set()
    assert call(node, "POST", "/v1/purge").json() == {"node": node.id, "compacted": revision, "purged": revision}
    assert first_event(node, b"small/10", revision) == {"kv": event}
    past |= rounds(node, "end", 30)
    node.kill()
    expect_past(node.start(), past)
    assert first_event(node, b"small/10", revision) == {"kv": event}
    assert node.stop() == 0 and holders(node) == set()
