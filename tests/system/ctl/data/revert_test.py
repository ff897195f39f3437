"""holdfastctl revert, and what history shows for it. Most tests share one node, and each has a prefix of its own."""

import base64
import datetime
import json
import os
import pty
import re
import select
import shlex
import subprocess
import time

import pytest
import requests

from ctl import Ctl, Relay, next_line, ready
from guarded import guarded
from nodes import PATIENCE, Nodes, bearer, new_directory, wait_until
from offline import offline


class Store:
    def __init__(self, ctl, node):
        self.ctl, self.node, self.session = ctl, node, requests.Session()

    def ask(self, method, path, **how):
        answer = self.session.request(method, self.node.url + path, timeout=PATIENCE, **how)
        assert answer.ok, answer.text
        return answer

    def put(self, key, value, **how):
        return self.ask("PUT", f"/v1/kv/{key}", data=value, **how).json()["revision"]

    def put_many(self, keys, value):
        for at in range(0, len(keys), 1000):
            steps = [{"put": {"key": key, "value": value + key}} for key in keys[at: at + 1000]]
            revision = self.ask("POST", "/v1/txn", json={"then": steps}).json()["revision"]
        return revision

    def delete(self, prefix):
        return self.ask("DELETE", "/v1/kv", params={"prefix": prefix}).json()["revision"]

    def records(self, prefix):
        """By key, without what a new write changes."""
        lines = map(json.loads, self.ctl(f"export {prefix}").out.splitlines())
        return {r.get("key") or r["key64"]: {k: r[k] for k in r.keys() - {"create", "modify", "version", "key", "key64"}} for r in lines}


@pytest.fixture(scope="module")
def store():
    nodes = Nodes(new_directory(), log_segment="8MiB")
    try:
        yield Store(*ready(nodes))
    finally:
        nodes.close()


def answer_question(ctl, line, answer, status, meanwhile=lambda: None):
    master, slave = pty.openpty()
    how = {"stdin": slave, "stdout": subprocess.PIPE, "stderr": slave, "env": ctl.env, "start_new_session": True}
    with open(master, "r+b", 0) as terminal, subprocess.Popen(["holdfastctl", *shlex.split(line)], **how) as process:
        shown = b""
        try:
            while b"[y/N]" not in shown:
                assert select.select([terminal], [], [], PATIENCE)[0], shown
                shown += terminal.read(65536)
            meanwhile()
            terminal.write(answer.encode() + b"\n")
            assert process.wait(PATIENCE) == status
            while select.select([terminal], [], [], 0)[0]:
                shown += terminal.read(65536)
        finally:
            process.kill()
            os.close(slave)
    return shown.decode()


@pytest.mark.smoke
def test_keys_come_back_as_they_were_at_one_new_revision(store):
    store.put("a/same", "1")
    store.put("a/typed?flags=18446744073709551615", '{"x": 1}', headers={"Content-Type": "application/json"})
    store.put("a/retyped", "text", headers={"Content-Type": "text/plain"})
    store.put("a/%FF%1B%00", bytes(range(256)))
    store.put("a/again", "same value")
    good = store.put("a/empty", "")
    before = store.records("a/")
    store.put("a/typed", "wrong")
    store.put("a/retyped", "text", headers={"Content-Type": "text/html"})
    store.delete(b"a/\xff")
    store.delete("a/empty")
    store.put("a/again", "same value")
    store.put("a0", "outside")
    bad = store.put("a/new", "x")
    after = store.records("a/")

    assert store.ctl(f"revert --prefix a/ --to {good} --dry-run").out.splitlines() == [
        'restore  a/empty  ""',
        'delete   a/new  "x"',
        'change   a/retyped  "text" -> "text", another content type',
        'change   a/typed  "wrong" -> "{"x": 1}", another content type, other flags',
        r"restore  a/\xff\x1b\x00  (256 bytes)",
    ]
    listed = [json.loads(line) for line in store.ctl(f"revert -p a/ --to {good} --dry-run -o json").out.splitlines()]
    assert listed[-1] == {"action": "restore", "key64": base64.b64encode(b"a/\xff\x1b\0").decode()} and len(listed) == 5
    assert "add --yes" in store.ctl(f"revert --prefix a/ --to {good}", 2, b"y\n").err
    assert store.records("a/") == after

    watch = store.ctl.start(f"watch --prefix a/ --since {bad} -n 5 -o json")
    report = store.ctl.json(f"revert --prefix a/ --to {good} --yes")
    counts = {"restored": 2, "changed": 2, "deleted": 1, "skipped": 0}
    assert report == {"revision": bad + 1, "from": bad, "to": good, "transactions": 1, **counts}
    assert {json.loads(next_line(watch))["revision"] for _ in range(5)} == {bad + 1}
    store.ctl.finish(watch)
    assert store.records("a/") == before and store.ctl("get a0").out == "outside"
    assert "nothing to revert" in store.ctl(f"revert --prefix a/ --to {good}").out
    assert f"--to {bad + 1} undoes that" in store.ctl(f"revert --prefix a/ --to {bad} --yes").out
    assert store.records("a/") == after


def test_one_key_goes_back_to_a_time(store):
    store.put("b", "right")
    store.put("b2", "right")
    # Times have milliseconds.
    time.sleep(0.01)
    moment = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=-3)))
    time.sleep(0.01)
    store.put("b", "wrong")
    store.put("b2", "wrong")
    store.ctl(f"revert b --to {moment.isoformat()} --yes")
    assert [store.ctl(f"get {key}").out for key in ("b", "b2")] == ["right", "wrong"]
    store.ctl(f"revert - --to '{moment:%F %T.%f}' --yes", stdin=b"b2", TZ="ABC+3")
    assert store.ctl("get b2").out == "right"


def test_it_asks_and_spares_a_key_that_changes_meanwhile(store):
    good = store.put_many(["c/1", "c/2", "c/3"], "good ")
    store.delete("c/")
    line = f"revert --prefix c/ --to {good}"
    assert "3 to restore" in answer_question(store.ctl, line, "", 1)
    shown = answer_question(store.ctl, line, "y", 4, lambda: store.put("c/2", "newer"))
    assert "c/2 has changed" in shown and "nothing is reverted" in shown
    assert store.records("c/") == {"c/2": {"value": "newer"}}
    answer_question(store.ctl, line, "y", 0)
    assert store.records("c/") == {f"c/{n}": {"value": f"good c/{n}"} for n in "123"}


def test_what_would_never_end_is_skipped_unless_it_is_detached(store):
    alive, ended = (store.ask("POST", "/v1/leases", json={"ttl": "1h"}).json()["lease"] for _ in "12")
    store.put(f"d/alive?lease={alive}", "1")
    store.put(f"d/ended?lease={ended}", "2")
    store.put("d/odd", "3", headers={"Content-Type": "text/\u00e4"})
    good = store.put("d/ttl?ttl=1h", "4")
    store.delete("d/")
    store.ask("DELETE", f"/v1/leases/{ended}")
    ran = store.ctl(f"revert --prefix d/ --to {good} --yes")
    assert f"skip     d/ended  its lease {ended} has ended\n" in ran.out and "skip     d/ttl  it had a time to live\n" in ran.out
    assert "without its content type" in ran.out and "2 skipped" in ran.err
    assert store.records("d/") == {"d/alive": {"value": "1", "lease": alive}, "d/odd": {"value": "3"}}
    assert store.ctl.json(f"revert --prefix d/ --to {good} --yes --detach")["restored"] == 2
    assert store.records("d/e") | store.records("d/t") == {"d/ended": {"value": "2"}, "d/ttl": {"value": "4"}}
    assert "skipped" not in store.ctl(f"revert --prefix d/ --to {good}").err
    permanent = store.put("d/odd", "3")
    store.put("d/odd?ttl=1h", "3")
    assert store.ctl(f"revert d/odd --to {permanent} --dry-run").out == 'change   d/odd  "3" -> "3", becomes permanent\n'


def test_a_session_is_not_given_a_key_that_it_has_released(store):
    session = store.ask("POST", "/v1/leases", json={"ttl": "1h", "end": "detach"}).json()["lease"]
    good = max(store.put(f"s/{name}?lease={session}", "old") for name in ("deleted", "held", "released"))
    store.delete("s/deleted")
    store.put(f"s/held?lease={session}", "new")
    store.put("s/released", "old")
    assert 'restore  s/deleted  "old", without the lease' in store.ctl(f"revert --prefix s/ --to {good} --yes").out
    free = {"value": "old"}
    assert store.records("s/") == {"s/deleted": free, "s/held": {**free, "lease": session}, "s/released": free}


def test_a_session_keeps_a_key_that_it_has_acquired_since(store):
    session, plain = (store.ask("POST", "/v1/leases", json={"ttl": "1h", "end": end}).json()["lease"] for end in ("detach", "delete"))
    good = store.put("t/old", "free")
    for key, lease in ("old", session), ("new", session), ("plain", plain):
        store.put(f"t/{key}?lease={lease}", "held")
    ran = store.ctl(f"revert --prefix t/ --to {good} --yes --detach")
    assert "2 skipped, because a running program" in ran.err and "never expire" not in ran.err
    assert store.records("t/") == {key: {"value": "held", "lease": session} for key in ("t/new", "t/old")}


def test_a_revert_that_misses_its_keys_gets_a_hint(store):
    good = store.put_many(["u/", "u/1", "u/2"], "")
    bad = store.delete("u/")
    assert "add --prefix" in store.ctl(f"revert u --to {good}").err
    assert "add --prefix" in store.ctl(f"revert u/ --to {good} --dry-run").err
    assert f"give --to {good}" in store.ctl(f"revert --prefix u/ --to {bad}").err
    assert f"give --to {good}" in store.ctl(f"revert u/1 --to {bad}").err
    assert "no key begins with that, either" in store.ctl(f"revert --prefix 'u/*' --to {good}").err
    assert "no such key, either" in store.ctl(f"revert u/3 --to {good}").err
    again = store.ctl.json(f"revert --prefix u/ --to {good} --yes")["revision"]
    assert f"give --to {again - 1}" in store.ctl(f"revert --prefix u/ --to {again}").err
    assert store.ctl(f"revert --prefix u/ --to {store.put('v', '')}").err == ""


def test_a_large_revert_says_so_and_can_be_run_again(store):
    keys = [f"e/{n:05}" for n in range(2005)]
    good = store.put_many(keys, "")
    store.delete("e/")
    line = f"revert --prefix e/ --to {good}"
    shown = answer_question(store.ctl, line, "y", 4, lambda: store.put(keys[-1], "newer"))
    assert "takes 3" in shown and f"2000 of 2005 keys are reverted; for the rest, run it again with --to {good}" in shown
    assert store.ctl.json(line + " --yes").items() >= {"restored": 4, "changed": 1, "transactions": 1}.items()
    assert store.ctl("list e/ --values").out.split() == [word for key in keys for word in (key, key)]
    before = shown.split(" has the previous state")[0].split()[-1]
    assert store.ctl.json(f"revert --prefix e/ --to {before} --yes")["deleted"] == len(keys)


def test_the_largest_values_outlast_their_revision(store):
    values = {f"f/{n}": bytes([n]) * (1536 << 10) for n in range(3)}
    good = max(store.put(key, value) for key, value in values.items())
    bad = max(store.put(key, b"\xff" + value[1:]) for key, value in values.items())
    line = f"revert --prefix f/ --to {good}"
    assert "cannot create a temporary file" in store.ctl(line + " --yes", 1, TMPDIR="/nonexistent").err
    answer_question(store.ctl, line, "y", 0, lambda: store.ctl(f"compact {bad}"))
    assert all(store.ask("GET", f"/v1/kv/{key}").content == value for key, value in values.items())
    store.ctl(line + " --yes", 8)
    store.ctl("revert --prefix f/ --to '1 day ago' --yes", 8)


def test_large_values_show_where_they_differ(store):
    def state(serial, address="10.0.0.1"):
        return json.dumps({"version": 4, "serial": serial, "lineage": "x" * 99, "address": address}, indent=2)

    pairs = {
        "binary": (b"\xff" * 40, b"\xff" * 39 + b"\0"),
        "line": ("é" * 40 + "a" + "é" * 40, "é" * 40 + "\x1b" + "é" * 40),
        "longer": ("x" * 40, "x" * 40 + "\nmore"),
        "one": (state(5), state(7)),
        "two": (state(5), state(7, "10.0.0.2")),
    }
    store.put("p/gone", state(1))
    good = max(store.put(f"p/{key}", old if key == "binary" else old.encode()) for key, (old, _) in pairs.items())
    for key, (_, new) in pairs.items():
        store.put(f"p/{key}", new if key == "binary" else new.encode())
    store.delete("p/gone")
    assert store.ctl(f"revert --prefix p/ --to {good} --dry-run").out.splitlines() == [
        "change   p/binary  (40 bytes) -> (40 bytes), different from byte 40 on",
        r'restore  p/gone  (174 bytes) "{\x0a  "version": 4,\x0a  "serial": 1,"',
        f'change   p/line  (161 bytes) -> (161 bytes), line 1: ..."{"é" * 12}\\x1b{"é" * 12}"... -> ..."{"é" * 12}a{"é" * 12}"...',
        f'change   p/longer  (45 bytes) -> (40 bytes), lines 1 to 2, first ..."{"x" * 24}\\x0amore" -> ..."{"x" * 24}"',
        'change   p/one  (174 bytes) -> (174 bytes), line 3: "  "serial": 7," -> "  "serial": 5,"',
        'change   p/two  (174 bytes) -> (174 bytes), lines 3 to 5, first "  "serial": 7," -> "  "serial": 5,"',
    ]


def test_values_that_are_only_deleted_are_read_only_for_the_preview(store):
    session = store.ask("POST", "/v1/leases", json={"ttl": "1h", "end": "detach"}).json()["lease"]
    good = store.put("q", "")
    store.put_many([f"q/{n:02}" for n in range(50)], "unwanted ")
    store.put(f"q/held?lease={session}", "lock")
    answers = []
    with Relay(store.node, lambda _, answer: answers.append(answer) or answer) as relay:
        assert 'delete   q/19  "unwanted q/19"\n' in store.ctl(f"revert --prefix q/ --to {good} --yes -e {relay.http}").out
    assert b"".join(answers).count(b"unwanted") == 20 and list(store.records("q/")) == ["q/held"]


def test_history_finds_the_keys_and_the_revision_of_a_wrong_delete(store):
    keys = [f"r/{n:04}" for n in range(1001)]
    store.put_many(keys, "")
    good = store.put("r/0000", "changed")
    store.put("r0", "outside")
    bad = store.delete("r/")
    store.put("r/%1B%FF", "new")
    newest = store.ctl("history --prefix r/ -n 2")
    stamp = r" +\d{4}-\d\d-\d\dT[\d:.]+Z +"
    assert re.fullmatch(rf"REVISION +TIME +CHANGE +KEY\n{bad + 1}{stamp}create  r/\\x1b\\xff\n{bad}{stamp}delete  r/0000\n", newest.out)
    assert f"revision {bad} has more changes; raise -n" in newest.err
    deleted = [json.loads(line) for line in store.ctl("history --prefix r/ --only delete --json").out.splitlines()]
    assert [(d["revision"], d["key"], d["deleted"]) for d in deleted] == [(bad, key, True) for key in keys]
    assert re.search(rf"\n{good}{stamp}put     r/0000\n$", store.ctl(f"history --prefix r/ --before {bad} -n 1").out)
    assert "no such change" in store.ctl("history --prefix never/", 3).err
    assert "add --prefix" in store.ctl("history r/", 3).err
    assert "lists no values" in store.ctl("history --prefix r/ --values", 2).err
    assert "needs --prefix" in store.ctl("history r/ --only put", 2).err
    assert "all keys" in store.ctl("history --only delete", 2).err and "needs a KEY" in store.ctl("history", 2).err
    recent = f"--only delete -n {len(keys)}"  # other tests have deleted keys before
    assert store.ctl(f"history --prefix {recent}").out == store.ctl("history --prefix r/ --only delete").out
    assert store.ctl("history --prefix --only delete").out == store.ctl("history --prefix '' --only delete").out
    assert "  r0\n" in store.ctl("history --prefix ''").out


@pytest.mark.parametrize("end_of_past", ["age", "compaction"])
def test_a_key_goes_back_to_the_oldest_version_that_history_shows(nodes, end_of_past):
    store = Store(*ready(nodes, **({"window_age": "1s"} if end_of_past == "age" else {})))
    ctl = store.ctl
    secret, good = store.put("tf/network", "secret"), store.put("tf/network", "good")
    store.put("tf/gone", "secret")
    floor = store.delete("tf/gone")
    if end_of_past == "age":
        wait_until(lambda: store.ask("GET", "/v1/revision").json()["floor"] == floor, "the past to end")
        assert store.node.stop() == 0
        store.node.options["window-age"] = "1h"
        store.node.start()
        ctl("wait-ready")
    else:
        ctl(f"compact {floor}")
    store.put("tf/network", "bad")
    assert [json.loads(line)["revision"] for line in ctl("history tf/network --json").out.splitlines()] == [floor + 1, good]
    assert [ctl(f"get tf/network --revision {revision}").out for revision in (good, good + 1)] == ["good", "good"]
    for key, revision in ("tf/network", secret), ("tf/gone", good + 1), ("tf/never", good):
        ctl(f"get {key} --revision {revision}", 8)
        assert f"retained only from revision {floor} on" in ctl(f"revert {key} --to {revision} --yes", 8).err
    # Nobody knows any more which keys the prefix had then.
    assert f"--to {floor} goes back that far" in ctl(f"revert --prefix tf/ --to {good + 1} --yes", 8).err
    query = {"key": base64.b64encode(b"tf/network").decode(), "revision": good}
    for path, body in ("range", query), ("txn", {"success": [{"request_range": query}]}):
        assert "has been compacted" in requests.post(f"{store.node.url}/v3/kv/{path}", json=body, timeout=PATIENCE).text
    ctl(f"revert tf/network --to {good} --yes")
    assert ctl("get tf/network").out == "good"


def test_a_restored_key_goes_back_to_its_revision_or_to_a_time_before_the_first_write(nodes, store):
    good = store.put("restored", "good")
    node = nodes.node()
    assert offline(node, "--restore", "-", text=store.ask("GET", "/v1/backup").content)[0] == 0
    new = Store(Ctl(nodes, node.start()), node)
    new.ctl("wait-ready")
    for to in (datetime.datetime.now(datetime.UTC).isoformat(), good):
        time.sleep(0.01)
        new.put("restored", "bad")
        new.ctl(f"revert restored --to {to} --yes")
        assert new.ctl("get restored").out == "good"
    # The old cluster may have changed the key at that revision.
    new.ctl(f"get restored --revision {good + 1}", 8)


def test_a_lost_answer_does_not_make_it_blame_its_own_write(store):
    good = store.put("g", "right")
    bad = store.put("g", "wrong")
    lost = []

    def lose_first_write(_, answer):
        if re.search(rb'"created":false', answer) and not lost:
            lost.append(answer)
            return b""
        return answer

    with Relay(store.node, lose_first_write) as relay:
        assert store.ctl.json(f"revert g --to {good} --yes -e {relay.http}")["revision"] == bad + 1
    assert lost


def test_an_answer_without_a_revision_does_not_mean_the_empty_store(store):
    store.put("h", "kept")

    def spoil_first(number, answer):
        return b'HTTP/1.0 200 OK\r\nHoldfast-Revision: 1\r\n\r\n{"revision":0}' if number == 1 else answer

    with Relay(store.node, spoil_first) as relay:
        assert "response has no revision" in store.ctl(f"revert h --to 0s --yes -e {relay.http}", 1).err
    assert store.ctl("get h").out == "kept"


@pytest.mark.parametrize(
    "line, status, said",
    [
        ("k", 2, "--to must name"),
        ("k --to soon", 2, "neither a revision nor a time"),
        ("k --to 2999-01-01", 2, "in the future"),
        ("k --to 0", 2, "no revision 0"),
        ("k --to 99999999", 1, "no revision 99999999 yet"),
        ("--prefix '' --to 1", 2, "add --all"),
    ],
)
def test_mistakes_are_named(store, line, status, said):
    assert said in store.ctl(f"revert --yes {line}", status).err


def test_small_limits_and_grants(nodes):
    store = Store(*ready(nodes, http_body_max="8KiB"))
    keys = [f"app/{n:03}" for n in range(300)]
    for at in range(0, len(keys), 100):
        store.put_many(keys[at: at + 100], "")
    access, _ = guarded([store.node])
    store.session.headers.update(bearer(access.admin))
    lease = store.ask("POST", "/v1/leases", json={"ttl": "1h"}).json()["lease"]
    store.put(f"app/leased?lease={lease}", "x")
    good = store.put("other", "x")
    store.delete("")
    token = access.principal("app", "app/")
    ran = store.ctl(f"revert --prefix '' --all --to {good} --yes", HOLDFAST_TOKEN=token)
    assert "only smaller transactions" in ran.err and ran.err.count("only some") == 1 and "is not yours" in ran.out
    assert store.ctl("list", HOLDFAST_TOKEN=access.admin).out.split() == keys
    store.ctl(f"revert other --to {good} --yes", 7, HOLDFAST_TOKEN=token)
