"""A sector that the device cannot read is repaired like any other damage. A fault that passes needs no operator."""
# needs: disk

import glob
import os
import pathlib
import re
import struct

import pytest
import requests

from nodes import BUILD, PATIENCE, wait_until
from overwrites import SMALL_FILES, Overwrites
from repair_test import is_back, put
from under_load import wait_equal, wait_ready

PRELOAD = os.path.join(BUILD, "tests/nemesis/preload/bad_sectors.so")
OUTAGE = " ".join(os.path.join(BUILD, f"tests/system/preload/{name}.so") for name in ("read_outage", "sick_disk"))
UNIT = pathlib.Path(__file__).parents[5] / "systemd/holdfast.service"
FINAL = [int(word) for word in re.search("RestartPreventExitStatus=(.*)", UNIT.read_text())[1].split()]
VALUES = {f"k{i}": str(i) * 3000 for i in range(10)}
ASKING_SECONDS = 30
SECTOR = 4096
# The newest file with such a name, and the number of a sector. The last one of a log is unused.
PLACES = [("identity", 0), ("log/0*", 0), ("log/0*", 1), ("log/0*", -1), ("state/synced", 0), ("state/synced", 1),
          ("state/log.0*", 0), ("state/log.0*", -1), ("state/state.db", 0)]


def test_a_start_repairs_an_unreadable_sector(nodes):
    cluster = a, _, c = wait_ready(nodes.cluster(3, **SMALL_FILES))
    past, sectors = Overwrites(a, keys=20), os.path.join(nodes.directory, "sectors")
    for name, number in PLACES:
        print(name, number)
        wait_equal(cluster)
        c.stop()
        path = max(glob.glob(f"{c.data}/{name}"))
        st = os.stat(path)
        with open(sectors, "wb") as f:
            f.write(struct.pack("3Q", st.st_dev, st.st_ino, range(0, st.st_size, SECTOR)[number]))
        c.start(LD_PRELOAD=PRELOAD, BAD_SECTORS=sectors)
        assert "set aside" in c.log() and "torn tail" not in c.log()
        assert "the scrub of the state failed" not in c.log(), "the start has overlooked it"
        wait_until(lambda: is_back(c), "n3 to be back")
        past.expect(c, past.last)


def sick_environment(node):
    return {"LD_PRELOAD": OUTAGE, "READ_OUTAGE": node.data + ".reads", "SICK_DISK": node.data + ".syncs"}


def restart_as_systemd(cluster):
    for n in cluster:
        if n.process.poll() is not None:
            assert n.process.returncode not in [0, *FINAL], n.log()
            n.launch(**sick_environment(n))


def has_all_values(node):
    try:
        return all(requests.get(f"{node.url}/v1/kv/{key}", timeout=1).text == value for key, value in VALUES.items())
    except requests.RequestException:
        return False


def failures(node):
    log = pathlib.Path(node.log_path).read_text()
    return len(re.findall("cannot continue|asking the others|will not repair|repair cannot|cannot start", log))


def pass_outage(cluster, victims, prefix, syncs_fail):
    """It lasts until the successor of each failed worker has met it too."""
    before = {n: failures(n) for n in victims}
    for n in victims:
        pathlib.Path(n.data + ".syncs").write_text("broken" if syncs_fail else "")
        os.symlink(f"{os.path.realpath(n.data)}/{prefix}", n.data + ".reads")
        if prefix in ("identity", "log/"):  # only a start reads these
            n.kill("consensus")
    wait_until(lambda: restart_as_systemd(cluster) or all(failures(n) >= before[n] + 2 for n in victims), "the outage to be noticed")
    for n in victims:
        os.unlink(n.data + ".syncs")
        os.unlink(n.data + ".reads")


@pytest.mark.parametrize("size, hit, outages", [
    (1, 1, [("", True), ("state.0/state.db", False), ("state.0/values", False), ("log/", False), ("identity", False)]),
    (3, 1, [("state.", False), ("log/", False), ("", True)]),
    (3, 2, [("state.", False)]),
    (3, 3, [("", False)]),
], ids=["alone", "minority", "majority", "all"])
def test_all_data_is_back_after_a_passing_outage(nodes, size, hit, outages):
    cluster = wait_ready(nodes.cluster(size, state_scrub="1s") if size > 1 else [nodes.node(state_scrub="1s").start()])
    assert all(put(cluster[0], key, value).ok for key, value in VALUES.items())
    wait_equal(cluster)
    for n in cluster:
        n.stop()
        n.start(**sick_environment(n))
    for outage in outages:
        print(outage)
        pass_outage(cluster, cluster[:hit], *outage)
        wait_until(lambda: restart_as_systemd(cluster) or all(is_back(n) and has_all_values(n) for n in cluster), "all data",
                   PATIENCE + 2 * ASKING_SECONDS)
