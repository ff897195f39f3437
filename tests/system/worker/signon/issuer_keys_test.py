"""How the keys of an issuer are fetched, and what happens when they cannot be."""

# tier: full
# sanitized: full

import concurrent.futures
import threading

import pytest
import requests

from api_client import Api
from credentials import Authority
from issuers import AUDIENCE, Issuer, Key, fetched
from metric_text import scrape
from nodes import PATIENCE, free_port, read_text, wait_until
from people import Team
from shipping import findings
from under_load import wait_ready

OPS = {"groups": "ops"}, "operators"


@pytest.fixture
def issuer():
    with Issuer() as issuer:
        yield issuer


def team_of(nodes, count=1, **options):
    team = Team(nodes, count, **options)
    team.add("operators")
    return team


def test_no_request_fails_while_the_key_rotates(nodes, issuer):
    team, done, served = team_of(nodes, 3), threading.Event(), set()
    issuer.register(team.root, *OPS)

    def work(node):
        while not done.is_set():
            key = issuer.keys[-1]
            Api(node, key.sign(issuer.claims()))("GET /v1/whoami")
            served.add((node.id, key.kid))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(work, node) for node in team.cluster * 2]
        try:
            for _ in range(3):
                issuer.keys = [issuer.keys[-1], Key()]
                wait_until(lambda: any(c.done() for c in clients) or served >= {(node.id, issuer.keys[-1].kid) for node in team.cluster})
        finally:
            done.set()
        for client in clients:
            client.result()
    assert all(set(headers) == {"Host", "User-Agent", "Accept"} for _, headers in issuer.requests)


def endless(asked):
    asked.send_response(200)
    asked.end_headers()
    for _ in range(100):
        asked.wfile.write(b" " * 2**20)


def test_each_failure_of_a_fetch_is_named_and_the_last_good_keys_serve(nodes, issuer):
    team, working = team_of(nodes), dict(issuer.routes)
    issuer.register(team.root, *OPS)
    discovery = "/.well-known/openid-configuration"
    for path, route, problem in (
            ("/keys", endless, "more than 1 MiB"),
            ("/keys", lambda asked: asked.reply({}, 302, Location=f"{issuer.url}/elsewhere"), "redirects are not followed"),
            ("/keys", lambda asked: asked.reply({}, 403), "without credentials"),
            ("/keys", lambda asked: asked.reply(b"<html>"), "no JSON object"),
            ("/keys", lambda asked: asked.reply({"keys": 1}), "not a JWKS"),
            ("/keys", lambda asked: asked.reply({"keys": [Key().jwk(d="AA")]}), "only public keys"),
            ("/keys", lambda asked: asked.reply({"keys": [issuer.keys[0].jwk()] * 101}), "more than 100 keys"),
            (discovery, lambda asked: asked.reply(issuer.discovery | {"issuer": "\x1b[2Jother"}), 'calls the issuer "?[2Jother"'),
            (discovery, lambda asked: asked.reply(issuer.discovery | {"jwks_uri": "file:///etc/passwd"}), "no jwks_uri")):
        issuer.routes = working | {path: route}
        fetch = issuer.register(team.root, *OPS, status=200)
        assert fetch["keys"] == 1 and fetch["problem"].startswith("issuer: ") and problem in fetch["problem"]
        Api(team.node, issuer.token(jti=problem))("GET /v1/whoami")
    assert Api(team.node, Key().sign(issuer.claims()))("GET /v1/whoami", status=503)["code"] == "unvouched"
    assert scrape(team.node).value("holdfast_issuers_failing") == 1
    wait_until(lambda: "issuer_keys" in findings(team.ctl()), "the finding")
    assert all(path != "/elsewhere" for path, _ in issuer.requests) and team.node.log().count("cannot fetch the keys of issuer corp") == 1
    issuer.routes = working
    assert "problem" not in issuer.register(team.root, *OPS, status=200)
    wait_until(lambda: "issuer_keys" not in findings(team.ctl()), "the end of the finding")


def test_an_issuer_that_hangs_or_is_down_delays_no_start_and_nobody_else(nodes, issuer):
    team = team_of(nodes)
    with Issuer() as stuck:
        keys, stuck.routes["/keys"] = stuck.routes["/keys"], stuck.hang
        team.root("PUT /v1/issuers/a-down", issuer.definition(OPS, issuer=f"http://127.0.0.1:{free_port()}"), 201)
        team.root("PUT /v1/issuers/a-stuck", stuck.definition(OPS), 201)
        issuer.register(team.root, *OPS)
        team.node.stop()
        team.node.start()
        wait_until(lambda: stuck.fetches() == 2, "the fetch after the start")
        Api(team.node, issuer.token())("PUT /v1/kv/k", "v", 201)
        # All that has happened while the first fetch of the restarted node still hung.
        assert team.root("GET /v1/issuers/a-stuck")["fetch"] == {"pending": True, "keys": 0}
        assert "cannot get" in fetched(team.root, "a-down")["problem"]
        late = Api(team.node, stuck.token())
        assert late("PUT /v1/kv/k", "v", 503)["applied"] == "no"
        stuck.routes["/keys"] = keys
        stuck.closed.set()
        wait_until(lambda: requests.get(f"{team.node.url}/v1/kv/k", headers=late.headers, timeout=PATIENCE).text == "v", "the keys")


def test_no_request_waits_for_keys_after_a_fetch_has_failed(nodes, issuer):
    team = team_of(nodes)
    answers = iter([lambda asked: asked.reply({}, 503)])
    issuer.routes["/keys"] = lambda asked: next(answers, issuer.hang)(asked)
    assert "problem" in issuer.register(team.root, *OPS)
    # A request that waited would run into its timeout, which has another message.
    assert "cannot get its issuer's keys" in Api(team.node, issuer.token())("GET /v1/kv/k?timeout=3s", status=503)["error"]


def test_a_lookup_that_hangs_ends_with_the_timeout(nodes, names, issuer):
    names.hang("keys.test")
    node = nodes.node().start(no_proxy="*")
    root = Api(wait_ready([node])[0]).protect()
    root.principal("operators")
    assert "timed out" in issuer.register(root, *OPS, keys_url="https://keys.test/keys")["problem"]
    assert names.is_awaited("keys.test")


def test_an_issuer_with_given_keys_is_not_down_after_its_discovery(nodes, issuer):
    team, old = team_of(nodes), issuer.token()
    issuer.keys = [Key()]
    issuer.register(team.root, *OPS, keys=issuer.jwks(), client_id=AUDIENCE)
    assert issuer.requests
    Api(team.node, issuer.token())("GET /v1/whoami")
    Api(team.node, old)("GET /v1/whoami", status=401)


def test_a_flood_of_unknown_keys_causes_few_fetches_and_keeps_no_other_client_waiting(nodes, issuer):
    team = team_of(nodes, http_workers=1)
    issuer.register(team.root, *OPS)
    keys, asked, gate = issuer.routes["/keys"], threading.Event(), threading.Event()
    issuer.routes["/keys"] = lambda request: (asked.set(), gate.wait(PATIENCE), keys(request))
    stranger = Key()

    def status(n):
        token = stranger.sign(issuer.claims(), {"kid": str(n)})
        return requests.get(f"{team.node.url}/v1/whoami", headers=Api(team.node, token).headers, timeout=PATIENCE).status_code

    with concurrent.futures.ThreadPoolExecutor(100) as pool:
        flood = pool.map(status, range(100))
        wait_until(lambda: asked.is_set() and scrape(team.node).value("holdfast_jwt_verifications_total") >= 100, "the flood")
        Api(team.node, issuer.token())("PUT /v1/kv/k", "v", 201)
        assert issuer.fetches() == 2
        gate.set()
        assert set(flood) <= {401, 503} and issuer.fetches() <= 3
    assert status(100) == 401


def test_no_spelling_of_a_loopback_address_goes_to_the_proxy(nodes):
    authority = Authority(nodes)
    node = nodes.node().start(https_proxy=f"http://127.0.0.1:{free_port()}", no_proxy="", NO_PROXY="")
    root = Api(wait_ready([node])[0]).protect()
    root.principal("operators")
    with Issuer(certificate=[authority.issue("127.0.0.1")]) as issuer:
        for number, host in enumerate(("127.0.0.1", "127.1", "2130706433", "0x7f.0.0.1")):
            assert issuer.register(root, *OPS, name=f"corp{number}", audience=f"a{number}", ca=authority.pem,
                                   keys_url=f"https://{host}:{issuer.server_port}/keys") == {"pending": False, "keys": 1}


def test_a_private_ca_is_the_only_one_that_counts(nodes):
    team, authority = team_of(nodes), Authority(nodes)
    with Issuer(certificate=[authority.issue("127.0.0.1")]) as issuer:
        assert issuer.register(team.root, *OPS)["problem"].startswith("ca: ")
        assert issuer.register(team.root, *OPS, status=200, ca=Authority(nodes).pem)["problem"].startswith("ca: ")
        from_windows = "\ufeff" + authority.pem.replace("\n", "\r\n")
        assert issuer.register(team.root, *OPS, status=200, ca=from_windows) == {"pending": False, "keys": 1}
        Api(team.node, issuer.token())("GET /v1/whoami")
        with_key = issuer.definition(OPS, ca=read_text(authority.issue("127.0.0.1")))
        assert "no key" in team.root("PUT /v1/issuers/corp", with_key, 400)["error"]
        # Keys from another source are not those of this one.
        assert issuer.register(team.root, *OPS, status=200, ca=authority.pem, keys_url=f"{issuer.url}/absent")["keys"] == 0
        Api(team.node, issuer.token())("GET /v1/whoami", status=503)


@pytest.mark.parametrize("proxy", ["http://svc:SECRET/SECRET@127.0.0.1:1", "svc:SECRET/ 'SECRET@127.0.0.1:1",
                                   "gopher://svc:SECRET@127.0.0.1:1", f"http://svc:{'SECRET/' * 50}@127.0.0.1:1"],
                         ids=["slash", "no_scheme", "scheme", "cut_off"])
def test_a_failed_fetch_shows_no_secret_of_the_proxy_or_the_url(nodes, issuer, proxy):
    node = nodes.node().start(https_proxy=proxy, no_proxy="", NO_PROXY="")
    root = Api(wait_ready([node])[0]).protect()
    root.principal("operators")
    issuer.routes["/empty"] = lambda asked: asked.reply({"keys": []})
    # The first is no loopback URL for a node, so it goes to the proxy. It would not leave this machine either.
    for number, (url, problem) in enumerate((("https://keys.localhost:1/keys", "percent-encode"), (f"{issuer.url}/absent", "status 404"),
                                             (f"{issuer.url}/empty", "no supported"), (f"http://127.0.0.1:{free_port()}/", "cannot get"))):
        fetch = issuer.register(root, *OPS, name=f"corp{number}", audience=f"a{number}", keys_url=f"{url}?api_key=SECRET")
        assert problem in fetch["problem"] and f"{url}?..." in fetch["problem"] and "SECRET" not in fetch["problem"]
        node.wait_log(f"cannot fetch the keys of issuer corp{number}")
    assert "SECRET" not in node.log() + root.ask("GET /v1/log").text + root.ask("GET /v1/status").text
