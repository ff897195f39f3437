"""Nodes and commands that run with either build. They see nothing of this machine's setup, and use only what the first release had."""

import base64
import contextlib
import http.client
import json
import os
import re
import selectors
import shutil
import socket
import subprocess
import tempfile
import threading

import pytest

import nodes
from nodes import PATIENCE, children_of, free_port, port_of, wait_until

ENV = {"PATH": os.environ["PATH"], "LC_ALL": "C", "HOLDFAST_CONFIG": os.devnull}
SMALL = ["--log-segment", "64KiB", "--log-budget", "256KiB"]  # the log is compacted soon, and the ballast is small
LONG = 4 * PATIENCE  # seconds, for a whole command or a change of the cluster
UNANSWERED = (OSError, http.client.HTTPException)


def requires(has_it):
    if not has_it:
        pytest.skip("not applicable: the earlier release lacks the feature")


def b64(text):
    return base64.b64encode(text.encode()).decode()


def address():
    return f"127.0.0.1:{free_port()}"


def run(command, cwd=None, env=None, stdin=b""):
    """(status, output, errors)"""
    done = subprocess.run(command, cwd=cwd, env=ENV | (env or {}), input=stdin, capture_output=True, timeout=LONG, check=False)
    return done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")


def first_lines(command, count):
    """Of a command that does not end by itself."""
    quiet = subprocess.DEVNULL
    with subprocess.Popen(command, env=ENV, stdin=quiet, stdout=subprocess.PIPE, stderr=quiet, text=True) as process:
        limit = threading.Timer(PATIENCE, process.kill)
        limit.start()
        text = "".join(process.stdout.readline() for _ in range(count))
        process.kill()
        limit.cancel()
    return text


def make_certificate(*more, cwd=None):
    """Writes the files crt and key."""
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=n1 -keyout key -out crt"
    assert run([*command.split(), *more], cwd)[0] == 0


def request(to, method, path, body=None, headers=None):
    """(status, headers in lower case, body). Unlike the module requests, it sends the path and the headers as they are."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port_of(to), timeout=PATIENCE)) as connection:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read()


def wait_for(condition, what, seconds=LONG):
    """Like wait_until(), but the nodes that it asks may not answer yet, or refuse."""
    last = None

    def attempt():
        nonlocal last
        try:
            return condition()
        except (*UNANSWERED, AssertionError, LookupError, ValueError, TypeError) as error:
            last = error
            return None

    try:
        return wait_until(attempt, what, seconds)
    except AssertionError as error:
        raise error from last


class Node(nodes.Node):
    """It has a directory of its own, `root`. With `like`, it gets the addresses of that node, so that their answers can be equal."""

    def __init__(self, owner, node_id, args=SMALL, like=None):
        super().__init__(owner, node_id, {}, None)
        self.root = tempfile.mkdtemp(dir=owner.directory)
        self.data = os.path.join(self.root, node_id)
        self.log_path = self.data + ".log"
        self.args = list(args)  # CONSUL stands for its address for Consul's clients
        self.consul, self.probes = (like.consul, like.probes) if like else (address(), address())
        if like:
            self.http, self.peer = like.http, like.peer
        owner.all.append(self)

    def names(self):
        return ["--id", self.id, "--http", self.http, "--peer", self.peer]

    def command(self, build, *more):
        return [*build.daemon, *self.names(), *(self.consul if a == "CONSUL" else a for a in self.args), *more, self.data]

    def start(self, build, command=None):
        """It does not wait."""
        self.seen = os.path.getsize(self.log_path) if os.path.exists(self.log_path) else 0
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(command or self.command(build), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.root, env=ENV | self.nodes.environment())
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def pids(self):
        return [self.process.pid, *children_of(self.process.pid)]

    def wait_answer(self, path, headers=None):
        """Returns False if it has ended instead."""
        wait_for(lambda: not self.is_running() or self.get(path, headers)[0] == 200, f"{path} of {self.id}")
        return self.is_running()

    def ready(self, path="/readyz"):
        assert self.wait_answer(path), f"{self.id} has ended with {self.process.returncode}: {self.log()[-300:]}"
        return self

    def listening(self):
        """Waits until a node without a cluster can be added to one."""
        self.ready("/livez").ready("/v1/status")
        wait_for(lambda: not nodes.is_free(port_of(self.peer)), f"the peer port of {self.id}")
        return self

    def get(self, path, headers=None):
        return request(self.http, "GET", path, None, headers)

    def json(self, method, path, body=None, headers=None):
        status, _, answer = request(self.http, method, path, body if body is None else json.dumps(body), headers)
        assert status < 300, (method, path, status, answer[:200])
        return json.loads(answer)

    def status(self):
        return self.json("GET", "/v1/status")

    def metrics(self):
        return self.get("/metrics")[2].decode()

    def gauge(self, name):
        return float(re.search(rf"^holdfast_{name} (\S+)", self.metrics(), re.M)[1])

    def wait_shipped(self, revision):
        wait_for(lambda: self.gauge("backup_point_revision") >= revision, "the continuous backup")

    def etcdctl(self, *words):
        return ["etcdctl", "--endpoints", self.http, f"--dial-timeout={PATIENCE:.0f}s", f"--command-timeout={PATIENCE:.0f}s", *words]


class Member(Node):
    """A node that the program etcd starts. `flags` are etcd's, and `args` those of holdfastd."""

    def __init__(self, owner, node_id, args=SMALL, like=None):
        super().__init__(owner, node_id, args, like)
        self.data += "/member/holdfast"
        self.flags = []

    def command(self, build, *more):
        urls = {"listen-client": self.http, "advertise-client": self.http, "listen-metrics": self.probes}
        urls |= {"listen-peer": self.peer, "initial-advertise-peer": self.peer}
        own = [self.consul if a == "CONSUL" else re.sub("^--", "--holdfast-", a) for a in self.args]
        places = ["--name", self.id, "--data-dir", self.id, *(f"--{name}-urls=http://{url}" for name, url in urls.items())]
        return [build.etcd, *places, *self.flags, *own, *more]


def by_holdfastd(build, size, args=SMALL, like=None):
    """A cluster with the key `first`, whose nodes have joined the first one."""
    group = [Node(build.nodes, f"n{i + 1}", args, like and like[i]) for i in range(size)]
    first = group[0].start(build).ready()
    first.json("PUT", "/v1/kv/first", 1)
    for node in group[1:]:
        node.args += ["--join", first.http]
        node.start(build).ready()
    wait_for(lambda: [m["role"] for m in first.json("GET", "/v1/members")["members"]] == ["voter"] * size, "the voters")
    return group


def by_etcd(build, size, args=SMALL, like=None):
    """The same by the program etcd."""
    group = [Member(build.nodes, f"n{i + 1}", [*args, "--http-dialects", "all"], like and like[i]) for i in range(size)]
    for node in group:
        node.flags = [initial_cluster(group), "--max-learners=2"]
        node.start(build)
    for node in group:
        node.ready()
    group[0].json("PUT", "/v1/kv/first", 1)
    return group


def initial_cluster(group):
    return "--initial-cluster=" + ",".join(f"{node.id}=http://{node.peer}" for node in group)


def end_all(owner):
    """Kills the nodes, and frees their ports and their space."""
    owner.clean_up()
    for node in owner.all:
        shutil.rmtree(node.data, ignore_errors=True)


def guard(node):
    """Switches access control on. Returns the tokens of the admin root, and of app, which may read e/."""
    rights = {"root": {"admin": True}, "app": {"grants": [{"prefix": "e/", "allow": ["read"]}]}}
    tokens = {name: node.json("PUT", "/v1/access/" + name, body)["token"] for name, body in rights.items()}
    node.json("PUT", "/v1/access", {"enabled": True})
    return tokens


def log_in(node, name, password):
    return nodes.bearer(node.json("POST", "/v3/auth/authenticate", {"name": name, "password": password})["token"])


def many_writes(node, total, connections=100):
    """Each is a log entry of its own."""
    def put(connection, i):
        connection.sendall(b"PUT /v1/kv/many/%d HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 6\r\n\r\n%06d" % (i % 3000, i))

    with selectors.DefaultSelector() as waiting, contextlib.ExitStack() as opened:
        for sent in range(connections):
            connection = opened.enter_context(socket.create_connection(("127.0.0.1", port_of(node.http)), PATIENCE))
            waiting.register(connection, selectors.EVENT_READ, bytearray())
            put(connection, sent)
        while waiting.get_map():
            events = waiting.select(PATIENCE)
            assert events, "no write is answered"
            for key, _ in events:
                piece = key.fileobj.recv(4096)
                assert piece, "the connection was closed"
                key.data.extend(piece)
                head, blank, body = key.data.partition(b"\r\n\r\n")
                if not blank or len(body) < int(re.search(rb"(?i)\ncontent-length: *(\d+)", head)[1]):
                    continue
                key.data.clear()
                if sent < total:
                    sent += 1
                    put(key.fileobj, sent)
                else:
                    waiting.unregister(key.fileobj)
