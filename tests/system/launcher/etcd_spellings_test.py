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


JWT = "--auth-token=jwt,sign-method=HS256,priv-key=key"
SUITE = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"


@pytest.mark.parametrize("flag, warnings", [
    (f"--cipher-suites={SUITE},TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", []),
    (f"--cipher-suites=TLS_X,{SUITE},TLS_Y", ["does not offer them: TLS_X TLS_Y"]),
    ("--cipher-suites=TLS_X", ["does not offer them: TLS_X", "no suite for TLS 1.2"]),
    ("--auth-token=simple", []),
    (f"{JWT},ttl=1s", []),
    ("--auth-token=foo", ["is treated as simple"]),
    (JWT.replace("jwt", "jtw"), ["is treated as simple"]),
    ("--auth-token=jwt", ["sign-method=", "no priv-key="]),
    (JWT.replace("HS256", "HS255"), ["sign-method="]),
    (f"{JWT},tll=1m,ttl, ttl=1m", ["tll", "is ignored", "is ignored"]),
    (f"{JWT},ttl=0s", ["raised to 1s"]),
    (f"{JWT}s", ["keys is not a readable key file"]),
])
def test_what_has_no_effect_gets_one_warning(tmp_path, flag, warnings):
    (tmp_path / "key").write_text("a key")
    done = subprocess.run([LAUNCHER, "--holdfast-print", flag], cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE, check=True)
    said = [line for line in done.stderr.splitlines() if '"warn"' in line and flag.split("=")[0] in line]
    assert len(said) == len(warnings) and all(part in line for part, line in zip(warnings, said)), done.stderr


def test_the_ttl_of_a_jwt_sets_both_times_of_a_login(tmp_path):
    command = [LAUNCHER, "--holdfast-print", "--auth-token=jwt,ttl=1m"]
    printed = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout
    assert "login_ttl = 1m" in printed and "login_lifetime = 1m" in printed


def test_a_refusal_shows_the_value(tmp_path):
    for program in REAL_ETCD, LAUNCHER:
        done = subprocess.run([program, "--quota-backend-bytes", "1G"], cwd=tmp_path, capture_output=True, timeout=PATIENCE, check=False)
        assert done.returncode == 2 and b'invalid value "1G"' in done.stderr
