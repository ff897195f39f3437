"""Scripts cut holdfastctl's tables by position. So in a pipe every column keeps its place, and new ones go to the end."""

import os
import pathlib
import re

from either import by_holdfastd, end_all, request, run

HEADING = r"^ *[A-Z][A-Z\d./-]*(?: +[A-Z][A-Z\d./-]*)+ *$"
# In this order, since some columns appear only with certain data.
COMMANDS = (
    "put t/a/1 red", "put t/b blue", "lease grant 1h", "access set app read:t/",
    "status", "members", "doctor", "config", "history t/b", "history --prefix t/", "du t/", "du t/ --depth 2", "lease list", "locks",
    "locks show job", "access list", "access show app", "top --interval 1s", "bench --duration 200ms --connections 1 --keys 5",
    "quota set t/a/ --max-keys 5", "quota list", "du t/ --depth 1", "role set shop read:t/", "role list",
    "access set bot --roles shop", "access list", "access set ann --roles shop --password-file password", "access list",
    "SESSION", "lease list", "issuer list", "backup --list target", "compact 2 --yes", "purge", "init prod 127.0.0.1", "cert list prod",
)


def headings(build, name):
    """{command: the headings that it prints, each as a list of columns}. Each command is (its number, its line)."""
    args = ["--consul-listen", "CONSUL", "--access-bcrypt-cost", "4", "--log-segment", "4MiB"]
    target = os.path.abspath(name)
    os.mkdir(target)
    (node,) = by_holdfastd(build, 1, [*args, "--backup-target", target])
    pathlib.Path(node.root, "password").write_text("secret\n")
    os.symlink(target, node.root + "/target")
    node.json("POST", "/v1/locks/job", {"ttl": "1h", "value": "alice"})
    found = {}
    for number, line in enumerate(COMMANDS):
        if line == "SESSION":
            request(node.consul, "PUT", "/v1/session/create", '{"Name":"a"}')
        if line == "backup --list target":
            node.wait_shipped(1)
        out = run([build.ctl, "-e", node.http, *line.split()], node.root)[1] if line != "SESSION" else ""
        found[number, line] = [heading.split() for heading in re.findall(HEADING, out, re.M)]
    end_all(build.nodes)
    return found


def test_tables(old, new, verdict):
    then, now = headings(old, "old"), headings(new, "new")
    seen = {" ".join(columns) for tables in then.values() for columns in tables}
    printing = {line.split()[0] for (_, line), tables in then.items() if tables}
    calls = re.findall(r"= grid_new\((.*?)\);", old.text("ctl/**/*.c"), re.S)
    made = {text for call in calls for text in re.findall(r'"(.*?)"', call)}
    assert made <= seen, f"no command here prints {made - seen}"
    for command, tables in then.items():
        faults = [f"{' '.join(columns)} -> {' | '.join(map(' '.join, now[command]))}"
                  for columns in tables if columns not in [later[:len(columns)] for later in now[command]]]
        if faults:
            verdict.probe(f"tables in a pipe: {command[1]}", faults)
    verdict.probe(f"tables in a pipe: {len(seen)} headings are compared, of {', '.join(sorted(printing))}", [])
