"""A node serves with every version of NNG: by the shortcut, or by the documented interface alone."""

import concurrent.futures
import os

import pytest
import requests

from nodes import BUILD, PATIENCE, wait_until

OTHER_HOST = os.path.join(BUILD, "tests/system/preload/other_host.so")


@pytest.mark.parametrize("version, way", [(None, "using the fast path"), ("1.12.0", "using only its documented interface")])
def test_a_node_names_its_way_and_serves_also_after_its_workers_are_killed(nodes, version, way):
    node = nodes.node().start(LD_PRELOAD=OTHER_HOST, **({"HOST_NNG": version} if version else {}))
    assert node.log().count(f"the workers communicate through NNG, {way}") == 1

    def comes_back(number):
        url, value = f"{node.url}/v1/kv/{number}", os.urandom(4**number)
        assert requests.put(url, data=value, timeout=PATIENCE).ok
        return requests.get(url, timeout=PATIENCE).content == value

    for victim in (None, "consensus", "http 0"):
        if victim:
            node.kill(victim)
            node.wait_workers()
        wait_until(lambda: requests.put(node.url + "/v1/kv/a", data=b"1", timeout=PATIENCE).ok, "a write")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            assert all(pool.map(comes_back, range(11)))
    assert "cannot use the fast path" not in node.log()
    assert node.stop() == 0
