"""A sector that the device cannot read is repaired like any other damage."""

import glob
import os
import struct

from nodes import BUILD, wait_until
from overwrites import SMALL_FILES, Overwrites
from repair_test import is_back
from under_load import wait_equal, wait_ready

PRELOAD = os.path.join(BUILD, "tests/nemesis/preload/bad_sectors.so")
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
        wait_until(lambda: is_back(c), "n3 to be back")
        past.expect(c, past.last)
