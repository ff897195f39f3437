"""The same random requests go to Consul 1.7.3 and to Holdfast. Statuses, headers and bodies must be equal, byte for byte.

Only ids of sessions and values of indexes may differ. Two indexes must be equal in one store if they are in the other, and
otherwise in the same order. CONSUL_REQUESTS=n sends more requests, and CONSUL_SEED=n others.
"""

import collections
import http.client
import json
import os
import re

from clusters import Consul
from consul_nodes import with_consul
from consul_requests import READING_VERBS, REPEATS, UNKNOWN_SESSIONS, VERBS, Request, Requests
from install import tell
from nodes import PATIENCE, wait_until
from under_load import is_ready

REQUESTS = int(os.environ.get("CONSUL_REQUESTS", 5000))
SEED = int(os.environ.get("CONSUL_SEED", 1))
FOLDER_REQUESTS = 100
SHOWN = 25

UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
INDEX = r'((?:Create|Modify)Index": ?)(\d+)'
LIST_ALL = Request("GET", "/v1/kv/?recurse")

Answer = collections.namedtuple("Answer", "status headers body")


def without_differences(request, answer):
    """Leaves out what docs/move/CONSUL.md "Differences" lists."""
    status, headers, body = answer
    if status == 301:
        return Answer(status, {"location": headers["location"]}, "")
    if status == 200 and re.search("[?&]raw", request.target) and "recurse" not in request.target:
        headers.pop("content-type", None)
    if status == 500:
        headers = {name: value for name, value in headers.items() if not name.startswith("x-consul-")}
    if REPEATS in request.target:
        body = re.sub(r'"ModifyIndex": ?\d+', '"ModifyIndex":null', body)  # the list of all keys that follows has it
    if body.startswith("Transaction contains too many"):
        body = body.replace("> 64)", "> 128)")
    if body.startswith("Conflicting flags"):
        body = re.sub(r"&token=\w*", "", body)
    return Answer(status, headers, body)


class Side:
    """One store. It replaces its sessions and indexes by names, which count them in the order in which they first appear."""

    def __init__(self, node):
        self.connection = http.client.HTTPConnection(node.consul, timeout=PATIENCE)
        self.forget()

    def forget(self):
        self.values = collections.defaultdict(list)  # by kind
        self.reads = {}  # the last index and body of each

    def name(self, kind, value):
        if value not in self.values[kind]:
            self.values[kind].append(value)
        return f"{kind}_{self.values[kind].index(value)}"

    def fill_in(self, text):
        return re.sub(r"(SESSION|INDEX)_(\d+)", lambda m: str(self.values[m[1]][int(m[2])]), text)

    def order(self):
        """The names of its indexes, from the lowest. Those of sessions are not compared with those of keys."""
        return [[self.name(kind, index) for index in sorted(self.values[kind])] for kind in ("INDEX", "SESSIONINDEX")]

    def exchange(self, request):
        body = self.fill_in(request.body.decode("latin-1")).encode("latin-1")
        self.connection.request(request.method, self.fill_in(request.target), body, request.headers)
        response = self.connection.getresponse()
        answer = Answer(response.status, {name.lower(): value for name, value in response.getheaders()}, response.read().decode("latin-1"))
        if answer.status == 413:
            self.connection.close()  # a server may close it instead of reading the body
        return answer

    def check_index(self, request, answer):
        """X-Consul-Index of an absent key or a list is only a bound, so the stores may differ. These laws hold for both."""
        index = int(answer.headers["x-consul-index"])
        entries = [int(found) for _, found in re.findall(INDEX, answer.body)]
        assert index >= max([1, *entries]), f"{request}: the index is too low in {answer}"
        if not re.search("[?&](recurse|keys)", request.target) and request.target.startswith("/v1/kv/") and entries:
            assert index == entries[-1], f"{request}: the index is not that of the key in {answer}"
        before = self.reads.get(request.target)
        assert not before or index > before[0] or (index, answer.body) == before, f"{request}: {answer} after {before}"
        self.reads[request.target] = index, answer.body

    def name_index_in_error(self, match):
        """A transaction that fails may tell the index that it would have had."""
        return self.name("INDEX", int(match[0])) if int(match[0]) in self.values["INDEX"] else "an index"

    def name_body(self, request, body):
        kind = "SESSIONINDEX" if request.target.startswith("/v1/session/") else "INDEX"
        if kind == "SESSIONINDEX" and body.startswith("["):  # a list comes in the order of the random ids
            sessions = iter(sorted(re.findall(r"{.*?}", body, re.DOTALL), key=lambda text: int(re.search(INDEX, text)[2])))
            body = re.sub(r"{.*?}", lambda _: next(sessions), body, flags=re.DOTALL)
        body = re.sub(UUID, lambda m: m[0] if m[0] in UNKNOWN_SESSIONS else self.name("SESSION", m[0]), body)
        body = re.sub(INDEX, lambda m: f'{m[1]}"{self.name(kind, int(m[2]))}"', body)
        return re.sub(r"(?<=modify index )\d+|(?<= != )\d+", self.name_index_in_error, body)

    def send(self, request):
        answer = self.exchange(request)
        headers = {name: value for name, value in answer.headers.items() if re.match("x-consul-|content-type$|allow|location", name)}
        if "x-consul-index" in headers:
            if answer.status < 500:
                self.check_index(request, answer)
            headers["x-consul-index"] = "an index"
        answer = without_differences(request, answer._replace(headers=headers))
        return answer._replace(body=self.name_body(request, answer.body))

    def empty(self):
        for session in json.loads(self.exchange(Request("GET", "/v1/session/list")).body):
            self.exchange(Request("PUT", "/v1/session/destroy/" + session["ID"]))
        assert self.exchange(Request("DELETE", "/v1/kv/?recurse")).body == "true"
        self.forget()


class Pair:
    def __init__(self, theirs, ours, requests):
        self.sides, self.requests = (Side(theirs), Side(ours)), requests
        self.seen, self.differences = collections.Counter(), []

    def compare(self, request, after=None):
        """Returns the answer, or None if they differ."""
        theirs, ours = (side.send(request) for side in self.sides)
        if ours == theirs and self.sides[0].order() == self.sides[1].order():
            return ours
        what = "the keys after " * (after is not None) + re.sub(r"(.{1,4}?)\1{20,}", r"\1...", str(after or request))
        orders = "" if ours != theirs else f"\n  the indexes are in another order: {[dict(side.values) for side in self.sides]}"
        self.differences.append(f"{what:.1500}\n  Consul:   {theirs!s:.1500}\n  Holdfast: {ours!s:.1500}{orders}")
        return None

    def count(self, request, answer):
        route = re.match(r"/v1/(session/\w+|\w+)", request.target)[1]
        self.seen[request.method, route, answer.status, answer.body.strip() if answer.body.strip() in ("true", "false") else ""] += 1
        if route == "txn" and answer.status in (200, 409):
            failed = {error["OpIndex"] for error in json.loads(answer.body)["Errors"] or []}
            for at, verb in enumerate(re.findall(r'"Verb": "([\w-]*)"', request.body.decode())):
                self.seen[verb, "fails" if at in failed else "takes effect" if not failed else "is undone"] += 1

    def play(self, request):
        """After each request that may write, all keys are compared. Returns whether the stores still agree."""
        answer = self.compare(request)
        listed = answer and (request.method == "GET" or self.compare(LIST_ALL, after=request))
        if not listed:
            return False
        self.count(request, answer)
        if request.method != "GET":
            self.requests.entries = {entry["Key"]: entry for entry in json.loads(listed.body.encode("latin-1") or "[]")}
            self.requests.sessions = [f"SESSION_{n}" for n in range(len(self.sides[0].values["SESSION"]))]
        return True

    def play_folder(self, folder):
        """Returns the number of requests. A lock delay stays with its key, so each folder is used once."""
        for side in self.sides:
            side.empty()
        self.requests.begin(folder)
        return next((n + 1 for n in range(FOLDER_REQUESTS) if not self.play(self.requests.any())), FOLDER_REQUESTS)


def test_random_requests_get_the_answers_of_consul(nodes):
    ours = with_consul(nodes.node()).start()
    pair = Pair(Consul(nodes, 1).leader(), ours, Requests(SEED))
    wait_until(lambda: is_ready(ours), "the node")
    sent = 0
    while sent < REQUESTS and len(pair.differences) < SHOWN:
        sent += pair.play_folder(f"f{sent}/")
    tell(f"{sent} requests of seed {SEED} to Consul and Holdfast: {len(pair.seen)} kinds of outcome, {len(pair.differences)} differences")
    print(*pair.differences, sep="\n")
    assert not pair.differences
    wanted = {(verb, "takes effect") for verb in VERBS + READING_VERBS}
    wanted |= {(verb, "fails") for verb in VERBS + READING_VERBS if verb not in ("set", "delete", "delete-tree", "get-tree")}
    wanted |= {(method, "kv", 200, said) for method in ("PUT", "DELETE") for said in ("true", "false")}
    wanted |= {("PUT", "txn", status, "") for status in (200, 400, 409, 413)}
    wanted |= {("PUT", "session/renew", status, "") for status in (200, 404)}
    assert wanted <= set(pair.seen), wanted - set(pair.seen)
