"""A client that writes its own keys, one request at a time, and remembers every version of them."""

import collections
import hashlib
import random
import zlib

from lone_node import NET_ERRORS


def digest(value, lease=None):
    return len(value), zlib.crc32(value.encode()), lease


class Client:
    """Each draw_* returns a request, the changes of keys that it makes, and the lease that it grants or ends."""

    def __init__(self, number, seed, stats):
        self.prefix, self.number, self.dice, self.stats = f"c{number}/", number, random.Random(seed), stats
        self.now = {}  # key: (revision, digest)
        self.versions = collections.defaultdict(list)  # key: [(revision, digest or None)]
        self.leases, self.revision, self.leases_granted = set(), 0, 0
        self.unanswered = None  # (changes, lease)
        self.wrong_answer = None
        self.writes_many_rows = False

    def draw_value(self, size):
        word = "<value>" + hashlib.shake_128(self.dice.randbytes(8)).hexdigest(min(size, 2999) // 2)
        return (word * (size // len(word) + 1))[-size:]

    def draw_small_key(self):
        n = self.dice.randrange(2000)
        return f"{self.prefix}s{n % 40:02}/key-{n:04}" + "x" * (1500 if n % 97 == 0 else n % 150)

    def draw_put(self):
        dice = self.dice
        small = self.draw_small_key(), dice.randint(10, 300)
        medium = f"{self.prefix}m/key-{dice.randrange(60)}", int(2 ** dice.uniform(7, 16))
        large = f"{self.prefix}b/key-{dice.randrange(2)}", dice.choice([1000000, dice.randint(100000, 1000000)])
        key, size = dice.choices([small, medium, large], [50, 63, 3])[0]
        value, lease = self.draw_value(size), dice.choice(sorted(self.leases)) if self.leases and dice.random() < 0.1 else None
        return ("PUT", "/v1/kv/" + key + (f"?lease={lease}" if lease else ""), value), {key: digest(value, lease)}, None

    def draw_batch(self):
        steps, changes = [], {}
        for key in sorted({self.draw_small_key() for _ in range(600 if self.writes_many_rows else self.dice.choice([3, 30, 120]))}):
            if key in self.now and self.dice.random() < 0.25:
                steps.append({"delete": {"key": key}})
                changes[key] = None
            else:
                value = self.draw_value(self.dice.randint(10, 160))
                steps.append({"put": {"key": key, "value": value}})
                changes[key] = digest(value)
        return ("POST", "/v1/batch", steps), changes, None

    def draw_delete(self):
        if not self.now:
            return self.draw_put()
        key = self.dice.choice(list(self.now))
        return ("DELETE", "/v1/kv/" + key), {key: None}, None

    def draw_prefix_delete(self):
        prefix = self.prefix + ("s" if self.dice.random() < 0.03 else f"s{self.dice.randrange(40):02}/")
        return ("DELETE", "/v1/kv?prefix=" + prefix), {key: None for key in self.now if key.startswith(prefix)}, None

    def draw_lease(self):
        if len(self.leases) < self.dice.randint(1, 5):
            self.leases_granted += 1
            lease = str(self.leases_granted * 10 + self.number)
            return ("POST", "/v1/leases", {"ttl": "24h", "id": lease}), {}, lease
        lease = self.dice.choice(sorted(self.leases))
        return ("DELETE", "/v1/leases/" + lease), {key: None for key, (_, value) in self.now.items() if value[2] == lease}, lease

    def draw(self):
        kinds = [self.draw_put, self.draw_batch, self.draw_delete, self.draw_prefix_delete, self.draw_lease]
        return self.dice.choices(kinds, [3, 24, 2, 0, 0] if self.writes_many_rows else [58, 24, 9, 3, 6])[0]()

    def apply(self, changes, revision):
        for key, value in changes.items():
            self.versions[key].append((revision, value))
            if value is None:
                del self.now[key]
            else:
                self.now[key] = (revision, value)
        if changes:
            self.revision = revision

    def run(self, api, stop):
        """Until a request fails."""
        while self.unanswered is None and not stop.is_set():
            request, changes, lease = self.draw()
            self.unanswered = changes, lease
            try:
                status, body = api.ask(*request)
            except NET_ERRORS:
                return
            if status >= 300:
                self.stats[f"answers with status {status}"] += 1
                if status < 500:
                    self.wrong_answer = f"{request[0]} {request[1][:80]}: {status} {body}"
                return
            if changes and body["revision"] <= self.revision:
                self.wrong_answer = f"revision {body['revision']} is given out again"
            self.apply(changes, body.get("revision"))
            self.leases ^= {lease} - {None}
            self.unanswered = None
            self.stats["acknowledged writes"] += 1

    def settle(self, api, leases):
        """A request without an answer may have taken effect, but only as a whole."""
        if self.unanswered:
            changes, lease = self.unanswered
            last = next(api.pages("/v1/history?limit=1&prefix=" + self.prefix, "changes"), {"revision": 0})["revision"]
            if last > self.revision:
                self.apply(changes, last)
            if lease and (lease in leases) != (lease in self.leases):
                self.leases ^= {lease}
            self.unanswered = None

    def keys_at(self, revision):
        found = {key: next((v for v in reversed(versions) if v[0] <= revision), (0, None)) for key, versions in self.versions.items()}
        return {key: version for key, version in found.items() if version[1]}

    def forget_before(self, floor):
        for versions in self.versions.values():
            while len(versions) > 1 and versions[1][0] <= floor:
                del versions[0]
