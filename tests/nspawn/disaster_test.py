"""The backup of a cluster from holdfastctl init, under a real systemd, with a real MinIO and Prometheus.

It is set up by the manual, outlasts new machines, is missed when it ends, and brings the cluster back after the loss of all machines.

It prints how many commands the restore took, and how many writes were lost. It needs micromamba, for MinIO.
"""

import collections
import contextlib
import json
import os
import re
import signal
import textwrap
import time

import pytest
import requests

import install
from documents import read, scripts_of, section
from machine import Machine
from nodes import BUILD, PATIENCE, ROOT, Nodes, new_directory, read_text, wait_until
from s3_servers import BUCKET, KEY_ID, SECRET, Minio
from three_machines import DOMAIN, NETWORK, RUNBOOKS, repeated, site_of
from three_machines_test import start_as_the_package

BACKUP = "docs/operate/BACKUP.md"
NAMES = "kv1", "kv2", "kv3"
SET_UP_COMMANDS_MOST = 18
RECOVERY_COMMANDS_MOST = 5 + len(NAMES) - 1
LONG = 6 * PATIENCE
PROMETHEUS = "127.0.0.1:9090"  # in the site's network
WRITABLE = "/dev/shm /etc /home /mnt /opt /root /run /srv /tmp /usr/local /var"

Write = collections.namedtuple("Write", "key revision time")


class SiteMinio(Minio):
    """It listens on both addresses of the workstation, whose network has only the machines."""

    def prepare(self):
        command, variables = super().prepare()
        return [word.removeprefix("127.0.0.1") for word in command], variables


class Operator:
    """Types commands on the workstation, and counts them."""

    def __init__(self, site):
        self.site, self.lines = site, []

    def __call__(self, script):
        self.lines += [line.strip() for line in script.splitlines() if line.strip()]
        return self.site.run(script)

    def count_apart(self):
        """A line with both scp and ssh counts twice."""
        return len(self.lines) + sum(" && ssh " in line for line in self.lines)


class Writer:
    """An application that goes on trying when the cluster is gone."""

    def __init__(self, site):
        self.site, self.acknowledged, self.attempts = site, [], 0

    def __call__(self):
        key, self.attempts = f"shop/w{self.attempts:06}", self.attempts + 1
        if said := self.site.run(f"holdfastctl --config prod/shop/client.conf --timeout 5s -o json put {key} x 2>&- || true"):
            if revision := json.loads(said).get("revision"):
                self.acknowledged.append(Write(key, revision, time.monotonic()))


def script_of(document, heading, number=0):
    return textwrap.dedent(scripts_of(document, heading)[number]).replace("my-bucket", BUCKET)


def installations():
    return script_of("docs/operate/INSTALL.md", "Three machines", 1).splitlines()


def restore_and_check():
    return [script_of(BACKUP, "Restore a cluster made by init", number) for number in range(2)]


def check_backup(site):
    assert "the key opens its newest files" in site.run(restore_and_check()[1])


def ask_prometheus(query):
    """The values of the series; none while it does not answer."""
    with contextlib.suppress(requests.RequestException):
        answer = requests.get(f"http://{PROMETHEUS}/api/v1/query", {"query": query}, timeout=PATIENCE)
        answer.raise_for_status()
        return [float(series["value"][1]) for series in answer.json()["data"]["result"]]
    return []


def is_alerting():
    return ask_prometheus('ALERTS{alertname="HoldfastBackupEnded", alertstate=~"pending|firing"}') == [1]


def start_prometheus(site, operator, nodes):
    """The workstation has no user prometheus, and the folder `monitor` stands for /etc/prometheus."""
    (site.place / "monitor").mkdir()
    files = script_of("docs/operate/MONITORING.md", "Dashboard and alerts")
    operator(files.replace("-o prometheus ", "").replace("/etc/prometheus/", "monitor/"))
    operator("{ echo 'global: {evaluation_interval: 2s}'; cat prod/prometheus/prometheus.yml; } >monitor/prometheus.yml")
    site.env |= nodes.environment() | {"PATH": f"{ROOT}/build/prometheus/usr/bin:{site.env['PATH']}"}
    operator(f"prometheus --config.file=monitor/prometheus.yml --web.listen-address={PROMETHEUS} >prometheus.log 2>&1 &")
    wait_until(lambda: ask_prometheus("holdfast_backup_missing") == [0] * 3, "three scrapes", LONG)


def set_up(site, nodes):
    """The bucket and the packages are there before the first command."""
    s3, operator = SiteMinio(nodes), Operator(site)
    site.names.set(f"s3.{DOMAIN}", f"{NETWORK}.1")
    for name in NAMES:
        site.boot(name)
    init, installs, use = scripts_of("docs/operate/INSTALL.md", "Three machines")
    flags = re.search(r"add `(--backup .*?)`", section(read("docs/operate/INSTALL.md"), "Three machines"))[1]
    keys = f"aws_access_key_id = {KEY_ID}\\naws_secret_access_key = {SECRET}\\nendpoint_url = http://s3.{DOMAIN}:{s3.port}\\n"
    operator(f"(umask 077; printf '{keys}' >s3)")
    printed = operator(f"{init.strip()} {flags.replace('my-bucket', BUCKET)}")
    operator(installs + use)
    site.env["HOLDFAST_CONFIG"] = f"{site.place}/prod/admin/client.conf"
    operator(script_of("docs/operate/CERTIFICATES.md", "Connect an application"))
    start_prometheus(site, operator, nodes)
    assert "the key opens its newest files" in operator(re.search(r"To check the backup: (.*)", printed)[1])
    install.tell(f"the set-up took {operator.count_apart()} commands on {len(operator.lines)} lines")
    assert operator.count_apart() <= SET_UP_COMMANDS_MOST, operator.lines

    site.run("rm s3; holdfastctl --config prod/shop/client.conf put shop/color blue")
    site.run("holdfastctl --config prod/shop/client.conf get greeting", status=7)
    stored = re.findall(r"<Key>(.*?)</Key>", s3.ask("GET", "").stdout)
    assert {name.endswith(".age") for name in stored if not name.endswith("/heartbeat")} == {True}, stored


def refuse_a_restore_beside_the_cluster(site):
    machine = site.machines["kv1"]
    facts = "find /etc/holdfast -printf '%p %i\n' | sort; systemctl show -p MainPID holdfast"
    before = machine.must(facts)
    assert "a cluster is still serving" in site.run(restore_and_check()[0], status=1)
    assert machine.must(facts) == before


def rebuild_each_machine(site):
    for name in NAMES:
        site.boot(name)
        if name == "kv1":
            site.run("holdfastctl put elected yes")
            refuse_a_restore_beside_the_cluster(site)
        installation, ready, _ = script_of(RUNBOOKS, "Replace a dead node").replace("kv3", name).splitlines()
        site.run(f"{installation}\n{ready}")
        site.wait_voters(3)
        site.run(f"holdfastctl put rebuilt/{name} yes")
        check_backup(site)
    wait_until(lambda: ask_prometheus("up") == [1] * 3, "scrapes of the new machines", LONG)
    assert ask_prometheus("max(max_over_time(holdfast_backup_missing[1h]))") == [0] and not is_alerting()
    assert not backup_findings(site)


def backup_findings(site):
    found = json.loads(site.run("holdfastctl -o json doctor --read-only 2>&- || true"))["findings"]
    return {finding["code"] for finding in found if "backup" in finding["code"]}


def end_the_backup_and_bring_it_back(site):
    for machine in site.machines.values():
        machine.must("sed -i '/^# BEGIN SHARED/,/^# END SHARED/d' /etc/holdfast/node/holdfast.conf && systemctl reload holdfast")
    wait_until(lambda: backup_findings(site) == {"backup_ended"}, "doctor's finding", LONG)
    assert "the cluster had a continuous backup" in site.run("holdfastctl doctor", status=9)
    wait_until(is_alerting, "the alert", LONG)
    site.run("holdfastctl put unprotected yes")

    site.install_as_printed(site.run("holdfastctl init prod"))
    check_backup(site)
    wait_until(lambda: ask_prometheus("holdfast_backup_missing") == [0] * 3 and not is_alerting(), "the end of the alert", LONG)
    assert not backup_findings(site)


def shipped_revision(site):
    metrics = site.run(f"curl -sS --cacert prod/admin/ca.crt https://kv1.{DOMAIN}:8443/metrics")
    return float(re.search(r"^holdfast_backup_point_revision (\S+)", metrics, re.MULTILINE)[1])


def destroy_all_machines(site):
    """Returns the acknowledged writes, and the last revision that the cluster has reported as shipped."""
    writer = Writer(site)
    with repeated(writer):
        wait_until(lambda: len(writer.acknowledged) >= 50, "fifty writes", LONG)
        wait_until(lambda: shipped_revision(site) >= writer.acknowledged[49].revision, "their upload", LONG)
        # The disaster is to come at any time between two uploads.
        wanted = len(writer.acknowledged) + 30
        wait_until(lambda: len(writer.acknowledged) >= wanted, "more writes", LONG)
        promised = shipped_revision(site)
        for machine in site.machines.values():
            os.kill(machine.first_pid, signal.SIGKILL)  # all its processes end with it, and its disk is in memory
    return writer.acknowledged, promised


def copies_of(secret, machine):
    in_journal = ["the journal"] * (secret in machine.must("journalctl --all -o cat"))
    return machine.run(f"grep -rlsF -D skip -f - {WRITABLE}", secret).stdout.split() + in_journal


def lose_all_and_recover(site):
    earlier = site.run("holdfastctl list").split()
    writes, promised = destroy_all_machines(site)
    for name in NAMES:
        site.boot(name)
    operator, (restore, check) = Operator(site), restore_and_check()
    print(operator(restore))
    operator("\n".join(installations()[1:]))
    assert "the key opens its newest files" in operator(check)
    install.tell(f"the recovery took {len(operator.lines)} command lines, or {operator.count_apart()} commands if scp and ssh count apart")
    assert len(operator.lines) <= RECOVERY_COMMANDS_MOST, operator.lines

    site.wait_voters(3)
    for name in NAMES:
        keys = set(site.run(f"holdfastctl -e {name}.{DOMAIN}:8443 list").split())
        lost = [write for write in writes if write.key not in keys]
        assert keys >= set(earlier) and lost == writes[len(writes) - len(lost) :] and all(write.revision > promised for write in lost)
    seconds = writes[-1].time - lost[0].time if lost else 0
    install.tell(f"the last {len(lost)} of {len(writes)} acknowledged writes were lost, which span {seconds:.1f} s")
    assert site.run("holdfastctl --config prod/shop/client.conf get shop/color").strip() == "blue"
    assert not backup_findings(site)

    secret = re.search(r"AGE-SECRET-KEY-\w+", read_text(site.place / "prod/backup.key"))[0]
    for machine in site.machines.values():
        assert copies_of(secret, machine) == []
    # The search can fail.
    machine.write("/root/forgotten", secret)
    assert copies_of(secret, machine) == ["/root/forgotten"]


@pytest.fixture
def nodes():
    """MinIO and Prometheus end with it."""
    install.minio()  # the site's network has no way out
    made = Nodes(new_directory())
    yield made
    made.close()


def test_the_backup_outlasts_its_machines_and_brings_the_cluster_back(root, nodes, tmp_path):
    with site_of(tmp_path, BUILD, lambda name: Machine(place=tmp_path / name), start_as_the_package) as site:
        set_up(site, nodes)
        rebuild_each_machine(site)
        end_the_backup_and_bring_it_back(site)
        lose_all_and_recover(site)


def test_install_lets_the_service_write_to_a_target_outside_var_backups(root, tmp_path):
    with Machine(place=tmp_path) as machine:
        machine.write("/etc/hosts", "127.0.0.1 localhost\n")
        machine.must("systemd-sysusers && install -d -o holdfast /srv/first /srv/second && holdfastctl init /root/prod localhost")
        for target, verb in ("/srv/first", "started"), ("/srv/second", "restarted"):
            assert target not in machine.must("systemctl show -p ReadWritePaths holdfast")
            machine.must(f"holdfastctl init /root/prod --backup {target}")
            assert f"and {verb}" in machine.must("holdfastctl install /root/prod/localhost")
            machine.must(f"holdfastctl wait-ready --timeout 3m && holdfastctl put {verb} yes")
            assert "the key opens" in machine.must(f"holdfastctl backup --check {target} --identity /root/prod/backup.key --timeout 3m")
        assert "and reloaded" in machine.must("holdfastctl install /root/prod/localhost")
