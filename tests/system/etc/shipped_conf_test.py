"""The two configuration files of etc/ change nothing, and the settings in their comments are valid."""
# needs: documents

import re
import subprocess

from documents import read
from nodes import BUILD, PATIENCE, ROOT


def output_of(program, *arguments):
    return subprocess.check_output([f"{BUILD}/{program}", *arguments], env={}, text=True, timeout=PATIENCE)


def test_the_file_of_a_node_has_only_defaults():
    assert output_of("holdfastd", "-T", "-c", f"{ROOT}/etc/holdfast.conf") == output_of("holdfastd", "-T", "-c", "/dev/null")


def test_the_file_of_a_node_explains_the_basic_options_and_lists_the_rest():
    text, table = read("etc/holdfast.conf"), read("common/conf/option.def")
    basic = re.findall(r"(?m)^OPT\(\w+, (\w+),.* BASIC,$", table)
    explained = re.sub(r"(?m)^# Advanced options:\n(#\w+ =.*\n)+", "", text)
    assert re.findall(r"(?m)^# .*\n#(\w+) =", explained) == basic and 25 <= len(basic) <= 35
    listed = [(section, name) for section, lines in re.findall(r"(?ms)^\[(\w+)\]$(.*?)(?=^\[|\Z)", text)
              for name in re.findall(r"(?m)^#(\w+) =", lines)]
    assert sorted(listed) == sorted(re.findall(r"(?m)^OPT\((\w+), (\w+),", table))
    assert "man holdfast.conf" in text


def test_holdfastctl_knows_every_setting_of_its_file(tmp_path):
    settings = re.findall(r"(?m)^#(\w+ = .*)", read("etc/client.conf"))
    assert settings
    (tmp_path / "client.conf").write_text("\n".join(settings) + "\n")
    assert output_of("holdfastctl", "--config", tmp_path / "client.conf", "completion", "bash")
