"""What Helm 3 and Helm 4 render from the chart, without a cluster. pods_test.py installs it."""

import base64
import os
import pathlib
import subprocess

import pytest
import yaml

import install
from documents import scripts_of
from nodes import BUILD, PATIENCE, ROOT

CHART = os.path.join(ROOT, "etc/helm/holdfast")
IMAGE = "--set=image.repository=example.invalid/holdfast,image.tag=v1"


@pytest.fixture(params=["3.14.4", "4.2.0"])
def run(request, tmp_path):
    """Runs a command that finds this version of helm, and no cluster."""
    environment = {"PATH": f"{install.helm(request.param)}:/usr/bin:/bin", "HOME": tmp_path}
    return lambda *command: subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE, check=False)


def render(run, *flags):
    done = run("helm", "template", "store", CHART, "--namespace=shop", "--kube-version=1.34.0", IMAGE, *flags)
    assert done.returncode == 0, done.stderr
    return [made for made in yaml.safe_load_all(done.stdout) if made]


def named(objects, kind, name):
    return [made for made in objects if (made["kind"], made["metadata"]["name"]) == (kind, name)]


def pod_of(objects, kind="StatefulSet", name="store"):
    (made,) = named(objects, kind, name)
    return made["spec"]["template"]["spec"]


def test_helm_has_no_complaint(run):
    done = run("helm", "lint", "--strict", "--kube-version=1.34.0", CHART, IMAGE)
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
    ("hooks=false", "need hooks"),
    ("hooks=false,access.enabled=false", "each rendering would make other keys"),
    ("options.cluster-bootstrap=yes", "options.cluster-bootstrap is refused"),
])
def test_wrong_values_are_refused(run, values, cause):
    done = run("helm", "template", "store", CHART, "--kube-version=1.34.0", IMAGE, f"--set={values}")
    assert done.returncode != 0 and cause in done.stderr


def test_the_page_renders_the_chart(run):
    done = run("sh", "-ec", f"cd {ROOT}\n{scripts_of('docs/operate/KUBERNETES.md', 'Without Helm')[1]}")
    assert done.returncode == 0 and named(filter(None, yaml.safe_load_all(done.stdout)), "StatefulSet", "holdfast"), done.stderr


def test_holdfastd_takes_the_arguments_and_the_keys(run, tmp_path):
    (tmp_path / "values").write_text("options: {state-quota: 8589934592, http-ui: no}\nbackup: {target: 's3://a/b #c'}")
    objects = render(run, f"--values={tmp_path}/values")
    for secret in "tls", "peer":
        (tmp_path / secret).mkdir()
        for name, content in named(objects, "Secret", f"store-{secret}")[0]["data"].items():
            (tmp_path / secret / name).touch(0o600)
            (tmp_path / secret / name).write_bytes(base64.b64decode(content))
    arguments = pod_of(objects)["containers"][0]["args"]
    for old, new in {"$(POD)": "store-4", "$(NAMESPACE)": "shop", "$(MEMBERS)": "", "/etc/holdfast-keys": str(tmp_path)}.items():
        arguments = [argument.replace(old, new) for argument in arguments]
    done = run(os.path.join(BUILD, "holdfastd"), "-c", "/dev/null", "-T", *arguments)
    assert done.returncode == 0, done.stderr
    assert all(text in done.stdout for text in ("\nquota = 8GiB\n", "\nui = no\n", "s3://a/b #c", "\nbootstrap = no\n"))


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
