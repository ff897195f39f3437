"""The chart's names and hooks depend on what a namespace has, which `helm template` cannot see. Here Helm has an API server.

Nothing runs pods, so the hooks are only rendered. pods_test.py runs them.

Helm 3 and 4 upgrade the chart of 0.11 in place, also as a subchart.
"""

import json
import subprocess

import pytest
import yaml

import install
from charts import CHART, HELM_VERSIONS, first_chart, parent_of
from clusters import Holdfast
from control_plane import START_SECONDS, ControlPlane

IMAGE = "--set=image.repository=example.invalid/holdfast,image.tag=v1"


class Release:
    """The release `shop` in a namespace of its own."""

    def __init__(self, plane, version, namespace):
        self.plane, self.program, self.namespace = plane, f"{install.helm(version)}/helm", namespace
        plane.kubectl("create", "namespace", namespace)

    def helm(self, *words):
        done = subprocess.run([self.program, "-n", self.namespace, *words], env=self.plane.environment, capture_output=True, text=True,
                              timeout=START_SECONDS, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def apply(self, chart, *flags):
        self.helm("upgrade", "--install", "--no-hooks", "shop", chart, *flags)

    def objects(self, kinds):
        return json.loads(self.plane.kubectl("get", "-n", self.namespace, kinds, "-o", "json", "-l", "owner!=helm"))["items"]

    def names(self):
        return [made["metadata"]["name"] for made in self.objects("statefulsets")]

    def lasting(self):
        """The identity of each object, the keys, and who reaches the nodes."""
        objects = self.objects("statefulsets,services,secrets,configmaps,networkpolicies,poddisruptionbudgets")
        return {made["metadata"]["uid"]: made["kind"] == "StatefulSet" or made.get("data") or made["spec"] for made in objects}

    def before_upgrade(self):
        """The names of the hooks that the last upgrade would have begun with."""
        hooks = [made["metadata"] for made in yaml.safe_load_all(self.helm("get", "hooks", "shop")) if made]
        return [hook["name"] for hook in hooks if "pre-upgrade" in hook["annotations"]["helm.sh/hook"]]

    def add_claim(self, name):
        claim = {"metadata": {"name": f"data-{name}-0", "labels": {"app": name}}}
        claim["spec"] = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        self.plane.ask("POST", f"/api/v1/namespaces/{self.namespace}/persistentvolumeclaims", claim).raise_for_status()


def check_upgrade_in_place(release, old, new, *values, added=()):
    release.apply(old, *values)
    before = release.lasting()
    (defaults,) = (made["metadata"]["uid"] for made in release.objects("configmaps") if made["metadata"]["name"] == "shop-defaults")
    before[defaults]["HOLDFAST_FIRST_ADMIN"] = f"shop-peers.{release.namespace}.svc"
    for flags in ["--reuse-values", *added], ["--reset-values", *values]:
        release.apply(new, *flags)
        assert (release.names(), release.lasting(), release.before_upgrade()) == (["shop"], before, [])
        assert "--access-first-admin" not in json.dumps(release.objects("statefulsets")), "a change of it would restart the pods"


def check_former_subchart(release, parent, with_alias):
    release.add_claim("shop")
    with pytest.raises(AssertionError, match="cannot rename shop"):
        release.apply(parent, "--set=holdfast.fullnameOverride=other")
    release.apply(with_alias, "--set=holdfast.enabled=true,locks.enabled=true")
    assert (release.names(), release.before_upgrade()) == (["shop", "shop-locks"], ["shop-locks-bootstrap"])
    release.helm("uninstall", "--no-hooks", "shop")
    release.apply(parent, "--set=holdfast.enabled=true")
    assert release.names() == ["shop"]


def check_late_subchart(release, parent):
    """The parent has a StatefulSet and claims with the name of the release."""
    pod = {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [{"name": "shop", "image": "example.invalid/shop"}]}}
    own = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "shop"}}
    own["spec"] = {"selector": {"matchLabels": {"app": "shop"}}, "template": pod}
    (parent / "templates").mkdir()
    (parent / "templates/own.yaml").write_text(yaml.safe_dump(own))
    release.apply(parent, "--set=holdfast.enabled=false")
    release.add_claim("shop")
    for hooks in ["shop-holdfast-bootstrap"], []:
        release.apply(parent, "--set=holdfast.enabled=true")
        assert (release.names(), release.before_upgrade()) == (["shop", "shop-holdfast"], hooks)
        assert "HOLDFAST_FIRST_ADMIN" in json.dumps(release.objects("configmaps"))
    release.apply(parent, "--reset-values")
    assert release.names() == ["shop", "shop-holdfast"]


def check_new_alias(release, parent):
    release.apply(parent, "--set=holdfast.enabled=true,kv.enabled=false")
    before, renamed = release.lasting(), "--set=holdfast.enabled=false,kv.enabled=true"
    with pytest.raises(AssertionError, match="fullnameOverride=shop-holdfast"):
        release.apply(parent, renamed)
    release.apply(parent, renamed, "--set=kv.fullnameOverride=shop-holdfast")
    assert (release.lasting(), release.before_upgrade()) == (before, [])
    with pytest.raises(AssertionError, match="fullnameOverride=shop-holdfast"):
        release.apply(parent, "--set=holdfast.enabled=true,holdfast.fullnameOverride=other,kv.enabled=false")


def check_admin_name(release):
    release.apply(CHART, IMAGE, "--set=tls.extraNames={admin.example.com}")
    for name in "other.example.com", "example.com", "admin.example":
        with pytest.raises(AssertionError, match=f"lacks the name {name}"):
            release.apply(CHART, IMAGE, f"--set=access.certificateName={name}")
    release.apply(CHART, IMAGE, "--set=access.certificateName=admin.example.com")
    release.helm("uninstall", "--no-hooks", "shop")
    release.apply(CHART, IMAGE, "--set=access.certificateName=original.example.com")
    with pytest.raises(AssertionError, match="lacks the name shop-peers"):
        release.apply(CHART, IMAGE)


def check_named_secrets(release, first, chart, prefix=""):
    """They outlast the release too, because the values of a restore name them."""
    def keys():
        return [made["data"] for made in release.objects("secrets")]

    named = f"--set={prefix}tls.secretName=shop-tls,{prefix}tls.peerSecretName=shop-peer"
    release.apply(first, IMAGE)
    before = keys()
    for flags in [], [f"--set={prefix}hooks=false"]:
        release.apply(chart, IMAGE, named, *flags)
        assert keys() == before and "ca.crt" in json.dumps(release.objects("configmaps"))
    release.helm("uninstall", "--no-hooks", "shop")
    release.apply(chart, IMAGE, named)
    assert keys() == before


def check_secret_of_the_parent(release, parent):
    """It has the name that the chart would choose, and its new content is not visible before the upgrade."""
    (parent / "templates").mkdir()
    for name in "first", "second":
        own = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "shop-tls"}, "stringData": {"tls.crt": name}}
        (parent / "templates/own.yaml").write_text(yaml.safe_dump(own))
        release.apply(parent, f"--set=holdfast.tls.secretName=shop-tls,holdfast.access.certificateName={name}")
        assert release.helm("get", "manifest", "shop").count(" name: shop-tls\n") == 1


@pytest.mark.parametrize("version", HELM_VERSIONS)
def test_upgrades_keep_the_objects_and_only_a_new_subchart_may_found(nodes, tmp_path, version):
    plane = ControlPlane(nodes, Holdfast(nodes).endpoints())
    alone, former, late = (Release(plane, version, namespace) for namespace in ("alone", "former", "late"))
    old, parent = first_chart(tmp_path), parent_of(CHART, tmp_path / "new")
    check_upgrade_in_place(alone, old, CHART, IMAGE, "--set=options.consul-listen=:8500")
    check_upgrade_in_place(former, parent_of(old, tmp_path / "old"), parent, added=["--set=holdfast.enabled=true"])
    check_former_subchart(former, parent, parent_of(CHART, tmp_path / "alias", "locks"))
    check_late_subchart(late, parent)
    check_new_alias(Release(plane, version, "renamed"), parent_of(CHART, tmp_path / "renamed", "kv"))


@pytest.mark.parametrize("version", HELM_VERSIONS)
def test_upgrades_keep_the_keys_and_the_admin(nodes, tmp_path, version):
    plane, parent = ControlPlane(nodes, Holdfast(nodes).endpoints()), parent_of(CHART, tmp_path / "shop")
    check_admin_name(Release(plane, version, "admin"))
    check_named_secrets(Release(plane, version, "alone"), first_chart(tmp_path), CHART)
    check_named_secrets(Release(plane, version, "subchart"), parent, parent, "holdfast.")
    check_secret_of_the_parent(Release(plane, version, "parent"), parent)
