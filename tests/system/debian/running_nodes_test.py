"""debian/running-nodes before a downgrade and a restart. Scripts stand in for systemd; tests/deb has the real one."""
# needs: documents

import re
import subprocess

import pytest

from documents import read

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


def test_the_package_and_the_program_agree_on_the_previous_release():
    ours = re.search(r"PREVIOUS=(.*)\nPREVIOUS_LEVEL=(.*)", read("debian/running-nodes"))
    assert f'#define FEATURE_LEVEL_PREVIOUS {ours[2]}\n#define VERSION_PREVIOUS "{ours[1]}"' in read("worker/kv/format/feature.h")
