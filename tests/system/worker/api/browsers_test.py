"""Requests with the headers that browsers send. in_chromium_test.py has a real browser."""

from api_client import Api
from raw_http import connect, get, head, read_answer

FRIEND = "https://friend.example"


def test_a_stored_page_may_load_nothing_and_a_prefetch_changes_nothing(nodes):
    api = Api(nodes.node().start())
    api("PUT /v1/kv/page", '<img src="/del?key=page">', 201, Content_Type="text/html")
    for header in ({"Sec_Purpose": "prefetch;prerender"}, {"Purpose": "prefetch"}, {"X_moz": "prefetch"}):
        api.ask("GET /del?key=page", status=403, **header)
        for path in ("/v1/kv/page", "/get?key=page", "/key/page", "/key?key=page", "/keys/page/"):
            policy = api.ask(f"GET {path}", **header).headers["Content-Security-Policy"]
            assert {"sandbox", "default-src 'none'"} <= set(policy.split("; "))


def test_pages_of_other_sites_change_nothing(nodes):
    api = Api(nodes.node(http_origins=FRIEND).start())
    renew = f"POST /v1/leases/{api.grant()}/renew"
    for headers in ({"Origin": "https://evil.example"}, {"Sec_Fetch_Site": "cross-site"}, {"Host": "rebound.example"}):
        for line, body in (("PUT /v1/kv/k", "v"), ("GET /set?key=k&val=v", None), (renew, None), ("POST /v1/locks/k", {"ttl": "1m"})):
            assert "[http] origins" in api.ask(line, body, 403, **headers).text
        assert "Access-Control-Allow-Origin" not in api.ask("GET /v1/kv", **headers).headers
    preflight = api.ask("OPTIONS /set?key=k&val=v", Origin=FRIEND, Access_Control_Request_Method="PUT")
    assert "Authorization" in preflight.headers["Access-Control-Allow-Headers"]
    assert api("GET /v1/kv")["revision"] == 1
    for headers in ({"Origin": FRIEND}, {"Origin": api.node.url}, {"Host": "friend.example"}):
        api(renew, **headers)
    with connect(api.node) as s, s.makefile("rb") as stream:
        s.sendall(head("GET /v1/kv HTTP/1.1", "Host: h", f"Origin: {FRIEND}") + get("/v1/kv"))
        assert [read_answer(stream)[1].get("access-control-allow-origin") for _ in range(2)] == [FRIEND, None]
    admin = api.protect()
    admin(renew, Host="proxy.example")
    assert admin(renew, status=403, Origin="null")["code"] == "cross_site"
