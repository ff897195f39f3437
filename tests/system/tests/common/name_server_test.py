"""The name server of the tests, as the C library's resolver and the nodes see it."""

import concurrent.futures
import socket

import pytest

from launched import launch_cluster
from nodes import PATIENCE, wait_until
from under_load import status, wait_ready


def look_up(name):
    return {found[4][0] for found in socket.getaddrinfo(name, None)}


def test_a_name_has_its_addresses_until_it_is_removed(names):
    names.set("a.test", "127.0.0.2", "::1")
    assert look_up("a.test") == look_up("A.test.") == {"127.0.0.2", "::1"}
    names.remove("a.test")
    with pytest.raises(socket.gaierror) as failure:
        look_up("a.test")
    assert failure.value.errno == socket.EAI_NONAME


def test_a_lookup_hangs_alone_and_gets_the_record_of_its_release(names):
    names.set("slow.test", "127.0.0.2")
    names.set("quick.test", "127.0.0.3")
    names.hang("slow.test")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        slow = pool.submit(look_up, "slow.test")
        wait_until(lambda: names.is_awaited("slow.test"), "the query")
        assert look_up("quick.test") == {"127.0.0.3"}
        names.set("slow.test", "127.0.0.4")
        names.release("slow.test")
        assert slow.result(PATIENCE) == {"127.0.0.4"}


@pytest.mark.parametrize("in_etcd_mode", [False, True])
def test_members_find_each_other_by_their_names(nodes, names, in_etcd_mode):
    cluster = wait_ready(launch_cluster(nodes, 3, prepare=names.give) if in_etcd_mode else nodes.cluster(3, names.give))
    assert sorted(member["peer"].split(":")[0] for member in status(cluster[0])["members"]) == ["n1.test", "n2.test", "n3.test"]
