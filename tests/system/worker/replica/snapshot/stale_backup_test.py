"""A backup says whether it has every acknowledged write."""

from api_client import Api
from backup_file import read_backup
from under_load import leader_of, wait_ready


def test_a_cut_off_follower_says_that_its_backup_is_stale(nodes):
    cluster = wait_ready(nodes.cluster(3, limits_request="30s"))
    leader = Api(leader_of(cluster))
    follower, third = (n for n in cluster if n is not leader.node)
    first = leader("PUT /v1/kv/first", "v", 201)["revision"]
    answer = Api(follower).ask("GET /v1/backup")
    assert (read_backup(answer.content).revision, answer.headers.get("Holdfast-Stale")) == (first, "false")
    assert "Holdfast-Age" not in answer.headers

    follower.stop()
    for i in range(50):
        last = leader(f"PUT /v1/kv/{i}", "v", 201)["revision"]
    leader.node.freeze()
    third.freeze()
    answer = Api(follower.start()).ask("GET /v1/backup?timeout=1s")
    assert (read_backup(answer.content).revision, answer.headers["Holdfast-Stale"]) == (first, "true")
    assert Api(follower)("GET /v1/backup?level=linearizable&timeout=200ms", None, 503)["code"] == "no_leader"

    leader.node.thaw()
    third.thaw()
    answer = Api(follower).ask("GET /v1/backup?level=linearizable")
    assert (read_backup(answer.content).revision, answer.headers["Holdfast-Stale"]) == (last, "false")
