"""Patroni keeps the state of a PostgreSQL cluster in Holdfast, through etcd's JSON gateway or Consul's API.

short_test.py has the switchover and failover through the gateway.

When members are killed or cut off, there are never two primaries, and no failover that etcd does not have.
"""

import contextlib
import json
import os
import shutil
import subprocess
import time

import psycopg2
import requests

from clusters import Etcd, Holdfast
from etcd_members import call
from etcd_users import b64
from install import postgresql, tell
from nodes import PATIENCE, free_port, wait_until
from partition import Network
from scenario import run_scenario

TTL = 20
# Longer than the lease of the primary, so a failover would show.
FAULT_SECONDS = TTL + 8
# A primary that is cut off in the middle of its loop retries each remaining call in full before it demotes itself, on any store.
DEMOTION_TTL = 60


def test_switchover_and_failover_through_the_api_of_consul(nodes):
    follower = Holdfast(nodes, consul=True).followers()[0]
    assert run_scenario(nodes, "patroni.sh", f"consul://{follower.consul}", BIN="/usr/bin", PGBIN=postgresql(nodes)) == 4


class Patroni:
    def __init__(self, nodes, name, hosts, prelude=None, network=None, **login):
        """`prelude` is Python that runs before Patroni. Other members reach it through `network`."""
        self.name, self.port, folder = name, free_port(), os.path.join(nodes.directory, name)
        rest, address = f"127.0.0.1:{free_port()}", f"127.0.0.1:{self.port}"
        users = {"superuser": {"username": "postgres", "password": "p"}, "replication": {"username": "copy", "password": "p"}}
        database = {"listen": address, "connect_address": address, "data_dir": f"{folder}/data", "bin_dir": postgresql(nodes)}
        database |= {"pgpass": f"{folder}/pgpass", "basebackup": {"checkpoint": "fast"}, "authentication": users}
        database |= {"parameters": {"unix_socket_directories": folder, "fsync": "off", "shared_buffers": "8MB"}}
        conf = {"scope": "test", "name": name, "etcd3": {"hosts": hosts, **login}, "postgresql": database, "watchdog": {"mode": "off"}}
        conf |= {"restapi": {"listen": rest, "connect_address": network.relay(self, rest) if network else rest}}
        conf |= {"bootstrap": {"dcs": {"ttl": TTL, "loop_wait": 2, "retry_timeout": 9}, "initdb": ["no-sync", {"auth": "trust"}]}}
        os.mkdir(folder)
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(folder, user)
        self.conf, self.path = conf, f"{folder}/patroni.yml"
        self.write_conf()
        environment = nodes.environment() | {"PATH": "/usr/bin:/bin", "HOME": folder}
        if prelude:
            environment["PYTHONPATH"] = folder
            with open(f"{folder}/sitecustomize.py", "w") as f:
                f.write(prelude)
        with open(folder + ".log", "wb") as log:
            self.process = subprocess.Popen(
                ["patroni", "patroni.yml"], cwd=folder, user=user, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def write_conf(self):
        with open(self.path, "w") as f:
            json.dump(self.conf, f)

    def pids(self):
        return [self.process.pid]

    def role(self):
        """As PostgreSQL itself tells it."""
        try:
            with contextlib.closing(psycopg2.connect(host="127.0.0.1", port=self.port, user="postgres", connect_timeout=10)) as db:
                cursor = db.cursor()
                cursor.execute("select pg_is_in_recovery()")
                return "replica" if cursor.fetchone()[0] else "primary"
        except psycopg2.Error:
            return "down"


class Site:
    """Three members of a store and two of Patroni, which reach the members and each other through a network that can be cut."""

    def __init__(self, nodes, store):
        self.network, self.patronis, self.hosts = Network(), [], []
        self.cluster = store(nodes, advertise=self.plug_in)
        for role in "primary", "replica":
            self.patronis.append(Patroni(nodes, f"{store.__name__}-{role}", self.hosts, network=self.network))
            self.network.parties.append(self.patronis[-1])
            wait_until(lambda: self.patronis[-1].role() == role, f"the {role}", 120)

    def plug_in(self, member):
        self.network.parties.append(member)
        self.hosts.append(self.network.relay(member, member.http))
        return self.hosts[-1], self.network.relay(member, member.peer)

    def primaries(self):
        return [patroni for patroni in self.patronis if patroni.role() == "primary"]

    def primary_with_replica(self):
        """By one look at each. A former primary of Patroni 3.0 that returns may overwrite the lock, so the roles can change again."""
        by_role = {patroni.role(): patroni for patroni in self.patronis}
        return by_role["primary"] if set(by_role) == {"primary", "replica"} else None

    def settle(self):
        self.network.heal()
        for member in self.cluster.members:
            if member.process.poll() is not None:
                member.start()
        self.cluster.wait_ready()
        self.primary = wait_until(self.primary_with_replica, "both roles", 120)

    def ttl_of_lock(self):
        member = self.cluster.members[0]
        locks = call(member, "kv/range", key=b64("/service/test/leader")).get("kvs")
        return int(call(member, "lease/timetolive", ID=locks[0]["lease"]).get("grantedTTL", 0)) if locks else 0

    def set_ttl(self, seconds):
        self.settle()
        rest = self.primary.conf["restapi"]["listen"]
        requests.patch(f"http://{rest}/config", json={"ttl": seconds}, timeout=PATIENCE).raise_for_status()
        wait_until(lambda: self.ttl_of_lock() == seconds, "the primary's new lease", 120)

    def member_of_primary(self):
        return wait_until(lambda: next((owner for caller, owner in self.network.links[::-1] if caller is self.primary), None))

    def isolate(self, member, *clients):
        others = [party for party in self.cluster.members + (self.patronis if clients else []) if party not in (member, *clients)]
        self.network.cut([member, *clients], others)


FAULTS = {
    "kill -9 of the leader": lambda site: site.cluster.kill_leader(),
    "kill -9 of the primary's member": lambda site: site.member_of_primary().kill_all(),
    "the leader is cut off": lambda site: site.isolate(site.cluster.leader()),
    "the primary's member is cut off": lambda site: site.isolate(site.member_of_primary()),
}


def observe(sites, seconds):
    """Returns for each site who has been the primary in turn: "old", "new" or "none". Ends early if all have a new one."""
    stories, end = [["old"] for _ in sites], time.monotonic() + seconds
    while time.monotonic() < end and any(story[-1] != "new" for story in stories):
        for site, story in zip(sites, stories):
            primaries = site.primaries()
            assert len(primaries) < 2, f"two primaries on {site.cluster.name}"
            now = "none" if not primaries else "old" if primaries[0] is site.primary else "new"
            story += [now] * (now != story[-1])
        time.sleep(0.2)
    return stories


def suffer(sites, name, fault, seconds):
    for site in sites:
        site.settle()
    for site in sites:
        fault(site)
    ours, theirs = observe(sites, seconds)
    tell(f"Patroni, {name}: the primary on Holdfast is {', '.join(ours)}; on etcd {', '.join(theirs)}")
    return ours, theirs


def test_faults_of_the_store_cause_no_more_failovers_than_on_etcd(nodes):
    """Both run at the same time, so they have the same load."""
    sites = [Site(nodes, store) for store in (Holdfast, Etcd)]
    for name, fault in FAULTS.items():
        ours, theirs = suffer(sites, name, fault, FAULT_SECONDS)
        assert set(ours) <= set(theirs), name
    for site in sites:
        site.set_ttl(DEMOTION_TTL)
    # This must cause a failover on both, which also shows that the cuts hold.
    stories = suffer(sites, "the leader and the primary are cut off", lambda site: site.isolate(site.cluster.leader(), site.primary), 180)
    assert [story[-1] for story in stories] == ["new", "new"]
    for site in sites:
        site.settle()
        site.network.close()
