"""Passwords, roles and etcd's Auth service. etcd_access_differential_test.py holds the verdicts against etcd's."""

import http.client
import json
import subprocess
import time

import grpc
import requests
from etcd3.etcdrpc import rpc_pb2 as pb

from credentials import Authority
from ctl import Ctl
from etcd_peer import Client
from etcd_users import User, b64, enable_auth, span
from launched import launch, launch_cluster
from nodes import PATIENCE, bearer, read_text, wait_until
from offline import offline

DENIED, INVALID = "permission denied", "invalid auth token"
WRONG = "authentication failed, invalid user ID or password"


def watch(user, key, end):
    request = pb.WatchRequest(create_request={"key": key, "range_end": end})
    return Client(user.node.http).methods["Watch"](iter([request]), timeout=PATIENCE, metadata=[("token", user.headers["Authorization"])])


def test_the_bypasses_that_etcd_has_had_are_closed(nodes):
    node = nodes.node(access_bcrypt_cost=4).start()
    root, app = enable_auth(node), User(node, "app")
    root.must("lease/grant", ID=7, TTL=500)
    root.must("kv/put", key=b64("secret"), lease=7)
    root.must("kv/put", key=b64("x"), lease=7)
    for op in ({"request_put": span("x")}, {"request_range": span("x")}, {"request_delete_range": span("a/", "b")},
               {"request_put": span("w") | {"prev_kv": True}}, {"request_delete_range": span("w") | {"prev_kv": True}},
               {"request_put": span("a/k") | {"lease": 7}}, {"request_txn": {"compare": [span("a/", "\0")]}}):
        for _ in range(3):
            assert app("kv/txn", success=[op]) == DENIED, op
            op = {"request_txn": {"success": [op]}}
    assert app("lease/timetolive", ID=7, keys=True) == app("lease/revoke", ID=7) == DENIED and "TTL" in app("lease/timetolive", ID=7)
    assert app("auth/user/grant", user="app", role="root") == app("auth/user/get", name="root") == DENIED
    assert app("kv/put", key=b64("w2")) == app("kv/put", key=b64("w\0")) == app("kv/range", **span("t")) == DENIED
    assert DENIED in next(watch(app, b"r", b"\0")).cancel_reason
    stream = watch(app, b"r", b"t")
    assert not next(stream).canceled
    root.must("auth/role/revoke", role="app", **span("r", "t"))
    root.must("kv/put", key=b64("s"))
    assert next(stream).canceled


def test_a_range_end_that_is_present_but_empty_grants_no_more_than_its_key(nodes):
    node = nodes.node(access_bcrypt_cost=4).start()
    root = enable_auth(node)
    root.add("one")
    channel = grpc.insecure_channel(node.http)

    def send(user, method, message):
        """No protobuf library would write an empty field."""
        return channel.unary_unary(f"/etcdserverpb.{method}")(message, PATIENCE, [("token", user.headers["Authorization"])])

    send(root, "Auth/RoleGrantPermission", b"\x0a\x03one" b"\x12\x07" b"\x08\x02" b"\x12\x01k" b"\x1a\x00")
    root.must("auth/role/grant", name="one", perm={"permType": "READWRITE", "key": b64("m"), "range_end": ""})
    keys = "k", "k\0", "k2", "m", "m2", "z"
    for key in keys:
        root.must("kv/put", key=b64(key))
    one = User(node, "one")
    for key in keys:
        for path in "kv/range", "kv/put":
            assert (one(path, key=b64(key)) == DENIED) == (key not in ("k", "m")), (path, key)
    assert one("kv/range", **span("k", "\0")) == one("kv/deleterange", **span("m", "\0")) == DENIED
    assert DENIED in next(watch(one, b"k", b"\0")).cancel_reason
    assert [kv.key for kv in pb.RangeResponse.FromString(send(one, "KV/Range", b"\x0a\x01k\x12\x00")).kvs] == [b"k"]
    assert pb.DeleteRangeResponse.FromString(send(one, "KV/DeleteRange", b"\x0a\x01k\x12\x00")).deleted == 1
    assert one.must("kv/deleterange", key=b64("m"), range_end="")["deleted"] == "1"


def test_the_gateway_never_acts_as_the_certificate_of_the_server(nodes):
    authority, node, other = Authority(nodes), nodes.node(), nodes.node("other")
    own = authority.issue("root", "127.0.0.1")
    launch(node, f"--listen-client-urls={node.url},https://{other.http}", f"--cert-file={own}", f"--key-file={own}",
           f"--trusted-ca-file={authority.path}", "--bcrypt-cost=4", "--client-cert-auth").wait_workers()
    enable_auth(node)

    def ask(url, certificate, path, **body):
        return requests.post(f"{url}/v3/{path}", json=body, cert=certificate and str(certificate), verify=str(authority.path),
                             timeout=PATIENCE)

    secure = f"https://{other.http}"
    assert ask(secure, own, "auth/user/list").status_code == 200  # so that certificate would be an admin's
    for url, certificate in (node.url, None), (secure, authority.issue("stranger")), (secure, authority.issue("app")):
        for answer in ask(url, certificate, "auth/user/list"), ask(url, certificate, "kv/put", key=b64("secret")):
            assert answer.status_code in (400, 401, 403) and "header" not in answer.json(), (url, certificate)
    assert "kvs" not in User(node, "root").must("kv/range", key=b64("secret"))


def test_a_password_that_only_begins_like_a_jwt_is_no_failed_login(nodes):
    node = nodes.node(access_bcrypt_cost=4).start()
    root = enable_auth(node)
    for password in "etcd.prod.2026", "e.x", "eyJ.a.b", "e30.a", "e30.a.b.c":
        root.must("auth/user/changepw", name="app", password=password)
        User(node, "app", password).must("kv/put", key=b64("w"))
    metrics = requests.get(f"{node.url}/metrics", headers=bearer(root.headers["Authorization"]), timeout=PATIENCE).text
    assert "\nholdfast_invalid_tokens_total 0\n" in metrics
    root.must("auth/user/changepw", name="app", password="e30.a.b")  # it has the form of a JWT, and is tried as one first
    User(node, "app", "e30.a.b").must("kv/put", key=b64("w"))


def test_every_member_takes_a_token_until_its_password_changes(nodes):
    cluster = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    root, app = enable_auth(cluster[0]), User(cluster[0], "app")
    for app.node in cluster:
        app.must("kv/put", key=b64("w"))
        app.node.stop()
        app.node.start()
        app.must("kv/put", key=b64("w"))
    own, of_root = app.headers["Authorization"], root.headers["Authorization"]
    assert requests.get(app.node.url + "/v1/kv/r", headers=bearer(own), timeout=PATIENCE).status_code == 404
    forged = of_root[:52] + own[52:]
    for headers in bearer(forged), bearer(own) | {"X-Consul-Token": forged}:
        assert requests.get(app.node.url + "/v1/access", headers=headers, timeout=PATIENCE).status_code == 401
    assert "members" in User(app.node)("cluster/member/list", linearizable=True) and "version" in User(app.node)("maintenance/status")
    root.must("auth/user/changepw", name="app", password="n\u00e9w")
    for app.node in cluster:
        assert app("kv/put", key=b64("w")) == INVALID and app("auth/authenticate", name="app", password="app-pw") == WRONG
        User(app.node, "app", "n\u00e9w").must("kv/put", key=b64("w"))


def test_an_idle_token_ends_but_its_watch_goes_on(nodes):
    node = nodes.node(access_bcrypt_cost=4, access_login_ttl="4s", http_workers=4).start()
    root, app = enable_auth(node), User(node, "app")
    stream = watch(app, b"r", b"")
    assert not next(stream).canceled
    for _ in range(25):
        root.must("auth/status")
        time.sleep(0.2)
    assert app("kv/put", key=b64("w")) == INVALID
    root.must("auth/role/add", name="any")
    root.must("kv/put", key=b64("r"))
    assert next(stream).events


def test_a_guesser_pauses_while_others_log_in(nodes):
    node = nodes.node(access_bcrypt_cost=4).start()
    enable_auth(node)

    def begin_login(source, password):
        connection = http.client.HTTPConnection(node.http, timeout=PATIENCE, source_address=(source, 0))
        connection.request("POST", "/v3/auth/authenticate", json.dumps({"name": "root", "password": password}), {"Grpc-Timeout": "3S"})
        return connection

    guesses = [begin_login("127.0.0.1", str(i)) for i in range(100)]
    assert begin_login("127.0.0.2", "root-pw").getresponse().status == 200 and User(node, "app").headers
    assert 0 < [WRONG in guess.getresponse().read().decode() for guess in guesses].count(True) < 20
    assert User(node, "root").headers


def test_a_user_is_only_the_common_name_and_only_if_that_is_asked_for(nodes):
    authority, node, other = Authority(nodes), nodes.node(), nodes.node("other")
    own = authority.issue("127.0.0.1")
    flags = [f"--listen-client-urls={node.url},https://{other.http}", f"--cert-file={own}", f"--key-file={own}",
             f"--trusted-ca-file={authority.path}", "--bcrypt-cost=4"]

    def may_put(certificate):
        command = ["etcdctl", f"--endpoints=https://{other.http}", f"--cacert={authority.path}", f"--cert={certificate}",
                   f"--key={certificate}", "--command-timeout=30s", "--dial-timeout=30s", "put", "w", "1"]
        return subprocess.run(command, capture_output=True, timeout=PATIENCE, check=False).returncode == 0

    launch(node, *flags, "--client-cert-auth").wait_workers()
    enable_auth(node)
    assert may_put(authority.issue("app")) and not may_put(authority.issue("stranger", "app"))
    node.stop()
    launch(node, *flags).wait_workers()
    assert not may_put(authority.issue("app"))


def test_holdfastctl_and_the_audit_log_show_them_and_no_password(nodes):
    audit = f"{nodes.directory}/audit"
    node = nodes.node(access_bcrypt_cost=4, audit_file=audit).start()
    root, ctl = enable_auth(node), Ctl(nodes, node)
    token = {"HOLDFAST_TOKEN": root.headers["Authorization"]}
    assert "read,write:a/ range,read:r..t key,write:w" in ctl("role list", **token).out
    ctl("role set more write:m/ range,read:x..", **token)
    assert root.rights()[1]["more"] == [{"permType": "WRITE", **span("m/", "m0")}, span("x", "\0")]
    own = ctl("access set eve key,read:k --roles more,app --password-file -", stdin=b"\xef\xbb\xbfeve-pw\r\n", **token).out.strip()
    assert ctl("access show eve", **token).out.split()[-3:] == ["yes", "app,more", "key,read:k"]
    for eve in User(node, "eve"), User(node, "eve", own):
        assert eve.must("kv/put", key=b64("m/1")) and eve.must("kv/range", key=b64("k")) and eve("kv/range", key=b64("k2")) == DENIED
    ctl("role delete more --yes", **token)
    assert eve("kv/put", key=b64("m/1")) == DENIED and root.rights()[0]["eve"] == ["app", "holdfast:eve"]
    ctl("access set eve --roles more", status=3, **token)
    ctl("access set eve --password-file /dev/null", **token)
    assert eve("auth/authenticate", name="eve", password="eve-pw") == WRONG
    lines = wait_until(lambda: "authenticate" in (text := read_text(audit)) and text, "the refused login")
    assert '{"do":"grant","role":"app","from":"r","to":"t","allow":"read"}' in lines and "-pw" not in lines + node.log()
    assert subprocess.run(["grep", "-rqD", "skip", "eve-pw\\|root-pw", node.data], check=False).returncode == 1


def test_a_reset_of_access_leaves_the_admin_no_password(nodes):
    node = nodes.node(access_bcrypt_cost=4).start()
    enable_auth(node).add("admin")
    node.stop()
    assert offline(node, "--reset-access")[0] == 0
    node.start().wait_log("ACCESS WAS RESET")
    assert User(node)("auth/authenticate", name="admin", password="admin-pw") == WRONG
