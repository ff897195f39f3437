"""Small answers of the program etcd on which scripts rely: Downgrade, the lines of probes, and the version of a snapshot."""

import requests

from etcd_peer import Client
from etcd_users import User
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
