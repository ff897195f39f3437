"""Blanks at the ends of a header's value are ignored in both versions of HTTP."""

import os

import h2.events
from forger import dial
from http2_test import Client, Curl

HEADERS = [
    ("content-type", "text/plain;", 201),
    ("content-type", "", 201),
    ("if-none-match", "*", 201),
    ("if-match", '"1"', 412),
    ("if-match", "", 400),
]


def test_blanks_at_the_ends_of_a_header_count_as_in_http1(nodes):
    node = nodes.node().start()
    curl = Curl(node)
    assert curl.ask("/v1/kv/a", "-H", "Authorization: Bearer ", "-H", "X-Request-Id: 1  ", data=b"1")[0] == 201

    def over_http2(key, headers):
        with Client(node) as client:
            client.h2.config.normalize_outbound_headers = client.h2.config.validate_outbound_headers = False
            stream = client.begin("PUT", key, *headers, body=b"2")
            return int(dict(client.wait(h2.events.ResponseReceived, stream).headers)[b":status"])

    def over_http1(key, headers):
        lines = "".join(f"{name}:{value}\r\n" for name, value in headers)
        with dial(node.http) as connection, connection.makefile("rb") as answer:
            connection.sendall(f"PUT {key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n{lines}\r\n2".encode())
            return int(answer.readline().split()[1])

    for number, (name, value, status) in enumerate(HEADERS):
        for shape, padded in enumerate((f"{value} ", f" {value}", f"\t{value}\t ")):
            first, second = (f"/v1/kv/{version}/{number}/{shape}" for version in (1, 2))
            assert over_http1(first, [(name, padded)]) == over_http2(second, [(name, padded)]) == status, (name, padded)
            types = {curl.ask(key, "-o", os.devnull, "-D", "-")[1].split(b"content-type:")[1].split(b"\r")[0] for key in (first, second)}
            assert len(types) == 1
