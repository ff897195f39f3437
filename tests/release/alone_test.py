"""The file etcd alone, in a root without libraries, whose nsswitch.conf names modules that cannot be loaded.

It takes over a directory of etcd, serves etcdctl, and ships a backup to MinIO over TLS. Nodes with certificates of one of the system's
CAs join, and repair themselves.
"""

import os
import pathlib
import shutil
import subprocess

import pytest

import install
from artefacts import NATIVE, inside, output_of, unpack
from credentials import Authority, with_https, write_private
from launched import flags_of
from nodes import PATIENCE, wait_until
from s3_servers import BUCKET, KEY_ID, SECRET, Minio
from shipping import private_file
from under_load import is_ready, metric_of, wait_equal

S3_HOST = "backups.holdfast.test"
DEBIAN, RHEL, ALPINE = "etc/ssl/certs/ca-certificates.crt", "etc/pki/tls/certs/ca-bundle.crt", "etc/ssl/cert.pem"


class TlsMinio(Minio):
    def __init__(self, nodes, authority):
        self.authority = authority
        super().__init__(nodes)

    def prepare(self):
        certificate = self.authority.issue(S3_HOST, "127.0.0.1")
        (self.place / "certs").mkdir()
        pem = pathlib.Path(certificate).read_text()
        key_at = pem.index("-----BEGIN PRIVATE")
        (self.place / "certs/public.crt").write_text(pem[:key_at])
        (self.place / "certs/private.key").write_text(pem[key_at:])
        command, variables = super().prepare()
        return [*command[:-1], "--certs-dir", "certs", command[-1]], variables

    def ask(self, method, path, *_):
        command = ["curl", "-fsm10", f"-X{method}", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}"]
        command += ["-Hx-amz-content-sha256: UNSIGNED-PAYLOAD", "--cacert", self.authority.path]
        return subprocess.run([*command, f"https://127.0.0.1:{self.port}/{BUCKET}{path}"], capture_output=True, text=True, check=False)


@pytest.fixture
def root(nodes):
    made = pathlib.Path(nodes.directory, "root")
    for folder in "etc", nodes.directory[1:]:
        (made / folder).mkdir(parents=True)
    shutil.copy(unpack(f"etcd-v*-linux-{NATIVE}.tar.gz", made.with_name("tarball")) / "etcd", made)
    (made / "etc/hosts").write_text(f"127.0.0.1 localhost {S3_HOST}\n")
    (made / "etc/nsswitch.conf").write_text("passwd: sss\ngroup: sss\nhosts: sss myhostname\n")
    return made


def etcdctl(node, *words):
    return output_of(install.etcdctl(), f"--endpoints={node.url}", f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s", *words)


def alone(node, root, *command):
    """Without the variables in which this machine may name its authorities."""
    clean = ["env", "-i", f"PATH={os.environ['PATH']}", *map("=".join, node.nodes.environment().items())]
    node.command = lambda: [*clean, *inside(root, *command)]


def start_alone(node, root, *flags):
    alone(node, root, "/etcd", *flags_of(node), *flags)
    node.launch().wait_log("all workers have started")
    return node


def test_it_takes_over_a_directory_of_etcd_and_serves_etcdctl(nodes, root):
    node = nodes.node()
    node.command = lambda: [install.etcd(), *flags_of(node), f"--initial-cluster=n1=http://{node.peer}"]
    node.launch().wait_log("ready to serve client requests")
    etcdctl(node, "put", "old", "by etcd")
    node.stop()
    shutil.move(node.data, root / node.data[1:])
    start_alone(node, root, f"--initial-cluster=n1=http://{node.peer}")
    etcdctl(node, "put", "new", "by Holdfast")
    assert etcdctl(node, "get", "--prefix", "") == "new\nby Holdfast\nold\nby etcd\n"


@pytest.mark.parametrize("bundle, is_trusted", [(DEBIAN, True), (RHEL, True), (ALPINE, True), (DEBIAN, False)])
def test_it_ships_a_backup_over_tls_by_host_name(nodes, root, bundle, is_trusted):
    authority = Authority(nodes)
    s3 = TlsMinio(nodes, authority)
    (root / bundle).parent.mkdir(parents=True)
    (root / bundle).write_text((authority if is_trusted else Authority(nodes)).pem)
    keys = f"aws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\nendpoint_url = https://{S3_HOST}:{s3.port}\n"
    private_file(root / "tmp/keys", keys)
    node = start_alone(nodes.node(), root, f"--holdfast-backup-target=s3://{BUCKET}/prod", "--holdfast-credentials=/tmp/keys")
    etcdctl(node, "put", "a", "1")
    if is_trusted:
        wait_until(lambda: metric_of(node, "backup_point_revision") == 2, "the revision on the target")
    else:
        node.wait_log("SSL certificate problem")
    assert ("<Key>prod/" in s3.ask("GET", "?list-type=2").stdout) == is_trusted


def test_nodes_with_certificates_of_a_system_authority_join_and_repair(nodes, root):
    authority = Authority(nodes)
    (root / DEBIAN).parent.mkdir(parents=True)
    (root / DEBIAN).write_text(authority.pem)
    (root / "holdfastd").symlink_to("etcd")
    cluster = [with_https(nodes.node(name, program="/holdfastd"), authority) for name in ("n1", "n2", "n3")]
    for node in cluster:
        del node.options["cluster-tls-ca"]
        node.options |= {"join": f"https://{cluster[0].https}"} if node is not cluster[0] else {}
        shutil.copy(node.options["http-tls-key"], root / nodes.directory[1:])
        alone(node, root, *node.command())
        node.launch().wait_log("all workers have started")
        wait_until(lambda: is_ready(node), f"the join of {node.id}")
    node.stop()
    write_private(f"{root}{node.data}/identity", "damaged")
    node.launch().wait_log("by joining at https://")
    wait_until(lambda: is_ready(node), "the repair")
    wait_equal(cluster)
