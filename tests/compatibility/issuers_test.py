"""Real issuers of JWTs: kube-apiserver for its service accounts, and Vault. Each rotates its key under load.

No request may fail.
"""

import base64
import concurrent.futures
import hashlib
import json
import os
import secrets
import subprocess
import threading

import pytest
import requests

import install
from api_client import Api
from control_plane import START_SECONDS, ControlPlane
from credentials import write_private
from issuers import AUDIENCE, b64url, fetched
from nodes import PATIENCE, free_port, wait_until
from people import Team


def team_with(nodes, *principals):
    """Three nodes. Each principal may use the keys under its name."""
    team = Team(nodes, 3)
    for name in principals:
        team.root(f"PUT /v1/access/{name}", {"grants": [{"prefix": f"{name}/", "allow": ["read", "write"]}], "token": "none"}, 201)
    return team


def key_id(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[0] + "=="))["kid"]


def rotate_under_load(team, principal, new_token, rotate, rotations):
    """On each node, one client uses the first token throughout, and one always the newest. No request may fail."""
    tokens, over = [new_token()], threading.Event()
    served = {(node, place): [] for node in team.cluster for place in (0, -1)}

    def work(node, place):
        key = f"/v1/kv/{principal}/{node.id}{place}"
        Api(node, tokens[place])(f"PUT {key}", "first", 201)
        while not over.is_set():
            client, value = Api(node, tokens[place]), secrets.token_hex(4)
            client(f"PUT {key}", value)
            assert client.ask(f"GET {key}").text == value
            served[node, place].append(client.token)
            over.wait(0.02)

    def have_all_worked():
        for client in clients:
            assert not client.done(), client.result()
        return all(used[-1:] == [tokens[place]] for (_, place), used in served.items())

    with concurrent.futures.ThreadPoolExecutor(len(served)) as pool:
        clients = [pool.submit(work, *client) for client in served]
        try:
            wait_until(have_all_worked, "the first requests")
            for _ in range(rotations):
                rotate()
                tokens.append(new_token())
                wait_until(have_all_worked, "requests with the new key")
        finally:
            over.set()
    for client in clients:
        client.result()
    assert len(set(map(key_id, tokens))) == rotations + 1
    for node in team.cluster:
        assert [Api(node, token)("GET /v1/whoami")["name"] for token in tokens] == [principal] * len(tokens)
    install.tell(f"{2 * sum(map(len, served.values()))} requests with {len(tokens)} keys, and none has failed")
    return tokens


def test_service_accounts_of_kubernetes(nodes):
    store = nodes.node("store").start().url
    plane, team = ControlPlane(nodes, store), team_with(nodes, "web", "shop")
    rules = [{"claims": {"sub": "system:serviceaccount:shop:web"}, "principal": "web"},
             {"claims": {"kubernetes.io": {"namespace": "shop"}}, "principal": "shop"}]

    def problem(status=200, **more):
        team.root("PUT /v1/issuers/pods", {"issuer": plane.url, "audience": AUDIENCE, "rules": rules, **more}, status)
        return fetched(team.root, "pods").get("problem", "")

    def sign_with(key, *published):
        plane.stop()
        plane.flags = [f"--service-account-signing-key-file={key}", *(f"--service-account-key-file={one}" for one in published)]
        plane.start(store)

    def rotate():
        key = plane.authority.issue("signer")
        sign_with(key, key)

    assert problem(201).startswith("ca: ")
    assert "must be open to clients without credentials" in problem(ca=plane.authority.pem)
    plane.kubectl("create", "clusterrolebinding", "keys", "--clusterrole=system:service-account-issuer-discovery",
                  "--group=system:unauthenticated")
    wait_until(lambda: not problem(ca=plane.authority.pem), "the binding to count")
    for node in team.cluster:
        wait_until(lambda: fetched(Api(node, team.root.token), "pods") == {"pending": False, "keys": 1}, f"the key on {node.id}")

    for account, principal in ("web", "web"), ("batch", "shop"):
        pod = Api(team.node, plane.account_token("shop", account, AUDIENCE))
        pod(f"PUT /v1/kv/{principal}/a", "1", 201)
        pod("PUT /v1/kv/other", "1", 403)
        (version,) = team.root(f"GET /v1/history/{principal}/a")["versions"]
        assert (version["by"], version["by_issuer"]) == (f"system:serviceaccount:shop:{account}", "pods")
    for token, reason in [(plane.account_token("shop", "web"), "claim aud"), (plane.account_token("shop", "web", "other"), "claim aud"),
                          (plane.account_token("shop2", "web", AUDIENCE), "no rule")]:
        Api(team.node, token)("GET /v1/kv/web/a", None, 401)
        assert reason in team.root("POST /v1/whois", {"token": token})["reason"]

    old, new = rotate_under_load(team, "web", lambda: plane.account_token("shop", "web", AUDIENCE), rotate, 1)
    sign_with(plane.pem)
    assert problem(ca=plane.authority.pem) == ""
    for node in team.cluster:
        wait_until(lambda: fetched(Api(node, team.root.token), "pods")["keys"] == 1, f"the withdrawal on {node.id}")
        Api(node, new)("GET /v1/kv/web/a", None, 401)
        assert Api(node, old).ask("GET /v1/kv/web/a").text == "1"


class Vault:
    """A server with its data in memory. Its user ann is in the group ops, and its key `signer` signs for any client."""

    def __init__(self, nodes):
        address = f"127.0.0.1:{free_port()}"
        self.url, self.root = f"http://{address}", None
        conf = {"disable_mlock": True, "disable_clustering": True, "api_addr": self.url, "storage": {"inmem": {}}}
        conf["listener"] = [{"tcp": {"address": address, "tls_disable": True}}]
        command = [f"{install.vault()}/vault", "server", "-config", write_private(f"{nodes.directory}/vault.json", json.dumps(conf))]
        environment = nodes.environment() | {"HOME": nodes.directory, "DBUS_SESSION_BUS_ADDRESS": "disabled:"}
        with open(os.path.join(nodes.directory, "vault.log"), "wb") as log:
            subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: self.health() == 501, "Vault", START_SECONDS)
        made = self("sys/init", secret_shares=1, secret_threshold=1)
        self.root = made["root_token"]
        self("sys/unseal", key=made["keys"][0])
        wait_until(lambda: self.health() == 200, "Vault to be active")
        self("sys/auth/userpass", type="userpass")
        self("sys/policies/acl/tokens", policy='path "identity/oidc/token/*" { capabilities = ["read"] }')
        self("auth/userpass/users/ann", password="secret", token_policies="tokens")
        login = self("auth/userpass/login/ann", password="secret")["auth"]
        self.ann, self.entity = {"X-Vault-Token": login["client_token"]}, login["entity_id"]
        self("identity/group", name="ops", member_entity_ids=[self.entity])
        self("identity/oidc/key/signer", allowed_client_ids=["*"])

    def health(self):
        try:
            return requests.get(f"{self.url}/v1/sys/health", timeout=PATIENCE).status_code
        except requests.ConnectionError:
            return None

    def ask(self, method, path, **how):
        answer = requests.request(method, f"{self.url}/v1/{path}", timeout=PATIENCE, **how)
        assert answer.ok, answer.text
        return answer.json() if answer.content else None

    def __call__(self, path, **body):
        """As root. It is a read if there is no body."""
        return self.ask("POST" if body else "GET", path, json=body or None, headers={"X-Vault-Token": self.root})


GROUPS = '{"groups": {{identity.entity.groups.names}}}'


def identity_tokens(vault):
    """For workloads. Returns the members of the issuer, and a function that gets a token."""
    vault("identity/oidc/role/holdfast", key="signer", client_id=AUDIENCE, template=GROUPS)
    members = {"issuer": f"{vault.url}/v1/identity/oidc", "audience": AUDIENCE}
    return members, lambda: vault.ask("GET", "identity/oidc/token/holdfast", headers=vault.ann)["data"]["token"]


def provider(vault):
    """For people: the authorization code flow of a public client, with PKCE. Returns the same."""
    path, back = "identity/oidc/provider/people", "http://127.0.0.1/ui/"
    vault("identity/oidc/scope/groups", template=GROUPS)
    vault("identity/oidc/client/holdfast", key="signer", client_type="public", redirect_uris=[back], assignments=["allow_all"])
    client = vault("identity/oidc/client/holdfast")["data"]["client_id"]
    vault(path, allowed_client_ids=[client], scopes_supported=["groups"])

    def sign_in():
        verifier, both = secrets.token_hex(32), {"client_id": client, "redirect_uri": back}
        query = both | {"response_type": "code", "scope": "openid groups", "state": "1", "code_challenge_method": "S256"}
        query["code_challenge"] = b64url(hashlib.sha256(verifier.encode()).digest())
        code = vault.ask("GET", f"{path}/authorize", params=query, headers=vault.ann)["code"]
        form = both | {"grant_type": "authorization_code", "code": code, "code_verifier": verifier}
        return vault.ask("POST", f"{path}/token", data=form)["id_token"]

    return {"issuer": f"{vault.url}/v1/{path}", "audience": client, "client_id": client, "scopes": ["openid", "groups"]}, sign_in


@pytest.mark.parametrize("kind", [identity_tokens, provider])
def test_vault(nodes, kind):
    vault, team = Vault(nodes), team_with(nodes, "developers", "operators")
    members, new_token = kind(vault)
    rules = [{"claims": {"groups": "dev"}, "principal": "developers"}, {"claims": {"groups": "ops"}, "principal": "operators"}]
    team.root("PUT /v1/issuers/vault", members | {"rules": rules}, 201)
    assert "problem" not in fetched(team.root, "vault")
    shown = Api(team.node, new_token())("GET /v1/whoami")
    assert (shown["name"], shown["by"], shown["by_issuer"]) == ("operators", vault.entity, "vault")
    offered = [issuer["token_endpoint"] for issuer in Api(team.node)("GET /v1/sign-in")["issuers"]]
    assert offered == ([members["issuer"] + "/token"] if kind is provider else [])
    # Vault publishes its next key in advance, so only the second rotation brings a key that no node knows.
    rotate_under_load(team, "operators", new_token, lambda: vault("identity/oidc/key/signer/rotate", verification_ttl="1h"), 4)
