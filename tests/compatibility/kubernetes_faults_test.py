"""Kubernetes 1.34 while the store's leader is killed and its members restart in turn, on Holdfast and on etcd 3.5.

Each object is created at step 0, and patched to steps 1 and 2. Every other one is then deleted. So a watcher knows which event
must come next. ConfigMaps are watched through kube-apiserver's cache, Events directly in the store.

The test fails for a lost object, a missed event, or more relists than on etcd.
"""

import concurrent.futures
import contextlib
import itertools
import json
import threading
import time

import requests

from clusters import Etcd, Holdfast
from control_plane import ControlPlane
from install import tell
from nodes import PATIENCE, wait_until

CORE = "/api/v1/namespaces/default"
LAST_STEP = 2
WRITES_BETWEEN_FAULTS = 100
SECONDS = 4 * PATIENCE
RESOURCES = {"configmaps": {}, "events": {"involvedObject": {"kind": "Pod", "name": "p", "namespace": "default"}}}


def step_of(item):
    return int(item["metadata"]["labels"]["step"])


def list_steps(plane, resource):
    """Returns {name: step}, and the resourceVersion."""
    answer = wait_until(lambda: plane.ask("GET", f"{CORE}/{resource}?labelSelector=step"), f"a list of {resource}", SECONDS).json()
    return {item["metadata"]["name"]: step_of(item) for item in answer["items"]}, answer["metadata"]["resourceVersion"]


class Writer:
    def __init__(self, plane, resource):
        self.url, self.fields, self.session = f"{plane.url}{CORE}/{resource}", RESOURCES[resource], plane.session()
        self.steps, self.writes, self.failures, self.longest_seconds = {}, 0, 0, 0
        self.stopped = threading.Event()

    def write(self, method, url, body, if_repeated=None):
        """Repeats the write until it is acknowledged. A failed one may have taken effect; then the next gets `if_repeated`."""
        began, headers = time.monotonic(), {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
        for attempt in itertools.count():
            answer = self.session.request(method, url, json=body, headers=headers, timeout=SECONDS)
            if answer.ok or (attempt > 0 and answer.status_code == if_repeated):
                break
            assert (answer.status_code >= 500 or answer.status_code == 429) and time.monotonic() < began + SECONDS, answer.text
            self.failures += 1
            time.sleep(0.1)
        self.writes += 1
        self.longest_seconds = max(self.longest_seconds, time.monotonic() - began)
        time.sleep(0.02)

    def run(self):
        for number in itertools.takewhile(lambda _: not self.stopped.is_set(), itertools.count()):
            name = f"o{number}"
            self.write("POST", self.url, {"metadata": {"name": name, "labels": {"step": "0"}}, **self.fields}, 409)
            for step in range(1, LAST_STEP + 1):
                self.write("PATCH", f"{self.url}/{name}", {"metadata": {"labels": {"step": str(step)}}})
            if number % 2:
                self.write("DELETE", f"{self.url}/{name}", None, 404)
            else:
                self.steps[name] = LAST_STEP


class Watcher:
    """Like an informer: it resumes a watch that has ended, and lists again only after 410 Gone."""

    def __init__(self, plane, resource):
        self.plane, self.resource, self.session = plane, resource, plane.session()
        self.steps, self.version = list_steps(plane, resource)
        self.events = self.relists = 0
        self.stopped = threading.Event()

    def take(self, kind, item):
        name, version = item["metadata"]["name"], item["metadata"]["resourceVersion"]
        assert int(version) > int(self.version), f"{kind} of {name} at {version} comes after {self.version}"
        before = {"ADDED": None, "MODIFIED": step_of(item) - 1, "DELETED": LAST_STEP}[kind]
        assert self.steps.get(name) == before and (kind != "ADDED" or step_of(item) == 0), f"an event before {kind} {item} is missing"
        if kind == "DELETED":
            del self.steps[name]
        else:
            self.steps[name] = step_of(item)
        self.version = version
        self.events += 1

    def follow(self):
        query = {"watch": 1, "labelSelector": "step", "resourceVersion": self.version, "timeoutSeconds": 10}
        with self.session.get(f"{self.plane.url}{CORE}/{self.resource}", params=query, stream=True, timeout=SECONDS) as answer:
            for event in map(json.loads, answer.iter_lines(chunk_size=None)) if answer.ok else []:
                if event["type"] != "ERROR":
                    self.take(event["type"], event["object"])
                elif event["object"]["code"] == 410:
                    self.steps, self.version = list_steps(self.plane, self.resource)
                    self.relists += 1

    def run(self):
        while not self.stopped.wait(0.1):
            with contextlib.suppress(requests.exceptions.ChunkedEncodingError):
                self.follow()


@contextlib.contextmanager
def running(clients):
    """Yields a function that raises what any of them has raised."""
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        futures = [pool.submit(client.run) for client in clients]
        try:
            yield lambda: [future.result() for future in futures if future.done()]
        finally:
            for client in clients:
                client.stopped.set()
    for future in futures:
        future.result()


def kill_the_leader(cluster, wait_writes):
    leader = cluster.kill_leader()
    wait_writes()
    leader.start()
    cluster.wait_ready()
    wait_writes()


def kill_the_leader_and_restart_all(cluster, wait_writes):
    kill_the_leader(cluster, wait_writes)
    cluster.restart_in_turn(wait_writes)


def write_under_faults(cluster, plane, faults, watchers, check_watchers):
    """Returns the writers, which have stopped."""
    writers = [Writer(plane, resource) for resource in RESOURCES]
    first = f"{CORE}/events?resourceVersion={watchers[0].version}&resourceVersionMatch=Exact"
    with running(writers) as check_writers:

        def wait_for(condition, what):
            wait_until(lambda: check_writers() or check_watchers() or condition(), what, SECONDS)

        def wait_writes():
            goals = [writer.writes + WRITES_BETWEEN_FAULTS for writer in writers]
            wait_for(lambda: all(writer.writes >= goal for writer, goal in zip(writers, goals)), "more writes")

        # As in any cluster that has run for a while, a quiet watch cannot resume at the revision where it began.
        wait_for(lambda: time.sleep(1) or plane.ask("GET", first).status_code == 410, "a compaction")
        faults(cluster, wait_writes)
    return writers


def check_the_controllers(plane):
    pod = {"metadata": {"labels": {"app": "after"}}, "spec": {"containers": [{"name": "c", "image": "none"}]}}
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "after"}}, "template": pod}
    url = f"{plane.url}/apis/apps/v1/namespaces/default/deployments"
    Writer(plane, "configmaps").write("POST", url, {"metadata": {"name": "after"}, "spec": spec}, 409)
    wait_until(lambda: len(plane.ask("GET", f"{CORE}/pods").json().get("items", [])) == 3, "the pods of a new Deployment", SECONDS)


def check_under(faults, cluster, plane):
    """Checks objects, events and the controllers. Returns the writers and the watchers, which have stopped."""
    watchers = [Watcher(plane, resource) for resource in RESOURCES]
    with running(watchers) as check_watchers:
        writers = write_under_faults(cluster, plane, faults, watchers, check_watchers)
        for resource, writer, watcher in zip(RESOURCES, writers, watchers):
            assert list_steps(plane, resource)[0] == writer.steps
            wait_until(lambda: check_watchers() or has_caught_up(watcher, writer), f"the last events of {resource}", SECONDS)
        check_the_controllers(plane)
    return writers, watchers


def count_relists(nodes, cluster):
    """Returns how often kube-apiserver's caches and the watchers have listed again."""
    plane = ControlPlane(nodes, cluster.endpoints(), "--etcd-compaction-interval=10s")
    plane.start_controllers()
    caches = plane.metric("apiserver_watch_cache_initializations_total")
    writers, watchers = check_under(kill_the_leader_and_restart_all, cluster, plane)
    by_caches = int(plane.metric("apiserver_watch_cache_initializations_total") - caches)
    by_watchers = sum(watcher.relists for watcher in watchers)
    tell(
        f"{cluster.name}: {sum(w.writes for w in writers)} writes, {sum(w.events for w in watchers)} events; "
        f"{sum(w.failures for w in writers)} requests failed, the slowest write took {max(w.longest_seconds for w in writers):.1f} s; "
        f"relists: {by_caches} by the {caches:.0f} caches, {by_watchers} by the watchers"
    )
    nodes.clean_up()
    return by_caches + by_watchers


def has_caught_up(watcher, writer):
    return watcher.steps == writer.steps and (watcher.relists > 0 or watcher.events == writer.writes)


def test_nothing_is_lost_and_no_more_is_listed_than_on_etcd(nodes):
    ours = count_relists(nodes, Holdfast(nodes))
    # kubeadm gives etcd this interval, which is also Holdfast's default.
    theirs = count_relists(nodes, Etcd(nodes, experimental_watch_progress_notify_interval="5s"))
    assert ours <= theirs
