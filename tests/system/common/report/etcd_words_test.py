"""Under the program etcd, errors and advice name its flags and its unit."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from ctl import Ctl
from etcd_data import serving
from etcd_files_test import etcdctl, initial_cluster, restore_as_etcd
from etcd_users import User, b64
from launched import LAUNCHER, launch, launch_cluster
from nodes import PATIENCE, ROOT


def source(pattern):
    return "".join(path.read_text() for path in sorted(pathlib.Path(ROOT).glob(pattern)))


OPTIONS = re.findall(r"(?m)^OPT\((\w+), (\w+),", source("common/conf/option.def"))
FLAGS = re.findall(r'(?m)^FLAG\(\w+, "([\w-]+)", \w+, (\w+),', source("launcher/flag.def"))
ROWS = {(section, name): flag for section, name, flag in
        re.findall(r'(?m)^OPTION\((\w+), (\w+), "--(.*)"\)', source("common/report/etcd_words.def"))}
# The program etcd sets these whatever its flags say, or for no single one of them.
WITHOUT_FLAG = {"etcd-process", "etcd-probes", "etcd-metrics", "etcd-open-members", "etcd-snapshots", "http-dialects", "raft-image-rate",
                "peer-tls-by-address", "peer-tls-anonymous-callers", "etcd-plain-peer-listen", "http-v1"}
WRONG_VALUES = "-1", "99999999999999999", "no/such/file", "http://127.0.0.1:1,http://127.0.0.1:1", "a\1" + "x" * 600


def spelled(option):
    return "-".join(option).replace("_", "-")


def assert_in_etcds_words(text):
    names = [f"\\[{section}\\] {name}|--{spelled((section, name))}" for section, name in OPTIONS if (section, name) != ("log", "level")]
    assert not re.search(rf"({'|'.join(names)})(?![\w-])|holdfastd|(-u|start|reload) holdfast\b", text), text


def test_each_option_that_a_flag_sets_has_its_row():
    """A new one needs a row in common/report/etcd_words.def."""
    launcher = source("launcher/*.c")
    named = {option for option in OPTIONS if re.search(rf'"(--)?{spelled(option)}["=]', launcher)}
    assert {spelled(option) for option in named - set(ROWS)} <= WITHOUT_FLAG and len(named) > 40
    assert set(ROWS) <= set(OPTIONS) and set(ROWS.values()) <= {name for name, _ in FLAGS}


@pytest.mark.parametrize("value", WRONG_VALUES, ids=range(len(WRONG_VALUES)))
def test_a_wrong_value_is_refused_in_the_name_of_its_flag(tmp_path, value):
    refused = 0
    for flag in (name for name, fate in FLAGS if fate == "HONOURED" and name not in ("log-outputs", "config-file")):
        done = subprocess.run([LAUNCHER, "--data-dir=data", f"--{flag}={value}", "--holdfast-print"], cwd=tmp_path, env={},
                              capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert_in_etcds_words(done.stderr)
        # Both flags make one list of addresses.
        flag = flag.replace("client-http-urls", "client-urls") if "two of the listeners" in done.stderr else flag
        assert done.returncode in (0, 1, 2) and (done.returncode == 0 or f"-{flag}" in done.stderr), (flag, done.stderr)
        assert done.returncode == 2 or all(json.loads(line) for line in done.stderr.splitlines())
        refused += done.returncode != 0
    assert refused >= 10 and not list(tmp_path.iterdir())


@pytest.mark.parametrize("flags, advice", [
    ("--listen-client-urls=https://127.0.0.1:1 --cert-file=no/such --key-file=no/such", '"--cert-file: cannot read no/such'),
    ("--heartbeat-interval=900", '"--election-timeout: it must be at least three times --heartbeat-interval'),
    ("--holdfast-http-wrokers=1", "no flag --holdfast-http-wrokers=1; the nearest is --holdfast-http-workers"),
    ("--holdfast-bogus=1", "the nearest is --holdfast-port"),
    ("--listen-client-urls=http://127.0.0.1:1 --listen-metrics-urls=http://127.0.0.1:1",
     '"--listen-client-urls (127.0.0.1:1) and --listen-metrics-urls (127.0.0.1:1) are the same port'),
    ("--peer-cert-file=no/such --peer-key-file=no/such", '"--peer-cert-file: cannot read no/such'),
    ("--holdfast-limits-memory=1", '"--holdfast-limits-memory: it must be'),
])
def test_a_start_that_fails_names_flags(nodes, flags, advice):
    node = launch(nodes.node(), *flags.split())
    assert node.wait_exit() == 1 and advice in node.log(), node.log()
    assert_in_etcds_words(node.log())


@pytest.mark.parametrize("name", ["a --join b", "a [http] tls_key", "a (--http-listen"])
def test_a_path_stays_as_it_was_typed(nodes, name):
    node = launch(nodes.node(), f"--peer-cert-file={name}", f"--peer-key-file={name}")
    assert node.wait_exit() == 1 and f'"--peer-cert-file: cannot read {name}: ' in node.log(), node.log()
    node = launch(nodes.node(), f"--log-outputs=no/{name}")
    assert node.wait_exit() == 1 and f"cannot write to no/{name}: " in node.log(), node.log()


def test_a_prefix_stays_as_it_was_typed(nodes):
    node, prefix = serving(launch(nodes.node())), "a --join b"
    Ctl(nodes, node)(f"quota set '{prefix}' --max-keys 1")
    User(node)("kv/put", key=b64(prefix))
    assert f'the quota of the prefix "{prefix}"' in User(node)("kv/put", key=b64(prefix + "2"))
    assert f'the quota of the prefix "{prefix}"' in Ctl(nodes, node).start("doctor").communicate(timeout=2 * PATIENCE)[0].decode()


def test_the_log_and_the_answers_of_a_running_member_name_flags(nodes):
    node = serving(launch(nodes.node()))
    assert "(--holdfast-limits-key)" in User(node)("kv/put", key=b64("k" * 5000))
    node.wait_log("now uses the leader's --quota-backend-bytes")
    assert_in_etcds_words(node.log())


def test_a_name_with_a_comma_in_a_file_lets_no_others_in(tmp_path):
    (tmp_path / "c.yaml").write_text('peer-transport-security: {allowed-cn: ["Doe, John"]}')
    done = subprocess.run([LAUNCHER, "--config-file=c.yaml", "--holdfast-print"], cwd=tmp_path, capture_output=True, text=True,
                          timeout=PATIENCE, check=False)
    assert done.returncode == 1 and "allowed-cn must be a list of names without commas" in done.stderr


def test_doctor_names_the_unit_etcd(nodes):
    *others, down = launch_cluster(nodes, 3)
    down.stop()
    said = Ctl(nodes, serving(others[0])).start("doctor").communicate(timeout=2 * PATIENCE)[0].decode()
    assert "journalctl -u etcd -n 20; systemctl start etcd" in said
    assert_in_etcds_words(said)


def test_advice_fits_a_restore(nodes):
    old = launch_cluster(nodes, 3)
    etcdctl("--endpoints", serving(old[0]).http, "snapshot", "save", path := f"{nodes.directory}/snapshot.db")
    for node in old:
        node.stop()
        shutil.rmtree(node.data)
        if node is old[0]:
            assert launch(node, initial_cluster(old)).wait_exit() != 0
            assert "has already been bootstrapped" in node.log() and "stop all members first" in node.log()
            shutil.rmtree(node.data)
    restore_as_etcd(path, old)
    for node in old[:2]:
        launch(node, initial_cluster(old))
    said = Ctl(nodes, serving(old[0])).start("doctor").communicate(timeout=2 * PATIENCE)[0].decode()
    assert f"{old[2].peer}: is listed without a name" in said and "etcdctl member remove ID" in said and ": :" not in said, said


@pytest.mark.parametrize("closed", ["", "member"])
def test_a_directory_without_permission_gets_one_error(nodes, closed):
    node = nodes.node()
    pathlib.Path(node.data, "member").mkdir(parents=True)
    (directory := pathlib.Path(node.data, closed)).chmod(0)
    unprivileged = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"] * (os.geteuid() == 0)
    done = subprocess.run([*unprivileged, LAUNCHER, f"--data-dir={node.data}", f"--listen-client-urls=http://{node.http}",
                           f"--advertise-client-urls=http://{node.http}", f"--listen-peer-urls=http://{node.peer}"],
                          capture_output=True, text=True, timeout=PATIENCE, check=False)
    directory.chmod(0o700)
    (error,) = [line for line in done.stderr.splitlines() if '"error"' in line]
    assert done.returncode == 1 and "--data-dir: " in error and f"belongs to user {os.geteuid()}" in error
