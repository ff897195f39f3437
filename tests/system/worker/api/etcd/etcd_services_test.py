"""etcd's services Lock and Election, MemberRemove and Snapshot."""

import base64
import contextlib
import hashlib
import json
import os
import re
import signal
import subprocess

import grpc
import requests
from etcd3.etcdrpc import rpc_pb2 as pb
from google.protobuf import json_format

from api_client import Api
from etcd_peer import Client, start_etcd
from etcd_services import CLASSES, stub
from etcdctl_test import etcdctl
from nodes import BUILD, PATIENCE, read_text, wait_until
from offline import offline
from under_load import leader_of

DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")


def plain(message):
    fields = json_format.MessageToDict(message)
    return fields | {"header": message.header.revision}


def outcome(call):
    """The response as a dict, or (code, text)."""
    return plain(call.result()) if call.code() == grpc.StatusCode.OK else (call.code().name, call.details())


class Contender(Client):
    def begin(self, method, timeout=2 * PATIENCE, **fields):
        begin = stub(self.channel, method) if method == "Observe" else stub(self.channel, method).future
        return begin(json_format.ParseDict(fields, CLASSES[method]()), timeout=timeout, metadata=self.metadata, wait_for_ready=True)

    def ask(self, method, **fields):
        return outcome(self.begin(method, **fields))

    def grant(self, *leases):
        for lease in leases:
            assert self("LeaseGrant", ID=lease, TTL=600).ID == lease

    def queue(self, name):
        found = self("Range", key=name.encode() + b"/", range_end=name.encode() + b"0", sort_target="CREATE", sort_order="ASCEND")
        return None if isinstance(found, tuple) else [kv.key.decode() for kv in found.kvs]

    def await_queue(self, name, *keys):
        wait_until(lambda: self.queue(name) == [f"{name}/{key}" for key in keys], f"the queue {keys}")

    def line_up(self, method, name, lease, **fields):
        call = self.begin(method, name=name, lease=lease, **fields)
        wait_until(lambda: f"{name}/{lease:x}" in (self.queue(name) or []), "the waiter's key")
        return call


def run(address, *words):
    process = etcdctl("etcdctl", address, words)
    return process.communicate(timeout=2 * PATIENCE)[0], process.returncode


# --- beside etcd ---


@contextlib.contextmanager
def running_etcdctl(address, words):
    with etcdctl("etcdctl", address, words) as process:
        try:
            yield process
        finally:
            process.kill()


def lock_transcript(client):
    yield client.ask("Lock", name="job", lease=0xA)
    gone, waiter = client.line_up("Lock", "job", 0xB), client.line_up("Lock", "job", 0xC)
    gone.cancel()
    client.await_queue("job", "a", "c")
    assert not waiter.done()
    yield client.ask("Unlock", key="job/a")
    yield outcome(waiter)
    # etcdctl uses the client's own Mutex.
    with running_etcdctl(client.address, ["lock", "job"]) as mutex:
        wait_until(lambda: len(client.queue("job")) == 2, "etcdctl's key")
        waiter = client.line_up("Lock", "job", 0xA)
        yield client.ask("Unlock", key="job/c")
        assert [mutex.stdout.readline().strip(), "job/a"] == client.queue("job") and not waiter.done()
        mutex.send_signal(signal.SIGINT)
        mutex.wait(PATIENCE)
    yield outcome(waiter)
    yield client.ask("Unlock", key="nothing")
    yield client.ask("Unlock")[1]
    yield client.ask("Lock", name="job", lease=0x99)[1]
    yield client.ask("Lock", lease=0xA)
    own = int(client.ask("Lock", name="own")["key"].removeprefix("own/"), 16)
    yield client("LeaseTimeToLive", ID=own).grantedTTL
    client("LeaseRevoke", ID=own)


def election_transcript(client):
    yield client.ask("Leader", name="chief")
    yield (first := client.ask("Campaign", name="chief", lease=0xA, value="one"))
    observed = client.begin("Observe", name="chief")
    yield plain(next(observed))
    second = client.line_up("Campaign", "chief", 0xB, value="three")
    yield client.ask("Proclaim", leader=first["leader"], value="two")
    yield plain(next(observed))
    yield client.ask("Leader", name="chief")
    yield client.ask("Resign", leader=first["leader"])
    yield outcome(second)
    yield plain(next(observed))
    observed.cancel()
    for method in ("Proclaim", "Resign"):
        yield client.ask(method, leader=first["leader"])
        yield client.ask(method)
    with running_etcdctl(client.address, ["elect", "--listen", "chief"]) as listener:
        yield listener.stdout.readline() + listener.stdout.readline()
    yield client("MemberRemove", ID=client("MemberList").members[0].ID)[1]


def post(address, path, **fields):
    """Yields the messages of an answer of the JSON gateway."""
    with requests.post(f"http://{address}/v3/{path}", json=fields, timeout=PATIENCE, stream=True) as answer:
        for line in answer.iter_lines(chunk_size=None):
            yield json.loads(re.sub(rb'"(cluster_id|member_id|raft_term)":"\d+"', rb'"\1":0', line))


def gateway_transcript(address):
    yield from (held := list(post(address, "lock/lock", name="d2Vi", lease=0xC)))
    yield from post(address, "lock/unlock", key=held[0]["key"])
    yield from (won := list(post(address, "election/campaign", name="d2Vi", lease=0xC, value="MQ==")))
    yield from post(address, "election/proclaim", leader=won[0]["leader"], value="Mg==")
    yield from post(address, "election/leader", name="d2Vi")
    yield next(post(address, "election/observe", name="d2Vi"))
    yield from post(address, "election/resign", leader=won[0]["leader"])


def transcript(address):
    client = Contender(address)
    client.grant(0xA, 0xB, 0xC)
    return [*lock_transcript(client), *election_transcript(client), *gateway_transcript(address)]


def verify(path):
    done = subprocess.run([os.path.join(BUILD, "holdfastctl"), "backup", "--verify", path], capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def check_snapshot(nodes, node, etcd):
    client, path = Client(node.http), os.path.join(nodes.directory, "snapshot.db")
    for n in range(3):
        client("Put", key=b"large/%d" % n, value=os.urandom(1 << 20))
    messages = list(client("Snapshot"))
    assert all(len(m.blob) <= 32768 for m in messages) and [m.remaining_bytes > 0 for m in messages].index(False) == len(messages) - 1
    assert hashlib.sha256(b"".join(m.blob for m in messages[:-1])).digest() == messages[-1].blob
    assert run(node.http, "snapshot", "save", path)[1] == verify(path)[0] == 0
    with open(path, "rb") as f:
        whole = f.read()
    by_gateway = b"".join(base64.b64decode(m["result"]["blob"]) for m in post(node.http, "maintenance/snapshot"))
    assert len(by_gateway) == len(whole) and hashlib.sha256(by_gateway[:-32]).digest() == by_gateway[-32:]
    assert run(etcd, "snapshot", "save", path + ".etcd")[1] == 0
    restored = nodes.node("restored")
    for status, said in (verify(path + ".etcd"), offline(nodes.node("moved"), "--restore", path + ".etcd")):
        assert status == 0, said
    for damaged in (whole[:-1], whole[:-1] + bytes([whole[-1] ^ 1])):
        with open(path, "wb") as f:
            f.write(damaged)
        for status, said in (verify(path), offline(restored, "--restore", path)):
            assert status != 0 and "is corrupt" in said
    assert offline(restored, "--restore", "-", text=whole)[0] == 0
    every = {"key": b"\0", "range_end": b"\0"}
    assert list(Client(restored.start().http)("Range", **every).kvs) == list(client("Range", **every).kvs)


def test_the_answers_are_those_of_etcd_and_a_snapshot_is_a_backup(nodes):
    node, etcd = nodes.node().start(), start_etcd(nodes)
    for ours, theirs in zip(transcript(node.http), transcript(etcd), strict=True):
        assert ours == theirs
    check_snapshot(nodes, node, etcd)


# --- on three nodes ---


def check_waiters_through_faults(cluster):
    leader = leader_of(cluster)
    here, there = (node for node in cluster if node is not leader)
    client, witness = Contender(here.http), Contender(there.http)
    client.grant(0xA, 0xB, 0xC, 0xD)
    assert client.ask("Lock", name="job", lease=0xA)["key"] == "job/a"
    assert client.ask("Lock", name="job", lease=0xB, timeout=0.2)[0] == "DEADLINE_EXCEEDED"
    ended, patient = client.line_up("Lock", "job", 0xC), client.line_up("Lock", "job", 0xD)
    witness.await_queue("job", "a", "c", "d")
    client("LeaseRevoke", ID=0xC)
    assert outcome(ended) == ("UNKNOWN", "mutex: session is expired")
    # This client goes away while its node can withdraw nothing.
    gone = client.line_up("Lock", "job", 0xB)
    leader.kill_all()
    here.kill("consensus")
    gone.cancel()
    witness.await_queue("job", "a", "d")
    assert not patient.done() and "header" in witness.ask("Unlock", key="job/a")
    assert outcome(patient)["key"] == "job/d"
    leader.start()
    dismissed = client.line_up("Campaign", "job", 0xB)
    assert here.stop() == 0 and outcome(dismissed) == ("UNAVAILABLE", "etcdserver: server stopped")
    witness.await_queue("job", "d")
    return here


def check_access(node, audit):
    root = Api(node).protect()
    client = Contender(node.http, root.principal("app", "read,write keys app/"))
    holder, lease = client.ask("Lock", name="app/job")["key"], client("LeaseGrant", TTL=600).ID
    client.line_up("Lock", "app/job", lease).cancel()
    wait_until(lambda: client.queue("app/job") == [holder], "the withdrawal")
    line = json.loads(wait_until(lambda: re.search(r'.*"delete","key":"app/job/.*\n', read_text(audit)), "its line in the audit log")[0])
    assert (line["principal"], line["operation"], line["outcome"]) == ("app", "POST /v3lockpb.Lock/Lock", "ok")
    assert client.ask("Lock", name="job", lease=lease) == client.ask("Unlock", key="job/d") == client.ask("Leader", name="job") == DENIED
    assert client("MemberRemove", ID=client("MemberList").members[0].ID) == DENIED
    for stream in (client("Snapshot"), client.begin("Observe", name="job")):
        assert (stream.code().name, stream.details()) == DENIED
    return root.headers["Authorization"].split()[1]


def check_removal(running, stopped, token):
    def misses_it(node):
        """A member counts as present for one election timeout. Only the leader knows that time."""
        return any(m["id"] == stopped.id and (m["contact_ms"] or 0) > 500 for m in Api(node, token)("GET /v1/status")["members"])

    leader = wait_until(lambda: next(filter(misses_it, running), None), "a leader that misses the stopped member")
    [follower] = (node for node in running if node is not leader)
    client = Client(follower.http, token)
    ids = {member.name: member.ID for member in client("MemberList").members}
    assert client("MemberRemove", ID=1) == ("NOT_FOUND", "etcdserver: member not found")
    assert client("MemberRemove", ID=ids[follower.id]) == ("UNAVAILABLE", "etcdserver: unhealthy cluster")
    assert run(follower.http, f"--user=root:{token}", "member", "remove", f"{ids[stopped.id]:x}")[1] == 0
    answer = client("MemberRemove", ID=ids[follower.id])
    assert isinstance(answer, pb.MemberRemoveResponse) and [member.name for member in answer.members] == [leader.id]


def test_faults_access_control_and_removal(nodes):
    audit = os.path.join(nodes.directory, "audit.log")
    cluster = nodes.cluster(3, audit_file=audit)
    stopped = check_waiters_through_faults(cluster)
    leader = leader_of(cluster)
    follower = next(node for node in cluster if node not in (leader, stopped))
    check_removal([leader, follower], stopped, check_access(follower, audit))
