"""The manual's configuration files and imports read alike however an editor saves them. client_conf_test.py does that for tokens."""

import pathlib
import re
import subprocess

import pytest
from ctl import ready
from ctl_consul_test import take_all
from nodes import PATIENCE, ROOT, SUPERVISOR

PAGES = {path.name: path.read_text() for part in ("use", "operate", "move")
         for path in sorted(pathlib.Path(ROOT, "docs", part).glob("*.md"))}
# The other examples in this syntax are for systemd and Amazon's tools.
CONFIGURATIONS = [text for page in PAGES.values() for text in re.findall(r"(?ms)^```ini\n(.*?)^```", page)
                  if re.match(r"\[(node|http|peer|cluster|raft|backup|access|consul|etcd|limits|state|window|audit|log)\]", text)]
IMPORTS = re.findall(r"""echo '(\{.*\})' \| holdfastctl import""", PAGES["IMPORT.md"])
ENTRIES = re.findall(r"entries like `(\{.*?\})`", PAGES["IMPORT.md"])


def saved_forms(text):
    forms = [text, "\n \n" + text.replace("\n", "\n\n"), "".join(f" \t{line} \t\n" for line in text.splitlines()), text.rstrip("\n")]
    return [form.replace("\n", end).encode(encoding) for form in forms for end, encoding in (("\n", "utf-8"), ("\r\n", "utf-8-sig"))]


def test_the_examples_are_found():
    assert len(CONFIGURATIONS) >= 5 and IMPORTS and ENTRIES


@pytest.mark.parametrize("text", CONFIGURATIONS, ids=range(len(CONFIGURATIONS)))
def test_a_configuration_reads_like_the_clean_one(tmp_path, text):
    def read(saved):
        """An example may name files that are not here. Then the complaint must be the same."""
        (tmp_path / "a.conf").write_bytes(saved)
        done = subprocess.run([SUPERVISOR, "-T", "-c", "a.conf"], cwd=tmp_path, env={}, capture_output=True, text=True,
                              timeout=PATIENCE, check=False)
        return done.returncode, done.stdout, re.sub(r"a\.conf:\d+", "", done.stderr) * bool(done.returncode)

    upper = re.sub(r"(?m)^(\[\w+\]|\w+(?= *=))", lambda name: name[0].upper(), text)
    wanted = read(text.encode())
    for saved in *saved_forms(text), upper.encode(), text.replace(" = ", "=").encode():
        assert read(saved) == wanted, saved


def test_an_import_reads_like_the_clean_one(nodes):
    ctl, _ = ready(nodes)

    def read(saved):
        ctl("import", stdin=saved)
        return take_all(ctl)

    for text in *IMPORTS, *ENTRIES, *(f"[\n{entry}\n]" for entry in ENTRIES):
        wanted = read(text.encode())
        upper = re.sub('"(key|value)":', lambda name: name[0].upper(), text)
        assert wanted and all(read(saved) == wanted for saved in (*saved_forms(text + "\n"), upper.encode())), text
