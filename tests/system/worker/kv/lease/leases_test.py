"""Leases and times to live, through the followers of a real cluster."""

import time

import pytest
from api_client import followers
from nodes import wait_until
from watcher import Stream


def ms(text):
    return int(text.removesuffix("ms"))


def put(key, **more):
    return {"put": {"key": key, "value": "v", **more}}


@pytest.mark.smoke
def test_a_lease_is_granted_shown_listed_and_revoked(nodes):
    a, b = followers(nodes)
    first, again = (c.ask("POST /v1/leases", {"ttl": "1m"}, 201, Idempotency_Key="g") for c in (a, b))
    lease = first.json()["lease"]
    assert again.json() == {"lease": lease, "ttl": "60s"} and "Holdfast-Replayed" in again.headers
    last = a.grant("366d", id=str(2**63 - 1), end="detach")
    assert b("POST /v1/leases", {"ttl": "1s", "id": last}, 409)["code"] == "lease_exists"
    assert ms(b(f"POST /v1/leases/{last}/renew")["left"]) == 366 * 86400_000
    pages = [b(f"GET /v1/leases?limit=1&after={after}") for after in ("", lease)]
    assert [([l["lease"] for l in page["leases"]], page["next"]) for page in pages] == [([lease], lease), ([last], None)]

    a(f"PUT /v1/kv/a?lease={lease}", "v", 201)
    a("POST /v1/batch", [put("b", lease=lease), put("moved", lease=lease)])
    a("POST /v1/txn", {"if": [{"key": "moved", "lease": {"=": lease}}], "then": [put("moved", lease=last)]})
    assert {key: record["lease"] for key, record in b.keys().items()} == {"a": lease, "b": lease, "moved": last}
    headers = b.ask("GET /v1/kv/a?ttl=1").headers
    assert headers["Holdfast-Lease"] == lease and 0 < ms(headers["Holdfast-TTL"]) < 60_000
    pages = [b(f"GET /v1/leases/{lease}?limit=1&after={after}") for after in ("", "a")]
    assert [(page["keys"], page["next"]) for page in pages] == [([{"key": "a"}], "a"), ([{"key": "b"}], None)]

    for client in (a, b):
        assert client(f"DELETE /v1/leases/{lease}", Idempotency_Key="r") == {"revision": 5, "keys": 2, "more": False}
    a(f"DELETE /v1/leases/{last}")
    for line in ("GET /v1/leases/%s", "DELETE /v1/leases/%s", "POST /v1/leases/%s/renew", "PUT /v1/kv/a?lease=%s"):
        assert b(line % lease, status=404)["code"] == "no_lease"
    assert b("POST /v1/batch", [put("x"), put("y", lease=lease)], 404)["applied"] == "no"
    assert b.keys() == {"moved": {"key": "moved", "value": "v", "create": 3, "modify": 6, "version": 3}}


def test_keys_end_after_their_time_unless_it_is_renewed_or_taken_away(nodes):
    a, b = followers(nodes)
    with Stream(b.node.http, only="delete", previous=1) as deletions:
        renewed = a.grant("2s")
        begun = time.monotonic()
        forgotten = a.grant("2s")
        a("POST /v1/batch", [put("renewed", lease=renewed), put("forgotten", lease=forgotten), put("kept", ttl="1s")])
        a("POST /v1/txn", {"then": [put("kept"), put("longer", ttl="1s"), put("longer", ttl="1h")]})
        a("PUT /v1/kv/short?ttl=1s", "v", 201)
        assert "Holdfast-TTL" not in b.ask("GET /v1/kv/kept?ttl=1").headers
        assert 3500_000 < ms(b.ask("GET /v1/kv/longer?ttl=1").headers["Holdfast-TTL"]) <= 3600_000

        def only_the_living_are_left():
            assert a(f"POST /v1/leases/{renewed}/renew")["ttl"] == "2s"
            keys, age = b.keys(), time.monotonic() - begun
            assert ("short" in keys or age >= 1) and ("forgotten" in keys or age >= 2)
            return set(keys) == {"renewed", "kept", "longer"}

        wait_until(only_the_living_are_left)
        assert {e["key"]: e["previous"].get("lease") for e in deletions.changes(2)} == {"short": None, "forgotten": forgotten}


@pytest.mark.parametrize("end, first, leased", [("delete", 2500, [0]), ("detach", 1000, [1500, 500, 0])])
def test_a_large_lease_ends_at_once_or_detaches_in_parts_and_gives_up_its_lock_last(nodes, end, first, leased):
    a, b = followers(nodes)
    lease = a.grant(end=end)
    a("POST /v1/locks/l", {"lease": lease})
    a("POST /v1/batch", [put(f"{i:04}", lease=lease) for i in range(2500)])
    assert b(f"GET /v1/leases/{lease}?limit=5000")["next"] == "0999"
    assert a(f"DELETE /v1/leases/{lease}") == {"revision": 4, "keys": first, "more": first < 2500}
    b(f"PUT /v1/kv/late?lease={lease}", "v", 404)
    assert b("POST /v1/locks/l", {"ttl": "1m", "wait": "20s"})["token"] >= 3 + len(leased)
    for revision, left in enumerate(leased, 4):
        pages = [b(f"GET /v1/kv?prefix={digit}&revision={revision}")["keys"] for digit in "012"]
        assert sum("lease" in key for page in pages for key in page) == left
