"""etcd's unary methods on three nodes: what needs several pages, other members or access control."""

import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from api_client import Api
from etcd_peer import Client
from nodes import PATIENCE, wait_until
from under_load import leader_of

DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
EVERY = {"key": b"\0", "range_end": b"\0"}


def check_large_ranges(client, api):
    lease = client("LeaseGrant", TTL=600).ID
    for start in range(0, 2500, 125):
        puts = [pb.PutRequest(key=b"k/%04d" % i, value=b"%04d" % (2500 - i) * 750, lease=lease) for i in range(start, start + 125)]
        revision = client("Txn", success=[pb.RequestOp(request_put=put) for put in puts]).header.revision
    names = [b"k/%04d" % i for i in range(2500)]
    assert api("GET /v1/kv?prefix=k/&limit=1")["keys"][0]["lease"] == str(lease)
    assert list(client("LeaseTimeToLive", ID=lease, keys=True).keys) == names
    read = pb.RequestOp(request_range=pb.RangeRequest(**EVERY))
    assert [kv.key for kv in client("Txn", success=[read]).responses[0].response_range.kvs] == names
    code, text = client("Txn", success=[read, pb.RequestOp(request_put=pb.PutRequest(key=b"more"))])
    assert code == "RESOURCE_EXHAUSTED" and "4194304 bytes" in text
    assert client("LeaseRevoke", ID=lease).header.revision == revision + 1 and client("Range", **EVERY).count == 0
    whole = client("Range", **EVERY, revision=revision)
    assert [kv.key for kv in whole.kvs] == names and (whole.count, whole.more) == (2500, False)
    lowest = client("Range", **EVERY, revision=revision, sort_target="VALUE", sort_order="ASCEND", limit=1200)
    assert [kv.key for kv in lowest.kvs] == names[:-1201:-1] and (lowest.count, lowest.more) == (2500, True)
    return revision


def check_members(cluster, clients, revision):
    members = {member.name: member for member in clients[0]("MemberList").members}
    assert {name: list(member.clientURLs) for name, member in members.items()} == {node.id: [node.url] for node in cluster}
    for node, client in zip(cluster, clients):
        status = wait_until(lambda: (s := client("Status")).dbSize > 2500 * 3000 and s, "the size of the state")
        assert (status.header.member_id, status.leader) == (members[node.id].ID, members[leader_of(cluster).id].ID)
        assert status.version == requests.get(node.url + "/version", timeout=PATIENCE).json()["etcdserver"]
    hashes = [{client("HashKV", revision=r).hash for client in clients} for r in (revision - 1, revision)]
    assert len(hashes[0]) == len(hashes[1]) == 1 and hashes[0] != hashes[1]
    leader = cluster.index(leader_of(cluster))
    target = members[cluster[leader - 1].id].ID
    assert clients[leader - 1]("MoveLeader", targetID=target) == ("FAILED_PRECONDITION", "etcdserver: not leader")
    assert clients[leader]("MoveLeader", targetID=1) == ("FAILED_PRECONDITION", "etcdserver: bad leader transferee")
    assert isinstance(clients[leader]("MoveLeader", targetID=target), pb.MoveLeaderResponse)
    assert leader_of(cluster) is cluster[leader - 1]


def check_partial_grants(node):
    token = Api(node).protect().principal("app", "read,write keys app/")
    client = Client(node.http, token)
    assert client("Range", key=b"app/", range_end=b"app0").count == 0
    assert client("Range", **EVERY) == client("Range", **EVERY, count_only=True) == client("HashKV") == DENIED
    put, everything = pb.RequestOp(request_put=pb.PutRequest(key=b"app/k")), pb.RequestOp(request_range=pb.RangeRequest(**EVERY))
    assert client("Txn", success=[put, everything]) == client("Compaction", revision=2) == DENIED
    assert client("Range", key=b"app/k").count == 0
    assert Client(node.http)("Range", key=b"app/k") == ("INVALID_ARGUMENT", "etcdserver: user name is empty")
    assert Client(node.http, "wrong")("Range", key=b"app/k") == ("UNAUTHENTICATED", "etcdserver: invalid auth token")


def test_pages_members_and_grants(nodes):
    cluster = nodes.cluster(3)
    follower = next(node for node in cluster if node is not leader_of(cluster))
    revision = check_large_ranges(Client(follower.http), Api(follower))
    check_members(cluster, [Client(node.http) for node in cluster], revision)
    check_partial_grants(follower)
