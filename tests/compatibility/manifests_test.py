"""A control plane of Kubernetes takes etc/kubernetes. There is no kubelet: machines and the states of pods are only objects.

It must obey their anti-affinity and disruption budget.
"""

import os

from clusters import Holdfast
from control_plane import START_SECONDS, ControlPlane
from nodes import ROOT, wait_until

PODS = "/api/v1/namespaces/default/pods"
BUDGET = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/holdfast"


def add_machine(plane, name):
    machine = {"metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}}}
    machine["status"] = {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "100"}}
    plane.ask("POST", "/api/v1/nodes", machine).raise_for_status()


def add_volume(plane, name):
    spec = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": f"/{name}"}}
    plane.ask("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": spec}).raise_for_status()


def wait_places(plane, wanted):
    """Waits until the pods are on these machines. "anti-affinity" stands for one that waits because of that."""

    def place(pod):
        waits = any("didn't match pod anti-affinity" in condition.get("message", "") for condition in pod["status"].get("conditions", []))
        return pod["spec"].get("nodeName", "anti-affinity" if waits else "")

    wait_until(lambda: sorted(map(place, plane.ask("GET", PODS).json()["items"])) == wanted, f"pods on {wanted}", START_SECONDS)


def evict(plane, name):
    return plane.ask("POST", f"{PODS}/{name}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})


def check_the_disruption_budget(plane):
    ready = '{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}'
    plane.kubectl("patch", "pod", "holdfast-0", "holdfast-1", "holdfast-2", "--subresource=status", "--patch", ready)
    wait_until(lambda: plane.ask("GET", BUDGET).json()["status"]["currentHealthy"] == 3, "three healthy pods", START_SECONDS)
    assert evict(plane, "holdfast-0").status_code == 201
    refusal = evict(plane, "holdfast-1")
    assert refusal.status_code == 429 and "disruption budget" in refusal.text


def test_pods_are_admitted_spread_and_protected(nodes):
    # Both would taint a machine that has no kubelet.
    plane = ControlPlane(nodes, Holdfast(nodes).endpoints(), "--disable-admission-plugins=TaintNodesByCondition")
    plane.start_controllers("--controllers=*,-node-lifecycle-controller")
    plane.start_scheduler()
    plane.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    for name in "abc":
        add_volume(plane, name)
    for name in "ab":
        add_machine(plane, name)
    said = plane.kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", os.path.join(ROOT, "etc/kubernetes"))
    assert said.count(" created\n") == 7
    wait_places(plane, ["a", "anti-affinity", "b"])
    add_machine(plane, "c")
    wait_places(plane, ["a", "b", "c"])
    check_the_disruption_budget(plane)
