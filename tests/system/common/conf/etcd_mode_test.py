"""docs/move/ETCD-MODE.md has each option that the program etcd sets differently, with the values that both programs really have."""
# needs: documents

import configparser
import os
import pathlib
import re
import subprocess

from launched import LAUNCHER
from nodes import PATIENCE, ROOT

# The page names these in its text: the switch itself, and what follows from the member's name, directory and addresses.
IN_THE_TEXT = {"[etcd] process", "[node] id", "[node] data", "[node] run", "[http] advertise", "[peer] advertise", "[etcd] peer_urls",
               "[etcd] client_urls", "[etcd] initial_cluster"}


def printed_options(directory, *command):
    done = subprocess.run(command, cwd=directory, env={}, capture_output=True, text=True, timeout=PATIENCE, check=True)
    parser = configparser.ConfigParser(interpolation=None)
    parser.read_string(done.stdout)
    return {f"[{section}] {name}": value or "none" for section in parser.sections() for name, value in parser[section].items()}


def test_the_page_has_each_option_that_differs(tmp_path):
    plain = printed_options(tmp_path, os.path.join(os.path.dirname(LAUNCHER), "holdfastd"), "--config=/dev/null", "--print")
    as_etcd = printed_options(tmp_path, LAUNCHER, "--holdfast-print")
    page = pathlib.Path(ROOT, "docs/move/ETCD-MODE.md").read_text(encoding="utf-8")
    listed = {option: (ours, theirs) for option, ours, theirs in re.findall(r"(?m)^\| `(\[\w+\] \w+)` \| (\S+) \| (\S+) \|", page)}
    differing = {option for option, value in plain.items() if value != as_etcd[option]} - IN_THE_TEXT
    assert listed == {option: (plain[option], as_etcd[option]) for option in differing}
