"""docs/operate/UPGRADING.md "Rolling upgrade" and "Downgrade", by their own commands: three machines with systemd and apt, under load.

The cluster goes from each earlier commit to HEAD, and back as far as the feature level allows. A client whose
connection is refused or closed may ask one other node. Any 5xx or timeout is a failure.
"""
# needs: documents

import contextlib
import re

import pytest

from packages import FROM, Debian, commit_of, packages_of  # first: it sets the path

from documents import scripts_of
from nodes import Nodes, free_port, wait_until
from under_load import Load, check_history, leader_of, status, wait_equal

KINDS = ["--reads 30", "--keys 20 --reads 40 --cas 20 --deletes 10"]
(UPGRADE,) = scripts_of("docs/operate/UPGRADING.md", "Rolling upgrade")
(GO_BACK,) = scripts_of("docs/operate/UPGRADING.md", "Downgrade")


class Host(Debian):
    """A machine with one node. All of them share this machine's network."""

    def __init__(self, name, node_id):
        super().__init__(f"{name}-{node_id}", online=True)
        self.id, self.http, self.peer, self.https = node_id, f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}", None
        self.url = f"http://{self.http}"

    def configure(self, cluster):
        text = f"[node]\nid = {self.id}\n[http]\nlisten = {self.http}\n[peer]\nlisten = {self.peer}\n[cluster]\n{cluster}\n"
        self.write("/etc/holdfast/conf.d/node.conf", text)

    def follow(self, commands, revision):
        return self.run(f"set -e; export HOLDFAST_ENDPOINTS={self.http}; cd /debs/{packages_of(revision).name}\n{commands}")


def members_of(hosts):
    return "members = " + ", ".join(f"{host.id}={host.peer}" for host in hosts)


@contextlib.contextmanager
def booted(name):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(Host(name, f"n{i}")) for i in (1, 2, 3)]


@pytest.fixture(name="hosts")
def earlier_cluster(earlier):
    with booted(f"from-{commit_of(earlier)}") as made:
        for host in made:
            host.configure(members_of(made))
            host.install(earlier, ["holdfast"])
        leader_of(made)
        yield made


@pytest.fixture
def loads(hosts, tmp_path):
    nodes = Nodes(str(tmp_path))
    yield [Load(nodes, hosts, *f"--tokens --strict --connections 6 --rate 250 --timeout 10000 {kind}".split()) for kind in KINDS]
    nodes.clean_up()


def move(host, commands, revision, loads):
    role = status(host)["role"]
    done = host.follow(commands, revision)
    assert done.returncode == 0 and host.runs(revision), done.stdout + done.stderr
    for load in loads:
        load.wait_writes(100)
    print(f"{host.id} ({role}) now runs {commit_of(revision)}, at feature level {status(host)['feature_level']}")


def check_no_way_back(host, earlier):
    """The package of a running node refuses. A stopped node refuses by itself, and its data stays usable."""
    before, done = host.pid(), host.follow(GO_BACK, earlier)
    assert done.returncode != 0 and host.pid() == before
    print(re.search(r"holdfast: cannot downgrade: .*", done.stdout + done.stderr)[0])
    assert commit_of("HEAD") in host.must("holdfastd --version")
    host.must(f"systemctl stop holdfast && dpkg -i /debs/{packages_of(earlier).name}/holdfast_*.deb && ! systemctl start holdfast")
    assert host.must("systemctl show --value -p ExecMainStatus holdfast") == "78\n"
    print(wait_until(lambda: host.run("journalctl -o cat -u holdfast | grep 'made by an unknown version'").stdout, "the reason"), end="")
    host.install("HEAD")
    host.must("systemctl start holdfast")


@pytest.mark.parametrize("earlier", FROM)
def test_no_request_fails(earlier, hosts, loads):
    old_level = status(hosts[0])["feature_level_most"]
    print(f"\nthree nodes run {commit_of(earlier)}")
    first = leader_of(hosts)
    move(first, UPGRADE, "HEAD", loads)
    first.must(f"holdfastctl --endpoints {first.http} transfer {first.id}")  # the new version leads the old one
    loads[0].wait_writes(100)
    move(first, GO_BACK, earlier, loads)
    for host in hosts:
        move(host, UPGRADE, "HEAD", loads)
    level = status(first)["feature_level_most"]
    wait_until(lambda: all(status(host)["feature_level"] == level for host in hosts), "the feature level")
    if level == old_level:
        for host in hosts:
            move(host, GO_BACK, earlier, loads)
    else:
        check_no_way_back(first, earlier)
    for figures in [load.stop() for load in loads]:
        writes, reads = figures["writes"], figures["reads"]
        assert [kind[bad] for kind in (writes, reads) for bad in ("failed", "unknown")] + [figures["wrong"]] == [0] * 5, figures
        print(
            f"{writes['ok']} writes and {reads['ok']} reads, none failed; {figures['repeated']} attempts went to another node; "
            f"longest gap {figures['longest_gap_us'] / 1000:.0f} ms"
        )
    wait_equal(hosts)
    check_history(loads, hosts, least=500)
    print("the states are equal, and the histories are linearizable")


def test_three_installed_nodes_become_a_cluster_and_one_is_replaced():
    """By docs/operate/BY-HAND.md "An open cluster", and docs/operate/BY-HAND.md "Replace a node"."""
    with booted("replace") as hosts:
        for host in hosts:
            host.configure("")
            host.install("HEAD")
            host.must(f"holdfastctl -e {host.http} put alone yes")
            host.peer = f"127.0.0.1:{free_port()}"  # the first one stands for loopback, which no other machine reaches
        for host in hosts:
            host.configure(members_of(hosts))
            host.follow(*scripts_of("docs/operate/BY-HAND.md", "An open cluster"), "HEAD").check_returncode()
        living, _, dead = hosts
        living.must(f"holdfastctl -e {living.http} wait-ready --cluster && holdfastctl -e {living.http} put color red")
        dead.configure(f"join = {living.http}")
        dead.follow(scripts_of("docs/operate/BY-HAND.md", "Replace a node")[0], "HEAD").check_returncode()
        assert dead.must(f"holdfastctl -e {dead.http} list --level stale") == "color\n"
