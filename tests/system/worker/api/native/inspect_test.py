"""GET /v1/config and GET /v1/log."""

import re

import requests

from credentials import new_secret, with_secrets, write_private
from nodes import PATIENCE, bearer, wait_until
from principals import Access
from under_load import leader_of, status, wait_equal


def get(node, path, token=None):
    return requests.get(node.url + path, headers=bearer(token), timeout=PATIENCE)


def option(node, section, name):
    return next(o for o in get(node, "/v1/config").json()["options"] if (o["section"], o["name"]) == (section, name))


def test_config_shows_what_runs_and_what_waits(nodes):
    path = write_private(nodes.directory + "/conf", "[log]\nslow = 2s\n")
    # Each HTTP worker learns of a reload by itself, so one may show it before another.
    node = nodes.node(config=path, log_segment=None, http_workers=1).start()
    assert option(node, "log", "slow") == {"section": "log", "name": "slow", "value": "2s", "origin": path + ":2"}
    write_private(path, "[log]\nslow = 3s\nsegment = 1MiB\n")
    node.hang_up()
    assert "[log] segment" in wait_until(lambda: get(node, "/v1/config").json()["refused"])
    node.kill_http_workers()
    node.wait_workers()
    assert option(node, "log", "segment") == {"section": "log", "name": "segment", "value": "64MiB", "origin": None, "waiting": "1MiB"}
    assert option(node, "log", "slow")["waiting"] == "3s"
    write_private(path, "[log]\nslow = 3s\n")
    node.hang_up()
    wait_until(lambda: option(node, "log", "slow")["value"] == "3s")
    assert get(node, "/v1/config").json()["refused"] is None and "waiting" not in option(node, "log", "segment")


def test_the_log_has_the_latest_whole_lines_of_all_processes(nodes):
    path = write_private(nodes.directory + "/conf", "")
    node = nodes.node(config=path).start()
    dead = node.kill("consensus")
    node.wait_workers()
    assert all(f"[{pid}] info: " in get(node, "/v1/log").text for pid in (dead, *node.pids()))
    for n in range(40):
        write_private(path, f"[http]\norigins = http://{'x' * 1000}.{n}\n")
        node.hang_up()
    text = get(node, "/v1/log").text
    assert 60000 < len(text) <= 65536 and "x.39" in text and "x.0" not in text
    assert all(re.match(r"\d{4}-\S+ [\w ]+\[\d+\] \w+: ", line) for line in text.splitlines())


def test_both_are_for_admins_and_need_no_leader(nodes):
    secret = new_secret()
    a, *others = nodes.cluster(3, lambda n: with_secrets(n, secret))
    access = Access(leader_of([a, *others])).switch(True)
    wait_equal([a, *others])

    def check():
        for path in ("/v1/config", "/v1/log"):
            answers = [get(a, path, token) for token in ("", None, access.admin)]
            assert [answer.status_code for answer in answers] == [401, 403, 200]
            assert secret not in answers[2].text and access.admin not in answers[2].text

    check()
    for node in others:
        node.kill_all()
    wait_until(lambda: (s := status(a)) and s["leader"] is None)
    check()


def test_a_node_without_state_shows_them_only_for_its_own_token(nodes):
    first = nodes.node().start()
    access = Access(first).switch(True)
    node = nodes.node("n2", join=first.http, http_workers=1).start()
    node.wait_log("does not add this node")

    def statuses(token):
        return [get(node, path, token).status_code for path in ("/v1/config", "/v1/log", "/v1/hot?seconds=1", "/v1/status")]

    assert statuses("") == statuses(access.admin) == [503, 503, 503, 200]
    assert "[cluster] token_file" in get(node, "/v1/log", "").json()["error"]
    node.kill_all()
    node.options["cluster-token-file"] = write_private(node.data + ".token", "hf_own\n")
    node.start()
    assert statuses("hf_own") == [200, 200, 503, 200] and statuses("hf_other") == statuses("") == [503, 503, 503, 200]
    write_private(node.data + ".token", access.admin + "\n")
    node.hang_up()
    wait_until(lambda: get(node, "/v1/config", "").status_code == 401, "the state")
    assert get(node, "/v1/config", access.admin).status_code == 200
