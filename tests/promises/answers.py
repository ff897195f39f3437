"""What a script has seen of one build, and when the answers of another contain that."""

import collections
import contextlib
import http.client
import json
import re

from either import end_all, request, run
from nodes import PATIENCE, port_of

# Of these members of JSON only the type counts. The first are for people, and the others differ between two runs.
PROSE = {"error", "does", "problem", "lag_why", "warnings", "build", "origin"}
CHANCE = {"revision", "create", "modify", "oldest", "present", "id", "token", "holder_token", "lease", "left", "ttl", "incarnation",
          "cluster", "hash", "index", "term", "commit", "applied", "first", "last", "match", "lag", "requests", "bytes", "name",
          "version", "feature_level", "feature_level_most", "next", "file", "time", "floor"}
CHANCE |= {"cluster_id", "member_id", "raft_term", "create_revision", "mod_revision", "compact_revision", "CompactRevision", "rev"}  # etcd
CHANCE |= {"ID", "Session", "CreateIndex", "ModifyIndex"}  # Consul
CHANCE |= {"number", "authRevision", "epoch"}  # indexes of the log, and the count of keys for logins
SAME_HEADERS = {"content-type", "location", "holdfast-applied", "holdfast-replayed", "holdfast-found", "holdfast-version",
                "holdfast-lease", "holdfast-flags", "holdfast-stale", "x-consul-knownleader"}
FREE_HEADERS = {"date", "content-length", "connection", "transfer-encoding"}
VARYING_LABELS = {"version", "code", "pid", "quota", "server_id", "server_version", "cluster_version"}
STARTS = "starts, and TERM gives 0"

# `how` says what of the body counts: "exact", its "shape", or with "head" nothing.
Answer = collections.namedtuple("Answer", "status body headers how")


def as_json(text):
    """A JSON document; JSON lines or server-sent events as a list; or None for other text."""
    with contextlib.suppress(ValueError):
        return json.loads(text)
    with contextlib.suppress(ValueError):
        events = re.findall(r"^event: (.*)\n(id: .*\n)?data: (.*)", text, re.M)
        found = [{"event": event, "has_id": bool(has_id), "data": json.loads(data)} for event, has_id, data in events]
        return found or [json.loads(line) for line in text.splitlines()] or None
    return None


def type_of(value):
    return "number" if type(value) in (int, float) else type(value).__name__


def is_steady(name, holder):
    """Must this member keep its value? A few names mean something else in a key, a list of keys or an error."""
    if name in ("version", "applied", "last", "next") and holder.keys() & {"key", "key64", "keys", "code"}:
        return True
    return name not in PROSE and name not in CHANCE and not name.endswith(("_ms", "_bytes"))


def lacks(old, new, path, exact):
    """What of the JSON value `old` is not in `new`."""
    changed = [f"{path}: {old!r:.80} -> {new!r:.80}"]
    if old is None and not exact:
        return []
    if type_of(old) != type_of(new):
        return changed
    if isinstance(old, dict):
        gone = [f"{path}.{name} is gone" for name in old if name not in new]
        return gone + [f for k in old if k in new for f in lacks(old[k], new[k], f"{path}.{k}", exact and is_steady(k, old))]
    if isinstance(old, list) and not exact:  # some item of `new` has the shape of each item of `old`
        return sorted({f for a in old for f in min((lacks(a, b, path + "[]", False) for b in new), key=len, default=[])})
    if isinstance(old, list) and len(old) != len(new):
        return [f"{path}: {len(old)} -> {len(new)} items"]
    if isinstance(old, list):
        return [f for i, (a, b) in enumerate(zip(old, new)) for f in lacks(a, b, f"{path}[{i}]", True)]
    return changed if exact and old != new else []


def keeps_header(name, then, now):
    if name in FREE_HEADERS or now is None:
        return name in FREE_HEADERS
    return set(then.split(", ")) <= set(now.split(", ")) if name == "allow" else name not in SAME_HEADERS or now == then


def differences(old, new):
    """Between two Answers. A request or a data directory that was refused may be accepted today."""
    if old.status in (400, 405, 413, 414, "refused") and new.status in (200, 201) and "etcdserver:" not in old.body:
        return []
    if isinstance(old.status, int) and new.status == STARTS:
        return []
    if old.status != new.status:
        return [f"{old.status} {old.body!r:.60} -> {new.status} {new.body!r:.180}"]
    faults = [f"header {name}: {value!r:.80} -> {new.headers.get(name)!r:.80}"
              for name, value in old.headers.items() if not keeps_header(name, value, new.headers.get(name))]
    document = as_json(old.body)
    if old.how != "head" and isinstance(document, (dict, list)):
        faults += lacks(document, as_json(new.body), "body", old.how == "exact")
    elif old.how == "exact" and old.body != new.body:
        faults.append(f"body {old.body!r:.100} -> {new.body!r:.100}")
    return faults


class Record(dict):
    """Answers by name. Its methods return the Answer that they have added."""

    def note(self, name, status, body="", headers=None, how="exact"):
        while name in self:
            name += "'"
        self[name] = Answer(status, body, headers or {}, how)
        return self[name]

    def fact(self, name, value, remark=""):
        return self.note(name, value, remark, how="head")

    def works(self, name, is_good, seen):
        """What did not work may work later."""
        return self.fact(name, 200 if is_good else "refused", "" if is_good else str(seen))

    def ask(self, to, method, path, body=None, headers=None, how="exact", name=None):
        """A list or a dict is sent as JSON."""
        data = json.dumps(body) if isinstance(body, (list, dict)) else body
        name = name or " ".join(filter(None, [method, path[:70], headers and repr(headers)[:80], data and repr(data)[:70]]))
        try:
            status, head, text = request(to, method, path, data, headers)
        except (ConnectionError, http.client.HTTPException):  # it was refused before its body was read
            status, head, text = "cut off", {}, b""
        if status in ("cut off", 413) and data and len(data) > 1 << 20:
            status, head, text = "refused", {}, b""
        return self.note(name, status, text.decode("latin-1"), head, how)

    def stream(self, to, path, headers, end, body=None):
        """Reads up to the line that has the text `end`."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port_of(to), timeout=PATIENCE)) as connection:
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            answer, text = connection.getresponse(), ""
            while not (end in text and text.endswith("\n")) and (piece := answer.read1()):
                text += piece.decode()
        head = {name.lower(): value for name, value in answer.getheaders()}
        return self.note(f"a stream of {path.split('?')[0]}, {headers}", answer.status, text, head)

    def etcdctl(self, node, line, *varying, stdin=b"", how="exact"):
        """Clients tell errors by their text. The words in `varying` are no part of the name."""
        status, out, err = run(node.etcdctl("-w", "json", *line.split(), *varying), node.root, stdin=stdin)
        return self.note("etcdctl " + line, status, "".join(re.findall(r"^Error: (.*)", err, re.M)) if status else out, how=how)

    def missing_in(self, later):
        """The faults of each answer, by name."""
        return {name: differences(answer, later[name]) if name in later else ["not reached"] for name, answer in self.items()}


def series(node):
    """The names, types and labels of its metrics."""
    text = node.metrics()
    found = {f"{name} as a {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)}
    for name, labels in re.findall(r"^(\w+)(\{.*\})? ", text, re.M):
        found.add(name)
        found |= {f"{name}{{{k}}}" if k in VARYING_LABELS else f'{name}{{{k}="{v}"}}' for k, v in re.findall(r'(\w+)="(.*?)"', labels)}
    return found


def on_both(verdict, title, script, old, new):
    """Compares the answers and metrics of one node. script(build, like) returns its Record and its node."""
    then, node = script(old, None)
    old_series = series(node)
    end_all(old.nodes)
    now, node = script(new, [node])
    verdict.compare(title, then, now)
    verdict.probe(f"{title}: all {len(old_series)} names, types and labels of metrics are there", sorted(old_series - series(node)))
    return then, now
