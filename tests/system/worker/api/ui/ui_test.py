"""The page at /ui/, in Chromium. The screenshots stay in build/screenshots."""
# needs: browser

import pathlib
import shutil
import tempfile
import urllib.parse

import pytest
import requests
import ui_keys
import ui_kubernetes
import ui_shares
import ui_undo
from api_client import Api
from browser import Browser
from nodes import PATIENCE, ROOT, wait_until
from selenium.webdriver import Keys
from ui_keys import BIG, NAMES, put
from shipping import Target, ship
from under_load import leader_of

SOURCES = pathlib.Path(ROOT, "worker/api/ui")
SANDBOX = "sandbox; default-src 'none'; style-src 'unsafe-inline'"
MARKUP = "<img src=x onerror=alert(1)>"
KEYS = "[data-title=Key]"


@pytest.fixture(scope="module", name="chromium")
def one_chromium():
    with tempfile.TemporaryDirectory(prefix="hf-", dir="/tmp") as directory:
        browser = Browser(directory)
        yield browser
        browser.driver.quit()


@pytest.fixture(name="page")
def page_without_errors(chromium):
    chromium.screen()
    yield chromium
    print("the page at the end:", chromium.texts("body"))
    chromium.run("try { sessionStorage.clear() } catch {}")  # the next test may use the same port
    chromium.driver.get("about:blank")
    assert chromium.errors() == []


@pytest.fixture(name="api")
def one_node(nodes):
    return Api(nodes.node().start())


def test_only_the_page_itself_leaves_the_sandbox(api):
    for file in SOURCES.iterdir():
        answer = api.ask(f"GET /ui/{file.name}")
        assert answer.content == file.read_bytes()
        assert (answer.headers["Content-Security-Policy"] == SANDBOX) == (file.name != "index.html")
    api("PUT /v1/kv/ui/", MARKUP, 201, Content_Type="text/html")
    for path in ("/v1/kv/ui/", "/key/ui/", "/get?key=ui/", "/ui/none", "/ui/..%2Fmain.c"):
        policy = api.ask("GET /ui").headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
        assert requests.get(api.node.url + path, timeout=PATIENCE).headers["Content-Security-Policy"] == SANDBOX


def test_the_page_can_be_switched_off(nodes):
    api = Api(nodes.node(http_ui="no").start())
    for path in ("/ui", "/ui/", "/ui/main.js"):
        assert "[http] ui" in api(f"GET {path}", status=404)["error"]


def test_the_cluster_is_shown_while_its_nodes_fail(nodes, page):
    cluster = nodes.cluster(3, raft_election="2s")
    leader = leader_of(cluster)
    first, second = (node for node in cluster if node is not leader)
    page.open(first, "cluster")
    page.see("Healthy")
    page.click(leader.id)
    page.expect("#node", [leader.id])

    def charts_have_lines():
        put(Api(leader), {b"k": b"v"})
        return page.run("return [...document.querySelectorAll('path.line0')].filter((p) => p.getBBox().width > 25 && p.getBBox().y < 100).length") == 4

    wait_until(charts_have_lines, "a line in each chart")
    page.shoot("healthy")
    first.kill_all()
    page.see(f"Degraded No answer from {first.id}.")
    page.screen(scheme="dark")
    page.shoot("node-down")
    page.screen(390, 1200)
    page.shoot("phone")
    page.click("Members")
    page.click("Remove", row=second.id)
    page.see("The quorum would be lost", "dialog")
    page.shoot("phone-quorum")
    page.confirm("Cancel")
    page.click("Cluster")
    leader.kill_all()
    page.see("The node does not answer")
    page.expect("[data-title=State]", ["unknown"] * 3)
    page.open(second, "cluster")
    page.see("Reachable voters: 1 of 3", ".notice.bad")


def test_a_member_is_added_made_leader_and_removed(nodes, api, page):
    put(api, {b"k": b"v"})
    page.open(api.node, "members")
    page.click("Add member")
    page.fill(Name="n2", Peer=nodes.node("n2").start().peer)
    page.confirm("Add")
    page.click("Make leader", row="n2")
    page.click("Transfer")
    page.see("n2 leads now")
    page.click("Remove", row="n2")
    page.see("afterwards: 1 of 1", "dialog")
    page.confirm("Remove")
    page.expect("[data-title=Node] b", ["n1"])


def test_priorities_and_zones_are_shown_once_a_member_has_one(nodes, api, page):
    put(api, {b"k": b"v"})
    page.open(api.node, "members")
    page.expect("[data-title=Node] b", ["n1"])
    assert page.texts("[data-title=Zone]") == []
    api("POST /v1/members?wait=voter", {"id": "n2", "peer": nodes.node("n2", raft_priority=0, node_zone="<i>office").start().peer})
    page.expect("[data-title=Priority]", ["1", "0"])
    page.expect("[data-title=Zone]", ["–", "<i>office"])
    page.click("Make leader", row="n2")
    page.see("n1 has a higher priority", "dialog")
    page.shoot("members-placed")


def test_keys_are_found_by_folder_and_by_name(api, page):
    ui_keys.browse_and_search(api, page)


def test_a_key_is_edited_and_restored_and_no_change_overwrites_another(api, page):
    ui_keys.edit_and_restore(api, page)


def test_a_restored_cluster_with_revisions_of_16_digits_can_undo(nodes, api, page):
    put(api, {b"app/old": b"from the backup"})
    restored = ui_undo.restore_with_16_digits(nodes, api)
    ui_undo.use_long_revisions(restored, page)
    ui_undo.revert_a_folder(restored, page)


def test_objects_of_kubernetes_are_read_as_its_api_gives_them(api, page):
    ui_kubernetes.read_objects(api, page)


def test_a_secret_is_hidden_everywhere_until_it_is_asked_for(api, page):
    ui_kubernetes.hide_secrets(api, page)


def test_hostile_objects_stay_text_and_within_bounds(api, page):
    ui_kubernetes.survive_hostile_objects(api, page)


def test_folders_with_one_subfolder_are_passed_through(api, page):
    ui_kubernetes.pass_through_folders(api, page)


def test_the_editor_marks_characters_that_change_the_direction(api, page):
    marks = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069\u200b\u2060"
    put(api, {b"k": f"user{marks}\tadmin".encode()})
    page.open(api.node, "keys?key=k&tab=edit")
    page.see("admin", ".CodeMirror-line")
    assert not set(marks) & set(page.texts(".CodeMirror-line")[0]) and len(page.texts(".cm-invalidchar")) == len(marks)
    assert page.edited() == f"user{marks}\tadmin"


def test_hostile_and_binary_keys_are_shown_and_saved_unchanged(api, page):
    records = {
        MARKUP: (MARKUP.encode(), MARKUP.encode()),
        r"\\xFF": (rb"\xFF", b"a\r\nb"),
        r"a/../é+ %?#\xE2\x80\xAE": ("a/../é+ %?#\u202e".encode(), "\ufeffmark".encode()),
        "mixed": (b"mixed", b"a\r\nb\n"),
        r"\xFF": (b"\xff", bytes(range(256))),
    }
    put(api, {b"..": b"", **dict(records.values())})
    api(f"PUT /v1/kv/leased?lease={api.grant('1h', id=BIG)}", "v", 201)

    def contents():
        names = [{name: record[name] for name in ("key", "key64") if name in record} for record in api("GET /v1/kv")["keys"]]
        return [{**record, "modify": 0, "version": 0, "time": 0} for record in api("POST /v1/txn", {"then": [{"get": name} for name in names]})["results"]]

    before = contents()
    page.open(api.node, "keys?key=..")
    page.see("cannot address")
    for spelling in ("leased", *records):
        page.open(api.node, f"keys?search={urllib.parse.quote(spelling)}")
        page.follow(spelling)
        page.click("Edit")
        page.click("Save")
        page.see("Version2", ".detail")
        assert page.texts("main img") == []
    assert contents() == before
    page.see("0040  40 41 42", "pre")
    page.shoot("hex")

    # The second line of defence: even the page's own code cannot make markup, or run a stored value.
    for attack in ("document.body.innerHTML = '<b>'", "document.createElement('script').src = '/v1/kv/leased'"):
        assert page.run(f"try {{ {attack} }} catch (error) {{ return error.name }}") == "TypeError"
    assert all("Trusted" in error for error in page.errors())


def test_numbers_mistakes_and_differences_are_exact(api, page):
    page.open(api.node, "cluster")
    assert page.run("return import('./json.js').then((m) => m.parse(arguments[0]))", f'[{BIG},7,"\\"{BIG}"]') == [BIG, 7, f'"{BIG}']
    assert page.run("return import('./json.js').then((m) => m.parse(arguments[0]))", str([2**53 - 1, 2**53 + 1])) == [2**53 - 1, str(2**53 + 1)]
    lines = [f'request_seconds_bucket{{route="/set",le="{bound}"}}' for bound in ("0.001", "0.003", "+Inf")]
    lines += [f'requests_total{{route="{route}",code="{code}"}}' for route, code in (("/set", 200), ("/set", 503), ("/metrics", 200))]
    readings = ["".join(f"holdfast_http_{line} {n}\n" for line, n in zip(lines, counts)) for counts in ((5, 5, 5, 5, 0, 0), (5, 105, 105, 95, 10, 9))]
    point = page.run("return import('./metrics.js').then((m) => m.pointBetween(m.readMetrics(arguments[0], 0), m.readMetrics(arguments[1], 2000)))", *readings)
    assert [point[name] for name in ("requests", "failures", "request50", "request99")] == pytest.approx([50, 5, 2, 2.98])
    ui_keys.check_json_mistakes(page)
    ui_keys.check_large_differences(page)


def test_a_watch_misses_nothing_across_a_pause_and_a_crash(api, page):
    put(api, {b"old": b""})
    page.open(api.node, "watch")
    page.see("live")
    page.press("/", "a", Keys.ENTER)
    page.see("live")
    page.click("Pause")
    put(api, {b"a1": MARKUP.encode(), b"b": b"", b"a2": b"\n" * 1_500_000})
    page.click("Resume")
    page.expect(KEYS, ["a2", "a1"])
    page.see(MARKUP)
    api.node.kill_http_workers()
    api("DELETE /v1/kv/a1")
    page.expect("[data-title=Event]", ["delete", "put", "put"])
    page.shoot("watch")
    put(api, {b"a%d" % n: b"" for n in range(100, 400)})
    page.expect(KEYS, [f"a{n}" for n in range(399, 199, -1)])


def test_a_watch_does_not_go_on_in_another_cluster(api, page):
    put(api, {b"old": b""})
    page.open(api.node, "watch")
    page.see("live")
    page.click("Pause")
    api.node.kill_all()
    shutil.rmtree(api.node.data)
    api.node.start()
    for n in range(4):
        put(api, {b"new%d" % n: b""})
    page.click("Resume")
    page.see("another cluster")
    page.expect(KEYS, [])


def test_a_lock_is_released_and_its_lease_revoked(api, page):
    api("POST /v1/locks/jobs/%FF", {"lease": api.grant("1h", id=BIG), "value": MARKUP})
    api(f"PUT /v1/kv/web/a?lease={BIG}", "v", 201)
    page.open(api.node, "locks")
    page.see(MARKUP)
    page.shoot("locks")
    page.click(BIG)
    page.expect(KEYS, ["web/a"])
    page.confirm("Close")
    page.click("Release")
    page.confirm("Release")
    assert api("GET /v1/locks")["locks"] == []
    page.click("Revoke")
    page.confirm("Revoke")
    assert api.keys() == {}
    api("POST /v1/locks/later", {"ttl": "1h"})
    page.expect("[data-title=Lock]", ["later"])


def test_access_is_managed_and_the_token_stays_in_its_tab(api, page):
    token = api.principal("root", admin=True)
    admin = Api(api.node, token)
    page.open(api.node, "access")
    page.click("Switch on")
    page.confirm("Switch on")
    page.fill(Token="hf_wrong\n")
    page.see("not valid")
    page.shoot("sign-in")
    page.fill(Token=token + "\n")
    page.click("New principal")
    page.click("Add grant")
    page.fill(Name="root", Prefix="app/")
    page.click("Save")
    page.see("has this name already")
    page.shoot("access")
    page.fill(Name="app")
    page.click("Save")
    page.confirm("Sign in with it")
    assert admin("GET /v1/access/app")["grants"] == [{"prefix": "app/", "on": "keys", "allow": ["read"]}]
    page.see("needs: admin")
    page.click("Watch")
    page.see("needs: read *")
    page.press("/", "app/", Keys.ENTER)
    page.see("live")
    admin("DELETE /v1/access/app")
    page.fill(Token=token + "\n")

    page.click("Access")
    page.click("New token", row="root")
    page.click("Replace")
    page.confirm("Sign in with it")
    admin("GET /v1/access", status=401)
    page.see("Access control is on")
    assert page.run("return [localStorage.length, sessionStorage.length]") == [0, 1] and page.driver.get_cookies() == []
    assert "hf_" not in page.driver.current_url + page.driver.page_source
    page.click("New principal")
    page.click("Add grant")
    page.fill(Name="anonymous")
    page.confirm("Save")
    assert api.keys() == {}
    page.driver.refresh()
    page.expect("#caller", ["root"])
    page.click("Sign out")
    page.driver.refresh()
    page.see("needs a valid token")
    page.expect("#session:not([hidden])", ["Sign in"])


def test_usage_is_drawn_in_proportion_and_leads_into_folders(api, page):
    ui_shares.descend_into_folders(api, page)


def test_usage_shows_progress_and_keeps_the_largest_of_very_many_folders(api, page):
    ui_shares.add_up_very_many_folders(api, page)


def test_clients_are_drawn_by_their_share_of_the_work(api, page):
    ui_shares.watch_the_clients(api, page)


def test_usage_and_clients_show_only_what_is_granted(api, page):
    ui_shares.see_only_what_is_granted(api, page)


def test_the_keyboard_is_enough(api, page):
    put(api, {b"a": b"1", b"b": b"2"})
    page.open(api.node, "members")
    page.see("this node")
    page.press(Keys.TAB * 2)
    page.run("return import('./monitor.js').then((m) => new Promise((done) => m.monitor.addEventListener('change', () => done())))")
    assert page.driver.switch_to.active_element.text == "Remove", "an update must not take the focus"
    page.press("2")
    page.expect(NAMES, ["a", "b"])
    page.press("/", "b", Keys.ENTER)
    page.expect(NAMES, ["b"])
    page.press(Keys.DOWN, Keys.ENTER)
    page.expect("pre", ["2"])
    page.press(Keys.ESCAPE)
    page.expect("a:focus code", ["b"])
    page.press(Keys.ENTER)
    page.expect("pre", ["2"])
    page.press(Keys.TAB * 2, Keys.ENTER)
    page.see("1 B", ".status")
    page.press("1")
    wait_until(lambda: page.edited() == "12", "a digit in the editor, and not another view")
    page.control(Keys.ENTER)
    page.expect("pre.value", ["12"])
    page.press(Keys.TAB * 3, Keys.ENTER)
    page.see("Delete this key?", "dialog")
    page.press(Keys.ENTER)
    page.expect("dialog", [])
    assert "b" in api.keys(), "Enter alone must cancel"
    page.press(Keys.ENTER, Keys.TAB, Keys.ENTER)
    page.expect(".versions .badge", ["deleted", "created"])


def test_the_views_fit_a_phone_in_both_themes(api, page):
    long = "x" * 64
    put(api, {long.encode(): bytes(100), f"{long}/k".encode(): b""})
    api(f"POST /v1/locks/{long}", {"ttl": "1h"})
    api.principal(long, f"read keys {long}")
    page.screen(360, 800, "dark")
    keys = [("keys", long), (f"keys?key={long}", "0060"), (f"keys?key={long}&tab=edit", "100 B"), (f"keys?key={long}&tab=history", "0060")]
    shares = [("usage", f"{long}/"), ("clients", "127.0.0.1")]
    for view, text in (("cluster", "Healthy"), *keys, *shares, ("watch", "live"), ("locks", "Release"), ("members", "Remove"), ("access", long)):
        page.open(api.node, view)
        page.see(text)
        assert page.run("return document.documentElement.scrollWidth") == 360, view
    page.shoot("phone-access")
    brightness = r"return Number(getComputedStyle(document.body).backgroundColor.match(/\d+/))"
    assert page.run(brightness) < 50
    page.click("◐")
    assert page.run(brightness) > 200


def test_the_age_of_the_continuous_backup_is_shown(nodes, page):
    target = Target(nodes)
    node = nodes.node(**target.options).start()
    ship(node, "a")
    page.open(node, "cluster")
    page.see("current", ".tiles")
    shutil.rmtree(target.path)
    put(Api(node), {b"b": b""})
    page.see("s old", ".tiles")
    page.shoot("backup")
