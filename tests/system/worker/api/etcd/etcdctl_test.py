"""Every served command of etcdctl goes to Debian's etcd and to Holdfast, and must print the same.

tests/compatibility/etcdctl35_test.py does the same with version 3.5 of both.
"""
# thresholds: ci

import os
import re
import shlex
import subprocess

from etcd_peer import start_etcd
from nodes import PATIENCE

# One command a line. What follows "<" is its input, with | for the ends of lines. LEASE is the last one granted.
SCRIPT = r"""
put a/1 one
put a/2 two --prev-kv
put a/1 uno --prev-kv
put b < from the input
put a/2 --ignore-value
put nothing --ignore-value
put "" v
get a/1
get a/1 -w fields
get a/1 --rev 2
get a/1 --rev 99
get a/ --prefix --keys-only
get a/1 c --limit 2 -w fields
get a/2 --from-key --print-value-only
get "" --prefix --order DESCEND --sort-by MODIFY
get "" --prefix --sort-by VALUE --consistency s
txn < value("a/1") = "uno"|mod("b") > "0"||put c 3|get a/ --prefix|del b||get a/1||
txn < version("a/1") < "2"|create("x") = "0"||put c 4||get c||
txn < |put d 1|put d 2|||
lease grant 600
put l/1 v --lease LEASE
put l/1 w --ignore-lease
put l/2 v --lease 1234
lease timetolive LEASE --keys
lease keep-alive --once LEASE
lease list
lease revoke LEASE
lease revoke LEASE
lease timetolive LEASE
lease keep-alive --once LEASE
lock job echo held
del a/ --prefix --prev-kv
del nothing
compaction 4
compaction 4
compaction 99 --physical
get a/1 --rev 3
watch a/ --prefix --rev 2
member list
alarm list
alarm disarm
defrag
endpoint health
endpoint hashkv
move-leader 1234
member remove 1234
get "" --prefix -w fields
"""
# What depends on the server or on time.
MASKS = [
    (r'(?m)^\{"level".*\n', ""),
    (r'("(?:ClusterID|MemberID|RaftTerm)" : )[1-9]\d*', r"\1N"),
    (r"127\.0\.0\.1:\d+", "ADDRESS"),
    (r"ADDRESS, \d+$", "ADDRESS, HASH"),
    (r"\b[0-9a-f]{12,16}\b", "ID"),
    (r"remaining\(\d+s\)", "remaining"),
    (r"took = \S+", "took"),
]


def etcdctl(program, address, words):
    environment = {"ETCDCTL_API": "3", "PATH": os.environ["PATH"]}
    command = [program, f"--endpoints={address}", f"--command-timeout={PATIENCE}s", *words]
    return subprocess.Popen(command, env=environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def masked(text):
    for pattern, replacement in MASKS:
        text = re.sub(pattern, replacement, text)
    return text


def transcript(program, address):
    said, lease = [], None
    for line in SCRIPT.strip().splitlines():
        command, _, typed = line.partition(" < ")
        process = etcdctl(program, address, [lease if word == "LEASE" else word for word in shlex.split(command)])
        output = process.communicate(typed.replace("|", "\n"), timeout=2 * PATIENCE)[0]
        lease = output.split()[1] if command.startswith("lease grant") else lease
        said.append((line, process.returncode, masked(output)))
    # These two do not end by themselves.
    for command, lines in (("watch a/ --prefix --rev 5 --prev-kv", 15), ("elect chief me", 2)):
        with etcdctl(program, address, command.split()) as process:
            said.append((command, None, masked("".join(process.stdout.readline() for _ in range(lines)))))
            process.kill()
    return said


def check_transcripts(program, holdfast, etcd):
    ours, theirs = transcript(program, holdfast), transcript(program, etcd)
    assert sum(status == 0 for _, status, _ in theirs) > 30
    for our, their in zip(ours, theirs):
        assert our == their


def test_etcdctl_prints_what_it_prints_with_etcd(nodes):
    check_transcripts("etcdctl", nodes.node().start().http, start_etcd(nodes))
