"""The archive of holdfastctl support, as tar reads it."""

import subprocess

from ctl import Ctl
from under_load import leader_of


def test_tar_reads_a_path_that_no_header_holds(nodes):
    node = nodes.node("ä" * 32).start()
    leader_of([node])
    Ctl(nodes, node)("support s.tar.gz")
    path = f"holdfast-support/node-{'%C3%A4' * 32}/metrics.txt"
    done = subprocess.run(["tar", "-xOzf", f"{nodes.directory}/s.tar.gz", path], capture_output=True, text=True, check=True)
    assert "\nholdfast_term " in done.stdout and done.stdout.endswith("\n") and done.stderr == ""
