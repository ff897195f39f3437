"""Random users, roles, ranges, leases and certificates get the same answers from Holdfast and from etcd 3.5.

ETCD_REQUESTS=n makes the run longer, and ETCD_SEED=n another one. It leaves out the exceptions that docs/move/ETCD.md lists.
"""

import collections
import os
import pathlib
import random

import grpc
import requests
from etcd3.etcdrpc import rpc_pb2 as pb, rpc_pb2_grpc as stubs

from credentials import Authority
from install import etcd, tell
from launched import LAUNCHER, flags_of, initial_cluster, workers_flag
from nodes import PATIENCE, wait_until

USERS, ROLES = ["ann", "bob", "sys:eve"], ["r1", "r2", "r3", "root"]
KEYS = [b"\0", b"a", b"a\0", b"ab", b"b", b"c", b"d"]
# One end for each beginning: etcd overlooks a range that it has already, if another one begins there too.
GRANTS = [(b"\0", b"a"), (b"a", b""), (b"a\0", b"b"), (b"ab", b"c"), (b"b", b"d"), (b"c", b"\0"), (b"d", b"")]


class Store:
    def __init__(self, node, program, authority):
        own, node.url = authority.issue("127.0.0.1"), f"https://{node.http}"
        node.command = lambda: [program, *flags_of(node), initial_cluster([node]), f"--cert-file={own}", f"--key-file={own}",
                                f"--trusted-ca-file={authority.path}", "--client-cert-auth", "--bcrypt-cost=4",
                                *[workers_flag(node)] * (program == LAUNCHER)]
        node.launch().wait_log("ready to serve|all workers have started")
        self.methods = {}
        for name in "root", *USERS:
            ca, pem = (pathlib.Path(path).read_bytes() for path in (authority.path, authority.issue(name)))
            channel = grpc.secure_channel(node.http, grpc.ssl_channel_credentials(ca, pem, pem), [("grpc.enable_http_proxy", 0)])
            services = stubs.KVStub, stubs.LeaseStub, stubs.AuthStub, stubs.WatchStub
            self.methods[name] = {method: call for service in services for method, call in vars(service(channel)).items()}
        wait_until(lambda: self.ask("root", None, "UserList", {})[0] == "ok", "the store")
        if program == LAUNCHER:  # etcd has had strict rights only since 3.5.28
            requests.put(node.url + "/v1/settings", json={"strict_rights": False}, verify=authority.path, cert=own,
                         timeout=PATIENCE).raise_for_status()

    def ask(self, user, password, method, fields):
        """With a password it has root's certificate, which the token must beat."""
        methods, how = self.methods["root" if password else user], {"timeout": PATIENCE}
        try:
            if password:
                how["metadata"] = [("token", methods["Authenticate"](pb.AuthenticateRequest(name=user, password=password), **how).token)]
            if method == "Watch":
                return next(methods[method](iter([pb.WatchRequest(create_request=fields)]), **how)).cancel_reason or "ok", None
            kind = getattr(pb, f"{method}Request".replace("Compact", "Compaction"), None) or getattr(pb, f"Auth{method}Request")
            answer = methods[method](kind(**fields), **how)
        except grpc.RpcError as e:
            return e.details(), e.code()
        answer.ClearField("header")
        if method == "RoleGet" and fields["role"] == "root":  # Holdfast shows the one permission of etcd 3.7.
            answer.ClearField("perm")
        digests = {"Txn": lambda: answer.succeeded, "LeaseTimeToLive": lambda: sorted(answer.keys),
                   "LeaseLeases": lambda: sorted(lease.ID for lease in answer.leases)}
        return "ok", digests.get(method, lambda: answer)()


def draw_edit(dice):
    user, role, (key, end) = dice.choice(USERS), dice.choices(ROLES, [9, 9, 9, 1])[0], dice.choice(GRANTS)
    return dice.choice([
        *[("UserAdd", {"name": user, "password": "p"}), ("RoleAdd", {"name": role}), ("UserGrantRole", {"user": user, "role": role})] * 5,
        *[("RoleGrantPermission", {"name": role, "perm": {"permType": dice.randrange(3), "key": key, "range_end": end}})] * 12,
        ("UserDelete", {"name": dice.choice([user, "root"])}), ("RoleDelete", {"role": role}), ("UserList", {}), ("RoleList", {}),
        ("UserRevokeRole", {"name": dice.choice([user, "root"]), "role": role}), ("UserChangePassword", {"name": user, "password": "p"}),
        ("RoleRevokePermission", {"role": role, "key": key, "range_end": end}), ("UserGet", {"name": user}), ("RoleGet", {"role": role})])


def draw_request(dice):
    def keys(open_end=b"\0"):
        key = dice.choice(KEYS)
        return {"key": key, "range_end": dice.choice([b"", b"", open_end, *(k for k in KEYS if k > key)])}

    def op():
        return dice.choice([{"request_put": {"key": dice.choice(KEYS)}}, {"request_range": keys()},
                            {"request_delete_range": keys() | {"prev_kv": flag}}])

    flag, lease = dice.random() < 0.4, dice.randrange(1, 4)
    return dice.choice([
        *[("Put", {"key": dice.choice(KEYS), "prev_kv": flag, "lease": dice.choice([0, lease])})] * 3,
        ("Range", keys() | {"count_only": flag}), ("DeleteRange", keys() | {"prev_kv": flag}), ("Watch", keys(b"")),
        ("Txn", {"compare": [keys()] * dice.randrange(2), "success": [op()], "failure": [op()] * dice.randrange(2)}),
        ("LeaseGrant", {"ID": lease, "TTL": 9000}), ("LeaseRevoke", {"ID": lease}), ("LeaseTimeToLive", {"ID": lease, "keys": flag}),
        ("LeaseLeases", {}), ("Compact", {"revision": dice.randrange(1, 50)}), draw_edit(dice)])


def test_both_give_the_same_verdicts(nodes):
    authority, dice = Authority(nodes), random.Random(os.environ.get("ETCD_SEED", "1"))
    stores = [Store(nodes.node("ours"), LAUNCHER, authority), Store(nodes.node("theirs"), etcd(), authority)]
    verdicts = collections.Counter()

    def both(*request):
        ours, theirs = (store.ask(*request) for store in stores)
        assert ours == theirs, request
        verdicts[ours[0]] += 1
        return ours[1]

    for step in ("UserAdd", {"name": "root", "password": "p"}), ("UserGrantRole", {"user": "root", "role": "root"}), ("UserList", {}):
        both("root", None, "AuthEnable", {})
        both("root", None, *step)
    for _ in range(int(os.environ.get("ETCD_REQUESTS", "5000")) // 5):
        both("root", None, *draw_edit(dice))
        for _ in range(4):
            user = dice.choice(stores[0].ask("root", None, "UserList", {})[1].users)
            both(user, dice.choices([None, "p", "wrong"], [20, 20, 1])[0], *draw_request(dice))
    tell(str(dict(verdicts)))
    assert len(verdicts) > 10 and verdicts["etcdserver: permission denied"] > verdicts.total() / 20
