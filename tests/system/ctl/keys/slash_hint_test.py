"""A prefix that has no keys, but would have with one slash more or less at its beginning."""

import json
import pathlib

from api_client import Api
from ctl import ready
from nodes import wait_until

HINT = 'did you mean "/registry/pods/"? It has 2 keys'


def test_a_prefix_that_misses_by_a_slash_gets_a_hint_and_the_same_result(nodes):
    ctl, node = ready(nodes)
    Api(node)("POST /v1/batch", [{"put": {"key": key, "value": ""}} for key in ("/registry/pods/a", "/registry/pods/b", "app/a")])
    for line in "du", "quota set --max-keys 100", "revert --to 1 --dry-run --prefix":
        missed, empty = ctl(f"{line} registry/pods/"), ctl(f"{line} registry/none/")
        assert HINT in missed.err and "mean" not in empty.err and missed.out == empty.out.replace("none", "pods")
        assert "mean" not in ctl(f"{line} app/").err
    assert 'did you mean "app/"? It has 1 key\n' in ctl("du /app/").err
    assert 'did you mean "/registry/"?' in ctl("revert --to 1 --namespace shop registry").err
    for line, status in ("list", 0), ("list --count", 0), ("tree", 0), ("export", 0), ("del -y --prefix", 0), ("history --prefix", 3):
        assert HINT in ctl.on_terminal(f"{line} registry/pods/", status)
        assert "mean" not in ctl(f"{line} registry/pods/", status).err
    assert ctl("list --count /registry/").out == "2\n"

    missed = [finding["text"] for finding in ctl.json("doctor --read-only")["findings"] if finding["code"] == "quota_misses"]
    assert missed == ['the quota of the prefix "registry/pods/" covers no key, but "/registry/pods/" has 2']


def test_no_hint_adds_a_refusal_of_a_script_to_the_audit_log(nodes):
    audit = pathlib.Path(nodes.directory, "audit")
    ctl, node = ready(nodes, audit_file=str(audit), http_workers=1)  # one worker keeps the lines in order
    api = Api(node)
    ctl("put /app/a 1")
    ctl("quota set app/ --max-keys 100")
    token = api.principal("app", "read keys app/")
    api.protect()
    for line in "du app/", "revert --to 1 --dry-run --prefix app/", "revert --to 1 --namespace shop app", "doctor --read-only":
        assert "mean" not in ctl(line, HOLDFAST_TOKEN=token).err
    assert "needs: read other/*" in ctl.on_terminal("du other/", 7, HOLDFAST_TOKEN=token)
    ctl("get last", 7, HOLDFAST_TOKEN=token)
    wait_until(lambda: (text := audit.read_text()).endswith("\n") and '"last"' in text, "the last refusal in the audit log")
    lines = [json.loads(line) for line in audit.read_text().splitlines()]
    refused = [key.get("prefix", key.get("key")) for line in lines if line["outcome"] == "refused" for key in line.get("keys", [])]
    assert refused == ["other/", "last"]
