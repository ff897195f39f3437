"""The package holdfast-etcd in the place of Debian's etcd-server.

It is tried alone, and after etcd-server with its purge and a reboot. On three machines it runs below Patroni, and in an upgrade from
the newest release or from FROM=COMMIT.
"""
# needs: documents

import contextlib
import os
import re
import tempfile
import time

import pytest

from packages import FROM, Debian, packages_of  # first: it sets the path

from documents import read
from install import postgresql
from nodes import Nodes, free_port, wait_until
from scenario import run_scenario

OURS = ["holdfast-etcd"]
DEFAULTS = "/etc/default/etcd"


def test_an_installation_serves_etcdctl_and_a_purge_keeps_the_data():
    with Debian("etcd-alone") as debian:
        debian.must("apt-get install etcd-client")
        debian.install("HEAD", OURS)
        assert debian.must("etcdctl put color red") == "OK\n" and "Holdfast" in debian.must("etcd --version")
        before = debian.pid("etcd")
        debian.install("HEAD", OURS)
        assert debian.pid("etcd") not in (0, before)
        assert "is kept" in debian.must("apt-get purge holdfast-etcd 2>&1") and debian.run("pgrep holdfast").returncode == 1
        debian.install("HEAD", OURS)
        assert debian.must("etcdctl get --print-value-only color") == "red\n"


@pytest.mark.parametrize("earlier", FROM)
def test_an_upgrade_keeps_the_data_the_settings_and_the_service(earlier):
    if not any(packages_of(earlier).glob("holdfast-etcd_*.deb")):
        pytest.skip(f"not applicable: {earlier} has no holdfast-etcd")
    with contextlib.ExitStack() as stack:
        hosts, urls = three_machines(stack)
        for host in hosts:
            host.must("apt-get install etcd-client")
            host.install(earlier, OURS)
        wait_until_active(hosts)
        etcdctls = [f"etcdctl --endpoints {client}" for client, _ in urls.values()]
        hosts[0].must(f"{etcdctls[0]} put k old")
        members = hosts[0].must(f"{etcdctls[0]} member list")
        for number, (host, etcdctl) in enumerate(zip(hosts, etcdctls)):
            settings = host.must("cat /etc/default/etcd")
            assert host.runs(earlier, "etcd")
            host.install("HEAD", OURS)
            assert host.runs("HEAD", "etcd") and host.must("systemctl is-active etcd; systemctl is-enabled etcd") == "active\nenabled\n"
            assert host.must("cat /etc/default/etcd") == settings
            host.must(f"{etcdctl} put k{number} {number}")
        for host, etcdctl in zip(hosts, etcdctls):
            assert host.must(f"{etcdctl} get --prefix --print-value-only k; {etcdctl} member list") == "old\n0\n1\n2\n" + members


def test_the_purge_of_the_replaced_package_costs_nothing(root):
    packages_of("HEAD")
    etcdctl = "etcdctl --endpoints 127.0.0.1:3379"
    with Debian("etcd-replaced", root=root) as debian:
        debian.must("echo 127.0.0.1 localhost >>/etc/hosts; apt-get install etcd-server etcd-client")
        debian.must("for u in LISTEN ADVERTISE; do echo ETCD_${u}_CLIENT_URLS=http://127.0.0.1:3379; done >>/etc/default/etcd")
        debian.must(f"systemctl restart etcd; {etcdctl} put shape round")
        before = debian.must("id etcd; cat /etc/default/etcd")
        debian.install("HEAD", OURS)
        debian.must(f"{etcdctl} put color red; apt-get purge etcd-server")
        assert debian.run("dpkg -s etcd-server").returncode == 1
    with Debian("etcd-rebooted", root=root) as debian:
        assert debian.must(f"{etcdctl} get --print-value-only color") == "red\n" and debian.runs("HEAD", "etcd")
        assert debian.must(f"{etcdctl} get --print-value-only shape") == "round\n"
        assert debian.must("id etcd; cat /etc/default/etcd") == before


def run_etcd_with_settings(debian):
    debian.must("echo 127.0.0.1 localhost >>/etc/hosts; apt-get install etcd-server etcd-client")
    debian.must(f"echo ETCD_DATA_DIR=/var/lib/etcd/a >>{DEFAULTS} && systemctl restart etcd && etcdctl put color red")
    return debian.must(f"cat {DEFAULTS}")


def unpack_only(debian):
    package = f"/debs/{packages_of('HEAD').name}/holdfast-etcd_*.deb"
    debian.must(f'apt-get satisfy "$(dpkg-deb -f {package} Depends)" && dpkg --remove etcd-server && dpkg --unpack {package}')
    return package


def test_a_reboot_in_the_middle_of_the_installation_keeps_the_settings(root):
    with Debian("etcd-unpacked", root=root) as debian:
        settings = run_etcd_with_settings(debian)
        package = unpack_only(debian)
    with Debian("etcd-unconfigured", root=root) as debian:
        assert debian.must("systemctl start etcd && etcdctl get --print-value-only color") == "red\n"
        debian.must(f"etcdctl put color blue && dpkg --install {package}")
        assert debian.must(f"etcdctl get --print-value-only color && cat {DEFAULTS}") == "blue\n" + settings


@pytest.mark.parametrize("end", ["--configure", "--remove"])
def test_an_edit_in_the_middle_of_the_installation_is_kept(end):
    with Debian("etcd-edited") as debian:
        run_etcd_with_settings(debian)
        unpack_only(debian)
        debian.must(f"echo ETCD_LOG_LEVEL=warn >>{DEFAULTS} && dpkg --force-confold {end} holdfast-etcd")
        assert debian.must(f"grep ^ETCD {DEFAULTS}") == "ETCD_DATA_DIR=/var/lib/etcd/a\nETCD_LOG_LEVEL=warn\n"


def test_the_way_back_to_etcd_asks_nothing_and_keeps_the_settings():
    with Debian("etcd-back") as debian:
        settings = run_etcd_with_settings(debian)
        debian.install("HEAD", OURS)
        debian.must("dpkg --purge etcd-server && etcdctl snapshot save /tmp/back.db && systemctl stop etcd")
        debian.must("cd /var/lib/etcd && rm -r a && etcdctl snapshot restore /tmp/back.db --data-dir a && chown -R etcd a")
        debian.must(re.search("`apt (install .*etcd-server)`", read("docs/move/FROM-ETCD.md")).expand(r"apt-get \1"))
        assert debian.must(f"systemctl start etcd && etcdctl get --print-value-only color && cat {DEFAULTS}") == "red\n" + settings


def test_an_upgrade_reports_a_node_that_is_still_starting():
    with Debian("etcd-starting") as debian:
        peer = "http://127.0.0.1:2380"
        members = f"a={peer},b=http://127.0.0.1:2381"
        debian.write(DEFAULTS, f"ETCD_NAME=a\nETCD_INITIAL_ADVERTISE_PEER_URLS={peer}\nETCD_INITIAL_CLUSTER={members}\n")
        debian.install("HEAD", OURS)
        before = debian.pid("etcd")
        assert "may run the old version" in debian.install("HEAD", OURS) and debian.pid("etcd") == before != 0


@pytest.mark.parametrize("step", ["installation", "restart"])
@pytest.mark.parametrize("way_out", ["systemctl stop etcd", "systemctl disable etcd", f"echo >{DEFAULTS}"])
def test_dpkg_fails_until_the_node_is_back_or_given_up(step, way_out):
    with Debian("etcd-failing") as debian:
        if step == "restart":
            debian.install("HEAD", OURS)
        debian.write(DEFAULTS, "ETCD_HEARTBEAT_INTERVAL=x\n")
        with pytest.raises(AssertionError):
            debian.install("HEAD", OURS)
        assert f"is not ready after its {step}" in debian.must("! dpkg --configure -a 2>&1")
        debian.must(f"{way_out} && dpkg --configure -a")
        assert (debian.pid("etcd") == 0) == way_out.startswith("systemctl")


def three_machines(stack, *packages):
    """Returns them, and the client and peer URL of each."""
    urls = {name: [f"http://127.0.0.1:{free_port()}" for _ in range(2)] for name in ("a", "b", "c")}
    members = ",".join(f"{name}={peer}" for name, (_, peer) in urls.items())
    hosts = [stack.enter_context(Debian(f"etcd-{name}", online=True)) for name in urls]
    for host, (name, (client, peer)) in zip(hosts, urls.items()):
        variables = {"NAME": name, "LISTEN_CLIENT_URLS": client, "ADVERTISE_CLIENT_URLS": client, "LISTEN_PEER_URLS": peer,
                     "INITIAL_ADVERTISE_PEER_URLS": peer, "INITIAL_CLUSTER": members}
        if packages:
            host.must(f"systemctl mask etcd; apt-get install {' '.join(packages)}; systemctl unmask etcd")
        host.write("/etc/default/etcd", "".join(f'ETCD_{key}="{value}"\n' for key, value in variables.items()))
    return hosts, urls


def wait_until_active(hosts):
    wait_until(lambda: all(host.run("systemctl is-active etcd").returncode == 0 for host in hosts), "etcd.service on every machine")


def test_three_machines_swap_the_package_one_by_one():
    """SWAP_PAUSE=600 waits that many seconds between two machines."""
    with contextlib.ExitStack() as stack:
        hosts, urls = three_machines(stack, "etcd-server", "etcd-client")
        for host in hosts:
            host.must("systemctl enable --now --no-block etcd")
        etcdctl, pids = f"etcdctl --endpoints {urls['b'][0]}", []
        wait_until_active(hosts)
        members = hosts[0].must(f"{etcdctl} member list")
        for number, host in enumerate(hosts):
            time.sleep(int(os.environ.get("SWAP_PAUSE", "0")) if number else 0)
            host.install("HEAD", OURS)
            status = "running with" if number else "waits until a majority"
            wait_until(lambda h=host, s=status: s in h.must("systemctl show -p StatusText etcd"), status)
            wait_until(lambda h=host, n=number: h.run(f"{etcdctl} put k{n} {n}").returncode == 0, "a write")
            pids.append(host.pid("etcd"))
        assert all(host.runs("HEAD", "etcd") for host in hosts) and [host.pid("etcd") for host in hosts] == pids
        assert hosts[0].must(f"{etcdctl} get --prefix --print-value-only k; {etcdctl} member list") == "0\n1\n2\n" + members


def test_three_machines_form_a_cluster_by_their_defaults_and_serve_patroni():
    with contextlib.ExitStack() as stack:
        hosts, urls = three_machines(stack)
        for host in hosts:
            host.install("HEAD", OURS)
        wait_until_active(hosts)
        nodes = Nodes(stack.enter_context(tempfile.TemporaryDirectory(prefix="hf-")))
        stack.callback(nodes.clean_up)
        os.chmod(nodes.directory, 0o755)
        addresses = ",".join(client.removeprefix("http://") for client, _ in urls.values())
        assert run_scenario(nodes, "patroni.sh", f"etcd://{addresses}", BIN="/usr/bin", PGBIN=postgresql(nodes)) == 4
