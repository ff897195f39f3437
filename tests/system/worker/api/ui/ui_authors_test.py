"""The web UI tells who changed a key, and reverts the changes of one author. The screenshot readme-history is README's picture."""
# tier: full
# needs: browser

import urllib.parse

import pytest
from api_client import Api
from nodes import wait_until
from sample_keys import PAYMENTS, configuration
from ui_keys import NAMES, put
from ui_test import MARKUP, one_chromium, one_node, page_without_errors  # noqa: F401 (fixtures)
from ui_undo import PREVIEW, REVISIONS

# Answers as for keys that were stored before changes had authors.
WITHOUT_BYLINES = """const real = fetch;
    window.fetch = async (q) => {
        const answer = await real(q);
        return /v1.(kv.prefix|txn)/.test(q.url) ? new Response((await answer.text()).replace(/,"(time|by)":"[^"]*"/g, "")) : answer;
    }"""
SMALL_PAGES = """const real = fetch;
    window.fetch = (q) => real(/v1.history/.test(q.url) ? new Request(q.url.replace(/&limit=\\d+/, "") + "&limit=2", q) : q)"""


def clients(api, *names):
    return [Api(api.node, api.principal(name, "read,write keys app/", "read,write keys services/")) for name in names]


def sign_in(page, client, view):
    page.open(client.node, view)
    page.fill(Token=client.headers["Authorization"].split()[1] + "\n")


def authors(page, selector):
    """What follows the time."""
    return [text.partition(" · ")[2] for text in page.texts(f"{selector} .byline")]


def expect_authors(page, selector, wanted):
    wait_until(lambda: authors(page, selector) == wanted, f"{wanted} in {selector}")


def values(api):
    return {key.removeprefix("app/"): record["value"] for key, record in api.keys().items()}


def open_preview(page, revision):
    page.find(f"//li[div/div/b='Revision {revision}']//button").click()
    page.see("Revert the changes of bot", "dialog")


def test_each_screen_tells_the_author(api, page):
    ann, bot = clients(api, "ann", "deploy-bot")
    put(api, {b"app/anonymous": b""})
    admin = api.protect()
    sign_in(page, admin, "watch")
    page.see("live")
    put(ann, {b"app/color": b"blue", b"app/gone": b""})
    put(bot, {b"app/color": b"red"})
    bot("DELETE /v1/kv/app/gone")
    ann("PUT /v1/kv/app/session?ttl=1s", "", 201)
    page.expect("[data-title=Author]", ["expired", "ann", "deploy-bot", "deploy-bot", "ann", "ann"])
    page.shoot_both("authors-watch")

    page.open(api.node, "keys?prefix=app/")
    expect_authors(page, ".rows", ["", "by deploy-bot"])
    written = admin.ask("GET /v1/kv/app/color").headers["Holdfast-Time"]
    assert page.run("return document.querySelector('li:last-child time').dateTime") == written
    page.shoot_both("authors-folder")
    page.click("Deleted")
    page.expect(NAMES, ["session", "gone"])
    assert [text.partition(" · ")[2] for text in page.texts(".rows .note")] == ["lease or TTL expired", "by deploy-bot"]
    page.shoot_both("authors-deleted")
    page.click("History")
    expect_authors(page, ".revisions", ["lease or TTL expired", "by ann", "by deploy-bot", "by deploy-bot", "by ann", "author unknown"])
    page.shoot_both("authors-folder-history")
    page.open(api.node, "keys?key=app/color")
    expect_authors(page, "dl", ["by deploy-bot"])
    page.shoot_both("authors-key")
    page.click("History")
    expect_authors(page, ".history", ["by deploy-bot", "by ann", "by deploy-bot"])

    page.run(WITHOUT_BYLINES)
    page.open(api.node, "keys?prefix=app/")
    page.expect(".rows .byline", ["author unknown"] * 2)
    page.open(api.node, "keys?key=app/color")
    page.expect("dl .byline", ["author unknown"])
    page.open(api.node, "keys?prefix=app/&tab=history&by=ann")
    page.click("Show all authors")
    page.see("Revert to before this")


def test_a_bad_change_is_traced_to_its_author(api, page):
    ann, bob, bot = clients(api, "ann", "bob", "deploy-bot")
    changes, mistake = {}, {"timeouts_ms": {"connect": 250, "read": 20}}
    for client, change in ((ann, {}), (bob, {"replicas": 8}), (ann, {"regions": ["eu-west"]}), (bot, mistake)):
        changes |= change
        put(client, {PAYMENTS.encode(): configuration("payments", "production", **changes).encode()})
    sign_in(page, api.protect(), f"keys?key={PAYMENTS}&tab=history")
    page.expect(".diff mark", ["2000", "20"])
    page.expect("#caller", ["root"])
    assert authors(page, ".versions") == ["by deploy-bot", "by ann", "by bob", "by ann"]
    page.shoot_both("authors-history")
    page.screen(1100, 640)
    page.shoot("readme-history")


def test_authors_are_hidden_from_readers_until_an_admin_shows_them(api, page):
    (ann,) = clients(api, "ann")
    admin = api.protect()
    put(ann, {b"app/k": b""})
    sign_in(page, ann, "keys?prefix=app/&tab=history")
    page.expect("#caller", ["ann"])
    expect_authors(page, ".revisions", [""])
    assert page.texts(".search:not([hidden])") == []
    page.click("Sign out")
    sign_in(page, admin, "access")
    page.click("Show to readers")
    page.confirm("Show to readers")
    page.see("Show to admins only")
    page.click("Sign out")
    sign_in(page, ann, "keys?prefix=app/&tab=history")
    expect_authors(page, ".revisions", ["by ann"])
    page.expect(".search:not([hidden])", ["Filter"])


def test_a_name_stays_text(api, page):
    name = f"{MARKUP}&by=\\{'x' * 60}\u202e"
    spelling = name.replace("\\", "\\\\").replace("\u202e", r"\xE2\x80\xAE")
    api("POST /v3/auth/user/add", {"name": name, "password": "secret"})
    admin = api.protect()
    admin(f"POST /v1/access/{urllib.parse.quote(name, safe='')}/grant", {"admin": True})
    user = Api(api.node, api("POST /v3/auth/authenticate", {"name": name, "password": "secret"})["token"])
    put(user, {b"app/k": b""})
    sign_in(page, user, "keys?prefix=app/")
    page.expect("#caller, .author", [spelling] * 2)
    page.screen(900)
    assert page.run("return document.documentElement.scrollWidth") == 900
    page.shoot("tablet-long-author")
    page.shoot_both("long-author")
    page.click("History")
    page.find("//a[@class='author']").click()
    page.click("Revert this author from here")
    page.expect(PREVIEW, ["delete k"])
    assert page.texts("main img, #caller img, dialog img") == []


def test_a_revert_by_author_undoes_only_the_last_run_and_skips_what_others_changed(api, page):
    ann, bot = clients(api, "ann", "bot")
    admin = api.protect()
    put(ann, {b"app/%s" % name: b"ann" for name in (b"run", b"between", b"over", b"removed", b"dropped", b"early", b"other")})
    put(bot, {b"app/early": b"bot before"})
    put(bot, {b"app/%s" % name: b"bot" for name in (b"run", b"between", b"over", b"removed", b"early", b"new", b"brief")})
    first = admin.keys()["app/new"]["modify"]
    put(ann, {b"app/between": b"ann again", b"app/over": b"ann again", b"app/other": b"ann again"})
    ann("DELETE /v1/kv/app/removed")
    put(bot, {b"app/run": b"bot again", b"app/between": b"bot again"})
    bot("POST /v1/batch", [{"delete": {"key": f"app/{name}"}} for name in ("dropped", "brief")])
    sign_in(page, admin, "keys?prefix=app/&tab=history")
    page.expect(".search:not([hidden])", ["Filter"])
    page.run(SMALL_PAGES)
    page.press("/", "bot\n")
    page.expect(REVISIONS, [f"Revision {first + n}" for n in (4, 3, 0, -1)])
    page.shoot_both("history-by-author")
    open_preview(page, first)
    undone = ["delete new", "change between", "change early", "change run", "restore dropped"]
    assert page.texts(PREVIEW) == [*undone, "skip over (ann has written it since)", "skip removed (ann has deleted it since)"]
    page.shoot_both("revert-by-author")
    page.confirm("Revert")
    kept = dict.fromkeys(("between", "over", "other"), "ann again")
    assert values(admin) == {"early": "bot before", "run": "ann", "dropped": "ann", **kept}


def test_a_revert_by_author_refuses_to_guess_at_compacted_history(api, page):
    (bot,) = clients(api, "bot")
    first = bot("PUT /v1/kv/app/a", "", 201)["revision"]
    put(bot, {b"app/b": b""})
    page.open(api.node, "keys?prefix=app/&tab=history&by=bot")
    page.expect(REVISIONS, [f"Revision {first + 1}", f"Revision {first}"])
    api("POST /v3/kv/compaction", {"revision": first + 1})
    open_preview(page, first)
    page.see("earlier authors are not known", "dialog")
    assert page.texts("dialog button") == ["Close"]


@pytest.mark.parametrize("deletes", [False, True])
def test_a_revert_by_author_loses_no_change_made_after_its_preview(api, page, deletes):
    ann, bot = clients(api, "ann", "bot")
    admin = api.protect()
    put(ann, {b"app/k": b"old"})
    revision = bot("DELETE /v1/kv/app/k")["revision"]
    sign_in(page, admin, "keys?prefix=app/&tab=history&by=bot")
    open_preview(page, revision)
    put(ann, {b"app/k": b"new"})
    if deletes:
        ann("DELETE /v1/kv/app/k")
    page.click("Revert")
    wait_until(lambda: page.texts("dialog .notice.bad") or not page.texts("dialog"), "the end of the revert")
    assert values(admin) == ({} if deletes else {"k": "new"})
    page.see("since this preview was made. 0 of 1 key", "dialog")
