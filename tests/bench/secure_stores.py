"""Both stores as production clusters run them: mutual TLS on both ports, and access control by the client's certificate.

Each node also has a plain port, over which the benchmark sets up access and asks for the status. No measured request uses it.
"""

import contextlib
import functools
import os
import socket
import ssl

import h2.exceptions
import requests
from callers import GrpcCaller, message
from stores import Etcd, Holdfast, encoded

from credentials import Authority
from nodes import PATIENCE, TOKEN, free_port
from principals import Access

CLIENT = "application"
FIRST_KEY = b"bench/00000000"


class TlsCaller(GrpcCaller):
    scheme = "https"

    def __init__(self, connection):
        self.connection = connection
        super().__init__(None)

    def connect(self, _):
        return self.connection


class WithCertificate:
    def issue_client(self, authority):
        certificate = authority.issue(CLIENT)
        self.client_flags = ("-cert", certificate)
        self.context = authority.client(certificate)
        self.context.set_alpn_protocols(["h2"])

    def reads(self, node, seconds):
        """By gRPC, because etcd's gateway takes no certificate for a user."""
        host, port = self.url(node).removeprefix("https://").split(":")
        with contextlib.suppress(OSError, RuntimeError, ssl.SSLError, h2.exceptions.ProtocolError):
            with self.context.wrap_socket(socket.create_connection((host, int(port)), seconds), server_hostname=host) as connection:
                caller = TlsCaller(connection)
                caller.call("KV/Range", message(f1=FIRST_KEY))
                while not caller.answers and (data := connection.recv(1 << 20)):
                    caller.take(data)
                return any(FIRST_KEY in answer for answer in caller.answers)
        return False


class SecureHoldfast(WithCertificate, Holdfast):
    def __init__(self, name="holdfast", is_admin=False, **options):
        super().__init__(name, tls="certificates", **options)
        self.is_admin, self.token = is_admin, ""
        self.options |= {"http_tls_clients": "require", "http_tls_client_ca": self.protect.https.path}
        self.issue_client(self.protect.https)

    def __enter__(self):
        with contextlib.ExitStack() as undo:
            super().__enter__()
            undo.push(self)
            self.access = Access(self.leader())
            self.token = os.environ[TOKEN]
            self.access.principal(CLIENT, "", certificate=CLIENT, admin=self.is_admin)
            self.access.switch(True)
            undo.pop_all()
        return self

    def leader(self):
        os.environ[TOKEN] = self.token  # another cluster may have put its own there
        return super().leader()

    def url(self, node):
        return f"https://{node.https}"


class SecureEtcd(WithCertificate, Etcd):
    def __init__(self, count=3, is_admin=False):
        super().__init__(count)
        self.is_admin = is_admin
        self.peers = {name: peer.replace("http:", "https:") for name, peer in self.peers.items()}
        self.https = {node: f"https://127.0.0.1:{free_port()}" for node in self.names}
        authority = Authority(self)
        own = authority.issue("127.0.0.1")
        flags = f"cert-file={own}", f"key-file={own}", f"trusted-ca-file={authority.path}", "client-cert-auth"
        self.command = self.command + [f"--{side}{flag}" for side in ("", "peer-") for flag in flags]
        self.issue_client(authority)

    def __enter__(self):
        everything = {"permType": "READWRITE", "key": encoded("\0"), "range_end": encoded("\0")}
        steps = [("role/add", {"name": CLIENT}), ("role/grant", {"name": CLIENT, "perm": everything}), ("role/add", {"name": "root"})]
        for name in CLIENT, "root":
            steps += [("user/add", {"name": name, "options": {"no_password": True}}), ("user/grant", {"user": name, "role": name})]
        steps += [("user/grant", {"user": CLIENT, "role": "root"})] * self.is_admin
        with contextlib.ExitStack() as undo:
            super().__enter__()
            undo.push(self)
            for path, body in *steps, ("enable", {}):
                requests.post(f"{self.leader()}/v3/auth/{path}", json=body, timeout=PATIENCE).raise_for_status()
            undo.pop_all()
        return self

    def client_side(self, node):
        return f"--listen-client-urls {node},{self.https[node]} --advertise-client-urls {self.https[node]}"

    def url(self, node):
        return self.https[node]


def kinds_of_store(arguments, is_admin=False):
    """What makes a cluster of Holdfast, and one of etcd."""
    secure = tuple(functools.partial(store, is_admin=is_admin) for store in (SecureHoldfast, SecureEtcd))
    return secure if arguments.secure else (Holdfast, Etcd)
