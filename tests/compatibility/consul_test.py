"""The command consul on Holdfast, and the move that docs/move/CONSUL.md describes."""

import base64
import json
import os
import subprocess

import requests

import install
from clusters import Consul, Holdfast
from ctl import Ctl
from nodes import PATIENCE
from scenario import run_scenario

# (key, flags, value). Consul's own limit of a value is 512 KiB.
ODD_ENTRIES = [
    ("folder/", 0, b""),
    ("folder/<café & \"more\">", 42, "上\r\n".encode()),
    ("binary", 2**64 - 1, bytes(range(256))),
    ("semaphore/.lock", 16210313421097356768, b"{}"),
    ("large", 2**63, os.urandom(512 << 10)),
]


def test_keys_locks_semaphores_and_watches(nodes):
    programs = install.consul()
    follower = Holdfast(nodes, consul=True).followers()[0]
    assert run_scenario(nodes, "consul.sh", f"consul://{follower.consul}", BIN=programs) == 8


def kv(node, *words, stdin=None):
    command = [os.path.join(install.consul(), "consul"), "kv", *words]
    environment = {"CONSUL_HTTP_ADDR": node.consul, "CHECKPOINT_DISABLE": "1"}
    return subprocess.run(command, input=stdin, env=environment, stdout=subprocess.PIPE, timeout=10 * PATIENCE, check=True).stdout


def test_keys_move_from_consul_and_back(nodes):
    [theirs], cluster = Consul(nodes, 1).members, Holdfast(nodes, consul=True)
    ours, ctl = cluster.members[0], Ctl(nodes, *cluster.members)
    entries = ODD_ENTRIES + [(f"many/{n}", n % 3, b"%d" % n) for n in range(1200)]
    made = [{"key": key, "flags": flags, "value": base64.b64encode(value).decode()} for key, flags, value in entries]
    kv(theirs, "import", "-", stdin=json.dumps(made).encode())
    export = kv(theirs, "export")
    assert json.loads(export) == sorted(made, key=lambda entry: entry["key"].encode())

    assert ctl.json("import", stdin=export) == {"keys": len(entries), "skipped": 0}
    assert kv(ours, "export") == export

    ctl("del -p '' --all")
    answer = requests.get(theirs.url + "/v1/kv/?recurse", timeout=PATIENCE).content
    assert ctl.json("import", stdin=answer)["keys"] == len(entries)

    kv(theirs, "delete", "-recurse")
    kv(theirs, "import", "-", stdin=kv(ours, "export"))
    assert kv(theirs, "export") == export
