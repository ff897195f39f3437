"""The chart's issuer, with the values of docs/operate/SSO.md, on a real API server and a real node.

Nothing runs pods, so the test takes the kubelet's part for the chart's Job.
"""
# needs: documents

import json
import pathlib
import re
import subprocess

import requests
import yaml

import install
from api_client import Api
from charts import CHART, IMAGE_VALUES
from control_plane import START_SECONDS, ControlPlane
from documents import read, section
from issuers import fetched
from nodes import PATIENCE, wait_until
from people import Team


def run_job(plane, team, job):
    """Runs its commands as an admin, with its ConfigMaps in folders."""
    pod, ctl = job["spec"]["template"]["spec"], team.ctl()
    maps = {volume["name"]: volume["configMap"]["name"] for volume in pod["volumes"] if "configMap" in volume}
    for container in pod.get("initContainers", []) + pod["containers"]:
        command = [word.replace("$$", "$") for word in container["command"]]
        for mount in (mount for mount in container["volumeMounts"] if mount["name"] in maps):
            folder = pathlib.Path(ctl.directory, mount["name"])
            folder.mkdir(exist_ok=True)
            for name, text in plane.ask("GET", f"/api/v1/namespaces/default/configmaps/{maps[mount['name']]}").json()["data"].items():
                (folder / name).write_text(text)
            command = [word.replace(mount["mountPath"] + "/", f"{folder}/") for word in command]
        subprocess.run(command, env=ctl.env, stdin=subprocess.DEVNULL, timeout=2 * PATIENCE, check=True)


def test_a_pod_needs_only_its_projected_token(nodes):
    plane, team = ControlPlane(nodes, nodes.node("store").start().url), Team(nodes)
    plane.start_controllers("--controllers=serviceaccount,root-ca-cert-publisher")
    wait_until(lambda: plane.ask("GET", "/api/v1/namespaces/default/configmaps/kube-root-ca.crt").ok, "the cluster's CA")
    page = section(read("docs/operate/SSO.md"), "Kubernetes")
    values, pod = map(yaml.safe_load, re.findall(r"(?s)```yaml\n(.*?)```", page))
    audience = pod["volumes"][0]["projected"]["sources"][0]["serviceAccountToken"]["audience"]

    def helm(*words, text=""):
        command = [f"{install.helm()}/helm", *words]
        return subprocess.check_output(command, env=plane.environment, input=text, text=True, timeout=START_SECONDS)

    def upgrade(**changes):
        values["serviceAccountIssuer"] |= changes
        helm("upgrade", "--install", "--no-hooks", "holdfast", CHART, "--values=-", text=json.dumps(values | IMAGE_VALUES))
        hooks = yaml.safe_load_all(helm("get", "hooks", "holdfast"))
        (job,) = (hook for hook in hooks if hook and hook["metadata"]["name"] == "holdfast-issuer")
        plane.ask("POST", "/apis/batch/v1/namespaces/default/jobs?dryRun=All", job).raise_for_status()
        run_job(plane, team, job)

    upgrade(url=plane.url, bindDiscoveryRole=False)
    assert "status 403" in fetched(team.root, "kubernetes")["problem"]
    upgrade(bindDiscoveryRole=True)
    wait_until(lambda: fetched(team.root, "kubernetes") == {"pending": False, "keys": 1}, "the keys")
    web, batch = (Api(team.node, plane.account_token("shop", account, audience)) for account in ("web", "batch"))
    web("PUT /v1/kv/web/a", "1", 201)
    batch("GET /v1/kv/web/a", None, 401)
    Api(team.node, plane.account_token("shop", "web"))("GET /v1/kv/web/a", None, 401)

    with requests.get(f"{team.node.url}/v1/watch?key=web/a", headers=web.headers, stream=True, timeout=PATIENCE) as watch:
        upgrade()
        web("PUT /v1/kv/web/a", "after the upgrade")
        assert any(b"after the upgrade" in line for line in watch.iter_lines(1))

    upgrade(principals={"others": ["read:$(HOME)$$/"], "idle": []}, rules=[{"namespace": "shop", "principal": "others"}])
    for client in web, batch:
        shown = client("GET /v1/whoami")
        assert (shown["name"], shown["grants"][0]["prefix"]) == ("others", "$(HOME)$$/")
    Api(team.node, plane.account_token("other", "web", audience))("GET /v1/whoami", None, 401)
