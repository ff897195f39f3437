#!/usr/bin/python3 -B
"""tools/site/build.py FOLDER: makes the manual into a site that a browser can read and search without a server or a network.

The pages are written as GitHub shows them, and docs/README.md is their only list. This adapts copies of them to mkdocs.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import reference

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
MAP = Path("docs/README.md")
WEB_UI = Path("worker/api/ui")
METRIC_TABLES = [Path("common/report/metric.def"), Path("common/report/metric_route.def")]

# The page to which a link leads on the site, if its target in the sources is no page.
STAND_INS = {
    Path("docs/man/holdfast.conf.5"): Path("docs/reference/options.md"),
    Path("docs/man/holdfastd.8"): Path("docs/reference/holdfastd.md"),
    Path("docs/man/holdfastctl.1"): Path("docs/reference/holdfastctl.md"),
    Path("docs/man/etcd.1"): Path("docs/reference/etcd.md"),
    METRIC_TABLES[0]: Path("docs/reference/metrics.md"),
    Path("docs/decisions"): Path("docs/decisions/README.md"),
    Path("LICENSE"): Path("LICENSE.md"),
}
# The pages for developers would bury the answers to a user's question.
UNSEARCHED = "docs/decisions/", "docs/develop/", "docs/ARCHITECTURE.", "CONTRIBUTING."
CODE_BLOCK = r"^ *```.*?^ *```$"
LINK = r"\[((?:[^\[\]]|\[[^\[\]]*\])*)\]\((?!\w+:|#)([^)#\s]+)(#[^)\s]*)?\)"


def read(path: Path) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


def target_of(page: Path, link: str) -> Path:
    return Path(os.path.normpath(page.parent / link))


def map_entries() -> dict[str, dict[str, Path]]:
    """{group: {title: path}}, from the headings and the first columns of the map."""
    groups = {}
    for group in read(MAP).split("\n## ")[1:]:
        rows = re.findall(r"^\| \[(.*?)\]\((.*?)\) \|", group, re.MULTILINE)
        groups[group.partition("\n")[0]] = {title: target_of(MAP, link) for title, link in rows}
    return groups


def generated_pages() -> dict[Path, str]:
    titles = {path: title for group in map_entries().values() for title, path in group.items()}
    pages = {path: reference.from_manual_page(ROOT / path, titles[path]) for path in STAND_INS if path.parent.name == "man"}
    pages[METRIC_TABLES[0]] = reference.from_metric_tables([ROOT / path for path in METRIC_TABLES], titles[METRIC_TABLES[0]])
    pages[Path("LICENSE")] = f"# Licence\n\n```text\n{read(Path('LICENSE'))}```\n"
    return {STAND_INS[path]: text for path, text in pages.items()}


def with_site_links(page: Path, text: str, files: set[Path]) -> str:
    """The site has no sources, so a link to one becomes its text. A link that leads nowhere stays, and mkdocs refuses it."""

    def adapt(found: re.Match[str]) -> str:
        if found[2] is None:
            return found[0]
        target = target_of(page, found[2])
        if target in STAND_INS:
            return f"[{found[1]}]({os.path.relpath(STAND_INS[target], page.parent)})"
        return found[1] if target not in files and (ROOT / target).exists() else found[0]

    return re.sub(f"{CODE_BLOCK}|{LINK}", adapt, text, flags=re.MULTILINE | re.DOTALL)


def with_wide_indents(text: str) -> str:
    """On GitHub, the content of a list's item is indented as far as its first word. mkdocs needs four spaces for each level."""
    lines: list[str] = []
    margins = [0]  # of the open items
    in_code = False
    for line in text.splitlines():
        indent = len(line) - len(line.lstrip(" "))
        item = None if in_code else re.match(r" *(?:[*-]|\d+\.) ", line)
        while line and not in_code and indent < margins[-1]:
            margins.pop()
        if item and lines and lines[-1].endswith("```"):
            lines.append("")
        lines.append(line and "    " * (len(margins) - 1) + line[margins[-1] :])
        if item:
            margins.append(item.end())
        in_code ^= line.lstrip().startswith("```")
    return "\n".join(lines) + "\n"


def write_pages(folder: Path) -> None:
    patterns = "*.md", "docs/**/*.md", "clients/*/README.md"
    pages = {path.relative_to(ROOT): read(path) for pattern in patterns for path in ROOT.glob(pattern)}
    files = {*pages, *(path.relative_to(ROOT) for path in ROOT.glob("docs/images/*"))}
    pages = {page: with_wide_indents(with_site_links(page, text, files)) for page, text in pages.items()}
    for page, text in (generated_pages() | pages).items():
        (folder / page).parent.mkdir(parents=True, exist_ok=True)
        (folder / page).write_text(text, encoding="utf-8")
    shutil.copytree(ROOT / "docs/images", folder / "docs/images")


def write_configuration(path: Path, pages: Path, site: Path) -> None:
    navigation: list[object] = [{"Overview": "README.md"}, {"All pages": str(MAP)}]
    for name, group in map_entries().items():
        navigation.append({name: [{title: str(STAND_INS.get(page, page))} for title, page in group.items()]})
    added = {"docs_dir": str(pages), "site_dir": str(site), "nav": navigation}
    given = (HERE / "mkdocs.yml").read_text(encoding="utf-8")
    path.write_text(given + "".join(f"{name}: {json.dumps(value)}\n" for name, value in added.items()), encoding="utf-8")


def write_theme(folder: Path) -> None:
    """The logo and the colours are those of the web UI."""
    shutil.copytree(HERE / "theme", folder)
    shutil.copy(ROOT / WEB_UI / "icon.svg", folder)
    colours = re.findall(r"^  (--\w+): light-dark\((#\w+), (#\w+)\);", read(WEB_UI / "style.css"), re.MULTILINE)
    light, dark = ("".join(f"{colour[0]}: {colour[side]}; " for colour in colours) for side in (1, 2))
    (folder / "colours.css").write_text(f"body {{ {light}}}\n[data-md-color-scheme=slate] {{ {dark}}}\n", encoding="utf-8")


def embed_search(site: Path) -> None:
    """A page that is a file may load scripts, but neither JSON nor a worker. So one script has both.

    Version 8 of the theme takes the index from `__search`. Version 9 loads search_index.js and then takes `__index`,
    or from a server the JSON.
    """
    index = json.loads((site / "search/search_index.json").read_text(encoding="utf-8"))
    index["docs"] = [entry for entry in index["docs"] if not entry["location"].startswith(UNSEARCHED)]
    (worker,) = site.glob("assets/javascripts/workers/search.*.min.js")
    blob = f'new Blob({json.dumps([read(worker), os.linesep, read(HERE / "ranking.js")])}, {{type: "text/javascript"}})'
    script = f"Worker = class extends Worker {{ constructor() {{ super(URL.createObjectURL({blob})); }} }};\n"
    script += f"var __index = {json.dumps(index)};\n__search.index = Promise.resolve(__index);\n"
    for name, text in ("search.js", script), ("search_index.js", "// search.js has the index.\n"), ("search_index.json", json.dumps(index)):
        (site / "search" / name).write_text(text, encoding="utf-8")


def remove_unused(site: Path) -> None:
    """What only a web server, a debugger or another language would need."""
    for folder in "lunr", "workers":
        shutil.rmtree(site / "assets/javascripts" / folder)
    for pattern in "**/*.map", "sitemap.xml*", "404.html":
        for path in list(site.glob(pattern)):
            path.unlink()


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    site = Path(sys.argv[1]).resolve()
    if site.exists() and any(site.iterdir()) and not (site / "site.css").exists():
        sys.exit(f"{site} has other files than a site, and mkdocs would delete them; name a new folder")
    with tempfile.TemporaryDirectory() as scratch:
        pages, configuration = Path(scratch, "pages"), Path(scratch, "mkdocs.yml")
        write_pages(pages)
        write_theme(Path(scratch, "theme"))
        write_configuration(configuration, pages, site)
        built = subprocess.run(["/usr/bin/mkdocs", "build", "--config-file", configuration], capture_output=True, text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.stdout + built.stderr)
    embed_search(site)
    remove_unused(site)


if __name__ == "__main__":
    main()
