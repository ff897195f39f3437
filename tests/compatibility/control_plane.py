"""A control plane of Kubernetes without kubelets, on any store with etcd's API.

    plane = ControlPlane(nodes, cluster.endpoints())
    plane.kubectl("create", "configmap", "a")
    plane.ask("GET", "/api/v1/configmaps").json()
"""

import json
import os
import re
import secrets
import subprocess

import requests

import install
from credentials import Authority, write_private
from nodes import PATIENCE, free_port, wait_until

START_SECONDS = 180


class ControlPlane:
    def __init__(self, nodes, endpoints, *flags):
        """Starts kube-apiserver, with these further flags."""
        self.nodes, self.flags, self.programs = nodes, flags, install.kubernetes()
        self.port, self.token = free_port(), secrets.token_hex(16)
        self.url = f"https://127.0.0.1:{self.port}"
        self.directory = os.path.join(nodes.directory, f"kubernetes-{self.port}")
        os.mkdir(self.directory)
        self.authority = Authority(nodes)
        self.pem = self.authority.issue("127.0.0.1")  # its key also signs the tokens of service accounts
        self.kubeconfig = write_private(os.path.join(self.directory, "kubeconfig"), json.dumps(self.configuration()))
        self.environment = {"HOME": self.directory, "KUBECONFIG": self.kubeconfig, **nodes.environment()}
        self.apiserver = self.controllers = None
        self.start(endpoints)

    def configuration(self):
        return {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": self.authority.path}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }

    def spawn(self, name, *flags):
        command = [os.path.join(self.programs, name), *flags]
        with open(os.path.join(self.directory, name + ".log"), "ab") as log:
            return subprocess.Popen(command, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self, endpoints):
        """Starts kube-apiserver on this store, and waits until it is ready."""
        tokens = write_private(os.path.join(self.directory, "tokens.csv"), f"{self.token},admin,1,system:masters\n")
        flags = {
            "etcd-servers": endpoints,
            "bind-address": "127.0.0.1",
            "advertise-address": "127.0.0.1",
            "secure-port": self.port,
            "endpoint-reconciler-type": "none",  # it refuses a loopback address
            "tls-cert-file": self.pem,
            "tls-private-key-file": self.pem,
            "token-auth-file": tokens,
            "authorization-mode": "RBAC",
            "service-cluster-ip-range": "10.96.0.0/16",
            "service-account-issuer": self.url,
            "service-account-key-file": self.pem,
            "service-account-signing-key-file": self.pem,
            "shutdown-watch-termination-grace-period": "1s",
        }
        self.apiserver = self.spawn("kube-apiserver", *(f"--{name}={value}" for name, value in flags.items()), *self.flags)
        wait_until(self.is_ready, "kube-apiserver", START_SECONDS)

    def is_ready(self):
        assert self.apiserver.poll() is None, "kube-apiserver has ended"
        try:
            return self.ask("GET", "/readyz").ok
        except requests.RequestException:
            return False

    def stop(self):
        """Stops kube-apiserver. The controllers go on until they lose their lease."""
        self.apiserver.terminate()
        self.apiserver.wait(START_SECONDS)

    def start_controllers(self, *flags):
        """Starts kube-controller-manager, and waits until it works."""
        flags = [f"--kubeconfig={self.kubeconfig}", "--secure-port=0", f"--flex-volume-plugin-dir={self.directory}/flex", *flags]
        flags += [f"--service-account-private-key-file={self.pem}", f"--root-ca-file={self.authority.path}"]
        self.controllers = self.spawn("kube-controller-manager", *flags)
        wait_until(lambda: self.ask("GET", "/api/v1/namespaces/default/serviceaccounts/default").ok, "the controllers", START_SECONDS)

    def start_scheduler(self):
        self.spawn("kube-scheduler", f"--kubeconfig={self.kubeconfig}", "--secure-port=0")

    def session(self):
        """For many requests on one connection."""
        session = requests.Session()
        session.trust_env, session.verify = False, self.authority.path
        session.headers["Authorization"] = f"Bearer {self.token}"
        return session

    def ask(self, method, path, body=None):
        with self.session() as session:
            return session.request(method, self.url + path, json=body, timeout=2 * PATIENCE)

    def kubectl(self, *words):
        """Returns what it prints, with its warnings. It must succeed."""
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run([f"{self.programs}/kubectl", *words], env=self.environment, text=True, timeout=START_SECONDS, **streams)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def account_token(self, namespace, account, *audiences):
        """What a kubelet projects into a pod. Without an audience, it is for kube-apiserver. The account is made if it is missing."""
        accounts = f"/api/v1/namespaces/{namespace}/serviceaccounts"
        self.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
        self.ask("POST", accounts, {"metadata": {"name": account}})
        answer = self.ask("POST", f"{accounts}/{account}/token", {"spec": {"audiences": audiences}})
        assert answer.ok, answer.text
        return answer.json()["status"]["token"]

    def metric(self, name):
        """The sum over all its labels."""
        values = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", self.ask("GET", "/metrics").text, re.MULTILINE)
        assert values, f"kube-apiserver has no metric {name}"
        return sum(map(float, values))
