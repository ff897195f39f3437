"""What ui_test.py does in the view of keys. These are no tests of their own, because a second Chromium would take long to start."""

import base64
import json

from browser import REMOTE
from sample_keys import PAYMENTS, sample_keys
from selenium.webdriver import Keys

BIG = str(2**63 - 1)
NAMES = "ul.rows code"


def put(api, pairs):
    encoded = [[base64.b64encode(part).decode() for part in pair] for pair in pairs.items()]
    api("POST /v1/batch", [{"put": {"key64": key, "value64": value}} for key, value in encoded])


def browse_and_search(api, page):
    users = [f"users/{n:04}" for n in range(1100)]
    keys = sample_keys() | dict.fromkeys([*users, "zone/payments"], "")
    put(api, {key.encode(): value.encode() for key, value in keys.items()})
    top = ["deployments/", "features/", "hosts/", "services/", "teams/", "traefik/", "users/", "zone/", "maintenance", "motd"]
    page.open(api.node, "keys")
    page.expect(NAMES, top)
    assert page.texts("#session:not([hidden])") == [], "there is nothing to sign in to"
    page.shoot("folders")
    page.follow("users/")
    page.click("Next")
    page.expect(NAMES, [key[6:] for key in users[200:400]])
    assert page.driver.current_url.endswith("#keys?prefix=users/&after=users/0199")
    page.click("Previous")
    page.see("0000", NAMES)
    page.click("Keys")
    page.expect(NAMES, top)

    page.press("/", "PAYments", Keys.ENTER)
    found = sorted(key for key in keys if "payments" in key.lower())
    page.expect(NAMES, found)
    page.shoot("search")
    page.follow(PAYMENTS)
    page.expect(".breadcrumb :is(a, h1)", ["Keys", "services/", "payments/", "production/", "config.json"])
    page.driver.back()
    page.expect(NAMES, found)
    page.driver.back()
    page.expect(NAMES, top)
    page.open(api.node, "keys?prefix=users/&search=/0")
    page.see("200 matches in the first 200 of 1,100 keys. A search pauses")
    page.click("Search further")
    page.expect(NAMES, [key[6:] for key in users[:400]])


def edit_and_restore(api, page):
    def stored():
        record = api("POST /v1/txn", {"then": [{"get": {"key": "app/config"}}]})["results"][0]
        return [record.get(name) for name in ("value", "content_type", "lease", "flags")]

    compact, flags = f'{{"id":{BIG},"2":1.50,"1":[]}}', str(2**64 - 1)
    formatted = f'{{\n  "id": {BIG},\n  "2": 1.50,\n  "1": []\n}}'
    kept = ["application/json", api.grant("1h"), flags]
    first = api(f"PUT /v1/kv/app/config?lease={kept[1]}&flags={flags}", compact, 201, Content_Type=kept[0])["revision"]
    page.open(api.node, "keys?key=app/config", REMOTE)
    page.expect("pre", [formatted])
    page.click("Edit")
    page.click("Format JSON")
    assert page.edited() == formatted
    page.edit(formatted.replace("1.50,", "2"))
    page.see("Line 4, column 3: expected a comma or }", ".status")
    page.shoot("edit")
    page.click("Save")
    page.see("Save broken JSON?", "dialog")
    page.confirm("Keep editing")
    page.edit(mine := formatted.replace("1.50", "2"))
    page.driver.back()
    page.click("Edit")
    page.see("unsaved changes")
    page.control("s")
    page.expect("pre.value", [mine])
    assert stored() == [mine, *kept]

    page.click("Edit")
    page.edit("{}")
    api("PUT /v1/kv/app/config?ttl=1h&flags=7", "theirs", Content_Type="text/plain")
    page.click("Save")
    page.expect("dialog del code", ["theirs"])
    assert stored()[0] == "theirs"
    page.confirm("Replace their version")
    assert stored() == ["{}", "text/plain", None, "7"] and "Holdfast-TTL" in api.ask("GET /v1/kv/app/config?ttl=1").headers

    page.click("History")
    page.follow(f"Revision {first + 1}")
    page.expect(".diff mark", ["1.50", "2"])
    page.shoot("history")
    page.click("Restore this version")
    page.see("is reattached to lease", "dialog")
    api("PUT /v1/kv/app/config", "again")
    for verb, then in (("Restore", "Delete"), ("Delete", "Restore this version")):
        page.click(verb)
        page.see("Somebody has changed", "dialog")
        page.confirm("Cancel")
        assert stored()[0] == "again"
        page.click(then)
    page.expect("dialog del code", ["again"])
    page.confirm("Restore")
    assert stored() == [mine, *kept]

    # The end of the lease deletes the key, and with it its folder.
    put(api, {b"back": b""})
    api("DELETE /v1/kv/back")
    put(api, {b"back": b""})
    api(f"DELETE /v1/leases/{kept[1]}")
    page.open(api.node, "keys", REMOTE)
    page.click("Deleted")
    page.expect(NAMES, ["app/config"])
    page.follow("app/config")
    page.click("Restore previous version")
    page.see("no longer exists. The key will be permanent", "dialog")
    page.confirm("Restore")
    assert stored() == [mine, kept[0], None, flags]

    page.open(api.node, "keys?prefix=app/&tab=new", REMOTE)
    page.fill(Key="app/config\n")
    page.see("exists already")
    page.fill(Key="app/\\x00\n")
    page.click("Delete")
    assert "app/\0" in api.keys() and stored()[0] == mine
    page.confirm("Delete")
    page.see("Restore previous version")
    assert "app/\0" not in api.keys()


def check_json_mistakes(page):
    """Each text that lacks one character of a document is judged as Python judges it."""
    document = '{"a": [1, -2.5e+3, true, null, {}], "b\\n\\u00e9": {"c": [[], "x y"]},\n"d": 10}'
    texts = [document[:i] + document[i + 1:] for i in range(len(document))] + ["", "01", '"\t"', "[1,]", "[" * 500 + "]" * 500, '"😀"']
    found = page.run("return import('./json_check.js').then((m) => arguments[0].map(m.findMistake))", texts)
    for text, mistake in zip(texts, found):
        try:
            json.loads(text)
            assert mistake is None, text
        except json.JSONDecodeError as error:
            assert mistake and mistake["line"] == error.lineno, text


def check_large_differences(page):
    """One changed word among many lines is found. A long removal is cut short, and binary values are compared as hex."""
    shown = page.run("""return import('./diff.js').then(({ difference }) => {
        const lines = (word) => Array.from({ length: 20000 }, (_, i) => `${word} ${i}`).join("\\n");
        return [[lines("a"), lines("a").replace("a 9999", "b 9999")], [lines("a"), ""], ["\\0a", "\\0b"]].map((texts) => {
            const diff = difference(...texts.map((text) => ({ bytes: new TextEncoder().encode(text) }))).flat().at(-1);
            return [[...diff.querySelectorAll("mark")].map((mark) => mark.textContent), diff.lastChild.textContent];
        });
    })""")
    assert shown[:2] == [[["a", "b"], "9,997 unchanged lines"], [[], "19,500 more lines are not shown"]]
    assert shown[2][0] == ["61", "a", "62", "b"]
