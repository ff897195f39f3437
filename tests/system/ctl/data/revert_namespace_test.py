"""holdfastctl revert --namespace, and revert --from with the target of another cluster."""

import json
import urllib.parse

import pytest
from ctl import Ctl, ready
from shipping import Target, put, wait_shipped
from under_load import status

# The namespace has the name of a custom resource, of a group's kind, and of one half of the services.
INSIDE = ["cert-manager.io/certificates/{0}/a", "namespaces/{0}", "pods/{0}/a", "services/endpoints/{0}/a", "services/specs/{0}/a"]
OUTSIDE = ["cert-manager.io/{0}/other/a", "cert-manager.io/{0}/global", "cert-manager.io/issuers/other/{0}", "clusterroles/{0}",
           "namespaces/{0}2", "pods/other/{0}", "pods/{0}2/a", "services/{0}/other/a", "{0}/other/a"]


def plan(ctl, arguments):
    return [line["key"] for line in map(json.loads, ctl(f"revert --json --dry-run {arguments}").out.splitlines())]


@pytest.mark.parametrize("namespace", ["certificates", "specs"])
def test_a_namespace_is_selected_exactly(nodes, namespace):
    target = Target(nodes)
    ctl, node = ready(nodes, **target.options)
    before = put(node, "first")
    wait_shipped(node)
    inside = ["/registry/" + key.format(namespace) for key in INSIDE]
    for key in [*inside, *("/registry/" + key.format(namespace) for key in OUTSIDE), f"/registry2/pods/{namespace}/a"]:
        put(node, urllib.parse.quote(key, safe=""))
    for source in "", f"--from {target.url}":
        for root in "/registry", "/registry/":
            assert plan(ctl, f"{source} --to {before} --namespace {namespace} {root}") == inside
        assert "no key" in ctl(f"revert {source} --to {before} --namespace absent /registry").err
    ctl(f"revert --from {target.url} --to {before} --yes --namespace {namespace} /registry")
    assert len(plan(ctl, f"--to {before} --prefix /registry/")) == len(OUTSIDE)
    for wrong in "--namespace a/b /registry", "--namespace '' /registry", "--namespace a /registry /other", "--namespace a '/registry/*'":
        assert "--namespace" in ctl(f"revert --from {target.url} --to {before} {wrong}", status=2).err


def test_the_target_of_another_cluster_is_called_so(nodes):
    target = Target(nodes)
    own_ctl, own = ready(nodes, **target.options)
    revision = put(own, "l/a")
    wait_shipped(own)
    put(own, "l/b")
    other = nodes.node("other").start()
    other_ctl = Ctl(nodes, other)
    put(other, "l/b")
    history, revert = status(own)["cluster"] + "-1", f"revert --from {target.url} --to {revision} 'l/*'"
    said = own_ctl(revert + " --dry-run").err
    assert history in said and "another cluster" not in said
    done = other_ctl(revert + " --yes --json")
    assert history in done.err and "another cluster" in done.err and status(other)["cluster"] in done.err
    assert json.loads(done.out)["history"] == history
