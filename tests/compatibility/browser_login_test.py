"""Chromium signs in to the web UI through npm's oidc-provider, and stays signed in while that rotates its key."""

import base64
import json
import os
import sys
import tempfile

import pytest

from api_client import Api
from nodes import ROOT, wait_until
from oidc_provider import Provider

sys.path.append(os.path.join(ROOT, "tests/system/worker/api/ui"))

from browser import Browser  # noqa: E402 (it is found by the line above)


@pytest.fixture(name="page")
def one_chromium():
    with tempfile.TemporaryDirectory(prefix="hf-", dir="/tmp") as directory:
        page = Browser(directory)
        try:
            page.screen()
            yield page
        finally:
            page.driver.quit()


@pytest.fixture(name="admin")
def protected_node(nodes):
    admin = Api(nodes.node().start()).protect()
    admin("PUT /v1/access/operators", {"grants": [{"prefix": "", "allow": ["read", "write"]}], "token": "none"}, 201)
    return admin


@pytest.fixture(name="provider")
def registered_provider(nodes, admin):
    with Provider(nodes, redirect_uris=[f"{admin.node.url}/ui/"]) as provider:
        admin("PUT /v1/issuers/corp", provider.definition("operators"), 201)
        wait_until(lambda: any("token_endpoint" in one for one in admin("GET /v1/sign-in")["issuers"]), "the discovery")
        yield provider


def log_in(page, name):
    page.click("Sign in with corp")
    page.find("//input[@name='login']").send_keys(name)
    page.find("//input[@name='password']").send_keys("any\n")
    page.click("Continue")


def token_of(page):
    return page.run("return sessionStorage['holdfast-token']")


def key_of(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[0] + "=="))["kid"]


def test_a_sign_in_outlasts_its_tokens_and_their_key(admin, provider, page):
    def watched(key):
        admin(f"PUT /v1/kv/{key}", "", 201)
        page.see(key, "[data-title=Key]")

    provider.set(lifetime=6)
    page.open(admin.node, "watch")
    log_in(page, "ann")
    page.expect("#caller .author, #caller b", ["corp\\ann@example.org", "operators"])
    assert page.driver.current_url == f"{admin.node.url}/ui/#watch"
    page.see("live")
    watched("first")
    old, key = token_of(page), provider.rotate()
    wait_until(lambda: key_of(token_of(page)) == key, "a token of the new key")
    watched("rotated")
    provider.withdraw()
    admin("PUT /v1/issuers/corp", provider.definition("operators"))
    wait_until(lambda: admin("GET /v1/issuers/corp")["fetch"] == {"pending": False, "keys": 1}, "the withdrawal")
    Api(admin.node, old)("GET /v1/whoami", status=401)
    watched("withdrawn")
    assert page.texts("[data-title=Key]") == ["withdrawn", "rotated", "first"]

    page.open(admin.node, "keys?key=first&tab=edit")
    page.edit("typed")
    renewals = provider.grants()["refresh_token"]
    wait_until(lambda: provider.grants()["refresh_token"] > renewals, "another renewal")
    page.click("Save")
    wait_until(lambda: admin.ask("GET /v1/kv/first").text == "typed", "the write")
    written = admin("GET /v1/history/first")["versions"][0]
    assert (written["by"], written["by_issuer"], provider.grants()["authorization_code"]) == ("ann@example.org", "corp", 1)
    page.click("Sign out")
    assert page.run("return sessionStorage.length + localStorage.length") == 0


def test_a_key_that_is_withdrawn_at_once_only_causes_a_renewal(admin, provider, page):
    page.open(admin.node, "watch")
    log_in(page, "bob")
    page.see("live")
    key = provider.rotate()
    provider.withdraw()
    admin("PUT /v1/issuers/corp", provider.definition("operators"))
    wait_until(lambda: key_of(token_of(page)) == key, "a token of the new key")
    admin("PUT /v1/kv/k", "", 201)
    page.expect("[data-title=Key]", ["k"])
    assert provider.grants() == {"authorization_code": 1, "refresh_token": 1}


def test_a_person_who_cancels_or_has_no_rule_is_told_so(admin, provider, page):
    page.open(admin.node, "cluster")
    page.click("Sign in with corp")
    page.click("[ Cancel ]")
    page.see("The issuer corp has refused: access_denied", "dialog")
    page.confirm("Close")
    log_in(page, "eve")
    page.see("no rule gives you a principal")
    assert provider.grants()["authorization_code"] == 1 and token_of(page) is None
