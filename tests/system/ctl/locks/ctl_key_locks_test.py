"""holdfastctl shows the locks of etcd's and Consul's clients beside its own."""

import json
import re

from api_client import Api
from consul_listener_test import ask
from consul_nodes import with_consul
from ctl import Ctl


def hold_in_consul(node, key, name):
    session = json.loads(ask(node.consul, "PUT session/create", json.dumps({"Name": name}))[1])["ID"]
    assert ask(node.consul, f"PUT kv/{key}?acquire={session}")[1] == "true"
    return str(int(session.replace("-", "")[:16], 16))


def test_the_locks_of_all_apis_are_in_one_list(nodes):
    node = with_consul(nodes.node()).start()
    ctl, api = Ctl(nodes, node), Api(node)
    api("POST /v1/locks/nightly", {"ttl": "1h", "value": "alice"})
    for lease, key in ((255, "cron/ff"), (16, "cron/10"), (17, "cron/plain")):
        api("POST /v1/leases", {"ttl": "1h", "id": str(lease)}, status=201)
        ctl(f"put {key} '' --lease {lease}")
    deploy, leader = hold_in_consul(node, "deploy/.lock", "web\033"), hold_in_consul(node, "db/leader", "")

    listed = [json.loads(line) for line in ctl("locks --json").out.splitlines()]
    assert [(lock["lock"], lock.get("api"), lock.get("key"), lock["waiters"]) for lock in listed] == [
        ("nightly", None, None, 0),
        ("cron", "etcd", "cron/ff", 1),
        ("db/leader", "consul", "db/leader", 0),
        ("deploy", "consul", "deploy/.lock", 0),
    ]
    assert [lock["lease"] for lock in listed[1:]] == ["255", leader, deploy] and listed[3]["session"] == "web\033"
    row = rf'\ndeploy +\d+ +0 +{deploy} .*Consul\'s session "web\\x1b", with the key deploy/.lock\n'
    for line in ("locks", "locks de", "locks show deploy"):
        assert re.search(row, ctl(line).out)
    assert len(ctl("locks --json --limit 2").out.splitlines()) == 2 and ctl("locks --json deploy/").out == ""
    assert re.search(rf"\n{deploy} .* web\\x1b\n", ctl("lease list").out)

    assert "lease revoke 255" in ctl("locks release cron").err and ctl("locks show cro").out == "cro is free\n"
    refused = ctl(f"locks release cron {listed[1]['token']} --yes", 4).err
    assert "lease revoke 255" in refused and "locks --native" in refused and "does not hold" not in refused
    for line in ("locks --native --json", "locks list --json --native --limit 3"):
        assert [json.loads(lock) for lock in ctl(line).out.splitlines()] == listed[:1]
    assert "cron" not in ctl("locks --native").out and ctl("locks --native --json cr").out == ""
    ran = ctl("lock deploy -- echo ran")
    assert ran.out == "ran\n" and "do not exclude each other" in ran.err and ctl("lock other -- true").err == ""

    first = api("GET /v1/sessions?limit=1")
    second = api(f"GET /v1/sessions?after={first['next']}")
    assert {s["lease"] for s in first["sessions"] + second["sessions"]} == {deploy, leader} and second["next"] is None

    admin = api.protect()
    token = admin.principal("app", "read,write keys de", "read locks de")
    assert Api(node, token)("GET /v1/sessions?limit=1") == {"sessions": [], "next": first["next"]}
    assert "a session of Consul, with the key deploy/.lock" in ctl("locks de", HOLDFAST_TOKEN=token).out
