"""What is shipped beside the programs: the manual and debian/control. tests/deb tries the packages."""
# needs: documents

import glob
import os
import re
import subprocess

import pytest
import requests

from documents import read
from nodes import PATIENCE, ROOT

MADE = [f"{ROOT}/build/holdfast-{name}.7" for name in ("http", "cluster")]


def man(path):
    environment = {**os.environ, "MANWIDTH": "80", "LC_ALL": "C.UTF-8"}
    return subprocess.run(["man", "--warnings=w", "-l", path], env=environment, capture_output=True, text=True, check=True)


@pytest.mark.parametrize("path", sorted(glob.glob(f"{ROOT}/docs/man/*.[1-8]")) + MADE, ids=os.path.basename)
def test_man_has_no_warning_and_apropos_finds_the_page(path):
    assert man(path).stderr == ""
    assert f'"{os.path.basename(path)[:-2]} - ' in subprocess.check_output(["lexgrog", path], text=True)


@pytest.mark.parametrize("path, document", zip(MADE, ["use/HTTP.md", "operate/RUNBOOKS.md"]), ids=os.path.basename)
def test_a_page_has_all_code_of_its_document_and_no_markdown(path, document):
    shown = "".join(man(path).stdout.split())
    pieces = re.findall(r"```\w*(.*?)```|`(.*?)`", read("docs", document), re.DOTALL)
    assert len(pieces) > 50 and [piece for piece in pieces if "".join("".join(piece).split()) not in shown] == []
    assert not re.search(r"\]\(|```|\|---|\.\*\*", shown)


def test_the_manual_has_every_route(nodes):
    routes = requests.get(nodes.node(http_dialects="none").start().url, timeout=PATIENCE).json()["routes"]
    shown = re.findall(r"^ +([A-Z]+) (/\S*)$", man(MADE[0]).stdout, re.MULTILINE)
    assert {(r["method"], r["path"]) for r in routes} <= {(method, re.sub("[A-Z]+", "*", path)) for method, path in shown}


def test_debian_agrees_with_configure():
    libraries = re.findall(r"^HF_LIBRARY\(.*\[(.*)\]\)$", read("configure.ac"), re.MULTILINE)
    assert set(re.findall(r"^ (\S+-dev),$", read("debian/control"), re.MULTILINE)) == set(libraries)
    scripts = re.findall(r"^HF_SCRIPT\(.*\[(.*)\]\)$", read("configure.ac"), re.MULTILINE)
    assert scripts and all(name in read("debian", file) for name in scripts for file in ("control", "copyright", "rules"))
    version = re.search(r"AC_INIT\(.*\[(.*)\]\)", read("configure.ac"))[1]
    assert read("debian/changelog").startswith(f"holdfast ({version})")
