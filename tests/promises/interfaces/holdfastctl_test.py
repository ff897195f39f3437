"""holdfastctl keeps its words and its output. Clients and nodes are upgraded in any order."""

import json
import pathlib
import re

from answers import Record
from either import b64, by_holdfastd, end_all, run


def words_of(build):
    """(command or section, word) for all that its manual lists."""
    manual = run([build.ctl, "manual"])[1].replace("\\-", "-")
    found = set()
    for command, section, text in re.findall(r"^\.S(?:S ([a-z -]*[a-z]).*|H (.*))((?:\n(?!\.S[SH] ).*)*)", manual, re.M):
        words = [word.split()[0] for line in re.findall(r"^\.TP\n\.B (.*)", text, re.M) for word in line.split(", ")]
        found |= {(command or section, word) for word in words + [""] * bool(command)}
    return found


def test_words(old, new, verdict):
    then, now = words_of(old), words_of(new)
    verdict.probe(f"holdfastctl: all {len(then)} commands, their options, variables and statuses are there",
                  sorted(f"{part} {word}" for part, word in then - now if ("COMMON OPTIONS", word) not in now))


class Script:
    def __init__(self, client, server, old, like):
        self.client, self.old, self.record = client, old, Record()
        (self.node,) = by_holdfastd(server, 1, like=like)
        self.before = None  # the revision to which it reverts

    def ctl(self, *lines, stdin="", how="exact", output="json", name=None):
        """Returns what the last one has printed."""
        for line in lines:
            command = [self.client.ctl, "-e", self.node.http, "--output", output, *line.split()]
            status, out, err = run(command, self.node.root, stdin=stdin.encode())
            title = name or f"holdfastctl -o {output} " + re.sub(r"\d{6,}|(?<=--to )\d+$", "N", line)
            answer = self.record.note(title, status, out or err * bool(status), how="head" if status and not out else how)
        return answer.body

    def first_commands(self):
        ctl, node = self.ctl, self.node
        ctl("put c/1 v --type a/b", "put c/1 v --if-absent", "put c/2 v", "get c/1", "get c/none", "list c/", "list c/ --values",
            "list c/ --count", "export c/", "del c/2", "lease list", "access list", "access set u read:c/", "access show u",
            "access token u", "access delete u", "wait-ready", "lock c -- true", "run -- false", "nonsense", "get")
        ctl("get c/1", "list c/", "list c/ --values", "list c/ --count", output="table")
        ctl(f"watch -p c/ -n 1 --since {node.json('PUT', '/v1/kv/c/3', 1)['revision'] - 1}", name="holdfastctl watch")
        ctl("txn", stdin='{"if":[{"key":"c/1","exists":false}],"else":[{"get":{"key":"c/1"}}]}')
        ctl("import", stdin='{"key":"c/4","value":"v"}\n')
        lease = json.loads(ctl("lease grant 1h"))["lease"]
        for verb in "renew", "show", "revoke", "show":
            ctl(f"lease {verb} {lease}", name=f"holdfastctl -o json lease {verb} N")
        pathlib.Path(node.root, "fetched").write_bytes(node.get("/v1/backup")[2])
        ctl("status", "members", "config", "backup b", "backup --verify fetched", how="shape")

    def past_and_folders(self):
        ctl, node = self.ctl, self.node
        entries = ("t/a", 7, "cmVk"), ("t/b/1", 0, "AP8="), ("t/b/c/2", 0, "")
        ctl("import", stdin=json.dumps([{"key": key, "flags": flags, "value": value} for key, flags, value in entries]))
        self.before = node.status()["revision"]
        node.json("PUT", "/v1/kv/t/a", 1)
        node.json("DELETE", "/v1/kv/t/b/1")
        node.json("PUT", "/v1/kv/t/new", 1)
        node.json("POST", "/v1/locks/t", {"ttl": "1h", "value": "bob"})
        for output in "json", "table":
            ctl("list t/ --folders", "list --prefix=t/ --separator b", "tree t/ --values", "tree t/ --depth 1", output=output)
        ctl("history t/a", "history t/b/1 -n 1", "history t/none")
        ctl(*(f"revert -p t/ {how} --to {self.before}" for how in ("--dry-run", "", "--yes")))
        ctl("export --prefix t/", "get t/a", "revert t/a --yes --to 2020-01-01T00:00:00Z", "locks", "locks list -p t", "locks release t 1",
            "locks release t --yes", "access set v read:t/ --save-token v.token", "access token v --save-token v.token",
            "lock c --grace 1s -- true", "del --prefix t/b/ --yes")
        ctl("backup --level linearizable b", how="shape")
        ctl("suggest bash", stdin=f"holdfastctl -e {node.http} get t/", output="table")
        run([self.old.ctl, "-e", node.http, *f"watch -p t/ --since {self.before} -n 1 --resume position".split()], node.root)
        ctl("watch -p t/ -n 1 --resume position --timeout 2s")  # from the file of the old client

    def quotas_and_roles(self):
        ctl, node = self.ctl, self.node
        pathlib.Path(node.root, "password").write_text("secret\n")
        ctl("import", stdin='{"u":{"a":{"port":5432,"on":true},"b":"x"}}')
        ctl("import --format plain", stdin='[{"key":"u/c","value":"blue"}]')
        ctl("import --format consul", stdin='[{"key":"u/d","value":"cmVk"}]')
        ctl("import", stdin='{"header":{},"kvs":[{"key":"dS9l","value":"cmVk","create_revision":2,"mod_revision":2,"version":1}]}')
        ctl("import", stdin="a: 1\n")
        node.json("POST", "/v3/lease/grant", {"ID": 255, "TTL": 3600})
        node.json("POST", "/v3/lock/lock", {"name": b64("cron"), "lease": 255})
        ctl("export u/", "quota set u/ --max-bytes 1KiB --max-keys 5", "put u/f 1", "quota set u/ --max-keys none", "quota list", "du u/",
            "du u/ --depth 2 -n 1", "du u/ --separator a", "quota remove u/", "quota remove u/", "quota disarm", "history --prefix u/",
            "history -p t/ --only delete", "locks list -p cron", "role set shop readwrite:u/ key,read:flag range,read:a..m", "role list",
            "access set ann --roles shop --password-file password", "access show ann", "role delete shop", "role delete shop")
        ctl("du u/", output="table")
        ctl("top --interval 1s", how="shape")

    def logins_and_namespaces(self):
        self.node.json("PUT", "/v1/kv//registry/pods/shop/a", 1)
        self.node.json("PUT", "/v1/kv//registry/pods/shop2/a", 1)
        self.ctl("locks --native", "locks release cron 1 --yes", "access token ann --revoke --yes", "access list",
                 "access revoke-logins --yes", f"revert /registry --namespace shop --yes --to {self.before}", "list /registry/",
                 "quota set registry/ --max-keys 5", "backup --since 1h b")
        findings = json.loads(run([self.client.ctl, "-e", self.node.http, "--json", "doctor"])[1])["findings"]
        self.record.fact("doctor finds a quota that misses its keys", "quota_misses" in json.dumps(findings))

    def authors_and_rights(self):
        self.ctl("role set staff", "role grant staff read:a/ write:a/", "role revoke staff write:a/", "role revoke staff write:a/",
                 "access grant ann --roles staff", "access revoke ann --roles staff", "access show ann", "whoami", "issuer list",
                 "access settings", "access settings show_authors=yes", "history u/f --long")

    def play(self):
        self.first_commands()
        self.past_and_folders()
        self.quotas_and_roles()
        self.logins_and_namespaces()
        self.authors_and_rights()
        self.ctl(f"compact {self.before}", how="shape", name="holdfastctl -o json compact N")
        self.ctl("purge", how="shape")
        end_all(self.node.nodes)
        return self.record


def test_output(old, new, verdict):
    first = Script(old, old, old, None)
    then = first.play()
    pairs = {"today's client": (new, new), "the old client, today's node": (old, new), "today's client, the old node": (new, old)}
    for title, (client, server) in pairs.items():
        verdict.compare(title, then, Script(client, server, old, [first.node]).play())
