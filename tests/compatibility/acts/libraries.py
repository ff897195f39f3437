"""python3-etcd3 and npm's etcd3, each in a process of its own.

Neither logs in again for a stream, so each shows whether a login has lasted.
A process reads lines of JSON, and answers each. `do` is one of these commands:

    start       connects, takes a lock with a new lease, and watches the marks
    look        waits for the event of `mark`, renews the lease, reads the lock, and writes
    reconnect   makes a new client, with a new login. It keeps the lease and the lock, and resumes the watch
    tell        takes a new password
    stop        closes the client
"""

import json
import os
import select
import subprocess
import sys

from install import from_npm, node_js
from nodes import PATIENCE, read_text

HERE = os.path.dirname(os.path.abspath(__file__))
ATTEMPTS = 3


def programs():
    """{name: (command, its variables)}. It installs what is missing."""
    return {"Python": ([sys.executable, "-B", f"{HERE}/python_client.py"], {}),
            "Node": ([f"{node_js()}/node", f"{HERE}/node_client.mjs"], {"NODE_PATH": from_npm("etcd3", "etcd3@1.1.2")})}


def has_trouble(seen):
    """A full cluster refuses writes whatever the login is."""
    return any(value not in ("ok", "all") and "space exceeded" not in value for value in seen.values())


class Library:
    def __init__(self, s, name, command, variables):
        self.s, self.name, self.log_path = s, name, os.path.join(s.cluster.nodes.directory, f"{name.lower()}.log")
        self.endpoints, self.events, self.told = [], [], 0
        with open(self.log_path, "ab") as log:
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen(command, env=s.cluster.nodes.environment() | variables, text=True, **streams)

    def ask(self, command, **settings):
        print(json.dumps({"do": command, "mark": str(self.s.marks), **settings}), file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], 6 * PATIENCE)[0], f"the client for {self.name} hangs"
        answer = self.process.stdout.readline()
        assert answer, f"the client for {self.name} has ended: {read_text(self.log_path)[-300:]}"
        return json.loads(answer)

    def connect(self, command, **settings):
        """Both libraries fail if they have a password while access control is off."""
        s, tls = self.s, self.s.cluster.tls
        own = tls and (tls.authority.issue("app", path=f"{self.log_path}.pem") if s.setup.by_certificate else tls.nameless)
        password = s.passwords["app"] if s.auth and not s.setup.by_certificate else None
        self.endpoints = s.cluster.endpoints()
        self.ask(command, endpoints=self.endpoints, password=password, ca=tls and tls.for_clients, certificate=own, **settings)

    def start(self, lock):
        self.connect("start", lock=lock)
        self.events, self.told = [], self.s.marks

    def tell(self, password):
        self.ask("tell", password=password)

    def look_once(self):
        seen = self.ask("look")
        self.events += filter(str.isdigit, seen["events"])
        ends = [value for value in seen["events"] if not value.isdigit()]
        is_whole = self.events == [str(mark) for mark in range(self.told + 1, self.s.marks + 1)]
        return seen | {"events": ends or ("all" if is_whole else list(self.events))}

    def look(self, login_counts):
        """What the client sees, and what it sees after a new login, if it needs one. So no trouble lasts into the next step.
        Unless `login_counts`, the first may depend on chance, and is left out."""
        first = last = self.look_once()
        for _ in range(ATTEMPTS):
            if has_trouble(last):
                self.connect("reconnect")
                last = self.look_once()
        if not login_counts or len(set(self.endpoints) & set(self.s.cluster.endpoints())) < 2:
            self.connect("reconnect")
        self.events, self.told = [], self.s.marks
        return (first if login_counts else {}) | {f"{aspect} in the end": value for aspect, value in last.items()}

    def end(self):
        self.process.kill()
        self.process.communicate()
