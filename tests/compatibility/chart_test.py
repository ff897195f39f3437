"""What Helm 3 and Helm 4 render from the chart, without a cluster. pods_test.py installs it."""
# needs: documents

import base64
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest
import yaml

import install
from charts import CHART, HELM_VERSIONS, first_chart, parent_of
from documents import read, scripts_of
from nodes import BUILD, PATIENCE, ROOT

IMAGE = "--set=image.repository=example.invalid/holdfast,image.tag=v1"
PORTS = "--set=consul.enabled=true,metrics.enabled=true"
CERT_MANAGER = "--set=certManager.enabled=true,certManager.issuerRef.name=ca"
OPERATOR = "--set=metrics.podMonitor.enabled=true,metrics.prometheusRule.enabled=true"
RESTORE = "--set=restore.from=s3://a/b"
ISSUER = "--set=serviceAccountIssuer.enabled=true,serviceAccountIssuer.bindDiscoveryRole=true"


@pytest.fixture(params=HELM_VERSIONS)
def run(request, tmp_path):
    """Runs a command that finds this version of helm, and no cluster."""
    environment = {"PATH": f"{install.helm(request.param)}:/usr/bin:/bin", "HOME": tmp_path}
    return lambda *command: subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE, check=False)


def render(run, *flags, chart=CHART):
    done = run("helm", "template", "store", chart, "--namespace=shop", "--kube-version=1.34.0", IMAGE, *flags)
    assert done.returncode == 0, done.stderr
    return [made for made in yaml.safe_load_all(done.stdout) if made]


def named(objects, kind, name):
    return [made for made in objects if (made["kind"], made["metadata"]["name"]) == (kind, name)]


def pod_of(objects, kind="StatefulSet", name="store"):
    return spec_of(objects, kind, name)["template"]["spec"]


def spec_of(objects, kind, name="store"):
    (made,) = named(objects, kind, name)
    return made["spec"]


def names_of(objects, kind):
    return sorted(made["metadata"]["name"] for made in objects if made["kind"] == kind)


@pytest.mark.parametrize("flags", [[], [IMAGE], [IMAGE, PORTS, CERT_MANAGER, OPERATOR, RESTORE, ISSUER]])
def test_helm_has_no_complaint(run, flags):
    done = run("helm", "lint", "--strict", "--kube-version=1.34.0", CHART, *flags)
    assert done.returncode == 0, done.stdout


def test_the_plain_manifests_are_those_of_the_chart(run, tmp_path):
    assert run(os.path.join(ROOT, "etc/helm/write-manifests"), tmp_path).returncode == 0
    folders = tmp_path, pathlib.Path(ROOT, "etc/kubernetes")
    written, kept = ({path.name: path.read_text() for path in folder.glob("*.yaml")} for folder in folders)
    assert kept == written, "run: etc/helm/write-manifests etc/kubernetes"


@pytest.mark.parametrize("values, cause", [
    ("image.tag=", "set image.tag"),
    ("image.tag=0.11.0+1234567", "write - in its place"),
    ("replica=5", "replica"),
    ("replicas=0", "replicas"),
    ("tls.enabled=false", "access.enabled needs tls.enabled"),
    ("hooks=false,restore.from=s3://a/b", "needs hooks"),
    ("hooks=false,access.enabled=false", "each rendering would make other keys"),
    ("options.cluster-bootstrap=yes", "options.cluster-bootstrap is refused"),
    ("image.repository=", "set image.repository"),
    ("image.digest=1234", "digest"),
    ("fullnameOverride=a.b", "no dot"),
    ("podLabels.app=shop", "cannot have the label app"),
    ("commonLabels.app=shop", "cannot have the label app"),
    ("certManager.enabled=true", "certManager.issuerRef.name"),
    ("metrics.podMonitor.enabled=true", "needs metrics.enabled"),
    ("consul.enabled=true,options.consul_listen=:1", "remove options.consul_listen"),
    *((f"serviceAccountIssuer.enabled=true,{values}".replace("~", "serviceAccountIssuer."), cause) for values, cause in [
        ("access.enabled=false", "needs hooks and access.enabled"),
        ("hooks=false,tls.secretName=a,tls.peerSecretName=b", "needs hooks and access.enabled"),
        ("~audience=https://kubernetes.default.svc.cluster.local", "must not be that of kube-apiserver"),
        ("~audience=https://a.example,~url=https://a.example", "must not be that of kube-apiserver"),
        ("~principals.nodes={read:a}", "cannot replace the principal"),
        ("~principals.own={read:a},access.principal=own", "cannot replace the principal"),
        ("~principals.--admin={read:a}", "begins with a letter or digit"),
        ("~principals.web={--admin}", "principals"),
        ("~rules[0].principal=web,~rules[0].serviceAccount=web", "namespace"),
        ("~rules[0].principal=web,~rules[0].namespace=shop,~rules[0].serviceAccount=", "match pattern"),
        ("~rules[0].principal=web,~rules[0].namespace=shop,~rules[0].account=web", "account"),
    ]),
])
def test_wrong_values_are_refused(run, values, cause):
    done = run("helm", "template", "store", CHART, "--kube-version=1.34.0", IMAGE, f"--set={values}")
    assert done.returncode != 0 and cause in done.stderr


def test_the_page_renders_the_chart(run):
    done = run("sh", "-ec", f"cd {ROOT}\n{scripts_of('docs/operate/KUBERNETES.md', 'Without Helm')[1]}")
    assert done.returncode == 0 and named(filter(None, yaml.safe_load_all(done.stdout)), "StatefulSet", "holdfast"), done.stderr


def test_holdfastd_takes_the_arguments_and_the_keys(run, tmp_path):
    (tmp_path / "values").write_text("options: {state-quota: 8589934592, http-ui: no}\nbackup: {target: 's3://a/b #c'}")
    objects = render(run, PORTS, f"--values={tmp_path}/values")
    for secret in "tls", "peer":
        (tmp_path / secret).mkdir()
        for name, content in named(objects, "Secret", f"store-{secret}")[0]["data"].items():
            (tmp_path / secret / name).touch(0o600)
            (tmp_path / secret / name).write_bytes(base64.b64decode(content))
    arguments = pod_of(objects)["containers"][0]["args"]
    for old, new in {"$(POD)": "store-4", "$(NAMESPACE)": "shop", "$(MEMBERS)": "", "/etc/holdfast-keys": str(tmp_path)}.items():
        arguments = [argument.replace(old, new) for argument in arguments]
    variables = [f"{name}={value}" for name, value in named(objects, "ConfigMap", "store-defaults")[0]["data"].items()]
    done = run("env", *variables, os.path.join(BUILD, "holdfastd"), "-c", "/dev/null", "-T", *arguments)
    assert done.returncode == 0, done.stderr
    assert all(text in done.stdout for text in ("\nquota = 8GiB\n", "\nui = no\n", "s3://a/b #c", "\nbootstrap = no\n"))
    assert all(text in done.stdout for text in ("\nlisten = tls://:8500\n", "\nlisten = :9100\n", "\nfirst_admin = store-peers.shop.svc\n"))


def test_only_an_installation_without_a_restore_may_found(run):
    def permits(*flags):
        return [made["metadata"]["annotations"] for made in named(render(run, *flags), "ConfigMap", "store-bootstrap") if "data" in made]

    assert permits() == [{"helm.sh/hook": "pre-install"}]
    assert permits("--set=bootstrap=false") == permits("--set=restore.from=s3://a/b") == []


def test_given_secrets_and_fields_reach_the_pods(run):
    given = {"serviceAccountName": "account", "nodeSelector.disk": "fast", "tolerations[0].key": "store",
             "tls.secretName": "mine", "tls.peerSecretName": "ours", "restore.from": "s3://a/b", "restore.until": 6256859782122,
             "extraVolumes[0].name": "more", "antiAffinity": "preferred", "image.pullSecrets[0].name": "pull"}
    objects = render(run, *(f"--set={name}={value}" for name, value in given.items()))
    assert [made for made in objects if made["kind"] == "Secret"] == []
    node, restore = pod_of(objects), pod_of(objects, "Job", "store-restore")
    for pod in node, restore, pod_of(objects, "Job", "store-setup"):
        assert (pod["serviceAccountName"], pod["nodeSelector"]) == ("account", {"disk": "fast"})
        assert (pod["tolerations"], pod["imagePullSecrets"]) == ([{"key": "store"}], [{"name": "pull"}])
    assert {volume["secret"]["secretName"] for volume in node["volumes"] if "secret" in volume} == {"mine", "ours"}
    assert {"name": "more"} in node["volumes"] and {"name": "more"} in restore["volumes"]
    assert node["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0]["weight"] == 100
    assert "--until=6256859782122" in restore["containers"][0]["args"]


def test_every_value_is_described():
    def check(schema, values):
        assert set(schema["properties"]) == set(values)
        for name, part in schema["properties"].items():
            assert part["description"]
            if "properties" in part:
                check(part, values[name])

    defaults = yaml.safe_load((CHART / "values.yaml").read_text()) | {"enabled": True, "global": {}}
    check(json.loads((CHART / "values.schema.json").read_text()), defaults)
    assert [name for name in defaults if f"`{name}" not in (CHART / "README.md").read_text()] == []


@pytest.mark.parametrize("flags", [[], [PORTS], [PORTS, CERT_MANAGER, OPERATOR, RESTORE, ISSUER]])
def test_the_defaults_of_the_first_chart_give_the_same(run, tmp_path, flags):
    """With --reuse-values, Helm ignores the new chart's values.yaml."""
    reused = shutil.copytree(CHART, tmp_path / "reused")
    shutil.copy(first_chart(tmp_path) / "values.yaml", reused)
    keys = "--set=tls.secretName=mine,tls.peerSecretName=ours"
    assert render(run, keys, *flags, chart=reused) == render(run, keys, *flags)


@pytest.mark.parametrize("flags", [[], [PORTS, CERT_MANAGER, OPERATOR, RESTORE, ISSUER]])
def test_all_objects_and_pods_have_the_name_and_the_labels(run, flags):
    objects = render(run, *flags, "--set=fullnameOverride=kv,commonLabels.team=a,commonAnnotations.note=b,podLabels.tier=c")
    common = {"app.kubernetes.io/name": "holdfast", "app.kubernetes.io/instance": "store", "team": "a"}
    for made in objects:
        assert made["metadata"]["name"].startswith(("kv", "data-kv-")) and made["metadata"]["annotations"]["note"] == "b"
        assert made["metadata"]["labels"].items() >= (common | {"app.kubernetes.io/version": "v1"}).items()
        if made["kind"] in ("StatefulSet", "Job"):
            labels = made["spec"]["template"]["metadata"]["labels"]
            assert labels.items() >= (common | {"tier": "c"}).items()
            assert labels.get("app") == ("kv" if made["kind"] == "StatefulSet" else None)
    assert "store" not in json.dumps(objects).replace('instance": "store"', "").replace("restore", "")


def test_the_usual_overrides(run):
    digest = "sha256:" + "a" * 64
    objects = render(run, f"--set=image.digest={digest},containerSecurityContext.readOnlyRootFilesystem=false,affinity.nodeAffinity.a=b",
                     "--set=service.type=LoadBalancer,service.loadBalancerSourceRanges={192.0.2.0/24}", RESTORE,
                     "--set=service.labels.a=b,service.annotations.c=d")
    for pod in pod_of(objects), pod_of(objects, "Job", "store-restore"):
        (container,) = pod["containers"]
        assert (container["image"], pod["affinity"]["nodeAffinity"]) == (f"example.invalid/holdfast:v1@{digest}", {"a": "b"})
        assert container["securityContext"].items() >= {"readOnlyRootFilesystem": False, "allowPrivilegeEscalation": False}.items()
    assert "podAntiAffinity" in pod_of(objects)["affinity"]
    (service,) = named(objects, "Service", "store")
    assert (service["spec"]["type"], service["spec"]["loadBalancerSourceRanges"]) == ("LoadBalancer", ["192.0.2.0/24"])
    assert (service["metadata"]["labels"]["a"], service["metadata"]["annotations"]) == ("b", {"c": "d"})
    pod = pod_of(render(run, f"--set=nameOverride=kv,image.tag=,image.digest={digest},affinity.podAntiAffinity.a=b"), name="store-kv")
    assert (pod["containers"][0]["image"], pod["affinity"]) == (f"example.invalid/holdfast@{digest}", {"podAntiAffinity": {"a": "b"}})


def test_a_subchart_leaves_the_name_of_the_release_to_its_parent(run, tmp_path):
    parent = parent_of(CHART, tmp_path / "shop", "My_locks")
    objects = render(run, "--set=holdfast.enabled=true,My_locks.enabled=true", chart=parent)
    assert names_of(objects, "StatefulSet") == ["store-holdfast", "store-my-locks"]
    assert all(made["metadata"]["name"].startswith(("store-holdfast", "store-my-locks")) for made in objects)
    assert '"app": "store"' not in json.dumps(objects)
    assert names_of(render(run, "--set=holdfast.enabled=false,My_locks.enabled=true", chart=parent), "StatefulSet") == ["store-my-locks"]


@pytest.mark.parametrize("values", [
    "replicas=3",
    "restore.from=s3://a/b,extraEnv=null",
    "hooks=false,access.enabled=false,tls.enabled=false",
    "hooks=null,access.enabled=false,tls.enabled=false",
    "options.access-first-admin=store-peers.shop.svc",
])
def test_only_a_new_value_renames_a_subchart(run, tmp_path, values):
    def names(parent):
        return sorted((made["kind"], made["metadata"]["name"]) for made in render(run, flag, chart=parent))

    flag = "--set=holdfast." + values.replace(",", ",holdfast.")
    new = parent_of(CHART, tmp_path / "new")
    assert names(new) == names(parent_of(first_chart(tmp_path), tmp_path / "old"))
    for value, name in {"enabled=true": "store-holdfast", "nameOverride=kv": "store-kv", "fullnameOverride=kv": "kv"}.items():
        assert names_of(render(run, flag, f"--set=holdfast.{value}", chart=new), "StatefulSet") == [name]


def test_the_helpers_of_a_parent_named_holdfast_change_nothing(run, tmp_path):
    """Named templates are global, and the parent's win."""
    parent, keys = parent_of(CHART, tmp_path / "shop"), "--set=holdfast.tls.secretName=mine,holdfast.tls.peerSecretName=ours"
    before = render(run, keys, chart=parent)
    assert run("helm", "create", tmp_path / "holdfast").returncode == 0
    (parent / "templates").mkdir()
    shutil.copy(tmp_path / "holdfast/templates/_helpers.tpl", parent / "templates")
    assert render(run, keys, chart=parent) == before


def test_ports_are_opened_only_on_request(run):
    def ports(*flags):
        """(those of the Services, those of the network policy's rules for others than the nodes)"""
        objects = render(run, *flags)
        services = [spec_of(objects, "Service", name) for name in names_of(objects, "Service")]
        rules = spec_of(objects, "NetworkPolicy")["ingress"][1:]
        assert all(rule["from"] for rule in rules)
        return tuple([[port["port"] for port in part["ports"]] for part in parts] for parts in (services, rules))

    scraper = "--set=networkPolicy.metricsClients[0].podSelector.matchLabels.app=prometheus"
    assert ports() == ports(scraper, "--set=options.consul-listen=:8500") == ([[8080], [9000]], [[8080]])
    assert ports(PORTS) == ([[8080, 8500], [9100], [9000]], [[8080, 8500, 9100]])
    assert ports(PORTS, scraper)[1] == [[8080, 8500, 9100], [9100]]


def test_the_prometheus_operator_gets_the_nodes_and_the_alerts(run):
    objects = render(run, PORTS, OPERATOR)
    assert spec_of(objects, "PrometheusRule") == yaml.safe_load(read("etc/monitoring/alerts.yml"))
    assert spec_of(objects, "PodMonitor")["selector"] == spec_of(objects, "StatefulSet")["selector"]
    (endpoint,) = spec_of(objects, "PodMonitor")["podMetricsEndpoints"]
    assert {"name": endpoint["port"], "containerPort": 9100} in pod_of(objects)["containers"][0]["ports"]
    assert {"action": "replace", "targetLabel": "job", "replacement": "holdfast/shop/store"} in endpoint["relabelings"]
    site = "--set=metrics.prometheusRule.manualUrl=https://a.example/"
    linked = json.dumps(spec_of(render(run, PORTS, OPERATOR, site), "PrometheusRule"))
    assert '"https://a.example/docs/operate/RUNBOOKS.html#no-leader"' in linked and "file:" not in linked


def test_cert_manager_is_asked_for_the_certificate_that_the_pods_mount(run):
    objects = render(run, CERT_MANAGER, "--set=tls.extraNames={kv.example.com}")
    wanted = spec_of(objects, "Certificate")
    assert names_of(objects, "Secret") == ["store-peer"] and wanted["issuerRef"] == {"name": "ca"}
    assert {"*.store-peers.shop.svc", "store-peers.shop.svc", "store", "store.shop.svc", "kv.example.com"} <= set(wanted["dnsNames"])
    assert {"server auth", "client auth"} <= set(wanted["usages"])
    for pod in pod_of(objects), pod_of(objects, "Job", "store-setup"):
        assert [volume["secret"]["secretName"] for volume in pod["volumes"] if volume["name"] == "tls"] == [wanted["secretName"]]


def test_the_job_can_keep_the_second_admin_of_a_restore(run):
    for value, name in ("", "nodes"), ("nodes-2", "nodes-2"):
        pod = pod_of(render(run, RESTORE, f"--set=access.principal={value}"), "Job", "store-setup")
        assert pod["initContainers"][-1]["command"][1:4] == ["access", "set", name]


def test_switching_access_control_on_restarts_no_pod(run):
    assert pod_of(render(run, "--set=access.enabled=false")) == pod_of(render(run))


@pytest.mark.parametrize("flags, by_variable, by_flag, steps", [
    ([], ["store-defaults"], [], ["wait", "token-file", "admin", "enable"]),
    (["--is-upgrade"], ["store-defaults"], [], ["token-file", "admin", "enable"]),
    ([RESTORE], ["store-defaults", "store-restore"], [], ["wait", "token-file", "admin", "enable"]),
    ([CERT_MANAGER, "--set=hooks=false,tls.peerSecretName=ours"], [], ["store"], []),
    ([RESTORE, "--set=access.enabled=false"], [], [], ["wait"]),
])
def test_who_switches_access_control_on(run, flags, by_variable, by_flag, steps):
    objects = render(run, *flags)
    for way, names in ('HOLDFAST_FIRST_ADMIN"(, "value")?: "', by_variable), ("--access-first-admin=", by_flag):
        assert [made["metadata"]["name"] for made in objects if re.search(f'"{way}store-peers.shop.svc"', json.dumps(made))] == names
    pods = [job["spec"]["template"]["spec"] for job in named(objects, "Job", "store-setup")]
    assert [step["name"] for pod in pods for step in pod.get("initContainers", []) + pod["containers"]] == steps


def test_the_issuer_restarts_no_pod_and_opens_the_keys_only_on_request(run):
    keys = "--set=tls.secretName=mine,tls.peerSecretName=ours"
    plain, objects = render(run, keys), render(run, keys, "--set=serviceAccountIssuer.enabled=true")
    added = [(made["kind"], made["metadata"]["name"]) for made in objects if made not in plain]
    assert added == [("ConfigMap", "store-issuer"), ("Job", "store-issuer")]
    assert json.loads(named(objects, "ConfigMap", "store-issuer")[0]["data"]["issuer.json"]) == {
        "issuer": "https://kubernetes.default.svc.cluster.local", "audience": "store.shop.svc", "rules": []}
    assert named(objects, "Job", "store-issuer")[0]["metadata"]["annotations"]["helm.sh/hook-weight"] == "2", "after founding is forbidden"
    assert spec_of(objects, "Job", "store-issuer")["template"]["metadata"]["labels"]["store-client"] == "yes"
    assert names_of(render(run, ISSUER), "ClusterRoleBinding") == ["store.shop-issuer-discovery"]
    assert names_of(render(run, ISSUER, "--set=serviceAccountIssuer.enabled=false"), "ClusterRoleBinding") == []
    public = json.dumps(render(run, ISSUER, "--set=serviceAccountIssuer.publicCA=true,serviceAccountIssuer.keysUrl=https://a.example/k"))
    assert "https://a.example/k" in public and "issuer-ca" not in public and "kube-root-ca" not in public
    (definition,) = named(json.loads(public), "ConfigMap", "store-issuer")
    assert json.loads(definition["data"]["issuer.json"])["ca"] is None, "which removes the CA of an earlier install"


def test_each_pod_gets_its_own_priority_and_zone(run, tmp_path):
    objects = render(run, '--set-json=nodes=[{"zone": "a", "priority": 5}, {}, {"priority": 0}]')
    (sites,) = named(objects, "ConfigMap", "store-sites")
    assert "--config=/etc/holdfast-sites/$(POD).conf" in pod_of(objects)["containers"][0]["args"]
    for number, expected in enumerate([("a", "5"), ("", "1"), ("", "0"), *[("", "1")] * 29]):
        (tmp_path / "pod.conf").write_text(sites["data"][f"store-{number}.conf"])
        shown = run(os.path.join(BUILD, "holdfastd"), f"--config={tmp_path}/pod.conf", "-T").stdout
        assert tuple(re.search(rf"^#? ?{name} =(.*)", shown, re.M)[1].strip(' "') for name in ("zone", "priority")) == expected
    assert pod_of(objects) != pod_of(render(run, '--set-json=nodes=[{"zone": "a"}]')), "a change must restart the pods"
    (container,) = pod_of(render(run, "--set=zoneLabel=topology.kubernetes.io/zone"))["containers"]
    assert "--node-zone=$(ZONE)" in container["args"]
    assert {"name": "ZONE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['topology.kubernetes.io/zone']"}}} in container["env"]
