"""Upgrades of the chart beside an unready pod. The controller is real, and the test takes the part of the kubelets.

No upgrade may take a needed voter down, and a bad rollout can be repaired.
"""

import json

import pytest

from chart_upgrade_test import IMAGE, Release
from charts import CHART, HELM_VERSIONS
from clusters import Holdfast
from control_plane import START_SECONDS, ControlPlane
from nodes import wait_until


class Rollout(Release):
    def pods(self):
        pods = self.plane.ask("GET", f"/api/v1/namespaces/{self.namespace}/pods").json()["items"]
        return [pod["spec"]["containers"][0]["image"].split(":")[1] for pod in pods]

    def wait_pods(self, tags):
        wait_until(lambda: self.pods() == tags.split(), tags, START_SECONDS)

    def set_ready(self, ordinal, ready=True):
        status = json.dumps({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}})
        self.plane.kubectl("patch", "-n", self.namespace, "pod", f"shop-{ordinal}", "--subresource=status", "-p", status)

    def wait_ready(self, count):
        wait_until(lambda: self.objects("statefulsets")[0]["status"].get("readyReplicas") == count, f"{count} ready pods", START_SECONDS)

    def set_strategy(self, kind):
        patch = json.dumps({"spec": {"updateStrategy": {"type": kind, "rollingUpdate": None}}})
        self.plane.kubectl("patch", "-n", self.namespace, "statefulset", "shop", "-p", patch)

    def upgrade(self, values):
        self.apply(CHART, "--reuse-values", f"--set={values}")

    def expect_refusal(self, values, unready):
        with pytest.raises(AssertionError, match=f"restart shop-2 and lose the quorum.*: shop-{unready}") as refusal:
            self.upgrade(values)
        return str(refusal.value)


@pytest.mark.parametrize("version", HELM_VERSIONS)
def test_no_needed_voter_goes_down_and_a_bad_rollout_can_be_repaired(nodes, version):
    plane = ControlPlane(nodes, Holdfast(nodes).endpoints())
    plane.start_controllers("--controllers=statefulset,serviceaccount", "--leader-elect=false")
    shop = Rollout(plane, version, "shop")
    shop.apply(CHART, IMAGE, "--set=minReadySeconds=0")
    shop.wait_pods("v1 v1 v1")
    shop.set_ready(1), shop.set_ready(2), shop.wait_ready(2)
    for values in "image.tag=v2", "options.state-quota=8GiB":
        shop.expect_refusal(values, 0)
    shop.upgrade("service.labels.changes=no-pod")
    shop.wait_ready(2), shop.set_ready(0), shop.wait_ready(3)

    shop.upgrade("image.tag=bad")
    shop.wait_pods("v1 v1 bad"), shop.wait_ready(2)
    shop.upgrade("image.tag=v2")
    shop.wait_pods("v1 v1 v2"), shop.set_ready(2)

    # This version fails only in the second pod.
    shop.wait_pods("v1 v2 v2"), shop.wait_ready(2)
    shop.expect_refusal("image.tag=v3", 1)
    shop.set_strategy("OnDelete")
    shop.upgrade("image.tag=v3")
    plane.kubectl("delete", "-n", "shop", "pod", "shop-1")
    shop.wait_pods("v1 v3 v2")
    shop.set_ready(1), shop.wait_ready(3)
    shop.set_strategy("RollingUpdate")
    shop.wait_pods("v1 v3 v3"), shop.set_ready(2)

    shop.wait_pods("v3 v3 v3"), shop.wait_ready(2)
    assert "--set forceRevision=6" in shop.expect_refusal("image.tag=v4", 0)
    shop.upgrade("image.tag=v4,forceRevision=6")
    shop.wait_pods("v3 v3 v4")
