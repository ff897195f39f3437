"""Transactions, intervals and reads of the past, on real nodes."""

import base64
import os
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from api_client import without_bylines
from nodes import PATIENCE, wait_until

VALUE_MAX = 1536 * 1024


class Client:
    def __init__(self, node):
        self.node = node
        self.session = requests.Session()
        self.session.trust_env = False

    def ask(self, method, path, status=200, **more):
        answer = self.session.request(method, self.node.url + path, timeout=PATIENCE, **more)
        assert answer.status_code == status, answer.text[:500]
        return answer

    def post(self, body, status=200, token=None, **query):
        return self.ask("POST", "/v1/txn", status, json=body, params=query, headers={"Idempotency-Key": token})

    def do(self, *steps, **query):
        return without_bylines(self.post({"then": steps}, **query).json())

    def fill(self, **pairs):
        return self.do(*(put(key, value) for key, value in pairs.items()))["revision"]

    def list(self, query="", status=200):
        return without_bylines(self.ask("GET", "/v1/kv?" + query, status).json())

    def compact(self, revision, status=200):
        return self.ask("POST", "/v1/compact", status, json={"revision": revision}).json()

    def status(self):
        return self.ask("GET", "/v1/status").json()


def put(key, value, **more):
    return {"put": {"key": key, "value": value, **more}}


def get(key, **more):
    return {"get": {"key": key, **more}}


def record(key, value, create, modify=None, version=1, **more):
    return {"key": key, "value": value, "create": create, "modify": modify or create, "version": version, **more}


def names(page):
    return "".join(key["key"] for key in page["keys"])


def ready(node):
    wait_until(lambda: requests.get(node.url + "/readyz", timeout=PATIENCE).status_code == 200, "readiness")
    return Client(node)


@pytest.fixture(name="c")
def client_fixture(nodes):
    return ready(nodes.node().start())


@pytest.fixture(name="three")
def three_fixture(nodes):
    """Clients of a cluster, the leader's first."""
    return sorted(map(ready, nodes.cluster(3, raft_election="2s")), key=lambda c: c.status()["role"] != "leader")


def test_a_node_that_was_never_written_to_answers_reads(c):
    assert c.list("count=1&revision=1") == {"revision": 1, "keys": [], "next": None, "count": 0}
    assert c.post({"if": [{"key": "a", "exists": False}], "then": [get("a")]}).json() == {
        "revision": 1, "succeeded": True, "results": [{"found": False}]}
    assert c.list("revision=2", 400)["code"] == "future"
    assert c.do(put("a", "1", previous=True))["revision"] == 2


def test_compares(c):
    def holds(*compares):
        return c.post({"if": compares}).json()["succeeded"]

    c.fill(z="")
    first = c.fill(a="1", b="5")
    second = c.fill(a="5")
    for target, present in {"create": first, "modify": second, "version": 2, "value": 5}.items():
        for number in (present - 1, present, present + 1):
            truths = {"=": present == number, "!=": present != number, "<": present < number, ">": present > number}
            operand = str(number) if target == "value" else number
            assert {sign: holds({"key": "a", target: {sign: operand}}) for sign in truths} == truths, target
    assert holds({"key": "a", "lease": {"=": "0"}}, {"key": "a", "lease": {"<": 7}}, {"key64": "YQ==", "value64": {"=": "NQ=="}})
    assert holds({"key": "x", "exists": False}, {"key": "x", "modify": {"=": 0}}, {"prefix": "x", "exists": False})
    assert holds({"from": "a", "to": "z", "value": {"=": "5"}}, {"prefix": "", "exists": True})
    assert not holds({"from": "a", "value": {"=": "5"}})
    assert not holds({"key": "x", "value": {"!=": "5"}})
    assert not holds({"key": "a", "exists": True}, {"key": "b", "exists": False})


def test_steps_see_earlier_steps_but_compares_do_not(c):
    old = c.fill(a="1", b="2", c="3")
    new = old + 1
    has_n = [{"key": "n", "exists": True}]
    assert c.do(
        put("n", "x", previous=True, content_type="text/x"),
        put("a", "9", previous=True),
        {"txn": {"if": has_n, "then": [put("wrong", "")], "else": [get("n")]}},
        {"txn": {"if": has_n, "then": [put("wrong", "")]}},
        {"delete": {"from": "b", "to": "d", "limit": 1, "previous": True}},
        {"list": {"limit": 1, "count": True}},
        {"delete": {"key": "c", "previous": True}},
    ) == {"revision": new, "succeeded": True, "results": [
        {"created": True, "previous": None},
        {"created": False, "previous": record("a", "1", old)},
        {"succeeded": False, "results": [record("n", "x", new, found=True, content_type="text/x")]},
        {"succeeded": False, "results": []},
        {"deleted": 1, "more": True, "previous": [record("b", "2", old)]},
        {"keys": [record("a", "9", old, new, 2)], "next": "a", "count": 3},
        {"deleted": 1, "previous": record("c", "3", old)},
    ]}
    assert c.ask("GET", "/v1/kv/n").headers["Content-Type"] == "text/x"
    assert c.post({"if": [{"key": "n", "exists": False}], "then": [put("wrong", "")]}).json() == {
        "revision": new, "succeeded": False, "results": []}
    assert names(c.list()) == "an"


def test_swapped_ends_are_refused(c):
    ends = {"from": "z", "to": "a"}
    answers = [c.ask(method, "/v1/kv", 400, params=ends) for method in ("GET", "DELETE")]
    answers += [c.post({"then": [{step: ends}]}, 400) for step in ("list", "delete")]
    answers.append(c.post({"if": [{**ends, "exists": False}]}, 400))
    assert all("low end" in answer.text for answer in answers)


@pytest.mark.smoke
def test_a_compare_and_swap_loses_no_update(c):
    def transfer(_):
        while True:
            old = c.post({"then": [{"get": {"key": key}} for key in "ab"]}).json()["results"]
            unchanged = [{"key": record["key"], "modify": {"=": record["modify"]}} for record in old]
            puts = [{"put": {"key": record["key"], "value": str(int(record["value"]) + change)}} for record, change in zip(old, (-1, 1))]
            if c.post({"if": unchanged, "then": puts}).json()["succeeded"]:
                return

    c.fill(a="20", b="0")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(transfer, range(12)))
    assert [key["value"] for key in c.list()["keys"]] == ["8", "12"]


def test_intervals_now_and_in_the_past(c):
    def check(suffix):
        for query, expected in {
            "from=b&to=d": ("bc", None, 2), "from=d": ("de", None, 2), "to=b": ("a", None, 1), "from=d&to=d": ("", None, 0),
            "reverse=1&limit=2": ("ed", "d", 5), "from=b&reverse=1&after=d": ("cb", None, 4), "after=d": ("e", None, 5),
        }.items():
            page = c.list(query + "&count=1" + suffix)
            assert (names(page), page["next"], page["count"]) == expected, query

    old = c.fill(a="", b="", c="", d="", e="")
    check("")
    for query in ("", "from=", "to=", "from=&to=", "from=a", "to=z", "from=a&to=", "from=&to=z", "prefix=&from=a&to=b"):
        c.ask("DELETE", "/v1/kv?" + query, 400)
    assert c.ask("DELETE", "/v1/kv?from=d&to=d").json() == {"revision": old, "deleted": 0}
    assert c.ask("DELETE", "/v1/kv?from=b&to=d").json() == {"revision": old + 1, "deleted": 2}
    c.fill(f="")
    assert names(c.list()) == "adef"
    check(f"&revision={old}")


def test_an_empty_page_of_the_past_leads_on(c):
    old = c.fill(z="")
    c.ask("POST", "/v1/batch", json=[put(f"k{i:04}", "") for i in range(10000)])
    assert c.list(f"revision={old}") == {"revision": old, "keys": [], "next": "k9999"}
    assert c.list(f"revision={old}&after=k9999") == {"revision": old, "keys": [record("z", "", old)], "next": None}
    c.do(put("a", ""), {"delete": {"from": "k", "to": "zz"}})
    assert names(c.list()) == "a"


def test_every_node_reads_the_past_until_it_is_compacted(three):
    leader, follower, _ = three
    first, second, present = (follower.fill(a=value) for value in "123")
    last = leader.status()["last"]
    for c in three:
        answer = c.ask("GET", f"/v1/kv/a?revision={first}")
        assert (answer.text, answer.headers["ETag"], answer.headers["Holdfast-Revision"]) == ("1", f'"{first}"', str(present))
        c.ask("GET", f"/v1/kv/a?revision={first - 1}", 404)
        for level in ("linearizable", "leader", "stale"):
            body = {"if": [{"key": "a", "value": {"=": "3"}}], "then": [get("a"), get("a", revision=second)]}
            told = c.post(body, token="t", level=level, revision=first, min_revision=present).json()
            assert [(r["revision"], r["value"]) for r in told["results"]] == [(first, "1"), (second, "2")]
            refusal = c.list(f"revision={present + 1}&level={level}", 400)
            assert (refusal["code"], refusal["revision"]) == ("future", present)
    assert leader.status()["last"] == last, "a read made a log entry"

    refusal = follower.compact(present + 1, 400)
    assert (refusal["code"], refusal["revision"], refusal["applied"]) == ("future", present, "no")
    for revision in (second, second, first):
        assert follower.compact(revision) == {"revision": present, "oldest": second}
    for c in three:
        assert c.ask("GET", f"/v1/kv/a?revision={second}").text == "2"
        for refusal in (c.list(f"revision={first}", 410), c.do(get("a"), revision=first, status=410)):
            assert (refusal["code"], refusal["oldest"]) == ("compacted", second) and "applied" not in refusal


def test_a_token_repeats_the_first_answer_on_any_node(three):
    a, b, c = three
    a.fill(k="old", big="v" * 163840)
    body = {"if": [{"key": "k", "value": {"=": "old"}}], "then": [put("k", "new", previous=True)]}
    won, lost = b.post(body, token="won").json(), b.post(body, token="lost").json()
    assert won["succeeded"] and not lost["succeeded"]
    revision = a.fill(k="old")
    for token, first in (("won", won), ("lost", lost)):
        again = c.post(body, token=token)
        assert (again.json(), again.headers["Holdfast-Replayed"]) == (first, "true")
    c.do(put("k", "other"), token="won", status=422)

    large = {"then": [put("big", "", previous=True)]}
    refusal = c.post(large, 413, token="large")
    assert refusal.headers["Holdfast-Applied"] == "no" and "163840 bytes" in refusal.json()["error"]
    assert c.list("keys=1")["revision"] == revision
    assert len(c.post(large).json()["results"][0]["previous"]["value"]) == 163840


def test_the_largest_value_passes_through_a_follower(three):
    _, b, c = three
    for size in (VALUE_MAX + 1, VALUE_MAX):
        value, fits = os.urandom(size), size == VALUE_MAX
        encoded = base64.b64encode(value).decode()
        answers = [
            Client(b.node).ask("PUT", "/v1/kv/put", 201 if fits else 413, data=value),
            b.ask("POST", "/v1/batch", 200 if fits else 413, json=[{"put": {"key": "batch", "value64": encoded}}]),
            b.post({"then": [{"put": {"key": "txn", "value64": encoded}}]}, 200 if fits else 413),
        ]
        assert fits or all("[limits] value" in answer.text for answer in answers)
    assert all(c.ask("GET", "/v1/kv/" + key).content == value for key in ("put", "batch", "txn"))
    told = c.do(put("put", "", previous=True), get("txn"))["results"]
    assert told[0]["previous"]["value64"] == told[1]["value64"] == encoded
    assert "4194304 bytes" in c.do(*[get("txn")] * 3, status=413)["error"]


def test_limits_count_both_branches_and_nested_parts(c):
    def steps(count):
        return {"then": [put("a", "")] * 500, "else": [{"txn": {"then": [{"list": {"count": True}}] * (count - 501)}}]}

    def compares(count):
        one = [{"key": "a", "exists": True}]
        return {"if": one * 500, "then": [{"txn": {"if": one * (count - 500)}}]}

    def levels(count):
        return {"then": [{"txn": levels(count - 1)} if count > 1 else put("a", "")]}

    for make, limit in ((steps, 1000), (compares, 1000), (levels, 4)):
        assert c.post(make(limit)).json()["succeeded"]
        assert f"more than {limit} {make.__name__}" in c.post(make(limit + 1), 413).json()["error"]
    c.do(put("a", "", content_type="t" * 1024))
    assert "the limit is 1024" in c.do(put("a", "", content_type="t" * 1025), status=400)["error"]


def test_concurrent_transfers_keep_their_sum(three):
    clients, transfers = 6, 10
    first = three[0].fill(a="100", b="100", c="100", d="100")

    def transfer(number):
        c, dice, done = Client(three[number % 3].node), random.Random(number), 0
        while done < transfers:
            pair, amount = c.do(*map(get, dice.sample("abcd", 2)))["results"], dice.randint(1, 50)
            done += c.post({
                "if": [{"key": r["key"], "modify": {"=": r["modify"]}} for r in pair],
                "then": [put(r["key"], str(int(r["value"]) + change)) for r, change in zip(pair, (amount, -amount))],
            }).json()["succeeded"]

    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(transfer, range(clients)))
    last = three[0].list()["revision"]
    assert last == first + clients * transfers
    for revision in range(first, last + 1):
        head = three[1].list(f"revision={revision}&limit=2")
        keys = head["keys"] + three[2].list(f"revision={revision}&after={head['next']}")["keys"]
        assert (sum(int(r["value"]) for r in keys), max(r["modify"] for r in keys)) == (400, revision)
