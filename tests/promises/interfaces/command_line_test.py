"""holdfastd's command lines end with the same statuses."""

import pathlib
import re

from answers import Record
from either import SMALL, Node, address, run

KEYS = "aws_access_key_id = a\naws_secret_access_key = b\n"


class Script:
    def __init__(self, build, like):
        self.build, self.record, self.node = build, Record(), Node(build.nodes, "n1", like=like)
        self.own = [*self.node.names(), *SMALL]

    def write(self, name, content):
        path = pathlib.Path(self.node.root, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return str(path)

    def ends(self, name, *args, stdin=b""):
        program = [self.build.holdfastd] if "-c" in args else self.build.daemon
        status, _, err = run([*program, *args], self.node.root, stdin=stdin)
        self.record.fact(name, status, err)

    def starts(self, name, data):
        node = self.node.start(self.build, [*self.build.daemon, *self.own, data])
        if node.wait_answer("/livez"):
            self.record.fact(name, f"starts, and TERM gives {node.stop()}")
        else:
            self.record.fact(name, node.process.returncode, node.log().split("error: ")[-1])

    def try_configurations(self):
        lines = "--version", "-V", "-h", "-t", "-t --nonsense", "-t --id", "-t --raft-election soon", "-t ./a ./b", "-t -c absent.conf"
        for line in lines:
            self.ends("holdfastd " + line, *line.split())
        self.ends("an unknown option in a file", "-t", "-c", self.write("a.conf", b"[node]\nname = x\n"))
        self.ends("a file with ' #' in a value", "-t", "-c", self.write("b.conf", b"[node]\ndata = /srv/disk #2/holdfast\n"))
        pathlib.Path(self.node.root, "empty").mkdir()
        self.ends("-c with a directory that has no file yet", "-t", "-c", self.node.root + "/empty")
        self.write("etc/conf.d/a.conf", b"[node]\nid = a\n")
        self.ends("-c with a directory that has only conf.d", "-t", "-c", self.node.root + "/etc")

    def try_credentials(self):
        """-t sends no request."""
        for name, text, variables in (
            ("credential_process", "credential_process = /bin/true", {}),
            ("web_identity_token_file", "web_identity_token_file = t\nrole_arn = arn:aws:iam::1:role/r", {}),
            ("server_side_encryption", KEYS + "server_side_encryption = aws:kms", {}),
            ("endpoint_url", f"[default]\n{KEYS}services = s\n[services s]\ns3 =\n  endpoint_url = http://{self.node.http}", {}),
            ("WALG_S3_PREFIX", KEYS + "WALG_S3_PREFIX=s3://bucket/pg", {}),
            ("the host of another program", KEYS + "host = db1", {}),
            ("S3_ENDPOINT in the environment", KEYS, {"S3_ENDPOINT": self.node.http}),
        ):
            path = self.write("s3", text.encode())
            pathlib.Path(path).chmod(0o600)
            command = [*self.build.daemon, "-t", "--backup-target", "s3://bucket/a", "--backup-credentials-file", path]
            status, _, err = run(command, self.node.root, variables)
            self.record.works(f"holdfastd -t takes credentials with {name}", status == 0, err[-60:])

    def try_new_directories(self):
        self.ends("--restore of no file", *self.own, "--restore", "absent", "./r1")
        self.ends("--restore of rubbish", *self.own, "--restore", self.write("rubbish", b"rubbish" * 99), "./r2")
        self.ends("--recover-alone of no directory", *self.own, "--recover-alone", "--yes", "./r3")
        self.starts("a new data directory as a bare word: holdfastd ... node1", "node1")
        self.starts("a new data directory with a slash", "./node2")
        for name in "holdfast.conf", ".gitkeep", "lost+found/x":
            self.write(f"with-{name[:4]}/{name}", b"x")
            self.starts(f"a new data directory that holds {name}", f"{self.node.root}/with-{name[:4]}")

    def try_used_directory(self):
        node, own = self.node.start(self.build).ready(), self.own
        node.json("PUT", "/v1/kv/a", 1)
        backup = node.get("/v1/backup")[2]
        self.record.fact("a log line begins as before", re.sub(r"\d", "0", re.match(r"[^a-zA-SU-Y]*", node.log())[0][:29]))
        self.ends("the data directory is in use", "--id", "n1", "--http", address(), "--peer", address(), *SMALL, node.data)
        self.ends("the port is in use", *own, "./r4")
        self.record.fact("TERM", node.stop())
        self.ends("the directory of another node", *own, "--id", "n9", node.data)
        self.ends("--restore into a directory that is not empty", *own, "--restore", self.write("backup", backup), node.data)
        self.ends("--restore from standard input", *own, "--restore", "-", "./r5", stdin=backup)
        self.ends("--recover-alone of a cluster of one", *own, "--recover-alone", "--yes", node.data)
        self.write("n1/notes.txt", b"")
        self.starts("a data directory with keys that also holds notes.txt", node.data)
        with open(node.data + "/identity", "r+b") as identity:
            identity.write(b"rubbish")
        self.ends("a damaged identity", *own, node.data)

    def play(self):
        self.try_configurations()
        self.try_credentials()
        self.try_new_directories()
        self.try_used_directory()
        return self.record


def test_command_lines(old, new, verdict):
    first = Script(old, None)
    verdict.compare("command line", first.play(), Script(new, first.node).play())
