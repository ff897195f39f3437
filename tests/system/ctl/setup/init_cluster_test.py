"""Clusters from holdfastctl init, with real nodes. tests/nspawn/three_machines.py has them under systemd."""
# needs: documents

import contextlib
import shutil
import socket
import ssl
import subprocess

import pytest
import requests

from documents import scripts_of
from kits import Kit
from monitoring_test import PATH
from nodes import PATIENCE, free_port, wait_until
from offline import offline, wrong_clock


def knock_at_peer_port(kit, stem):
    """With TLS 1.3, a client learns of its refusal only when it reads. The verifier is as strict as that of Python 3.13."""
    context = ssl.create_default_context(cafile=kit.path / "admin/ca.crt")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    context.load_cert_chain(kit.path / f"{stem}.crt", kit.path / f"{stem}.key")
    with context.wrap_socket(socket.create_connection(("127.0.0.1", kit.peer_port), PATIENCE), server_hostname="127.0.0.1") as peer:
        peer.recv(1)


@pytest.mark.smoke
def test_a_client_has_only_its_grants_and_is_no_peer(nodes):
    kit = Kit(nodes).up()
    script = "".join(scripts_of("docs/operate/CERTIFICATES.md", "Connect an application"))
    script = script.replace("kv1.example.com:8443", f"localhost:{kit.port}")
    assert subprocess.check_output(["bash", "-ec", script], cwd=nodes.directory, env=kit.env, text=True).count("blue") == 2
    kit("--config prod/shop/client.conf lock shop/job -- true")
    kit("--config prod/shop/client.conf lock other -- true", status=7)
    etcdctl = f"etcdctl --endpoints https://localhost:{kit.port} --cacert ca.crt --cert client.crt --key client.key"
    for words in "user add ops:secret", "role add root", "user grant-role ops root":
        subprocess.run(f"{etcdctl} {words}".split(), cwd=kit.path / "admin", check=True)
    names = ["ops", "localhost", "127.0.0.4", "node", "admin.", "holdfast"]
    for name in names:
        kit(f"cert client prod {name}")
    for name in "shop", "prometheus", *names:
        for line in "access list", "get other":
            kit(f"--config prod/{name}/client.conf {line}", status=7)
    for name in "admin", "shop", "prometheus", *names:
        with pytest.raises(ssl.SSLError, match="UNKNOWN_CA"):
            knock_at_peer_port(kit, f"{name}/client")
    knock_at_peer_port(kit, "127.0.0.2/node")
    admin = {"verify": kit.path / "admin/ca.crt", "cert": (kit.path / "admin/client.crt", kit.path / "admin/client.key")}
    assert requests.get(f"https://localhost:{kit.port}/set?key=a&val=b", timeout=PATIENCE, **admin).status_code == 404


def add_client(kit, words):
    """Runs cert client, and the command that it prints."""
    kit(kit(f"cert client prod {words}").out.splitlines()[1].removeprefix("  holdfastctl "))


def test_a_reissued_name_does_not_revive_the_removed_certificate(nodes):
    kit = Kit(nodes, 1).up()
    add_client(kit, "bob")
    shutil.copytree(kit.path / "bob", kit.path.with_name("leaked"))
    kit("--config leaked/client.conf put bob/a 1")
    kit("access delete bob --yes")
    kit("cert remove prod bob")
    add_client(kit, "bob")
    kit("cert renew prod")
    assert kit("--config prod/bob/client.conf get bob/a").out == "1"
    kit("--config leaked/client.conf get bob/a", status=7)


def test_the_command_that_it_shows_lets_a_client_lock(nodes):
    kit = Kit(nodes, 1).up()
    kit(kit.on_terminal("cert client prod shop").splitlines()[1].removeprefix("  holdfastctl "))
    kit("--config prod/shop/client.conf lock shop/job -- true")
    assert " access set app read,write:app/ locks,write:app/ --certificate-name " in kit("cert client prod app").out


def test_the_token_of_a_short_lived_client_ends_with_its_certificate(nodes):
    kit = Kit(nodes, 1).up()
    add_client(kit, "contractor --days 7")
    add_client(kit, "shop")
    kit("put contractor/a 1")
    kit("put shop/a 1")

    def status(name):
        bearer = {"Authorization": f"Bearer {(kit.path / name / 'token').read_text().strip()}"}
        url = f"https://localhost:{kit.port}/v1/kv/{name}/a"
        return requests.get(url, headers=bearer, verify=kit.path / "admin/ca.crt", timeout=PATIENCE).status_code

    for clock, expected in ("+167h", 200), ("+169h", 401):
        kit.running["127.0.0.1"].stop()
        kit.running["127.0.0.1"].start(**wrong_clock(clock))
        wait_until(lambda: status("shop") == 200, "the permanent token to work")
        assert status("contractor") == expected


def test_access_set_names_what_it_drops_and_keeps_the_first_admins(nodes):
    kit = Kit(nodes, 1).up()
    for name in "admin", "nodes":
        linked = kit.json(f"access show {name}")["certificate"]
        assert "warning" not in kit(f"access set {name} --admin").err and kit.json(f"access show {name}")["certificate"] == linked
    for _ in range(2):
        assert "warning" not in kit("access set shop read:a --certificate-name shop").err
    assert "no longer linked to the certificate shop" in kit("access set shop read:a read:b").err
    assert "lost all its own permissions" in kit("access set shop --certificate-name shop").err


def test_prometheus_scrapes_all_nodes_with_its_file(nodes):
    kit, address = Kit(nodes).up(), f"127.0.0.1:{free_port()}"
    conf = kit.path / "prometheus/prometheus.yml"
    conf.write_text(conf.read_text().replace("15s", "1s"))
    command = ["prometheus", f"--config.file={conf}", f"--web.listen-address={address}", "--log.level=warn"]

    def health():
        with contextlib.suppress(requests.RequestException):
            return [t["health"] for t in requests.get(f"http://{address}/api/v1/targets", timeout=PATIENCE).json()["data"]["activeTargets"]]

    with subprocess.Popen(command, cwd=nodes.directory, env=PATH | nodes.environment()) as prometheus:
        try:
            wait_until(lambda: health() == ["up"] * 3, "three scrapes")
        finally:
            prometheus.kill()


def test_no_step_of_a_new_ca_goes_ahead_of_a_node(nodes):
    kit = Kit(nodes).up()
    kit("cert replace-ca prod add")
    for step in "replace-ca prod switch", "replace-ca prod finish", "check prod":
        kit.update("127.0.0.1", "127.0.0.2")
        assert "127.0.0.3" in kit(f"cert {step}", status=9).err
        kit.update("127.0.0.3")
        kit(f"cert {step}")
    kit("put a 1")
    assert not list(kit.path.glob(".*"))


def test_the_check_tells_certificates_of_equal_expiry_apart(nodes):
    kit = Kit(nodes, 1).up()
    for _ in range(2):
        kit("cert renew prod --days 3650")
        assert "its certificate differs" in kit("cert check prod", status=9).err
        kit.running["127.0.0.1"].stop()
        kit.copy_folder("127.0.0.1")
        kit.running["127.0.0.1"].start()
        kit("cert check prod")
    assert "switch" in kit("cert replace-ca prod add --days 30", status=2).err


def test_one_node_grows_to_three_and_its_founder_can_be_replaced(nodes):
    kit = Kit(nodes, 1).up()
    shutil.rmtree(kit.path / "admin")
    kit("cert renew prod admin")
    kit("put a 1")
    for host in "127.0.0.2", "127.0.0.3":
        kit(f"cert node prod {host}")
        kit.node(host).start()
    kit.wait_voters(3)
    first = kit.running["127.0.0.1"]
    first.stop()
    shutil.rmtree(first.data)
    kit.node(first.id).start()
    assert kit(f"-e 127.0.0.1:{kit.port} get a").out == "1"


@pytest.mark.parametrize("way", ["restore", "recovery"])
def test_the_same_folders_serve_after_a_disaster(nodes, way):
    kit = Kit(nodes).up()
    kit("put a 1")
    kit(f"-e 127.0.0.2:{kit.port} backup --level linearizable saved")
    a, b, c = kit.running.values()
    for node in a, b, c:
        node.kill_all()
        if node is not b or way == "restore":
            shutil.rmtree(node.data)
    status, said = offline(b, *(["--restore", f"{nodes.directory}/saved"] if way == "restore" else ["--recover-alone", "--yes"]))
    assert status == 0, said
    for node in b, a, c:
        node.start()
    kit.wait_voters(3)
    assert kit("get a").out == "1"
    assert "bootstrap is ignored" not in b.log()


def test_empty_founders_wait_for_a_later_node_that_has_the_data(nodes):
    kit = Kit(nodes).up()
    founders = list(kit.running.values())
    kit("put a 1")
    kit("cert node prod 127.0.0.4")
    later = kit.node("127.0.0.4").start()
    kit.wait_voters(4)
    later.stop()
    for node in founders:
        node.kill_all()
        shutil.rmtree(node.data)
        kit.copy_folder(node.id)
    for node in founders:
        node.start()
    wait_until(lambda: "formed yet: 127.0.0.4 does not respond" in "".join(kit("status", status=9)[:2]), "the founders to wait")
    assert offline(later, "--recover-alone", "--yes")[0] == 0
    later.start()
    for node in founders:
        node.stop()
        node.start()
    kit.wait_voters(4)
    assert kit("get a").out == "1"


def test_a_node_that_is_added_before_the_first_start_is_a_member_too(nodes):
    kit = Kit(nodes)
    kit.hosts.append("127.0.0.4")
    kit("cert node prod 127.0.0.4")
    kit.up().wait_voters(4)
