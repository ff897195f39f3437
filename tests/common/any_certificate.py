"""Certificates of any form, also those that a library would refuse to make. credentials.py makes the usual ones.

    ca = Certificate(name(O="acme"), is_ca=True)
    Certificate(name(O="acme"), issuer=ca, names=["DNS:localhost"], usage=["keyEncipherment"]).pem()
"""

import base64
import dataclasses
import functools
import hashlib
import ipaddress
import time

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa

PRINTABLE, UTF8, IA5 = 0x13, 0x0C, 0x16
ATTRIBUTES = {"CN": "2.5.4.3", "O": "2.5.4.10", "email": "1.2.840.113549.1.9.1"}
USAGES = ["digitalSignature", "nonRepudiation", "keyEncipherment", "dataEncipherment", "keyAgreement", "keyCertSign", "cRLSign"]
PURPOSES = {"server": "1.3.6.1.5.5.7.3.1", "client": "1.3.6.1.5.5.7.3.2", "code": "1.3.6.1.5.5.7.3.3", "any": "2.5.29.37.0"}
KEYS = {
    "P-256": lambda: ec.generate_private_key(ec.SECP256R1()),
    "secp256k1": lambda: ec.generate_private_key(ec.SECP256K1()),
    "Ed25519": ed25519.Ed25519PrivateKey.generate,
    "RSA": lambda: rsa.generate_private_key(65537, 2048),
    "RSA-1024": lambda: rsa.generate_private_key(65537, 1024),
}
# The last numbers in the identifiers of signatures with ECDSA and with RSA.
DIGESTS = {"SHA1": ("1", "5"), "SHA224": ("3.1", "14"), "SHA256": ("3.2", "11"), "SHA384": ("3.3", "12")}


def der(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes(2, "big").lstrip(b"\0")
    return bytes([tag]) + (bytes([len(body)]) if len(body) < 128 else bytes([128 + len(size)]) + size) + body


def sequence(*parts):
    return der(0x30, *parts)


def integer(value, tag=2):
    return der(tag, value.to_bytes(value.bit_length() // 8 + 1, "big", signed=True))


def oid(text):
    first, second, *rest = map(int, text.split("."))
    numbers = 40 * first + second, *rest
    groups = [n >> shift & 127 | (128 if shift else 0) for n in numbers for shift in (21, 14, 7, 0) if n >> shift or not shift]
    return der(6, bytes(groups))


def bits(positions):
    return der(3, bytes([7 - max(positions), sum(128 >> n for n in positions)]))


def name(tag=UTF8, **attributes):
    parts = (sequence(oid(ATTRIBUTES[kind]), der(IA5 if kind == "email" else tag, text.encode())) for kind, text in attributes.items())
    return sequence(*(der(0x31, part) for part in parts))


def general_name(text):
    """As OpenSSL spells it, such as DNS:localhost or IP:10.0.0.0/8. DIR:acme is the subject O=acme."""
    kind, value = text.split(":", 1)
    if kind == "IP" and "/" in value:
        network = ipaddress.ip_network(value)
        return der(0x87, network.network_address.packed, network.netmask.packed)
    if kind == "IP":
        return der(0x87, ipaddress.ip_address(value).packed)
    return der(0xA4, name(O=value)) if kind == "DIR" else der({"email": 0x81, "DNS": 0x82, "URI": 0x86}[kind], value.encode())


def extension(identifier, value, critical=False):
    return sequence(oid(identifier), der(1, b"\xff") * critical, der(4, value))


def netscape_type(kind, critical=False):
    return extension("2.16.840.1.113730.1.1", bits([{"client": 0, "server": 1, "email": 2}[kind]]), critical)


def name_constraints(permitted=(), excluded=(), critical=True):
    trees = (der(tag, *(sequence(general_name(n)) for n in names)) for tag, names in ((0xA0, permitted), (0xA1, excluded)) if names)
    return extension("2.5.29.30", sequence(*trees), critical)


def policy_constraints(needs_policy=False):
    return extension("2.5.29.36", sequence(integer(0, 0x80 if needs_policy else 0x81)), True)


class Key:
    def __init__(self, kind="P-256"):
        self.kind, self.private = kind, KEYS[kind]()
        self.public = self.private.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        self.id = hashlib.sha256(self.public).digest()[:20]
        form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        self.pem = self.private.private_bytes(*form).decode()

    def algorithm(self, digest):
        if self.kind == "Ed25519":
            return sequence(oid("1.3.101.112"))
        if self.kind.startswith("RSA"):
            return sequence(oid("1.2.840.113549.1.1." + DIGESTS[digest][1]), der(5))
        return sequence(oid("1.2.840.10045.4." + DIGESTS[digest][0]))

    def sign(self, data, digest):
        if self.kind == "Ed25519":
            return self.private.sign(data)
        if self.kind.startswith("RSA"):
            return self.private.sign(data, padding.PKCS1v15(), getattr(hashes, digest)())
        return self.private.sign(data, ec.ECDSA(getattr(hashes, digest)()))


@dataclasses.dataclass(eq=False)
class Certificate:
    """Without an issuer, it signs itself."""

    subject: bytes
    issuer: "Certificate" = None
    key: Key = dataclasses.field(default_factory=Key)
    is_ca: bool = None  # None: no basic constraints
    path_length: int = None
    usage: list = ()
    purposes: list = ()
    names: list = ()
    more: list = ()  # further extensions
    has_key_id: bool = True
    issuer_id: str = None  # "key", "other key", "serial" or "other serial"
    serial: int = 1
    days: tuple = (-30, 90)
    digest: str = "SHA256"
    version: int = 3
    issuer_name: bytes = None  # in the place of the issuer's subject
    signer: Key = None  # in the place of the issuer's key

    def extensions(self, issuer):
        if self.is_ca is not None:
            limit = b"" if self.path_length is None else integer(self.path_length)
            yield extension("2.5.29.19", sequence(der(1, b"\xff") * self.is_ca, limit), True)
        if self.usage:
            yield extension("2.5.29.15", bits([USAGES.index(u) for u in self.usage]), True)
        if self.purposes:
            yield extension("2.5.29.37", sequence(*(oid(PURPOSES[p]) for p in self.purposes)))
        if self.names:
            yield extension("2.5.29.17", sequence(*map(general_name, self.names)), self.subject == name())
        if self.has_key_id:
            yield extension("2.5.29.14", der(4, self.key.id))
        if self.issuer_id:
            parts = [der(0x80, bytes(20) if self.issuer_id == "other key" else issuer.key.id)]
            if "serial" in self.issuer_id:
                parts += der(0xA1, der(0xA4, (issuer.issuer or issuer).subject)), integer(issuer.serial + ("other" in self.issuer_id), 0x82)
            yield extension("2.5.29.35", sequence(*parts))
        yield from self.more

    @functools.cache
    def pem(self):
        issuer = self.issuer or self
        signer = self.signer or issuer.key
        algorithm = signer.algorithm(self.digest)
        dates = (der(0x17, time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + n * 86400)).encode()) for n in self.days)
        extensions = list(self.extensions(issuer)) if self.version == 3 else []
        signed = sequence(der(0xA0, integer(2)) * (self.version == 3), integer(self.serial), algorithm, self.issuer_name or issuer.subject,
                          sequence(*dates), self.subject, self.key.public, der(0xA3, sequence(*extensions)) * bool(extensions))
        text = base64.encodebytes(sequence(signed, algorithm, der(3, b"\0", signer.sign(signed, self.digest)))).decode()
        return f"-----BEGIN CERTIFICATE-----\n{text}-----END CERTIFICATE-----\n"

    def twins(self, stranger):
        """The same contents, signed by its own key and by that of a stranger."""
        return dataclasses.replace(self, signer=self.key), dataclasses.replace(self, signer=stranger)


def chain_file(chain):
    """The text of a file with the certificates, and the key of the first."""
    return "".join(c.pem() for c in chain) + chain[0].key.pem
