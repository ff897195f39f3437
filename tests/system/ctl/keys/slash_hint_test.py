"""A prefix that has no keys, but would have with one slash more or less at its beginning."""

from api_client import Api
from ctl import ready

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
