"""debian/running-nodes before a downgrade and a restart. Scripts stand in for systemd; tests/deb has the real one."""
# needs: documents

import re
import subprocess

import pytest

from documents import read
from nodes import BUILD, SUPERVISOR

OLD, NEW = (f"node n1 starts version={version} data=/a" for version in ("0.11.0", "0.12.0"))
RAISED = "the feature level is 14 now (settings)"


def run_script(tmp_path, journal, programs, *words):
    (tmp_path / "journal").write_text("\n".join(journal))
    for name, line in (programs | {"journalctl": f"cat {tmp_path}/journal"}).items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    script = read("debian/running-nodes").replace("/run/systemd/system", "/")
    return subprocess.run(["sh", "-c", script, "running-nodes", *words], env={"PATH": f"{tmp_path}:/usr/bin:/bin"},
                          capture_output=True, text=True, check=False)


@pytest.mark.parametrize("unit", ["holdfast.service", "etcd.service"])
@pytest.mark.parametrize("journal, is_refused", [
    ([OLD, NEW, RAISED], True),
    ([OLD, NEW, RAISED, NEW], True),
    ([], False),
    ([NEW, RAISED.replace("14", "13")], False),
    ([NEW, RAISED, OLD, NEW], False),
    ([NEW, RAISED, NEW, "this node belongs to no cluster yet, and will join the one at a"], False),
])
def test_the_journal_refuses_a_downgrade_or_the_package_warns(tmp_path, unit, journal, is_refused):
    done = run_script(tmp_path, journal, {"systemctl": f"echo {unit}", "holdfastd": "true"}, "admit", "13")
    assert done.returncode == is_refused
    assert (f"{unit} has feature level 14" if is_refused else f"feature level of {unit} is unknown") in done.stderr


@pytest.mark.parametrize("unit, members, level, version, restarts", [
    ("holdfast.service", 3, 14, "0.12.0", False),
    ("holdfast.service", 3, 14, "0.16.0", False),
    ("holdfast.service", 3, 17, "0.16.0", True),
    ("holdfast.service", 1, 14, "0.12.0", True),
    ("holdfast.service", 0, None, "0.12.0", False),
    ("holdfast.service", 0, None, "0.16.0+1b7027b", True),
    ("holdfast.service", 0, None, None, True),
    ("etcd.service", 0, None, "0.12.0", False),
    ("etcd.service", 0, None, "0.16.0", True),
])
def test_no_node_is_restarted_beside_members_that_are_too_old(tmp_path, unit, members, level, version, restarts):
    """With no members and no level, the node refuses to show them."""
    listed, metrics = '{"peer":"a:1"},' * members, f"holdfast_feature_level {level}" if level else ""
    programs = {
        "systemctl": f"case $* in list-units*) echo {unit} ;; cat*|*is-failed*) exit 1 ;; esac",
        "systemd-run": "true",
        "deb-systemd-invoke": 'echo "$@"',
        "holdfastd": "printf '[http]\\nlisten = 127.0.0.1:1\\n'",
        "curl": f"case $* in */v1/members) echo '{listed}' ;; */metrics) echo {metrics} ;; esac",
    }
    done = run_script(tmp_path, [OLD, f"node n1 starts version={version} data=/a"] if version else [], programs, "restart")
    assert (done.returncode, done.stdout) == (0, f"restart {unit}\n" * restarts), done.stderr
    assert ("stop all members, and then start them all" in done.stderr) != restarts


def stand_ins(unit, shown=""):
    return {"systemctl": f"case $* in list-units*) echo {unit} ;; cat*|*is-failed*) exit 1 ;; {shown} esac", "systemd-run": "true",
            "deb-systemd-invoke": 'echo "$@"', "curl": "true"}


@pytest.mark.parametrize("before, restarts", [("0.12.0", False), ("0.16.0+git20270109.231106.1b7027b", True)])
def test_the_replaced_package_stands_in_for_a_journal_without_a_version(tmp_path, before, restarts):
    done = run_script(tmp_path, [], stand_ins("etcd.service"), "restart", before)
    assert (done.returncode, done.stdout) == (0, "restart etcd.service\n" * restarts), done.stderr


@pytest.mark.parametrize("is_indented", [False, True])
def test_no_node_is_restarted_whose_certificate_this_version_refuses(tmp_path, is_indented):
    subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=n1 -keyout key -out crt".split(), cwd=tmp_path, check=True)
    (tmp_path / "crt").write_text(re.sub("(?m)^", "  " * is_indented, (tmp_path / "crt").read_text()))
    (tmp_path / "holdfast.conf").write_text(
        f"[node]\ndata = {tmp_path}/data\n[http]\nlisten = tls://127.0.0.1:1\ntls_certificate = {tmp_path}/crt\ntls_key = {tmp_path}/key\n")
    programs = stand_ins("holdfast.service", f"*ConfigurationDirectory*) echo ..{tmp_path} ;;") | {"holdfastd": f'exec {SUPERVISOR} "$@"'}
    done = run_script(tmp_path, [], programs, "restart", "0.16.0")
    assert (done.returncode, done.stdout) == (0, "" if is_indented else "restart holdfast.service\n"), done.stderr
    assert ("refuses one of its files" in done.stderr) == is_indented


@pytest.mark.parametrize("line, restarts", [("name: a", True), ("“name”: a", False)])
@pytest.mark.parametrize("variable", ["ETCD_CONFIG_FILE={}", "DAEMON_ARGS=--config-file {}"])
def test_no_etcd_is_restarted_whose_file_this_version_refuses(tmp_path, variable, line, restarts):
    (tmp_path / "etcd.yml").write_text(f"data-dir: {tmp_path}/data\n{line}\n")
    with subprocess.Popen(["/usr/bin/cat"], stdin=subprocess.PIPE, env=dict([variable.format(tmp_path / "etcd.yml").split("=")])) as node:
        command = f"{{ path={BUILD}/etcd ; argv[]={BUILD}/etcd $DAEMON_ARGS ; ignore_errors=no }}"
        programs = stand_ins("etcd.service", f"*MainPID*) echo {node.pid} ;; *ExecStart*) echo '{command}' ;;")
        done = run_script(tmp_path, [], programs, "restart", "0.16.0")
    assert (done.returncode, done.stdout) == (0, "restart etcd.service\n" * restarts), done.stderr
    assert ("line 2" in done.stderr) != restarts


def test_the_package_and_the_program_agree_on_the_previous_release():
    ours = re.search(r"PREVIOUS=(.*)\nPREVIOUS_LEVEL=(.*)", read("debian/running-nodes"))
    assert f'#define FEATURE_LEVEL_PREVIOUS {ours[2]}\n#define VERSION_PREVIOUS "{ours[1]}"' in read("worker/kv/format/feature.h")
