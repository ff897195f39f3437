"""When a start may remove the states that the link does not name."""
# needs: disk

import os
import pathlib
import shutil
import subprocess

import pytest

from ctl import Ctl
from nodes import wait_until
from overwrites import SMALL_FILES, Overwrites
from small_disks import fill, small_fixture  # noqa: F401


def data_files(node):
    return {path for name in ("state.db", "synced", "values.*") for path in pathlib.Path(node.data).glob(f"state.*/{name}")}


def harms(data):
    """Shell lines for a directory whose state is state.1, beside the outdated state.0."""
    for before in ("", "rm -r state.0; "):
        yield from (before + line for line in ("rm state", "ln -sfn state.0 state", "rm state/synced state"))
    for path in (path for pattern in ("identity", "log/*", "state.1/*") for path in sorted(data.glob(pattern))):
        name = path.relative_to(data)
        yield from (f"rm {name}", f"truncate -s 0 {name}", f"printf %64s | dd of={name} conv=notrunc status=none")


def test_a_start_that_finds_damage_has_deleted_no_data(nodes):
    node = nodes.node(node_repair="no", state_scrub="0s", **SMALL_FILES).start()
    past, whole = Overwrites(node, keys=20), pathlib.Path(nodes.directory, "whole")
    node.stop()
    shutil.copytree(f"{node.data}/state.0", whole / "state.0")
    past.churn(node.start(), 1)
    Ctl(nodes, node)(f"compact {past.last}")
    Ctl(nodes, node)("purge")
    node.stop()
    shutil.copytree(node.data, whole, symlinks=True, dirs_exist_ok=True)
    assert os.readlink(whole / "state") == "state.1"
    for harm in harms(whole):
        print(harm)
        shutil.rmtree(node.data)
        subprocess.run(["sh", "-ec", f'cp -a "$1" "$2"; cd "$2"; {harm}', "sh", whole, node.data], check=True)
        before = data_files(node)
        node.launch()
        wait_until(lambda: node.process.poll() is not None or "all workers have started" in node.log(), "the end of the start")
        if node.process.poll() is None:
            assert not os.path.exists(f"{node.data}/state.0"), harm
            node.kill_all()
        else:
            assert node.wait_exit() == 74 and before <= data_files(node), harm


@pytest.mark.parametrize("left", [8192, 16384, 32768])
def test_a_state_that_a_crash_has_left_does_not_keep_a_full_node_down(nodes, small, left):
    node = small(nodes.node(**SMALL_FILES)).start()
    past = Overwrites(node)
    node.kill_all()
    shutil.copytree(f"{node.data}/state.0", f"{node.data}/state.1")
    os.truncate(f"{node.data}/ballast", 0)
    fill(node, left)
    past.expect(node.start(), past.last)
    assert not os.path.exists(f"{node.data}/state.1")
