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


def test_the_file_of_a_node_shows_the_basic_options_and_points_to_the_rest():
    text = read("etc/holdfast.conf")
    basic = re.findall(r"(?m)^OPT\(\w+, (\w+),.* BASIC,$", read("common/conf/option.def"))
    assert re.findall(r"(?m)^#(\w+) =", text) == basic and 25 <= len(basic) <= 35
    assert "man holdfast.conf" in text


def test_holdfastctl_knows_every_setting_of_its_file(tmp_path):
    settings = re.findall(r"(?m)^#(\w+ = .*)", read("etc/client.conf"))
    assert settings
    (tmp_path / "client.conf").write_text("\n".join(settings) + "\n")
    assert output_of("holdfastctl", "--config", tmp_path / "client.conf", "completion", "bash")
