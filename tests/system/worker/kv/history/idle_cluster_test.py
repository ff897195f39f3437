"""A cluster without writes keeps its quiet clients, however long it idles, and through a rolling restart afterwards."""

import os
import struct
import subprocess

import pytest
import requests

from api_client import Api
from ctl import next_line
from etcd_data import serving, start_etcds
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch, launch_cluster
from nodes import PATIENCE, ROOT, free_port, wait_until
from under_load import metric_of, wait_ready
from watcher import Watcher

HOUR, DAY = 3600, 86400
FLAGS = ["--bcrypt-cost=4", f"--auth-token-ttl={30 * DAY}"]


class Clock:
    def __init__(self, path):
        self.path, self.seconds = path, 0
        path.write_bytes(bytes(8))
        self.variables = {"LD_PRELOAD": f"{ROOT}/build/tests/system/preload/moved_clock.so", "MOVED_CLOCK": str(path)}

    def move(self, seconds):
        self.seconds += seconds
        with open(self.path, "r+b") as f:
            f.write(struct.pack("q", self.seconds))


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path / "clock")


class EtcdClients:
    """etcdctl holds a lock, waits for it, and watches. The last two resume at the current revision."""

    def __init__(self, cluster, root):
        self.cluster, self.root = cluster, root
        root.set_up("lease/grant", "lease already exists", ID=7, TTL=DAY)
        root.set_up("kv/put", key=b64("leased"), lease=7)
        self.holder = self.start("lock", f"--ttl={30 * DAY}", "mutex")
        assert next_line(self.holder).startswith("mutex/")
        self.waiter = self.start("lock", f"--ttl={30 * DAY}", "mutex")
        self.wait_watches(1)
        self.watcher = self.start("elect", "--listen", "quiet")  # `watch` would end without a leader, as after a move of the clock
        self.wait_watches(2)
        self.revision = self.present()

    def start(self, *words):
        command = ["etcdctl", "--user=root:root-pw", f"--dial-timeout={PATIENCE:.0f}s", *words]
        command.append("--endpoints=" + ",".join(node.http for node in self.cluster))
        return subprocess.Popen(command, 0, stdout=subprocess.PIPE, env=os.environ | self.cluster[0].nodes.environment())

    def wait_watches(self, count):
        wait_until(lambda: sum(etcd_metric(node, "watcher_total") for node in self.cluster) >= count, f"{count} watches")

    def present(self):
        return int(self.root.read("kv/range", key=b64("leased"))["header"]["revision"])

    def renew(self):
        wait_until(lambda: self.root("lease/keepalive", ID=7).get("result", {}).get("TTL") == str(DAY), "a renewal")

    def wait_expiry(self):
        wait_until(lambda: all(etcd_metric(node, "compact_revision") == self.revision for node in self.cluster), "the history to expire")

    def finish(self):
        assert self.present() == self.revision
        assert "compacted" in self.root("kv/range", key=b64("leased"), revision=self.revision - 1)
        late = self.start("watch", "--prefix", "mutex/", f"--rev={self.revision}")
        assert next_line(late) == "PUT"
        self.root.set_up("kv/put", key=b64("quiet/a"), value=b64("news"))
        assert [next_line(self.watcher) for _ in range(2)] == ["quiet/a", "news"]
        assert self.holder.poll() is None
        self.holder.terminate()
        assert next_line(self.waiter) == next_line(late)


def etcd_metric(node, name):
    return float(requests.get(node.url + "/metrics", timeout=PATIENCE).text.split(f"\netcd_debugging_mvcc_{name} ")[1].split()[0])


class OtherClients:
    """A lock with its lease on the native API, and one with its session on Consul's."""

    def __init__(self, node, token):
        self.node, self.token, self.api = node, token, Api(node, token)
        self.lease = self.api.grant("24h")
        self.fence = self.api("POST /v1/locks/job", {"lease": self.lease})["token"]
        self.session = self.consul("PUT", "session/create", {"TTL": "24h"}).json()["ID"]
        assert self.consul("PUT", f"kv/held?acquire={self.session}").json()
        self.index = self.consul("GET", "kv/held").headers["X-Consul-Index"]

    def ask(self, method, url, body=None):
        """A move of the clock causes an election."""
        headers = {"Authorization": f"Bearer {self.token}"}
        return wait_until(lambda: requests.request(method, url, json=body, headers=headers, timeout=PATIENCE), url)

    def consul(self, method, path, body=None):
        return self.ask(method, f"http://{self.node.consul}/v1/{path}", body)

    def renew(self):
        self.ask("POST", f"{self.node.url}/v1/leases/{self.lease}/renew")
        self.consul("PUT", f"session/renew/{self.session}")

    def finish(self):
        assert self.api("GET /v1/locks/job")["token"] == self.fence
        held = self.consul("GET", f"kv/held?index={self.index}&wait=100ms")
        assert (held.json()[0]["Session"], held.headers["X-Consul-Index"]) == (self.session, self.index)


def test_quiet_clients_of_all_three_apis_outlast_eight_days_and_a_rolling_restart(nodes, clock):
    cluster = [nodes.node(f"n{i + 1}") for i in range(3)]
    for node in cluster:
        node.consul = f"127.0.0.1:{free_port()}"
        launch(node, initial_cluster(cluster), *FLAGS, f"--holdfast-consul-listen={node.consul}", **clock.variables)
    wait_ready(cluster)
    root = enable_auth(cluster[0])
    others = OtherClients(cluster[0], root.headers["Authorization"])
    clients = EtcdClients(cluster, root)
    with Watcher([node.http for node in cluster], prefix="quiet", token=others.token) as native:
        while clock.seconds < 8 * DAY:
            clock.move(16 * HOUR)
            wait_ready(cluster)
            clients.renew(), others.renew()
        clients.wait_expiry()
        for node in cluster:
            node.stop()
            node.launch(**clock.variables)
            wait_ready(cluster)
        others.finish(), clients.finish()
        assert native.changes(1)[0]["value"] == "news"


def test_so_do_those_of_real_etcd(nodes):
    """Nothing can move the clock of a Go program, so its retention is short instead."""
    cluster = start_etcds([nodes.node(f"n{i + 1}") for i in range(3)], *FLAGS, "--auto-compaction-retention=1s")
    clients = EtcdClients(cluster, enable_auth(cluster[0]))
    clients.renew()
    clients.wait_expiry()
    for node in cluster:
        node.stop()
        serving(node.launch())
        clients.wait_watches(2)  # a member of etcd that stops may refuse a watch that is just resuming there, and that ends etcdctl
    clients.root = User(cluster[0], "root")
    clients.finish()


def test_the_oldest_revision_moves_hourly_beside_a_writer(nodes, clock):
    """A watcher that resumes there would otherwise be compacted again at each attempt."""
    [node] = launch_cluster(nodes, 1, "--auto-compaction-retention=2", **clock.variables)
    User(serving(node)).set_up("lease/grant", TTL=DAY)
    clock.move(1)  # the age of a revision at log time 0 is unknown
    floors = set()
    for step in range(10):
        wait_ready([node])
        User(node).set_up("kv/put", key=b64("other"))
        clock.move(2 * HOUR - 250 if step == 4 else 50)
        if step > 4:
            age = metric_of(node, "window_floor_age_seconds")
            wait_until(lambda: metric_of(node, "window_floor_age_seconds") != age, "a trim")
            floors.add(metric_of(node, "window_floor"))
    assert len(floors) <= 2
    clock.move(HOUR)
    wait_until(lambda: metric_of(node, "window_floor") >= 6, "the next step")
