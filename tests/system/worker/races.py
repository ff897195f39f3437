"""Three nodes under ThreadSanitizer: `make tsan`. The fixture `nodes` fails the test if any process leaves a report.

Six clients write, read and list, one watches, one takes a backup, and the nodes stop in order.
"""

from concurrent.futures import ThreadPoolExecutor

import requests

from nodes import BUILD, PATIENCE, ROOT, read_text
from offline import offline
from s3_mock import BUCKET, S3
from shipping import Target, wait_shipped
from under_load import leader_of, wait_equal
from watcher import Watcher

CLIENTS = 6
ROUNDS = 100
# Instrumented nodes are slow, and a change of leader would fail requests.
OPTIONS = {"raft_election": "3s", "supervisor_silence": "1m", "limits_request": "30s"}
# These give the lanes their rarer jobs within a short run.
OPTIONS |= {"log_segment": "256KiB", "state_write_behind": "100ms", "state_scrub": "1s"}


def write_and_read(node, client):
    with requests.Session() as session:
        for number in range(ROUNDS):
            url, value = f"{node.url}/v1/kv/race/{client}/{number % 10}", b"%d" % number * (1 + number % 7 * 500)
            session.put(url, data=value, timeout=PATIENCE).raise_for_status()
            assert session.get(url, timeout=PATIENCE).content == value
            if number % 10 == 0:
                for path in ("/v1/kv?prefix=race/", "/v1/status", "/metrics"):
                    session.get(node.url + path, timeout=PATIENCE).raise_for_status()
            if (client, number) == (0, ROUNDS // 2):
                session.get(node.url + "/v1/backup", timeout=PATIENCE).raise_for_status()


def test_no_threads_race_during_writes_reads_a_watch_and_a_stop(nodes, monkeypatch):
    monkeypatch.setenv("TSAN_OPTIONS", f"suppressions={ROOT}/tests/tsan.supp")
    cluster = nodes.cluster(3, **OPTIONS)
    for pid in cluster[0].pids():
        assert "libtsan" in read_text(f"/proc/{pid}/maps"), f"{BUILD} is built without ThreadSanitizer"
    leader_of(cluster)
    with Watcher([cluster[0].http], prefix="race/", since=0) as watcher, ThreadPoolExecutor(CLIENTS + 1) as pool:
        clients = [pool.submit(write_and_read, cluster[client % 3], client) for client in range(CLIENTS)]
        watched = pool.submit(lambda: [watcher.changes(1) for _ in range(CLIENTS * ROUNDS)])
        for task in [*clients, watched]:
            task.result()
        wait_equal(cluster)
        for node in cluster:
            assert node.stop() == 0, node.log()
            assert "worker exited" not in node.log()


def test_no_threads_race_in_a_shipper_and_a_standby(nodes, monkeypatch):
    monkeypatch.setenv("TSAN_OPTIONS", f"suppressions={ROOT}/tests/tsan.supp")
    with S3() as s3:
        target = Target(nodes, f"s3://{BUCKET}", s3.credentials(), encrypted=True)
        node = nodes.node(**target.options, **OPTIONS, backup_retention="2s", backup_heartbeat="500ms").start()
        standby = target.standby(**OPTIONS).start()
        for client in range(1, CLIENTS):
            write_and_read(node, client), node.hang_up(), standby.hang_up()
        revision = wait_shipped(node)[0]
        assert node.stop() == 0 and f"promoted at revision {revision} " in offline(standby, "--promote")[1]
        assert standby.stop() == 0
