"""What ui_test.py does with the past of keys and folders."""

from api_client import Api
from offline import offline
from ui_keys import put

REVISIONS = ".revisions b"
PREVIEW = "dialog summary"


def restore_with_16_digits(nodes, api):
    node = nodes.node("restored")
    status, said = offline(node, "--restore", "-", "--revision-floor", str(2**53 - 2**48), text=api.ask("GET /v1/backup").content)
    assert status == 0, said
    return Api(node.start())


def expect_one_line(page, selector):
    count = """const range = new Range();
        range.selectNodeContents(document.querySelector(arguments[0]));
        return new Set([...range.getClientRects()].map((box) => box.top)).size"""
    assert page.run(count, selector) == 1, selector


def use_long_revisions(api, page):
    """The key app/old comes from before the restore."""
    bad = api("DELETE /v1/kv/app/old")["revision"]
    assert len(str(bad)) == 16
    for width in (360, 800, 1280):
        page.screen(width)
        page.open(api.node, "cluster")
        page.see(f"{bad:,}", ".tiles")
        expect_one_line(page, ".tiles div:nth-child(3) dd")
        assert page.run("return document.documentElement.scrollWidth") == width
        page.shoot(f"long-revision-{width}")
        for view, text in ("key=app/old&tab=history", "Restore previous version"), ("prefix=app/&tab=history", "Revert to before"):
            page.open(api.node, f"keys?{view}")
            page.see(text)
            assert page.run("return document.documentElement.scrollWidth") == width, view
    page.open(api.node, "keys?prefix=app/&tab=deleted")
    page.follow("old")
    page.expect(".version del code", ["from the backup"])
    expect_one_line(page, ".versions b")
    page.shoot("long-revision-history")
    page.click("Restore previous version")
    page.confirm("Restore")
    page.expect(".versions .badge", ["current", "deleted", "created"])
    assert api.ask("GET /v1/kv/app/old").text == "from the backup"

    api("PUT /v1/kv/app/old", "wrong")
    page.open(api.node, "keys?key=app/old&tab=history&revision=2")
    page.see("Revision 2 ", ".version h2")
    page.click("Restore this version")
    page.confirm("Restore")
    assert api.ask("GET /v1/kv/app/old").text == "from the backup"


def revert_a_folder(api, page):
    def contents():
        return {r.pop("key"): {**r, "create": 0, "modify": 0, "version": 0, "time": 0} for r in api("GET /v1/kv?prefix=db/")["keys"]}

    many = {b"db/rows/%04d" % n: b"%d" % n for n in range(1001)}
    put(api, dict(list(many.items())[:1000]))
    put(api, dict(list(many.items())[1000:]))
    api("PUT /v1/kv/db/config?flags=7", '{"port": 5432}', 201, Content_Type="application/json")
    put(api, {b"db/binary": bytes(range(256)) * 1000})
    api("PUT /v1/kv/db/ends?ttl=1h", "soon", 201)
    before = contents()
    bad = api("DELETE /v1/kv?prefix=db/")["revision"]
    put(api, {b"db/config": b'{"port": 1}', b"db/new": b"", b"db0": b"outside"})

    page.open(api.node, "keys?prefix=db/")
    page.click("History")
    page.see("and over 995 more keys")
    page.click("Older changes")
    page.expect(REVISIONS, [f"Revision {bad + 1 - n}" for n in range(7)])
    page.shoot("folder-history")

    def open_preview():
        page.find(f"//li[div/div/b='Revision {bad}']//button").click()
        page.see("1 to delete, 1 to change, 1,002 to restore, 1 to skip.", "dialog")

    open_preview()
    assert page.texts(PREVIEW)[:3] == ["delete new", "change config", "restore binary"] and page.texts(PREVIEW)[-1] == "skip ends"
    page.see("takes 2 transactions", "dialog")
    page.find("//summary[code='config']").click()
    page.see("5432", "dialog ins")
    page.shoot("folder-revert")
    put(api, {b"db/config": b"newer"})
    page.click("Revert")
    page.see("Somebody has changed one of these keys since this preview was made. 0 of 1,004", "dialog")
    page.confirm("Cancel")
    assert list(contents()) == ["db/config", "db/new"]
    open_preview()
    page.confirm("Revert")
    del before["db/ends"]
    assert before.items() <= contents().items() and api("GET /v1/kv?prefix=db/&count=1")["count"] == 1003
    assert api.ask("GET /v1/kv/db/config").headers["Content-Type"] == "application/json" and api.ask("GET /v1/kv/db0").text == "outside"
    page.see(f"Revision {bad + 4}", REVISIONS)
