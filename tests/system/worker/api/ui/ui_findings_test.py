"""The first screen of the web UI is green only without findings. The rows of finding.def drive the test, so none can be forgotten."""
# needs: browser
# tier: full

import collections
import inspect
import json
import re

import pytest
from checkup_test import protect, raise_alarm, with_tls
from credentials import Authority, with_certificate
from ctl import Ctl, ready
from nodes import PATIENCE, ROOT, read_text, wait_until
from provocations import PROVOCATIONS
from shipping_credentials_test import elsewhere, s3  # noqa: F401 (fixtures)
from small_disks import small_fixture  # noqa: F401 (a fixture)
from ui_test import one_chromium, page_without_errors  # noqa: F401 (fixtures)

Row = collections.namedtuple("Row", "name code severity known remedy")
TABLE = read_text(ROOT + "/common/diagnosis/finding.def")
ROWS = [Row(*row) for row in re.findall(r'^FINDING\((\w+), "(\w+)", (\w+), (NODE|SYMPTOM|DOCTOR),\s+"(.*)"\)$', TABLE, re.M)]
# Doctor never has these. A test below has the first. The second lasts only until a member that has started sends its vitals.
OF_NODES_ALONE = {"WITHHELD_PROBLEM", "UNREPORTED"}
# These cut their node off, so only that node knows the cause. Any other finding is looked for at another member, if there is one.
ISOLATING = {"CERTIFICATE_EXPIRED", "STOPPED", "REMOVED", "NODE_WARNING"}


class Found(Exception):
    """Ends a provocation."""


def is_of_row(finding, row):
    """Rows with one code differ in their remedies, of which etcd mode rewrites a few words."""
    def distance(other):
        return len(set(other.remedy.split()) ^ set(finding["remedy"].split()))

    return finding["code"] == row.code and min((other for other in ROWS if other.code == row.code), key=distance) == row


def open_cluster(page, node, token=None):
    page.driver.get("about:blank")
    page.open(node, "cluster")
    # The tab may still have the token of an earlier visit.
    page.run("return import('./api.js').then((api) => (arguments[0] || api.hasToken()) && api.setToken(arguments[0]))", token or "")


def look_for(page, row, finding, asked, token):
    def rank(node):
        return (node.id == finding["node"]) != (row.name in ISOLATING)

    open_cluster(page, min((node for node in asked if node.process and node.process.poll() is None), key=rank), token)
    if row.known == "NODE":
        page.see(finding["remedy"], ".findings")
    tones = ".notice.bad" if row.severity == "PROBLEM" else ".notice.bad, .notice.warn"
    wait_until(lambda: page.texts(tones) and not page.texts(".notice.good"), "a screen that is not green")


def test_each_row_that_a_node_can_know_is_provoked():
    assert len(ROWS) == TABLE.count("\nFINDING(")
    assert {row.name for row in ROWS if row.known != "DOCTOR"} == set(PROVOCATIONS) | OF_NODES_ALONE


@pytest.mark.parametrize("row", [row for row in ROWS if row.name in PROVOCATIONS], ids=lambda row: row.name)
def test_the_first_screen_shows_what_doctor_finds(row, nodes, page, request, monkeypatch):
    start = Ctl.start

    def consult(ctl, line="doctor --read-only", env=None):
        report = start(ctl, "-o json " + line.removeprefix("-o json "), env).communicate(timeout=2 * PATIENCE)[0]
        env = ctl.env | (env or {})
        file = line.partition("--token-file ")[2] or env.get("HOLDFAST_TOKEN_FILE")
        asked = [node for node in nodes.all if node.http in env["HOLDFAST_ENDPOINTS"].split(",")]
        for finding in json.loads(report)["findings"]:
            if is_of_row(finding, row):
                look_for(page, row, finding, asked, read_text(file).strip() if file else env.get("HOLDFAST_TOKEN"))
                raise Found

    def start_and_consult(ctl, line, env=None, *more, **how):
        process = start(ctl, line, env, *more, **how)
        if "doctor" in line.split():
            process.wait(2 * PATIENCE)
            consult(ctl, line, env)
        return process

    monkeypatch.setattr(Ctl, "start", start_and_consult)
    provoke = PROVOCATIONS[row.name]
    fixtures = [p.name for p in inspect.signature(provoke).parameters.values() if p.default is p.empty]
    with pytest.raises(Found):
        if ctl := provoke(*map(request.getfixturevalue, fixtures)):
            wait_until(lambda: consult(ctl), f"{row.name} in doctor")


def test_a_protected_cluster_is_green_until_it_has_a_problem_for_admins(nodes, page):
    ctl, a, _, c = with_tls(nodes)
    for token in protect(ctl):
        open_cluster(page, a, token)
        page.see("Healthy", ".notice.good")
    page.shoot("findings-none")
    c.stop()
    c.options |= {"audit-file": nodes.directory + "/missing/audit", "audit-required": "yes"}
    c.start()
    page.see("there is a problem that only an admin may read", ".findings")
    page.see("Unhealthy", ".notice.bad")
    assert "required" not in page.texts("main")[0]
    page.shoot("findings-withheld")


def test_findings_fit_a_phone_stay_text_and_end_with_their_causes(nodes, page):
    authority, prefix = Authority(nodes), "<i>" + "checkout" * 9
    ctl, a, _, _ = ready(nodes, 3, prepare=lambda n: with_certificate(n, authority, days=10 if n.id == "n3" else 90),
                         state_quota="1KiB", raft_election="2s")
    open_cluster(page, a)
    raise_alarm(a)
    page.see("Writes are refused", ".notice.bad")
    page.see("n3: a certificate in peer_tls_certificate expires in 10 d", ".findings")
    page.shoot("findings-alarm")
    page.screen(390, 844, "dark")
    page.shoot("findings-alarm-phone")
    ctl("del a"), ctl(f"put '{prefix}' x"), ctl(f"quota set '{prefix}' --max-keys 1")
    page.see(prefix, ".findings")
    page.see("Healthy, with", ".notice.warn")
    page.screen(390, 844)
    assert page.run("return document.documentElement.scrollWidth") == 390
    page.shoot("findings-warnings-phone")
