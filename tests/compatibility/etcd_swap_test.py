"""Twenty swaps of etcd 3.5 for Holdfast. ETCD_SEED=n chooses others."""

import os

import pytest

from install import etcd, tell
from swaps import swap

FIRST = int(os.environ.get("ETCD_SEED", "1"))


@pytest.mark.parametrize("seed", range(FIRST, FIRST + 20))
def test_a_swap_under_clients_and_kills(nodes, seed):
    tell(swap(nodes, 3 if seed % 2 else 5, seed, etcd()))
