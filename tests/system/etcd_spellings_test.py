"""The program etcd takes the spellings of etcd. tests/compatibility/etcd35_spellings_test.py tries the same on etcd 3.5."""

import re
import subprocess

import pytest

from etcd_data import launch_etcd, serving
from etcd_spellings import OPTIONS, SPELLINGS, number, wait_for_start
from etcd_users import User, b64
from launched import LAUNCHER, REAL_ETCD, launch
from nodes import PATIENCE


def options_for(directory, *flags):
    done = subprocess.run([LAUNCHER, "--holdfast-print", *flags], cwd=directory, capture_output=True, text=True, timeout=PATIENCE,
                          check=False)
    assert done.returncode == 0, done.stderr
    # Of two options with one name, the first is meant.
    return dict(reversed(re.findall(r"(?m)^(\w+) = (.*)$", done.stdout)))


@pytest.mark.parametrize("flags, values", SPELLINGS, ids=range(len(SPELLINGS)))
def test_it_starts_and_reads_what_etcd_reads(nodes, flags, values):
    options = options_for(nodes.directory, *flags.split())
    assert {key: number(options[OPTIONS[key]]) for key in values} == values
    wait_for_start(launch(nodes.node(), *flags.split()))


def test_no_operations_in_a_txn_means_none(nodes):
    for node in launch_etcd(nodes.node("real"), "--max-txn-ops=0"), launch(nodes.node("ours"), "--max-txn-ops=0"):
        user = User(serving(node))
        user.must("kv/put", key=b64("k"))
        user.must("kv/txn")
        assert user("kv/txn", success=[{"request_put": {"key": b64("k")}}]) == "too many operations in txn request"


@pytest.mark.parametrize("flag", ["--max-txn-ops=0x", "--max-txn-ops=1__0", "--max-txn-ops=1_", "--max-txn-ops=_1", "--max-txn-ops=0b2",
                                  "--max-txn-ops=1e3", "--max-txn-ops=-",
                                  *(f"--experimental-watch-progress-notify-interval={text}" for text in (".s", "1.2.3s", "5"))])
def test_both_refuse(tmp_path, flag):
    for program in REAL_ETCD, LAUNCHER:
        done = subprocess.run([program, flag, "--version"], cwd=tmp_path, capture_output=True, timeout=PATIENCE, check=False)
        assert done.returncode == 2 and b"invalid value" in done.stderr


def test_a_file_has_the_same_numbers(tmp_path):
    (tmp_path / "c.yaml").write_text("election-timeout: 01750\nquota-backend-bytes: 0x4000_0000\nlog-level: WARN\n")
    options = options_for(tmp_path, "--config-file=c.yaml")
    assert (options["election"], options["quota"], options["level"]) == ("1s", "1GiB", "warn")
