"""holdfastctl install under a real systemd: the manual's procedures, and an operator's mistakes."""

import pytest

from machine import Machine
from nodes import BUILD
from three_machines import follow_the_manual, site_of

INSTALL = "holdfastctl install /root/prod/localhost"


def start_as_the_package(machine):
    machine.must("systemd-sysusers && systemctl enable --now holdfast")


def test_the_manual_sets_a_cluster_up_and_keeps_it_running(root, tmp_path):
    with site_of(tmp_path, BUILD, lambda name: Machine(place=tmp_path / name), start_as_the_package) as site:
        follow_the_manual(site)


@pytest.fixture
def host(root, tmp_path):
    with Machine(place=tmp_path) as machine:
        machine.write("/etc/hosts", "127.0.0.1 localhost\n")
        machine.must("holdfastctl init /root/prod localhost")
        yield machine


def refusal(host, command):
    """What a command says that must fail, and must touch neither the configuration nor the service."""
    facts = "find /etc/holdfast -printf '%p %i\n' | sort; systemctl show -p MainPID holdfast"
    before, done = host.must(facts), host.run(command)
    assert (done.returncode, host.must(facts)) == (1, before), done
    return done.stderr


@pytest.mark.parametrize("volume", ["true", "mkdir -p /var/lib/holdfast && mount -t tmpfs tmpfs /var/lib/holdfast"])
def test_data_is_set_aside_only_when_asked_and_stays_whole(host, volume):
    host.must(f"{volume}; hostname localhost")  # so the open node has the id of the new one
    start_as_the_package(host)
    host.must("holdfastctl put old value")
    for flag in "", "--keep-data":
        assert "--set-aside" in refusal(host, f"{INSTALL} {flag}")
    aside = host.must(f"{INSTALL} --set-aside").split("moved the old data to ")[1].split()[0]
    assert host.must("holdfastctl list") == ""
    host.must(f"systemd-run -p Type=notify holdfastd -c /dev/null --node-user holdfast --peer 127.0.0.1:9001 {aside}")
    assert host.must("holdfastctl -e http://127.0.0.1:8080 get old") == "value"


def test_no_wrong_folder_or_leftover_replaces_a_running_node(host):
    host.write("/etc/holdfast/conf.d/old.conf", "[node]\nid = n1\n")
    assert "old.conf:2 sets [node] id" in refusal(host, INSTALL)
    host.must(f"rm /etc/holdfast/conf.d/old.conf; umask 077; {INSTALL} && holdfastctl put a 1")
    assert "try sudo" in host.run("runuser -u nobody -- holdfastctl status").stderr
    assert "not a node's directory" in refusal(host, "holdfastctl install /root/prod")
    host.must("cd /root; holdfastctl init again localhost; holdfastctl cert node prod 127.0.0.2; cp -r prod/localhost cut; : >cut/node.key")
    assert "no private key" in refusal(host, "holdfastctl install /root/cut")
    assert "runs localhost of the same cluster" in refusal(host, "holdfastctl install --set-aside /root/prod/127.0.0.2")
    assert "another run of init" in refusal(host, "holdfastctl install /root/again/localhost")
    host.must("holdfastctl cert replace-ca /root/prod add && holdfastctl cert replace-ca /root/prod switch --unchecked")
    assert "skips a step" in refusal(host, INSTALL)
    host.must("holdfastctl install --keep-data /root/again/localhost")
    assert host.must("holdfastctl --config /root/again/admin/client.conf get a") == "1"
    host.must("rm -r /etc/holdfast && holdfastctl install --keep-data /root/again/localhost")
    assert host.must("holdfastctl get a") == "1"


def test_no_folder_leaves_the_data_or_an_option_behind_unnoticed(host):
    own = "printf '[node]\\ndata = /var/lib/holdfast/%s\\n' {} >>/root/{}/localhost/holdfast.conf".format
    again = "holdfastctl install --keep-data /root/again/localhost"
    host.must("cd /root; cp -r prod moved; holdfastctl init again localhost; printf '[log]\\njson = yes\\n' >>prod/localhost/holdfast.conf")
    host.must(f"{own('first', 'prod')}; {own('second', 'moved')}; {INSTALL} && holdfastctl put a 1")
    for command in again, "holdfastctl install /root/moved/localhost":
        assert "data is in /var/lib/holdfast/first" in refusal(host, command)
    assert "previously installed directory set [log] json" in host.must(f"{own('first', 'again')}; {again} 2>&1")
    assert host.must("holdfastctl get a") == "1"
