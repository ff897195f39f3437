"""etcd 3.5 takes those controls of the system test etcd_client_ports that Debian 12's etcd cannot."""

import os
import re
import subprocess
import sys

from install import etcd
from nodes import ROOT


def test_the_controls_hold():
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-k", "[etcd]", "tests/system/launcher/etcd_client_ports_test.py"]
    done = subprocess.run(command, cwd=ROOT, env=os.environ | {"ETCD": etcd()}, stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 0 and not re.search(r"\d skipped", done.stdout), done.stdout
