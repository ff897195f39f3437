"""What an installer sees of the program etcd: statuses, the log, probes, and members that come and go."""

import functools
import json
import os
import re

from answers import Record, as_json
from either import Member, b64, by_etcd, end_all, initial_cluster, run, wait_for
from nodes import read_text


def ask_probes(r, node, when):
    for path in "/livez", "/readyz", "/health", "/health?serializable=true", "/health?exclude=NOSPACE", "/readyz?verbose", "/v1/kv/first":
        r.ask(node.probes, "GET", path, how="head" if when == "without a leader" else "exact", name=f"{when}: {path}")


def statuses(r, build, a):
    for flag in "--version", "--help", "--nonsense", "--max-learners=x", "--name", "--config-file=absent.yml":
        r.fact("etcd " + flag, run([build.etcd, "--holdfast-print", flag], a.root)[0])
    r.fact("the first line of etcd --version", re.sub(r"\d+", "0", run([build.etcd, "--version"])[1].split("\n")[0]))
    r.fact("the ports are in use", run(a.command(build), a.root)[0])
    r.note("a line of the log", 200, a.log().splitlines()[1], how="shape")


def process_and_log(r, build, a):
    name, words = (read_text(f"/proc/{a.process.pid}/{file}") for file in ("comm", "cmdline"))
    r.fact("the process, and its command line", (name, words.replace("\0", " ").strip() == " ".join(a.command(build))))
    a.wait_log('"msg":"ready to serve client requests"')
    r.fact("the form of its time", re.sub(r"\d", "0", json.loads(a.log().splitlines()[1])["ts"]))
    r.ask(a.probes, "GET", "/livez?verbose")
    status, out, _ = run([build.etcd, "--holdfast-check", "--discovery=x", "--data-dir=absent"], a.root)
    r.fact("etcd --holdfast-check with a flag that is refused", (status, "problem: " in out))


def closed_ports(r, build, node):
    node.flags = ["--auto-tls", f"--listen-client-urls=http://{node.http},https://{node.http}", "--host-whitelist=127.0.0.1",
                  "--enable-grpc-gateway=false", "--wal-dir=wal"]
    node.start(build).ready()
    for path, headers in ("/v1/status", None), ("/v3/kv/range", None), ("/version", {"Host": "other.example"}):
        r.ask(node.http, "GET", path, None, headers, "head", f"closed ports: {path}")
    command = ["curl", "-qsS", "--cacert", "n3/fixtures/client/cert.pem", f"https://{node.http}/livez"]
    r.fact("--auto-tls beside plain text", run(command, node.root)[:2])
    r.fact("the guard in --wal-dir", sorted(os.listdir(node.root + "/wal")))
    node.stop()


def alarm(r, a):
    ask_probes(r, a, "ready")
    header = as_json(r.etcdctl(a, "member list").body)["header"]
    r.fact("the ids that follow from the flags", f"{header['cluster_id']:x} {header['member_id']:x}")
    a.json("POST", "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": str(header["member_id"])})
    ask_probes(r, a, "with NOSPACE")
    for line in "put a 1", "alarm list", "alarm disarm", "put a 1":
        r.etcdctl(a, line)


def second_member(r, build, a, b, absent):
    def listed():
        return {member.get("name"): member for member in a.json("POST", "/v3/cluster/member/list", {})["members"]}

    etcdctl = functools.partial(r.etcdctl, a)
    answer = etcdctl("member add n2 --learner --peer-urls", "http://" + absent.peer, how="shape")
    added = f"{as_json(answer.body)['member']['ID']:x}"
    etcdctl("member add n3 --peer-urls", "http://" + absent.peer)
    etcdctl("member promote", added)
    etcdctl("member update", added, "--peer-urls", "http://" + b.peer, how="shape")
    b.flags = [initial_cluster([a, b]), "--initial-cluster-state=existing"]
    b.start(build).ready("/livez")
    wait_for(lambda: b.json("POST", "/v3/kv/range", {"key": b64("a")}) and listed()["n2"]["clientURLs"], "the learner")
    r.note("the members", 200, json.dumps(listed()))
    wait_for(lambda: run(a.etcdctl("member", "promote", added))[0] == 0, "its promotion")
    etcdctl("member promote", added)
    r.fact("TERM", b.stop())
    wait_for(lambda: a.status()["leader"] is None, "the loss of the leader")
    ask_probes(r, a, "without a leader")
    b.start(build).ready()
    a.ready()
    wait_for(lambda: run(a.etcdctl("member", "remove", added))[0] == 0, "its removal")
    r.fact("a member that was removed ends", b.wait_exit())


def script(build, like):
    r, (a,) = Record(), by_etcd(build, 1, like=like)
    b, absent = (Member(build.nodes, f"n{i + 1}", like=like and like[i]) for i in (1, 2))
    statuses(r, build, a)
    process_and_log(r, build, a)
    closed_ports(r, build, absent)
    alarm(r, a)
    second_member(r, build, a, b, absent)
    end_all(build.nodes)
    return r, [a, b, absent]


def test_installers(old, new, verdict):
    then, like = script(old, None)
    verdict.compare("installers", then, script(new, like)[0])
