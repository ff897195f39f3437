"""What shell scripts rely on. Only what has worked must go on working, so a later commit may take up a broken habit again."""

import json
import os
import pathlib
import pty
import re
import subprocess
import tempfile

from answers import Record
from either import ENV, LONG, SMALL, Member, Node, address, b64, by_etcd, by_holdfastd, end_all, guard, log_in
from either import make_certificate, request, requires, run, wait_for
from launched import REAL_ETCD
from nodes import bearer


def with_curl(r, node, secure):
    curl, url = ["curl", "-qsS", "--cacert", "crt"], f"https://{secure}/v1/kv/a"
    head = run([*curl, "-I", url], node.root)[1]
    r.works("curl over TLS, and grep for HTTP/1.1 200 or ETag", head.startswith("HTTP/1.1 200") and "\nETag: " in head,
            re.findall(r"(?im)^(?:http/|etag).*\S", head))
    status = run([*curl, "-o", os.devnull, "-w", "%{http_code}", "-H", "Authorization: Bearer ", url], node.root)[1]
    r.works("a header that ends with a blank, as of an empty $TOKEN, to an https:// URL", status == "200", status)


def with_http2(r, build, node, secure):
    status, _, err = run(["etcdctl", "--endpoints", "https://" + secure, "--cacert", "crt", "--dial-timeout", "20s", "get", "a"], node.root)
    r.works("etcdctl over TLS", status == 0, err)
    version = run(["curl", "-qsS", "--http2-prior-knowledge", "-w", " %{http_version}", f"http://{node.http}/v1/kv/a"])[1]
    r.works("curl --http2-prior-knowledge", version == "1 2", version)
    status, _, err = run([build.holdfastd, "--reload", str(node.process.pid)])
    r.works("holdfastd --reload", status == 0, err)


def fails_on_terminal(node, shell, line):
    """From a script, not typed. The n is for whoever asks."""
    master, slave = pty.openpty()
    with open(master, "wb", 0) as keyboard, open(slave, "rb") as terminal:
        keyboard.write(b"n\n")
        command = ["setsid", "-wc", "sh", "-c", f"holdfastctl {line}; exit $?"]
        done = subprocess.run(command, cwd=node.root, env=ENV | shell, stdin=terminal, capture_output=True, timeout=LONG, check=False)
    return done.returncode != 0


def with_holdfastctl(r, node, shell):
    node.json("PUT", "/v1/kv/t/1", 1)
    node.json("POST", "/v1/leases", {"ttl": "1h", "id": "7"})
    node.json("PUT", "/v1/access/u", {"grants": []})
    lines = "del -p t/", "compact 2", "lease revoke 7", "access token u", "access delete u", "access disable"
    asked = [line for line in lines if fails_on_terminal(node, shell, line)]
    r.works("a script that was started on a terminal is asked no question", not asked, asked)
    ends = [run(["holdfastctl", "export", "events.jsonl"], node.root, shell)[:2] for _ in range(2)]
    written = os.path.exists(node.root + "/events.jsonl")
    r.works("export of the empty prefix events.jsonl into a pipe, twice", ends == [(0, "")] * 2 and not written,
            f"{ends}" + ", and all keys are in a new file" * written)


def with_consul(r, node, shell):
    def imported(entries):
        """(the status, the value of the last entry)"""
        status = run(["holdfastctl", "import"], node.root, shell, json.dumps([{"key": k, "value": v} for k, v in entries]).encode())[0]
        return status, node.get("/v1/kv/" + entries[-1][0])[2]

    seen = imported([("c/ttl", "3600")])
    r.works("import of an array whose only value is the plain number 3600", seen == (0, b"3600"), seen)
    for values in ["0.5"], ["db.example.com", "1.0"]:
        seen = imported([(f"c/{value}", b64(value)) for value in values])
        r.works(f"import of {values} in Consul's form, without flags", seen == (0, values[-1].encode()), seen)
    for values in ["db.example.com", "€"], ["é1"], ["ñu"]:
        seen = imported([(f"c/{len(value)}", b64(value)) for value in values])
        r.works(f"import of the short base64 {b64(values[-1])}, without flags", seen == (0, values[-1].encode()), seen)
    status = request(node.consul, "GET", "/v1/kv/a?keys&separator=;")[0]
    r.works("Consul's ?keys&separator=;", status == 200, status)


def script(build, old):
    r, node, secure = Record(), Node(build.nodes, "n1"), address()
    make_certificate("-addext", "subjectAltName=IP:127.0.0.1", cwd=node.root)
    node.args += ["--http", f"{node.http}, tls://{secure}", "--http-tls-certificate", "crt", "--http-tls-key", "key"]
    node.args += ["--consul-listen", "CONSUL"] * old.has("[consul] listen")
    node.start(build).ready().json("PUT", "/v1/kv/a", 1)
    shell = {"PATH": f"{build.programs}:{ENV['PATH']}", "HOLDFAST_ENDPOINTS": node.http}
    with_curl(r, node, secure)
    if old.has("/v3/kv/put"):
        with_http2(r, build, node, secure)
    with_holdfastctl(r, node, shell)
    if old.has("[consul] listen"):
        with_consul(r, node, shell)
    end_all(build.nodes)
    return r


def test_habits(old, new, verdict):
    requires(old.has_ctl)
    verdict.compare("habits", script(old, old), script(new, old))


def login_script(build):
    r, (node,) = Record(), by_holdfastd(build, 1, [*SMALL, "--access-bcrypt-cost", "4"])
    node.json("POST", "/v1/members", {"id": "n2", "peer": Node(build.nodes, "n2").start(build).listening().peer, "learner": True})
    node.json("PUT", "/v1/access/ann", {"admin": True, "password": "secret"})
    words = run([build.ctl, "-e", node.http, "access", "list"])[1].split()
    r.works("in a pipe, the fifth column of access list has the roles", words[4:5] == ["ROLES"], " ".join(words[:7]))
    tokens = guard(node)
    status, _, err = run(node.etcdctl("--user", "app:" + tokens["app"], "defrag"))
    r.works("etcdctl defrag against holdfastd, by a job that is no admin", status == 0, err[-40:])
    login = log_in(node, "ann", "secret")
    node.json("DELETE", "/v1/members/n2", None, login)
    for _ in range(10):  # these follow whatever the leader appends because of the removal
        node.json("PUT", "/v1/kv/later", 1, bearer(tokens["root"]))
    status = node.get("/v1/kv/first", login)[0]
    r.works("a script logs in once, removes a member, and goes on", status == 200, status)
    r.works("a script removes a member, to end all logins", status == 401, status)
    end_all(build.nodes)
    return r


def test_habits_with_logins(old, new, verdict):
    requires(old.has("/v1/roles"))
    verdict.compare("habits with logins", login_script(old), login_script(new))


def add_etcd_users(node):
    for line in "user add root:r", "user add app:a", "role add root", "user grant-role root root", "auth enable":
        assert run(node.etcdctl(*line.split()))[0] == 0


def etcd_script(build):
    r, (node,) = Record(), by_etcd(build, 1, [*SMALL, "--access-bcrypt-cost", "4"])
    add_etcd_users(node)
    status, _, err = run(node.etcdctl("--user=app:a", "compact", "2"))
    r.works("a user without the role root compacts a new cluster", status == 0, err[-40:])
    shown = json.loads(run(node.etcdctl("--user=root:r", "role", "get", "root", "-w", "json"))[1])
    r.works("the role root lists no permission", "perm" not in shown, shown.get("perm"))

    swapped = Member(build.nodes, "n2", [])
    swapped.start(build, [REAL_ETCD, *swapped.command(build, "--bcrypt-cost=4", f"--initial-cluster=n2=http://{swapped.peer}")[1:]])
    add_etcd_users(swapped.ready("/health"))
    swapped.stop()
    make_certificate(cwd=swapped.root)
    swapped.flags = ["--auth-token=jwt,pub-key=crt,sign-method=ES256"]
    r.works("the swap of an etcd that only verifies JWTs", swapped.start(build).wait_answer("/readyz"), "it exits")
    end_all(build.nodes)
    return r


def test_habits_of_etcd(old, new, verdict):
    requires(old.has_etcd and old.has("/v1/roles"))
    verdict.compare("habits of etcd", etcd_script(old), etcd_script(new))


def heartbeat_script(build):
    r, target = Record(), pathlib.Path(tempfile.mkdtemp(dir=build.nodes.directory))
    (node,) = by_holdfastd(build, 1, ["--log-segment=4MiB", f"--backup-target={target}", "--backup-heartbeat=1s"])
    node.wait_shipped(2)
    (heartbeat,) = wait_for(lambda: list(target.rglob("heartbeat")), "a heartbeat")
    end_all(build.nodes)
    heartbeat.chmod(0)
    without_privileges = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] * (os.geteuid() == 0)
    status = run([*without_privileges, build.ctl, "backup", "--verify", target])[0]
    r.works("backup --verify with an unreadable heartbeat", status == 0, status)
    return r


def test_habits_of_a_verifying_job(old, new, verdict):
    requires(old.has("[backup] heartbeat"))
    verdict.compare("habits of a verifying job", heartbeat_script(old), heartbeat_script(new))
