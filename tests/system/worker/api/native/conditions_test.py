"""Lists of ETags and the Idempotency-Key, through the followers of a cluster."""
# thresholds: ci

from api_client import Api, followers


def test_lists_of_etags_and_repeated_requests(nodes):
    a, b = followers(nodes)
    tag = a.ask("PUT /v1/kv/k", "1", 201).headers["ETag"]
    b.ask("GET /v1/kv/k", status=304, If_None_Match=f'"99", W/{tag}')
    b.ask("PUT /v1/kv/k", "2", 412, If_None_Match=f'"99", W/{tag}')
    b.ask("PUT /v1/kv/k", "2", 412, If_Match=f'"98", "99", W/{tag}')
    b.ask("PUT /v1/kv/k", "2", If_Match=f'"99", {tag}')
    a.ask("GET /del?key=k", status=412, If_Match=f'"99", {tag}')
    assert a.ask("GET /v1/kv/k", If_None_Match=f'"99", {tag}').text == "2"

    batch = [{"put": {"key": f"n/{n}", "value": "1"}} for n in range(10000)]
    first = a("POST /v1/batch", batch, Idempotency_Key="batch")
    assert b("POST /v1/batch", batch, Idempotency_Key="batch") == first and first["results"][-1] == {"created": True}


def test_a_lock_is_granted_once_for_an_idempotency_key(nodes):
    api, wish = Api(nodes.node().start()), {"ttl": "1m"}
    first = api("POST /v1/locks/l", wish, Idempotency_Key="a")
    assert api("POST /v1/locks/l", wish | {"wait": "1s"}, Idempotency_Key="a") == first
    api("POST /v1/locks/l", wish, 409, Idempotency_Key="b")
    Api(api.node, api.principal("other"))("POST /v1/locks/l", wish, 409, Idempotency_Key="a")
    release = f"DELETE /v1/locks/l?token={first['token']}"
    assert api(release, Idempotency_Key="r") == api(release, Idempotency_Key="r")
    second = api("POST /v1/locks/l", wish, Idempotency_Key="b")
    assert api("POST /v1/locks/l", wish, 409, Idempotency_Key="a")["holder_token"] == second["token"]
    api(f"DELETE /v1/locks/l?token={second['token']}")
    assert api("POST /v1/locks/l", wish, Idempotency_Key="a")["token"] > second["token"]
