"""Clients of HTTP/1.1 and gRPC that never wait, so that tests/bench/lockstep.py decides when the nodes see a request."""

import contextlib
import re
import socket
import struct

import h2.connection
import h2.events
import h2.settings

WINDOW = 1 << 30


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(**fields):
    """Encodes a message of protobuf. A field is named by its number: f1=b"key", f2=5."""
    encoded = b""
    for name, value in fields.items():
        tag = int(name[1:]) << 3
        encoded += varint(tag) + varint(value) if isinstance(value, int) else varint(tag | 2) + varint(len(value)) + value
    return encoded


class Caller:
    """One connection. A subclass has take(data), which adds to `answers`."""

    def __init__(self, node):
        self.socket = self.connect(node)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.answers = []

    def connect(self, node):
        host, port = node.http.split(":")
        return socket.create_connection((host, int(port)), timeout=60)

    def receive(self):
        self.socket.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while data := self.socket.recv(1 << 20):
                self.take(data)
            raise RuntimeError("a node has closed a connection")
        self.socket.settimeout(60)


class HttpCaller(Caller):
    unread = b""

    def send(self, method, path, body=b"", headers=""):
        length = f"Content-Length: {len(body)}\r\n" if body else ""
        self.socket.sendall(f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n{headers}{length}\r\n".encode() + body)

    def take(self, data):
        self.unread += data
        head, found, body = self.unread.partition(b"\r\n\r\n")
        if found and len(body) >= int(re.search(rb"(?i)content-length: (\d+)", head)[1]):
            if not head.startswith(b"HTTP/1.1 20"):
                raise RuntimeError(f"a request has failed: {self.unread[:500]}")
            self.answers.append(body)
            self.unread = b""


class GrpcCaller(Caller):
    scheme = "http"

    def __init__(self, node):
        super().__init__(node)
        self.h2, self.unread, self.unsent = h2.connection.H2Connection(), {}, []
        self.h2.initiate_connection()
        self.h2.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: WINDOW})
        self.h2.increment_flow_control_window(WINDOW)
        self.flush()

    def flush(self):
        while self.unsent and (room := min(self.h2.local_flow_control_window(self.unsent[0][0]), self.h2.max_outbound_frame_size)):
            stream, data, last = self.unsent.pop(0)
            self.h2.send_data(stream, data[:room], end_stream=last and len(data) <= room)
            if len(data) > room:
                self.unsent.insert(0, (stream, data[room:], last))
        if data := self.h2.data_to_send():
            self.socket.sendall(data)

    def open(self, method):
        """Returns a new stream. Its headers leave with its first message."""
        stream = self.h2.get_next_available_stream_id()
        target = {":method": "POST", ":scheme": self.scheme, ":path": f"/etcdserverpb.{method}", ":authority": "127.0.0.1"}
        self.h2.send_headers(stream, [*target.items(), ("content-type", "application/grpc"), ("te", "trailers")])
        return stream

    def send(self, stream, request, last=False):
        self.unsent.append((stream, struct.pack(">BI", 0, len(request)) + request, last))
        self.flush()

    def call(self, method, request):
        self.send(self.open(method), request, last=True)

    def take(self, data):
        for event in self.h2.receive_data(data):
            if isinstance(event, h2.events.DataReceived):
                unread = self.unread.get(event.stream_id, b"") + event.data
                while len(unread) >= 5 and len(unread) >= (end := 5 + int.from_bytes(unread[1:5], "big")):
                    self.answers.append(unread[5:end])
                    unread = unread[end:]
                self.unread[event.stream_id] = unread
            elif dict(getattr(event, "headers", ())).get(b"grpc-status", b"0") != b"0":
                raise RuntimeError(f"a call has failed: {event.headers}")
        self.flush()
