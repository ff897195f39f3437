"""Nodes with DNS names, and certificates that have no IP address: docs/operate/NAMES.md "The advertised address"."""
# tier: full
# needs: documents

import glob
import json
import os
import re
import ssl
import subprocess
import textwrap

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

import documents
from credentials import PEM, Authority, write_private
from ctl import Ctl
from nodes import PATIENCE, SUPERVISOR, free_port, port_of, read_text, wait_all_workers, wait_until

UNAVAILABLE = 5
WARNING = "does not cover the advertised address"


def run_daemon(nodes, *words):
    command = [SUPERVISOR, "--data", nodes.directory + "/data", *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=True)
    return done.stdout + done.stderr


def chosen(nodes, certificate, *words):
    """The address that a node with these flags would advertise, and whether -t warns of it."""
    words = ["--http-tls-certificate", certificate, "--http-tls-key", certificate, *words]
    address = re.search(r"^advertise = (.*)", run_daemon(nodes, *words, "-T"), re.MULTILINE)[1]
    tested = run_daemon(nodes, *words, "-t")
    assert "the configuration is good" in tested
    return address, f"{WARNING} {address}," in tested


@pytest.mark.parametrize(
    "covered, peer, host, warns",
    [
        ("kv1.corp.test", "kv1.corp.test", "kv1.corp.test", False),
        ("other.corp.test kv1.corp.test", "kv1.corp.test", "kv1.corp.test", False),
        ("*.corp.test", "kv1.corp.test", "kv1.corp.test", False),
        ("*.corp.test", "kv1.corp.test.", "kv1.corp.test.", False),
        ("kv1.corp.test", "kv1.corp.test.", "kv1.corp.test.", False),
        ("KV1.Corp.Test", "kv1.corp.test", "kv1.corp.test", False),
        ("kv1.corp.test", "KV1.CORP.TEST", "kv1.corp.test", False),
        ("127.0.0.2", "127.0.0.2", "127.0.0.2", False),
        ("::1", "[::1]", "[::1]", False),
        ("kv1.corp.test 127.0.0.1", "kv1.corp.test", "127.0.0.1", False),
        ("other.corp.test", "kv1.corp.test", "127.0.0.1", True),
        ("*.corp.test", "kv1.db.corp.test", "127.0.0.1", True),
        ("kv*.corp.test", "kv1.corp.test", "127.0.0.1", True),
        ("*.0.0.1", "kv1.corp.test", "127.0.0.1", True),
    ],
)
def test_the_peer_host_stands_in_only_if_it_alone_is_covered(nodes, covered, peer, host, warns):
    certificate = Authority(nodes).issue(*covered.split())
    address, warned = chosen(nodes, certificate, "--http", "127.0.0.1:8080, tls://127.0.0.1:8443", "--peer-advertise", f"{peer}:9000")
    assert (address.lower(), warned) == (f"https://{host}:8443", warns)


def test_a_common_name_counts_without_alternative_names(nodes):
    key = ec.generate_private_key(ec.SECP256R1())
    text = Authority(nodes).sign("kv1.corp.test", key, 1)
    text += key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()
    words = ["--http", "tls://:8443", "--id", "kv1", "--members", "kv1=kv1.corp.test:9000"]
    assert chosen(nodes, write_private(nodes.directory + "/pair", text), *words) == ("https://kv1.corp.test:8443", False)


@pytest.mark.parametrize("address, warns", [("https://proxy.corp.test:443", True), ("http://proxy.corp.test:80", False)])
def test_an_address_that_is_set_stays(nodes, address, warns):
    words = ["--http", "tls://:8443", "--peer-advertise", "kv1.corp.test", "--http-advertise", address]
    assert chosen(nodes, Authority(nodes).issue("kv1.corp.test"), *words) == (address, warns)


def test_a_node_that_is_told_to_join_only_its_own_name_waits_unless_it_was_given_that_address(nodes):
    node = nodes.node(peer_advertise="localhost:9000")
    node.https = f"127.0.0.1:{free_port()}"
    node.options["http-tls-certificate"] = node.options["http-tls-key"] = Authority(nodes).issue("localhost")
    node.options["join"] = f"https://localhost:{port_of(node.https)}"
    node.launch().wait_log("has not yet been added")
    assert node.stop() == 0
    node.options["http-advertise"] = node.options["join"]
    assert node.launch().wait_exit() == 78


@pytest.mark.parametrize(
    "listen, peer, host",
    [("", "10.0.0.3", "10.0.0.3"), ("", "[fd00::3]", "[fd00::3]"), ("", "127.0.0.2", "127.0.0.1"), ("127.0.0.1", "10.0.0.3", "127.0.0.1")],
)
def test_a_machine_without_an_address_advertises_the_host_of_its_peer_address(listen, peer, host):
    isolate = ["unshare", "--net", "--map-root-user"]
    if subprocess.run([*isolate, "true"], check=False).returncode != 0:
        pytest.skip("network namespaces are not permitted")
    flags = ["--id", "n", "--http", f"{listen}:8080", "--peer", ":9000", "--members", f"n={peer}:9000", "-T"]
    assert f"\nadvertise = {host}:8080\n" in subprocess.check_output([*isolate, SUPERVISOR, *flags], text=True, timeout=PATIENCE)


def findings_of(ctl):
    """Those of doctor about addresses and certificates; a busy machine causes others."""
    report = json.loads(ctl.start("-o json doctor --read-only").communicate(timeout=2 * PATIENCE)[0])
    return [f for f in report["findings"] if f["code"] in ("tls", "address_uncovered", "http_unreachable", "down", "no_place")]


class Named:
    """Three nodes that know their names only from [cluster] members. Each listens on an IP address, with TLS."""

    def __init__(self, nodes, names, prepare=lambda node: None, spell=lambda name: name):
        self.names, self.authority = names, Authority(nodes)
        self.all = [nodes.node(f"n{i}", cluster_tls_ca=self.authority.path, raft_election="1s") for i in (1, 2, 3)]
        for node in self.all:
            node.listen_host = names.new_address()
            node.peer = f"{spell(node.id + '.corp.test')}:{port_of(node.peer)}"
            node.https = f"{node.host}:{free_port()}"
            names.set(node.host, node.listen_host)
            self.certify(node, f"{node.id}.corp.test")
        for node in self.all:
            node.options["members"] = ", ".join(f"{n.id}={n.peer}" for n in self.all)
            node.options["config"] = write_private(node.data + ".conf", "")
            prepare(node)
            node.launch()
        self.ctl = Ctl(nodes)
        self.ctl.env["HOLDFAST_TLS_CA"] = self.authority.path
        self.ask(*self.all)("wait-ready --cluster")
        self.ctl("put color blue")

    def certify(self, node, *covered):
        node.options["http-tls-certificate"] = node.options["http-tls-key"] = self.authority.issue(*covered, path=node.data + ".https")

    def wait_certified(self, node):
        issued, address = read_text(node.options["http-tls-certificate"]), (node.listen_host, port_of(node.https))
        wait_all_workers(lambda: ssl.get_server_certificate(address, timeout=PATIENCE) in issued, f"the new certificate of {node.id}")

    def ask(self, *nodes):
        self.ctl.env["HOLDFAST_ENDPOINTS"] = ",".join(f"https://{n.https}" for n in nodes)
        return self.ctl

    def wait_listed(self, node, url, asked=None):
        ctl = self.ask(asked or node)
        wait_until(lambda: any(m["http"].lower() == url.lower() for m in ctl.json("members")["members"]), f"{url} among the members")

    def findings(self, *nodes):
        return findings_of(self.ask(*nodes))

    def expect_repair(self, node):
        node.launch()
        node.wait_log("are set aside|will not repair itself", 2 * PATIENCE)
        assert "will not repair itself" not in node.log()
        self.ask(node)("wait-ready")
        assert self.ctl("get color").out == "blue"


def by_number(node):
    return f"https://{node.bound(node.https)}"


def advertise(node, url):
    write_private(node.data + ".conf", f"[http]\nadvertise = {url}\n" if url else "")


def advertise_uncovered(node):
    advertise(node, by_number(node))


def damage(node, file="log/*.log"):
    assert node.stop() == 0
    for path in glob.glob(os.path.join(node.data, file)):
        with open(path, "r+b") as f:
            f.write(b"\xff" * 64)


@pytest.mark.parametrize("spell", [str, lambda name: name.upper() + "."], ids=["plain", "upper case and a final dot"])
def test_a_damaged_node_repairs_itself(nodes, names, spell):
    cluster = Named(nodes, names, spell=spell)
    damage(cluster.all[2])
    cluster.expect_repair(cluster.all[2])
    assert not any(WARNING in node.log() for node in cluster.all)


def test_one_endpoint_leads_to_all_members(nodes, names):
    cluster = Named(nodes, names)
    ctl = cluster.ask(cluster.all[0])
    assert "unreachable" not in ctl("status").out
    ctl("wait-ready --cluster")
    assert not cluster.findings(cluster.all[0])
    assert [m["http"] for m in sorted(ctl.json("members")["members"], key=lambda m: m["id"])] == [f"https://{n.https}" for n in cluster.all]


def test_members_with_uncovered_addresses_are_reported(nodes, names):
    cluster = Named(nodes, names, advertise_uncovered)
    found = cluster.findings(*cluster.all)
    assert [(f["code"], f["node"]) for f in found] == [("address_uncovered", n.id) for n in cluster.all]
    assert by_number(cluster.all[1]) in found[1]["text"] and "[http] advertise" in found[1]["remedy"]
    # Those that are no endpoints are known only by the uncovered address.
    assert {f["node"]: f["code"] for f in cluster.findings(cluster.all[0])} == {"n1": "address_uncovered", "n2": "tls", "n3": "tls"}
    assert all(f"{WARNING} {by_number(node)}" in node.log() for node in cluster.all)


@pytest.mark.parametrize("file", ["log/*.log", "identity"])
def test_a_damaged_node_learns_addresses_that_changed_while_it_was_down(nodes, names, file):
    """The new names are not those of the peer addresses, so only the members can tell them."""
    cluster = Named(nodes, names, advertise_uncovered)
    damage(cluster.all[2], file)
    for node in cluster.all[:2]:
        name = f"{node.id}.clients.test"
        names.set(name, node.listen_host)
        cluster.certify(node, name)
        node.https = f"{name}:{port_of(node.https)}"
        advertise(node, f"https://{node.https}")
        assert "not reloaded" not in node.hang_up()
        cluster.wait_certified(node)
        cluster.wait_listed(node, f"https://{node.https}")
    cluster.expect_repair(cluster.all[2])


def test_doctor_names_the_remedy_for_a_name_that_the_certificate_lacks(nodes, names):
    cluster = Named(nodes, names)
    first, second, third = cluster.all
    cluster.certify(third, "other.corp.test")
    third.hang_up()
    cluster.wait_certified(third)
    cluster.wait_listed(third, by_number(third), first)
    (found,) = cluster.findings(first)
    assert found["node"] == third.id and "[http] advertise" in found["remedy"] and "--tls-ca" not in found["remedy"]
    refusal = cluster.ctl(f"-e {by_number(second)} --timeout 1s get color", status=UNAVAILABLE).err
    assert "in the node's certificate" in refusal and "--tls-ca" not in refusal


def test_doctor_asks_the_node_about_an_address_that_it_cannot_reach(nodes, names):
    cluster = Named(nodes, names, lambda node: advertise(node, "https://nowhere.test:443" if node.id == "n2" else None))
    assert [(f["code"], f["node"]) for f in cluster.findings(*cluster.all)] == [("address_uncovered", "n2")]


@pytest.mark.parametrize("poll", ["never", "1s"], ids=["by a reload", "without a reload"])
def test_the_address_follows_a_new_certificate(nodes, names, poll):
    cluster = Named(nodes, names, lambda node: node.options.update({"supervisor-certificate-poll": poll}))
    node = cluster.all[0]
    for covered, url in ([node.host, node.listen_host], by_number(node)), ([node.host], f"https://{node.https}"):
        cluster.certify(node, *covered)
        if poll == "never":
            node.hang_up()
        cluster.wait_certified(node)
        cluster.wait_listed(node, url, cluster.all[1])
        assert url in cluster.ask(node)("config --defaults").out


class Machine:
    """A node of docs/operate/NAMES.md "A cluster with names", on a loopback address and with ports of its own."""

    def __init__(self, nodes, names, host, conf, ports):
        self.node = nodes.node(host)
        self.node.data += f".{len(nodes.all)}"
        self.node.log_path = self.node.data + ".log"
        self.node.command = lambda: [SUPERVISOR, "-c", self.node.data + ".conf", "--data", self.node.data, "--http-workers", "2"]
        self.node.options["http-workers"] = "2"
        self.address, self.ports = names.new_address(), ports
        names.set(f"{host}.example.com", self.address)
        self.configure(conf)

    def configure(self, conf):
        conf = re.sub(r"(?<=id = )kv1|(?<=/)kv1(?=\.(crt|key))", self.node.id, conf).replace("/etc/holdfast", self.node.nodes.directory)
        conf = re.sub(r"(listen = (tls://)?):", rf"\g<1>{self.address}:", conf)
        write_private(self.node.data + ".conf", re.sub(r"8443|9000", lambda port: self.ports[port[0]], conf))


def blocks_of(page, heading):
    text = documents.section(documents.read("docs/operate", page), heading)
    return [textwrap.dedent(block) for block in re.findall(r"```\w+\n(.*?)```", text, re.DOTALL)]


@pytest.mark.parametrize("host", ["kv3.example.com", "KV3.Example.com", None], ids=["to the letter", "upper case", "no advertise at first"])
def test_a_node_of_the_manual_is_replaced_under_its_name(nodes, names, host):
    functions, _ = blocks_of("BY-HAND.md", "With your own CA")
    issue, conf = blocks_of("NAMES.md", "A cluster with names")
    subprocess.run(["bash", "-ec", functions + issue], cwd=nodes.directory, capture_output=True, timeout=PATIENCE, check=True)
    ports = {"8443": str(free_port()), "9000": str(free_port())}
    machines = [Machine(nodes, names, host, conf, ports).node.launch() for host in ("kv1", "kv2", "kv3")]
    ctl = Ctl(nodes)
    ctl.env |= {"HOLDFAST_ENDPOINTS": f"https://kv1.example.com:{ports['8443']}", "HOLDFAST_TLS_CA": nodes.directory + "/ca.crt"}
    ctl("wait-ready --cluster")
    ctl("put color blue")

    def members():
        return sorted((m["id"], m["peer"].lower(), m["http"].lower(), m["role"]) for m in ctl.json("members")["members"])

    before = members()
    assert before[2] == ("kv3", f"kv3.example.com:{ports['9000']}", f"https://kv3.example.com:{ports['8443']}", "voter")
    machines[2].kill_all()
    conf = re.sub(r"(members|tls_names) = .*\n", "", conf) + blocks_of("BY-HAND.md", "Replace a node")[0]
    new = Machine(nodes, names, "kv3", re.sub(r"advertise = kv3.example.com(.*)", rf"advertise = {host}\1" if host else "", conf), ports)
    new.node.start()
    if host is None:
        advice = f"set [peer] advertise = {before[2][1]}"
        new.node.wait_log(re.escape(advice))
        assert any(advice in f["remedy"] for f in findings_of(ctl))
        new.configure(conf)
        assert "not reloaded" not in new.node.hang_up()
    ctl("wait-ready --cluster")
    wait_until(lambda: members() == before, "the old addresses")
    assert ctl(f"-e {before[2][2]} get --level stale color").out == "blue"
