"""What access control shows and hides under the program etcd, also of the rights that /v1 has given."""

import json
import subprocess

import pytest
import requests

from credentials import Authority
from ctl import Ctl
from etcd_data import launch_etcd
from etcd_members import call, peer_url
from etcd_users import User, b64, enable_auth, span
from launched import initial_cluster, launch, launch_cluster
from nodes import PATIENCE, bearer, free_port, wait_until

DENIED, CHEAP = "permission denied", "--bcrypt-cost=4"


def start(node, *flags, program=launch):
    program(node, CHEAP, *flags)
    wait_until(lambda: "header" in call(node, "kv/range", key=b64("k")), "the node")
    return node


def native(user, method, path, body=None):
    headers = bearer(user.headers["Authorization"]) if user.headers else {}
    answer = requests.request(method, f"{user.node.url}/v1/{path}", json=body, headers=headers, timeout=PATIENCE)
    assert answer.ok, answer.text
    return answer.json()


def grants(*prefixes, on="keys"):
    return {"grants": [{"prefix": prefix, "on": on, "allow": ["read"]} for prefix in prefixes]}


def etcdctl(*words):
    command = ["etcdctl", f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s", *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE, check=False)


def findings(ctl, code, **env):
    return [f["text"] for f in ctl.json("doctor --read-only", **env)["findings"] if f["code"] == code]


def test_the_hash_tells_no_value_to_who_may_not_read_all_keys(nodes):
    members = launch_cluster(nodes, 2, CHEAP, "--election-timeout=5000")
    wait_until(lambda: "header" in call(members[0], "kv/put", key=b64("k")), "a leader")
    root = enable_auth(members[0])
    root.add("dump", ("READ", "\0", "\0"))

    def settled_hashes():
        """For each caller, the hashes of the members, once those have the secret and are at one index."""
        seen = {name: [native(user, "GET", "status") for user in users] for name, users in callers.items()}
        hashes = {name: {s["hash"] for s in statuses} for name, statuses in seen.items()}
        return len({s["applied"] for statuses in seen.values() for s in statuses}) == 1 and "0" * 32 not in hashes["app"] and hashes

    callers = {name: [User(node, name) for node in members] for name in ("root", "dump", "app")}
    before = wait_until(settled_hashes)
    root.set_up("kv/put", key=b64("bank/pin"), value=b64("4711"))
    after = wait_until(settled_hashes)
    assert before["root"] == before["dump"] != before["app"] and all(len(hashes) == 1 for hashes in after.values())
    moved = {name: (int(*after[name], 16) - int(*before[name], 16)) % 2**128 for name in callers}
    assert moved["root"] == moved["dump"] != moved["app"] != 0
    for name, users in callers.items():
        assert users[0].must("maintenance/hash")["hash"] == int(*after[name], 16) % 2**32
    assert callers["app"][0]("maintenance/hashkv") == DENIED


def test_a_token_beside_a_password_is_shown_and_can_be_revoked(nodes):
    node = start(nodes.node())
    root, ctl = enable_auth(node), Ctl(nodes, node)
    assert "has_token" not in native(root, "GET", "access/app")
    token = native(root, "PUT", "access/app", {"token": "new"})["token"]
    root.must("auth/user/changepw", name="app", password="other")
    app, ctl.env["HOLDFAST_TOKEN"] = User(node, "app", token), root.headers["Authorization"]
    assert native(root, "GET", "access/app")["has_token"] and app.must("kv/range", key=b64("a/1"))
    head, *rows = (line.split() for line in ctl("access list").out.splitlines()[:3])
    assert head[-3:] == ["TOKEN", "ROLES", "GRANTS"] and [row[-3:-1] for row in rows] == [["yes", "app"], ["no", "root"]]
    assert [text.split()[2] for text in findings(ctl, "spare_token")] == ["app"]
    ctl("access token app --revoke")
    assert app("kv/range", key=b64("a/1")) == "invalid auth token" and User(node, "app", "other").must("kv/range", key=b64("a/1"))
    assert findings(ctl, "spare_token") == []
    native(root, "PUT", "access/job", {})
    assert native(root, "PUT", "access/job", {"token": "none"}) == {"name": "job", "admin": False, "has_token": False, "grants": []}


def test_etcdctl_shows_the_rights_of_v1_as_a_snapshot_has_them_and_takes_them_away(nodes):
    nobody = User(start(nodes.node()))
    for name, body in ("ann", grants("a/", "b/")), ("ann-2", grants("l/", on="locks")), ("monitor", {"admin": True}), ("zed", grants("z")):
        native(nobody, "PUT", f"access/{name}", body | {"password": f"{name}-pw"})
    nobody.add("holdfast:ann", ("WRITE", "other"))
    root = enable_auth(nobody.node)
    users, roles = root.rights()
    assert (users["ann"], users["ann-2"], users["monitor"]) == (["holdfast:ann+"], ["holdfast:ann-2"], ["root"])
    assert User(root.node, "ann").must("auth/role/get", role="holdfast:ann+")["perm"] == [span("a/", "a0"), span("b/", "b0")]
    assert User(root.node, "zed")("auth/role/get", role="holdfast:ann+") == DENIED

    real, path = nodes.node("real"), f"{nodes.directory}/snapshot.db"
    assert etcdctl(f"--endpoints={root.node.http}", "--user=root:root-pw", "snapshot", "save", path).returncode == 0
    assert etcdctl("snapshot", "restore", path, "--name=real", f"--data-dir={real.data}", initial_cluster([real]),
                   f"--initial-advertise-peer-urls={peer_url(real)}").returncode == 0
    launch_etcd(real)
    wait_until(lambda: "token" in call(real, "auth/authenticate", name="root", password="root-pw"), "etcd")
    assert [list(table.items()) for table in User(real, "root").rights()] == [list(users.items()), list(roles.items())]
    assert "no user root" not in root.node.log()

    native(root, "PUT", "access/anonymous", grants("p/"))
    assert root.rights() == (users | {"anonymous": ["holdfast:anonymous"]}, roles | {"holdfast:anonymous": [span("p/", "p0")]})
    root.must("auth/user/delete", name="anonymous")
    root.must("auth/user/revoke", name="monitor", role="root")
    root.must("auth/user/revoke", name="ann-2", role="holdfast:ann-2")
    root.must("auth/role/delete", role="holdfast:zed")
    root.must("auth/role/revoke", role="holdfast:ann+", **span("a/", "a0"))
    del roles["holdfast:ann-2"], roles["holdfast:zed"]
    assert root.rights() == (users | dict.fromkeys(["monitor", "ann-2", "zed"]), roles | {"holdfast:ann+": [span("b/", "b0")]})
    assert nobody("kv/range", key=b64("p/1")) == "user name is empty"
    for name, key in ("monitor", "k"), ("ann", "a/1"), ("zed", "z"):
        assert User(root.node, name)("kv/range", key=b64(key)) == DENIED


def test_a_snapshot_without_root_gets_a_warning(nodes):
    node = start(nodes.node())
    ctl = Ctl(nodes, node)
    ctl.env["HOLDFAST_TOKEN"] = token = ctl("access set root --admin").out.strip()
    ctl("access enable")
    assert etcdctl(f"--endpoints={node.http}", f"--user=root:{token}", "snapshot", "save", f"{node.data}.db").returncode == 0
    node.wait_log("this snapshot has access control on but no user root")
    assert len(findings(ctl, "no_root")) == 1
    User(node, "root", token).must("auth/user/changepw", name="root", password="root-pw")
    assert findings(ctl, "no_root") == []


@pytest.mark.parametrize("program", [launch_etcd, launch], ids=["etcd", "holdfast"])
def test_common_names_defragmentation_and_an_empty_hash_are_as_in_etcd(nodes, program):
    authority, node, secure = Authority(nodes), nodes.node(), f"https://127.0.0.1:{free_port()}"
    own = authority.issue("127.0.0.1")
    start(node, f"--listen-client-urls={node.url},{secure}", f"--cert-file={own}", f"--key-file={own}",
          f"--trusted-ca-file={authority.path}", "--client-cert-auth", program=program)

    def run(names, *words):
        certificate = authority.issue(*names)
        return etcdctl(f"--endpoints={secure}", f"--cacert={authority.path}", f"--cert={certificate}", f"--key={certificate}", *words)

    assert json.loads(run(["root"], "endpoint", "hashkv", "-w", "json").stdout)[0]["HashKV"]["hash"] == 1084519789
    enable_auth(node)
    assert run(["health"], "endpoint", "health").returncode == 0
    assert all(DENIED in run(["health"], *words).stderr for words in (["get", "k"], ["put", "k", "v"]))
    many = [f"name-{i}.of-a-service.with-many-names.example" for i in range(110)]
    assert run(["app", *many, *"abcdefghij"], "put", "w", "1").returncode == 0
    assert DENIED in run(["app"], "defrag").stderr
    assert run(["root"], "defrag").returncode == 0


def test_an_option_takes_the_prefixes_out_of_the_metrics(nodes):
    authority, node, metrics = Authority(nodes), nodes.node(), f"http://127.0.0.1:{free_port()}"
    own, ctl = authority.issue("127.0.0.1"), Ctl(nodes, node)
    flags = [f"--listen-client-urls={node.url},https://127.0.0.1:{free_port()}", f"--cert-file={own}", f"--key-file={own}",
             f"--trusted-ca-file={authority.path}", "--client-cert-auth", f"--listen-metrics-urls={metrics}"]

    def metrics_with_quota():
        return wait_until(lambda: 'quota_used_keys{quota="' in (text := requests.get(f"{metrics}/metrics", timeout=PATIENCE).text) and text)

    start(node, *flags)
    ctl("quota set customer-acme/ --max-keys 77")
    wait_until(lambda: "customer-acme" in metrics_with_quota())
    assert len(findings(ctl, "open_prefixes")) == 1
    node.stop()
    start(node, *flags, "--holdfast-metrics-prefixes=no")
    wait_until(lambda: "} 77\n" in metrics_with_quota())
    assert "customer-acme" not in metrics_with_quota() and findings(ctl, "open_prefixes") == []
