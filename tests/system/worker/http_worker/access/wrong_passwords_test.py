"""Wrong passwords count for the whole member, and a repeated one holds up nobody."""

import http.client
import json
import time

from etcd_users import User, enable_auth
from nodes import PATIENCE

WRONG = "authentication failed, invalid user ID or password"


def begin_login(node, password, seconds=PATIENCE):
    connection = http.client.HTTPConnection(node.http, timeout=2 * PATIENCE)
    body = json.dumps({"name": "app", "password": password})
    connection.request("POST", "/v3/auth/authenticate", body, {"Grpc-Timeout": f"{seconds:.0f}S"})
    return connection


def is_refused(login):
    return WRONG in login.getresponse().read().decode()


def test_clients_with_old_passwords_do_not_lock_out_the_right_one(nodes):
    node = nodes.node(access_bcrypt_cost=4, http_workers=4, limits_address_failures=30).start()
    root = enable_auth(node)
    old = [begin_login(node, f"old-{i % 5}") for i in range(300)]
    assert begin_login(node, "app-pw").getresponse().status == 200
    assert all(is_refused(login) for login in old)
    root.must("auth/user/changepw", name="app", password="old-0")
    assert User(node, "app", "old-0").must("kv/put", key="dw==")


def test_more_workers_give_a_guesser_no_more_guesses(nodes):
    node = nodes.node(access_bcrypt_cost=4, http_workers=4).start()
    enable_auth(node)
    began = time.monotonic()
    assert is_refused(begin_login(node, "first"))
    checked = 1 + sum(is_refused(login) for login in [begin_login(node, str(i), 4) for i in range(100)])
    # Eleven come before the longest pause, and each other worker may have checked one before the first pause.
    assert checked <= 11 + 3 + (time.monotonic() - began) / 2
