"""etcd's --auth-token jwt,pub-key=, beside the real etcd."""

# tier: full

import pathlib
import time

import pytest

from api_client import Api
from ctl import Ctl
from etcd_data import serving, start_etcds
from etcd_users import User, b64
from issuers import Key, hmac_token
from launched import launch
from migrations import problems, refusal
from shipping import findings

FOREVER = 2**40


def flag_for(nodes, key, more=""):
    path = pathlib.Path(nodes.directory, f"{key.kid}.pem")
    path.write_bytes(key.pem())
    return f"--auth-token=jwt,pub-key={path},sign-method={key.alg}{more}"


def holder(node, token):
    user = User(node)
    user.headers = {"Authorization": token}
    return user


def as_user(node, key, name="root"):
    return holder(node, key.sign({"username": name, "revision": FOREVER}))


def protect(node):
    nobody = User(node)
    nobody.add("root"), nobody.add("app", ("READWRITE", "a/", "a0"))
    nobody.set_up("auth/enable", "user name is empty")


def outcomes(node, key):
    """What each token gets for a read and a write."""
    now, stranger = int(time.time()), Key(key.alg)
    revision = next(n for n in range(1, 99)
                    if "header" in holder(node, key.sign({"username": "root", "revision": n}))("kv/range", key="AA=="))
    good = {"username": "app", "revision": revision}
    tokens = {name: key.sign(good | claims) for name, claims in {
        "present revision": {}, "later revision": {"revision": FOREVER}, "fraction": {"revision": revision + 0.5},
        "earlier revision": {"revision": revision - 1}, "revision 0": {"revision": 0}, "unknown user": {"username": "nobody"},
        "unknown user, earlier revision": {"username": "nobody", "revision": 1}, "in time": {"exp": now + 999, "nbf": now - 9},
        "expired": {"exp": now - 1}, "early": {"nbf": now + 30}, "any issuer": {"iss": "x", "aud": "y"}}.items()}
    tokens |= {"any kid": key.sign(good, {"kid": "other"}), "another key": stranger.sign(good), "none": key.sign(good, {"alg": "none"}),
               "HMAC": hmac_token(key.pem(), {"alg": "HS256"}, good)}
    if key.alg == "RS256":
        tokens["another method"] = key.sign(good, alg="RS512")
    calls = ("kv/range", "a/k"), ("kv/put", "a/k"), ("kv/put", "b")
    return {name: [isinstance(answer := holder(node, token)(path, key=b64(k)), str) and answer for path, k in calls]
            for name, token in tokens.items()} | {"password": User(node)("auth/authenticate", name="app", password="app-pw")}


@pytest.mark.parametrize("alg", ["RS256", "PS384", "ES256"])
def test_an_etcd_that_only_verifies_is_taken_over_and_gives_the_same_verdicts(nodes, alg):
    key = Key(alg)
    flag = flag_for(nodes, key)
    (node,) = start_etcds([nodes.node()], flag, "--bcrypt-cost=4")
    protect(node)
    theirs = outcomes(node, key)
    assert theirs["present revision"] == [False, False, "permission denied"] and "is old" in theirs["earlier revision"][0]
    # etcd lets such a token write, but not read.
    assert "is old" in theirs["later revision"][0]
    theirs["later revision"][0] = False
    assert not problems(node, flag)
    node.stop()
    serving(launch(node, flag))
    assert {name: (ours, theirs[name]) for name, ours in outcomes(node, key).items() if ours != theirs[name]} == {}
    for claims in {"revision": FOREVER}, {"username": "app"}, {"username": 1, "revision": FOREVER}, {"username": "app", "revision": "99"}:
        assert holder(node, key.sign(claims))("kv/range", key=b64("a/k")) == "invalid auth token"
    root = Api(node, as_user(node, key).headers["Authorization"])
    assert root("GET /v1/settings").items() >= {"etcd_jwts": True, "refuse_passwords": True}.items()
    assert root("GET /v1/kv?prefix=a/")["keys"][0].items() >= {"by": "app"}.items()


def test_the_migration_refuses_a_key_that_it_cannot_use(nodes):
    flag = flag_for(nodes, Key("ES256"))
    (node,) = start_etcds([nodes.node()], flag, "--bcrypt-cost=4")
    protect(node)
    wrong = [flag.replace("ES256", method) for method in ("ES384", "RS256", "HS256")] + [flag.replace(".pem", ".absent")]
    assert all("cannot verify" in problems(node, one) for one in wrong)
    node.stop()
    assert "cannot verify" in refusal(node, wrong[0])


@pytest.mark.parametrize("line, body", [("DELETE /v1/logins", None), ("PUT /v1/access/app", {"password": "new", "roles": ["app"]}),
                                        ("PUT /v1/access/app", {"token": "new"})])
def test_the_tokens_of_an_etcd_that_also_signs_outlast_the_migration_but_no_revocation(nodes, line, body):
    key, private = Key("RS256"), pathlib.Path(nodes.directory, "private.pem")
    private.write_bytes(key.private_pem())
    flag = flag_for(nodes, key, f",priv-key={private},ttl=1h")
    (node,) = start_etcds([nodes.node()], flag, "--bcrypt-cost=4")
    protect(node)
    app = User(node, "app")
    node.stop()
    serving(launch(node, flag))
    app.must("kv/put", key=b64("a/k")), User(node, "app").must("kv/put", key=b64("a/k"))
    Api(node, User(node, "root").headers["Authorization"])(line, body)
    assert "is old" in app("kv/put", key=b64("a/k"))


def test_a_founding_or_an_admin_lets_the_tokens_count_but_no_restart(nodes):
    key = Key("EdDSA")
    flag = flag_for(nodes, key)
    founded, earlier = serving(launch(nodes.node("n1"), flag, "--bcrypt-cost=4")), serving(launch(nodes.node("n2"), "--bcrypt-cost=4"))
    protect(founded), protect(earlier)
    as_user(founded, key).must("kv/put", key=b64("k")), User(founded, "root").must("kv/put", key=b64("k"))
    earlier.stop()
    login = User(serving(launch(earlier, flag)), "root")
    assert as_user(earlier, key)("kv/put", key=b64("k")) == "invalid auth token"
    ctl = Ctl(nodes, earlier)
    ctl.env["HOLDFAST_TOKEN"] = login.headers["Authorization"]
    assert "unused_passwords" in findings(ctl)
    ctl("access settings refuse_passwords=yes", status=1)
    native = Api(earlier, ctl.env["HOLDFAST_TOKEN"]).principal("native", admin=True)
    ctl("access settings etcd_jwts=yes refuse_passwords=yes")
    as_user(earlier, key).must("kv/put", key=b64("k"))
    assert login("kv/put", key=b64("k")) == "invalid auth token"
    assert as_user(earlier, key, "native")("kv/put", key=b64("k")) == "permission denied"
    ctl.env["HOLDFAST_TOKEN"] = native
    assert not findings(ctl) & {"unused_passwords", "etcd_jwt_key"}
    earlier.stop()
    serving(launch(earlier))
    assert "etcd_jwt_key" in findings(ctl)
