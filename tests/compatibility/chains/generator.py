"""Draws chains of certificates. Most choices are harmless, so that a chain has few flaws, and each flaw decides some verdict."""

import dataclasses
import functools
import random

from any_certificate import PRINTABLE, UTF8, Certificate, Key, der, extension, name, name_constraints, netscape_type, policy_constraints

NAMES = ["DNS:a.example.com", "DNS:A.Example.COM", "DNS:example.com", "DNS:b.a.example.com", "DNS:badexample.com", "DNS:localhost",
         "DNS:a_b.example.com", "IP:127.0.0.1", "IP:10.1.2.3", "IP:::1", "email:me@example.com", "email:Me@a.example.com",
         "URI:spiffe://example.com/etcd", "URI:https://a.example.com:2379/x"]
ODD_NAMES = ["DNS:*.example.com", "DNS:a.example.com.", "DNS:a..example.com", "DNS:é.example.com", "URI:urn:etcd", "URI:https://10.1.2.3/",
             "URI:https://me@a.example.com/", "URI:https://example.com./", "email:nobody"]
CONSTRAINTS = ["DNS:example.com", "DNS:example.com", "DNS:.example.com", "DNS:a.example.com", "DNS:localhost", "DNS:other.org",
               "IP:127.0.0.0/8", "IP:10.0.0.0/15", "IP:::/0", "email:example.com", "email:.example.com", "email:me@example.com",
               "URI:example.com", "URI:.example.com"]
LEAF_USAGES = [[], ["digitalSignature"], ["digitalSignature", "keyEncipherment"], ["keyEncipherment", "dataEncipherment"],
               ["nonRepudiation"], ["keyAgreement"], ["keyCertSign"]]
PURPOSES = [["server", "client"], ["server", "client"], ["any"], ["any", "code"], ["server"], ["client"], ["code"]]


@functools.cache
def key_of(kind, _number):
    return Key(kind)


@dataclasses.dataclass
class Case:
    role: str  # of the first certificate in `shown`
    trusted: list
    shown: list
    traits: set  # the rare choices, which may explain a difference

    def twins(self):
        """The first certificate is forged: with its own key, or with a foreign one that is of the kind of its issuer's."""
        leaf = self.shown[0]
        issuer = leaf.issuer or leaf
        own, foreign = leaf.twins(key_of(issuer.key.kind, "stranger"))
        if issuer.key is leaf.key:
            own = dataclasses.replace(leaf, key=key_of(leaf.key.kind, "other"), issuer=None)
        return [[twin, *self.shown[1:]] for twin in (own, foreign)]


class Drawing(random.Random):
    def __init__(self, seed):
        super().__init__(seed)
        self.traits = set()

    def chance(self, percent, trait=None):
        happens = self.random() * 100 < percent
        if happens and trait:
            self.traits.add(trait)
        return happens

    def subject(self, issuer, level):
        if issuer and self.chance(30):
            return issuer.subject
        if self.chance(1, "odd encoding"):
            return name(PRINTABLE, CN=f"no_{level}")
        choices = [{"CN": f"level {level}"}, {"O": "acme", "CN": f"etcd{level}.node"}, {"CN": f"n{level}.example.com"},
                   {"CN": f"n{level}", "email": self.choice(["me@other.org", "nobody"])}]
        return name() if self.chance(4) else name(self.choice([UTF8, PRINTABLE]), **self.choice(choices))

    def certificate(self, issuer, level, kind):
        if self.chance(8):
            kind = self.choice(["P-256", "Ed25519", "RSA"])
        if self.chance(0.7, "weak key"):
            kind = "RSA-1024"
        c = Certificate(self.subject(issuer, level), issuer, key_of(kind, level), has_key_id=self.chance(70), serial=level + 1, more=[])
        c.issuer_id = self.choice([None, None, None, "key", "key", "serial"] + ["other key", "other serial"] * bool(issuer))
        if self.chance(1.5):
            c.days = self.choice([(-30, -1), (1, 30)])
        if self.chance(5):
            c.digest = self.choice(["SHA384", "SHA384", "SHA1"])
        if self.chance(0.7, "rare algorithm"):
            c.digest = "SHA224"
        if self.chance(0.7, "odd encoding"):
            c.serial = -5
        if self.chance(3):
            c.more.append(extension("1.3.6.1.4.1.99999.1", der(5), critical=self.chance(30)))
        if self.chance(0.7, "odd encoding"):
            c.more += [extension("1.3.6.1.4.1.99999.2", der(5))] * 2
        if issuer and b"level" in issuer.subject and self.chance(3, "other spelling"):
            c.issuer_name = issuer.subject.replace(b"level", b"LEVEL")
        return c

    def authority(self, issuer, level, kind):
        c = self.certificate(issuer, level, kind)
        c.is_ca, c.usage = True, self.choice([[], ["keyCertSign", "cRLSign"], ["digitalSignature", "keyCertSign"]])
        if self.chance(0.7, "rare algorithm"):
            c.key = key_of("secp256k1", level)
        if self.chance(2):
            c.is_ca = False
        elif self.chance(2, "no basic constraints"):
            c.is_ca = None
        elif self.chance(20):
            c.path_length = self.choice([0, 1, 2])
        if self.chance(2):
            c.usage = ["digitalSignature"]
        if self.chance(12):
            c.purposes = self.choice(PURPOSES)
        if self.chance(8):
            c.names = [self.choice(NAMES)]
        if self.chance(25):
            counts = self.choice([(1, 0), (3, 0), (5, 0), (0, 1), (0, 2), (3, 1)])
            permitted, excluded = (self.sample(CONSTRAINTS, count) for count in counts)
            if self.chance(10, "constraint on subjects"):
                self.choice([permitted, excluded]).append("DIR:acme")
            c.more.append(name_constraints(permitted, excluded, self.chance(60)))
        if self.chance(2, "policies"):
            c.more.append(policy_constraints(self.chance(50)))
        if self.chance(3, "version 1" if issuer else None):
            c.version = 1
        return c

    def leaf(self, issuer, level, kind):
        c = self.certificate(issuer, level, kind)
        c.is_ca, c.usage = self.choice([None, False, False, True]), self.choice(LEAF_USAGES)
        c.purposes = self.choice(PURPOSES) if self.chance(60) else []
        c.names = self.sample(NAMES, self.choice([0, 1, 1, 2, 3]))
        if self.chance(10, "odd name"):
            c.names.append(self.choice(ODD_NAMES))
        if self.chance(12):
            c.more.append(netscape_type(self.choice(["server", "client", "email"]), self.chance(15, "critical nsCertType")))
        if issuer and issuer.key.kind != "secp256k1" and self.chance(2, "one key"):
            c.key = issuer.key
        if self.chance(3):
            c.version = 1
        return c

    def case(self):
        kind, path = self.choice(["P-256", "P-256", "Ed25519"]), []
        for level in range(self.choice([0] + [1] * 10 + [2] * 7 + [3] * 3)):
            path.append(self.authority(path[-1] if path else None, level, kind))
        path.append(self.leaf(path[-1] if path else None, len(path), kind))
        trusted, others = [path[0]], path[-2:0:-1]
        if self.chance(10):
            trusted = [self.choice(path)]
        if self.chance(20) and len(path) > 1:
            others.append(path[0])
        if self.chance(4) and others:
            others.pop(0)
        if self.chance(15):
            self.shuffle(others)
        if self.chance(15):  # the CA was replaced by one of the same name, or renewed
            change = self.choice([{"key": key_of(kind, "new")}, {"serial": 77}, {"days": (-60, -31)}])
            trusted.insert(self.choice([0, 1]), dataclasses.replace(trusted[0], **change))
        if self.chance(2):
            trusted = [dataclasses.replace(path[0], key=key_of(kind, "new"))]
        if any(a.subject == b.subject for a, b in zip(path, path[1:-1])):
            self.traits.add("CA with its issuer's subject")
        return Case(self.choice(["client", "server"]), trusted, [path[-1], *others], self.traits)


def draw(seed):
    return Drawing(seed).case()
