"""The peer port with a secret or with certificates: strangers and their attacks (docs/operate/SECURITY.md "Between nodes")."""
# sanitized: ci

import re
import ssl

import pytest
import requests

import forger
from credentials import Authority, Protection, new_secret, with_certificate, with_secrets
from forger import Wiretap, dial, insider, read_to_end
from metric_text import scrape
from nodes import PATIENCE, wait_until
from offline import offline
from under_load import is_ready, leader_of, status, wait_equal, wait_ready

SECRET = new_secret()


def protected(node):
    return with_secrets(node, SECRET)


def put(node, key="k", value="v"):
    assert requests.put(f"{node.url}/v1/kv/{key}?timeout=5s", data=value, timeout=PATIENCE).ok


def say(process, text):
    process.stdin.write(text)
    process.stdin.flush()


def pair(nodes, first, second):
    """Two listed nodes, each prepared in its own way."""
    return nodes.cluster(2, lambda n: (first if n.id == "n1" else second)(n))


def assert_apart(*both):
    for node in both:
        assert status(node)["role"] == "unformed"
        assert scrape(node).value("holdfast_peer_plain_connections") == 0


def forgeries(leader, victim, its_hello):
    """Frames in the leader's name. Any node tells its hello to whoever may connect."""
    boss, own = status(leader), status(victim)
    return {
        "gone": its_hello + forger.gone(own["commit"] + 1),
        "append": its_hello + forger.append(int(boss["incarnation"], 16), int(own["incarnation"], 16), own["term"] + 1000),
    }


def is_harmed(node):
    return status(node)["term"] > 1000 or "was removed" in node.log()


@pytest.mark.parametrize("attack", ["gone", "append"])
def test_a_forged_frame_harms_a_plain_node(nodes, attack):
    """The control for the next test."""
    cluster = nodes.cluster(3)
    leader = leader_of(cluster)
    wait_equal(cluster)
    victim = next(n for n in cluster if n is not leader)
    with dial(leader.peer) as s, s.makefile("rb") as stream, dial(victim.peer) as to_victim:
        s.sendall(forger.hello("stranger"))
        to_victim.sendall(forgeries(leader, victim, forger.read_hello(stream))[attack])
        wait_until(lambda: is_harmed(victim), "the harm")


def test_no_forged_frame_reaches_a_protected_node(nodes):
    cluster = nodes.cluster(3, protected)
    leader = leader_of(cluster)
    wait_equal(cluster)
    victim = next(n for n in cluster if n is not leader)
    with insider(leader, SECRET) as spy:
        say(spy, forger.hello("spy"))
        its_hello = forger.read_hello(spy.stdout)
    for text in (its_hello, *forgeries(leader, victim, its_hello).values()):
        with dial(victim.peer) as s:
            s.sendall(text)
            assert forger.MAGIC not in read_to_end(s)
        # The identity of a secret crosses the network in clear; it is of no use with another key.
        for attempt in (insider(victim, new_secret()), insider(victim, SECRET, "-psk", new_secret()), insider(victim, SECRET, "-tls1_2")):
            with attempt as stranger:
                assert stranger.communicate(text)[0] == b""
    put(victim)
    assert not is_harmed(victim)


def test_a_plain_node_and_a_protected_one_both_say_why(nodes):
    secure, plain = pair(nodes, protected, lambda n: n)
    secure.wait_log(f"cannot reach {plain.peer}.*: the other side does not speak TLS")
    secure.wait_log("a connection from .*: the other side does not speak TLS, and this node requires it")
    plain.wait_log(f"cannot reach {secure.peer}.*: the other side requires TLS")
    plain.wait_log(r"a connection from .*: the other side speaks TLS, and this node has no \[peer\] secret_file")
    assert_apart(secure, plain)


def test_a_wrong_secret_is_refused(nodes):
    both = pair(nodes, protected, lambda n: with_secrets(n, new_secret()))
    for node in both:
        node.wait_log("cannot reach .*does not accept the first secret")
        node.wait_log("a connection from .*offers no secret that is in this node's")
        assert SECRET not in node.log()
    assert_apart(*both)


def test_a_server_cannot_show_a_certificate_instead_of_the_secret(nodes):
    both = pair(nodes, protected, lambda n: with_certificate(n, Authority(nodes)))
    both[0].wait_log("cannot reach .*the other side presents a certificate")
    assert_apart(*both)


BAD_CERTIFICATES = {
    "expired": (lambda n, a: with_certificate(n, a, days=-1), "certificate has expired", "refuses this node: .*expired"),
    "another authority": (lambda n, a: with_certificate(n, Authority(n.nodes), a), "unable to get local issuer", "refuses this node: .*unknown ca"),
    "no member's name": (lambda n, a: with_certificate(n, a, name="www"), "node n2 .* names neither this member", "closed by the other side"),
    "another member's name": (lambda n, a: with_certificate(n, a, name="n1"), "node n2 .* names neither this member", "closed by the other side"),
}


@pytest.mark.parametrize("case", BAD_CERTIFICATES)
def test_a_bad_certificate_is_refused(nodes, case):
    prepare, reason, echo = BAD_CERTIFICATES[case]
    authority = Authority(nodes)
    good, bad = pair(nodes, lambda n: with_certificate(n, authority), lambda n: prepare(n, authority))
    good.wait_log(reason)
    bad.wait_log(echo)
    assert_apart(good, bad)
    assert scrape(good).value("holdfast_peer_tls_connections") == 0


def is_greeted(node, context, text):
    context.check_hostname = False
    try:
        with context.wrap_socket(dial(node.peer)) as s:
            s.sendall(text)
            greeted = s.recv(8) == forger.MAGIC
            assert not greeted or not s.session.has_ticket
            return greeted
    except (ssl.SSLError, ConnectionError):
        return False


def test_only_names_of_members_and_listed_ones_are_accepted(nodes):
    authority = Authority(nodes)
    node, other = nodes.cluster(2, lambda n: with_certificate(n, authority), peer_tls_names="n4, *.db.example")
    wait_equal(wait_ready([node, other]))
    for name, welcome in {"n4": True, "a.db.example": True, "127.0.0.1": True, "www": False, "adb.example": False}.items():
        assert is_greeted(node, authority.client(authority.issue(name)), forger.hello(name)) == welcome, name
    assert not is_greeted(node, authority.client(), forger.hello("n4"))
    stolen = forger.hello("n4", incarnation=int(status(other)["incarnation"], 16), start=99)
    assert not is_greeted(node, authority.client(authority.issue("n4")), stolen)
    node.wait_log("claims the incarnation of a member with another id")


def behind_tap(nodes, tap, prepare):
    """Three nodes, not started. The others reach n2 through the tap."""
    cluster = [prepare(nodes.node(f"n{i}")) for i in (1, 2, 3)]
    tap.target = cluster[1].peer
    cluster[1].options["peer-advertise"] = tap.address
    for n in cluster:
        n.options["members"] = f"n1={cluster[0].peer}, n2={tap.address}, n3={cluster[2].peer}"
    return cluster


def test_a_reflected_or_diverted_connection_is_refused(nodes):
    with Wiretap(None) as tap:
        cluster = n1, n2, n3 = behind_tap(nodes, tap, protected)
        tap.target = n1.peer
        for n in cluster:
            n.start()
        for dialer in (n1, n3):
            dialer.wait_log(f"node n1 at {tap.address} is refused: it is not the member that was dialed")
        tap.target = n2.peer
        wait_until(lambda: all(scrape(n).value("holdfast_peer_tls_connections") == 4 for n in cluster), "all connections")


@pytest.mark.parametrize("prepare, readable", [(lambda n: n, True), (protected, False)], ids=["plain", "secret"])
def test_a_recorded_connection_can_be_neither_read_nor_replayed(nodes, prepare, readable):
    with Wiretap(None) as tap:
        cluster = [n.start() for n in behind_tap(nodes, tap, prepare)]
        leader_of(cluster)
        put(cluster[0], "private-key", "private-value")
        wait_equal(cluster)
        assert (b"private-key" in tap.all_bytes(), b"private-value" in tap.all_bytes()) == (readable, readable)
        if readable:
            return
        recorded = max(list(tap.heard.values())[::2], key=len)[:]
        failures = scrape(cluster[1]).value("holdfast_peer_tls_failures_total")
        with dial(cluster[1].peer) as s:
            s.sendall(recorded[0])
            assert s.recv(1) == b"\x16"
            s.sendall(b"".join(recorded[1:]))
            read_to_end(s)
        assert scrape(cluster[1]).value("holdfast_peer_tls_failures_total") > failures


def test_a_removed_secret_ends_the_connection_that_rests_on_it(nodes):
    stolen = new_secret()
    node = with_secrets(nodes.node(), SECRET, stolen).start()
    with insider(node, stolen) as thief:
        say(thief, forger.hello("thief"))
        forger.read_hello(thief.stdout)
        assert "(new content)" in protected(node).hang_up()
        thief.wait(PATIENCE)
    with insider(node, stolen) as thief:
        assert thief.communicate(forger.hello("thief"))[0] == b""


def test_half_handshakes_end_and_keep_no_node_out(nodes):
    authority = Authority(nodes)
    cluster = nodes.cluster(2, lambda n: with_certificate(n, authority))
    leader_of(cluster)
    with forger.half_handshakes(cluster[0].peer, 400, forger.client_hello()) as halves:
        cluster[1].kill("consensus")
        wait_until(lambda: is_ready(cluster[1]), "the node to be back")
        for s in halves:
            read_to_end(s)


@pytest.mark.parametrize("kind", Protection.KINDS)
def test_a_recovery_finds_the_members_that_live(nodes, kind):
    cluster = nodes.cluster(3, Protection(nodes, kind))
    leader_of(cluster)
    wait_equal(cluster)
    cluster[0].stop()
    code, said = offline(cluster[0], "--recover-alone", "--yes")
    assert code == 69 and len(re.findall(r"n\d at \S+: ANSWERS", said)) == 2, said
    code, said = offline(Protection(nodes, kind)(cluster[0]), "--recover-alone", "--yes")
    assert code == 69 and said.count("SOMETHING ANSWERS") == 2, said
