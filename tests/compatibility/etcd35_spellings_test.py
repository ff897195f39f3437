"""etcd 3.5 starts with the spellings that the system tests give the program etcd, and reads the same numbers."""

import json

import pytest

from etcd_spellings import SPELLINGS, number, wait_for_start
from install import etcd
from launched import flags_of


@pytest.mark.parametrize("flags, values", SPELLINGS, ids=range(len(SPELLINGS)))
def test_etcd_starts_and_reads_these_values(nodes, flags, values):
    node, program = nodes.node(), etcd()
    node.command = lambda: [program, *flags_of(node), *flags.split()]
    wait_for_start(node.launch())
    said = [json.loads(line) for line in node.log().splitlines() if "starting an etcd server" in line]
    assert {key: number(said[0][key]) for key in values} == values
