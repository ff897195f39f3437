"""holdfastctl as people use it: folders, history, locks, questions, hints and completion. The tests share one node."""

import base64
import contextlib
import json
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import socket
import subprocess

import pytest
import requests

from ctl import Relay, next_line, ready
from ctl_streams_test import shell
from nodes import PATIENCE, Nodes, new_directory, wait_until


@pytest.fixture(scope="module", name="ctl")
def shared_ctl():
    directory = new_directory()
    nodes = Nodes(directory, log_segment="8MiB")
    try:
        ctl, ctl.node = ready(nodes)
        yield ctl
    finally:
        nodes.clean_up()
        reports = nodes.take_reports()
        shutil.rmtree(directory)
    assert not reports


def api(ctl, method, path, body=None):
    answer = requests.request(method, ctl.node.url + path, json=body, timeout=PATIENCE)
    answer.raise_for_status()
    return answer.json()


def fill(ctl, *keys):
    puts = [{"put": {"key64": base64.b64encode(os.fsencode(key)).decode(), "value": "v"}} for key in keys]
    return api(ctl, "POST", "/v1/batch", puts)["revision"]


def answer_of(status, document):
    return b"HTTP/1.0 %d X\r\nHoldfast-Revision: 1\r\n\r\n%s" % (status, json.dumps(document).encode())


def next_remark(process):
    assert select.select([process.stderr], [], [], PATIENCE)[0]
    return process.stderr.readline().decode()


def test_folders_and_trees(ctl):
    before = fill(ctl, "t/", "t/a", "t/b/1", "t/b/c/2", "t/c\033", b"t/\xff/3")
    level = ["t/", "t/a", "t/b/", "t/c\\x1b", "t/\\xff/"]
    assert ctl("list t/ --folders").out.split() == level
    assert ctl("list t/ --separator / --reverse").out.split() == level[::-1]
    assert ctl("list t/ --folders --after t/a -n 2 --values -0").raw == b"t/b/\0\0t/c\033\0v\0"
    assert ctl.json("list t/b --folders") == {"folder": "t/b/"}
    drawn = "t/\n|-- .\n|-- a\n|-- b/\n|   |-- 1\n|   `-- c/\n|       `-- 2\n|-- c\\x1b\n`-- \\xff/\n    `-- 3\n"
    with Relay(ctl.node, lambda n, answer: (n > 1 or api(ctl, "DELETE", "/v1/kv/t/b/1")) and answer) as relay:
        assert ctl(f"tree t/ -e {relay.http}", LC_ALL="C").out == drawn
    assert ctl(f"list --tree t/ --revision {before}", LC_ALL="C").out == drawn
    assert ctl("tree t/b --depth 2", LC_ALL="C.UTF-8").out == "t/\n└── b/\n    └── c/\n"
    assert ctl("tree t/ --values -n 2", LC_ALL="C").out == "t/\n|-- . = v\n|-- a = v\n"
    assert [json.loads(line)["depth"] for line in ctl("tree t/b/ --json").out.splitlines()] == [1, 2]
    assert "no key begins" in ctl("tree t/none").err
    for line in ("tree --depth 0", "tree --separator ''", "list --folders --count", "list --tree -0", "list --json -o table"):
        ctl(line, 2)


def test_folders_come_in_pages(ctl):
    names = [f"many/{n:04}" + "/" * (n % 2) for n in range(1200)]
    for half in (names[:600], names[600:]):
        fill(ctl, *(name + "k" if name.endswith("/") else name for name in half))
    assert ctl("list many/ --folders").out.split() == names
    drawn = ctl("tree many/ --depth 1", LC_ALL="C").out
    assert (drawn.count("|-- "), drawn.count("`-- ")) == (1199, 1)


def test_history(ctl):
    first = ctl.json("put h", stdin=b"\033[2J" + "xé".encode() * 100)["revision"]
    ctl("del h")
    ctl("put h new")
    time = r"\d{4}-\d\d-\d\dT[\d:.]+Z"
    assert re.fullmatch(
        rf"REVISION +TIME +CHANGE +SIZE +VALUE\n{first + 2} +{time} +put +3 B +new\n{first + 1} +{time} +delete\n"
        rf"{first} +{time} +put +304 B +\\x1b\[2J(xé){{14}}x\.\.\.\n",
        ctl("history h").out,
    )
    newest = ctl("history h -n 1 --json")
    assert json.loads(newest.out)["value"] == "new" and f"--before {first + 2}" in newest.err
    assert "xé" * 100 in ctl(f"history - --values --before {first + 1}", stdin=b"h").out
    assert "no version" in ctl("history never", 3).err
    ctl(f"compact {first + 2}")
    assert f"revisions from {first + 2} on" in ctl("history h").err


def test_a_feature_level_that_is_too_low_is_named_as_the_cause(ctl):
    with Relay(ctl.node, lambda *_: answer_of(409, {"code": "version", "error": "this needs feature level 8"})) as relay:
        for line in "tree", "history k":
            ran = ctl(f"{line} -e {relay.http}", 1)
            assert "needs feature level 8" in ran.err and ran.out == ""


def test_a_prefix_is_taken_in_every_form(ctl):
    before = fill(ctl, "p/a", "q") - 1
    for form in ("p/", "--prefix p/", "p/ -p", "--prefix=p/"):
        assert ctl(f"list {form}").out == "p/a\n"
        assert ctl.json(f"export {form}")["key"] == ctl.json(f"tree {form}")["key"] == "p/a"
    assert ctl.json("export p.out --prefix p/")["keys"] == ctl.json("--prefix=p/ export p.out")["keys"] == 1
    assert ctl(f"watch --prefix=p/ --since {before} -n 1 -- printenv HOLDFAST_KEY").out == "p/a\n"
    assert "add --prefix" in ctl("del p/").err and "list --values" in ctl("get p/", 3).err
    assert ctl.json("del --prefix=p/")["deleted"] == 1
    ctl("del --prefix=q other", 2)
    assert "--all" in ctl("del --prefix=", 2).err


def test_export_with_only_a_file(ctl):
    fill(ctl, "data.jsonl")
    path = pathlib.Path(ctl.directory, "all.jsonl")
    assert ctl.json("export data.jsonl")["key"] == "data.jsonl"
    shell(ctl, "holdfastctl export all.jsonl >out && holdfastctl export --prefix all.jsonl && holdfastctl export all.json")
    assert not list(path.parent.glob("*.json*"))
    assert ctl("export all.jsonl").out == "" and path.read_bytes() == ctl("export").raw
    path.write_text("mine")
    assert "export '' FILE" in ctl("export all.jsonl", 2).err and path.read_text() == "mine"


def test_hints_go_to_standard_error(ctl):
    stored = ctl("put dash -", stdin=b"meant")
    assert re.fullmatch(r"revision \d+\n", stored.out) and "standard input" in stored.err and ctl("get dash").out == "-"
    for line, said in {
        "replace n3": "add --replace",
        "undo k": "revert",
        "restore k": "revert",
        "get --prefix a": "list --values",
        "get --prefix a -w json": "give -o json. For the keys of a prefix, try: holdfastctl list --values PREFIX, or holdfastctl export",
        "status -w table": "give -o table or -o json\n",
        "lock a -w soon -- true": "is not a time",
        "get a --prefix --keys-only": "holdfastctl list PREFIX",
        "get a --write-out=json": "-o json",
        "purge a/": "takes no prefix",
        "purge --prefix a/": "del --prefix",
        "lock list": "locks --help",
        "lease show 694d7a3f0e1b2c04": f"try {0x694D7A3F0E1B2C04}",
        "lease renew 0000000000000010": "try 16",
        "put a b --lease 0x1f": "try 31",
        "lease revoke 694d7a3f-0e1b-2c04-aaaa-bbbbbbbbbbbb": f"try {0x694D7A3F0E1B2C04}",
        "lease show 694d7a3f-0e1b-2c04": "not a whole number",
    }.items():
        assert said in ctl(line, 2).err
    assert "remove" not in ctl("rename a b", 2).err and "remove" in ctl("remvoe n1", 2).err
    api(ctl, "PUT", f"/v1/kv/folder/key?flags={2**64 - 1}")
    assert ctl.json("get folder/key")["flags"] == str(2**64 - 1) and "flags" not in ctl.json("get dash")
    assert "list --values folder/" in ctl.on_terminal("get folder", 3)
    assert "list" not in ctl.on_terminal("get fold", 3) + ctl("get folder", 3).err
    assert "not a wildcard" in ctl("access set starred read:a/*").err and "wildcard" not in ctl("access set starred read:a/").err


def test_what_destroys_asks_a_person_and_no_script(ctl):
    revision = fill(ctl, "ask/1", "ask/2")
    lease = api(ctl, "POST", "/v1/leases", {"ttl": "1h"})["lease"]
    api(ctl, "POST", "/v1/locks/asked", {"lease": lease, "value": "alice"})
    api(ctl, "PUT", "/v1/access/asked", {})
    questions = {
        "del -p ask/": '2 keys with the prefix "ask/"',
        "del -p ask/ --once": "2 keys",
        "del -p '' --all": "the whole store",
        f"compact {revision}": "Discard",
        f"lease revoke {lease}": lease,
        "unlock asked": "alice",
        "remove n1": "add --replace",
        f"add --replace n1 {ctl.node.peer}": "Permanently replace",
        "access token asked": "Revoke",
        "access delete asked": "Delete",
        "access disable": "everything",
    }
    asked = []
    with Relay(ctl.node, lambda n, answer: asked.append(n) or answer) as relay:
        for line, said in questions.items():
            ran = ctl.answering(f"{line} -e {relay.http}", b"n\n", 1)
            assert said in ran.err and "[y/N]" in ran.err and ran.out == ""
    assert len(asked) == 4  # three counts, and the holder of the lock
    for typed in (b"\n", b"\4", b"yesterday\n"):
        ctl.answering("del -p ask/", typed, 1)
    assert ctl.answering("del -p ask/1", b" Yes\n").out.startswith("deleted 1,")
    assert ctl.answering("del -p ask/2 --yes", b"n\n").out.startswith("deleted 1,")
    assert ctl.answering("access delete asked", b"n\n", HOLDFAST_YES="1").err == ""
    assert ctl.answering("del -p ask/", b"", wrapper="""sh -c 'exec "$@" </dev/null' sh""").err == ""
    assert shell(ctl, f"echo n | {{ holdfastctl lease revoke {lease} >&2 && cat; }}").out == "n\n"


def test_a_script_on_a_terminal_is_asked_only_by_revert(ctl):
    script = """sh -c '"$@"; exit $?' sh"""
    for wrapper in (script, "setsid -wc", f"setsid -wc {script}"):
        revision = ctl.json("put script/1 v")["revision"]
        assert ctl.answering("del -p script/", b"n\n", wrapper=wrapper).out.startswith("deleted 1,")
        assert "Revert 1 key?" in ctl.answering(f"revert script/1 --to {revision}", b"y\n", wrapper=wrapper).err
        assert ctl("get script/1").out == "v"


def test_a_script_on_a_terminal_gets_the_output_of_a_pipe(ctl):
    revision = ctl.json("put tty/only/a blue")["revision"]
    ctl("put tty/only/b green")
    lease = ctl.json("lease grant 90m")["lease"]
    # Like sudo with use_pty, it starts its command in a new process group.
    sudo = pathlib.Path(ctl.directory, "sudo")
    sudo.write_text("#!/usr/bin/python3\nimport subprocess, sys\nsys.exit(subprocess.call(sys.argv[1:], process_group=0))\n")
    sudo.chmod(0o755)
    sudo.with_name("tini").hardlink_to(sudo)
    script = """sh -c '"$@"; exit $?' sh"""

    def lines(text):
        """A terminal merges both streams."""
        return sorted(re.sub(r"\d+(\.\d+)?m?s\b", "TIME", text).splitlines())

    for line in ("get tty/only/a", "list tty/", "list tty/ --values", "list tty/only/ --folders", "history tty/only/a", "history -p tty/",
                 f"watch -p tty/ --since {revision} -n 1", "du tty", f"lease show {lease}"):
        piped = lines("".join(ctl(line, TERM="xterm")[:2]))
        for wrapper in script, "setsid -w", f"setsid -w {script}", f"{script} sudo", "setsid -w tini", "holdfastctl run --":
            assert lines(ctl.on_terminal(line, wrapper=wrapper)) == piped, (wrapper, line)
        for wrapper in "", "sudo":
            assert lines(ctl.on_terminal(line, wrapper=wrapper)) != piped, (wrapper, line)
    assert ctl.answering("del -p tty/", b"n\n", wrapper=f"{script} sudo").out.startswith("deleted 2,")


def test_a_token_file_survives_a_second_run(ctl):
    path = pathlib.Path(ctl.directory, "app.token")
    line = "access set app read:a/ --save-token app.token"
    assert "cannot write" in ctl("access set app --save-token none/app.token", 1).err
    assert ctl(line).out == "" and path.stat().st_mode & 0o777 == 0o600
    token = path.read_text()
    ctl(line)
    ctl("access token nobody --save-token app.token", 3)
    assert re.fullmatch(r"hf_\S+\n", token) and path.read_text() == token
    path.chmod(0o640)
    assert "token" not in ctl.json("access token app --save-token app.token")
    assert path.read_text() not in ("", token) and path.stat().st_mode & 0o777 == 0o640
    warned = shell(ctl, "holdfastctl access set app read:a/ >app.token").err
    assert "warning" in warned and "access token app" in warned and "warning" not in ctl("access set app read:a/").err
    assert "access token app" in ctl(line, 1).err and not list(path.parent.glob("*.partial"))


def test_a_watch_ends_with_its_reader_while_nothing_happens(ctl):
    watch = ctl.start(f"watch quiet --since {fill(ctl, 'quiet') - 1}")
    with watch:
        try:
            assert "quiet" in next_line(watch)
            watch.stdout.close()
            assert watch.wait(PATIENCE) == -signal.SIGPIPE
        finally:
            watch.kill()


def test_durations_are_readable_on_a_terminal_and_stay_for_scripts(ctl):
    lease = ctl("lease grant 1h30m").out.strip()
    assert re.fullmatch(rf"lease {lease} has \d+ms of 5400s left\n", ctl(f"lease show {lease}").out)
    for line in (f"lease show {lease}", f"lease renew {lease}", "lease list"):
        shown = ctl.on_terminal(line)
        assert "1h30m" in shown and "ms" not in shown
    assert '"ttl":"5400s"' in ctl.on_terminal(f"lease show {lease} --json")


def test_members_are_sorted(ctl):
    with Relay(ctl.node, lambda *_: answer_of(200, {"members": [{"id": name} for name in ("n2", "n3", "n1")]})) as relay:
        assert re.findall(r"n\d", ctl(f"members -e {relay.http}").out) == ["n1", "n2", "n3"]


def test_locks_are_listed_shown_and_released(ctl):
    token = api(ctl, "POST", "/v1/locks/list", {"ttl": "1h", "value": "alice\033"})["token"]
    waiter = ctl.start("lock list -- echo ran")
    assert re.search("waiting for the lock list, at place 1 .*alice", next_remark(waiter))
    for line in ("locks", "locks list --prefix li", "locks li"):
        assert re.search(rf"\nlist +{token} +1 +\d+ +alice\\x1b\n", ctl(line).out)
    assert re.search(r" 5\dm(\d+s)? +alice", ctl("locks show list").out) and ctl.json("locks show list")["token"] == token
    ctl(f"locks release list {token + 1}", 4)
    assert ctl.json("locks release list")["released"]
    assert ctl.finish(waiter).out == "ran\n"
    assert ctl("locks show list").out == "list is free\n" and not ctl.json("unlock list")["released"]
    assert ctl("lock list -- true").out == "" and "locks release" in ctl("locks --help").out
    assert ctl("locks none").err == ""
    lease = int(ctl("lease grant 1h").out)
    for name, key in {"ka": "ka/.lock", "kb": "kb", "kc": f"kc/{lease:x}"}.items():
        api(ctl, "PUT", f"/v1/kv/{key}?lease={lease}")
        for line, out in {"show": f" with the key {key}", "release": f"{name} is not held"}.items():
            ran = ctl(f"locks {line} {name}")
            assert ran.out.endswith(out + "\n") and f"key {key} " in ran.err and f"lease revoke {lease}" in ran.err
    api(ctl, "PUT", f"/v1/kv/kd/other?lease={lease}")
    fill(ctl, "kd/.lock")
    assert ctl("locks show kd").err == ""
    with Relay(ctl.node, lambda n, answer: answer if n == 1 else answer_of(403, {"code": "forbidden"})) as relay:
        assert ctl(f"locks show ka -e {relay.http}")[:2] == ("ka is free\n", "")


def test_a_waiter_outlasts_its_lease_and_a_lost_quorum(nodes):
    ctl, ctl.node, other = ready(nodes, 2)
    api(ctl, "POST", "/v1/locks/job", {"ttl": "1h"})
    line = f"lock job -t 500ms -e {ctl.node.http}"
    waiters = [ctl.start(f"{line} --ttl 1s -- true") for _ in range(2)]

    def wait_for(waiter, said):
        while said not in (remark := next_remark(waiter)):
            assert remark

    try:
        for waiter in waiters:
            wait_for(waiter, "in line")
        waiters[0].send_signal(signal.SIGSTOP)
        wait_until(lambda: ctl.json("locks show job")["waiters"] < 2)
        other.freeze()
        waiters.append(ctl.start(f"{line} --ttl 1h -- echo ran"))
        for waiter in waiters[1:]:
            wait_for(waiter, "still waiting")
        other.thaw()
        waiters[0].send_signal(signal.SIGCONT)
        wait_until(lambda: ctl.json("locks show job")["waiters"] == 3)
        for waiter in waiters[:2]:
            waiter.terminate()
            ctl.finish(waiter, 128 + signal.SIGTERM)
        ctl("unlock job")
        assert ctl.finish(waiters[2]).out == "ran\n"
    finally:
        for waiter in waiters:
            waiter.kill()


NAMES = ["c/a b", "c/dir/x", "c/$(touch hit)", "c/`touch hit`;'\"", "c/k:v=*!", "c/line\ntouch hit", "c/\033c", "--all"]
SHELLS = {
    "bash": (["--norc", "-i"], "source script"),
    "zsh": (["-f", "-i"], "fpath=(${(M)fpath:#*/(Completion|Base)}); source ./script"),
}


def test_suggestions(ctl):
    fill(ctl, *NAMES)
    api(ctl, "POST", "/v1/locks/nightly", {"ttl": "1h"})
    api(ctl, "PUT", "/v1/access/someone", {})

    def suggest(line, to="fish", **env):
        return ctl(f"suggest {to}", stdin=f"holdfastctl -t {PATIENCE:.0f}s {line}\n".encode(), **env).out.splitlines()

    assert sorted(suggest("get c/")) == sorted([NAMES[0], "c/dir/", *NAMES[2:5]]) and "--all" not in suggest("del -p ")
    for line, names in {"remove ": ["n1"], "unlock ni": ["nightly"], "access show so": ["someone"], "history 'c/a ": ["c/a b"],
                        "put a c/": [], "get --revision ": [], "status ": []}.items():
        assert suggest(line) == names
    assert suggest("get c/a", "bash") == ["\\ b"] and suggest('get "c/\\$', "bash") == ["(touch hit)"]
    assert suggest('get "c/\\`', "bash") == []
    assert suggest(f"-e {ctl.node.http} get c/d", HOLDFAST_ENDPOINTS="unix:/absent") == ["c/dir/"]
    with socket.create_server(("127.0.0.1", 0)) as silent:
        ran = ctl("suggest bash", stdin=b"holdfastctl -t 100ms -e 127.0.0.1:%d get c" % silent.getsockname()[1])
        assert ran.out == ran.err == ""
    script = f"holdfastctl completion fish | source; complete -C 'holdfastctl -t {PATIENCE:.0f}s get c/d'"
    assert subprocess.check_output(["fish", "--no-config", "-c", script], env=ctl.env, timeout=PATIENCE) == b"c/dir/\n"


@pytest.mark.parametrize("name", SHELLS)
def test_a_completed_key_reaches_holdfastctl_as_it_is(ctl, name):
    fill(ctl, *NAMES)
    place, (flags, setup) = pathlib.Path(ctl.directory), SHELLS[name]
    (place / "script").write_text(ctl(f"completion {name}").out)
    starts = ["c/a", "c/d\t", "c/\\$", "c/\\`", "c/k:", "'c/a"]
    lines = [setup, *(f"holdfastctl -t {PATIENCE:.0f}s get {start}\t >>{name}.got" for start in starts)]
    lines += [f"holdfastctl -t {PATIENCE:.0f}s list --prefix=c/d\tx >{name}.listed", "exit"]
    master, slave = pty.openpty()
    command, env = ["setsid", "-c", name, *flags], ctl.env | {"TERM": "xterm"}
    with subprocess.Popen(command, stdin=slave, stdout=slave, stderr=slave, env=env, cwd=place) as process:
        os.close(slave)
        with open(master, "r+b", 0) as terminal, contextlib.suppress(OSError):
            terminal.write("".join(line + "\n" for line in lines).encode())
            while select.select([terminal], [], [], PATIENCE)[0]:
                print(terminal.read(65536).decode(errors="replace"), end="")
        process.kill()
    assert (place / f"{name}.got").read_text() == "v" * len(starts) and not (place / "hit").exists()
    assert (place / f"{name}.listed").read_text() == "c/dir/x\n"
