"""The differences that docs/move/ETCD.md and ETCD-VERSIONS.md list, and the comparison of two stores' steps."""

import collections
import json
import re

# `words` stand in those pages. The others are patterns: for the act, for the aspect, and for what was seen on either store, as JSON.
Difference = collections.namedtuple("Difference", "words act aspect etcd holdfast")
ANY, OK, REFUSED = "", '"ok"', r'^\["etcdserver: invalid auth token"\]$'
OUTDATED, ALL, ENDED = "revision of auth store is old", '"all"', r'^\["ended: '
EVENTS, CALLS = "^(Go|Python|Node) events$", "^(Python|Node) (lock|write)$"
# Now and then Go's watch ends or repeats events after a member of etcd has gone. Holdfast must deliver each event once all the same.
RACE = Difference("etcd's own watch has not delivered each event once", ANY, "Go events", ANY, ALL)
ROOT_ROLE = Difference("`role get root` shows one permission", "^edit rights", "^printed", ANY, ANY)
ROOT_RANGE = r"\n\t[, <open ended> (prefix )"
LISTED = [
    Difference("A client certificate without a common name", "^check", "^health without a user", "is healthy", "user name is empty"),
    Difference("A client certificate without a common name", "^auth enable", CALLS, "permission denied", "user name is empty"),
    Difference("only writes that add bytes are rejected", ANY, "(Go|Patroni|Python|Node) write", "database space exceeded", OK),
    Difference("etcd invalidates every JWT", ANY, f"earlier token|Patroni write|{CALLS}", OUTDATED, OK),
    Difference("etcd invalidates every JWT", "^a new password for app", "earlier token", OUTDATED, REFUSED),
    Difference("etcd invalidates every JWT", "^a new password for app", CALLS, OUTDATED, "invalid auth token|authentication failed"),
    Difference("is deleted or gets a different password", "^the same password for app", "earlier token", REFUSED, OK),
    Difference("is deleted or gets a different password", "^the same password for app", CALLS, "invalid auth token", OK),
    Difference("Tokens survive `auth disable`", "^auth enable", CALLS, "invalid auth token", OK),
    Difference("only root compacts", "^check", "^compaction by app", "future revision", "permission denied"),
    Difference("`auth status` needs no user", "^check", "^auth status without a user", "^.Error: ", "^.Authentication Status: true"),
    Difference("are valid on newly added members", "^member add", "earlier token", 'auth token", "ok"', r'^\["ok"\]$'),
    Difference("restores can revoke them all", "^snapshot restore", "earlier token", OK, REFUSED),
    Difference("a watch whose permission is revoked", "^take the rights", EVENTS, ALL, ENDED),
    Difference("a watch or Observe whose user gets a new password", "do not know$", EVENTS, ALL, ENDED),
    Difference("python3-etcd3 and npm's etcd3 never log in again for a watch", "clients know$", "^(Python|Node) events$", ALL,
               "ended: .*invalid auth token"),
    Difference("Give Patroni its password before", "do not know$", "Patroni (loop|cache|write)", ANY, '^("cannot log in"|null)$'),
    Difference("that has no user at `auth enable`", "^auth enable", EVENTS, ALL, ENDED),
]


def aspects_of(seen):
    """Where several commands have names, each is an aspect."""
    return seen | seen["printed"] | {"printed": None} if isinstance(seen.get("printed"), dict) else seen


def compare(theirs, ours):
    """Yields (number of the step, aspect, etcd's value, Holdfast's value, the listed difference or None)."""
    for number, ((act, etcd), (_, holdfast)) in enumerate(zip(theirs, ours)):
        etcd, holdfast = aspects_of(etcd), aspects_of(holdfast)
        failed = "failure" in etcd | holdfast
        for aspect in ["failure"] if failed else etcd | holdfast:
            seen = act, aspect, json.dumps(etcd.get(aspect)), json.dumps(holdfast.get(aspect))
            rows = [*LISTED, RACE, *[ROOT_ROLE] * (seen[2] == seen[3].replace(ROOT_RANGE, ""))]
            if failed or seen[2] != seen[3]:
                yield number, *seen[1:], next((row for row in rows if all(map(re.search, row[1:], seen))), None)
