"""Unusual requests that RFC 9110 and RFC 9112 allow."""

from raw_http import ask, connect, get, head, read_answer

PUT, CHUNKED = ("PUT /v1/kv/a HTTP/1.1", "Host: h"), "Transfer-Encoding: chunked"
CHUNKS = b"2\r\nab\r\n0\r\n\r\n"
OPEN, CLOSED = True, False

# Each request that is answered 200 stores "ab". The last column: does the connection take another request?
CASES = {
    "trailers": (head(*PUT, CHUNKED, "Trailer: X-Sum") + b"2\r\nab\r\n0\r\nX-Sum: 1\r\nContent-Digest:\r\n\r\n", 200, OPEN),
    "a request as a trailer": (head(*PUT, CHUNKED) + b"2\r\nab\r\n0\r\nGET / HTTP/1.1\r\n\r\n", 400, CLOSED),
    "a condition as a trailer": (head(*PUT, CHUNKED) + b'2\r\nab\r\n0\r\nif-match: "1"\r\n\r\n', 400, CLOSED),
    "trailers without end": (head(*PUT, CHUNKED) + b"2\r\nab\r\n0\r\n" + b"X: y\r\n" * 6000, 431, CLOSED),
    "blanks in extensions": (head(*PUT, CHUNKED) + b'2 \t; a = "b;\\"" ;c\r\nab\r\n0 ;d\r\n\r\n', 200, OPEN),
    "a long extension": (head(*PUT, CHUNKED) + b"2;a=" + b"b" * 5000 + b"\r\nab\r\n0\r\n\r\n", 200, OPEN),
    "leading zeros": (head(*PUT, CHUNKED) + b"0" * 30 + b"2\r\nab\r\n000\r\n\r\n", 200, OPEN),
    "empty elements of a coding": (head(*PUT, "Transfer-Encoding: , chunked ,") + CHUNKS, 200, CLOSED),
    "a tab after a length": (head(*PUT, "Content-Length:\t002\t") + b"ab", 200, OPEN),
    "a list of expectations": (head(*PUT, "Expect: 100-Continue, 100-continue,", "Content-Length: 2") + b"ab", 200, OPEN),
    "no expectation": (head(*PUT, "Expect:", "Content-Length: 2") + b"ab", 200, OPEN),
    "close in a list": (head(*PUT, "Connection: TE", "Connection: x,Close\t, y", "Content-Length: 2") + b"ab", 200, CLOSED),
    "close wins": (head("PUT /v1/kv/a HTTP/1.0", "Connection: keep-alive, close", "Content-Length: 2") + b"ab", 200, CLOSED),
    "a header for proxies": (head("PUT /v1/kv/a HTTP/1.0", "Proxy-Connection: keep-alive", "Content-Length: 2") + b"ab", 200, CLOSED),
    "an upgrade with a body": (head(*PUT, "Connection: Upgrade", "Upgrade: h2c", CHUNKED) + CHUNKS, 200, OPEN),
    "a later minor version": (head("PUT /v1/kv/a HTTP/1.2", "Host: h", CHUNKED) + CHUNKS, 200, OPEN),
    "empty lines first": (b"\r\n\r\n" + head(*PUT, CHUNKED) + CHUNKS, 200, OPEN),
    "a stray CR first": (b"\r" + head(*PUT, CHUNKED) + CHUNKS, 200, OPEN),
    "a whole URL": (head("PUT HTTP://[::1]:1/v1/kv/a HTTP/1.1", "Host:", CHUNKED) + CHUNKS, 200, OPEN),
    "the host of a URL counts": (head("PUT http://g/v1/kv/a HTTP/1.1", "Host: h", "Origin: http://g", CHUNKED) + CHUNKS, 200, OPEN),
    "a URL without a path": (head("PUT http://h HTTP/1.1", "Host: h"), 405, OPEN),
    "a path in the query of a URL": (head("PUT http://h?x=/v1/kv/a HTTP/1.1", "Host: h", CHUNKED) + CHUNKS, 405, OPEN),
    "the whole server": (head("OPTIONS * HTTP/1.1", "Host: h"), 405, OPEN),
    "an unknown method": (head("QUERY /v1/kv/a HTTP/1.1", "Host: h", "Content-Length: 2") + b"ab", 405, OPEN),
}


def outcome(node, request):
    ask(node, head(*PUT, "Content-Length: 0"))
    with connect(node) as s, s.makefile("rb") as stream:
        s.sendall(request + get("/livez"))
        status, headers, _ = read_answer(stream)
        stays = headers.get("connection") != "close"
        if stays:
            assert read_answer(stream)[0] == 200
    assert ask(node, get("/v1/kv/a"))[2] == (b"ab" if status == 200 else b"")
    return status, stays


def test_valid_requests_are_understood(nodes):
    node = nodes.node().start()
    found = {name: outcome(node, request) for name, (request, _, _) in CASES.items()}
    assert {name: got for name, got in found.items() if got != CASES[name][1:]} == {}


def test_a_refusal_after_head_has_its_body(nodes):
    with connect(nodes.node().start()) as s, s.makefile("rb") as stream:
        s.sendall(head("HEAD /livez HTTP/1.1", "Host: h") + head("GET /livez HTTP/1.1"))
        assert b"exactly one Host" in stream.read()


def test_a_request_line_without_a_version_is_told_so(nodes):
    node = nodes.node().start()
    for request in (head("GET /a\tb"), head("GET /livez\tHTTP/1.1", "Host: h"), head("GET /livez", "Host:\th"), head("GET /livez")):
        status, _, body = ask(node, request)
        assert status == 400 and b"HTTP/1.1" in body and b"#" not in body, request
