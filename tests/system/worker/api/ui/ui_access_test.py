"""Signing in to the web UI, and its changes of single rights and of tokens' expiry."""
# tier: full
# needs: browser

from api_client import Api
from ui_authors_test import sign_in
from ui_test import one_chromium, one_node, page_without_errors  # noqa: F401 (fixtures)

STORED = "return [Object.values(sessionStorage), localStorage.length, document.cookie]"
PASSWORD = "correct horse"


def revoke(page, label):
    page.find(f"//button[@aria-label='Revoke {label}']").click()


def log_in(page, password):
    page.click("Password")
    page.fill(Name="ann", Password=password + "\n")


def test_single_rights_are_granted_and_revoked_beside_those_of_another_admin(api, page):
    def rights(path):
        holder = admin(f"GET /v1/{path}")
        grants = [f"{','.join(grant['allow'])}:{grant.get('prefix', grant.get('key'))}" for grant in holder["grants"]]
        return grants + holder.get("roles", [])

    api.principal("app", "read,write keys app/", certificate="app.example")
    api("PUT /v1/roles/shop", {"grants": [{"key": "flag", "allow": ["read"]}]}, 201)
    admin = api.protect()
    sign_in(page, admin, "access")
    page.click("Grant", row="app")
    page.fill(Prefix="jobs/")
    page.shoot_both("grant")
    admin("POST /v1/access/app/grant", {"grants": [{"prefix": "other/", "allow": ["read"]}]})
    page.confirm("Grant")
    page.see("read:other/")
    page.click("Grant", row="app")
    page.choose(What="a role")
    page.fill(Role="shop")
    page.confirm("Grant")
    page.see("role shop")
    assert sorted(rights("access/app")) == ["read,write:app/", "read:jobs/", "read:other/", "shop"]
    page.click("Grant", row="shop")
    page.fill(Prefix="shop/")
    page.confirm("Grant")
    page.see("read:shop/")
    page.shoot_both("rights")

    revoke(page, "read,write:app/")
    page.choose(Revoke="write")
    page.shoot_both("revoke")
    page.confirm("Revoke")
    page.see("read:app/")
    for label in ("role shop", "key,read:flag"):
        revoke(page, label)
        page.confirm("Revoke")
        page.expect(f"[aria-label='Revoke {label}']", [])
    revoke(page, "read:other/")
    admin("POST /v1/access/app/revoke", {"grants": [{"prefix": "other/", "allow": ["read"]}]})
    page.click("Revoke")
    page.see("revoked this already", "dialog")
    assert sorted(rights("access/app")) == ["read:app/", "read:jobs/"] and rights("roles/shop") == ["read:shop/"]
    assert admin("GET /v1/access/app")["certificate"] == "app.example"


def test_a_token_gets_an_expiry_or_is_left_out(api, page):
    def expiry():
        return admin("GET /v1/access/app").get("expires", "")[:16]

    def set_expiry(shown, value):
        page.click(shown, row="app")
        page.choose(**{"Token expires": value})
        page.click("Save")

    admin = api.protect()
    page.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tokyo"})
    sign_in(page, admin, "access")
    page.click("New principal")
    page.fill(Name="batch", Certificate="batch.example")
    page.field("No token").click()
    page.confirm("Save")
    assert admin("GET /v1/access/batch")["has_token"] is False
    page.click("New principal")
    page.fill(Name="app")
    page.click("Add grant")
    page.choose(**{"Token expires": "2100-01-01T12:00"})
    page.shoot_both("new-principal")
    page.click("Save")
    page.see("The token of app", "dialog")
    app = Api(api.node, page.field("Token").get_property("value"))
    page.confirm("Close")
    assert expiry() == "2100-01-01T03:00"
    page.expect("[data-title='Token expires']", ["Jan 1, 2100, 12:00:00", "–", "never"])
    page.shoot_both("expiry")

    set_expiry("Jan 1, 2100, 12:00:00", "2100-01-01T12:00")
    page.expect("dialog", [])
    set_expiry("Jan 1, 2100, 12:00:00", "")
    set_expiry("never", "2000-01-01T12:00")
    page.see("has passed", "dialog")
    assert expiry() == "" and app.keys() == {}, "the token and its rights stay"
    page.choose(**{"Token expires": "2101-01-01T12:00"})
    page.confirm("Save")
    page.see("2101")
    page.click("New token", row="app")
    page.click("Replace")
    page.confirm("Sign in with it")
    assert expiry() == "2101-01-01T03:00"

    page.expect("#caller", ["app"])
    admin("PUT /v1/access/app", {"expires": "2000-01-01T00:00:00Z"})
    page.see("Your token has expired", ".sign-in")
    assert page.run(STORED) == [[], 0, ""] and page.texts("#caller") == [""]
    page.shoot_both("token-expired")
    sign_in(page, admin, "access")
    page.expect(".badge.bad", ["expired"])
    page.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": ""})


def test_a_password_signs_in_and_is_not_kept(nodes, page):
    api = Api(nodes.node(access_bcrypt_cost=4).start())
    api.principal("ann", "read keys app/", password=PASSWORD)
    admin = api.protect()
    page.open(api.node, "keys")
    log_in(page, "wrong")
    page.see("The name or the password is wrong")
    page.shoot_both("sign-in-password")
    log_in(page, PASSWORD)
    page.expect("#caller", ["ann"])
    page.driver.refresh()
    page.expect("#caller", ["ann"])
    (token,), *elsewhere = page.run(STORED)
    assert token.startswith("hfl_") and PASSWORD not in token and elsewhere == [0, ""] and page.driver.get_cookies() == []

    admin("DELETE /v1/logins")
    page.see("Your login has timed out or was revoked", ".sign-in")
    log_in(page, PASSWORD)
    page.expect("#caller", ["ann"])
    page.click("Sign out")
    page.see("Sign in to this cluster")
    assert page.run(STORED) == [[], 0, ""] and page.texts(".notice, #caller") == [""]


def test_a_node_without_the_etcd_api_asks_for_a_token(nodes, page):
    api = Api(nodes.node(http_dialects="none").start())
    api.protect()
    page.open(api.node, "keys")
    log_in(page, PASSWORD)
    page.see("Passwords need the etcd API")
