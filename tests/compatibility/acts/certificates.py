"""The files of a cluster with TLS on both ports, and the key of its JWTs."""

import datetime
import os
import ssl

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from credentials import PEM, Authority, subject, write_private
from nodes import read_text

DAY = datetime.timedelta(days=1)


def write_new_key(path, before=lambda key: ""):
    key = ec.generate_private_key(ec.SECP256R1())
    pem = key.private_bytes(PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption())
    return write_private(path, before(key) + pem.decode())


def serial_of(pem):
    return x509.load_pem_x509_certificate(pem.encode()).serial_number


class Certificates:
    def __init__(self, nodes, with_crl):
        self.nodes, self.authority, self.revoked = nodes, Authority(nodes), []
        self.next_authority = Authority(nodes)
        self.for_members, self.for_clients, self.crl = (os.path.join(nodes.directory, name) for name in ("members.ca", "clients.ca", "crl"))
        self.with_crl = with_crl
        write_private(self.for_clients, self.authority.pem + self.next_authority.pem)
        self.trust(self.authority)
        self.issue_from(self.authority)

    def trust(self, *authorities):
        write_private(self.for_members, "".join(authority.pem for authority in authorities))

    def issue_from(self, authority):
        """etcd's gateway refuses a certificate with a common name while access control is on, so `nameless` has none."""
        def certificate(key):
            now, name = datetime.datetime.utcnow(), x509.Name([x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "clients")])
            serial = x509.random_serial_number()
            made = x509.CertificateBuilder(subject(authority.name), name, key.public_key(), serial, now - DAY, now + DAY)
            return made.sign(authority.key, hashes.SHA256()).public_bytes(PEM).decode()

        self.authority, self.nameless = authority, write_new_key(authority.path + ".nameless", certificate)
        self.context = self.context_of(self.nameless)
        self.revoke()

    def context_of(self, certificate):
        context = ssl.create_default_context(cafile=self.for_clients)
        context.load_cert_chain(certificate)
        return context

    def issue(self, name):
        return self.authority.issue(name)

    def renew(self, member):
        """Returns the new serial number."""
        return serial_of(read_text(self.authority.issue(member.id, "127.0.0.1", path=member.data + ".pem")))

    def revoke(self, *certificates):
        now = datetime.datetime.utcnow()
        self.revoked += [x509.RevokedCertificateBuilder(serial_of(read_text(path)), now - DAY).build() for path in certificates]
        made = x509.CertificateRevocationListBuilder(subject(self.authority.name), now - DAY, now + DAY, [], self.revoked)
        with open(self.crl + ".new", "wb") as f:
            f.write(made.sign(self.authority.key, hashes.SHA256()).public_bytes(serialization.Encoding.DER))
        os.rename(self.crl + ".new", self.crl)

    def flags(self, member):
        own = member.data + ".pem"
        flags = [f"cert-file={own}", f"key-file={own}", f"trusted-ca-file={self.for_members}", "client-cert-auth"]
        revocation = [f"--client-crl-file={self.crl}", f"--peer-crl-file={self.crl}"] * self.with_crl
        return [f"--{port}{flag}" for port in ("", "peer-") for flag in flags] + revocation
