"""What a running client keeps when its login ends, or when access control is switched on (docs/decisions/0083).

tests/compatibility/login_ends_test.py holds the same against etcd, with Patroni and the client for Go.
"""

import queue
import time

import grpc
import pytest
import requests
from etcd3 import etcdrpc

from etcd_data import serving, start_etcds
from etcd_streams_test import Watches, connect
from etcd_users import User, b64, enable_auth, settled
from launched import launch, launch_cluster
from nodes import PATIENCE, bearer, wait_until

DENIED, INVALID, NOBODY = "permission denied", "invalid auth token", "user name is empty"
SHORT, LONG = 500, 900  # ids, and times to live. The first renewal of a long lease goes through the log.
HASH = b64("$2b$04$" + "." * 53)


def answer_of(user, path, **body):
    return settled(lambda: user(path, **body))


def renew(user, lease):
    """Returns the time to live, or the text of the error."""
    answer = answer_of(user, "lease/keepalive", ID=lease)
    return int(answer["result"].get("TTL", 0)) if "result" in answer else answer["error"]["message"].removeprefix("etcdserver: ")


def grant_both(user):
    for lease in SHORT, LONG:
        answer_of(user, "lease/grant", ID=lease, TTL=lease)


def native(node, method, path, token, /, **body):
    return requests.request(method, node.url + path, json=body or None, headers=bearer(token), timeout=PATIENCE)


def token_of(user):
    return user.headers["Authorization"]


def metadata(user):
    return [("token", token_of(user))] if user.headers else []


def launch_one(nodes, *flags):
    [node] = launch_cluster(nodes, 1, "--bcrypt-cost=4", *flags)
    return node


class Renewals:
    """One stream."""

    def __init__(self, channel, user):
        self.requests = queue.Queue()
        self.responses = etcdrpc.LeaseStub(channel).LeaseKeepAlive(iter(self.requests.get, None), 4 * PATIENCE, metadata(user))

    def __call__(self, lease):
        self.requests.put(etcdrpc.LeaseKeepAliveRequest(ID=lease))
        return next(self.responses).TTL


@pytest.mark.parametrize("on", [True, False])
def test_the_same_password_ends_no_login(nodes, on):
    node = nodes.node(access_bcrypt_cost=4).start()
    root = enable_auth(node)
    assert native(node, "PUT", "/v1/access/ann", token_of(root), password="ann-pw", admin=True).ok
    app, ann = User(node, "app"), User(node, "ann")

    def set_passwords(suffix):
        root.must("auth/enable" if on else "auth/disable")
        root.must("auth/user/changepw", name="app", password="app" + suffix)
        assert native(node, "PUT", "/v1/access/ann", token_of(root), password="ann" + suffix, admin=True).ok
        root.must("auth/enable")
        return [user("kv/put", key=b64("w")) == INVALID for user in (app, ann)]

    assert set_passwords("-pw") == [False, False]
    assert set_passwords("-new") == [True, True]
    assert set_passwords("-pw") == [True, True]
    assert User(node, "app")("auth/user/changepw", name="app", password="app-pw") == DENIED
    assert root("auth/user/changepw", name="absent", password="x") == "user name not found"


def test_every_member_renews_for_a_login_with_an_old_password(nodes):
    cluster = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    root, app = enable_auth(cluster[0]), User(cluster[0], "app")
    grant_both(app)
    answer_of(root, "auth/user/changepw", name="app", hashedPassword=HASH)
    for app.node in cluster:
        assert answer_of(app, "kv/put", key=b64("w")) == INVALID
        assert [renew(app, lease) for lease in (LONG, SHORT, 1)] == [LONG, SHORT, 0]
        assert answer_of(app, "lease/timetolive", ID=SHORT)["grantedTTL"] == str(SHORT)
        assert [renew(User(app.node), lease) for lease in (LONG, SHORT)] == [NOBODY, NOBODY]
    for path, body in ("timetolive", {"ID": SHORT, "keys": True}), ("leases", {}), ("revoke", {"ID": SHORT}), ("grant", {"TTL": 9}):
        assert answer_of(app, "lease/" + path, **body) == INVALID
    answer_of(root, "auth/user/delete", name="app")
    answer_of(root, "auth/user/add", name="app", password="app-pw")
    for app.node in cluster:
        assert [renew(app, lease) for lease in (LONG, SHORT)] == [INVALID, INVALID]


def test_a_login_renews_after_its_time(nodes):
    node = launch_one(nodes, "--auth-token-ttl=1")
    User(node).add("root")
    User(node).add("app")
    User(node).must("auth/enable")
    app = wait_until(lambda: "ID" in (user := User(node, "app"))("lease/grant", ID=SHORT, TTL=SHORT) and user, "a lease")
    wait_until(lambda: time.sleep(1.5) or app("lease/leases") == INVALID, "the end of the login")
    assert renew(app, SHORT) == SHORT
    assert app("lease/leases") == INVALID


def test_a_lease_from_before_access_control_needs_no_user(nodes):
    cluster = launch_cluster(nodes, 3, "--bcrypt-cost=4")
    nobody = User(cluster[0])
    grant_both(nobody)
    answer_of(nobody, "kv/put", key=b64("secret"), lease=SHORT)
    answer_of(enable_auth(cluster[0]), "lease/grant", ID=7, TTL=SHORT)
    for nobody.node in cluster:
        assert [renew(nobody, lease) for lease in (LONG, SHORT, 1, 7)] == [LONG, SHORT, 0, NOBODY]
        assert answer_of(nobody, "lease/timetolive", ID=SHORT)["grantedTTL"] == str(SHORT)
    for path, body in ("timetolive", {"ID": SHORT, "keys": True}), ("timetolive", {"ID": 7}), ("leases", {}), ("revoke", {"ID": SHORT}):
        assert answer_of(nobody, "lease/" + path, **body) == NOBODY


def test_open_streams_renew_on_and_watches_end_so_that_they_resume(nodes):
    node = launch_one(nodes)
    grant_both(User(node))
    with connect(node) as channel:

        def outlast(user, change):
            renewals = Renewals(channel, user)
            with Watches(channel, metadata(user)) as watches:
                assert not watches.create(b"r").canceled and renewals(SHORT) == SHORT
                change()
                assert watches.failure()[0] == grpc.StatusCode.UNAVAILABLE
            assert (renewals(SHORT), renewals(LONG)) == (SHORT, LONG)
            renewals.requests.put(None)
            with Watches(channel, metadata(user)) as watches:
                return watches.create(b"r").cancel_reason

        assert outlast(User(node), lambda: enable_auth(node)).endswith(NOBODY)
        root = User(node, "root")
        assert outlast(User(node, "app"), lambda: root.must("auth/user/changepw", name="app", password="new")).endswith(INVALID)


def test_holdfastd_and_native_tokens_give_no_grace(nodes):
    plain = nodes.node("plain", access_bcrypt_cost=4).start()
    grant_both(User(plain))
    root, app = enable_auth(plain), User(plain, "app")
    root.must("auth/user/changepw", name="app", password="new")
    assert (renew(User(plain), SHORT), renew(app, SHORT)) == (NOBODY, INVALID)
    node = launch_one(nodes)
    root, own = enable_auth(node), User(node)
    grants = [{"prefix": "n/", "allow": ["write"]}]
    own.headers = bearer(native(node, "PUT", "/v1/access/own", token_of(root), grants=grants).json()["token"])
    grant_both(own)
    assert (renew(own, SHORT), renew(User(node, "app"), SHORT)) == (SHORT, DENIED)
    assert native(node, "PUT", "/v1/access/own", token_of(root), token="new").ok
    assert renew(own, SHORT) == INVALID


def test_a_principal_cannot_make_the_lease_of_a_user_irrevocable(nodes):
    node = nodes.node(access_bcrypt_cost=4).start()
    root, app = enable_auth(node), User(node, "app")
    grants = [{"prefix": "n/", "on": on, "allow": ["write"]} for on in ("keys", "locks")]
    other = native(node, "PUT", "/v1/access/other", token_of(root), grants=grants).json()["token"]
    grant_both(app)
    app.must("kv/put", key=b64("a/lock"), lease=SHORT)
    assert native(node, "PUT", f"/v1/kv/n/x?lease={SHORT}", other).status_code == 403
    assert native(node, "POST", "/v1/locks/n/x", other, lease=SHORT).status_code == 403
    app.must("lease/revoke", ID=SHORT)


@pytest.mark.parametrize("keeps_token", [False, True])
def test_leases_from_etcd_are_renewed_without_a_user_and_with_its_token(nodes, keeps_token):
    (node,) = start_etcds([nodes.node()], "--bcrypt-cost=4")
    enable_auth(node)
    grant_both(old := User(node, "app"))
    node.stop()
    serving(launch(node))
    client = old if keeps_token else User(node)
    with connect(node) as channel:
        assert list(map(Renewals(channel, client), (SHORT, LONG, LONG))) == [SHORT, LONG, LONG]
    User(node, "app").must("lease/grant", ID=1, TTL=60)
    assert renew(client, 1) == client("kv/put", key=b64("w")) == (INVALID if keeps_token else NOBODY)
