"""Attacks on access control: docs/operate/SECURITY.md "Threat model", and docs/operate/SECURITY.md "Between nodes"."""

import hashlib
import itertools
import struct
import time

import forger
from credentials import new_secret, with_secrets
from forger import dial, frame, insider
from guarded import ask, guarded, put
from guesser import guess
from nodes import wait_until
from tls_peer_test import say
from under_load import status

STRANGER = 4711  # its incarnation
PRINCIPAL_NODE = 2**64 - 1
STEADY = "5s"  # an election timeout that no stall reaches: forged frames name the leader's term
numbers = itertools.count(1 << 32)


def sized(*texts):
    return b"".join(struct.pack("<I", len(text)) + text for text in texts)


def put_of(key):
    return sized(b"", b"\1" + sized(key.encode(), b"1", b"", b"") + bytes(5), b"")


def forward(term, key, principal, origin=STRANGER):
    number = next(numbers)
    command = struct.pack("<BQQQQ", 0, principal, origin, 1, number) + sized(b"", put_of(key))
    return frame(struct.pack("<BQQ", 3, term, number) + sized(command))


def relayed(key, credential):
    return frame(struct.pack("<BQI", 5, next(numbers), 5000) + sized(put_of(key)) + bytes(10) + sized(b"") + b"\1" + sized(credential))


def removal(term, node, credential):
    return frame(struct.pack("<BQQI", 11, term, next(numbers), 5000) + sized(b"\1\0" + sized(node.id.encode(), b"", b""), credential))


def transfer(term, node, credential):
    return frame(struct.pack("<BQQ", 9, term, next(numbers)) + sized(node.id.encode(), credential))


def proof_of(token):
    return b"\1" + hashlib.sha256(token.encode()).digest()


def keys_of(access):
    return {k["key"] for k in access.ask("GET", "/v1/kv")["keys"]}


def test_a_relay_cannot_name_a_principal(nodes):
    """As a control, each kind of frame is also sent with the right to it."""
    access, leader, heir, victim = guarded(nodes.cluster(3, raft_election=STEADY))
    access.ask("PUT", "/v1/access/boss", {"admin": True, "certificate": "boss"})
    access.principal("anonymous", "open/")
    app, term = access.principal("app", "app/"), status(leader)["term"]
    with dial(leader.peer) as s:
        s.sendall(forger.hello("stranger", int(status(leader)["cluster"], 16), STRANGER, level=status(leader)["feature_level"]))
        s.sendall(forward(term, "as-node", PRINCIPAL_NODE) + forward(term, "as-anonymous", 0))
        for claim in (b"", b"\3", b"\2" + sized(b"boss"), proof_of(app)):
            s.sendall(relayed("claimed", claim) + removal(term, victim, claim) + transfer(term, heir, claim))
        s.sendall(forward(term, "open/k", 0) + relayed("app/k", proof_of(app)))
        wait_until(lambda: keys_of(access) >= {"open/k", "app/k"}, "the permitted writes")
        time.sleep(0.3)
        assert (status(leader)["term"], len(status(leader)["members"])) == (term, 3)

        s.sendall(removal(term, victim, proof_of(access.admin)))
        wait_until(lambda: status(victim)["role"] == "removed", "the removal")
        s.sendall(transfer(term, heir, proof_of(access.admin)))
        wait_until(lambda: status(heir)["role"] == "leader", "the transfer")
    with dial(heir.peer) as s:
        s.sendall(forger.hello("stranger", int(status(heir)["cluster"], 16), STRANGER))
        s.sendall(forward(status(heir)["term"], "as-member", PRINCIPAL_NODE, int(status(leader)["incarnation"], 16)))
        heir.wait_log("FORWARD")
    assert keys_of(access) == {"open/k", "app/k"}

    # The removed node has never heard of this token, and still believes in the old one.
    newer = access.principal("app", "app/", token="new")
    assert [put(victim, newer), put(victim, newer, "other"), put(victim, app), put(victim, "")] == [200, 403, 401, 401]


def test_the_secret_does_not_admit_a_clone_but_lets_a_forger_pose_as_a_member(nodes):
    secret = new_secret()
    access, leader, member, _ = guarded(nodes.cluster(3, lambda n: with_secrets(n, secret), raft_election=STEADY))
    assert put(leader, access.admin) == 200
    incarnation = status(member)["incarnation"]
    clone = with_secrets(nodes.node("clone", join=leader.http, cluster_replace="yes"), secret)
    clone.id = member.id
    clone.start().wait_log("does not add this node.*access control refuses")
    assert not any(ask(clone, "", f"GET /v1/kv/app/k?timeout=100ms&level={level}").ok for level in ("stale", "linearizable"))
    assert incarnation in [m["incarnation"] for m in status(leader)["members"]]

    with insider(member, secret) as spy:
        say(spy, forger.hello("spy"))
        its_hello = forger.read_hello(spy.stdout)
    member.freeze()
    with insider(leader, secret) as impostor:
        say(impostor, its_hello + forward(status(leader)["term"], "forged", PRINCIPAL_NODE, int(incarnation, 16)))
        wait_until(lambda: "forged" in keys_of(access), "the forged write")


def test_an_idempotency_key_replays_only_for_its_principal(nodes):
    access, node = guarded([nodes.node().start()])
    owner, peer, outsider = access.principal("owner", "app/"), access.principal("peer", "app/"), access.principal("outsider", "other/")
    first, by_outsider, by_nobody, by_peer, again = (ask(node, t, "PUT /v1/kv/app/k", once="key") for t in (owner, outsider, "", peer, owner))
    assert (by_outsider.status_code, by_nobody.status_code) == (403, 401)
    assert by_peer.json()["revision"] > first.json()["revision"] == again.json()["revision"]


def test_guessed_tokens_do_not_reach_the_log(nodes):
    access, node = guarded([nodes.node().start()])
    last = status(node)["last"]
    assert set(guess(node, access.admin, rate=1000, seconds=0.25)) == {401}
    assert status(node)["last"] == last and put(node, access.admin) == 200
