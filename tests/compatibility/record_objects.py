"""Writes tests/common/kubernetes_samples.json: values as a real kube-apiserver stores them. It is no test; to run it:

    /usr/bin/python3 -B -m pytest -p no:cacheprovider tests/compatibility/record_objects.py
"""

import base64
import json
import pathlib

from api_client import Api
from control_plane import ControlPlane
from kubernetes_samples import PASSWORDS, SAMPLES
from nodes import wait_until

LABELS = {"app": "web", "tier": "front"}
# The key below /registry/, and the path in Kubernetes' API.
PATHS = {
    "deployments/shop/web": "/apis/apps/v1/namespaces/shop/deployments/web",
    "statefulsets/shop/db": "/apis/apps/v1/namespaces/shop/statefulsets/db",
    "daemonsets/shop/logs": "/apis/apps/v1/namespaces/shop/daemonsets/logs",
    "pods/shop/once": "/api/v1/namespaces/shop/pods/once",
    "services/specs/shop/web": "/api/v1/namespaces/shop/services/web",
    "configmaps/shop/settings": "/api/v1/namespaces/shop/configmaps/settings",
    "secrets/shop/db": "/api/v1/namespaces/shop/secrets/db",
    "leases/shop/leader": "/apis/coordination.k8s.io/v1/namespaces/shop/leases/leader",
    "roles/shop/reader": "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles/reader",
    "namespaces/shop": "/api/v1/namespaces/shop",
    "shop.example/widgets/shop/blue": "/apis/shop.example/v1/namespaces/shop/widgets/blue",
    "secrets/shop/json": "/api/v1/namespaces/shop/secrets/json",
    "configmaps/shop/encrypted": "/api/v1/namespaces/shop/configmaps/encrypted",
}


def apply(plane, version, kind, name, **fields):
    path = pathlib.Path(plane.directory, "object.json")
    path.write_text(json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": LABELS}, **fields}))
    plane.kubectl("apply", "--validate=false", "--namespace=shop", f"--filename={path}")


def workload(image, **more):
    container = {"name": "web", "image": image, "args": ["--port", "8080"], "ports": [{"containerPort": 8080}]}
    container |= {"env": [{"name": "MODE", "value": "live"}], "resources": {"limits": {"memory": "256Mi"}, "requests": {"cpu": "100m"}}}
    container |= {"volumeMounts": [{"name": "cache", "mountPath": "/cache"}]}
    pod = {"containers": [container], "volumes": [{"name": "cache", "emptyDir": {}}], "nodeSelector": {"disk": "ssd"}}
    return {"selector": {"matchLabels": LABELS}, "template": {"metadata": {"labels": LABELS}, "spec": pod}, **more}


def make_objects(plane):
    def has_settled():
        found = plane.ask("GET", PATHS["deployments/shop/web"]).json()
        return found["status"].get("observedGeneration") == found["metadata"]["generation"]

    names = {"kind": "Widget", "plural": "widgets"}
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    definition = {"group": "shop.example", "scope": "Namespaced", "names": names, "versions": versions}
    apply(plane, "apiextensions.k8s.io/v1", "CustomResourceDefinition", "widgets.shop.example", spec=definition)
    apply(plane, "v1", "Namespace", "shop")
    wait_until(lambda: plane.ask("GET", "/api/v1/namespaces/shop/serviceaccounts/default").ok, "the service account")
    for image, replicas in ("web:1.4.2", 3), ("web:1.5.0", 0):
        apply(plane, "apps/v1", "Deployment", "web", spec=workload(image, replicas=replicas))
        wait_until(has_settled, "the controller")
    apply(plane, "apps/v1", "StatefulSet", "db", spec=workload("db:16", replicas=2, serviceName="db"))
    apply(plane, "apps/v1", "DaemonSet", "logs", spec=workload("logs:3"))
    apply(plane, "v1", "Pod", "once", spec=workload("web:1.4.2")["template"]["spec"])
    apply(plane, "v1", "Service", "web", spec={"selector": LABELS, "ports": [{"name": "http", "port": 80, "targetPort": 8080}]})
    apply(plane, "v1", "ConfigMap", "settings", data={"mode": "live", "web.conf": "listen 8080\nworkers 4\n"}, binaryData={"icon": "AP8Q"})
    for password in PASSWORDS:
        apply(plane, "v1", "Secret", "db", stringData={"user": "shop-owner", "password": password})
    lease = {"holderIdentity": "web-1", "leaseDurationSeconds": 15, "renewTime": "2026-12-30T12:00:00.123456Z"}
    apply(plane, "coordination.k8s.io/v1", "Lease", "leader", spec=lease)
    apply(plane, "rbac.authorization.k8s.io/v1", "Role", "reader", rules=[{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}])
    for size in 1, 2:
        apply(plane, "shop.example/v1", "Widget", "blue", spec={"size": size})


def restart_with_json_and_encryption(plane, endpoints):
    provider = {"aescbc": {"keys": [{"name": "key1", "secret": base64.b64encode(bytes(32)).decode()}]}}
    resources = [{"resources": ["configmaps"], "providers": [provider, {"identity": {}}]}]
    path = pathlib.Path(plane.directory, "encryption.json")
    path.write_text(json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": resources}))
    plane.controllers.kill()
    plane.stop()
    plane.flags += ("--storage-media-type=application/json", f"--encryption-provider-config={path}")
    plane.start(endpoints)


def test_record(nodes):
    node = nodes.node().start()
    plane = ControlPlane(nodes, node.url, "--etcd-compaction-interval=0")
    plane.start_controllers("--controllers=deployment,replicaset,serviceaccount", "--leader-elect=false")
    make_objects(plane)
    restart_with_json_and_encryption(plane, node.url)
    for password in PASSWORDS:
        apply(plane, "v1", "Secret", "json", stringData={"password": password})
        apply(plane, "v1", "ConfigMap", "encrypted", data={"password": password})
    lines = []
    for key, path in PATHS.items():
        versions = Api(node)(f"GET /v1/history/%2Fregistry/{key}")["versions"][::-1]
        stored = [version.get("value64") or base64.b64encode(version["value"].encode()).decode() for version in versions]
        lines.append(f'"/registry/{key}": ' + json.dumps({"versions": stored, "object": plane.ask("GET", path).json()}))
    SAMPLES.write_text("{\n" + ",\n".join(lines) + "\n}\n")
