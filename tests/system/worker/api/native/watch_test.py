"""GET /v1/watch on real nodes: every change once and in order, whatever happens to workers, nodes and readers."""

import resource
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from image_test import SMALL, counter, leave_behind
from nodes import PATIENCE, wait_until
from reload_test import Configured
from under_load import leader_of
from watcher import BROKEN, Refused, Stream, Watcher

LARGE = "x" * 500_000
FLOOD = 24  # large values, more than the kernel buffers for one connection


def revision_of(answer):
    answer.raise_for_status()
    return answer.json()["revision"]


def put(node, key, value="v"):
    return revision_of(requests.put(f"{node.url}/v1/kv/{key}", data=value, timeout=PATIENCE))


def delete(node, **query):
    return revision_of(requests.delete(f"{node.url}/v1/kv", params=query, timeout=PATIENCE))


def put_all(node, keys):
    steps = [{"put": {"key": key, "value": "v"}} for key in keys]
    return revision_of(requests.post(f"{node.url}/v1/batch", json=steps, timeout=PATIENCE))


def poll(node, **query):
    return requests.get(f"{node.url}/v1/watch", params=query, timeout=PATIENCE)


def column(events, name):
    return [event[name] for event in events]


def rest_of(stream):
    return list(iter(stream.next, None))


def wait_watches(node, count):
    wait_until(lambda: counter(node, "watches ") == count, f"{count} watches")


@pytest.mark.parametrize("form", ["sse", "lines"])
def test_a_fresh_node_is_watched_before_its_first_write(nodes, form):
    n = nodes.node().start()
    with Stream(n.http, form, prefix="a/", previous=1) as s:
        assert s.next().items() >= {"type": "start", "id": "1", "revision": 1, "present": 1}.items()
        first, _, both, gone = put(n, "a/1", b"\xff"), put(n, "b"), put_all(n, ["a/1", "a/2", "c"]), delete(n, prefix="a/2")
        events = s.changes(4)
    assert column(events, "id") == [f"{first}", f"{both}.1", f"{both}", f"{gone}"]
    assert column(events, "type") == ["put", "put", "put", "delete"]
    assert events[0]["previous"] is None and events[1]["previous"]["value64"] == "/w==" and events[3]["previous"]["value"] == "v"
    wait_watches(n, 0)
    assert counter(n, "watch_events_total") == 4
    assert counter(n, "http_broken_streams_total") == counter(n, "http_slow_clients_total") == 0
    assert "interrupted" not in n.log()


def test_keys_and_filters_choose_the_events_and_progress_passes_the_others(nodes):
    n = leader_of(nodes.cluster(1))
    put_all(n, ["a", "ab", "b", "c,:", "d"])
    last = delete(n, prefix="d")
    for query, keys in [
        ({}, "a ab b c,: d d"),
        ({"key": "a"}, "a"),
        ({"from": "ab", "to": "c"}, "ab b"),
        ({"from": "c", "only": "put"}, "c,: d"),
        ({"only": "delete"}, "d"),
        ({"range": ["key:c,:", "from:ab", "to:b", "prefix:a"]}, "a ab c,:"),
    ]:
        with Stream(n.http, since=0, progress="50ms", **query) as s:
            assert column(s.changes(len(keys.split())), "key") == keys.split()
            assert s.next() == {"type": "progress", "id": str(last), "revision": last}


def test_a_long_poll_outlasts_the_limit_of_requests_and_has_whole_revisions(nodes):
    n = leader_of(nodes.cluster(1, limits_request="1s", http_watch_buffer="4KiB"))
    first = put(n, "other")
    assert poll(n, prefix="k", since=0, wait="900ms").json() == {"revision": first, "events": []}
    keys = [f"k{i:04}" for i in range(1000)]
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(poll, n, prefix="k", since=first, wait="30s")
        time.sleep(1.7)
        small = put(n, "k")
        assert column(waiting.result().json()["events"], "revision") == [small]
    large, last = put_all(n, keys), delete(n, prefix="k0")
    for since, revision, expected in [(first, small, ["k"]), (small, large, keys), (large, last, keys)]:
        answer = poll(n, prefix="k", since=since, wait="30s").json()
        assert (answer["revision"], column(answer["events"], "key")) == (revision, expected)
    wait_watches(n, 0)
    assert "route=/v1/watch" not in n.log()


@pytest.mark.smoke
def test_a_watch_resumes_inside_a_revision_on_another_node_and_ends_without_a_leader(nodes):
    a, b, c = cluster = nodes.cluster(3)
    leader_of(cluster)
    with Stream(a.http) as s:
        revision = put_all(c, "wxyz")
        middle = s.changes(2)[-1]["id"]
    assert middle == f"{revision}.2"
    with Stream(b.http, since=0, last_id=middle) as s, Stream(b.http, since=middle, level="stale") as stale:
        assert column(s.changes(2), "key") == column(stale.changes(2), "key") == ["y", "z"]
        a.kill_all()
        c.kill_all()
        assert rest_of(s)[-1].items() >= {"type": "no_leader", "id": str(revision), "retry": "1000"}.items()
        with pytest.raises(Refused, match="no_leader"):
            Stream(b.http, timeout="100ms")
        with Stream(b.http, last_id=middle, timeout="100ms") as again:
            assert [(e["type"], e["id"]) for e in rest_of(again)] == [("no_leader", middle)]
        a.start()
        assert put(leader_of([a, b]), "again") == stale.changes(1)[0]["modify"]


def kill_consensus(node):
    """A write that an HTTP worker sends before it has noticed the death has an unknown outcome."""
    node.kill("consensus")
    wait_until(lambda: node.log().count("lost the connection to the consensus") >= len(node.http_workers()), "all HTTP workers to notice")


def test_thousands_of_streams_outlive_their_consensus_worker(nodes):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    n = leader_of(nodes.cluster(1, limits_request="30s"))
    revisions = [put(n, "k")]
    streams = [Stream(n.http, key="k", since=0) for _ in range(2000)]
    revisions.append(put(n, "k"))
    kill_consensus(n)
    revisions += [put(n, "k"), put(n, "k")]
    for s in streams:
        with s:
            assert column(s.changes(4), "modify") == revisions


def test_equal_watches_get_all_events_in_their_own_form_also_from_a_new_consensus_worker(nodes):
    n = leader_of(nodes.cluster(1, http_workers=1, limits_request="30s"))

    def write_and_expect(streams, word):
        written = [(put(n, "k", f"{word} {i}"), f"{word} {i}") for i in range(3)]
        for s in streams:
            assert [(e["modify"], e["value"]) for e in s.changes(3)] == written

    streams = [Stream(n.http, form, key="k", **query) for form in ("sse", "lines") for query in ({}, {"previous": 1}) for _ in range(3)]
    write_and_expect(streams, "first")
    kill_consensus(n)
    write_and_expect(streams, "second")
    put(n, "k")
    assert ["previous" in s.changes(1)[0] for s in streams] == ([False] * 3 + [True] * 3) * 2
    for s in streams:
        s.close()


def test_workers_that_are_replaced_or_stopped_lose_nothing_and_wait_for_no_watch(nodes):
    configured = Configured(nodes)
    configured.write(http_drain="1h")
    n = configured.start().node
    with Stream(n.http, key="k") as s, Watcher([n.http], key="k") as w, ThreadPoolExecutor() as pool:
        first, other = put(n, "k"), put(n, "other")
        waiting = pool.submit(poll, n, key="quiet", wait="10m")
        wait_watches(n, 3)
        configured.reload(window_age="11m")
        assert [(e["type"], int(e["id"])) for e in (s.next(), s.next(), s.next())] == [("start", 1), ("put", first), (":", other)]
        configured.write(http_connections_max=500)
        n.hang_up()
        assert rest_of(s)[-1] == {"type": "reconnect", "id": str(other), "revision": other, "retry": "50"}
        assert waiting.result().json() == {"revision": other, "events": []}
        second = put(n, "k")
        assert column(w.changes(2), "modify") == [first, second] and w.connections == 2
        assert n.stop() == 0
        assert rest_of(w.stream)[-1]["type"] == "reconnect"


def test_a_watcher_goes_on_at_a_node_that_took_an_image(nodes):
    cluster = nodes.cluster(3, **SMALL)
    first = put(leader_of(cluster), "first")
    leader, follower = leave_behind(cluster)
    follower.start().wait_log("installed a snapshot")
    with Watcher([follower.http], since=first) as w:
        last = put(leader, "last")
        assert column(w.changes(last - first), "modify") == list(range(first + 1, last + 1))


def test_readers_that_stop_delay_no_read_and_later_get_everything_or_compacted(nodes):
    n = leader_of(nodes.cluster(1, http_body_timeout="500ms", limits_result_bytes="1MiB", http_watch_buffer="1MiB"))
    with Stream(n.http) as early, Stream(n.http) as late:
        revisions = [put(n, "k", LARGE) for _ in range(FLOOD)]
        time.sleep(1.5)
        assert requests.get(f"{n.url}/v1/kv", timeout=PATIENCE).json()["keys"][0]["value"] == LARGE
        assert counter(n, "watch_returns_total") >= 2 and counter(n, "watch_lag_revisions") > 0
        assert column(early.changes(FLOOD), "modify") == revisions
        revision_of(requests.post(f"{n.url}/v1/compact", json={"revision": revisions[-1]}, timeout=PATIENCE))
        _, *events, end = rest_of(late)
    assert column(events, "modify") == revisions[: len(events)]
    assert (end["type"], end["id"], end["oldest"]) == ("compacted", events[-1]["id"], revisions[-1])
    for answer in poll(n, since=end["id"]), poll(n, since=end["id"], wait="1s"):
        assert (answer.status_code, answer.json()["oldest"]) == (410, revisions[-1])


def test_beyond_watch_memory_only_the_reader_that_has_stopped_is_disconnected(nodes):
    n = leader_of(nodes.cluster(1, http_workers=1, http_watch_memory="1MiB", http_watch_buffer="4MiB"))
    with Stream(n.http, key="a") as stopped:
        revisions = [put(n, "a", LARGE) for _ in range(FLOOD)]
        with Stream(n.http, key="a", since=revisions[0] - 1) as reading:
            assert column(reading.changes(FLOOD), "modify") == revisions
        wait_until(lambda: counter(n, "http_slow_clients_total") == 1, "the cut")
        with pytest.raises(BROKEN):
            rest_of(stopped)
