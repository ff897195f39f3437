"""Signing in to the web UI through an issuer, and the people that it then shows."""
# tier: full
# needs: browser

import hashlib
import threading
import time
import urllib.parse
import uuid

import pytest
import requests
from api_client import Api
from browser import REMOTE
from issuers import AUDIENCE, Issuer, b64url, fetched, without_none
from nodes import PATIENCE, wait_until
from ui_access_test import STORED
from ui_authors_test import expect_authors, sign_in, values
from ui_keys import put
from ui_test import MARKUP, SOURCES, one_chromium, one_node, page_without_errors  # noqa: F401 (fixtures)
from ui_undo import PREVIEW, REVISIONS

NOTHING_STORED = [[], 0, ""]
PERSON = "#caller .author, #caller b"
# The next request begins a renewal.
AGE = "return import('./api.js').then((m) => { m.presentSignIn().renewAt = 0 })"


class Login(Issuer):
    """It signs everybody in at once. `redirect`, `id_claims` and `answer` change what it sends; None removes a member."""

    def __init__(self):
        super().__init__()
        self.redirect, self.id_claims, self.answer, self.lifetime, self.status, self.cors = {}, {}, {}, 3600, 200, True
        self.asked, self.grants, self.refresh_token, self.open = None, [], None, threading.Event()
        self.discovery |= {"authorization_endpoint": f"{self.url}/auth?tenant=7", "token_endpoint": f"{self.url}/token"}
        self.routes |= {"/auth": self.authorize, "/token": self.give_tokens}
        self.open.set()

    def authorize(self, request):
        self.asked = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(request.path).query))
        query = without_none({"code": "the-code", "state": self.asked["state"], "iss": self.url} | self.redirect)
        request.reply({}, 302, Location=f"{self.asked['redirect_uri']}?{urllib.parse.urlencode(query)}")

    def is_granted(self, form):
        if form["grant_type"] == "refresh_token":
            return form["refresh_token"] == self.refresh_token
        challenge = b64url(hashlib.sha256(form["code_verifier"].encode()).digest())
        return (form["code"], form["redirect_uri"], challenge) == ("the-code", self.asked["redirect_uri"], self.asked["code_challenge"])

    def give_tokens(self, request):
        form = dict(urllib.parse.parse_qsl(request.rfile.read(int(request.headers["Content-Length"])).decode()))
        headers = {"Access-Control-Allow-Origin": request.headers["Origin"]} if self.cors else {}
        self.grants.append(form["grant_type"])
        self.open.wait(PATIENCE)
        if self.status != 200 or form["client_id"] != AUDIENCE or not self.is_granted(form):
            return request.reply({"error": "invalid_grant"}, max(self.status, 400), **headers)
        now = int(time.time())
        claims = {"iat": now, "exp": now + self.lifetime, "nonce": self.asked["nonce"] if "code" in form else None} | self.id_claims
        self.refresh_token = uuid.uuid4().hex
        request.reply(without_none({"id_token": self.token(**claims), "refresh_token": self.refresh_token} | self.answer), **headers)


@pytest.fixture(name="issuer")
def one_issuer():
    with Login() as issuer:
        yield issuer


@pytest.fixture(name="admin")
def cluster_with_issuer(api, issuer):
    api("PUT /v1/access/operators", {"grants": [{"prefix": "", "allow": ["read", "write"]}], "token": "none"}, 201)
    admin = api.protect()
    issuer.register(admin, {"groups": "ops"}, "operators", client_id=AUDIENCE, scopes=["openid", "offline_access"])
    wait_until(lambda: "token_endpoint" in api("GET /v1/sign-in")["issuers"][0], "the discovery")
    return admin


def sign_on(page, admin, view="cluster", **more):
    page.open(admin.node, view, **more)
    page.click("Sign in with corp")


def expect_ann(page):
    page.expect(PERSON, ["corp\\ann", "operators"])


def test_a_person_signs_in_returns_to_the_view_and_signs_out(admin, issuer, page):
    put(admin, {b"app/k": b"v"})
    page.open(admin.node, "keys?prefix=app/")
    page.see("Sign in with corp")
    page.shoot_both("sign-on")
    page.click("Sign in with corp")
    expect_ann(page)
    page.expect(".rows code", ["k"])
    page.shoot_both("signed-on")
    assert page.driver.current_url == f"{admin.node.url}/ui/#keys?prefix=app/"
    wanted = {"tenant": "7", "response_type": "code", "client_id": AUDIENCE, "redirect_uri": f"{admin.node.url}/ui/",
              "code_challenge_method": "S256", "scope": "openid offline_access", "prompt": "consent"}
    assert wanted.items() <= issuer.asked.items()
    stored, *elsewhere = page.run(STORED)
    assert len(stored) == 2 and issuer.refresh_token in "".join(stored) and issuer.asked["state"] not in "".join(stored)
    assert elsewhere == [0, ""] and page.driver.get_cookies() == []
    assert "the-code" not in str([entry["url"] for entry in page.driver.execute_cdp_cmd("Page.getNavigationHistory", {})["entries"]])

    # A link with an answer that nobody has asked for ends no sign-in.
    page.driver.get(f"{admin.node.url}/ui/?code=the-code&state={issuer.asked['state']}")
    page.see("does not belong to a sign-in", "dialog")
    page.confirm("Close")
    expect_ann(page)
    assert issuer.grants == ["authorization_code"]
    page.click("Sign out")
    page.see("Sign in to this cluster")
    assert page.run(STORED) == NOTHING_STORED


def test_the_redirect_uri_has_the_prefix_of_a_proxy(admin, issuer, page):
    def forward(request):
        headers = without_none({"Authorization": request.headers["Authorization"]})
        answer = requests.get(admin.node.url + request.path.removeprefix("/store"), headers=headers, timeout=PATIENCE)
        request.reply(answer.content, answer.status_code, **{"Content-Type": answer.headers["Content-Type"]})

    paths = ["ui/", "ui/lib/jsdiff.js", "v1/status", "v1/sign-in", "v1/whoami", *(f"ui/{file.name}" for file in SOURCES.iterdir())]
    with Issuer() as proxy:
        proxy.routes = {f"/store/{path}": forward for path in paths}
        page.driver.get(f"{proxy.url}/store/ui/index.html?from=mail#locks")
        page.click("Sign in with corp")
        expect_ann(page)
        assert (issuer.asked["redirect_uri"], page.driver.current_url) == (f"{proxy.url}/store/ui/", f"{proxy.url}/store/ui/#locks")


@pytest.mark.parametrize("part, change, message", [
    ("redirect", {"state": "other"}, "does not belong to a sign-in"),
    ("redirect", {"state": None}, "does not belong to a sign-in"),
    ("redirect", {"iss": "http://127.0.0.1/other"}, "The answer is from another issuer than corp"),
    ("redirect", {"code": None, "error": "access_denied", "error_description": MARKUP}, f"corp has refused: access_denied ({MARKUP})"),
    ("id_claims", {"nonce": "other"}, "its nonce is wrong"),
    ("id_claims", {"nonce": None}, "its nonce is wrong"),
    ("id_claims", {"iss": "http://127.0.0.1/other"}, "The ID token is from another issuer"),
    ("id_claims", {"aud": ["other"]}, "for another client"),
    ("answer", {"id_token": None}, "has sent no ID token"),
    ("status", 400, "corp has refused: invalid_grant"),
])
def test_a_wrong_answer_signs_nobody_in(admin, issuer, page, part, change, message):
    setattr(issuer, part, change)
    sign_on(page, admin, "locks")
    page.see(message, "dialog")
    assert page.driver.current_url == f"{admin.node.url}/ui/#locks"
    assert page.run(STORED) == NOTHING_STORED and page.texts("dialog img") == []
    assert issuer.grants == ([] if part == "redirect" else ["authorization_code"])


def test_the_page_explains_what_keeps_a_person_out(admin, issuer, page):
    sign_on(page, admin, host=REMOTE)
    page.see("Single sign-on needs HTTPS")
    assert issuer.asked is None

    issuer.cors = False
    sign_on(page, admin)
    page.see(f"may not allow the origin {admin.node.url} by CORS", "dialog")
    assert all("CORS" in error for error in page.errors())
    page.confirm("Close")

    issuer.cors, issuer.id_claims = True, {"groups": ["guests"]}
    page.click("Sign in with corp")
    page.see("no rule gives you a principal. Ask an admin.")
    assert page.run(STORED) == NOTHING_STORED

    del issuer.discovery["token_endpoint"]
    issuer.register(admin, {"groups": "ops"}, "operators", status=200, client_id=AUDIENCE)
    wait_until(lambda: "token_endpoint" not in admin("GET /v1/sign-in")["issuers"][0], "the discovery")
    page.driver.refresh()
    page.click("Sign in with corp")
    page.see("has not discovered the endpoints of corp")


def outlive_token(page, admin):
    client = Api(admin.node, page.run("return sessionStorage['holdfast-token']"))
    wait_until(lambda: not admin("POST /v1/whois", {"token": client.token})["accepted"], "the expiry")


def test_a_renewal_disturbs_neither_a_watch_nor_an_editor(admin, issuer, page):
    issuer.lifetime = 4
    sign_on(page, admin, "watch")
    page.see("live")
    put(admin, {b"before": b""})
    outlive_token(page, admin)
    put(admin, {b"after": b""})
    page.expect("[data-title=Key]", ["after", "before"])
    page.open(admin.node, "keys?key=after&tab=edit")
    page.edit("typed")
    page.run("document.querySelector('.CodeMirror').id = 'same'")
    outlive_token(page, admin)
    assert page.edited() == "typed" and page.texts("#same")
    page.click("Save")
    wait_until(lambda: values(admin)["after"] == "typed", "the write")
    assert admin.ask("GET /v1/kv/after").headers["Holdfast-By-Issuer"] == "corp"


def test_a_renewal_is_tried_again_after_an_outage_and_survives_a_reload(admin, issuer, page):
    sign_on(page, admin)
    expect_ann(page)
    page.driver.refresh()
    expect_ann(page)
    issuer.status, first = 503, issuer.refresh_token
    page.run(AGE)
    wait_until(lambda: "status 503" in str(page.run(STORED)), "the failure")
    expect_ann(page)
    issuer.status = 200
    wait_until(lambda: first not in str(page.run(STORED)), "the renewal")
    assert issuer.refresh_token in str(page.run(STORED))


def test_a_renewal_does_not_undo_signing_out(admin, issuer, page):
    sign_on(page, admin)
    expect_ann(page)
    issuer.open.clear()
    page.run(AGE)
    wait_until(lambda: "refresh_token" in issuer.grants, "the renewal")
    page.click("Sign out")
    issuer.open.set()
    wait_until(lambda: page.run("return performance.getEntriesByName(arguments[0]).length", f"{issuer.url}/token") == 2, "its answer")
    page.click("Keys")
    page.see("Sign in to this cluster")
    assert page.run(STORED) == NOTHING_STORED


@pytest.mark.parametrize("fault, message", [("no refresh token", ""), ("revoked", "invalid_grant"), ("other person", "another person")])
def test_a_sign_in_that_cannot_be_renewed_ends(admin, issuer, page, fault, message):
    issuer.lifetime, issuer.answer = 4, {"refresh_token": None} if fault == "no refresh token" else {}
    sign_on(page, admin)
    wait_until(lambda: issuer.refresh_token, "the first tokens")
    issuer.status, issuer.id_claims = 400 if fault == "revoked" else 200, {"sub": "bob"}
    page.see("Your sign-in has ended")
    page.see(message, ".sign-in")
    assert page.run(STORED) == NOTHING_STORED


def test_a_name_stays_text(admin, issuer, page):
    issuer.id_claims = {"sub": f"{MARKUP}\u202e"}
    admin("PUT /v1/settings", {"show_authors": True})
    put(Api(admin.node, issuer.token(**issuer.id_claims)), {b"k": b""})
    sign_on(page, admin, "keys")
    page.expect(".author", [rf"corp\{MARKUP}\xE2\x80\xAE"] * 2)
    assert page.texts("main img, #caller img") == []
    page.shoot_both("long-person")


def test_two_people_of_one_group_and_their_namesakes_are_told_apart(api, admin, issuer, page):
    ann, bob = (Api(api.node, issuer.token(sub=name)) for name in ("ann", "bob"))
    namesake = Api(api.node, admin.principal("ann", "read,write keys app/"))
    admin("PUT /v1/issuers/lab", issuer.definition(({"groups": "ops"}, "operators"), audience="lab"), 201)
    fetched(admin, "lab")
    admin("POST /v3/auth/user/add", {"name": "corp\\ann", "password": "secret"})
    admin("POST /v1/access/corp%5Cann/grant", {"admin": True})
    impostor = Api(api.node, api("POST /v3/auth/authenticate", {"name": "corp\\ann", "password": "secret"})["token"])
    sign_in(page, admin, "watch")
    page.see("live")
    put(ann, {b"app/%d" % i: b"ann" for i in range(5)})
    for i, client in enumerate((bob, namesake, Api(api.node, issuer.token(aud="lab")), impostor), 1):
        put(client, {b"app/%d" % i: b"other"})
    others = ["corp\\bob", "ann", "lab\\ann", "corp\\\\ann"]
    page.expect("[data-title=Author]", others[::-1] + ["corp\\ann"] * 5)
    page.open(api.node, "keys?prefix=app/&tab=history")
    expect_authors(page, ".revisions", [f"by {name}" for name in (*others[::-1], "corp\\ann")])
    assert page.texts(".revisions .issuer") == ["lab\\", "corp\\", "corp\\"]
    page.shoot_both("people-history")
    for name in others:
        page.expect(".search:not([hidden])", ["Filter"])
        page.press("/")
        page.control("a")
        page.press(f"{name}\n")
        expect_authors(page, ".revisions", [f"by {name}"])
    page.click("Show all authors")
    page.click("corp\\ann")
    page.expect(REVISIONS, [f"Revision {admin.keys()['app/0']['modify']}"])
    page.click("Revert this author from here")
    page.expect(PREVIEW, ["delete 0", *(f"skip {i} ({name} has written it since)" for i, name in enumerate(others, 1))])
    page.confirm("Revert")
    assert values(admin) == dict.fromkeys("1234", "other")
