"""The web UI must tell the same as holdfastctl: the locks of all three APIs, and grants. The page at / leads to it."""
# tier: full
# needs: browser

import contextlib
import json
import subprocess

from api_client import Api
from consul_nodes import with_consul
from ctl import Ctl
from ctl_key_locks_test import hold_in_consul
from nodes import wait_until
from selenium.webdriver import Keys
from ui_test import MARKUP, one_chromium, one_node, page_without_errors  # noqa: F401

LOCKS, FIRST_KEYS, OWNERS = "[data-title=Lock]", "[data-title='First key']", "[data-title=Owner]"
COUNT_REQUESTS = "const real = fetch; window.asked = []; window.fetch = (q) => (asked.push(q.url), real(q))"


@contextlib.contextmanager
def etcdctl_lock(api, name):
    def count_keys():
        return len(api(f"GET /v1/kv?prefix={name}/")["keys"])

    before = count_keys()
    with subprocess.Popen(["etcdctl", "--endpoints", api.node.http, "lock", name], stdout=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: count_keys() > before, "the key of etcdctl")
            yield
        finally:
            process.kill()


def expect_locks_of_ctl(page, ctl, prefix=""):
    listed = [{"api": "v1"} | json.loads(line) for line in ctl(f"locks --json {prefix}").out.splitlines()]
    for title in ("Lock", "API", "Token", "Waiters", "Lease"):
        page.expect(f"tr:has({LOCKS}) [data-title={title}]", [str(lock[title.lower()]) for lock in listed])
    return [(lock["lock"], lock["waiters"]) for lock in listed]


def count_requests(page, part):
    return sum(part in url for url in page.run("return asked"))


def wait_for_reloads(page):
    before = count_requests(page, "v1/locks")
    wait_until(lambda: count_requests(page, "v1/locks") >= before + 2, "two reloads")


def test_the_locks_of_all_apis_are_those_of_holdfastctl(nodes, page):
    node = with_consul(nodes.node()).start()
    api, ctl = Api(node), Ctl(nodes, node)
    app = Api(node, api.principal("app", "write keys web/"))
    app("POST /v1/locks/nightly", {"ttl": "1h", "value": "db1 4121"})
    app.grant("1h", id="-26")
    for key in ("below/-1a", "web/a", "web/%FF"):
        api(f"PUT /v1/kv/{key}?lease=-26", "", 201)
    hold_in_consul(node, "vault/core/lock", MARKUP)
    hold_in_consul(node, "deploy/.lock", "")
    page.open(node, "locks")
    with etcdctl_lock(api, "failover"), etcdctl_lock(api, "failover"):
        assert expect_locks_of_ctl(page, ctl) == [("nightly", 0), ("below", 0), ("deploy", 0), ("failover", 1), ("vault/core/lock", 0)]
        page.see(MARKUP, "[data-title=Holder]")
        page.see("below/-1a and 2 more", FIRST_KEYS)
        wait_until(lambda: sorted(page.texts(OWNERS)) == ["app"] * 2 + ["none"] * 4, "the owners")
        page.screen(1280, 1100)
        page.shoot("locks-of-all-apis")
        page.screen(360, 2000, "dark")
        assert page.run("return document.documentElement.scrollWidth") == 360
        page.shoot("phone-locks")
        page.click("Revoke", row="failover")
        page.confirm("Revoke")
        assert ("failover", 0) in expect_locks_of_ctl(page, ctl)
    page.find("//input").send_keys("deploy", Keys.ENTER)
    assert expect_locks_of_ctl(page, ctl, "deploy") == [("deploy", 0)]
    page.press("/", Keys.ENTER)
    assert expect_locks_of_ctl(page, ctl, "deploy/") == []


def test_many_locks_come_in_pages_and_many_keys_are_searched_once(api, page):
    names = [f"n{i:02}" for i in range(60)] + [f"z{i:02}" for i in range(1, 61)]
    for name in names[:60]:
        api(f"POST /v1/locks/{name}", {"ttl": "1h"})
    for number, name in enumerate(names[60:], 1):
        api(f"PUT /v1/kv/{name}/{number:x}?lease={api.grant('1h', id=str(number))}", "", 201)
    for batch in range(6):
        api("POST /v1/batch", [{"put": {"key": f"k/{batch}/{i}", "value": ""}} for i in range(1000)])
    page.open(api.node, "locks")
    page.see("search again")
    page.run(COUNT_REQUESTS)
    for first, turn in ((0, "Next"), (50, "Next"), (100, "Previous"), (50, "Previous")):
        page.expect(LOCKS, names[first : first + 50])
        page.find(f"//section[h2='Locks']//button[.='{turn}']").click()
    wait_for_reloads(page)
    assert len(page.texts(FIRST_KEYS)) == 50 and count_requests(page, "v1/kv") == count_requests(page, "v1/leases/") == 0


def test_a_reader_sees_its_locks_and_is_not_refused_again_and_again(nodes, page):
    api = Api(with_consul(nodes.node()).start())
    for key in ("mine/.lock", "secret/.lock"):
        hold_in_consul(api.node, key, "secret")
    token = api.principal("reader", "read keys mine/")
    api.protect()
    page.open(api.node, "locks")
    page.fill(Token=token + "\n")
    page.expect(LOCKS, ["mine"])
    page.see("Limited by your permissions")
    page.run("const real = fetch; window.got = []; window.fetch = (q) => real(q).then((a) => (got.push([a.status, a.url]), a))")
    wait_until(lambda: sum("v1/kv" in url for _, url in page.run("return got")) >= 2, "two searches")
    assert {status for status, _ in page.run("return got")} == {200} and "secret" not in page.texts("main")[0]


def test_grants_are_shown_as_holdfastctl_takes_them(nodes, api, page):
    grants = ["read,write:config/prod/", "locks,write:jobs/", "key,read:flag", "range,read:a..m", "range,write:x..", "read:"]
    Ctl(nodes, api.node)(f"access set app {' '.join(grants)}")
    page.open(api.node, "access")
    wait_until(lambda: sorted(page.texts("[data-title=Rights] code")) == sorted(grants), "the grants")
    page.shoot("grants")


def test_the_root_page_leads_to_the_web_ui_if_there_is_one(nodes, api, page):
    page.driver.get(api.node.url)
    assert page.texts("a")[0] == "Open the web UI"
    page.shoot("root")
    page.screen(360, 800, "dark")
    assert page.run("return document.documentElement.scrollWidth") == 360
    page.shoot("phone-root")
    page.click("Open the web UI")
    page.see("Locks", "nav")
    assert "Open the web UI" not in Api(nodes.node("other", http_ui="no").start()).ask("GET /", Accept="text/html").text
