"""The members of either store, started with the same flags, and the ways to ask them."""

import http.client
import json
import os
import re
import ssl
import subprocess
import time

from acts.certificates import Certificates, serial_of, write_new_key
from launched import LAUNCHER
from nodes import PATIENCE, wait_until

# Every member gets these. The first are slower than etcd's defaults, because many clusters share the processors.
FLAGS = ["--heartbeat-interval=250", "--election-timeout=2500", "--bcrypt-cost=4"]
HOLDFAST_FLAGS = ["--holdfast-http-workers=4", "--holdfast-log-segment=1MiB", "--holdfast-supervisor-certificate-poll=1s"]
LOG_LINE = re.compile(r'{"level"|\d{4}-\d\d-\d\dT')


class Cluster:
    def __init__(self, nodes, program, etcdctl, setup):
        self.nodes, self.program, self.etcdctl_program, self.setup = nodes, program, etcdctl, setup
        self.tls = Certificates(nodes, setup.crl) if setup.tls else None
        self.scheme = "https" if setup.tls else "http"
        self.jwt_key = write_new_key(os.path.join(nodes.directory, "jwt"))
        self.members, self.learner, self.last_start = [], None, 0
        self.root_password = None  # while access control is on
        self.ids = {}  # of members by their names, as etcdctl takes them

    def new_member(self):
        member = self.nodes.node(f"m{len(self.nodes.all) + 1}")
        member.url, member.command = f"{self.scheme}://{member.http}", lambda: self.command_of(member)
        member.state = "existing" if self.ids else "new"
        if self.tls:
            self.tls.renew(member)
        return member

    def peer_url(self, member):
        return f"{self.scheme}://{member.peer}"

    def identity_of(self, member):
        """The flags that a restore takes too."""
        everyone = ",".join(f"{other.id}={self.peer_url(other)}" for other in self.members)
        return [f"--name={member.id}", f"--data-dir={member.data}", f"--initial-advertise-peer-urls={self.peer_url(member)}",
                f"--initial-cluster={everyone}"]

    def command_of(self, member):
        jwt = f"--auth-token=jwt,priv-key={self.jwt_key},sign-method=ES256,ttl={self.setup.token_seconds}s"
        return [self.program, *self.identity_of(member), f"--initial-cluster-state={member.state}", f"--listen-client-urls={member.url}",
                f"--advertise-client-urls={member.url}", f"--listen-peer-urls={self.peer_url(member)}", *FLAGS,
                jwt if self.setup.jwt else f"--auth-token-ttl={self.setup.token_seconds}", *(self.tls.flags(member) if self.tls else []),
                *HOLDFAST_FLAGS * (self.program == LAUNCHER)]

    def voters(self):
        return [member for member in self.members if member is not self.learner]

    def running(self):
        return [member for member in self.voters() if member.process and member.process.returncode is None]

    def endpoints(self):
        return [member.url for member in self.voters() if member.process]

    def start(self, *members):
        for member in members:
            member.launch()
        for member in members:
            wait_until(lambda: self.is_up(member), f"an answer of {member.id}", 2 * PATIENCE)
        self.last_start = time.monotonic()
        self.settle()

    def is_up(self, member):
        assert member.process.poll() is None, f"{member.id} has ended: {member.log()[-300:]}"
        return "leader" in self.call(member, "maintenance/status")

    def settle(self):
        """Waits until each running voter has applied all that was done, and knows the URLs of the others. Returns their lists."""
        def members_at(member):
            listed = self.call(member, "cluster/member/list", linearizable=True).get("members", [])
            return {other.url for other in self.running()} <= {url for row in listed for url in row.get("clientURLs", [])} and listed

        lists = [wait_until(lambda: members_at(member), f"a linearizable read at {member.id}", 2 * PATIENCE) for member in self.running()]
        names = {self.peer_url(member): member.id for member in self.members}
        self.ids |= {names[url]: f"{int(row['ID']):x}" for row in lists[0] for url in row["peerURLs"] if url in names}
        return lists

    def leader(self):
        def leads(member):
            status = self.call(member, "maintenance/status")
            return "leader" in status and status["leader"] == status["header"]["member_id"]

        return wait_until(lambda: next(filter(leads, self.running()), None), "a leader")

    def connect(self, member, context=None):
        if self.tls:
            return http.client.HTTPSConnection(member.http, timeout=PATIENCE, context=context or self.tls.context)
        return http.client.HTTPConnection(member.http, timeout=PATIENCE)

    def call(self, member, path, token=None, connection=None, **body):
        """The gateway's answer on a new connection, or on the given one. An error has a `message`."""
        used = connection or self.connect(member)
        try:
            used.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": token} if token else {})
            answer = used.getresponse().read().decode()
            return json.loads(answer) if answer.startswith("{") else {"message": answer}
        except (OSError, http.client.HTTPException) as error:
            return {"message": f"no answer: {error!r}"}
        finally:
            if not connection:
                used.close()

    def log_in(self, member, user, password):
        return self.call(member, "auth/authenticate", name=user, password=password).get("token")

    def as_root(self, member, path, **body):
        return self.call(member, path, self.root_password and self.log_in(member, "root", self.root_password), **body)

    def served_serial(self, member):
        connection = self.connect(member)
        connection.connect()
        with connection.sock as secured:
            return serial_of(ssl.DER_cert_to_PEM_cert(secured.getpeercert(binary_form=True)))

    def etcdctl(self, *words, at=None, user=None, certificate=None, typed=""):
        """What it printed, and its exit status. `user` is NAME:PASSWORD or empty; the default is root while access control is on."""
        user = self.root_password and f"root:{self.root_password}" if user is None else user
        flags = [f"--endpoints={','.join(member.url for member in at or self.running())}", *[f"--user={user}"] * bool(user)]
        flags += [f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s", f"--keepalive-timeout={PATIENCE}s"]
        if self.tls:
            own = certificate or self.tls.nameless
            flags += [f"--cacert={self.tls.for_clients}", f"--cert={own}", f"--key={own}"]
        done = subprocess.run([self.etcdctl_program, *flags, *words], input=typed, capture_output=True, text=True, check=False,
                              env=self.nodes.environment(), timeout=4 * PATIENCE)
        lines = [*done.stdout.splitlines(), *(line for line in done.stderr.splitlines() if not LOG_LINE.match(line))]
        return self.in_names("\n".join([*lines, f"exit {done.returncode}"]))

    def in_names(self, text):
        """Replaces what differs from run to run: the members' ids and addresses by their names, other ids and durations by a word."""
        for member in self.nodes.all:
            text = text.replace(member.http, member.id).replace(member.peer, f"{member.id}-peer")
        for name, number in self.ids.items():
            text = re.sub(rf" *\b(0*{number}|{int(number, 16)})\b", f" {name}", text)
        text = re.sub(r" *\b[0-9a-f]{12,20}\b", " ID", text.replace(self.nodes.directory, ""))
        return re.sub(r"\b[\d.]+[mµ]?s\b", "TIME", text)
