"""Patroni and etcd's client for Go keep their leases through an operator's acts that end logins, on the program etcd as on etcd 3.5."""

import base64
import json
import os
import signal
import subprocess
import time

import requests

import install
import programs
from clusters import Etcd
from etcd_users import User, b64, span
from install import tell
from launched import launch_cluster
from nodes import PATIENCE, bearer, read_text, wait_until
from patroni_test import FAULT_SECONDS, Patroni

TOKEN_SECONDS = 5
PAUSE_SECONDS = TOKEN_SECONDS + 3
# Patroni knows an error by its member `error`. Only Debian's build of etcd 3.5 leaves that out.
READ_DEBIANS_ERRORS = """
from patroni.dcs import etcd3
raise_for_data = etcd3._raise_for_data
etcd3._raise_for_data = lambda data, status=None: raise_for_data({"error": data.get("message")} | data, status)
"""


class Store:
    """Three members with the users root and app. Access control is still off."""

    def __init__(self, nodes, name):
        self.nodes, self.name = nodes, name
        if name == "etcd":
            self.members = Etcd(nodes, bcrypt_cost=4, auth_token_ttl=TOKEN_SECONDS).members
        else:
            self.members = launch_cluster(nodes, 3, "--bcrypt-cost=4", f"--auth-token-ttl={TOKEN_SECONDS}", "--holdfast-http-workers=4")
            assert all(len(member.http_workers()) == 4 for member in self.members)
        self.root = None
        User(self.members[0]).add("root")
        User(self.members[0]).add("app", ("READWRITE", "/service/", "/service0"), ("READWRITE", "a/", "a0"))

    def ask(self, path, **body):
        return User(self.members[0], self.root).must(path, **body)

    def endpoints(self):
        return ",".join(member.url for member in self.members)

    def enable_auth(self):
        self.ask("auth/enable")
        self.root = "root"

    def set_password(self, password):
        self.ask("auth/user/changepw", name="app", password=password)

    def remove_member(self):
        removed = self.members.pop()
        [listed] = [member for member in self.ask("cluster/member/list")["members"] if member["name"] == removed.id]
        wait_until(lambda: User(self.members[0], "root")("cluster/member/remove", ID=listed["ID"]) == "member not found", "the removal")


class Site(Store):
    """With a primary and a replica of Patroni."""

    def __init__(self, nodes, name):
        super().__init__(nodes, name)
        self.patronis, hosts = [], [member.http for member in self.members]
        prelude = READ_DEBIANS_ERRORS if name == "etcd" else None
        for role in "primary", "replica":
            self.patronis.append(Patroni(nodes, f"{name}-{role}", hosts, prelude, username="app", password="app-pw"))
            wait_until(lambda: self.patronis[-1].role() == role, f"the {role}", 120)
        self.leader = self.record_of("leader")

    def record_of(self, key):
        return self.ask("kv/range", **span(f"/service/test/{key}")).get("kvs", [None])[0]

    def signal_patronis(self, number):
        for patroni in self.patronis:
            patroni.process.send_signal(number)

    def rotate_password(self):
        for patroni in self.patronis:
            patroni.conf["etcd3"]["password"] = "new"
            patroni.write_conf()
        self.signal_patronis(signal.SIGHUP)
        self.set_password("new")

    def revoke_logins(self):
        if self.name != "etcd":
            token = User(self.members[0], "root").headers["Authorization"]
            assert requests.delete(self.members[0].url + "/v1/logins", headers=bearer(token), timeout=PATIENCE).ok

    def pause(self):
        self.signal_patronis(signal.SIGSTOP)
        time.sleep(PAUSE_SECONDS)
        self.signal_patronis(signal.SIGCONT)

    def is_unchanged(self):
        return [patroni.role() for patroni in self.patronis] == ["primary", "replica"] and self.record_of("leader") == self.leader

    def wait_until_all_see(self, mark):
        """Patroni reads from a cache, which its watch must still feed."""
        config = json.loads(base64.b64decode(self.record_of("config")["value"])) | {"mark": mark}
        self.ask("kv/put", key=b64("/service/test/config"), value=b64(json.dumps(config)))
        for patroni in self.patronis:
            url = f"http://{patroni.conf['restapi']['listen']}/config"
            wait_until(lambda url=url: f'"{mark}"' in requests.get(url, timeout=PATIENCE).text, f"{patroni.name} to see the change")


ACTS = {
    "auth enable": Site.enable_auth,
    "the same password": lambda site: site.set_password("app-pw"),
    "a new password": Site.rotate_password,
    "the removal of a member": Site.remove_member,
    "a pause beyond the time of the token": Site.pause,
    "the revocation of all logins, which etcd lacks": Site.revoke_logins,
}


def test_patroni_keeps_its_leader(nodes):
    sites = [Site(nodes, name) for name in ("etcd", "holdfast")]
    for name, act in ACTS.items():
        for site in sites:
            act(site)
        end = time.monotonic() + FAULT_SECONDS
        while time.monotonic() < end:
            assert [site.name for site in sites if not site.is_unchanged()] == [], f"the leader is lost after {name}"
            time.sleep(0.5)
        for site in sites:
            site.wait_until_all_see(name)
        tell(f"Patroni, {name}: the same primary and the same leader key, on both")


class GoClient:
    def __init__(self, store, lock):
        program = programs.build_go("login_ends", os.path.join(os.path.dirname(__file__), "login_ends.go"))
        self.store, self.lock = store, lock
        with open(os.path.join(store.nodes.directory, f"{store.name}-go.log"), "ab") as log:
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen([program, store.endpoints(), lock], env=store.nodes.environment(), text=True, **streams)
        wait_until(lambda: self.queued() == 2, "a holder and a waiter")

    def queued(self):
        return int(self.store.ask("kv/range", **span(self.lock + "/", self.lock + "0")).get("count", 0))

    def __call__(self, line=""):
        print(line, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def wait_for_event(self, value):
        self.store.ask("kv/put", key=b64("a/key"), value=b64(value))
        return wait_until(lambda: (seen := self().get("watch")) in (value, "closed") and seen, "an event")


def test_the_go_client_keeps_its_mutex_and_resumes_its_watch(nodes):
    """etcd lets a running watch go on in any case, and may fail a waiter for a lock once its token has ended."""
    stores = [Store(nodes, name) for name in ("etcd", "holdfast")]
    clients = {}
    for store in stores:
        # This client of 3.4 never sends a token if it has connected before. That of etcdctl 3.5 does.
        early = GoClient(store, "a/early")
        watched = os.path.join(nodes.directory, f"{store.name}-etcdctl.log")
        with open(watched, "wb") as log:
            command = [install.etcdctl(), f"--endpoints={store.endpoints()}", "--user=app:app-pw", "watch", "--rev=1", "a/key"]
            subprocess.Popen(command, env=nodes.environment(), stdout=log, stderr=log)
        for value, act in ("before", lambda: None), ("after", store.enable_auth):
            act()
            early.wait_for_event(value)
            wait_until(lambda value=value, watched=watched: value in read_text(watched), "the event at etcdctl")
        knowing, ignorant = GoClient(store, "a/knowing"), GoClient(store, "a/ignorant")
        store.set_password("app-pw")
        assert [client.wait_for_event("same") for client in (knowing, ignorant)] == ["same", "same"]
        knowing("new")
        store.set_password("new")
        assert knowing.wait_for_event("new") == "new"
        clients[store.name] = {"early": early, "knowing": knowing, "ignorant": ignorant}
    time.sleep(FAULT_SECONDS)
    for name, three in clients.items():
        for kind, client in three.items():
            tell(f"Go on {name}, the {kind} client: {client()}")
            assert (client()["session"], client.queued()) == ("alive", 2)
    knowing = clients["holdfast"]["knowing"]
    knowing("unlock")
    assert wait_until(lambda: (state := knowing()["lock"]) != "waits" and state, "the waiter") == "OK"
