"""The one node that the power cuts hit, and its HTTP API."""

import contextlib
import http.client
import json
import mmap
import os
import shutil
import struct
import time
import urllib.parse

from filesystem import PATIENCE
from launched import flags_of, initial_cluster
from nodes import BUILD, ROOT, Nodes, kill_those, knows_listen_first, read_text

PRELOAD = os.path.join(ROOT, "build/tests/power/preload/syncs.so")
NET_ERRORS = (OSError, http.client.HTTPException)
COUNTER = struct.Struct("i")
WINDOW_BYTES = 4 << 20


class Loss(Exception):
    """The node has broken a promise."""


class Down(Loss):
    """It does not serve."""


class Api:
    """One connection, for one thread."""

    def __init__(self, node):
        self.node, self.connection = node, http.client.HTTPConnection(node.http, timeout=PATIENCE)

    def ask(self, method, path, body=None):
        try:
            self.connection.request(method, path, body if body is None or isinstance(body, str) else json.dumps(body))
            answer = self.connection.getresponse()
            data = answer.read()
        except NET_ERRORS:
            self.connection.close()
            raise
        return answer.status, json.loads(data) if data[:1] == b"{" else data

    def get(self, path):
        """Waits until the node serves."""
        end = time.monotonic() + PATIENCE
        while True:
            try:
                status, body = self.ask("GET", path)
            except NET_ERRORS as e:
                status, body = 503, e
            if status == 200:
                return body
            if status < 500:
                raise Loss(f"GET {path}: {status} {body}")
            if self.node.process.poll() is not None:
                raise Down(f"the node does not run: exit status {self.node.process.returncode}")
            if time.monotonic() > end:
                raise Down(f"the node does not serve {path}: {body}")
            time.sleep(0.05)

    def pages(self, path, field):
        after = ""
        while after is not None:
            page = self.get(path + after)
            yield from page[field]
            after = None if page["next"] is None else "&after=" + urllib.parse.quote(page["next"], safe="")

    def metrics(self):
        lines = (line.rsplit(" ", 1) for line in self.get("/metrics").decode().splitlines() if line.startswith("holdfast_"))
        return {name.removeprefix("holdfast_"): float(value) for name, value in lines}


class LoneNode:
    def __init__(self, directory, arguments, dice):
        self.arguments, self.dice, self.sizes = arguments, dice, {}
        self.nodes = Nodes(directory)
        self.node = self.nodes.node()
        self.counter_path = directory + "/syncs-left"
        with open(self.counter_path, "w+b") as f:
            f.truncate(COUNTER.size)
            self.counter = mmap.mmap(f.fileno(), COUNTER.size)

    def api(self):
        return Api(self.node)

    def has_ended(self):
        return self.node.process.poll() is not None

    def renew(self, filesystem):
        """An empty directory, and sizes with which files are begun and removed all the time."""
        parent = filesystem.root + "/node"
        shutil.rmtree(parent, ignore_errors=True)
        os.mkdir(parent)
        filesystem.sync()
        self.node.data = parent + "/data"
        segment = self.dice.choice([64, 256, 256, 1024])
        self.sizes = {"log-segment": f"{segment}KiB", "log-budget": f"{4 * segment}KiB", "window-memory": f"{WINDOW_BYTES >> 20}MiB"}
        self.sizes |= {"window-disk": f"{self.arguments.size // 2}MiB", "state-cache": self.dice.choice(["1MiB", "1MiB", "64MiB"])}

    def draw_options(self, build):
        options = {"http-workers": "1", "node-poll": "0s", "limits-request": "60s", "supervisor-silence": "120s"}
        if not self.arguments.defaults:
            options |= self.sizes | {"state-write-behind": self.dice.choice(["5s", "5s", "200ms", "0s"])}
        if knows_listen_first(build + "/holdfastd"):
            options["cluster-listen-first"] = "1ms"
        return options | dict(option.split("=", 1) for option in self.arguments.option)

    def start(self):
        node, build = self.node, self.dice.choice([BUILD, self.arguments.other_build or BUILD])
        options = self.draw_options(build)
        if self.arguments.etcd:
            command = [build + "/etcd", *flags_of(node), initial_cluster([node]), "--holdfast-http-v1=yes"]
            command += [f"--holdfast-{name}={value}" for name, value in options.items()]
        else:
            options |= {"node-id": node.id, "node-data": node.data, "http-listen": node.http, "peer-listen": node.peer}
            command = [build + "/holdfastd", *(f"--{name}={value}" for name, value in options.items())]
        node.command = lambda: command
        omitted = {"POWER_SYNCS_OMITTED": self.arguments.omit_syncs} if self.arguments.omit_syncs else {}
        node.launch(LD_PRELOAD=PRELOAD, POWER_SYNCS_LEFT=self.counter_path, **omitted)

    def kill(self):
        """It neither waits nor reads the memory of a process, because a disk that is cut holds them up."""
        if self.node.process and not self.has_ended():
            pid, workers = self.node.process.pid, []
            with contextlib.suppress(OSError):
                workers = read_text(f"/proc/{pid}/task/{pid}/children").split()
            kill_those([pid, *map(int, workers)])

    def end(self):
        self.kill()
        self.nodes.clean_up()
        self.kill_before_sync(0)

    def kill_before_sync(self, number):
        COUNTER.pack_into(self.counter, 0, number)

    def was_killed_before_sync(self):
        return COUNTER.unpack(self.counter)[0] <= 0

    def note(self, text):
        with open(self.node.log_path, "a", encoding="utf-8") as log:
            print("=====", text, file=log)
