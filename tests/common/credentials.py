"""Secrets and certificates for the nodes of a test. Each function writes a node's files and sets its options, so a second
call prepares a reload.

    authority = Authority(nodes)
    nodes.cluster(3, lambda n: with_https(with_secrets(n, secret), authority))
"""

import datetime
import ipaddress
import os
import secrets
import ssl

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from nodes import free_port

PEM = serialization.Encoding.PEM
SIGNS_CERTIFICATES = x509.KeyUsage(*[False] * 5, key_cert_sign=True, crl_sign=True, encipher_only=False, decipher_only=False)


def write_private(path, text):
    """Renames it into place, so that a node that starts meanwhile reads all of it. Returns the path."""
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as f:
        f.write(text)
    os.rename(path + ".new", path)
    return path


def new_secret():
    return secrets.token_hex(32)


def alternative_name(name):
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def subject(name):
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])


class Authority:
    def __init__(self, nodes):
        self.name = "authority-" + secrets.token_hex(4)
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.pem = self.sign(self.name, self.key, 3650, x509.BasicConstraints(ca=True, path_length=None))
        self.path = write_private(os.path.join(nodes.directory, self.name), self.pem)

    def sign(self, name, key, days, *extensions):
        now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)
        made = x509.CertificateBuilder().subject_name(subject(name)).issuer_name(subject(self.name))
        made = made.public_key(key.public_key()).serial_number(x509.random_serial_number())
        made = made.not_valid_before(now - 30 * day).not_valid_after(now + days * day)
        # From Python 3.13 on, a client demands the identifiers of the keys, and an authority's two critical extensions.
        made = made.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        made = made.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), critical=False)
        for extension in extensions:
            is_authority = isinstance(extension, x509.BasicConstraints) and extension.ca
            made = made.add_extension(extension, critical=is_authority)
            if is_authority:
                made = made.add_extension(SIGNS_CERTIFICATES, critical=True)
        return made.sign(self.key, hashes.SHA256()).public_bytes(PEM).decode()

    def issue(self, *names, days=90, path=None, extensions=()):
        """Writes a certificate and its key into one file, and returns the path. With negative days it has expired."""
        key = ec.generate_private_key(ec.SECP256R1())
        text = self.sign(names[0], key, days, x509.SubjectAlternativeName(map(alternative_name, names)), *extensions)
        text += key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()
        return write_private(path or f"{self.path}.{secrets.token_hex(4)}", text)

    def client(self, certificate=None):
        """The context of a client that trusts this authority, and notices a missing close_notify."""
        context = ssl.create_default_context(cafile=self.path)
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        if certificate:
            context.load_cert_chain(certificate)
        return context


def with_secrets(node, *lines):
    node.options["peer-secret-file"] = write_private(node.data + ".secret", "".join(line + "\n" for line in lines))
    return node


def with_certificate(node, authority, *also_trusted, name=None, **how):
    own = authority.issue(name or node.id, path=node.data + ".peer", **how)
    trusted = write_private(node.data + ".ca", "".join(a.pem for a in (authority, *also_trusted)))
    node.options.update({"peer-tls-certificate": own, "peer-tls-key": own, "peer-tls-ca": trusted})
    if name:
        node.options["peer-tls-names"] = name  # otherwise the node would not start
    return node


def with_https(node, authority, **how):
    """The node gets a second listener, node.https. Loads use that one."""
    host = node.http.split(":")[0]
    node.https = node.https or f"{host}:{free_port()}"
    own = authority.issue(host, path=node.data + ".https", **how)
    node.options.update({"http-tls-certificate": own, "http-tls-key": own, "cluster-tls-ca": authority.path})
    return node


class Protection:
    """TLS on both ports of a cluster: between the nodes with a "secret" or with "certificates"."""

    KINDS = ("secret", "certificates")

    def __init__(self, nodes, kind):
        self.give = with_secrets if kind == "secret" else with_certificate
        self.make = new_secret if kind == "secret" else lambda: Authority(nodes)
        self.trusted = [self.make()]
        self.https = Authority(nodes)

    def __call__(self, node):
        return with_https(self.give(node, *self.trusted), self.https)

    def rotate(self, cluster, reload):
        """The three rounds of docs/operate/RUNBOOKS.md "Replace the secret". Each node also gets new certificates in each round."""
        old, new = self.trusted[0], self.make()
        for self.trusted in ([old, new], [new, old], [new]):
            for node in cluster:
                reload(self(node))
