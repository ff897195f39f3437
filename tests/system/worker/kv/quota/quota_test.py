"""Quotas with real nodes: every protocol, holdfastctl, the alarm, metrics, and what they survive."""

import base64
import json
import os
import subprocess

import pytest
import requests

from consul_nodes import with_consul
from ctl import Ctl, ready
from metric_text import scrape
from nodes import PATIENCE, bearer, wait_until
from offline import offline
from principals import Access
from reload_test import Configured
from under_load import leader_of, wait_equal

NO_SPACE = "etcdserver: mvcc: database space exceeded"
SENTENCE = 'the quota of the prefix "app/" allows 20 bytes, with 10 in use; this write would add 15'


def ask(node, method, path, token="", **more):
    return requests.request(method, node.url + path, headers=bearer(token) if token else {}, timeout=PATIENCE, **more)


def etcdctl(node, line):
    """What it prints, to either stream."""
    words = ["etcdctl", f"--endpoints={node.http}", f"--command-timeout={PATIENCE:.0f}s", *line.split()]
    ran = subprocess.run(words, env=os.environ | {"ETCDCTL_API": "3"}, capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
    return ran.stdout + ran.stderr


def findings(ctl, status=0):
    return [(f["code"], f["node"], f["text"]) for f in ctl.json("doctor --read-only", status=status)["findings"] if "quota" in f["code"]]


def series(node, name):
    """{(quota, prefix): value}"""
    samples = scrape(node).samples.items()
    return {(dict(labels)["quota"], dict(labels).get("prefix")): value for (found, labels), value in samples if found == name}


def test_every_protocol_is_refused_in_its_own_form(nodes):
    (node,) = nodes.cluster(1, with_consul)
    ctl, value = Ctl(nodes, node), "0123456789"
    ctl("put app/a 12345")
    assert ctl("quota set app/ --max-bytes 20").out == '"app/": 10 B of 20 B, 1 key\n'

    native = ask(node, "PUT", "/v1/kv/app/b", data=value)
    details = {"cause": "bytes", "prefix": "app/", "limit": 20, "used": 10, "growth": 15}
    assert (native.status_code, native.json()) == (413, {"error": SENTENCE, "code": "quota", "applied": "no", "quota": details})
    assert SENTENCE in ctl(f"put app/b {value}", 1).err
    assert SENTENCE in ctl("import -", 1, stdin=json.dumps({"key": "app/b", "value": value}).encode()).err
    assert f"code = ResourceExhausted desc = holdfast: {SENTENCE}" in etcdctl(node, f"put app/b {value}")
    encoded = {"key": base64.b64encode(b"app/b").decode(), "value": base64.b64encode(value.encode()).decode()}
    gateway = ask(node, "POST", "/v3/kv/txn", json={"success": [{"request_put": encoded}]})
    assert (gateway.json()["code"], gateway.json()["message"]) == (8, f"holdfast: {SENTENCE}")
    consul_txn = json.dumps([{"KV": {"Verb": "set", "Key": "app/b", "Value": encoded["value"]}}])
    for path, body in (("kv/app/b", value), ("kv/app/b?cas=0", value), ("txn", consul_txn)):
        consul = requests.put(f"http://{node.consul}/v1/{path}", data=body, timeout=PATIENCE)
        assert (consul.status_code, consul.text) == (413, SENTENCE)
    for legacy in (
        ask(node, "GET", f"/set?key=app/b&val={value}&value={value}"),
        ask(node, "POST", "/key", json={"app/b": value}),
        ask(node, "POST", "/key", json={"key": "app/b", "value": value}),
    ):
        assert legacy.status_code == 413 and "with 10 in use; this write would add 15" in legacy.text
    assert ctl("list").out == "app/a\n"


def test_holdfastctl_counts_lists_and_removes(nodes):
    ctl, node = ready(nodes, audit_file=os.path.join(nodes.directory, "audit"))
    ctl("import -", stdin=b"".join(b'{"key":"big/%04d","value":"xx"}\n' % i for i in range(4500)))
    counted = ctl.json("quota set big/ --max-bytes '1.5 MiB' --max-keys 5000")
    assert (counted["bytes"], counted["keys"], counted["max_bytes"], counted["counting"]) == (45000, 4500, 1572864, False)
    assert "over its quota" in ctl("quota set big/00 --max-keys 10").err
    ctl("quota set '\x1b[2J\"' --max-keys 0")
    assert [line.split()[:-1] for line in ctl("quota list").out.splitlines()[1:]] == [
        ['\\x1b[2J"', "0", "B", "-", "0", "0", "closed"],
        ["big/", "44", "KiB", "1.5", "MiB", "4500", "5000", "90%"],
        ["big/00", "1000", "B", "-", "100", "10", "1000%"],
    ]
    assert [text for _, _, text in findings(ctl)] == [
        'the quota of the prefix "big/00" is used up: 1000 B, 100 of 10 keys',
        'the quota of the prefix "big/" is nearly used up: 44 KiB of 1.5 MiB, 4500 of 5000 keys',
    ]
    assert "\x1b" not in ctl("put '\x1b[2J\"' 1", 1).err + etcdctl(node, 'put \x1b[2J" 1')
    ratios = {"big/": 0.9, "big/00": 10, "%1B[2J%22": 0}
    wait_until(lambda: {prefix: value for (_, prefix), value in series(node, "holdfast_quota_used_ratio").items()} == ratios)
    assert series(node, "holdfast_quota_limit_bytes") == {(str(counted["number"]), "big/"): 1572864}

    ctl("del --prefix big/00")
    assert [quota["keys"] for quota in ctl.json("quota list big")["quotas"]] == [4400, 0]
    everything, usage = ctl.json("quota set '' --all --max-keys 9999"), json.loads(ctl("du --json").out.splitlines()[-1])
    assert (everything["prefix"], everything["bytes"], everything["keys"]) == ("", usage["bytes"], usage["keys"])
    assert [ctl.json(f"quota set {odd} --max-keys 1")["prefix"] for odd in ("..", "/a//%2F?#", "ü")] == ["..", "/a//%2F?#", "ü"]
    assert ask(node, "PUT", "/v1/quotas/%FF%00", json={"max_keys": 0}).json()["prefix64"] == "/wA="
    assert ask(node, "PUT", "/v1/kv/%FF%00").json()["quota"]["prefix64"] == "/wA="
    ctl("quota remove big/00")
    ctl("quota remove big/00", 3)
    for wrong in ("set a/", "set '' --max-keys 1", "set a/ --max-bytes lots", "set a/ --max-keys -1"):
        ctl("quota " + wrong, 2)
    for body in ({}, {"max_bytes": -1}, {"max_bytes": "1GB"}, {"max_keys": 1.5}, {"bytes": 1}):
        assert ask(node, "PUT", "/v1/quotas/a", json=body).status_code == 400
    with open(os.path.join(nodes.directory, "audit"), encoding="utf-8") as audit:
        assert '{"do":"put","quota":"big/","max_bytes":1572864,"max_keys":5000}' in audit.read()


def test_a_revert_that_does_not_fit_is_not_split(nodes):
    ctl, _ = ready(nodes)
    ctl("put a/1 x")
    revision = ctl.json("put a/2 x")["revision"]
    ctl("del --prefix a/")
    ctl("quota set a/ --max-keys 1")
    assert "allows 1 key," in ctl(f"revert --prefix a/ --to {revision} --yes", 1).err
    assert ctl("list").out == ""


def test_a_revert_whose_result_fits_is_not_refused(nodes):
    ctl, _ = ready(nodes)

    def fill(folder, value):
        ctl("import -", stdin="".join(json.dumps({"key": f"{folder}{i:04}", "value": value}) + "\n" for i in range(1200)).encode())

    fill("keys/a", "x")
    fill("bytes/a", "long")
    fill("bytes/b", "x")
    revision = ctl.json("put mark x")["revision"]
    ctl("del --prefix keys/")
    fill("keys/b", "x")
    fill("bytes/a", "x")
    fill("bytes/b", "long")
    ctl("quota set keys/ --max-keys 1200")
    ctl(f"quota set bytes/ --max-bytes {1200 * (2 * len('bytes/a0000') + 5)}")
    assert ctl.json(f"revert --prefix keys/ --to {revision} --yes").items() >= {"restored": 1200, "deleted": 1200}.items()
    assert ctl.json(f"revert --prefix bytes/ --to {revision} --yes")["changed"] == 2400
    assert (ctl("list keys/a --count").out, ctl("get bytes/a1199").out) == ("1200\n", "long")


def test_a_limit_that_is_not_named_stays(nodes):
    ctl, _ = ready(nodes)

    def limits(line):
        quota = ctl.json("quota set " + line)
        return quota["max_bytes"], quota["max_keys"]

    assert limits("t/sub/ --max-keys 3") == (None, 3)
    assert limits("t/ --max-bytes 10k") == (10240, None)
    assert limits("t/ --max-keys 0") == (10240, 0)
    assert limits("t/ --max-bytes 2MB") == (2000000, 0)
    assert limits("t/ --max-keys none") == (2000000, None)
    assert "quota remove" in ctl("quota set t/ --max-bytes none", 2).err
    assert limits("t/ --max-bytes None --max-keys 7") == (None, 7)
    assert limits("--all --max-keys 9") == (None, 9)
    assert ctl("quota remove --all").out == 'removed the quota of ""\n'
    assert [quota["prefix"] for quota in ctl.json("quota list")["quotas"]] == ["t/", "t/sub/"]


def test_slips_are_named(nodes):
    ctl, node = ready(nodes)
    for line, said in {
        "set 't/*' --max-keys 1": "not a wildcard",
        "set 't/ ' --max-keys 1": '"t/ " begins or ends with whitespace',
        "set 't/\u00a0' --max-keys 1": "with whitespace",
        "set --max-bytes 10 GiB": "write 10GiB as one word",
        "set t/ --max-bytes=1.5 gb": "write 1.5gb as one word",
        "set t/ 10GB": "a limit follows --max-bytes",
        "set t/ --max-keys 10k": "like 10000",
        "set t/ --max-keys 1,000": "like 10000",
        "set --max-keys 1": "needs a PREFIX",
        "remove": "needs a PREFIX",
        "delete t/": 'try "quota remove"',
        "get t/": 'try "quota list"',
        "show": 'try "quota list"',
        "raise t/": 'there is no command "quota raise"',
    }.items():
        assert said in ctl("quota " + line, 2).err
    assert ctl.json("quota list")["quotas"] == []
    assert "no final slash" in ctl("quota set t --max-bytes 10").err and ctl("quota set --max-bytes 10 t/").err == ""
    assert ask(node, "PUT", "/v1/quotas/u/%20", json={"max_keys": 1}).ok and '\n"u/ " ' in ctl("quota list").out
    ctl("quota remove 'u/ '")
    assert "not a wildcard" in ctl("du 't/*'").err and "N largest folders" in ctl("du --help").out


@pytest.mark.parametrize(
    "line, status, said",
    [
        ("qouta list", 2, 'try "quota"'),
        ("tpo", 2, 'try "top"'),
        ("usage", 2, 'try "du"'),
        ("du --dpeth=2", 2, "did you mean --depth?"),
        ("du -depth 2", 2, "did you mean --depth?"),
        ("top --inter 2s", 2, "did you mean --interval?"),
        ("put k -5", 2, "there is no option -5; try --help, or put -- before"),
        ("top --interval 2", 2, '"2" is not a time, because it has no unit; did you mean 2s?'),
        ("quota remove ci", 3, 'did you mean "ci/"?'),
        ("quota remove db/", 3, 'did you mean "db"?'),
    ],
)
def test_a_slip_is_told_what_was_probably_meant(nodes, line, status, said):
    ctl, node = ready(nodes)
    assert all(ask(node, "PUT", f"/v1/quotas/{prefix}", json={"max_keys": 1}).ok for prefix in ("ci/", "db"))
    assert said in ctl(line, status).err
    assert "did you mean" not in ctl("quota remove c", 3).err and len(ctl.json("quota list")["quotas"]) == 2


def test_a_use_is_rounded_down_and_a_limit_of_zero_is_closed(nodes):
    ctl, _ = ready(nodes)
    ctl("put a/k " + "v" * 26)
    assert ctl("quota set a/ --max-keys 0").out == '"a/": 29 B, 1 key (closed)\n'
    assert ctl("quota set a/ --max-keys 5 --max-bytes 0").out == '"a/": 29 B (closed), 1 of 5 keys\n'
    ctl("quota set a/ --max-bytes 100")
    assert " 29% " in ctl("quota list").out and " 29% of 100 B" in ctl("du").out


def test_strangers_and_tenants_learn_nothing_about_others(nodes):
    _, node = ready(nodes)
    access = Access(node)
    token = access.principal("app", "t/app/")
    for i in range(25):
        access.ask("PUT", f"/v1/quotas/secret{i}/", {"max_keys": 1})
    number = access.ask("PUT", "/v1/quotas/t/", {"max_keys": 1})["number"]
    access.ask("PUT", "/v1/quotas/t/app/", {"max_keys": 9})
    access.switch(True)
    assert ask(node, "PUT", "/v1/kv/t/app/1", token).status_code == 201
    refusal = ask(node, "PUT", "/v1/kv/t/app/2", token).json()
    assert refusal["quota"] == {"cause": "keys", "prefix": "t/"}
    assert refusal["error"] == 'the quota of the prefix "t/" has no room for the keys of this write'
    assert [quota["prefix"] for quota in ask(node, "GET", "/v1/quotas", token).json()["quotas"]] == ["t/app/"]
    assert ask(node, "PUT", "/v1/quotas/t/app/", token, json={"max_keys": 99}).status_code == 403
    assert ask(node, "DELETE", "/v1/quotas/t/app/", token).status_code == 403
    assert ask(node, "DELETE", "/v1/alarm", token).status_code == 403
    assert ask(node, "GET", "/v1/quotas").status_code == 401
    wait_until(lambda: series(node, "holdfast_quota_used_ratio").get((str(number), None)) == 1, "the fullest quota")
    assert len(series(node, "holdfast_quota_used_ratio")) == 20 and scrape(node).value("holdfast_quotas") == 27
    assert "prefix=" not in ask(node, "GET", "/metrics").text


def test_the_state_quota_raises_etcds_alarm_which_ends_with_its_cause(nodes):
    configured = Configured(nodes)
    node = configured.node.start()
    ctl, value = Ctl(nodes, node), "x" * 599

    def reload_quota(size):
        configured.write(state_quota=size)
        node.hang_up()
        wait_until(lambda: ctl.json("quota list").get("state", {}).get("max_bytes") == size, "the option")

    ctl(f"put a {value}")
    reload_quota(1000)
    assert NO_SPACE in etcdctl(node, f"put b {value}") and etcdctl(node, "alarm list") == ""
    ctl(f"put fill {'x' * 346}")
    assert NO_SPACE in etcdctl(node, f"put b {value}") and NO_SPACE in etcdctl(node, "put c 1")
    assert "alarm:NOSPACE" in etcdctl(node, "alarm list") and "alarm:NOSPACE" in etcdctl(node, "endpoint status")
    assert ask(node, "GET", "/health").json() == {"health": "false", "reason": "ALARM NOSPACE"}
    assert ask(node, "GET", "/health?exclude=NOSPACE").ok and ask(node, "GET", "/readyz").ok
    assert [code for code, _, _ in findings(ctl, 9)] == ["quota_alarm", "quota_used"] and scrape(node).value("holdfast_quota_alarm") == 1
    assert "51 bytes must be freed" in findings(ctl, 9)[0][2] and "51 bytes must be freed" in ctl("quota list").err
    assert "NOSPACE" in ctl("status", 9).err
    assert "alarm:NOSPACE" in etcdctl(node, "alarm disarm") and etcdctl(node, "alarm list") == ""
    assert "[state] quota) allows 1000 bytes, with 950 in use" in ctl(f"put b {value}", 1).err
    ctl("del a")
    assert etcdctl(node, "alarm list") == "" and etcdctl(node, f"put b {value}") == "OK\n"

    raised = ask(node, "POST", "/v3/maintenance/alarm", json={"action": "ACTIVATE", "memberID": "7", "alarm": "NOSPACE"})
    assert raised.json()["alarms"] == [{"memberID": "7", "alarm": "NOSPACE"}]
    reload_quota(None)
    assert ask(node, "PUT", "/v1/kv/c").json()["quota"] == {"cause": "alarm"}
    assert "memberID:7 alarm:NOSPACE" in etcdctl(node, "alarm disarm")
    ctl(f"put a {value}")

    assert ask(node, "POST", "/v3/maintenance/alarm", json={"action": "ACTIVATE", "alarm": "NOSPACE"}).ok
    for said in (ctl("quota list").err, ctl("doctor --read-only", 9).out):
        assert "an admin raised it" in said and "quota disarm" in said and "delete keys (holdfastctl du)" not in said
    assert "delete keys" not in ctl("put c 1", 1).err
    assert [ctl.json("quota disarm")["disarmed"] for _ in range(2)] == [True, False]
    ctl("put c 1")
    ctl("status")


def test_the_leaders_option_counts_and_doctor_names_the_others(nodes):
    limits = {"n1": 1000, "n2": 2000, "n3": 3000}

    def with_own_limit(node):
        node.options["state-quota"] = str(limits[node.id])
        return node

    ctl, *cluster = ready(nodes, 3, prepare=with_own_limit)
    for _ in range(2):
        leader = leader_of(cluster)
        others = [node.id for node in cluster if node is not leader]
        wait_until(lambda own=limits[leader.id]: ctl.json("quota list").get("state", {}).get("max_bytes") == own, "the option")
        assert sorted(node for _, node, _ in findings(ctl)) == others
        ctl(f"transfer {others[0]}")


def test_quotas_survive_a_new_member_a_recovery_and_a_restore(nodes):
    ctl, first = ready(nodes)
    ctl("put app/a 12345")
    expected = ctl.json("quota set app/ --max-bytes 20")

    def check(node):
        own = Ctl(nodes, node)
        own("wait-ready")
        assert own.json("quota list")["quotas"] == [expected] and SENTENCE in own("put app/b 0123456789", 1).err

    ctl("backup saved")
    restored = nodes.node("r1")
    assert offline(restored, "--restore", os.path.join(nodes.directory, "saved"))[0] == 0
    check(restored.start())
    # A restored cluster has no log of its past, so this member gets an image.
    second = nodes.node("r2", cluster_join=restored.http).start()
    check(second)
    wait_equal([restored, second])
    assert scrape(second).value("holdfast_images_received_total") == 1
    first.kill_all()
    check(first.start())
    restored.kill_all()
    second.kill_all()
    assert offline(second, "--recover-alone", "--yes")[0] == 0
    del second.options["cluster-join"]
    check(second.start())
