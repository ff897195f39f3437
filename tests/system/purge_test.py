"""A compacted value is gone: at once from answers and backups, and after a purge from every file."""

import requests

from nodes import PATIENCE


def call(node, method, path, **more):
    answer = requests.request(method, node.url + path, timeout=PATIENCE, **more)
    assert answer.ok, answer.text
    return answer


def compact(node, revision):
    call(node, "POST", "/v1/compact", json={"revision": revision})


def test_a_compaction_takes_the_values_out_of_remembered_answers_and_of_backups(nodes):
    cluster = nodes.cluster(3)
    node = cluster[0]
    # More than one entry forgets: each answer has 100 KB.
    names = [f"k{i:02}" for i in range(24)]

    def delete(name, at):
        step = {"delete": {"key": name, "previous": True}}
        return call(at, "POST", "/v1/txn", json={"then": [step]}, headers={"Idempotency-Key": name})

    for name in names:
        call(node, "PUT", f"/v1/kv/{name}", data="SECRET" * 17000)
    first = [delete(name, node).json() for name in names]
    assert delete(names[-1], node).json() == first[-1]
    compact(node, first[-1]["revision"])
    for member in cluster:
        assert b"SECRET" not in call(member, "GET", "/v1/backup").content
    call(node, "PUT", f"/v1/kv/{names[-1]}", data="again")
    del first[-1]["results"][0]["previous"]["value"]
    first[-1]["results"][0]["compacted"] = True
    for member in cluster:
        again = delete(names[-1], member)
        assert (again.json(), again.headers["Holdfast-Replayed"]) == (first[-1], "true")
    assert call(node, "GET", f"/v1/kv/{names[-1]}").text == "again"
