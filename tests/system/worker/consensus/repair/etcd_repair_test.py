"""Under the program etcd, a member whose directory is damaged or was copied back returns through the peer port, by etcd's flags alone."""

import glob
import os
import shutil
import subprocess

import pytest
import requests

from credentials import Authority
from etcd_members import call, peer_url
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch, launch_cluster
from nodes import PATIENCE, bearer, free_port, wait_until

SERVES = "all workers have started"
ASKS = "asking the others whether they can do without this node"


def own_directory(node):
    return os.path.join(node.data, "member", "holdfast")


def set_aside(node):
    return glob.glob(os.path.join(own_directory(node), "*damaged-*"))


def overwrite(node, pattern):
    paths = glob.glob(os.path.join(own_directory(node), pattern))
    assert paths
    for path in paths:
        with open(path, "r+b") as f:
            f.write(b"\x55" * 8192)


def copy_back(node):
    subprocess.run(["cp", "-a", node.data, node.data + ".copy"], check=True)
    node.launch().wait_log(SERVES)
    node.stop()
    shutil.rmtree(node.data)
    os.rename(node.data + ".copy", node.data)


HARMS = {
    "copied back": copy_back,
    "log": lambda node: overwrite(node, "log/*.log"),
    "identity": lambda node: overwrite(node, "identity"),
    "state": lambda node: overwrite(node, "state/state.db"),
}


def listed(user):
    return {m["ID"]: (m["name"], m["peerURLs"], m.get("isLearner")) for m in user.read("cluster/member/list", linearizable=True)["members"]}


def id_of(node, user):
    return next(member_id for member_id, (name, *_) in listed(user).items() if name == node.id)


def put(user, value):
    wait_until(lambda: "header" in user("kv/put", key=b64("k"), value=b64(value)), "a write")


def return_of(node):
    """Starts it, and waits until its repair is over."""

    def is_over():
        assert node.process.poll() is None, node.log()
        return set_aside(node) and SERVES in node.log()

    node.launch()
    wait_until(is_over, f"the repair of {node.id}")
    assert "[cluster] join" not in node.log() and "--join" not in node.log()


def newly_logged_in(node, *user):
    """The removal of a member ends all logins, and so does its repair, at some moment. Like etcd's clients, this logs in again."""
    return lambda path, **body: User(node, *user)(path, **body)


def wait_voters(node, count, *user):
    def roles():
        headers = bearer(User(node, *user).headers.get("Authorization", ""))
        return [m["role"] for m in requests.get(node.url + "/v1/status", headers=headers, timeout=PATIENCE).json().get("members", [])]

    wait_until(lambda: roles() == ["voter"] * count, f"{count} voters")


def wait_needed(node, others, *user):
    """It has the data, and votes: the cluster goes on without another member."""

    def is_ready():
        return requests.get(node.url + "/readyz", timeout=PATIENCE).ok

    wait_until(is_ready, f"the state of {node.id}")
    caller = newly_logged_in(node, *user)
    wait_voters(node, len(others) + 1, *user)
    assert wait_until(lambda: "kvs" in (got := caller("kv/range", key=b64("k"))) and got, "a read")["kvs"][0]["value"] == b64("before")
    others[0].stop()
    put(caller, "after")


@pytest.mark.parametrize("harm", HARMS)
@pytest.mark.usefixtures("also_with_names")
def test_a_member_returns_with_access_control_on(nodes, harm):
    *others, node = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    root = enable_auth(others[1])
    put(root, "before")
    before = listed(root)
    node.stop()
    HARMS[harm](node)
    return_of(node)
    wait_needed(node, others, "root")
    assert listed(root) == before
    assert requests.post(others[1].url + "/v1/members", json={"id": "x", "peer": node.peer}, timeout=PATIENCE).status_code == 401


def test_a_member_returns_where_clients_and_members_need_certificates(nodes):
    members, authority = [nodes.node(f"n{i + 1}") for i in range(3)], Authority(nodes)
    own, of_clients = authority.issue("127.0.0.1"), Authority(nodes)
    protected = [f"--cert-file={own}", f"--key-file={own}", f"--trusted-ca-file={of_clients.path}", "--client-cert-auth",
                 f"--peer-cert-file={own}", f"--peer-key-file={own}", f"--peer-trusted-ca-file={authority.path}",
                 "--peer-client-cert-auth", initial_cluster(members).replace("http:", "https:")]
    for node in members:
        node.url = f"https://{node.http}"
        launch(node, *protected, f"--listen-peer-urls=https://{node.peer}", f"--initial-advertise-peer-urls=https://{node.peer}")
    for node in members:
        node.wait_log(SERVES)
    client = {"cert": of_clients.issue("client"), "verify": authority.path, "timeout": PATIENCE}
    wait_until(lambda: requests.put(members[0].url + "/v1/kv/k", data="before", **client).ok, "a write")
    node = members[-1]
    node.stop()
    copy_back(node)
    return_of(node)
    wait_until(lambda: requests.get(node.url + "/v1/kv/k", **client).text == "before", "the value")


def test_members_that_all_advertise_one_address_to_clients(nodes):
    *others, node = launch_cluster(nodes, 3, f"--advertise-client-urls=http://127.0.0.1:{free_port()}")
    put(User(others[1]), "before")
    node.stop()
    copy_back(node)
    return_of(node)
    wait_needed(node, others)


def test_members_whose_flags_have_stale_peer_urls(nodes):
    """Each one is moved by `member update` and a new listener. The node has lost its identity, and has no list with a right address."""
    *others, node = members = launch_cluster(nodes, 3)
    put(User(node), "before")
    for member in members:
        moved, stale = f"http://127.0.0.1:{free_port()}", member.command()
        User(member).set_up("cluster/member/update", ID=id_of(member, User(member)), peerURLs=[moved])
        member.stop()
        member.command = lambda stale=stale, moved=moved: [*stale, f"--listen-peer-urls={moved}"]
        member.launch().wait_log(SERVES)
    node.stop()
    HARMS["identity"](node)
    node.launch().wait_log("are set aside")
    node.kill_all()  # from here on only DATA/repair names the others
    return_of(node)
    wait_needed(node, others)


@pytest.mark.usefixtures("also_with_names")
def test_the_founder_of_a_cluster_that_has_grown_loses_its_state(nodes):
    """As with kubeadm: neither its flags nor its identity name another member."""
    (node,) = members = launch_cluster(nodes, 1)
    put(User(node), "before")
    for name in ("n2", "n3"):
        members.append(new := nodes.node(name))
        wait_until(lambda new=new: "member" in call(node, "cluster/member/add", peerURLs=[peer_url(new)]), "a place")
        launch(new, initial_cluster(members), "--initial-cluster-state=existing").wait_log(SERVES)
    wait_voters(node, 3)
    node.stop()
    HARMS["state"](node)
    return_of(node)
    wait_needed(node, members[1:])


def test_a_member_that_is_needed_waits_and_changes_nothing(nodes):
    """Of four voters, one is down. The other two are no majority without the damaged one."""
    away, *others, node = launch_cluster(nodes, 4, "--bcrypt-cost=4")
    put(enable_auth(node), "before")
    away.stop()
    node.stop()
    HARMS["log"](node)
    assert node.launch().process.wait(2 * PATIENCE) != 0
    assert ASKS in node.log() and "but no leader" in node.log() and not set_aside(node)
    assert "[cluster]" not in node.log()
    away.launch()
    return_of(node)
    wait_needed(node, [away, *others], "root")


def test_a_single_member_gives_up_and_advises_no_join(nodes):
    (node,) = launch_cluster(nodes, 1)
    put(User(node), "before")
    node.stop()
    HARMS["state"](node)
    assert node.launch().wait_exit() != 0 and not set_aside(node)
    assert "no member connected" in node.log() and "[cluster]" not in node.log()


@pytest.mark.usefixtures("also_with_names")
def test_a_member_returns_twice_from_the_same_copy(nodes):
    *others, node = launch_cluster(nodes, 3)
    put(User(others[0]), "before")
    node.stop()
    subprocess.run(["cp", "-a", node.data, node.data + ".copy"], check=True)
    node.launch().wait_log(SERVES)
    for _ in range(2):
        wait_voters(node, 3)
        node.stop()
        shutil.rmtree(node.data)
        subprocess.run(["cp", "-a", node.data + ".copy", node.data], check=True)
        return_of(node)
    wait_needed(node, others)


@pytest.mark.usefixtures("also_with_names")
def test_a_member_that_was_removed_and_added_again_does_not_take_the_new_place(nodes):
    first, _, node = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    root = enable_auth(first)
    member_id = id_of(node, root)
    node.stop()
    put(root, "without it")
    wait_until(lambda: "header" in root("cluster/member/remove", ID=member_id), "the removal")
    wait_until(lambda: "member" in newly_logged_in(first, "root")("cluster/member/add", peerURLs=[peer_url(node)]), "a place")
    HARMS["identity"](node)
    assert node.launch().wait_exit() != 0 and not set_aside(node)
    assert "another incarnation of it has replaced it as a member" in node.log()
