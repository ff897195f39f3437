"""Where holdfastctl's data goes, what it reads from its user's files, and what reaches a terminal."""

import json
import os
import pathlib
import re
import subprocess
import tarfile

import pytest

from credentials import Authority, with_https, write_private
from ctl import Ctl, Relay, ready
from guarded import guarded


def shell(ctl, line, status=0):
    print("$", line)
    words, pipe = ["bash", "-o", "pipefail", "-c", line], subprocess.PIPE
    return ctl.finish(subprocess.Popen(words, 0, None, pipe, pipe, pipe, env=ctl.env, cwd=ctl.directory), status)


@pytest.mark.parametrize("command", ["backup", "export ''", "support"])
def test_a_file_gets_only_data_by_whatever_name(nodes, command):
    ctl, _ = ready(nodes)
    ctl("put a 1")
    got = pathlib.Path(nodes.directory, "got")
    os.symlink("/dev/stdout", nodes.directory + "/to-stdout")
    os.symlink("got", nodes.directory + "/dangling")
    os.mkfifo(nodes.directory + "/fifo")
    for way in ("/dev/stdout | cat >got", "/dev/fd/1 >got", "to-stdout | cat >got", "/dev/fd/3 3>&1 | cat >got", "/dev/fd/3 3>got",
                "dangling && test -L dangling", "fifo >fifo & cat fifo >got; wait $!", ">(cat >got); wait $!", "got >&-"):
        got.unlink(missing_ok=True)
        shell(ctl, f"holdfastctl {command} {way}")
        if command == "backup":
            ctl("backup --verify got")
        elif command == "support":
            shell(ctl, "gzip -t got")
            assert tarfile.is_tarfile(got)
        else:
            assert json.loads(got.read_text())["key"] == "a"
    shell(ctl, f"echo first >got; holdfastctl {command} /dev/stdout >>got")
    assert got.read_bytes().startswith(b"first\n") and got.stat().st_size > 6
    for way, said in {"- >&-": "closed", "/dev/stdout >&-": "closed", "/dev/fd/7": "Bad file", "/dev/full": "No space",
                      "- >/dev/full": "No space"}.items():
        assert said in shell(ctl, f"holdfastctl {command} {way}", 1).err
    assert "too large" in shell(ctl, f"trap '' XFSZ; ulimit -f 0; holdfastctl {command} large", 1).err
    assert not list(got.parent.glob("large*"))


def test_a_result_that_cannot_be_written_is_a_failure(nodes):
    ctl, _ = ready(nodes)
    shell(ctl, "holdfastctl put a 1 >&- 2>&- <&-")
    ctl("access set root --admin")
    for line in ("get a", "list", "list --count", "watch --since 1 -n 1", "lease list", "members", "status", "config", "access list",
                 "lease grant 1s", "access token root", "manual", "completion bash", "--version", "--help", "get --help"):
        for way in (">&-", ">/dev/full"):
            assert "cannot write" in shell(ctl, f"holdfastctl {line} {way}", 1).err
    assert "cannot read" in shell(ctl, "holdfastctl put a <&-", 1).err
    assert ctl("get a").out == "1"
    shell(ctl, "holdfastctl lock j -- sh -c '! test -e /proc/$$/fd/0 && ! test -e /proc/$$/fd/1' <&- >&-")
    assert "regular file" in ctl("export '' out --resume /dev/stdout", 2).err


def test_an_unreadable_home_is_no_obstacle(nodes):
    ctl, node = ready(nodes)
    del ctl.env["HOLDFAST_CONFIG"], ctl.env["HOLDFAST_ENDPOINTS"]
    path = pathlib.Path(nodes.directory, "home/.config/holdfast/client.conf")
    path.parent.mkdir(parents=True)
    path.touch(0)
    line = "HOME=$PWD/home " + "setpriv --bounding-set -dac_override,-dac_read_search " * (os.geteuid() == 0) + "holdfastctl list"
    assert "Permission denied" in shell(ctl, f"{line} -e {node.http}").err
    assert "Permission denied" in shell(ctl, line, 2).err
    path.parents[2].chmod(0)
    try:
        assert shell(ctl, f"{line} -e {node.http}").err == ""
    finally:
        path.parents[2].chmod(0o700)


@pytest.mark.parametrize("parent", ["lock j", "run", "watch --since 0 -n 1 who", "lock j -- holdfastctl run"])
def test_a_child_warns_if_variables_override_its_file(nodes, parent):
    a, b = nodes.node("a").start(), nodes.node("b").start()
    ctl = Ctl(nodes)
    for name, node in ("a", a), ("b", b):
        pathlib.Path(nodes.directory, f"{name}.conf").write_text(f"endpoints = {node.http}\n")
        ctl(f"-c {name}.conf put who {name}")
    for outer, inner, reached, warns in [
        ("holdfastctl -c a.conf", "holdfastctl", "a", False),
        ("holdfastctl -c a.conf", "holdfastctl -c a.conf", "a", False),
        ("holdfastctl -c a.conf", "holdfastctl -c b.conf", "a", True),
        ("holdfastctl -c a.conf", "env HOLDFAST_CONFIG=b.conf holdfastctl", "a", False),
        ("holdfastctl -c a.conf", "env -u HOLDFAST_ENDPOINTS holdfastctl -c b.conf", "b", False),
        ("holdfastctl -c a.conf", f"holdfastctl -c a.conf -e {b.http}", "b", False),
        ("holdfastctl -c a.conf", "holdfastctl -c /dev/null", "a", False),
        (f"holdfastctl -e {a.http}", "holdfastctl -c b.conf", "a", True),
        (f"holdfastctl -c b.conf -e {a.http}", "holdfastctl", "a", False),
        (f"holdfastctl -c b.conf -e {a.http}", "holdfastctl -c ./b.conf", "a", True),
        (f"HOLDFAST_ENDPOINTS={a.http} holdfastctl", "holdfastctl -c b.conf", "a", True),
    ]:
        ran = shell(ctl, f"{outer} {parent} -- {inner} get who")
        assert (set(ran.out), "overridden by the variable HOLDFAST_ENDPOINTS" in ran.err) == ({reached}, warns)


def test_only_other_credentials_cause_a_warning(nodes):
    ctl, _ = ready(nodes)
    for name in "ab":
        ctl(f"access set {name} --admin --save-token {name}.token")
        pathlib.Path(nodes.directory, f"{name}.conf").write_text(f"token_file = {name}.token\ntimeout = 1m\n")
    assert ctl("-c a.conf run -- holdfastctl -c ./a.conf list").err == ""
    assert "variable HOLDFAST_TOKEN_FILE;" in ctl("-c a.conf run -- holdfastctl -c b.conf list").err
    assert "variable HOLDFAST_TOKEN;" in shell(ctl, "HOLDFAST_TOKEN=$(cat a.token) holdfastctl -c b.conf list").err


def test_files_are_read_as_editors_save_them(nodes):
    authority = Authority(nodes)
    node = with_https(nodes.node(http_tls_clients="require", http_tls_client_ca=authority.path), authority).start()
    ctl, place = Ctl(nodes, node), pathlib.Path(nodes.directory)
    ctl("put a 1")
    token = guarded([node])[0].admin
    own, right, other = (pathlib.Path(p).read_text() for p in (authority.issue("app"), authority.path, authority.issue("other")))
    bundle = re.search("-+BEGIN CERT.*?END CERTIFICATE-+\n", other, re.S)[0] + right
    settings = f'# mine\nendpoints = "{node.https}"\ntoken_file = ~/token\ntls_ca = ca\n'
    settings += 'tls-certificate = own\ntls_key = own\noutput =\u00a0json\n'
    del ctl.env["HOLDFAST_ENDPOINTS"]
    for name, text in (files := {"conf": settings, "token": f" {token} \n", "ca": bundle, "own": own}).items():
        (place / name).write_bytes(text.replace("\n", "\r\n").encode("utf-8-sig"))
    assert json.loads(ctl("-c conf get a -t 1m30s").out)["value"] == "1"
    for name, text in files.items():
        mangled = [text.encode("utf-16"), text.encode("utf-16-le")] + [text.replace("\n", "\r").encode()] * (name != "token")
        for saved in mangled + [text.replace("\n", "\n  ").encode()] * (name in ("ca", "own")):
            (place / name).write_bytes(saved)
            assert re.search(f"{name}.*line 1 ", ctl("-c conf get a", 2).err)
        (place / name).write_text(text)
    assert ctl(f"get a -e {node.http}", HOLDFAST_TOKEN=f"\ufeff{token}\r").out == "1"
    assert ctl(f"get a -e {node.http} --token-file -", stdin=token.encode()).out == "1"
    write_private(str(place / "token"), "two words")
    assert "one word" in ctl("-c conf get a", 2).err
    write_private(str(place / "conf"), "timeout = soon\n")
    assert "conf:1" in ctl("-c conf get a", 2, HOLDFAST_TIMEOUT="").err


def test_no_text_is_reordered_or_hidden_on_a_terminal(nodes):
    ctl, node = ready(nodes)
    odd = "\u202e\u2066\u200b\u2028"
    ctl(f"put 'é{odd}' 'v{odd}'")
    ctl(f"access set app 'read:{odd}'")
    for line in ("list --values", f"get 'é{odd}'", "list -o json", "export", "export '' /dev/stderr",
                 "watch --since 1 -n 1", "access list", "list -0"):
        assert not set(odd) & set(ctl.on_terminal(line)), line
    assert ctl("list").out.startswith("é\\xe2\\x80\\xae")
    answer = json.dumps({"error": odd, "members": [{"id": odd, "role": "voter"}]}).encode()
    with Relay(node, lambda n, _: b"HTTP/1.0 %d X\r\nHoldfast-Revision: 1\r\n\r\n" % (200 if n == 1 else 400) + answer) as relay:
        heading, row = ctl(f"members -e {relay.http}").out.splitlines()
        assert row.isascii() and heading.index("ROLE") == row.index("voter")
        assert ctl(f"members -e {relay.http}", 1).err.isascii()


def test_an_import_that_reaches_no_node_claims_no_lines(nodes):
    said = Ctl(nodes, nodes.node())("import", 5, b'{"key":"a","value":""}\n').err
    assert "stops at line 1; nothing is imported" in said
