"""A control plane of Kubernetes is moved from etcd to Holdfast and back, by the steps of docs/move/NEW-MACHINES.md.

It leaves out TLS and the principals, which tests/system/docs/from_etcd_page_test.py has.
"""

import concurrent.futures
import json
import os
import signal
import subprocess
import threading
import time

import requests

import install
from clusters import Etcd, EtcdMember
from control_plane import START_SECONDS, ControlPlane
from ctl import Ctl
from nodes import wait_until
from offline import offline

OBJECTS = int(os.environ.get("OBJECTS", 10000))
CREATORS = 8
MAPS = "/api/v1/namespaces/default/configmaps"
BUMP_MARGIN = 10**9
COUNT_ALL = {"key": "AA==", "range_end": "AA==", "count_only": True}


class Writer(threading.Thread):
    """Counts up in a ConfigMap, and notes when each number was acknowledged."""

    def __init__(self, plane):
        super().__init__(daemon=True)
        self.plane, self.acknowledged, self.lost, self.stopping = plane, [], [], False
        self.start()

    def run(self):
        with self.plane.session() as session:
            while not self.stopping:
                try:
                    self.count_up(session)
                except requests.RequestException:
                    pass
                time.sleep(0.05)

    def count_up(self, session):
        url = f"{self.plane.url}{MAPS}/counter"
        answer = session.get(url, timeout=5)
        answer.raise_for_status()
        counter = answer.json()
        number = int(counter["data"]["n"])
        if self.acknowledged and number < self.acknowledged[-1][1]:
            self.lost.append(self.acknowledged[-1][1])
        answer = session.put(url, json=counter | {"data": {"n": str(number + 1)}}, timeout=5)
        answer.raise_for_status()
        self.acknowledged.append((time.monotonic(), number + 1, int(answer.json()["metadata"]["resourceVersion"])))

    def pause_since(self, began):
        """Waits for a further write. Returns the longest time without one."""
        count = len(self.acknowledged)
        wait_until(lambda: len(self.acknowledged) > count, "a write", START_SECONDS)
        times = [at for at, _, _ in self.acknowledged]
        versions = [version for _, _, version in self.acknowledged]
        assert not self.lost and versions == sorted(set(versions))
        return max(later - earlier for earlier, later in zip(times, times[1:]) if later > began)


def create_objects(plane):
    def create(first):
        with plane.session() as session:
            for i in range(first, OBJECTS, CREATORS):
                body = {"metadata": {"name": f"map-{i}", "labels": {"moved": "yes"}}, "data": {"text": f"{i:08d}" * 128}}
                session.post(plane.url + MAPS, json=body, timeout=START_SECONDS).raise_for_status()

    with concurrent.futures.ThreadPoolExecutor(CREATORS) as pool:
        list(pool.map(create, range(CREATORS)))
    plane.kubectl("create", "configmap", "counter", "--from-literal=n=0")
    plane.kubectl("create", "deployment", "web", "--image=web.invalid/web")


def list_objects(plane):
    objects = plane.ask("GET", MAPS + "?labelSelector=moved").json()["items"]
    assert len(objects) == OBJECTS
    return objects


def scale(plane, replicas):
    """Only the controllers make the pods."""
    plane.kubectl("scale", "deployment/web", f"--replicas={replicas}")
    wait_until(lambda: len(plane.ask("GET", "/api/v1/pods").json()["items"]) == replicas, f"{replicas} pods", START_SECONDS)
    assert plane.controllers.poll() is None


def move(nodes, plane, etcd, writer):
    members = [nodes.node(name, raft_image_rate=0) for name in ("n1", "n2", "n3")]
    first = members[0]
    for member in members:
        member.options["join"] = ",".join(other.http for other in members)
        member.start()
    ctl = Ctl(nodes, *members)
    follower = ctl.start(f"backup --from-etcd {etcd.endpoints()} --follow etcd.backup")
    assert b"following etcd" in follower.stderr.readline()
    scale(plane, 3)
    began = time.monotonic()
    plane.stop()
    stopped = time.monotonic()
    follower.send_signal(signal.SIGINT)
    assert not ctl.finish(follower).err
    first.stop()
    status, output = offline(first, "--restore", f"{nodes.directory}/etcd.backup")
    assert status == 0, output
    first.start()
    ctl("wait-ready --cluster")
    ready = time.monotonic()
    compared = ctl(f"compare --etcd {etcd.endpoints()}").out
    checked = time.monotonic()
    for member in etcd.members:
        member.kill_all()
    plane.start(",".join(member.url for member in members))
    install.tell(
        f"to Holdfast: {writer.pause_since(began):.1f} s without writes; {ready - stopped:.1f} s from SIGINT to three ready nodes, "
        f"{checked - ready:.1f} s for compare, and the rest for kube-apiserver; {compared.split(':')[0]}; load {os.getloadavg()[0]:.1f}"
    )
    return ctl, members


def start_etcd_above(nodes, revision):
    """Returns an empty etcd whose revisions begin above this one."""
    empty, back = (EtcdMember(nodes, name, {}, install.etcd()) for name in ("empty", "back"))
    nodes.all += [empty, back]
    snapshot, etcdutl = f"{nodes.directory}/empty.db", os.path.join(os.path.dirname(install.etcd()), "etcdutl")
    for member in (empty, back):
        member.options["initial-cluster"] = f"{member.id}=http://{member.peer}"
    empty.launch()
    wait_until(empty.leads, "an empty etcd")
    subprocess.run([install.etcdctl(), "--endpoints", empty.url, "snapshot", "save", snapshot], check=True)
    empty.kill_all()
    flags = {"name": back.id, "data-dir": back.data, "initial-cluster": back.options["initial-cluster"]}
    flags |= {"initial-advertise-peer-urls": f"http://{back.peer}", "bump-revision": revision + BUMP_MARGIN, "mark-compacted": "true"}
    subprocess.run([etcdutl, "snapshot", "restore", snapshot, *(f"--{name}={value}" for name, value in flags.items())], check=True)
    back.options["max-txn-ops"] = 100000
    back.launch()
    wait_until(back.leads, "the new etcd")
    return back


def move_back(nodes, plane, ctl, members, writer):
    plane.stop()
    plane.flags = ["--etcd-compaction-interval=0"]
    plane.start(",".join(member.url for member in members))
    etcd = start_etcd_above(nodes, requests.get(members[0].url + "/v1/kv?limit=1", timeout=START_SECONDS).json()["revision"])
    with open(f"{nodes.directory}/mirror.log", "wb") as log:
        command = [install.etcdctl(), "--endpoints", members[0].url, "make-mirror", etcd.url]
        mirror = subprocess.Popen(command, env=nodes.environment(), stdout=log, stderr=log)

    def differences():
        assert mirror.poll() is None
        out, _ = ctl.start(f"-o json compare --etcd {etcd.url} --values-only").communicate(timeout=START_SECONDS)
        return json.loads(out)["differences"]

    def count_copied():
        assert mirror.poll() is None
        time.sleep(0.5)
        return int(requests.post(etcd.url + "/v3/kv/range", json=COUNT_ALL, timeout=START_SECONDS).json().get("count", 0))

    wait_until(lambda: count_copied() >= OBJECTS and len(differences()) < 5, "the mirror's first copy", 3 * START_SECONDS)
    began = time.monotonic()
    plane.stop()
    wait_until(lambda: not differences(), "the mirror's last changes")
    mirror.terminate()
    mirror.wait()
    for member in members:
        member.kill_all()
    plane.start(etcd.url)
    install.tell(f"back to etcd: {writer.pause_since(began):.1f} s without writes; load {os.getloadavg()[0]:.1f}")


def test_a_control_plane_moves_and_goes_back(nodes):
    etcd = Etcd(nodes)
    # It compacts under the move. With an election, the controllers would end when it is away, and forget what they have seen.
    plane = ControlPlane(nodes, etcd.endpoints(), "--etcd-compaction-interval=10s")
    plane.start_controllers("--leader-elect=false")
    create_objects(plane)
    objects, writer = list_objects(plane), Writer(plane)

    ctl, members = move(nodes, plane, etcd, writer)
    assert list_objects(plane) == objects
    scale(plane, 5)
    install.tell(f"{OBJECTS} objects are equal, with their resourceVersions, and the same controllers have scaled a Deployment")

    move_back(nodes, plane, ctl, members, writer)
    mirrored = list_objects(plane)
    for before, after in zip(objects, mirrored):
        assert int(after["metadata"].pop("resourceVersion")) > int(before["metadata"].pop("resourceVersion"))
    assert mirrored == objects
    scale(plane, 7)
    install.tell("back in etcd they are equal but for higher resourceVersions, and the same controllers have scaled it again")
    writer.stopping = True
    writer.join()
