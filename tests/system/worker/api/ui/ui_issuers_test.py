"""An admin manages issuers in the web UI."""
# tier: full
# needs: browser

import json

from issuers import AUDIENCE, Issuer
from ui_authors_test import sign_in
from ui_test import MARKUP, one_chromium, one_node, page_without_errors  # noqa: F401 (fixtures)

KEYS = "[data-title^=Keys] .badge"
WARNING = "dialog .notice.warn:not([hidden])"


def try_token(page, token, verdict):
    field = page.find("//input[@aria-label='JWT']")
    field.clear()
    field.send_keys(token + "\n")
    page.see(verdict, ".token-test")


def test_an_issuer_is_added_tested_changed_and_deleted(api, page):
    api("PUT /v1/access/operators", {"token": "none", "grants": []}, 201)
    admin = api.protect()
    with Issuer() as issuer:
        issuer.discovery["token_endpoint"] = f"{issuer.url}/token"
        sign_in(page, admin, "access")
        page.see(f"The redirect URI of this page is {api.node.url}/ui/.")
        page.click("New issuer")
        page.fill(Name="corp", Issuer=issuer.url, Audience=AUDIENCE, Claims="groups=ops", Principal="nobody")
        page.field("People sign in").click()
        page.fill(Scopes="openid  email")
        page.click("Save")
        page.see("Rule 1: claims must be a JSON object", "dialog")
        page.fill(Claims='{"groups": "ops", "a": {"sub": 1}, "sub": 2, "groups": "staff"}')
        page.click("Save")
        page.see('Rule 1: claims has the name "groups" twice', "dialog")
        page.fill(Claims='{"groups": "ops"}')
        page.click("Save")
        page.see("Rule 1: principal: there is no principal nobody", "dialog")
        page.fill(Principal="operators")
        assert page.texts(WARNING) == []
        page.click("Add rule")
        page.fill(Claims='{"ref": "refs/heads/main"}', Principal="root")
        page.see("may match everybody", WARNING)
        page.shoot_both("issuer-form")
        page.confirm("Save")
        page.expect(KEYS, ["1 key"])
        page.expect("[data-title=Rules] .badge", ["may match everybody"])
        rules = ({"groups": "ops"}, "operators"), ({"ref": "refs/heads/main"}, "root")
        assert issuer.definition(*rules, client_id=AUDIENCE, scopes=["openid", "email"]).items() <= admin("GET /v1/issuers/corp").items()

        admin("PUT /v1/issuers/ci", issuer.definition(({"owner": "acme"}, "operators"), audience="ci", keys_url=f"{issuer.url}/none"), 201)
        page.expect(KEYS, ["failing, 0 keys", "1 key"])
        page.see(admin("GET /v1/issuers/ci")["fetch"]["problem"])
        try_token(page, issuer.token(groups=None), "Refused no rule matches its claims (issuer corp).")
        try_token(page, issuer.token(), "Accepted corp\\ann is the principal operators by rule 1")
        page.screen(360, 1900)
        page.shoot("phone-issuers-whole")
        page.shoot_both("issuers")

        page.click("New issuer")
        page.fill(Name="corp", Issuer=issuer.url, Audience="other")
        page.click("Remove")
        page.click("Save")
        page.see("An issuer has this name already", "dialog")
        page.confirm("Cancel")
        page.click("Edit", row="corp")
        page.click("Remove")
        page.field("People sign in").click()
        page.confirm("Save")
        changed = admin("GET /v1/issuers/corp")
        assert len(changed["rules"]) == 1 and not changed.keys() & {"client_id", "scopes"}
        admin("DELETE /v1/access/operators")
        page.see("refused", "[data-title=Rules]")
        page.click("Delete", row="corp")
        page.confirm("Delete")
        assert [one["name"] for one in admin("GET /v1/issuers")["issuers"]] == ["ci"]


def test_an_edit_keeps_what_it_does_not_touch_and_shows_it_as_text(api, page):
    admin = api.protect()
    with Issuer() as issuer:
        claims = {"id": 2**60 + 1, "kubernetes.io": {"namespace": MARKUP}, "on": True}
        definition = issuer.definition((claims, "root"), issuer=MARKUP, audience=MARKUP, keys=issuer.jwks(), name_claim="email")
    admin("PUT /v1/issuers/pods", definition, 201)
    sign_in(page, admin, "access")
    page.see(json.dumps(claims, separators=(",", ":")))
    page.click("Edit", row="pods")
    page.fill(Audience="changed")
    assert page.texts("main img, dialog img") == []
    page.confirm("Save")
    assert (definition | {"audience": "changed"}).items() <= admin("GET /v1/issuers/pods").items()


def test_the_settings_for_jwts_and_passwords_are_switched(api, page):
    admin = api.protect()
    sign_in(page, admin, "access")
    buttons = {"etcd_jwts": ("Accept etcd’s JWTs", "Refuse etcd’s JWTs"), "refuse_passwords": ("Refuse passwords", "Accept passwords")}
    for name, (on, off) in buttons.items():
        for verb, wanted in (on, [name]), (off, []):
            page.click(verb)
            page.confirm(verb)
            assert [setting for setting, is_on in admin("GET /v1/settings").items() if is_on] == wanted
