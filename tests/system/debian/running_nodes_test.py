"""debian/running-nodes before a downgrade, if the node does not answer. Scripts stand in for systemd; tests/deb has the real one."""
# needs: documents

import subprocess

import pytest

from documents import read

OLD, NEW = (f"node n1 starts version={version} data=/a" for version in ("0.11.0", "0.12.0"))
RAISED = "the feature level is 14 now (settings)"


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
    (tmp_path / "journal").write_text("\n".join(journal))
    for name, line in {"systemctl": f"echo {unit}", "holdfastd": "true", "journalctl": f"cat {tmp_path}/journal"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / name).chmod(0o755)
    script = read("debian/running-nodes").replace("/run/systemd/system", "/")
    done = subprocess.run(["sh", "-c", script, "running-nodes", "admit", "13"], env={"PATH": f"{tmp_path}:/usr/bin:/bin"},
                          capture_output=True, text=True, check=False)
    assert done.returncode == is_refused
    assert (f"{unit} has feature level 14" if is_refused else f"feature level of {unit} is unknown") in done.stderr
