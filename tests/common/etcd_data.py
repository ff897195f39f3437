"""Real etcds on the directories of nodes, and all that a client can see of either store."""

import hashlib
import pathlib
import shutil

from etcd3.etcdrpc import rpc_pb2 as pb

from etcd_members import call
from etcd_peer import Client
from etcd_users import ELECTION
from launched import REAL_ETCD, flags_of, initial_cluster
from nodes import PATIENCE, wait_until

EVERYTHING = {"key": b"\0", "range_end": b"\0"}
GUARD = "member/wal/ffffffffffffffff-0000000000000000.wal"


def launch_etcd(node, *flags, program=REAL_ETCD):
    node.command = lambda: [program, *flags_of(node), "--bcrypt-cost=4", "--heartbeat-interval=50", "--election-timeout=500", *flags]
    return node.launch()


def serving(node):
    def answers():
        assert node.process.poll() is None, node.log()
        answer = call(node, "kv/range", key="AA==")
        return "header" in answer or "user name is empty" in answer["message"]

    wait_until(answers, f"an answer of {node.id}")
    return node


def start_etcds(members, *flags, program=REAL_ETCD):
    for node in members:
        launch_etcd(node, initial_cluster(members), *flags, program=program)
    for node in members:
        node.wait_log("ready to serve")
    return [serving(node) for node in members]


def unlock(node):
    """Takes all of Holdfast's out of the directory."""
    pathlib.Path(node.data, GUARD).unlink()
    shutil.rmtree(f"{node.data}/member/holdfast")


def files_of_etcd(node):
    paths = [path for folder in ("wal", "snap") for path in pathlib.Path(node.data, "member", folder).iterdir()]
    return {path.name: hashlib.sha1(path.read_bytes()).digest() for path in paths if path.suffix != ".tmp"}


def client_of(user):
    return Client(user.node.http, user.headers.get("Authorization"))


def events_between(client, first, last):
    request = pb.WatchRequest(create_request=EVERYTHING | {"start_revision": first})
    stream, events = client.methods["Watch"](iter([request]), timeout=PATIENCE, metadata=client.metadata), []
    while first <= last and not (events and events[-1].kv.mod_revision >= last):
        response = next(stream)
        assert not response.canceled, response
        events += response.events
    stream.cancel()
    return [event for event in events if event.kv.mod_revision <= last]


def read_range(client, **fields):
    """etcd fails the reads that meet an election."""

    def attempt():
        answer = client("Range", **EVERYTHING, **fields)
        return not (isinstance(answer, tuple) and any(text in answer[1] for text in ELECTION)) and answer

    return wait_until(attempt, "a read")


def contents(user, since=None):
    """With `since`, also the past after that revision."""
    client = client_of(user)
    now = read_range(client)
    leases = {lease.ID: client("LeaseTimeToLive", ID=lease.ID, keys=True) for lease in client("LeaseLeases").leases}
    found = {"revision": now.header.revision, "keys": list(now.kvs), "rights": user.rights(),
             "leases": {number: (lease.grantedTTL, sorted(lease.keys)) for number, lease in leases.items()}}
    if since:
        found["then"] = list(read_range(client, revision=since).kvs)
        found["events"] = events_between(client, since + 1, now.header.revision)
    return found


def members_of(user):
    answer = user.must("cluster/member/list")
    return answer["header"]["cluster_id"], answer["members"]
