"""Options as people and their scripts set them."""

import os
import re
import subprocess

import pytest

from nodes import PATIENCE, ROOT, SUPERVISOR, read_text


def printed(tmp_path, text, status=0, **variables):
    (tmp_path / "n.conf").write_text(text)
    done = subprocess.run([SUPERVISOR, "-T", "-c", "n.conf"], cwd=tmp_path, env=variables, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == status, done.stderr
    return done


def test_the_shipped_file_has_a_line_to_uncomment_for_every_option(tmp_path):
    shipped, usual = read_text(os.path.join(ROOT, "etc/holdfast.conf")), printed(tmp_path, "").stdout
    assert sorted(re.findall(r"(?m)^#(\w+) =", shipped)) == sorted(re.findall(r"(?m)^#?(\w+) =", usual))
    assert "\nkeep = 30" in printed(tmp_path, re.sub(r"(?m)^#keep =.*", "keep = 30", shipped)).stdout


@pytest.mark.parametrize("form", ['"A", "B"', "A B", '"A" "B"', "A,\u00a0B", "A,\n  B"])
def test_the_first_admins_are_read_from_any_usual_list(tmp_path, form):
    done = printed(tmp_path, f"[access]\nfirst_admin = {form.replace('A', 'urn:x:a').replace('B', 'b.example')}\n")
    assert re.search("first_admin = urn:x:a, ?b.example\n", done.stdout) and done.stderr == ""


@pytest.mark.parametrize("typed", ["Site Admin", '"a.b c.d"', "urn:a\uff0curn:b"])
def test_an_odd_name_stays_one_name_with_a_warning(tmp_path, typed):
    done = printed(tmp_path, f"[access]\nfirst_admin = {typed}\n")
    assert f"first_admin = {typed}\n" in done.stdout and "is one name" in done.stderr


@pytest.mark.parametrize("option", ["[access]\nfirst_admin", "[http]\nhosts"])
@pytest.mark.parametrize("form", ['["a.b", "c.d"]', "[a.b, c.d]", "{a.b,c.d}", "['a.b','c.d']"])
def test_a_list_in_brackets_is_refused(tmp_path, option, form):
    assert re.search("n.conf:2: .*without brackets", printed(tmp_path, f"{option} = {form}\n", 78).stderr)


def test_the_brackets_of_addresses_stay(tmp_path):
    assert "hosts = [::1], [::2]\n" in printed(tmp_path, "[http]\nhosts = [::1], [::2]\n").stdout


@pytest.mark.parametrize("name, value, line", [("PORT", "3000", "[http] listen = 127.0.0.1:7001"), ("DATA_DIR", "/b", "[node] data = /a")])
def test_a_variable_without_our_prefix_overrides_a_file_with_a_warning(tmp_path, name, value, line):
    done = printed(tmp_path, line.replace("] ", "]\n") + "\n", **{name: value})
    assert f"{value}\n" in done.stdout and f"variable {name} overrides n.conf:2" in done.stderr
    assert "overrides" not in printed(tmp_path, "", **{name: value, f"HOLDFAST_DEFAULT_{name}": "1"}).stderr


def test_idle_connections_outlast_the_usual_periods_of_clients(tmp_path):
    shown = re.search(r"idle_timeout = (.*)", printed(tmp_path, "").stdout)[1]
    seconds = sum(int(count) * {"h": 3600, "m": 60, "s": 1}[unit] for count, unit in re.findall(r"(\d+)(\w)", shown))
    assert seconds > 3600 and seconds % 10 != 0
