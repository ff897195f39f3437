"""A removed node never has a request run as somebody other than its client."""

import requests

from ctl import ready
from etcd_members import call
from etcd_users import User, b64, enable_auth
from kits import Kit
from nodes import PATIENCE, bearer, free_port, wait_until

UNAVAILABLE = 14


def test_a_linked_certificate_gets_503(nodes):
    kit, consul = Kit(nodes).up(), free_port()
    node = kit.running["127.0.0.3"]
    for line in "cert client prod shop", "cert client prod guest", "put shop/color blue", "put open 1", "access set anonymous read:open":
        kit(line)
    kit("access set shop read:shop/ --certificate-name urn:holdfast:client:shop")

    def get(client, path, port=kit.port):
        folder = kit.path / client
        return requests.get(f"https://127.0.0.3:{port}/v1/kv/{path}", verify=str(folder / "ca.crt"), timeout=PATIENCE,
                            cert=(str(folder / "client.crt"), str(folder / "client.key")))

    kit("remove 127.0.0.3 --yes")
    node.wait_log("this node was removed")
    assert get("shop", "shop/color").status_code == 503
    assert "take it out of the clients' endpoints" in kit("doctor --read-only", 9).out
    node.stop()
    node.options["consul-listen"] = f"tls://127.0.0.3:{consul}"
    node.start()
    assert get("guest", "open").text == "1"
    assert get("shop", "open").json()["code"] == "unvouched"
    assert get("shop", "shop/?recurse", consul).status_code == 503
    endpoints = f"-e https://127.0.0.3:{kit.port},https://127.0.0.1:{kit.port}"
    kit(f"put shop/color red {endpoints}")
    assert kit(f"get shop/color {endpoints}").out.strip() == "red"
    kit("access disable")
    assert get("shop", "shop/color").text == "red"


def test_a_login_gets_503_and_a_token_works(nodes):
    ctl, a, _, c = ready(nodes, 3)
    token = ctl.json("access set boss --admin")["token"]
    enable_auth(a)
    ctl("remove n3 --yes", HOLDFAST_TOKEN=token)
    c.wait_log("this node was removed")
    for _ in "before", "after its restart":
        wait_until(lambda: requests.put(c.url + "/v1/kv/k", headers=bearer(token), timeout=PATIENCE).ok, "a write with a token")
        assert requests.get(c.url + "/v1/kv/k", headers=bearer("wrong"), timeout=PATIENCE).status_code == 401
        assert call(c, "kv/range", User(a, "app").headers, key=b64("a/"))["code"] == UNAVAILABLE
        assert call(c, "auth/authenticate", name="app", password="app-pw")["code"] == UNAVAILABLE
        c.stop()
        c.start()
