"""`helm upgrade` with the values of an earlier release keeps its objects, their paths, and what Kubernetes cannot change."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest
import yaml

import install
from either import requires, run
from phrases import phrases_of

CHART = "etc/helm/holdfast"
BACKUP = "backup.target=s3://a/b,backup.secretName=s3"
USES = (
    "--set=replicas=3",
    "--is-upgrade",
    f"--set={BACKUP},backup.recipients={{age1x}},storage.className=fast,storage.size=1Gi",
    f"--set={BACKUP},restore.from=s3://a/c,restore.until=7,restore.secretName=age",
    "--set=tls.enabled=false,access.enabled=false,networkPolicy.enabled=false",
    "--set=hooks=false,access.enabled=false,tls.secretName=own,tls.peerSecretName=peers",
    "--set=certManager.enabled=true,certManager.issuerRef.name=ca",
    "--set=consul.enabled=true,metrics.enabled=true,metrics.podMonitor.enabled=true,metrics.prometheusRule.enabled=true",
    "--set=fullnameOverride=other,service.type=LoadBalancer",
    "--set=serviceAccountIssuer.enabled=true,serviceAccountIssuer.bindDiscoveryRole=true",
    '--set-json=nodes=[{"zone":"a","priority":5},{},{"priority":0}]',
)
FIXED_FIELDS = {"StatefulSet": ("serviceName", "selector", "podManagementPolicy", "volumeClaimTemplates"), "Service": ("clusterIP",)}


@pytest.fixture
def helm(old):
    try:
        return os.path.join(install.helm(optional=True), "helm")
    except subprocess.SubprocessError as error:
        return pytest.skip(f"helm is left out, because micromamba cannot install it: {type(error).__name__}")


def default_lines(build):
    """Each line of values.yaml, with the section in which it stands."""
    sections = re.findall(r"^(\w+:)(.*(?:\n .*)*)", build.text(f"{CHART}/values.yaml"), re.M)
    lines = ((name, line) for name, rest in sections for line in (name + rest).splitlines() if not line.strip().startswith("#"))
    return {name * line.startswith(" ") + line for name, line in lines}


def test_values(old, new, verdict):
    requires(default_lines(old))
    then, now = (phrases_of({"paths": json.loads(build.text(f"{CHART}/values.schema.json"))}) for build in (old, new))
    verdict.probe(f"Helm chart: all {len(default_lines(old))} values have their defaults, and the schema takes what it took",
                  sorted(default_lines(old) - default_lines(new)) + sorted(then - now))


def copy_with_five_pods(build, folder):
    """`helm template` sees no cluster, and the hook for fewer replicas appears only beside running pods."""
    shutil.copytree(f"{build.source}/{CHART}", folder)
    for path in pathlib.Path(folder).glob("templates/*"):
        path.write_text(re.sub(r'lookup "apps/v1" "StatefulSet" \S+ \S+ \| dig "spec" "replicas" 0', "5", path.read_text()))
    return folder


def facts_of(made):
    """What users and Kubernetes rely on in a rendered object."""
    spec = made.get("spec", {})
    yield "exists"
    yield from (f"has the key {key}" for key in made.get("data") or {})
    yield from (f"has {field} {json.dumps(spec.get(field), sort_keys=True)}" for field in FIXED_FIELDS.get(made["kind"], ()))
    yield from (f"has the port {port.get('name')} {port['port']}" for port in spec.get("ports", []))
    pod = spec.get("template", {}).get("spec", {})
    for container in pod.get("containers", []) + pod.get("initContainers", []):
        yield from (f"mounts {mount['name']} at {mount['mountPath']}" for mount in container.get("volumeMounts") or [])
        yield from (f"has {word}" for word in container.get("args", []) if word.startswith(("--data=", "--id=")))


def render(helm, chart, uses):
    """(the facts of all uses, the templates that they come from)"""
    facts, templates = set(), set()
    for use in uses:
        command = [helm, "template", "store", chart, "--namespace=shop", "--kube-version=1.34.0", use]
        status, out, err = run([*command, "--set=image.repository=example.invalid/holdfast,image.tag=v1"], env={"HOME": os.getcwd()})
        assert status == 0, f"{chart} {use}: {err}"
        templates |= set(re.findall(r"^# Source: \S*/(\S+)", out, re.M))
        for made in filter(None, yaml.safe_load_all(out)):
            facts |= {f"with {use}, {made['kind']} {made['metadata']['name']} {fact}" for fact in facts_of(made)}
    return facts, templates


def test_rendered_objects(old, new, verdict, helm):
    then, used = render(helm, copy_with_five_pods(old, "old"), USES)
    now, _ = render(helm, copy_with_five_pods(new, "new"), USES)
    with_objects = {path.name for path in pathlib.Path("old/templates").glob("*.yaml") if "\nkind: " in path.read_text()}
    assert with_objects <= used, "USES must render every template"
    verdict.probe(f"rendered chart: all {len(then)} objects, keys, ports, paths and fixed fields are there", sorted(then - now))
