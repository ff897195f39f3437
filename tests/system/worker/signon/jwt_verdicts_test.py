"""Which JWTs name a principal, and which do not."""

import time

import pytest
import requests

from api_client import Api
from consul_nodes import with_consul
from etcd_users import User, b64
from issuers import ALGORITHMS, AUDIENCE, Issuer, Key, b64url, hmac_token, part
from metric_text import scrape
from nodes import PATIENCE
from people import Team


@pytest.fixture
def issuer():
    with Issuer("RS256") as issuer:
        yield issuer


def operators(nodes, issuer, count=1, claims={"groups": "ops"}, prepare=lambda node: node, **more):
    team = Team(nodes, count, prepare=prepare)
    team.root("PUT /v1/access/operators", {"grants": [{"prefix": "app/", "on": "keys", "allow": ["read", "write"]}], "token": "none"}, 201)
    assert issuer.register(team.root, claims, "operators", **more) == {"pending": False, "keys": len(issuer.keys)}
    return team


def whois(team, token):
    return team.root("POST /v1/whois", {"token": token})


def as_etcd_client(node, token):
    user = User(node)
    user.headers = {"Authorization": token}
    return user


@pytest.mark.smoke
def test_a_jwt_is_a_bearer_token_on_every_api(nodes, issuer):
    team = operators(nodes, issuer, prepare=with_consul)
    token = issuer.token(exp=4102444800)
    ann, consul = Api(team.node, token), f"http://{team.node.consul}/v1/kv/app/k"
    ann("PUT /v1/kv/app/k", "v", 201)
    ann("PUT /v1/kv/other", "v", 403)
    shown = ann("GET /v1/whoami")
    assert [shown[name] for name in ("name", "credential", "by", "by_issuer")] == ["operators", "jwt", "ann", "corp"]
    assert shown["expires"].startswith("2100-01-01") and shown["grants"][0]["prefix"] == "app/"
    assert requests.get(f"{team.node.url}/v1/kv/app/k", auth=("x", token), timeout=PATIENCE).text == "v"
    assert requests.get(consul + "?raw", headers={"X-Consul-Token": token}, timeout=PATIENCE).text == "v"
    assert requests.get(consul, params={"raw": "", "token": token}, timeout=PATIENCE).text == "v"
    for client in as_etcd_client(team.node, token), User(team.node, "operators", token):
        assert client.must("kv/range", key=b64("app/k"))["count"] == "1"
        assert client("kv/range", key=b64("other")) == "permission denied"
    assert "authentication failed" in User(team.node)("auth/authenticate", name="root", password=token)
    assert token.split(".")[2] not in team.node.log()


def bad_tokens(issuer, other):
    """Yields a name, a token, and a part of the reason that an admin is told."""
    key, good, now = issuer.keys[-1], issuer.claims(), time.time()
    header, claims, signature = issuer.token().split(".")
    own = Key("RS256", key.kid)
    duplicated = f'{{"iss":"{issuer.url}","aud":"{AUDIENCE}","exp":{now + 99},"sub":"ann","groups":"dev","%s":"ops"}}'
    for alg in "none", "None", "", None, ["RS256"], "rs256":
        yield f"alg {alg}", key.sign(good, {"alg": alg}), "alg"
        yield f"alg {alg} without a signature", f"{part({'alg': alg, 'kid': key.kid})}.{claims}.", "alg"
    yield "no signature", f"{header}.{claims}.", "signature"
    yield "another type's algorithm", Key("ES256", key.kid).sign(good), "alg"
    yield "another digest than it names", key.sign(good, {"alg": "RS384"}), "signature"
    yield "another padding than it names", key.sign(good, {"alg": "PS256"}), "signature"
    for secret in key.pem(), key.jwk()["n"].encode(), b"":
        yield "the public key as an HMAC secret", hmac_token(secret, {"alg": "HS256", "kid": key.kid}, good), "alg"
    yield "changed claims", f"{header}.{part(issuer.claims(sub='root'))}.{signature}", "signature"
    yield "another issuer's key", other.keys[-1].sign(good), "no key of its issuer"
    yield "another key with the right id", own.sign(good), "signature"
    for name, value in ("jwk", own.jwk()), ("jku", f"{other.url}/own"), ("x5u", f"{other.url}/own"), ("x5c", [b64url(own.pem())]):
        yield f"a key in {name}", own.sign(good, {name: value}), "signature"
    yield "a key in jwk, without an id", own.sign(good, {"jwk": own.jwk(), "kid": None}), "no key of its issuer"
    for iss in None, "", issuer.url + "/", issuer.url.upper(), [issuer.url]:
        yield f"iss {iss}", issuer.token(iss=iss), "iss"
    for aud in None, "", [], "other", ["other"], AUDIENCE + "2", AUDIENCE[:-1], f"{AUDIENCE} other", [[AUDIENCE]], {AUDIENCE: 1}, True:
        yield f"aud {aud}", issuer.token(aud=aud), "aud"
    yield "no exp", issuer.token(exp=None), "exp"
    for exp in str(int(now) + 99), True, [now + 99]:
        yield f"exp {exp}", issuer.token(exp=exp), "exp"
    for exp in now - 1, 0, -1:
        yield f"exp {exp}", issuer.token(exp=exp), "expired"
    for nbf in now + 600, "0":
        yield f"nbf {nbf}", issuer.token(nbf=nbf), "nbf"
    for verified in None, False, "true", 1:
        yield f"email_verified {verified}", issuer.token(groups=None, email="ann@example.com", email_verified=verified), "email_verified"
    for groups in None, "dev", ["dev"], "ops,dev", "OPS", [["ops"]], {"ops": True}:
        yield f"groups {groups}", issuer.token(groups=groups), "no rule"
    for sub in None, "", 7, "a\nb", "a\x7f", "a\u009bb", "x" * 257:
        yield f"sub {sub!r}", issuer.token(sub=sub), "claim sub"
    yield "a zero in a claim", issuer.token(sub="ann\0corp"), "claims"
    yield "a claim twice", key.sign(duplicated % "groups"), "twice"
    yield "a claim twice, in another spelling", key.sign(duplicated % "\\u0067roups"), "twice"
    yield "alg twice", key.sign(good, f'{{"alg":"none","kid":"{key.kid}","alg":"RS256"}}'), "twice"
    for crit in ["exp"], ["b64"], []:
        yield f"crit {crit}", key.sign(good, {"crit": crit, "b64": False}), "crit"
    yield "claims that are a list", key.sign([good]), "claims"
    yield "padding", issuer.token() + "==", "base64url"
    yield "a fourth part", issuer.token() + ".e30", "base64url"
    yield "deep nesting", key.sign("[" * 5000 + "]" * 5000), "claims"


def test_tokens_that_must_be_refused(nodes, issuer):
    team = operators(nodes, issuer, prepare=with_consul)
    with Issuer("RS256") as other:
        other.register(team.root, {"groups": "ops"}, "operators", "other")
        rules = ({"groups": "ops"}, "operators"), ({"email": "ann@example.com"}, "operators")
        team.root("PUT /v1/issuers/corp", issuer.definition(*rules))
        team.root("PUT /v1/access/anonymous", {"grants": [{"prefix": "", "on": "keys", "allow": ["read"]}]})
        Api(team.node, issuer.token(groups=None, email="ann@example.com", email_verified=True))("PUT /v1/kv/app/k", "v", 201)
        for name, token, reason in bad_tokens(issuer, other):
            told = whois(team, token)
            assert not told["accepted"] and reason in told["reason"], name
            refusal = Api(team.node, token)("GET /v1/kv/app/k", status=401)
            assert refusal.get("expired", False) == (reason == "expired") and "rule" not in refusal["error"], name
            if reason != "no key of its issuer":  # each of those waits for a fetch
                assert as_etcd_client(team.node, token)("kv/range", key=b64("app/k")) == "invalid auth token", name
                answer = requests.get(f"http://{team.node.consul}/v1/kv/app/k", headers={"X-Consul-Token": token}, timeout=PATIENCE)
                assert answer.status_code == 403, name
        assert all(path != "/own" for path, _ in other.requests)


def test_each_algorithm_counts_with_a_key_of_its_own_kind(nodes, issuer):
    issuer.keys = [Key(alg) for alg in ALGORITHMS]
    bound, sealed, weak = Key("RS256"), Key("ES256"), Key("RS256", bits=1024)
    keys = [*issuer.jwks()["keys"], bound.jwk(alg="PS256"), sealed.jwk(use="enc"), weak.jwk(), {"kty": "AKP"}]
    team = Team(nodes)
    team.add("operators")
    assert issuer.register(team.root, {"groups": "ops"}, "operators", keys={"keys": keys})["keys"] == len(ALGORITHMS) + 1
    for token in *(key.sign(issuer.claims(), header) for key in issuer.keys for header in ({}, {"kid": None})), \
            bound.sign(issuer.claims(), alg="PS256"):
        assert Api(team.node, token)("GET /v1/whoami")["name"] == "operators"
    for key in bound, sealed, weak:
        Api(team.node, key.sign(issuer.claims()))("GET /v1/whoami", status=401)
    assert issuer.requests == []


def test_the_first_rule_whose_claims_all_match_decides(nodes, issuer):
    team = Team(nodes)
    rules = [({"groups": "ops", "mfa": True}, "a"), ({"kubernetes.io": {"namespace": "prod"}}, "b"), ({"id": 7}, "c"),
             ({"groups": "ops"}, "d")]
    for _, name in rules:
        team.add(name)
    team.root("PUT /v1/issuers/corp", issuer.definition(*rules), 201)

    def principal(**claims):
        token = issuer.token(**claims)
        name = Api(team.node, token)("GET /v1/whoami")["name"]
        assert rules[whois(team, token)["rule"]][1] == name
        return name

    assert principal(mfa=True, id=7) == principal(groups="ops", mfa=True, aud=["other", AUDIENCE]) == "a"
    assert principal(**{"kubernetes.io": {"namespace": "prod", "pod": {"name": "p"}}}) == "b"
    assert principal(id=[1, 7]) == "c"
    assert principal(mfa="true", id="7", nbf=time.time() + 30) == principal(**{"kubernetes.io": {"pod": {"namespace": "prod"}}}) == "d"
    team.root("PUT /v1/issuers/second", issuer.definition(rules[3], audience="second"), 201)
    Api(team.node, issuer.token(aud=["second", AUDIENCE]))("GET /v1/whoami", status=401)


def test_a_token_may_have_16_kib_and_is_verified_once(nodes, issuer):
    team = operators(nodes, issuer)
    room = (16384 - len(issuer.token(pad=""))) * 3 // 4
    largest, beyond = issuer.token(pad="x" * (room - 1)), issuer.token(pad="x" * (room + 3))
    assert 16380 <= len(largest) <= 16384 < len(beyond)
    with requests.Session() as session:
        for _ in range(20):
            answer = session.get(f"{team.node.url}/v1/whoami", headers=Api(team.node, largest).headers, timeout=PATIENCE)
            assert answer.json()["by"] == "ann"
    assert scrape(team.node).value("holdfast_jwt_verifications_total") == 1
    Api(team.node, beyond)("GET /v1/whoami", status=401)


def test_a_name_from_an_address_must_be_verified(nodes, issuer):
    team = operators(nodes, issuer, name_claim="email")
    Api(team.node, issuer.token(email="ann@example.com"))("GET /v1/whoami", status=401)
    assert Api(team.node, issuer.token(email="änn@example.com", email_verified=True))("GET /v1/whoami")["by"] == "änn@example.com"


def test_without_access_control_no_token_is_refused(nodes, issuer):
    team = operators(nodes, issuer)
    team.root("PUT /v1/access", {"enabled": False})
    issuer.routes["/keys"] = issuer.hang
    for n, token in enumerate((issuer.token(exp=1), issuer.token(aud="other"), Key().sign(issuer.claims()), issuer.token())):
        Api(team.node, token)(f"PUT /v1/kv/{n}", "v", 201)
    assert [record.get("by") for record in team.root("GET /v1/kv")["keys"]] == [None, None, None, "ann"]


def test_only_an_admin_learns_of_issuers_and_verdicts(nodes, issuer):
    issuer.discovery |= {"token_endpoint": f"{issuer.url}/token", "authorization_endpoint": "javascript:alert(1)"}
    team = operators(nodes, issuer, client_id=AUDIENCE, scopes=["openid", "email"])
    issuer.register(team.root, {"sub": "job"}, "operators", "workloads", audience="workloads")
    ann, nobody = Api(team.node, issuer.token()), Api(team.node)
    for line, body in ("GET /v1/issuers", None), ("GET /v1/issuers/corp", None), ("DELETE /v1/issuers/corp", None), \
            ("PUT /v1/issuers/own", issuer.definition(audience="own")), ("POST /v1/whois", {"token": ann.token}):
        ann(line, body, 403), nobody(line, body, 401)
    assert nobody("GET /v1/sign-in")["issuers"] == [
        {"name": "corp", "issuer": issuer.url, "client_id": AUDIENCE, "scopes": ["openid", "email"],
         "token_endpoint": f"{issuer.url}/token"}]
    assert f"connect-src 'self' {issuer.url};" in nobody.ask("GET /ui/").headers["Content-Security-Policy"]
