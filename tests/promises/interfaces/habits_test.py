"""What shell scripts rely on. Only what has worked must go on working."""

import json
import os
import pty
import subprocess

from answers import Record
from either import ENV, LONG, SMALL, Member, Node, address, b64, by_holdfastd, end_all, guard, log_in
from either import make_certificate, request, run
from launched import REAL_ETCD
from nodes import bearer


def with_curl(r, node, secure):
    curl, url = ["curl", "-qsS", "--cacert", "crt"], f"https://{secure}/v1/kv/a"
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
    status = request(node.consul, "GET", "/v1/kv/a?keys&separator=;")[0]
    r.works("Consul's ?keys&separator=;", status == 200, status)


def script(build):
    r, node, secure = Record(), Node(build.nodes, "n1"), address()
    make_certificate("-addext", "subjectAltName=IP:127.0.0.1", cwd=node.root)
    node.args += ["--http", f"{node.http}, tls://{secure}", "--http-tls-certificate", "crt", "--http-tls-key", "key"]
    node.args += ["--consul-listen", "CONSUL"]
    node.start(build).ready().json("PUT", "/v1/kv/a", 1)
    shell = {"PATH": f"{build.programs}:{ENV['PATH']}", "HOLDFAST_ENDPOINTS": node.http}
    with_curl(r, node, secure)
    with_http2(r, build, node, secure)
    with_holdfastctl(r, node, shell)
    with_consul(r, node, shell)
    end_all(build.nodes)
    return r


def test_habits(old, new, verdict):
    verdict.compare("habits", script(old), script(new))


def login_script(build):
    r, (node,) = Record(), by_holdfastd(build, 1, [*SMALL, "--access-bcrypt-cost", "4"])
    node.json("POST", "/v1/members", {"id": "n2", "peer": Node(build.nodes, "n2").start(build).listening().peer, "learner": True})
    node.json("PUT", "/v1/access/ann", {"admin": True, "password": "secret"})
    tokens = guard(node)
    login = log_in(node, "ann", "secret")
    node.json("DELETE", "/v1/members/n2", None, login)
    for _ in range(10):  # these follow whatever the leader appends because of the removal
        node.json("PUT", "/v1/kv/later", 1, bearer(tokens["root"]))
    status = node.get("/v1/kv/first", login)[0]
    r.works("a script logs in once, removes a member, and goes on", status == 200, status)
    end_all(build.nodes)
    return r


def test_habits_with_logins(old, new, verdict):
    verdict.compare("habits with logins", login_script(old), login_script(new))


def add_etcd_users(node):
    for line in "user add root:r", "user add app:a", "role add root", "user grant-role root root", "auth enable":
        assert run(node.etcdctl(*line.split()))[0] == 0


def etcd_script(build):
    r, swapped = Record(), Member(build.nodes, "n2", [])
    swapped.start(build, [REAL_ETCD, *swapped.command(build, "--bcrypt-cost=4", f"--initial-cluster=n2=http://{swapped.peer}")[1:]])
    add_etcd_users(swapped.ready("/health"))
    swapped.stop()
    make_certificate(cwd=swapped.root)
    swapped.flags = ["--auth-token=jwt,pub-key=crt,sign-method=ES256"]
    r.works("the swap of an etcd that only verifies JWTs", swapped.start(build).wait_answer("/readyz"), "it exits")
    end_all(build.nodes)
    return r


def test_habits_of_etcd(old, new, verdict):
    verdict.compare("habits of etcd", etcd_script(old), etcd_script(new))
