"""A real Prometheus scrapes three nodes under the program etcd, with rules that were written for etcd's metrics."""

import json
import os

from etcd_peer import Client
from launched import launch_cluster
from monitoring_test import Prometheus
from nodes import BUILD, wait_until
from under_load import leader_of

RULES = {
    "NoLeader": "etcd_server_has_leader == 0",
    "SlowSyncs": "histogram_quantile(0.5, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5s])) > 0.5",
    "QuotaNearlyFull": "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.95",
}
# Between the first two scrapes, a single slow sync of the real disk would be the median.
PENDING = {"SlowSyncs": "3s"}
OF_DASHBOARDS = {
    "etcd_server_": "has_leader leader_changes_seen_total quota_backend_bytes proposals_pending proposals_failed_total "
                    "proposals_committed_total proposals_applied_total id version is_leader is_learner slow_apply_total "
                    "heartbeat_send_failures_total slow_read_indexes_total read_indexes_failed_total health_success health_failures",
    "etcd_mvcc_db_total_size_": "in_bytes in_use_in_bytes",
    "etcd_disk_": "wal_fsync_duration_seconds_bucket backend_commit_duration_seconds_bucket",
    "etcd_network_": 'peer_round_trip_time_seconds_bucket{To!=""} peer_sent_failures_total{To!=""} peer_sent_bytes_total '
                     "peer_received_bytes_total client_grpc_sent_bytes_total client_grpc_received_bytes_total",
    "grpc_server_": 'started_total{grpc_type="unary"} handled_total{grpc_code="OK"} handling_seconds_bucket{grpc_method="Put"}',
    "etcd_debugging_mvcc_": "events_total current_revision compact_revision keys_total watcher_total",
    "": "etcd_cluster_version process_resident_memory_bytes os_fd_used os_fd_limit",
}


def test_etcds_rules_fire_on_their_faults_and_not_before(nodes, tmp_path):
    illness, rules = tmp_path / "illness", tmp_path / "rules"
    cluster = launch_cluster(nodes, 3, "--metrics=extensive", "--quota-backend-bytes=1000000", "--election-timeout=3000",
                             LD_PRELOAD=os.path.join(BUILD, "tests/system/preload/sick_disk.so"), SICK_DISK=str(illness))
    alerts = [{"alert": name, "expr": expr, "for": PENDING.get(name, "0s")} for name, expr in RULES.items()]
    rules.write_text(json.dumps({"groups": [{"name": "etcd", "rules": alerts}]}))
    client, prometheus = Client(leader_of(cluster).http), Prometheus(cluster, tmp_path, rules)

    def have_fired():
        return {series["alertname"] for series in prometheus.query('last_over_time(ALERTS{alertstate="firing"}[1h])')}

    def put_large(size):
        wait_until(lambda: not isinstance(client("Put", key=b"large", value=bytes(size)), tuple), "a put")

    def write_until(condition, what):
        return wait_until(lambda: client("Put", key=b"k") and condition(), what)

    put_large(900000)
    write_until(lambda: prometheus.query("sum(count_over_time(up[1h]) > bool 2) == 3"), "some scrapes")
    # A scrape that times out hides a node's series until the next one.
    for series in (prefix + name for prefix, names in OF_DASHBOARDS.items() for name in names.split()):
        write_until(lambda series=series: prometheus.query(series), series)
    assert not have_fired()
    put_large(960000)
    assert write_until(have_fired, "the quota's alert") == {"QuotaNearlyFull"}
    illness.write_text("slow 600")
    assert write_until(lambda: have_fired() - {"QuotaNearlyFull"}, "the disk's alert") == {"SlowSyncs"}
    illness.unlink()
    for node in cluster[1:]:
        node.kill_all()
    wait_until(lambda: "NoLeader" in have_fired(), "the leader's alert")
    prometheus.process.kill()
    prometheus.process.wait()
