"""The site of the manual builds without a warning, has the tables' reference, and works from files without a network."""
# needs: browser documents

import html
import re
import subprocess
import urllib.parse

import pytest

from browser import Browser, served
from documents import read
from nodes import PATIENCE, ROOT, wait_until

BUILD_SITE = f"{ROOT}/tools/site/build.py"


@pytest.fixture(name="site", scope="module")
def site_fixture(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    subprocess.run([BUILD_SITE, folder], check=True, timeout=10 * PATIENCE)
    return folder


@pytest.fixture(name="pages", scope="module")
def pages_fixture(site):
    return {path: path.read_text() for path in site.rglob("*.html")}


def text_of(markup):
    return html.unescape(re.sub(r"<[^>]*>", "", markup))


def test_every_link_and_anchor_leads_somewhere(pages):
    anchors = {path: set(re.findall(r' id="(.*?)"', text)) | {""} for path, text in pages.items()}
    links = {(path.parent, link if link[0] != "#" else path.name + link) for path, text in pages.items() for link in links_in(text)}
    broken = []
    for folder, link in links:
        name, _, anchor = urllib.parse.unquote(link).partition("#")
        target = (folder / name).resolve()
        if not target.is_file() or anchor not in anchors.get(target, {""}):
            broken.append(f"{folder.name}: {link}")
    assert len(links) > 1000 and broken == []


def links_in(text):
    return re.findall(r'<\w+ [^>]*?\b(?:href|src)="(?!\w+:)([^"]+)"', text)


def test_nothing_is_loaded_from_outside(site, pages):
    assert [path for path, text in pages.items() if re.search(r'<(?!a )\w+ [^>]*?\b(?:href|src)="(?:\w+:)?//', text)] == []
    assert [path for path in site.rglob("*.css") if re.search(r"""@import|url\(["']?(?:https?:)?//""", path.read_text())] == []


def test_lists_tables_and_code_come_out_as_on_github(site, pages):
    for path, text in pages.items():
        article = re.search(r"<article.*</article>", text, re.DOTALL)[0]
        prose = text_of(re.sub(r"<(code|h\d|strong).*?</\1>", "x", article, flags=re.DOTALL))
        assert not re.findall(r"(?m)^ *(?:\* |\d\. |\| ).*|.*(?:```|\*\*|\]\().*", prose), path
    steps = re.search(r'id="replace-a-dead-node".*?<ol>(.*?)</ol>', pages[site / "docs/operate/RUNBOOKS.html"], re.DOTALL)[1]
    assert steps.count("<li>") >= 4 and "<pre" in steps


def test_the_reference_has_every_row_of_the_tables(site, pages):
    def missing(page, form, table, row):
        rows, text = re.findall(row, read(table), re.MULTILINE), text_of(pages[site / f"docs/reference/{page}.html"])
        assert len(rows) > 30
        return [row for row in rows if form(row) not in text]

    assert missing("options", lambda row: f"[{row[0]}] {row[1]}", "common/conf/option.def", r"^OPT\((\w+), (\w+),") == []
    assert missing("metrics", lambda name: f"{name}¶", "common/report/metric.def", r"^METRIC\((\w+),") == []
    assert missing("holdfastctl", lambda name: f"\n{name}", "ctl/command.def", r'^COMMAND\(\w+, "([^"]+)"') == []
    assert missing("etcd", lambda name: f"--{name}", "launcher/flag.def", r'^\w+\((?:\w+, )?"([^"]+)"') == []


def test_the_reference_ranks_every_option(site, pages):
    words = {"BASIC": "Basic option", "ADVANCED": "Advanced option", "ETCD_MODE": "Set by etcd mode"}
    shown = re.findall(rf"<p>({'|'.join(words.values())})\.", pages[site / "docs/reference/options.html"])
    assert shown == [words[rank] for rank in re.findall(r"(?m)^OPT\(.* (\w+),$", read("common/conf/option.def"))]


def test_logo_and_colours_are_those_of_the_web_ui(site, pages):
    assert (site / "icon.svg").read_text() == read("worker/api/ui/icon.svg") and '<img src="icon.svg"' in pages[site / "index.html"]
    used = re.findall(r"var\((--\w+)\)", (site / "site.css").read_text())
    assert {(site / "colours.css").read_text().count(f"{name}: #") for name in used} == {2}


@pytest.fixture(name="url", params=["files", "server"])
def url_fixture(site, request):
    with served(site) as port:
        yield site.as_uri() if request.param == "files" else f"http://127.0.0.1:{port}"


def test_the_search_works(url, nodes):
    browser = Browser(nodes.directory)
    try:
        browser.screen()
        browser.driver.get(f"{url}/docs/operate/BACKUP.html")
        browser.driver.find_element("name", "query").send_keys("max_txn_ops")
        found = "return [...document.querySelectorAll('a.md-search-result__link')].map(a => a.href).find(a => a.includes('options.html#'))"
        browser.driver.get(wait_until(lambda: browser.run(found), "a result of the search"))
        assert "[etcd]" in browser.run("return document.querySelector(':target').textContent")
        assert browser.driver.get_log("browser") == []
    finally:
        browser.driver.quit()


# What operators search for, by the page that has the answer.
TERMS = {
    "COMPARISON": ["ZooKeeper"],
    "move/FROM-ETCD": ["migration", "rollback", "downtime"],
    "move/INSTALLERS": ["kubeadm"],
    "operate/ACCESS": ["authentication", "RBAC"],
    "operate/ADMIN": ["health check"],
    "operate/AUDIT": ["audit log"],
    "operate/BACKUP": ["point-in-time recovery", "disaster recovery", "restore"],
    "operate/CLUSTER": ["bootstrap", "learner", "make one node not become leader"],
    "operate/FAIRNESS": ["rate limiting"],
    "operate/KUBERNETES": ["Helm"],
    "operate/MONITORING": ["Prometheus", "Grafana"],
    "operate/OPERATIONS": ["JSON logs", "troubleshooting"],
    "operate/PROXIES": ["load balancer"],
    "operate/RUNBOOKS": ["certificate rotation", "lost quorum", "disk full"],
    "operate/SECURITY": ["mTLS", "encryption at rest"],
    "operate/SIZING": ["sizing", "hardware", "regions", "election timeout"],
    "operate/SPEED": ["throughput", "latency", "tuning"],
    "operate/SSO": ["OIDC", "LDAP", "SSO", "single sign-on"],
    "operate/STORAGE": ["fsync", "compaction", "defragmentation", "corruption"],
    "operate/UPGRADING": ["rolling upgrade", "downgrade"],
    "use/HISTORY": ["who changed a key", "when was a key modified"],
    "use/HTTP": ["consistency"],
    "use/LOCKS": ["TTL", "fencing token"],
    "use/USAGE": ["is anyone still reading from this cluster"],
}


def first_hits(browser, site, term):
    """The term is pasted into an emptied search, so that the list is neither the previous one nor that of its first letters."""
    paste = "const box = document.forms.search.query; box.focus(); box.value = {!r}; box.dispatchEvent(new KeyboardEvent('keyup'))"
    hits = "return [...document.querySelectorAll('.md-search-result__item')].map(item => item.querySelector('a').pathname)"
    browser.run(paste.format(""))
    wait_until(lambda: not browser.run(hits), "an empty list")
    browser.run(paste.format(term))
    paths = wait_until(lambda: browser.run(hits), f"results for {term}")
    return [path.removeprefix(f"{site}/").removeprefix("docs/").removesuffix(".html") for path in paths[:3]]


def test_the_usual_terms_find_their_pages(site, nodes):
    browser = Browser(nodes.directory)
    try:
        browser.screen()
        browser.driver.get(f"{site.as_uri()}/index.html")
        missed = {term: hits for page, terms in TERMS.items() for term in terms if page not in (hits := first_hits(browser, site, term))}
        assert not missed, str(missed)
    finally:
        browser.driver.quit()


def test_a_folder_with_other_files_is_left_alone(tmp_path):
    (tmp_path / "notes").write_text("mine")
    done = subprocess.run([BUILD_SITE, tmp_path], capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1 and "name a new folder" in done.stderr and (tmp_path / "notes").exists()
