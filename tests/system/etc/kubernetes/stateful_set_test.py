"""Real nodes with the arguments and variables that etc/kubernetes gives to its pods. tests/compatibility/pods_test.py has kubelets."""
# needs: documents

import re
import shutil

import pytest
import requests
import yaml

from documents import read
from nodes import PATIENCE, free_port
from under_load import status, wait_equal, wait_ready


def manifest(name):
    return yaml.safe_load(read(f"etc/kubernetes/{name}.yaml"))


class Pods:
    """Three nodes. The names of pods and Services become ports of 127.0.0.1."""

    def __init__(self, nodes):
        self.all = [nodes.node(f"holdfast-{i}") for i in range(3)]
        self.service = f"127.0.0.1:{free_port()}"
        self.maps = {found["metadata"]["name"]: found["data"] for found in map(manifest, ("defaults", "bootstrap"))}
        (self.container,) = manifest("stateful-set")["spec"]["template"]["spec"]["containers"]

    def localized(self, text, node):
        for pod in self.all:
            text = text.replace(f"{pod.id}.holdfast-peers.default.svc:8080", pod.http).replace(f"{pod.id}.holdfast-peers:9000", pod.peer)
        text = text.replace("holdfast.default.svc:8080", self.service).replace("/var/lib/holdfast/data", node.data)
        return text.replace("=:8080", f"={node.http}").replace("=:9000", f"={node.peer}")

    def start(self, *started):
        variables = {}
        for source in (entry["configMapRef"] for entry in self.container["envFrom"]):
            variables |= self.maps.get(source["name"], {}) if source.get("optional") else self.maps[source["name"]]
        for node in started:
            variables |= {"POD": node.id, "NAMESPACE": "default"}
            arguments = [re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], argument) for argument in self.container["args"]]
            command = [node.program, "-c", "/dev/null", f"--http-workers={node.options['http-workers']}"]
            command += [self.localized(argument, node) for argument in arguments]
            assert "holdfast-peers" not in " ".join(command)
            node.command = command.copy
            node.start(**variables)

    def stop_and_empty(self, *emptied):
        for node in self.all:
            node.stop()
        for node in emptied:
            shutil.rmtree(node.data)

    def check_the_key(self):
        wait_equal(wait_ready(self.all))
        assert [requests.get(f"{node.url}/v1/kv/a", timeout=PATIENCE).text for node in self.all] == ["1"] * 3


@pytest.fixture
def pods(nodes):
    made = Pods(nodes)
    made.start(*made.all)
    requests.put(wait_ready(made.all)[0].url + "/v1/kv/a", data=b"1", timeout=PATIENCE).raise_for_status()
    return made


def test_an_empty_pod_that_starts_first_waits_and_joins(pods):
    first, *others = pods.all
    del pods.maps["holdfast-bootstrap"]
    pods.stop_and_empty(first)
    pods.start(first)
    first.wait_log(f"{pods.service} does not add this node")
    pods.start(*others)
    pods.check_the_key()


def test_empty_pods_found_nothing_without_the_config_map(pods):
    del pods.maps["holdfast-bootstrap"]
    pods.stop_and_empty(*pods.all)
    pods.start(*pods.all)
    for node in pods.all:
        node.wait_log("does not add this node.*has not yet been added")
    assert [status(node)["cluster"] for node in pods.all] == [None] * 3


def test_with_the_config_map_two_empty_pods_found_nothing_while_the_third_is_away(pods):
    *emptied, third = pods.all
    pods.stop_and_empty(*emptied)
    pods.start(*emptied)
    for node in emptied:
        node.wait_log("this node may form a new one")
    pods.start(third)
    for node in emptied:
        node.wait_log("this node has no data, and another listed node is a member.*: it asks the others to add it")
    assert [status(node)["cluster"] for node in emptied] == [None] * 2


def test_the_chart_names_the_version_of_the_programs():
    assert f"AC_INIT([holdfast], [{yaml.safe_load(read('etc/helm/holdfast/Chart.yaml'))['appVersion']}])" in read("configure.ac")
