"""holdfastctl du and GET /v1/usage. The tests of the sums themselves are in tests/unit/worker/kv/kv_usage_test.c."""

import base64
import json
import time

import pytest
from api_client import Api
from ctl import Relay, ready
from ctl_people_test import answer_of
from nodes import wait_until


@pytest.fixture(name="ctl")
def one_node(nodes):
    ctl, node = ready(nodes)
    ctl.node, ctl.api = node, Api(node)
    return ctl


def put(api, pairs):
    steps = [{"put": {"key64": base64.b64encode(key).decode(), "value": value}} for key, value in pairs.items()]
    for start in range(0, len(steps), 1000):
        api("POST /v1/batch", steps[start : start + 1000])


def rows(ran):
    """The lines of the folders, with single blanks."""
    return [" ".join(line.split()) for line in ran.out.split("\n\n")[0].splitlines()[1:]]


def largest_keys(ran):
    return [line.split()[-1] for line in ran.out.split("\n\n")[1].splitlines()[1:]]


def records(ran):
    return [json.loads(line) for line in ran.out.splitlines()]


def test_folders_come_largest_first_and_add_up_to_the_total(ctl):
    assert rows(ctl("du")) == ["0 B 0 0.0% total"]
    put(ctl.api, {b"a/x": "." * 97, b"b/c/x": "." * 495, b"b/d/x": "." * 195, b"b/y": "." * 97, b"c:d": "." * 97})
    assert ctl("du --depth 2").out == (
        "      SIZE       KEYS   SHARE  FOLDER\n"
        "     800 B          3   80.0%  b/\n"
        "     500 B          1   50.0%    b/c/\n"
        "     200 B          1   20.0%    b/d/\n"
        "     100 B          1   10.0%    (other keys)\n"
        "     100 B          1   10.0%  a/\n"
        "     100 B          1   10.0%  (other keys)\n"
        "    1000 B          5  100.0%  total\n"
        "\n"
        "      SIZE   SHARE  LARGEST KEYS\n"
        "     500 B   50.0%  b/c/x\n"
        "     200 B   20.0%  b/d/x\n"
        "     100 B   10.0%  a/x\n"
        "     100 B   10.0%  b/y\n"
        "     100 B   10.0%  c:d\n"
    )
    assert rows(ctl("du b/ -n 1")) == [
        "500 B 1 62.5% b/c/",
        "200 B 1 25.0% (1 more folder)",
        "100 B 1 12.5% (other keys)",
        "800 B 3 100.0% total",
    ]
    assert rows(ctl("du --prefix b --depth 0")) == ["800 B 3 100.0% total"]
    assert records(ctl("du --separator : -n 1 --json")) == [
        {"folder": "c:", "depth": 1, "keys": 1, "bytes": 100},
        {"prefix": "", "depth": 0, "keys": 5, "bytes": 1000, "largest": [{"key": "b/c/x", "bytes": 500}]},
    ]
    assert "at most 32" in ctl("du --depth 33", 2).err
    assert "must not be empty" in ctl("du --separator ''", 2).err


def test_only_a_terminal_passes_through_folders_with_one_subfolder(ctl):
    def folders(line):
        return [row.split()[-1] for row in ctl.on_terminal(line).split("\r\n\r\n")[0].splitlines() if row.endswith("/")]

    put(ctl.api, {b"/registry/pods/shop/a": "." * 79, b"compact_rev_key": "." * 85})
    assert folders("du") == ["/"] and ctl("du").err == "", "no depth has more to tell"
    put(ctl.api, {b"/registry/secrets/shop/a": "." * 176})
    assert folders("du") == ["/", "/registry/", "/registry/secrets/", "/registry/pods/"]
    assert folders("du --depth 1") == ["/"]
    assert ctl.on_terminal("du --json").count('"folder"') == 1
    piped = ctl("du")
    assert rows(piped) == ["300 B 2 75.0% /", "100 B 1 25.0% (other keys)", "400 B 3 100.0% total"] and "--depth 3" in piped.err
    assert ctl("du --depth 1") == piped._replace(err="") and ctl("du --json").err == ""
    put(ctl.api, {b"d/" * 40 + name: "" for name in (b"a/k", b"b/k")})
    assert folders("du d/") == ["d/d/"]


def test_very_many_folders_with_any_bytes_span_many_pages(ctl):
    folders = 5000
    put(ctl.api, {b"u/%04d/k" % n: "." * (n % 50) for n in range(folders)} | {b"\xff\0\x1b[2J\n/k": "." * 200_000})
    page = ctl.api("GET /v1/usage?count=1&limit=9999")
    assert (page["keys"], page["count"], page["next"]) == (2000, folders + 1, "u/1999/k")
    found = records(ctl("du --depth 2 --json"))
    assert found[0] == {"folder64": base64.b64encode(b"\xff\0\x1b[2J\n/").decode(), "depth": 1, "keys": 1, "bytes": 200_009}
    assert found[1] == {"folder": "u/", "depth": 1, "keys": folders, "bytes": sum(8 + n % 50 for n in range(folders))}
    assert [r["folder"] for r in found[2:-1]] == [f"u/{n:04}/" for n in sorted(range(folders), key=lambda n: -(n % 50))]
    assert rows(ctl("du"))[0].endswith(r" \xff\x00\x1b[2J\x0a/")


def test_the_largest_keys_are_found_on_any_page(ctl):
    large = {b"u/%04d" % n: "." * (n + 1) for n in (7, 1999, 2000, 4500)} | {b"\xff\n": "." * 5000}
    put(ctl.api, {b"u/%04d" % n: "" for n in range(5000)} | large)
    assert largest_keys(ctl("du")) == [r"\xff\x0a", "u/4500", "u/2000", "u/1999", "u/0007", *(f"u/000{n}" for n in range(5))]
    assert largest_keys(ctl("du u/1 -n 2")) == ["u/1999", "u/1000"]
    assert records(ctl("du -n 1 --json"))[-1]["largest"] == [{"key64": "/wo=", "bytes": 5002}]


def test_the_keys_of_a_large_delete_are_gone_at_once(ctl):
    put(ctl.api, {b"a/k": "", b"c/k": ""} | {b"b/%05d" % n: "" for n in range(12_000)})
    ctl.api("DELETE /v1/kv?prefix=b/")
    assert rows(ctl("du")) == ["3 B 1 50.0% a/", "3 B 1 50.0% c/", "6 B 2 100.0% total"]


def test_a_long_scan_shows_progress_on_a_terminal(ctl):
    put(ctl.api, {b"a/%04d" % n: "" for n in range(4000)})
    with Relay(ctl.node, lambda _, answer: time.sleep(0.35) or answer) as relay:
        assert "]  50%  12 KiB" in ctl.on_terminal(f"du -e {relay.http}")


def test_a_principal_sees_its_own_folders_and_their_quotas(ctl):
    put(ctl.api, {b"t/a/k": "." * 895, b"t/b/k": "." * 95, b"t/b/l": "." * 95})
    for prefix, limits in (("t/a/", {"max_bytes": 1000, "max_keys": 10}), ("t/b/", {"max_keys": 2})):
        ctl.api(f"PUT /v1/quotas/{prefix}", limits, 201)
    wait_until(lambda: "counting" not in ctl("du t/").out, "the quotas to be counted")
    assert rows(ctl("du t/"))[:2] == ["900 B 1 81.8% 90% of 1000 B t/a/", "200 B 2 18.2% 100% of 2 keys t/b/"]
    assert records(ctl("du t/a/ --json"))[0]["quota"]["max_bytes"] == 1000
    ctl.api("PUT /v1/quotas/none/", {"max_keys": 0}, 201)
    assert rows(ctl("du none/")) == ["0 B 0 0.0% closed total"]
    token = ctl.api.principal("b", "read keys t/b/")
    ctl.api.protect()
    ran = ctl("du --depth 2", HOLDFAST_TOKEN=token)
    assert rows(ran) == ["200 B 2 100.0% - t/", "200 B 2 100.0% 100% of 2 keys t/b/", "200 B 2 100.0% - total"]
    assert "only some" in ran.err and largest_keys(ran) == ["t/b/k", "t/b/l"]
    assert "needs: read t/a/*" in ctl("du t/a/", 7, HOLDFAST_TOKEN=token).err


@pytest.mark.parametrize(
    "status, document, message",
    [
        (409, {"code": "version", "error": "this needs feature level 10"}, "needs feature level"),
        (200, {"folders": [{"folder": "other/", "depth": 1}], "next": None}, "not below the prefix"),
    ],
)
def test_a_node_that_cannot_add_up_is_named_as_the_cause(ctl, status, document, message):
    with Relay(ctl.node, lambda *_: answer_of(status, document)) as relay:
        assert message in ctl(f"du app/ -e {relay.http}", 1).err
