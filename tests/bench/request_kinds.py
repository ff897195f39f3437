"""The kinds of request whose work is counted, and how one is counted on a cluster of tests/bench/lockstep.py."""

import collections
import itertools
import json
import subprocess

import lockstep
from callers import GrpcCaller, HttpCaller, message
from issuers import pod_token
from usage import device_bytes

KEYS, VALUE_BYTES, BATCH_KEYS = 1000, 1500, 100
VALUE = b"v" * VALUE_BYTES
LARGE_VALUE, LARGE_KEYS = b"w" * 65536, [b"large/%02d" % i for i in range(100)]
LIST_KEYS, CALLERS, WATCHES = 100, 64, 64
WARM_ROUNDS = 3
# On the nodes' clock. The state commits within [state] write_behind, and that is part of the cost of a write.
WRITE_SECONDS = 6
# A checkpoint comes 10 s after the last write, and each minute. These times leave no room for one.
IDLE_SECONDS = 3
# Before writes. For an election timeout after a read, a follower gets each entry at once.
REST_SECONDS = 0.6
LATE_SECONDS = 0.05  # by which a timer that is set again each second may have drifted
ARE_EQUAL, MOD_REVISION = 0, 2


def key_of(number):
    return b"bench/%08d" % number


class Load:
    """The methods that KINDS names prepare something, and return a function that makes one round of requests."""

    def __init__(self, cluster):
        self.cluster, self.callers = cluster, []
        self.admin = ""  # its header, while access control is on
        self.keys = (key_of(i * 389 % KEYS) for i in itertools.count())

    def connect(self, kind, count=lockstep.NODES):
        """The callers take the nodes in turn, as etcd's client does."""
        self.callers = [kind(self.cluster.nodes[i % lockstep.NODES]) for i in range(count)]
        self.answers(0)
        return itertools.cycle(self.callers)

    def administer(self, method, path, body):
        self.callers[0].send(method, path, json.dumps(body).encode(), self.admin)
        return json.loads(self.answers(1)[0])

    def issue_jwt(self):
        """Returns a token like that of a pod, which stands for the application."""
        definition, token = pod_token("application")
        self.administer("PUT", "/v1/issuers/pods", definition)
        return token

    def protect(self, with_jwt=False):
        """Switches access control on until disconnect(). Returns the header of an application, which has then written all keys."""
        grants = {"grants": [{"prefix": "bench/", "allow": ["read", "write"]}]}
        admin, application = (self.administer("PUT", f"/v1/access/{name}", body | {"token": "new"})["token"]
                              for name, body in (("admin", {"admin": True}), ("application", grants)))
        self.admin = f"Authorization: Bearer {admin}\r\n"
        self.administer("PUT", "/v1/access", {"enabled": True})
        header = f"Authorization: Bearer {self.issue_jwt() if with_jwt else application}\r\n"
        self.write_all_keys(header)
        self.cluster.run_for(WRITE_SECONDS)
        return header

    def disconnect(self):
        if self.admin:
            self.administer("PUT", "/v1/access", {"enabled": False})
            self.admin = ""
        for caller in self.callers:
            caller.socket.close()
        self.cluster.run()

    def answers(self, count, having=b""):
        """Runs the nodes until the callers have that many answers. Each must contain `having`."""
        answers = []

        def have_come():
            for caller in self.callers:
                caller.receive()
                answers.extend(caller.answers)
                caller.answers.clear()
            return len(answers) >= count

        self.cluster.run_until(have_come, f"{count} answers", [caller.socket for caller in self.callers])
        if len(answers) != count or not all(having in answer for answer in answers):
            raise RuntimeError(f"wrong answers: {[answer[:100] for answer in answers]}")
        return answers

    def fill(self):
        self.connect(HttpCaller, 1)
        self.write_all_keys()
        self.disconnect()

    def write_all_keys(self, headers=""):
        for first in range(0, KEYS, BATCH_KEYS):
            steps = [{"put": {"key": key_of(first + i).decode(), "value": VALUE.decode()}} for i in range(BATCH_KEYS)]
            self.callers[0].send("POST", "/v1/batch", json.dumps(steps).encode(), headers)
            self.answers(1)

    def http(self, method, at_once, has_token=False, with_jwt=False):
        callers = self.connect(HttpCaller, max(at_once, lockstep.NODES))
        body, having = (VALUE, b"") if method == "PUT" else (b"", VALUE)
        headers = self.protect(with_jwt) if has_token else ""

        def make_round():
            for caller in itertools.islice(callers, at_once):
                caller.send(method, f"/v1/kv/{next(self.keys).decode()}", body, headers)
            return self.answers(at_once, having)

        return make_round

    def unary(self, method, make_request, having=b""):
        callers = self.connect(GrpcCaller)

        def make_round():
            next(callers).call(method, make_request())
            return self.answers(1, having)

        return make_round

    def put(self):
        return self.unary("KV/Put", lambda: message(f1=next(self.keys), f2=VALUE))

    def range(self):
        return self.unary("KV/Range", lambda: message(f1=next(self.keys)), VALUE)

    def list(self):
        return self.unary("KV/Range", lambda: message(f1=key_of(0), f2=key_of(LIST_KEYS)), key_of(LIST_KEYS - 1))

    def large_put(self):
        keys = itertools.cycle(LARGE_KEYS)
        return self.unary("KV/Put", lambda: message(f1=next(keys), f2=LARGE_VALUE))

    def large_range(self, count):
        put = self.large_put()
        for _ in range(count):
            put()
        self.disconnect()
        self.cluster.run_for(WRITE_SECONDS)
        page = {"f2": b"large0", "f3": count} if count > 1 else {}
        return self.unary("KV/Range", lambda: message(f1=LARGE_KEYS[0], **page), LARGE_VALUE)

    def txn(self):
        """Creates a key as Kubernetes does. The answer has the response to a Put, which begins with a header."""
        keys = (b"created/%08d" % i for i in itertools.count())

        def make_request():
            key = next(keys)
            return message(f1=message(f1=ARE_EQUAL, f2=MOD_REVISION, f3=key, f6=0), f2=message(f2=message(f1=key, f2=VALUE)))

        return self.unary("KV/Txn", make_request, message(f2=1) + b"\x1a")

    def open_watch(self):
        callers = self.connect(GrpcCaller)
        streams = {caller: caller.open("Watch/Watch") for caller in self.callers}

        def make_round():
            caller = next(callers)
            caller.send(streams[caller], message(f1=message(f1=next(self.keys))))
            return self.answers(1, message(f3=1))

        return make_round

    def watch_event(self):
        callers = self.connect(GrpcCaller)
        for caller in itertools.islice(callers, WATCHES):
            caller.send(caller.open("Watch/Watch"), message(f1=message(f1=key_of(0))))
        self.answers(WATCHES, message(f3=1))

        def make_round():
            next(callers).call("KV/Put", message(f1=key_of(0), f2=VALUE))
            events = [answer for answer in self.answers(WATCHES + 1) if VALUE in answer]
            assert len(events) == WATCHES
            return events

        return make_round

    def renewal(self):
        lease, ttl = 7, 60
        self.unary("Lease/LeaseGrant", lambda: message(f1=ttl, f2=lease))()
        callers = itertools.cycle(self.callers)
        streams = {caller: caller.open("Lease/LeaseKeepAlive") for caller in self.callers}

        def make_round():
            caller = next(callers)
            caller.send(streams[caller], message(f1=lease))
            return self.answers(1, message(f2=lease, f3=ttl))

        return make_round


# seconds: how long the measurement lasts on the nodes' clock. pause: how much of that follows each round.
Kind = collections.namedtuple("Kind", "title prepare rounds seconds pause", defaults=(0, 0))
KINDS = {
    "put": Kind("HTTP put, 1 caller", lambda load: load.http("PUT", 1), 60, WRITE_SECONDS),
    "get": Kind("HTTP get, 1 caller", lambda load: load.http("GET", 1), 60),
    "put_64": Kind("HTTP put, 64 callers", lambda load: load.http("PUT", CALLERS), 6, WRITE_SECONDS),
    "get_64": Kind("HTTP get, 64 callers", lambda load: load.http("GET", CALLERS), 6),
    "etcd_put": Kind("gRPC Put", Load.put, 60, WRITE_SECONDS),
    "range": Kind("gRPC Range of a key", Load.range, 60),
    "list": Kind(f"gRPC Range of {LIST_KEYS} keys", Load.list, 12),
    "txn": Kind("gRPC Txn that creates a key", Load.txn, 60, WRITE_SECONDS),
    # The HTTP worker passes the watches of a series on after a while, so the clock has to move.
    "open_watch": Kind("gRPC, opening a watch", Load.open_watch, 50, 0, 0.002),
    "watch_series": Kind("gRPC, opening 10,000 watches a second", Load.open_watch, 150, 0, 0.0001),
    "watch_event": Kind(f"gRPC, one of {WATCHES} events of a Put", Load.watch_event, 12, WRITE_SECONDS),
    "renewal": Kind("gRPC, renewing a lease", Load.renewal, 60),
    "lone_put": Kind("HTTP put, 10 a second", lambda load: load.http("PUT", 1), 60, WRITE_SECONDS, 0.1),
    "large_put": Kind("gRPC Put of 64 KiB", Load.large_put, 24, WRITE_SECONDS),
    "large_range": Kind("gRPC Range of a key with 64 KiB", lambda load: load.large_range(1), 24),
    "large_page": Kind(f"gRPC Range of {len(LARGE_KEYS)} such keys", lambda load: load.large_range(len(LARGE_KEYS)), 6),
    "token_put": Kind("HTTP put with a token, 1 caller", lambda load: load.http("PUT", 1, True), 60, WRITE_SECONDS),
    "token_put_64": Kind("HTTP put with a token, 64 callers", lambda load: load.http("PUT", CALLERS, True), 6, WRITE_SECONDS),
    "token_get": Kind("HTTP get with a token, 1 caller", lambda load: load.http("GET", 1, True), 60),
    "token_get_64": Kind("HTTP get with a token, 64 callers", lambda load: load.http("GET", CALLERS, True), 6),
    "jwt_get": Kind("HTTP get with a pod's JWT, 1 caller", lambda load: load.http("GET", 1, True, True), 60),
    "jwt_get_64": Kind("HTTP get with a pod's JWT, 64 callers", lambda load: load.http("GET", CALLERS, True, True), 6),
}
IDLE = "idle"


def count_work(cluster, work, has_device):
    """As Cluster.count(). Written bytes are counted if the nodes have a device to themselves."""

    def written():
        subprocess.run(["sync", "--file-system", cluster.directory], check=True)
        return device_bytes(cluster.directory)

    if not has_device:
        return cluster.count(work)
    before = written()
    counts = cluster.count(work)
    counts["written bytes"] = written() - before
    return counts


def avoid_whole_second(cluster, seconds):
    """The nodes exchange their vitals on whole seconds. No mean could be subtracted for that from a short measurement."""
    left = -(cluster.now_us / 1e6 - LATE_SECONDS) % 1
    if seconds and left < seconds + LATE_SECONDS:
        cluster.run_for(left)


def count_kind(load, kind, idle, has_device):
    """The counts of one request, without those that the time of the measurement would have cost an idle cluster."""
    if not kind.seconds:
        avoid_whole_second(load.cluster, kind.rounds * kind.pause)
    cluster, make_round, answers = load.cluster, kind.prepare(load), []
    for _ in range(WARM_ROUNDS):
        make_round()
    cluster.run_for(kind.seconds and REST_SECONDS)
    began_us = cluster.now_us

    def work():
        for _ in range(kind.rounds):
            answers.extend(make_round())
            cluster.run_for(kind.pause)
        cluster.run_for(kind.seconds - (cluster.now_us - began_us) / 1e6)

    counts, seconds = count_work(cluster, work, has_device), (cluster.now_us - began_us) / 1e6
    load.disconnect()
    # A short measurement may miss work that an idle cluster does only every few seconds.
    return {name: max(0, counts[name] - idle.get(name, 0) * seconds) / len(answers) for name in {*counts, *idle}}


def arrange(counts):
    """Gathers the instructions of each "binary:function" under "functions", and adds their sum."""
    functions = {name: n for name, n in counts.items() if ":" in name}
    sums = {name: n for name, n in counts.items() if name not in functions}
    return {**sums, "instructions": sum(functions.values()), "functions": {name: round(n, 1) for name, n in functions.items() if n}}


def count_kinds(program, directory, names, options, has_device=False):
    """Returns {name of a kind: counts of one request}, and under IDLE those of one second without requests."""
    with lockstep.Cluster(program, directory, options) as cluster:
        load = Load(cluster)
        cluster.run_for(REST_SECONDS)
        load.fill()
        cluster.run_for(WRITE_SECONDS)
        cluster.instrument()
        idle = {name: n / IDLE_SECONDS for name, n in count_work(cluster, lambda: cluster.run_for(IDLE_SECONDS), has_device).items()}
        del idle["page faults"]  # they are valgrind's, which translates the code at its first use
        return {name: arrange(count_kind(load, KINDS[name], idle, has_device)) for name in names} | {IDLE: arrange(idle)}
