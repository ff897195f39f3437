"""Folders, the history of a key and the times of revisions, on three nodes of which one has lost its past."""

import datetime
import pathlib
import shutil

from api_client import Api
from under_load import leader_of, metric_of, wait_equal

LARGE = 900 * 1024


def put(api, key, value):
    return api("POST /v1/txn", {"then": [{"put": {"key": key, "value": value, "content_type": "text/plain"}}]})["revision"]


def pages(api, path, parameter):
    """Follows `next`."""
    found = [api(f"GET {path}")]
    while found[-1]["next"] is not None:
        found.append(api(f"GET {path}&{parameter}={found[-1]['next']}"))
    return found


def names(api, query):
    found = pages(api, f"/v1/kv?separator=/&limit=1&{query}", "after")
    return [name for page in found for name in (*(k["key"] for k in page["keys"]), *page["folders"])]


def check_folders(api, before_deletion):
    assert names(api, "prefix=app/") == ["app/", "app/a", "app/a/", "app/z"]
    assert names(api, f"prefix=app/&reverse=1&revision={before_deletion}") == ["app/z", "app/old/", "app/a/", "app/a", "app/"]
    steps = [{"put": {"key": "app/new/1", "value": ""}}, {"list": {"prefix": "app/", "separator": "/"}}, {"delete": {"key": "app/new/1"}}]
    assert api("POST /v1/txn", {"then": steps})["results"][1]["folders"] == ["app/a/", "app/new/"]


def check_history(api, written):
    found = pages(api, "/v1/history/app/z?limit=9", "before")
    versions = [version for page in found for version in page["versions"]]
    assert [(v["revision"], v.get("value")) for v in versions] == written[::-1]
    assert [len(page["versions"]) for page in found] == [2, 3], "a page has at most 2 MiB"
    assert [v.get("content_type") or v["deleted"] for v in versions] == ["text/plain"] * 3 + [True, "text/plain"]
    return versions


def check_changes(api, versions):
    changes = [change for page in pages(api, "/v1/history?prefix=app/&limit=1", "after") for change in page["changes"]]
    assert [(c["revision"], c["time"]) for c in changes if c["key"] == "app/z"] == [(v["revision"], v["time"]) for v in versions]
    deleted = api(f"GET /v1/history?prefix=app/&only=delete&before={versions[0]['revision']}")["changes"]
    assert [(c["key"], c["deleted"]) for c in deleted] == [("app/old/1", True), ("app/z", True)]
    assert [(c["key"], c["created"]) for c in changes[-4:]] == [(key, True) for key in ("app/", "app/a", "app/a/1", "app/old/1")]


def check_times(api, versions, began):
    for version in versions:
        assert began <= datetime.datetime.fromisoformat(version["time"]) <= datetime.datetime.now(datetime.UTC)
        assert api(f"GET /v1/revision?revision={version['revision']}")["time"] == version["time"]
        found = api(f"GET /v1/revision?time={version['time']}")
        assert found["time"] == version["time"] and found["revision"] >= version["revision"]
    assert api("GET /v1/revision?time=2020-01-01T00:00:00Z", status=410)["time"] <= versions[-1]["time"]
    assert api("GET /v1/revision?revision=9999", status=400)["code"] == "future"


def check_grants(admin):
    reader = Api(admin.node, admin.principal("reader", "read keys app/a/", "read keys empty/", "write keys other/"))
    assert (names(reader, "prefix="), names(reader, "prefix=app/")) == (["app/"], ["app/a/"])
    assert len(reader("GET /v1/history/app/a/1")["versions"]) == 1
    assert reader("GET /v1/history/other/1", status=403)["needs"] == "read other/1"
    assert reader("GET /v1/history?prefix=app/a/")["next"] is None
    assert reader("GET /v1/history?prefix=app/", status=403)["needs"] == "read app/*"


def test_every_node_shows_folders_and_the_whole_history(nodes):
    began = datetime.datetime.now(datetime.UTC) - datetime.timedelta(milliseconds=1)
    # With so little disk space there is no archive, so a node does not fetch the past that it has lost.
    cluster = nodes.cluster(3, raft_election="2s", window_disk="256MiB")
    leader = Api(leader_of(cluster))
    short = Api(next(node for node in cluster if node is not leader.node))
    leader("POST /v1/batch", [{"put": {"key": k, "value": "v"}} for k in ("app/", "app/a", "app/a/1", "app/old/1", "other/1")])
    written = [(put(leader, "app/z", "first"), "first")]
    written.append((leader("DELETE /v1/kv?from=app/old/&to=app/zz")["revision"], None))
    written += [(put(leader, "app/z", letter * LARGE), letter * LARGE) for letter in "abc"]
    wait_equal(cluster)
    assert short.node.stop() == 0
    shutil.rmtree(pathlib.Path(short.node.data, "window"))
    short.node.start()
    for api in (leader, short):
        check_folders(api, written[0][0])
        versions = check_history(api, written)
        check_times(api, versions, began)
        check_changes(api, versions)
    assert metric_of(short.node, "window_floor") == written[-1][0]
    assert len(short("GET /v1/history/app/z?level=stale")["versions"]) == 1
    leader("POST /v1/compact", {"revision": written[3][0] + 1})
    assert [v["revision"] for v in leader("GET /v1/history/app/z")["versions"]] == [written[4][0]]
    check_grants(leader.protect())
