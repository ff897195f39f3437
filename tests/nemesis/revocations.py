"""An admin makes tokens and revokes them in five ways, of which one is an expiry. It also makes JWTs, which end when their
issuer gets another key or is deleted. A client on each node writes and reads with the latest ones.

    revived    a request succeeds although it began after the revocation of its token was acknowledged
    refused    a request is refused although the revocation of its token had not been sent
"""

import concurrent.futures
import contextlib
import dataclasses
import math
import os
import random
import threading
import uuid

from issuers import Key
from nodes import bearer, wait_until
from principals import grants
from roaming import Roaming, Unanswered, now

LIFE = 0.15  # seconds of a token
USE_SECONDS = 2  # it lives up to that much longer until it has been used, because a slow machine may need the time
PAUSE = 0.03
REFUSALS = ("unauthenticated", "forbidden")
# That time is past on every clock that a nemesis sets.
LAST_CHANGES = [("DELETE", "", None), ("PUT", "", {"grants": []}), ("PUT", "", {"expires": "1971-01-01T00:00:00Z"}),
                ("POST", "/revoke", grants("revocations/"))]


@dataclasses.dataclass
class Token:
    principal: str
    text: str
    revocation_sent: float = math.inf
    revoked: float = math.inf
    used: threading.Event = dataclasses.field(default_factory=threading.Event, repr=False)


@dataclasses.dataclass
class Use:
    token: Token
    request: str
    sent: float
    answered: float
    refused: bool

    def must_fail(self):
        return self.sent > self.token.revoked

    def must_succeed(self):
        return self.answered < self.token.revocation_sent


def flaws_of(uses):
    return [f"{'refused' if u.refused else 'revived'}: {u}" for u in uses if (u.must_succeed() if u.refused else u.must_fail())]


class Revocations:
    """It has the methods of workloads.Recorded."""

    def __init__(self, world):
        self.history = os.path.join(world.directory, f"revocations-{uuid.uuid4().hex[:8]}")
        self.admin, self.as_admin = Roaming([n.http for n in world.all]), world.as_admin()
        self.tokens, self.uses = [], []
        self.ending = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(len(world.all) + 1)
        self.clients = [self.pool.submit(self.repeat, self.use, Roaming([n.http], timeout=1.5)) for n in world.all]
        self.clients.append(self.pool.submit(self.repeat, self.administer))

    def repeat(self, step, *arguments):
        while not self.ending.wait(PAUSE):
            with contextlib.suppress(Unanswered):
                step(*arguments)

    def administer(self):
        """An unanswered change may take effect at any time, so it is the last one for its principal."""
        name, rights = uuid.uuid4().hex, grants("revocations/")
        said = self.admin.ask("PUT", f"/v1/access/{name}", rights, self.as_admin)
        if random.random() < 0.3:
            self.administer_issuer(name)
        for method, verb, body in (("PUT", "", rights | {"token": "new"}), random.choice(LAST_CHANGES)):
            said = self.offer_and_revoke(Token(name, said["token"]), method, f"/v1/access/{name}{verb}", body)

    def offer_and_revoke(self, token, method, path, body):
        self.tokens.append(token)
        if not self.ending.wait(LIFE):
            token.used.wait(USE_SECONDS)
        self.admin.move_on()
        token.revocation_sent = now()
        said = self.admin.ask(method, path, body, self.as_admin)
        token.revoked = now()
        return said

    def administer_issuer(self, name):
        """It is refused while a member runs an older version, and once unanswered changes have left too many issuers."""
        path, keys = f"/v1/issuers/{name}", (Key(), Key())
        first, second = ({"issuer": name, "audience": "a", "keys": {"keys": [key.jwk()]},
                          "rules": [{"claims": {"sub": "s"}, "principal": name}]} for key in keys)
        if "code" in self.admin.ask("PUT", path, first, self.as_admin, refusals=("version", "not_found", "too_large")):
            return
        for key, method, body in (keys[0], "PUT", second), (keys[1], "DELETE", None):
            self.offer_and_revoke(Token(name, key.sign({"iss": name, "aud": "a", "sub": "s", "exp": 2**40})), method, path, body)

    def use(self, client):
        for token in self.tokens[-2:]:
            method, sent = random.choice(("PUT", "GET")), now()
            path = "/v1/kv/revocations/k" if method == "PUT" else "/v1/kv?prefix=revocations/"
            said = client.ask(method, path, headers=bearer(token.text), refusals=REFUSALS)
            self.uses.append(Use(token, f"{method} at {client.addresses[0]}", sent, now(), "code" in said))
            token.used.set()

    def warm_up(self):
        first = len(self.uses)

        def has_both():
            return all(any(map(must, self.uses[first:])) for must in (Use.must_fail, Use.must_succeed))

        wait_until(lambda: any(c.result() for c in self.clients if c.done()) or has_both(), "uses of a valid and a revoked token")

    def ask_to_end(self):
        self.ending.set()

    def end(self, _verdict):
        for client in self.clients:
            client.result()

    def kill(self):
        self.ending.set()
        self.pool.shutdown()
        with open(self.history, "w", encoding="ascii") as f:
            f.writelines(f"{use}\n" for use in self.uses)

    def judge(self, verdict, since_us, until_us, _goes_on):
        verdict.operations = len(self.uses)
        verdict.during = sum(since_us <= u.answered * 1e6 <= until_us for u in self.uses)
        if flaws := flaws_of(self.uses):
            verdict.flaws.append("\n".join(flaws))
