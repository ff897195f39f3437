"""The time and the author of each change: who records them, what they outlast, and who may see them."""

import base64
import json
import os
import re
import urllib.parse

import pytest
import requests

from api_client import Api
from consul_nodes import with_consul
from etcd_users import User, b64
from nodes import PATIENCE, TOKEN, wait_until
from offline import offline
from people import Team
from shipping import SHORT_LOG, Target, outrun_the_log, promote, ship, wait_followed
from under_load import leader_of, metric_of, status, wait_equal
from watcher import Stream

TIME = r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"
SECRET = "the-secret-author-with-a-long-name"


def bylines(api, query=""):
    return {record["key"]: (record["time"], record.get("by")) for record in api(f"GET /v1/kv?prefix=app/{query}")["keys"]}


def authors(api, query=""):
    return [(change["key"], change["by"]) for change in api(f"GET /v1/history?{query}")["changes"]]


@pytest.mark.smoke
def test_every_view_of_a_key_has_its_time_and_author(nodes):
    team = Team(nodes)
    ann, bob, root = team.add("ann"), team.add("bob"), team.root
    with Stream(team.node.http, token=root.token, prefix="app/", previous=1) as stream:
        ann("PUT /v1/kv/app/k", "1", 201)
        answer = root.ask("GET /v1/kv/app/k")
        byline = answer.headers["Holdfast-Time"], answer.headers["Holdfast-By"]
        assert re.fullmatch(TIME, byline[0]) and byline[1] == "ann" and "Last-Modified" not in answer.headers
        assert bylines(root) == bylines(root, "&keys=1") == {"app/k": byline}
        (got,) = root("POST /v1/txn", {"then": [{"get": {"key": "app/k"}}]})["results"]
        bob("DELETE /v1/kv/app/k")
        put, deletion = stream.changes(2)
    gone, version = root("GET /v1/history/app/k")["versions"]
    assert {(record["time"], record["by"]) for record in (got, put, deletion["previous"], version)} == {byline}
    assert (deletion["time"], deletion["by"]) == (gone["time"], gone["by"]) and gone["by"] == "bob"
    assert authors(root) == [("app/k", "bob"), ("app/k", "ann")] and authors(root, "by=ann") == [("app/k", "ann")]
    assert root("GET /v1/history/app/k?by=bob")["versions"] == [gone]


def test_every_api_records_the_author_and_only_the_native_one_shows_it(nodes):
    team = Team(nodes, prepare=with_consul)
    ann, root, consul = team.add("ann"), team.root, f"http://{team.node.consul}/v1/kv/app/consul"
    ann.ask("GET /set?key=app/m2&val=v")
    ann.ask("POST /key", {"app/hraft": "v"})
    ann("POST /v1/batch", [{"put": {"key": "app/batch", "value": "v", "by": "bob", "time": "2001-01-01T00:00:00Z"}}])
    requests.put(consul, "v", headers=ann.headers, timeout=PATIENCE).raise_for_status()
    root("POST /v3/auth/user/add", {"name": "zo\u00eb <b>", "password": "p"})
    root("POST /v3/auth/user/grant", {"user": "zo\u00eb <b>", "role": "root"})
    User(team.node, "zo\u00eb <b>", "p").must("kv/put", key=b64("app/etcd"))
    seen = bylines(root)
    assert {key: by for key, (_, by) in seen.items()} == {f"app/{api}": "ann" for api in ("m2", "hraft", "batch", "consul")} | {
        "app/etcd": "zo\u00eb <b>"}
    assert seen["app/batch"][0] >= seen["app/hraft"][0]
    assert root.ask("GET /v1/kv/app/etcd").headers["Holdfast-By"] == "zo%C3%AB%20%3Cb%3E"
    assert authors(root, "by=" + urllib.parse.quote("zo\u00eb <b>")) == [("app/etcd", "zo\u00eb <b>")]
    others = [root.ask("POST /v3/kv/range", {"key": b64("app/m2")}), root.ask("GET /get?key=app/m2"),
              requests.get(consul, headers=root.headers, timeout=PATIENCE)]
    assert not [answer.text for answer in others if "ann" in answer.text or "Holdfast-By" in answer.headers]
    assert not re.search(f"ann|{TIME}", team.ctl()("export --prefix app/").out)


def test_an_expiry_says_that_it_is_one(nodes):
    team = Team(nodes)
    team.add("ann")("PUT /v1/kv/app/brief?ttl=1s", "v", 201)
    (gone,) = wait_until(lambda: team.root("GET /v1/history?only=delete")["changes"])
    assert gone["expired"] and gone["by"] is None
    assert re.search(r"\(expired\) +delete", team.ctl().on_terminal("history app/brief"))


def test_holdfastctl_shows_them_on_a_terminal_and_with_long_but_not_in_a_pipe(nodes):
    team = Team(nodes)
    team.add("ann")("PUT /v1/kv/app/k", "v", 201)
    ctl = team.ctl()
    for line in "get app/k", "list app/", "history app/k", "history --prefix app/", "watch app/k --since 1 -n 1":
        assert "ann" not in ctl(line).out, line
        assert all(re.search(f"{TIME}.*ann", out) for out in (ctl.on_terminal(line), ctl(line + " --long").out)), line
        assert '"by":"ann"' in ctl("--json " + line).out.replace(" ", ""), line
    assert "app/k" in ctl("history --by ann").out
    ctl("history --by bob", status=3)
    assert ctl("watch app/k --since 1 -n 1 -- sh -c 'echo $HOLDFAST_BY'").out == "ann\n"


def written_by_two(team):
    """One value is small, and the other lies in a value file. Returns their bylines."""
    team.add("ann")("PUT /v1/kv/app/small", "v", 201)
    team.add("bob")("PUT /v1/kv/app/large", "v" * 100_000, 201)
    written = bylines(team.root)
    assert [by for _, by in written.values()] == ["bob", "ann"]
    return written


def test_they_outlast_the_principal_a_compaction_and_a_repair_by_snapshot(nodes):
    team = Team(nodes, 3, **SHORT_LOG)
    written, root = written_by_two(team), team.root
    os.environ[TOKEN] = root.token
    root("DELETE /v1/access/ann")
    leader = leader_of(team.cluster)
    behind = next(node for node in team.cluster[1:] if node is not leader)
    behind.stop()
    outrun_the_log(leader)
    root("POST /v1/compact", {"revision": status(leader)["revision"]})
    behind.start().wait_log("installed a snapshot")
    wait_equal(team.cluster)
    for node in leader, behind:
        assert bylines(Api(node, root.token), "&level=stale") == written
    (version,) = root("GET /v1/history/app/small")["versions"]
    assert (version["time"], version["by"]) == written["app/small"]


def test_they_outlast_each_kind_of_restore_and_a_promotion(nodes):
    target = Target(nodes, encrypted=True)
    team = Team(nodes, **target.options)
    written, token = written_by_two(team), team.root.token
    os.environ[TOKEN] = token
    point = ship(team.node, "mark")
    team.ctl()("backup plain")
    team.ctl()(f"backup sealed --recipients {target.options['backup_recipients']}")
    with requests.post(team.node.url + "/v3/maintenance/snapshot", "{}", headers=team.root.headers, timeout=PATIENCE) as answer:
        pieces = [base64.b64decode(json.loads(line)["result"]["blob"]) for line in answer.text.splitlines()]
    with open(f"{nodes.directory}/snapshot", "wb") as f:
        f.write(b"".join(pieces))
    standby = wait_followed(target.standby().start(), point)
    team.node.stop()
    restored = [target.restore()[0]]
    for name in "plain", "sealed", "snapshot":
        restored.append(nodes.node(f"from-{name}", **target.keys))
        code, said = offline(restored[-1], "--restore", f"{nodes.directory}/{name}")
        assert code == 0, said
    for node in restored:
        assert bylines(Api(node.start(), token)) == written, node.id
        node.stop()
    promote(standby, "--force")
    wait_until(lambda: (now := status(standby)) and now["role"] == "leader")
    assert bylines(Api(standby, token)) == written


def replacement(key):
    return "POST /v1/txn", {"then": [{"put": {"key": key, "value": "w", "previous": True}}]}


def questions(key):
    """All that the native API can be asked about a key that has two versions."""
    get = {"then": [{"get": {"key": key}}, {"list": {"prefix": key}}]}
    return [(f"GET /v1/kv/{key}",), (f"GET /v1/kv?prefix={key}",), (f"GET /v1/kv?prefix={key}&keys=1&reverse=1",),
            (f"GET /v1/history/{key}",), (f"GET /v1/history?prefix={key}",), (f"GET /v1/usage?prefix={key}",), ("POST /v1/txn", get),
            replacement(key), ("POST /v1/txn", {"then": [{"delete": {"key": key, "previous": True}}]})]


@pytest.mark.parametrize("is_anonymous", [False, True])
def test_no_route_filter_error_or_size_tells_an_author_without_the_right(nodes, is_anonymous):
    team = Team(nodes)
    root, guest = team.root, team.add("guest")
    if is_anonymous:
        root("PUT /v1/access/anonymous", {"grants": [{"prefix": "", "allow": ["read", "write"]}]})
        root("PUT /v1/settings", {"show_authors": True})
        guest = Api(team.node)
    for i in range(10):  # so that all revisions have two digits
        root("PUT /v1/kv/filler", "v", 200 if i else 201)
    for key, author in ("app/1", team.add(SECRET)), ("app/2", team.add("x")):
        author(f"PUT /v1/kv/{key}", "v", 201)
        author(f"PUT /v1/kv/{key}", "v")
    told = {key: [guest.ask(*question) for question in questions(key)] for key in ("app/1", "app/2")}
    for of_long, of_short in zip(*told.values()):
        assert SECRET not in of_long.text + str(of_long.headers) and '"by"' not in of_long.text, of_long.url
        assert len(of_long.content) == len(of_short.content) and of_long.headers.keys() == of_short.headers.keys(), of_long.url
    with Stream(team.node.http, token=guest.token or "", prefix="app/", since=1, previous=1) as stream:
        assert '"by"' not in json.dumps(stream.changes(8))
    for route in "/v1/history", "/v1/history/app/1":
        assert len({guest.ask(f"GET {route}?by={name}", status=401 if is_anonymous else 403).text for name in (SECRET, "nobody")}) == 1
    assert not guest("GET /v1/whoami")["sees_authors"] and SECRET not in guest.ask("GET /metrics").text
    assert metric_of(team.node, "window_bytes") % 4096 == 0


def test_open_watches_and_repeated_results_follow_the_setting(nodes):
    team = Team(nodes)
    root, ann, guest = team.root, team.add("ann"), team.add("guest")
    ann("PUT /v1/kv/app/once", "v", 201)
    with Stream(team.node.http, token=guest.token, key="app/k") as theirs, Stream(team.node.http, token=root.token, key="app/k") as ours:
        ann("PUT /v1/kv/app/k", "v", 201)
        assert "by" not in theirs.changes(1)[0] and ours.changes(1)[0]["by"] == "ann"
        for shows in True, False, True:
            root("PUT /v1/settings", {"show_authors": shows})
            ann("PUT /v1/kv/app/k", "v")
            assert ("by" in theirs.changes(1)[0]) == shows and ours.changes(1)[0]["by"] == "ann"
            assert ("ann" in guest.ask(*replacement("app/once"), Idempotency_Key="once").text) == shows
    assert "every client can see who" in team.ctl()("access disable --yes").err
