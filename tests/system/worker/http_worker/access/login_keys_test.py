"""When the tokens of logins end: by time, and with their key (docs/decisions/0082)."""

import concurrent.futures
import pathlib
import secrets
import time

import grpc
import pytest
import requests

from ctl import Ctl
from ended_logins_test import INVALID, SHORT, answer_of, launch_one, metadata, renew, token_of
from etcd_data import serving
from etcd_members import call
from etcd_streams_test import Watches, connect
from etcd_users import User, b64, enable_auth
from launched import initial_cluster, launch, launch_cluster
from nodes import PATIENCE, bearer, read_text, wait_until


def works(user, node=None):
    user.node = node or user.node
    return answer_of(user, "kv/range", key=b64("r")) != INVALID


def log_in(name, cluster):
    """Returns a login that all members take. They may need a moment to agree on a new key."""

    def attempt():
        user = User(cluster[0])
        user.headers = {"Authorization": answer_of(user, "auth/authenticate", name=name, password=f"{name}-pw")["token"]}
        return all(works(user, node) for node in cluster) and user

    return wait_until(attempt, "a login for all members")


def add_root(node):
    User(node).add("root")
    User(node).must("auth/enable")


def jwt_flag(nodes, name, more=""):
    path = f"{nodes.directory}/{name}.key"
    with open(path, "ab") as file:
        file.write(b"" if file.tell() else b"\0\xff" + secrets.token_bytes(30))
    return f"--auth-token=jwt,sign-method=HS256,priv-key={path}{more}"


def test_a_use_counts_at_all_workers_and_their_successors(nodes):
    node = nodes.node(access_bcrypt_cost=4, access_login_ttl="2s", http_workers=4).start()
    add_root(node)
    began = used = time.monotonic()
    root = User(node, "root")
    with requests.Session() as session:
        while time.monotonic() - began < 3:
            before, used = used, time.monotonic()
            if session.get(node.url + "/v1/status", headers=bearer(root.headers["Authorization"])).status_code == 401:
                assert time.monotonic() - before > 2
                began, root = time.monotonic(), User(node, "root")
            time.sleep(0.1)
    for attempt in range(16):
        if attempt == 8:
            node.kill_http_workers()
        before, used = used, time.monotonic()
        if not works(root):
            assert time.monotonic() - before > 2
            break


def test_the_ttl_of_a_jwt_is_a_fixed_end(nodes):
    node = launch_one(nodes, jwt_flag(nodes, "a", ",ttl=2s"))
    add_root(node)
    began = time.monotonic()
    root = User(node, "root")
    issued = time.monotonic()
    while (asked := time.monotonic()) and works(root):
        assert asked - issued < 2.1
        time.sleep(0.1)
    assert time.monotonic() - began > 1.9 and "auth-token" not in node.log()


def test_the_ttl_of_a_jwt_may_be_years(nodes):
    node = launch_one(nodes, jwt_flag(nodes, "a", ",ttl=87600h"))
    options = requests.get(node.url + "/v1/config", timeout=PATIENCE).json()["options"]
    assert [option["value"] for option in options if option["name"] == "login_lifetime"] in (["87600h"], ["3650d"])
    add_root(node)
    assert works(User(node, "root"))


def test_a_jwt_lasts_five_minutes_by_default_and_starts_without_its_key(nodes):
    node = launch_one(nodes, "--auth-token=jwt,sign-method=RS256,priv-key=absent.pem", "--auth-token-ttl=1")
    add_root(node)
    root = User(node, "root")
    time.sleep(1.5)
    assert works(root) and "absent.pem is not a readable key file" in node.log()


def test_a_token_that_has_ended_opens_no_watch_on_its_stream(nodes):
    path = pathlib.Path(nodes.directory, "holdfast.conf")
    path.write_text("")
    node = nodes.node(access_bcrypt_cost=4, config=path).start()
    enable_auth(node)
    app = User(node, "app")
    with connect(node) as channel, Watches(channel, metadata(app)) as watches:
        assert not watches.create(b"r").canceled
        path.write_text("[access]\nlogin_ttl = 1s\n")
        node.hang_up()
        wait_until(lambda: time.sleep(1.2) or not works(app), "the end of the login")
        assert watches.create(b"s").cancel_reason.endswith(INVALID)
        wait_until(lambda: "header" in User(node, "root")("kv/put", key=b64("r")), "a put")
        assert next(watches).events


def test_another_key_file_ends_the_logins_once(nodes):
    cluster = launch_cluster(nodes, 3, "--bcrypt-cost=4", jwt_flag(nodes, "a"))
    enable_auth(cluster[0])

    def restart(node, key):
        node.stop()
        launch(node, initial_cluster(cluster), "--bcrypt-cost=4", jwt_flag(nodes, key)).wait_workers()

    def has_ended(user):
        return wait_until(lambda: not any(works(user, node) for node in cluster), "the end of the login")

    first = log_in("app", cluster)
    answer_of(first, "lease/grant", ID=SHORT, TTL=SHORT)
    restart(cluster[0], "a")
    wait_until(lambda: all(works(first, node) for node in cluster), "the old key at the member")
    restart(cluster[0], "b")
    assert not works(first, cluster[0]) and has_ended(first)
    second = log_in("app", cluster)
    restart(cluster[1], "b")
    wait_until(lambda: all(works(second, node) for node in cluster), "the new key at the member")
    first.node = cluster[1]
    assert renew(first, SHORT) == SHORT
    restart(cluster[1], "a")
    assert has_ended(second) and has_ended(first) and log_in("app", cluster)


@pytest.mark.parametrize("count", [1, 3])
def test_with_a_key_file_logins_outlast_a_restart_of_all(nodes, count):
    cluster = launch_cluster(nodes, count, "--bcrypt-cost=4", jwt_flag(nodes, "a"))
    files = [pathlib.Path(node.data, "member/holdfast/login-keys") for node in cluster]
    enable_auth(cluster[0])
    app = log_in("app", cluster)

    def restart(*flags):
        for node in cluster:
            node.stop()
        for node in cluster:
            launch(node, initial_cluster(cluster), "--bcrypt-cost=4", *flags)
        # The first answer counts, because some clients give up after one refusal.
        return [works(app, serving(node)) for node in cluster]

    wait_until(lambda: all(map(pathlib.Path.exists, files)) and len({file.read_bytes() for file in files}) == 1, "one key in all files")
    assert {file.stat().st_mode & 0o777 for file in files} == {0o600}
    assert all(restart(jwt_flag(nodes, "a")))
    assert not any(restart(jwt_flag(nodes, "b")))
    app = log_in("app", cluster)
    assert not any(restart())
    wait_until(lambda: not any(map(pathlib.Path.exists, files)), "the end of the files")


def test_a_stored_key_serves_no_login_that_was_revoked_meanwhile(nodes):
    *rest, away = cluster = launch_cluster(nodes, 3, "--bcrypt-cost=4", jwt_flag(nodes, "a"))
    enable_auth(rest[0])
    root, app = log_in("root", cluster), log_in("app", cluster)
    files = [pathlib.Path(node.data, "member/holdfast/login-keys") for node in cluster]
    wait_until(lambda: all(map(pathlib.Path.exists, files)) and len({file.read_bytes() for file in files}) == 1, "one key in all files")
    away.stop()
    wait_until(lambda: requests.delete(rest[0].url + "/v1/logins", headers=bearer(token_of(root)), timeout=PATIENCE).status_code < 500)
    for node in rest:
        node.freeze()
    launch(away, initial_cluster(cluster), "--bcrypt-cost=4", jwt_flag(nodes, "a")).wait_workers()
    app.node = away
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(answer_of, app, "kv/put", key=b64("w"))
        for node in rest:
            node.thaw()
        assert answer.result() == INVALID


def test_logins_outlast_a_removal(nodes):
    *rest, removed = cluster = nodes.cluster(3, access_bcrypt_cost=4)
    enable_auth(serving(rest[0]))
    root, app = log_in("root", cluster), log_in("app", rest)
    with connect(rest[1]) as channel, Watches(channel, metadata(app)) as watches:
        assert not watches.create(b"r").canceled
        assert "access revoke-logins" in Ctl(nodes, *rest)(f"remove {removed.id}", HOLDFAST_TOKEN=token_of(root)).err
        root.node = rest[0]
        root.set_up("kv/put", key=b64("r"))
        assert next(watches).events
    assert all(works(app, node) for node in rest)


def test_by_a_setting_a_removal_ends_logins_but_not_their_renewals(nodes):
    *rest, removed = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    Ctl(nodes, *rest)("access settings removal_ends_logins=yes")
    enable_auth(rest[0])
    root, app = log_in("root", [*rest, removed]), log_in("app", rest)
    answer_of(app, "lease/grant", ID=SHORT, TTL=SHORT)
    member = wait_until(lambda: call(removed, "maintenance/status", root.headers).get("header"), "a status")["member_id"]
    root.node = rest[0]
    with connect(rest[1]) as channel, Watches(channel, metadata(app)) as watches:
        assert not watches.create(b"r").canceled
        wait_until(lambda: root("cluster/member/remove", ID=member) == INVALID, "the removal")
        assert watches.failure()[0] == grpc.StatusCode.UNAVAILABLE
    for node in rest:
        assert not works(app, node) and renew(app, SHORT) == SHORT
    assert log_in("app", rest)


def test_the_command_ends_the_renewals_too(nodes):
    audit = f"{nodes.directory}/audit"
    node = launch_one(nodes, f"--holdfast-audit-file={audit}")
    root, app = enable_auth(node), User(node, "app")
    app.must("lease/grant", ID=SHORT, TTL=SHORT)
    assert requests.delete(node.url + "/v1/logins", headers=bearer(app.headers["Authorization"]), timeout=PATIENCE).status_code == 403
    assert works(app)
    assert Ctl(nodes, node)("access revoke-logins", HOLDFAST_TOKEN=root.headers["Authorization"]).out == "all logins have ended\n"
    for user in root, app:
        assert not works(user) and renew(user, SHORT) == INVALID
    assert renew(User(node, "app"), SHORT) == SHORT
    wait_until(lambda: any('"revoke_logins"' in line and '"root"' in line for line in read_text(audit).splitlines()), "the audit line")
