"""Small answers of the program etcd on which scripts rely: Downgrade, HashKV, the role root, the lines of probes, and a snapshot."""

import requests

from etcd_peer import Client
from etcd_users import ALL_RIGHTS, User, enable_auth, span
from launched import launch
from nodes import PATIENCE


def test_downgrades_probes_and_snapshots_answer_like_etcd(nodes):
    node = nodes.node()
    launch(node).wait_workers()
    nobody = User(node)

    def get(path):
        return requests.get(node.url + path, timeout=PATIENCE).text

    for action in "VALIDATE", "ENABLE":
        for version in "", "3", "3.", ".5", "3..5", "v3.5", "3.5.0.0":
            assert nobody("maintenance/downgrade", action=action, version=version) == "wrong downgrade target version format"
        for version in "3.0", "3.4.1", "3.6", "3.50":
            assert nobody("maintenance/downgrade", action=action, version=version) == "invalid downgrade target version"
        for version in "3.5", "3.5.16":
            assert "restore a snapshot" in nobody("maintenance/downgrade", action=action, version=version)
    assert nobody("maintenance/downgrade", action="CANCEL") == "no inflight downgrade job"

    assert get("/livez?verbose") == get("/livez/serializable_read?verbose=true") == "[+]serializable_read ok\nok\n"
    assert get("/livez") == get("/livez?verbose&exclude=serializable_read") == "ok\n"
    assert get("/readyz?verbose&exclude=linearizable_read") == "[+]data_corruption ok\n[+]serializable_read ok\nok\n"

    nobody.must("maintenance/defragment")
    assert 'holdfast_http_request_seconds_count{method="POST",route="/v3/maintenance/defragment"} 1' in get("/metrics")

    nobody.must("kv/put", key="aw==")
    assert b"storageVersion3.6.0" in b"".join(part.blob for part in Client(node.http)("Snapshot"))


def test_a_downgrade_asks_for_the_rights_first(nodes):
    node = nodes.node()
    launch(node, "--bcrypt-cost=4").wait_workers()
    root = enable_auth(node)
    for request in {"version": "3.6"}, {"version": "3.5", "action": "ENABLE"}, {"version": "x"}, {"action": "CANCEL"}:
        assert User(node)("maintenance/downgrade", **request) == "user name is empty"
        assert User(node, "app")("maintenance/downgrade", **request) == "permission denied"
    assert root("maintenance/downgrade", version="3.6") == "invalid downgrade target version"


def test_the_role_root_shows_one_permission_for_all_keys(nodes):
    node = nodes.node()
    launch(node).wait_workers()
    nobody = User(node)
    assert nobody("auth/role/get", role="root") == "role name not found"
    for name in "root", "rooted":
        nobody.must("auth/role/add", name=name)
    assert nobody.must("auth/role/get", role="root").get("perm") == ALL_RIGHTS and "perm" not in nobody.must("auth/role/get", role="rooted")
    nobody.must("auth/role/grant", name="root", perm=span("a", "b"))
    assert nobody.must("auth/role/get", role="root")["perm"] == ALL_RIGHTS


def test_the_hash_at_a_compaction_names_the_compaction_before(nodes):
    node = nodes.node()
    launch(node).wait_workers()
    nobody = User(node)

    def compact_revisions(*revisions):
        return [int(nobody.must("maintenance/hashkv", revision=revision)["compact_revision"]) for revision in revisions]

    for _ in range(8):
        nobody.must("kv/put", key="aw==")
    before = nobody.must("maintenance/hashkv", revision=6)
    nobody.must("kv/compaction", revision=6)
    assert compact_revisions(6, 7, 0) == [-1, 6, 6] and nobody.must("maintenance/hashkv", revision=6) == before
    nobody.must("kv/compaction", revision=9)
    assert "compacted" in nobody("kv/compaction", revision=7)
    assert compact_revisions(9, 0) == [6, 9]
