"""What the documents show is what happens.

The curl examples of DOCUMENTS are run in their order against three nodes, and print what stands behind
them. In an expected output a line "..." stands for any lines, and dates, ids, times and revisions may differ. A revision that
a later example names is the one that the earlier example got.

The lists of the API pages (routes, errors, fields) are compared with what a node answers, and with common/err.def.
"""
# needs: documents

import glob
import os
import re
import subprocess

import pytest
import requests

from ctl import Ctl, ready
from documents import examples, read, scripts_of, section
from nodes import ROOT, wait_until

EXAMPLES = ("use/KEYS", "use/TRANSACTIONS", "use/WATCHES", "use/HTTP", "operate/ADMIN", "use/LOCKS", "operate/ACCESS")
DOCUMENTS = ["README.md"] + [f"docs/{page}.md" for page in EXAMPLES]

# What is another in each run, by what stands before it; what an expected output may have in its place.
VARIES = re.compile(
    r"(?P<revision>(?<=\"revision\":)\d+|(?<=\"revision\": )\d+|(?<=ETag: \")\d+|(?<=token\":)[1-9]\d*)"
    r"|(?P<number>(?<=\nid: )\d+|(?<=\"id\":\")\d+|(?<=\"present\":)\d+|(?<=\"left\":\")\d+|(?<=TTL: )\d+|(?<=\"lease\":\")\d{19}|"
    r"(?<=\"oldest\":)\d+|(?<=\"create\":)\d+|(?<=\"modify\":)\d+|(?<=\"term\": )\d+|(?<=Revision: )\d+|(?<=-Length: )\d+)"
    r"|(?P<date>(?<=Date: ).*)|(?P<time>(?:(?<=\"time\":\")|(?<=Holdfast-Time: ))[\d-]{10}T[\d:.]{12}Z)"
    r"|(?P<id>\b[0-9a-f]{16}(?:-\d+)?\b)"
    r"|(?P<version>(?<=version\":\")[^\"]+|(?<=version=\")[^\"]+|(?<=\"build\":\")[^\"]+)"
)
PATTERNS = {"revision": r"(\d+)", "number": r"\d+", "date": r".*", "id": r"[0-9a-f]{16}(?:-\d+)?", "version": r"[^\"]+"}
PATTERNS["time"] = r"[\d-]{10}T[\d:.]{12}Z"


def first_column(text):
    """The `words` in the first cells of its tables, and in the headings of none."""
    return {word for cell in re.findall(r"^\| (`.*?) \|", text, re.MULTILINE) for word in re.findall(r"`(.*?)`", cell)}


# --- examples ---


def pattern_of(output):
    """(the expression that an output must match, the revisions that its groups stand for)"""
    parts, revisions, at = [], [], 0
    for found in VARIES.finditer(output):
        parts += [re.escape(output[at : found.start()]), PATTERNS[found.lastgroup]]
        revisions += [found[0]] if found.lastgroup == "revision" else []
        at = found.end()
    pattern = "".join(parts) + re.escape(output[at:])
    return re.sub(r"^\\\.\\\.\\\.$", "(?s:.*)", pattern.replace("\\\n", "\n"), flags=re.MULTILINE), revisions


class Cluster:
    """n1, n2 and n3 at the addresses that the documents give them, and n4 beside them."""

    def __init__(self, nodes):
        # Nobody else is to lead because a busy machine made a leader late.
        self.nodes = nodes.cluster(3, raft_election="2s")
        self.nodes.append(nodes.node("n4").start())
        self.revisions = {}  # those of a document: here
        self.directory = nodes.directory
        for n in self.nodes[:3]:
            wait_until(lambda: requests.get(n.url + "/readyz", timeout=30).status_code == 200, f"{n.id} to be ready")
        requests.post(self.nodes[0].url + "/v1/leader", json={"id": "n1"}, timeout=30).raise_for_status()

    def here(self, command):
        for i, n in enumerate(self.nodes, 1):
            command = command.replace(f"127.0.0.1:800{i}", n.http).replace(f"127.0.0.1:900{i}", n.peer)
        named = r'(?<=Match: ")\d+|(?<=revision=)\d+|(?<=since=)\d+|(?<="revision": )\d+|(?<="modify": )\d+'
        named += r"|(?<=token=)\d+|(?<=Fence: job=)\d+"
        return re.sub(named, lambda m: self.revisions[m[0]], command)

    def there(self, output):
        for i, n in enumerate(self.nodes, 1):
            output = output.replace(n.http, f"127.0.0.1:800{i}").replace(n.peer, f"127.0.0.1:900{i}")
        return output

    def run(self, command):
        ran = subprocess.run(
            ["bash", "-c", f'curl() {{ command curl -sS "$@"; }}\n{self.here(command)}'],
            cwd=self.directory,
            capture_output=True,
            timeout=60,
            check=False,
        )
        return self.there(ran.stdout.decode().replace("\r\n", "\n"))

    def check(self, command, expected):
        pattern, revisions = pattern_of(expected)
        output = self.run(command).strip()
        found = re.fullmatch(pattern, output)
        assert found, f"$ {command}\nprints\n{output}\nand not\n{expected}"
        for name, revision in zip(revisions, found.groups()):
            self.revisions.setdefault(name, revision)


def make_the_first_principals(nodes, cluster):
    """What the examples of ACCESS.md presume: its principals, and its files for curl."""
    script = "".join(scripts_of("docs/operate/ACCESS.md", "First steps"))
    subprocess.run(["bash", "-ec", script], cwd=nodes.directory, env=Ctl(nodes, cluster.nodes[0]).env, timeout=120, check=True)


@pytest.mark.parametrize("path", DOCUMENTS)
def test_the_examples_print_what_is_shown(path, nodes):
    # This short page needs a new cluster, and leaves no key behind.
    text = read("docs/use/HISTORY.md") + read(path) if path == "docs/use/KEYS.md" else read(path)
    # Port 8080 is that of the installed package, whose examples tests/deb runs.
    shown = [e for e in examples(text) if e[0].startswith("curl ") and "127.0.0.1:8080/" not in e[0]]
    cluster = Cluster(nodes)
    if path == "docs/operate/ACCESS.md":
        make_the_first_principals(nodes, cluster)
    assert len(shown) >= 5
    for command, expected in shown:
        cluster.check(command, expected)


def test_the_undo_of_the_readme_brings_the_key_back(nodes):
    ctl, _ = ready(nodes)
    ctl("put greeting hello")  # as `make demo` does
    shown = list(examples(section(read("README.md"), "Undo")))
    assert [command.split()[1] for command, _ in shown] == ["put", "del", "revert"]
    for command, expected in shown:
        assert ctl(command.removeprefix("build/holdfastctl ")).out.startswith(expected.removesuffix("..."))
    assert ctl("get app/color").out == "blue"


# --- lists ---


def routes_of_the_document():
    """{(method, path): (parameters, headers)}, with * for a word in capitals."""
    rows = re.findall(r"^\| `([A-Z]+)` \| `(.*?)` \| (.*?)\| (.*?)\| .* \|$", section(read("docs/use/HTTP.md"), "Routes"), re.MULTILINE)
    words = lambda cell: set(re.findall(r"`(.*?)`", cell))
    return {(method, re.sub(r"\b[A-Z]+\b", "*", path)): (words(p), words(h)) for method, path, p, h in rows}


def test_http_md_has_the_routes_that_a_node_lists_and_no_other(nodes):
    n = nodes.node("n1", http_dialects="none").start()
    listed = requests.get(n.url + "/", timeout=30).json()["routes"]
    expected = {(r["method"], r["path"]): (set(r.get("parameters", [])), set(r.get("headers", []))) for r in listed}
    assert routes_of_the_document() == expected


def test_http_md_describes_every_field_of_a_status_and_no_other(nodes):
    n = nodes.node("n1").start()
    requests.put(n.url + "/v1/kv/a", data=b"1", timeout=30).raise_for_status()
    status = requests.get(n.url + "/v1/status", timeout=30).json()
    assert first_column(section(read("docs/operate/ADMIN.md"), "GET /v1/status")) == set(status)
    assert first_column(section(read("docs/operate/ADMIN.md"), "GET /v1/members")) == {*status["members"][0], "lag_why"}


def test_http_md_has_every_error_that_a_client_may_get():
    """Those of err.def that say whether to try again, and the one that should not happen."""
    rows = re.findall(r"^ERR\((\w+),\s*(\d+), (\w+),", read("common/err.def"), re.MULTILINE)
    expected = {(status, name.lower()) for name, status, again in rows if again != "NONE" or name == "INTERNAL"}
    shown = re.findall(r"^\| (\d{3}) \| `(\w+)` \|", section(read("docs/use/HTTP.md"), "Errors"), re.MULTILINE)
    assert len(rows) > 30 and set(shown) == expected and len(shown) == len(expected)


# --- the manual as a whole ---

PAGES = sorted(page for page in glob.glob("docs/**/*.md", root_dir=ROOT, recursive=True) if "decisions" not in page)
PAGES += sorted(glob.glob("clients/*/README.md", root_dir=ROOT))
MAP = "docs/README.md"
# What users and operators read.
MANUAL = ["README.md", "CHANGELOG.md", *(page for page in PAGES if page.split("/")[1] in ("use", "operate", "move", "python", "js"))]


def test_the_pages_are_short_and_the_map_names_them_all():
    assert read("README.md").count("\n") < 150 and f"]({MAP})" in section(read("README.md"), "Documents")
    assert [page for page in PAGES if read(page).count("\n") > 450] == []
    assert [page for page in PAGES if page != MAP and f"]({os.path.relpath(page, 'docs')}) |" not in read(MAP)] == []


def test_the_package_of_the_documents_has_every_page_and_picture():
    (line,) = [line for line in read("debian/holdfast-doc.install").splitlines() if line.startswith("docs/")]
    packed = {path for pattern in line.split()[:-1] for path in glob.glob(pattern, root_dir=ROOT)}
    assert packed == set(glob.glob("docs/*", root_dir=ROOT)) - {"docs/man"}


def first_table(text):
    """Its rows as lists of cells, with the head first."""
    lines = re.search(r"(?:^\|.*\n)+", text, re.MULTILINE)[0].splitlines()
    return [line.strip("| ").split(" | ") for line in lines if not line.startswith("| ---")]


def test_the_readme_has_the_measured_speed_with_all_losses():
    _, *measured = first_table(section(read("docs/operate/SPEED.md"), "Compared with etcd"))
    _, *rows = first_table(section(read("README.md"), "Speed"))
    leads = {name: sorted(cells, key=lambda cell: float(cell.strip("*"))) for name, *cells in measured}
    headlines = {name.split(" ", 1)[1]: cells for name, *cells in rows}
    for name, cells in leads.items():
        assert [cell.startswith("**") for cell in cells] == [float(cell.strip("*")) < 1 for cell in cells], name
    assert headlines == {name: [leads[name][0], leads[name][(len(leads[name]) - 1) // 2]] for name in headlines}
    assert {name for name, cells in leads.items() if cells[0].startswith("**")} <= set(headlines)


def test_no_recipe_can_move_one_data_directory_into_another():
    """Without -T, mv does that if the target exists."""
    moves = [move for page in ["README.md", *PAGES] for move in re.findall(r"\bmv .*/var/lib/.*", read(page))]
    assert moves and [move for move in moves if not move.startswith("mv -T ")] == []


def test_tokens_are_saved_in_private_files():
    for page in ["README.md", *PAGES]:
        if saved := re.search(r">\w+\.(token|header)\b", read(page)):
            assert "umask 077" in read(page)[: saved.start()], page


def test_no_user_or_operator_is_sent_to_a_decision():
    cited = r"decisions/|\bdecisions?\s+\[?\d"
    assert len(MANUAL) > 30 and [page for page in MANUAL if re.search(cited, read(page), re.IGNORECASE)] == []


def test_feature_levels_have_one_place():
    """Names of fields and quoted messages do not count."""
    prose = {page: re.sub(r"```.*?```|`.*?`", "", read(page), flags=re.DOTALL) for page in MANUAL}
    upgrading = prose["docs/operate/UPGRADING.md"]
    prose["docs/operate/UPGRADING.md"] = upgrading.replace("## Feature levels\n" + section(upgrading, "Feature levels"), "")
    assert [page for page, text in prose.items() if re.search(r"\bfeature\s+level|\blevels?\s+\d", text, re.IGNORECASE)] == []


def test_a_new_feature_level_brings_a_new_version():
    versions = dict(re.findall(r"^\| (\d+) \| ([\d.]+) \|", section(read("docs/operate/UPGRADING.md"), "Feature levels"), re.MULTILINE))
    assert list(versions) == ["0", *re.findall(r"^FEATURE\((\d+),", read("worker/kv/format/features.def"), re.MULTILINE)]
    released = re.findall(r"^## \[?([\d.]+)", read("CHANGELOG.md"), re.MULTILINE)
    assert set(versions.values()) <= set(released) and f"AC_INIT([holdfast], [{released[0]}])" in read("configure.ac")
    later = list(versions.values())[5:]  # levels 2 to 5 share one
    assert len(set(later)) == len(later)
