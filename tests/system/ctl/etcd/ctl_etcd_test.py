"""The move from a real etcd: holdfastctl backup --from-etcd, and compare (docs/move/NEW-MACHINES.md).

tests/unit/ctl/etcd/from_etcd_test.c has the races. ETCD=PROGRAM takes another etcd than Debian's.
"""

import json
import os
import select
import shutil
import signal
import subprocess

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb, rpc_pb2_grpc as stubs

from credentials import Authority
from ctl import Ctl
from etcd_peer import Client
from nodes import PATIENCE, ROOT, free_port, wait_until
from offline import base_in, offline

ALL = {"key": b"\0", "range_end": b"\0"}
VALUE_BYTES_MAX = 1536 * 1024


class Etcd:
    """One member. With an authority it has a second address, for TLS with client certificates."""

    def __init__(self, nodes, name="etcd", authority=None):
        self.nodes, self.name = nodes, name
        self.http, self.https, peer = f"127.0.0.1:{free_port()}", f"https://127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
        self.flags = {"name": name, "data-dir": f"{nodes.directory}/{name}", "initial-cluster": f"{name}={peer}"}
        self.flags |= {"listen-peer-urls": peer, "initial-advertise-peer-urls": peer, "advertise-client-urls": f"http://{self.http}"}
        self.flags |= {"listen-client-urls": f"http://{self.http}", "unsafe-no-fsync": "true", "enable-grpc-gateway": "false"}
        self.flags |= {"max-request-bytes": 9 << 20, "bcrypt-cost": 4, "heartbeat-interval": 10, "election-timeout": 50}
        if authority:
            own = authority.issue("127.0.0.1")
            self.flags |= {"cert-file": own, "key-file": own, "trusted-ca-file": authority.path, "client-cert-auth": "true"}
            self.flags["listen-client-urls"] += f",{self.https}"
        self.ask = Client(self.http)
        self.start()

    def start(self):
        program = os.environ.get("ETCD") or shutil.which("etcd") or os.path.join(ROOT, "build/etcd-server/usr/bin/etcd")
        command = [program, *(f"--{name}={value}" for name, value in self.flags.items())]
        with open(f"{self.nodes.directory}/{self.name}.log", "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.nodes.environment())
        wait_until(lambda: not isinstance(self.ask("Range", key=b"any"), tuple), "etcd")

    def __call__(self, name, **fields):
        answer = self.ask(name, **fields)
        assert not isinstance(answer, tuple), answer
        return answer


def wait_said(process, words):
    """Reads its standard error up to a line with these words."""
    while select.select([process.stderr], [], [], PATIENCE)[0] and (line := process.stderr.readline().decode()):
        print(line, end="")
        if words in line:
            return
    raise AssertionError(f"holdfastctl has not said: {words}")


def fill(etcd):
    for lease, ttl in {1: 500, 2**63 - 1: 9000000000, 3: 3600, 4: 400}.items():
        etcd("LeaseGrant", ID=lease, TTL=ttl)
    for first in range(0, 3000, 100):
        puts = (pb.PutRequest(key=b"key/%05d" % i, value=b"%d" % i * 50, lease=(0, 1, 4, 0)[i % 4]) for i in range(first, first + 100))
        etcd("Txn", success=[pb.RequestOp(request_put=put) for put in puts])
    for key, value in {b"\0": b"", b"\xff\xff": b"\0\xff", b"k" * 4096: b"long", b"large": os.urandom(VALUE_BYTES_MAX)}.items():
        etcd("Put", key=key, value=value, lease=2**63 - 1)
    etcd("Put", key=b"key/00007", value=b"again")


def follow(ctl, etcd):
    """Returns the report of a backup that has followed writes, a compaction and a restart."""
    process = ctl.start(f"-o json backup --from-etcd 127.0.0.1:{free_port()},http://{etcd.http}/ --follow moved")
    wait_said(process, "following etcd")
    etcd("LeaseRevoke", ID=4)
    etcd("Compaction", revision=etcd("DeleteRange", key=b"key/001", range_end=b"key/002").header.revision)
    etcd.process.terminate()
    etcd.process.wait(PATIENCE)
    wait_said(process, "trying again")
    etcd.start()
    assert not [name for name in os.listdir(ctl.directory) if name.startswith(("moved", "BDB"))]
    process.send_signal(signal.SIGSTOP)
    etcd("LeaseGrant", ID=5, TTL=300)
    etcd("Put", key=b"key/00001", value=b"last", lease=5)
    process.send_signal(signal.SIGINT)
    process.send_signal(signal.SIGCONT)
    return json.loads(ctl.finish(process).out)


def check_restored(etcd, holdfast):
    theirs, ours = etcd("Range", **ALL), holdfast("Range", **ALL)
    assert list(ours.kvs) == list(theirs.kvs) and ours.header.revision > theirs.header.revision
    assert sorted(lease.ID for lease in holdfast("LeaseLeases").leases) == [1, 3, 5, 2**63 - 1]
    for lease in (1, 3, 5, 2**63 - 1):
        told = [ask("LeaseTimeToLive", ID=lease, keys=True) for ask in (etcd, holdfast)]
        assert (told[0].grantedTTL, sorted(told[0].keys)) == (told[1].grantedTTL, list(told[1].keys))
        assert told[1].TTL > told[1].grantedTTL / 2
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(start_revision=theirs.header.revision + 1, **ALL))
    responses = holdfast.methods["Watch"](iter([request]), timeout=PATIENCE)
    assert next(r for r in responses if r.canceled).compact_revision > theirs.header.revision
    responses.cancel()


def check_differences(ctl, etcd, holdfast):
    compare, before = f"compare --etcd {etcd.http}", holdfast("Range", key=b"any").header.revision
    assert ctl(compare).out.startswith("all 2179 keys are equal")
    holdfast("Put", key=b"key/00003", value=b"3" * 50)
    assert ctl(compare, status=4).out.startswith("key/00003\tmodify 2 in etcd, ")
    ctl(f"{compare} --values-only")
    holdfast("Put", key=b"key/00004", value=b"other")
    holdfast("Put", key=b"key/00004\n", value=b"new")
    holdfast("Put", key=b"\xff\xff\xff", value=b"new")
    holdfast("LeaseRevoke", ID=5)
    assert ctl(f"{compare} --values-only", status=4).out.splitlines()[:-1] == [
        "key/00001\tonly in etcd",
        "key/00004\tanother value: 50 bytes in etcd, 5 in Holdfast",
        "key/00004\\x0a\tonly in Holdfast",
        "\\xff\\xff\\xff\tonly in Holdfast",
    ]
    report = ctl.json(f"{compare} --limit 1", status=4)
    assert report["differences"] == [{"key": "key/00001", "difference": "only in etcd"}] and not report["equal"] and not report["complete"]
    assert ctl.json(f"{compare} --revision {before}")["equal"]


def test_a_move_keeps_records_and_leases(nodes):
    etcd, node = Etcd(nodes), nodes.node()
    ctl, holdfast = Ctl(nodes, node), Client(node.http)
    assert "revision 1, 0 keys, 0 leases" in ctl(f"backup --from-etcd {etcd.http} empty").out
    ctl("backup --verify empty")
    unread = ctl.start(f"backup --from-etcd {etcd.http} --follow -", {"TMPDIR": nodes.directory})
    unread.stdout.close()
    fill(etcd)
    assert unread.wait(PATIENCE) == 1 and b"Broken pipe" in unread.stderr.read()
    report = follow(ctl, etcd)
    assert (report["keys"], report["leases"], report["revision"]) == (2179, 4, etcd("Range", key=b"any").header.revision)
    with open(f"{nodes.directory}/moved", "rb") as f:
        assert ctl(f"backup --from-etcd {etcd.http} -", TMPDIR=nodes.directory).raw == f.read()
    status, said = offline(node, "--restore", f"{nodes.directory}/moved")
    assert status == 0 and 10**12 < base_in(said) < 10**14, said
    node.start()
    ctl("wait-ready")
    check_restored(etcd, holdfast)
    check_differences(ctl, etcd, holdfast)
    assert "the Holdfast cluster itself" in ctl(f"compare --etcd {node.http}", status=2).err
    # The node's own backup adds its records up to its state hash.
    ctl("backup again")


def test_a_move_at_the_revision_of_etcd_lets_watches_resume(nodes):
    etcd, node = Etcd(nodes), nodes.node()
    ctl, holdfast = Ctl(nodes, node), Client(node.http)
    last = max(etcd("Put", key=b"route", value=value).header.revision for value in (b"1", b"2"))
    ctl(f"backup --from-etcd {etcd.http} moved")
    status, said = offline(node, "--restore", f"{nodes.directory}/moved", "--revision-base", str(last))
    assert status == 0, said
    node.start()
    ctl("wait-ready")
    assert holdfast("Put", key=b"route", value=b"3").header.revision == last + 1
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(start_revision=last + 1, key=b"route"))
    responses = holdfast.methods["Watch"](iter([request]), timeout=PATIENCE)
    assert [e.kv.value for e in next(r for r in responses if r.events or r.canceled).events] == [b"3"]
    responses.cancel()


def enable_auth(etcd):
    auth = stubs.AuthStub(grpc.insecure_channel(etcd.http, [("grpc.enable_http_proxy", 0)]))
    auth.RoleAdd(pb.AuthRoleAddRequest(name="root"), timeout=PATIENCE)
    for user in ("root", "guest"):
        auth.UserAdd(pb.AuthUserAddRequest(name=user, password="se:cret"), timeout=PATIENCE)
    auth.UserGrantRole(pb.AuthUserGrantRoleRequest(user="root", role="root"), timeout=PATIENCE)
    auth.AuthEnable(pb.AuthEnableRequest(), timeout=PATIENCE)


def test_what_cannot_be_moved_leaves_no_file(nodes):
    authority = Authority(nodes)
    etcd, ctl = Etcd(nodes, authority=authority), Ctl(nodes)
    plain, tls = f"backup out --from-etcd {etcd.http}", f"backup out --from-etcd {etcd.https}"

    def refused(line, status, words):
        assert words in ctl(line, status=status).err
        assert not [name for name in os.listdir(nodes.directory) if name.startswith("out")]

    for key, size, words in ((b"k" * 4097, 1, "has 4097 bytes"), (b"large", (8 << 20) + 1, '"large" has a value of 8388609 bytes')):
        etcd("Put", key=key, value=bytes(size))
        refused(plain, 1, words)
        etcd("DeleteRange", key=key)
    etcd("LeaseGrant", ID=-7, TTL=100)
    assert ctl.json(f"backup negative --from-etcd {etcd.http}")["leases"] == 1
    etcd("LeaseRevoke", ID=-7)
    refused(f"backup out --from-etcd 127.0.0.1:{free_port()}", 5, "Connection refused")
    refused("backup out --from-etcd etcd.example", 2, "HOST:PORT")
    refused("backup out --follow", 2, "--follow needs --from-etcd")
    refused(f"{plain} --verify", 2, "cannot be combined with")
    refused(f"backup none/out --from-etcd {etcd.http}", 1, "cannot write")
    refused(f"backup out --from-etcd {etcd.https.replace('https', 'http')}", 5, "https://")
    refused(f"{plain} --cacert {authority.path}", 5, "begin its address with http://")
    refused(tls, 5, "--cacert")
    refused(f"{tls.replace('127.0.0.1', 'localhost')} --cacert {authority.path}", 5, "mismatch")
    refused(f"{tls} --cacert {authority.path}", 5, "etcd at")
    refused(f"{tls} --cacert {authority.path} --cert {authority.path}", 2, "the key of the client certificate")
    etcd("Put", key=b"a", value=b"1")
    ctl(f"backup anybody --from-etcd {etcd.http} --user root:unneeded")
    enable_auth(etcd)
    refused(plain, 7, "give --user")
    refused(f"{plain} --user root", 2, "ETCDCTL_PASSWORD")
    refused(f"{plain} --user root:wrong", 7, "authentication failed")
    refused(f"{plain} --user guest:se:cret", 7, "permission denied")
    root = authority.issue("root")
    assert ctl.json(f"{plain} --user root", ETCDCTL_PASSWORD="se:cret")["keys"] == 1
    assert ctl.json(f"{tls} --cacert {authority.path} --cert {root} --key {root}")["keys"] == 1
    assert ctl.json(f"{tls} --tls-ca {authority.path} --tls-certificate {root}")["keys"] == 1


def test_commands_of_etcdctl_get_advice(nodes):
    for line, advice in {"snapshot save file": '"backup"', "endpoint status": '"status"', "member list": '"members"'}.items():
        assert advice in Ctl(nodes)(line, status=2).err
