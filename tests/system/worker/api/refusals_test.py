"""Rare mistakes in requests. Each gets an error that names its cause, and changes nothing."""

import json

import pytest
import requests

from consul_nodes import with_consul
from etcd_data import start_etcds
from etcd_users import User, b64, span
from launched import launch_cluster
from nodes import PATIENCE
from shipping import point_of, put

SESSION = "00000000-0000-0000-0000-000000000001"


def grant(**where):
    return {"grants": [{"allow": ["read"], **where}]}


def consul_txn(**fields):
    return [{"KV": {"Verb": "set", "Key": "k", **fields}}]


NATIVE = [
    ("PUT /v1/access/a", {"certificate": "c" * 257}, 413, "certificate has 257 bytes"),
    ("PUT /v1/access/a", {"roles": "reader"}, 400, "roles must be an array"),
    ("PUT /v1/access/a", {"password": 1234}, 400, "password must be a text"),
    ("PUT /v1/access/a", {"password": "a\0b"}, 400, "no zero byte"),
    ("PUT /v1/access/a", {"token": "none", "expires": "2099-01-01T00:00:00Z"}, 400, "expires applies only to a token"),
    ("PUT /v1/access/a", grant(prefix="a", key="b"), 400, "either prefix, or key, or from and to"),
    ("PUT /v1/access/a", grant(key=1), 400, "key"),
    ("PUT /v1/access/a", grant(**{"from": "b", "to": "a"}), 400, "it covers no key"),
    ("PUT /v1/access/a", grant(**{"from": "", "to": "\0"}), 400, "it covers no key"),
    ("PUT /v1/roles/!a", {}, 400, "the name of a role"),
    ("DELETE /v1/roles/%ff", None, 400, "the name of a role"),
    ("POST /v1/txn", {"if": [{"lock": "l", "token": 0}]}, 400, "token"),
    ("GET /v1/leases/1/renew", None, 400, "POST /v1/leases/ID/renew"),
    ("PUT /v1/locks/l?token=1&ttl=soon", None, 400, "ttl"),
    ("DELETE /v1/locks/" + "l" * 5000 + "?token=1", None, 414, "5000 bytes"),
    ("POST /v1/members", {"id": "", "peer": "127.0.0.1:1"}, 400, "id must be the name"),
    ("DELETE /v1/members/" + "n" * 300, None, 413, "the id has 300 bytes"),
    ("POST /key", {str(n): "" for n in range(10001)}, 413, "10001 members"),
]
CONSUL = [
    ("GET /v1/status/leader?stale&consistent", None, 400, "conflicting semantics"),
    ("GET /v1/kv/k?cached&consistent", None, 400, "conflicting semantics"),
    ("DELETE /v1/kv/k?ns=other", None, 400, "Enterprise feature"),
    (f"PUT /v1/session/destroy/{SESSION}?dc=other", None, 500, "No path to datacenter"),
    ("PUT /v1/session/renew/" + "-" * 36, None, 500, "maximum of 4 hyphens"),
    ("PUT /v1/session/create", {"Name": ["a"]}, 400, "cannot unmarshal array"),
    ("PUT /v1/session/create", {"Name": "n" * 20000}, 413, "Session too large"),
    ("PUT /v1/session/create", {"LockDelay": "9" * 30 + "s"}, 400, "invalid duration"),
    ("PUT /v1/session/create", {"Name": json.loads("[" * 200 + "]" * 200)}, 400, "levels"),
    ("PUT /v1/txn", consul_txn(Flags="1"), 400, "cannot unmarshal string"),
    ("PUT /v1/txn", consul_txn(Flags=1.5), 400, "cannot unmarshal number 1.5"),
    ("PUT /v1/txn", consul_txn(Key="k" * 5000), 413, "Key too large"),
    ("PUT /v1/txn?dc=other", consul_txn(), 500, "No path to datacenter"),
]
ETCD = [
    ("POST /v3/auth/user/add", {"name": "a\nb"}, 400, "without control characters"),
    ("POST /v3/auth/user/add", {"name": "a", "password": "a\0b"}, 400, "no zero byte"),
    ("POST /v3/auth/user/add", {"name": "a", "hashedPassword": b64("plain")}, 400, "must be bcrypt"),
    ("POST /v3/auth/role/grant", {"name": "a", "perm": {"permType": 3, **span("k")}}, 400, "invalid auth management"),
    ("POST /v3/kv/put", {"key": 1}, 400, "a string in base64"),
    ("POST /v3/kv/put", [], 400, "must be a JSON object"),
    ("POST /v3/lock/lock", {"name": b64("l" * 5000)}, 400, "[limits] key"),
    ("POST /v3/election/observe", {"name": b64("l" * 5000)}, 400, "[limits] key"),
    ("POST /v3/election/campaign", {"name": b64("l"), "value": b64("v" * 2001)}, 400, "too large"),
]


@pytest.mark.parametrize("port, cases", [("http", NATIVE), ("consul", CONSUL), ("http", ETCD)], ids=["native", "Consul", "etcd"])
def test_a_mistake_gets_its_cause_and_changes_nothing(nodes, port, cases):
    node = with_consul(nodes.node(limits_value=2000)).start()
    put(node, "k")
    before, wrong = point_of(node), []
    for line, body, status, cause in cases:
        method, path = line.split()
        answer = requests.request(method, f"http://{getattr(node, port)}{path}", json=body, timeout=PATIENCE)
        if answer.status_code != status or cause not in answer.text:
            wrong.append(f"{line:.60} {body!s:.60}: {answer.status_code} {answer.text:.200}")
    assert not wrong, "\n".join(wrong)
    assert point_of(node) == before


def test_a_header_of_answers_does_not_make_an_unguarded_write(nodes):
    node = nodes.node().start()
    for header in "Holdfast-Token", "Holdfast-TTL", "Holdfast-Lease":
        answer = requests.put(node.url + "/v1/kv/k", "v", headers={header: "1"}, timeout=PATIENCE)
        assert answer.status_code == 400 and "only answers have the header" in answer.text
    assert requests.get(node.url + "/v1/kv/k", timeout=PATIENCE).status_code == 404


ABOUT_USERS = [
    ("auth/enable", {}),
    *[("auth/user/add", {"name": "root", "options": {"no_password": True}})] * 2,
    ("auth/enable", {}),
    *[("auth/role/add", {"name": "root"})] * 2,
    ("auth/user/revoke", {"name": "root", "role": "root"}),
    ("auth/role/revoke", {"role": "root", **span("k")}),
    *[(f"auth/user/{verb}", {"name": "a\nb"}) for verb in ("get", "delete")],
    *[(f"auth/role/{verb}", {"role": "a\nb"}) for verb in ("get", "delete")],
    ("auth/user/grant", {"user": "root", "role": "root"}),
    ("auth/enable", {}),
    ("auth/authenticate", {"name": "root", "password": "any"}),
]


def test_mistakes_about_users_get_the_errors_of_etcd(nodes):
    def errors(node):
        answers = [User(node)(path, **body) for path, body in ABOUT_USERS]
        return [answer if isinstance(answer, str) else None for answer in answers]

    theirs = errors(*start_etcds([nodes.node("etcd")]))
    assert errors(*launch_cluster(nodes, 1)) == theirs and len(set(theirs)) == 10


def test_lists_of_users_and_roles_are_whole_beyond_one_page(nodes):
    user, names = User(nodes.node().start()), [f"{n:04}" for n in range(1100)]
    with requests.Session() as session:
        for name in names:
            for path in "access", "roles":
                session.put(f"{user.node.url}/v1/{path}/{name}", json=grant(prefix="p" * 1000), timeout=PATIENCE).raise_for_status()
    assert user.must("auth/user/list")["users"] == names
    assert user.must("auth/role/list")["roles"] == names + [f"holdfast:{name}" for name in names]
