#!/usr/bin/python3 -B
"""tests/promises/write_released_log.py COMMIT...: lets each release write a small log, and keeps it in tests/released_logs/COMMIT.

The file `state` there has the cluster, the incarnation, and the index, feature level and hash that the release has reported at the end.
tests/unit/worker/replica/state/released_logs_test.c replays them. Every release gets the same requests, and refuses those that it lacks.
"""

import glob
import json
import os
import pathlib
import shutil
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "common")]

from builds import Build, built_tree  # noqa: E402 (they are found by the line above)
from either import Node, b64, request, wait_for  # noqa: E402
from nodes import Nodes, bearer, new_directory  # noqa: E402

ONCE = {"Idempotency-Key": "once"}
SHOP = {"key": b64("shop/"), "range_end": b64("shop0")}
REQUESTS = [
    *(("PUT", f"/v1/kv/dir/{i % 3}/{i}", "v" * i * i, {}) for i in range(0, 40, 3)),
    ("PUT", "/v1/kv/%00%FF", "", {"Content-Type": "image/png"}),
    ("PUT", "/v1/kv/a", 1, ONCE), ("PUT", "/v1/kv/a", 1, ONCE), ("PUT", "/v1/kv/a", 2, {"If-None-Match": "*"}),
    ("PUT", "/v1/kv/a", 3, {"If-Match": '"1", "2"'}), ("PUT", "/v1/kv/a", 4, {"If-Match": "*"}), ("PUT", "/v1/kv/flags?flags=7", 1, {}),
    ("POST", "/v1/batch", [{"put": {"key": f"batch/{i}", "value": str(i)}} for i in range(20)] + [{"delete": {"key": "none"}}], {}),
    ("DELETE", "/v1/kv/batch/3", None, {}), ("DELETE", "/v1/kv?prefix=batch/1&limit=2", None, {}),
    ("DELETE", "/v1/kv?prefix=batch/1", None, {}), ("GET", "/set?key=legacy&val=1", None, {}),
    ("POST", "/v1/leases", {"ttl": "1h", "id": "7"}, {}), ("POST", "/v1/leases", {"ttl": "1h", "id": "8"}, {}),
    ("POST", "/v1/leases", {"ttl": "1h"}, {}), ("PUT", "/v1/kv/leased?lease=7", 1, {}), ("PUT", "/v1/kv/revoked?lease=8", 1, {}),
    ("POST", "/v1/locks/job", {"lease": "7", "value": "alice"}, {}), ("POST", "/v1/locks/job", {"lease": "8"}, {}),
    ("DELETE", "/v1/leases/8", None, {}), ("PUT", "/v1/kv/lasts?ttl=1h", 1, {}), ("PUT", "/v1/kv/expires?ttl=2s", 1, {}),
    ("POST", "/v3/lease/grant", {"ID": -7, "TTL": 3600}, {}), ("POST", "/v3/kv/put", {"key": b64("shop/a"), "lease": -7}, {}),
    ("POST", "/v3/kv/put", {"key": b64("a"), "ignore_value": True}, {}),
    ("POST", "/v3/kv/txn", {"compare": [{"key": b64("a"), "target": "VERSION", "result": "GREATER", "version": 0}],
                            "success": [{"request_put": {"key": b64("then")}}, {"request_delete_range": {"key": b64("batch/2")}}]}, {}),
    ("POST", "/v3/kv/compaction", {"revision": 5}, {}), ("POST", "/v1/compact", {"revision": 9}, {}),
    ("PUT", "CONSUL/v1/session/create", {"Name": "one", "TTL": "1h"}, {}), ("PUT", "CONSUL/v1/kv/consul?flags=9&cas=0", 1, {}),
    ("PUT", "/v1/quotas/shop/", {"max_keys": 2}, {}), ("PUT", "/v1/kv/shop/b", 1, {}), ("PUT", "/v1/kv/shop/c", 1, {}),
    ("POST", "/v3/auth/role/add", {"name": "shop"}, {}),
    ("POST", "/v3/auth/role/grant", {"name": "shop", "perm": {"permType": "READWRITE", **SHOP}}, {}),
    ("POST", "/v3/auth/user/add", {"name": "ann", "password": "first"}, {}),
    ("POST", "/v3/auth/user/grant", {"user": "ann", "role": "shop"}, {}),
    ("PUT", "/v1/access/app", {"grants": [{"prefix": "dir/", "allow": ["read", "write"]}]}, {}),
    ("PUT", "/v1/access/gone", {"admin": True}, {}), ("DELETE", "/v1/access/gone", None, {}),
    ("PUT", "/v1/access/admin", {"admin": True}, {}), ("PUT", "/v1/access", {"enabled": True}, {}),
    ("PUT", "/v1/settings", {"strict_rights": True}, {}), ("DELETE", "/v1/logins", None, {}), ("PUT", "/v1/kv/by-admin", 1, {}),
]


def send_requests(node, has_consul):
    """Returns the header of the admin, if the release has one."""
    auth = {}
    for method, path, body, headers in REQUESTS:
        to = node.consul if path.startswith("CONSUL") and has_consul else node.http
        status, _, answer = request(to, method, path.removeprefix("CONSUL"), body and json.dumps(body), headers | auth)
        if path == "/v1/access/admin" and status < 300:
            auth = bearer(json.loads(answer)["token"])
    return auth


def write_log(commit, nodes):
    tree = built_tree(commit)
    build = Build(nodes, tree, tree + "/build", complete=False)
    has_consul = build.has("[consul] listen")
    node = Node(nodes, "n1", ["--log-segment", "64KiB", *["--consul-listen", "CONSUL"] * has_consul]).start(build).ready()
    auth = send_requests(node, has_consul)
    wait_for(lambda: not build.has("/v1/locks") or node.get("/v1/kv/expires", auth)[0] == 404, "an expiry")
    status = wait_for(lambda: (s := node.json("GET", "/v1/status", None, auth))["applied"] == s["last"] and s, "its last entry")
    node.stop()
    folder = TESTS / "released_logs" / commit
    shutil.rmtree(folder, ignore_errors=True)
    os.makedirs(folder / "log")
    for path in glob.glob(f"{node.data}/log/*.log"):
        shutil.copyfile(path, folder / "log" / os.path.basename(path))
    facts = status["cluster"], status["incarnation"], status["applied"], status.get("feature_level", 0), status["hash"]
    (folder / "state").write_text(" ".join(map(str, facts)) + "\n")


def main():
    nodes = Nodes(new_directory())
    try:
        for commit in sys.argv[1:] or sys.exit(__doc__):
            write_log(commit, nodes)
    finally:
        nodes.close()


main()
