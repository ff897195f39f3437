"""Members that have several peer URLs, or call from another address than their certificate names."""
# tier: full

import pathlib
import re
import socket
import ssl

import pytest

from credentials import Authority
from etcd_members import call
from launched import launch
from launcher_test import run
from nodes import PATIENCE, wait_until
from wired import listing, peer_tls, start_wired_etcds, swap_wired, wire, wired_flags, writes

# What each member advertises and listens on. etcd sorts the URLs of its list as text.
LAYOUTS = {
    "hosts": ("http://127.0.0.9:{p},http://127.0.0.2:{p}", None),
    "ports": ("http://127.0.0.9:{p},http://127.0.0.2:{q}", "http://127.0.0.2:{q},http://127.0.0.9:{p}"),
    "wildcards": ("http://127.0.0.9:{p},http://127.0.0.2:{q}", "http://0.0.0.0:{q},http://0.0.0.0:{p}"),
    "the first of the list is dead": ("http://127.0.0.9:{p},http://127.0.0.2:{p}", "http://127.0.0.9:{p}"),
    "the first of the flag is dead": ("http://127.0.0.9:{p},http://127.0.0.2:{p}", "http://127.0.0.2:{p}"),
    "the first of both is dead": ("http://127.0.0.2:{p},http://127.0.0.9:{p}", "http://127.0.0.9:{p}"),
}
BOTH_SCHEMES = "https://127.0.0.9:{p},http://127.0.0.2:{q}"


def three(nodes, *layout):
    return [wire(nodes.node(name), *layout) for name in "abc"]


def found(members):
    for node, order in zip(members, (list, reversed, sorted)):
        launch(node, *wired_flags(node), listing(members, order))
    writes(members)
    return members


def answer_to_plain_text(url):
    """The magic by which a peer port says that it requires TLS, or nothing if it has read on."""
    host, port = url.split("//")[1].split(":")
    with socket.create_connection((host, port), PATIENCE) as s:
        s.sendall(b"GET / HTTP/1.0\r\n\r\n")
        try:
            return s.recv(99)
        except ConnectionResetError:
            return b""


@pytest.mark.parametrize("layout", LAYOUTS)
def test_members_with_several_urls_swap(nodes, layout):
    members = start_wired_etcds(three(nodes, *LAYOUTS[layout]))
    listed = call(members[0], "cluster/member/list")["members"]
    swap_wired(members)
    assert call(members[0], "cluster/member/list")["members"] == listed
    for node in members:
        node.kill_all()
        launch(node, *wired_flags(node))
        writes([node])


def test_advertise_flags_need_not_be_those_of_the_list(nodes):
    members = start_wired_etcds(three(nodes, "http://127.0.0.2:{q}", "http://127.0.0.9:{p},http://127.0.0.2:{q}"))
    for node in members:
        node.urls = node.listened[:1]
    swap_wired(members)


def test_a_url_that_never_answers_is_passed_over(nodes):
    members = three(nodes, *LAYOUTS["the first of both is dead"])
    silent = [socket.create_server(("127.0.0.2", int(node.peer.split(":")[1]))) for node in members]
    found(members)
    for listener in silent:
        listener.close()


def test_the_wildcard_of_ipv4_includes_ipv6_as_in_etcd(tmp_path):
    assert "listen = :2380\n" in run(tmp_path, "--listen-peer-urls=http://0.0.0.0:2380", "--holdfast-print").stdout


def test_a_listener_that_cannot_be_opened_does_not_stop_the_node(nodes):
    node = wire(nodes.node(), "http://127.0.0.1:{p}", "http://127.0.0.1:{p},http://127.0.0.2:{p},http://localhost:{p}")
    with socket.create_server(("127.0.0.2", int(node.peer.split(":")[1]))):
        writes([launch(node, *wired_flags(node))])
    assert node.log().count("cannot listen on") == 1


def test_members_are_founded_added_and_updated_with_several_urls(nodes):
    layout = LAYOUTS["the first of both is dead"]
    a, b, c = members = found(three(nodes, *layout))
    d = wire(nodes.node("d"), *layout)
    added = wait_until(lambda: call(a, "cluster/member/add", peerURLs=d.urls).get("member"), "the addition")
    writes([launch(d, *wired_flags(d), listing([*members, d], reversed), "--initial-cluster-state=existing")])
    d.stop()
    wire(d, "http://127.0.0.3:{q},http://127.0.0.4:{q}", "http://127.0.0.4:{q}")
    wait_until(lambda: "header" in call(b, "cluster/member/update", ID=added["ID"], peerURLs=d.urls), "the update")
    writes([launch(d, *wired_flags(d)), c])


def test_a_damaged_member_returns_through_any_of_its_listeners(nodes):
    """Only the last URL leads anywhere, and the listener that the node opens first is another."""
    members = found(three(nodes, "http://127.0.0.2:{p},http://127.0.0.9:{q}", "http://127.0.0.3:{p},http://127.0.0.9:{q}"))
    members[0].stop()
    identity = pathlib.Path(members[0].data, "member/holdfast/identity")
    identity.write_bytes(identity.read_bytes()[:-2])
    writes(members[1:])
    writes([members[0].launch()])
    assert "set aside" in members[0].log()


def test_members_with_both_schemes_speak_only_tls(nodes):
    authority = Authority(nodes)
    members = start_wired_etcds(three(nodes, BOTH_SCHEMES, None, *peer_tls(authority, "127.0.0.9", "127.0.0.1")))
    swap_wired(members)
    answers = {answer_to_plain_text(url) for node in members for url in node.urls}
    assert len(answers) == 1 and b"" not in answers
    assert not any("plain text" in node.log() for node in members)


def test_a_member_without_tls_swaps_beside_members_with_both_schemes(nodes):
    authority = Authority(nodes)
    a, b, c = members = three(nodes, BOTH_SCHEMES, None, *peer_tls(authority, "127.0.0.9", "127.0.0.1"))
    wire(b, "http://127.0.0.2:{p}")
    swap_wired(start_wired_etcds(members))
    assert answer_to_plain_text(a.urls[0]) != b"" and answer_to_plain_text(a.urls[1]) == b""
    number = next(m["ID"] for m in call(a, "cluster/member/list")["members"] if m["name"] == "b")
    wait_until(lambda: "header" in call(c, "cluster/member/remove", ID=number), "the removal")
    wait_until(lambda: answer_to_plain_text(a.urls[1]), "the end of plain text")


def test_the_flag_to_skip_the_callers_names_is_honoured_and_the_authority_still_counts(nodes):
    """Calls come from 127.0.0.1."""
    authority, skip = Authority(nodes), "--experimental-peer-skip-client-san-verification"
    a, b, c = members = start_wired_etcds(three(nodes, "https://127.0.0.9:{p}", None, *peer_tls(authority, "127.0.0.9"), skip))
    b.more[-1] = "--peer-skip-client-san-verification=true"
    swap_wired(members)
    context = authority.client(Authority(nodes).issue("127.0.0.9"))
    with context.wrap_socket(socket.create_connection(a.urls[0][8:].split(":"), PATIENCE), server_hostname="127.0.0.9") as stranger:
        with pytest.raises(ssl.SSLError, match="UNKNOWN_CA"):
            stranger.recv(1)
    c.stop()
    c.more = [*peer_tls(authority, "127.0.0.8"), skip]
    launch(c, *wired_flags(c))
    a.wait_log(f"node c at {c.urls[0][8:]} is refused: it has a certificate")


@pytest.mark.parametrize("flag, source", [
    ("--experimental-set-member-localaddr", ["192.0.2.7"]),
    ("--feature-gates=StopGRPCServiceOnDefrag=true,SetMemberLocalAddr=true", ["192.0.2.7"]),
    ("--feature-gates=SetMemberLocalAddr=false", []),
])
def test_the_local_address_is_the_first_advertised_one_that_is_no_loopback(tmp_path, flag, source):
    urls = "http://127.0.0.1:1,http://a.invalid:1,http://192.0.2.7:1,http://192.0.2.8:1"
    done = run(tmp_path, flag, f"--initial-advertise-peer-urls={urls}", "--holdfast-print")
    assert done.returncode == 0 and re.findall(r"(?m)^source = (\S+)$", done.stdout) == source


def test_calls_come_from_the_source_address(nodes):
    found(three(nodes, "https://127.0.0.9:{p}", None, *peer_tls(Authority(nodes), "127.0.0.9"), "--holdfast-peer-source=127.0.0.9"))
