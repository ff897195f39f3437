"""What a stranger can say to a node's ports: frames between nodes, and the first flight of TLS."""

import contextlib
import hashlib
import hmac
import resource
import select
import socket
import ssl
import struct
import subprocess
import threading

from nodes import PATIENCE, free_port

MAGIC = b"holdfast"


def dial(address):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), PATIENCE)


def read_to_end(s):
    heard = b""
    with contextlib.suppress(ConnectionError):
        while part := s.recv(65536):
            heard += part
    return heard


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def frame(payload):
    length = struct.pack("<I", len(payload))
    return length + struct.pack("<I", crc32c(length + payload)) + payload


def hello(name, cluster=0, incarnation=4711, start=1, level=17):
    texts = b"".join(struct.pack("<I", len(text)) + text for text in (name.encode(), b"127.0.0.1:1", b"http://127.0.0.1:1", b"forged"))
    later = struct.pack("<IQBH", 0, 0, 0, level)
    return MAGIC + frame(struct.pack("<BHHQQQQQQ", 1, 1, 2, cluster, incarnation, start, 1, 0, 0) + texts + later)


def gone(index):
    return frame(struct.pack("<BQ", 13, index))


def append(sender, receiver, term):
    return frame(struct.pack("<BBQQQQQQI", 2, 5, sender, receiver, term, 0, 0, 0, 0))


def read_hello(stream):
    """A node's magic and hello, byte for byte."""
    head = stream.read(16)
    assert head.startswith(MAGIC), head
    return head + stream.read(struct.unpack_from("<I", head, 8)[0])


@contextlib.contextmanager
def insider(node, secret, *arguments):
    """openssl s_client on the peer port, with a secret. Yields the process."""
    identity = hmac.new(bytes.fromhex(secret), b"holdfast peer identity", hashlib.sha256).hexdigest()[:32]
    command = ["timeout", str(2 * PATIENCE), "openssl", "s_client", "-quiet", "-connect", node.peer, "-psk_identity", identity, "-psk", secret]
    with subprocess.Popen([*command, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.terminate()


def client_hello():
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), out, server_hostname="h").do_handshake()
    return out.read()


@contextlib.contextmanager
def half_handshakes(address, count, first_flight):
    """Connections that send this and nothing more. Yields their sockets."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        made = []
        for _ in range(count):
            made.append(stack.enter_context(dial(address)))
            with contextlib.suppress(ConnectionError):
                made[-1].sendall(first_flight)
        yield made


class Wiretap:
    """Passes connections from its own address on to `target`, which may change, and keeps all bytes."""

    def __init__(self, target):
        self.target = target
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.heard = {}  # socket: what came from it, in pieces; the dialer of a connection comes first
        self.partner = {}
        self.going = True
        self.thread = threading.Thread(target=self.relay)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.going = False
        self.thread.join()
        for s in (self.listener, *self.heard):
            s.close()

    def all_bytes(self):
        return b"".join(piece for pieces in list(self.heard.values()) for piece in pieces)

    def accept(self):
        near = self.listener.accept()[0]
        try:
            far = dial(self.target)
        except OSError:
            near.close()
            return
        self.partner.update({near: far, far: near})
        self.heard.update({near: [], far: []})

    def pass_on(self, s):
        with contextlib.suppress(OSError):
            if piece := s.recv(65536):
                self.heard[s].append(piece)
                self.partner[s].sendall(piece)
                return
        other = self.partner.pop(s)
        del self.partner[other]
        s.close()
        other.close()

    def relay(self):
        while self.going:
            for s in select.select([self.listener, *self.partner], [], [], 0.05)[0]:
                if s is self.listener:
                    self.accept()
                elif s in self.partner:
                    self.pass_on(s)
