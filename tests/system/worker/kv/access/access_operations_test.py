"""Running a cluster with access control: switching it on, a lost token, nodes as clients, backups and images."""

import http.server
import os
import pathlib
import re
import subprocess
import threading

from credentials import Authority, with_https, write_private
from guarded import ask, guarded, put
from image_test import SMALL, leave_behind
from nodes import PATIENCE, ROOT, TOKEN, read_text, wait_until
from offline import offline
from principals import Access
from under_load import Load, is_ready, leader_of, status, wait_equal
from watcher import Stream


def test_switching_on_fails_no_request(nodes):
    """The steps of docs/operate/ACCESS.md "Switch access control on"."""
    cluster = nodes.cluster(3)
    node = leader_of(cluster)

    def start_loads():
        return [Load(nodes, cluster, *f"--connections 3 --rate 600 --reads 50 --timeout 20000 --level {level}".split()) for level in ("linearizable", "stale")]

    def go_on_and_stop(loads):
        for load in loads:
            load.wait_writes(100)
        for figures in [load.stop() for load in loads]:
            print({kind: {name: figures[kind][name] for name in ("ok", "failed", "unknown")} for kind in ("reads", "writes")})
            assert not any(figures[kind][name] for kind in ("reads", "writes") for name in ("failed", "unknown"))

    without_token = start_loads()
    lock = ask(node, "", "POST /v1/locks/app/l", {"ttl": "1m"}).json()
    access = Access(node)
    access.principal("anonymous", "")
    with_token, token = start_loads(), os.environ[TOKEN]
    with Stream(cluster[1].http, prefix="app/") as watch:
        for load in without_token + with_token:
            load.wait_writes(30)
        access.switch(True)
        go_on_and_stop(without_token)
        access.ask("DELETE", "/v1/access/anonymous")
        go_on_and_stop(with_token)
        assert (put(node, ""), put(node, token)) == (401, 200) and watch.changes(1)
    assert ask(node, token, f"POST /v1/leases/{lock['lease']}/renew").ok
    assert ask(node, token, f"DELETE /v1/locks/app/l?token={lock['token']}").ok


# --- --reset-access ---


def reset(node):
    code, said = offline(node, "--reset-access")
    assert code == 0, said
    (token,) = re.findall(r"hf_\w{64}", said)
    return token


def files_of(node):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in pathlib.Path(node.data).rglob("*") if path.is_file() and path.name != "lock"}


def test_a_lost_admin_token_is_replaced_while_the_others_run(nodes):
    access, leader, node, other = guarded(nodes.cluster(3))
    node.stop()
    note, before = pathlib.Path(node.data, "reset-access"), files_of(node)
    overwritten, token = reset(node), reset(node)
    after, content = files_of(node), note.read_bytes()
    assert after.pop(note) and after == before
    assert note.stat().st_mode & 0o777 == 0o600 and token[3:].encode() not in content
    assert put(leader, token) == 401

    node.start().wait_log("ACCESS WAS RESET:")
    assert [ask(other, t, "GET /v1/access").status_code for t in (token, overwritten, access.admin, "")] == [200, 401, 401, 401]
    assert not note.exists() and token not in node.log()

    newer = ask(leader, token, "PUT /v1/access/admin", {"admin": True, "token": "new"}).json()["token"]
    node.kill_all()
    note.write_bytes(content)
    node.start().wait_log("ACCESS WAS RESET by an earlier attempt")
    assert (put(node, token), put(node, newer)) == (401, 200)
    wait_equal(nodes.all)


def test_a_reset_waits_for_a_majority_across_restarts(nodes):
    _, first, second = guarded(nodes.cluster(2, limits_request="1s"))
    first.kill_all()
    second.kill_all()
    token = reset(first)
    first.start().wait_log("the new admin token is not valid yet")
    first.kill_all()
    second.launch()
    first.start().wait_log("ACCESS WAS RESET:")
    assert put(second, token) == 200


def test_principals_come_by_image_and_backup_and_a_reset_follows_a_restore(nodes):
    leader, follower = leave_behind(nodes.cluster(3, **SMALL))
    access = Access(leader).switch(True)
    app = access.principal("app", "app/")
    follower.start().wait_log("installed a snapshot")
    wait_equal(nodes.all)
    backup, restored = ask(follower, access.admin, "GET /v1/backup").content, nodes.node("r1")
    assert app[3:].encode() not in backup
    os.mkdir(restored.data, 0o700)
    assert offline(restored, "--reset-access")[0] == 66
    assert offline(restored, "--reset-access", "--restore", "-")[0] == 64
    assert offline(restored, "--restore", "-", text=backup)[0] == 0
    token = reset(restored)
    restored.start().wait_log("ACCESS WAS RESET:")
    for node in (follower, restored):
        assert (put(node, app), put(node, app, "other"), put(node, "")) == (200, 403, 401)
    assert (put(restored, token), put(restored, access.admin)) == (200, 401)


# --- nodes as clients ---


def with_token(node, token):
    node.options["cluster-token-file"] = write_private(node.data + ".token", token + "\n")
    return node


def has_in_memory(pid, text):
    with open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for span in re.findall(r"^(\w+)-(\w+) rw", read_text(f"/proc/{pid}/maps"), re.MULTILINE):
            first, end = (int(address, 16) for address in span)
            # The sanitizers reserve terabytes.
            if end - first < 64 << 20 and text.encode() in os.pread(memory.fileno(), end - first, first):
                return True
    return False


def test_a_denied_node_founds_no_cluster_and_joins_with_an_admins_token(nodes):
    access, first = guarded([nodes.node().start()])
    node = nodes.node("n2", join=first.http, cluster_bootstrap="yes").start()
    node.wait_log(r"does not add this node.*set \[cluster\] token_file to a file with an admin's token")
    assert ask(node, "", "PUT /v1/kv/k?timeout=100ms").status_code >= 500 and "may form a new one" not in node.log()
    node.kill_all()
    with_token(node, "hf_wrong").start().wait_log("does not add this node.*does not recognize the token")
    with_token(node, os.environ[TOKEN]).hang_up()
    node.wait_log("does not add this node.*make it an admin")
    with_token(node, access.admin).hang_up()
    wait_until(lambda: is_ready(node), "the join")
    assert status(node)["cluster"] == status(first)["cluster"]
    assert access.admin not in node.log() + offline(node, "-T")[1]
    assert [name for name, pid in node.workers().items() if has_in_memory(pid, access.admin)] == ["consensus"] and node.http_workers()
    node.kill_all()
    with_token(node, "hf_wrong").start().wait_log("cannot find out which cluster.*does not recognize the token")
    assert put(node, access.admin) == 200


def test_a_node_that_meets_a_limit_founds_no_cluster(nodes):
    class Limited(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(429)

    with http.server.HTTPServer(("127.0.0.1", 0), Limited) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        node = nodes.node(join=f"127.0.0.1:{server.server_port}", cluster_bootstrap="yes").start()
        assert node.wait_log("may form a new one|cannot find out which cluster")[0] != "may form a new one"


def test_a_token_file_is_checked_like_a_key(nodes):
    node = nodes.node()
    for wrong in ("", "hf_secret\nX-Header: 1", '{"token":"hf_secret"}'):
        code, said = offline(with_token(node, wrong), "-t")
        assert code == 78 and "must hold one token" in said and "hf_secret" not in said
    os.chmod(with_token(node, "hf_secret").options["cluster-token-file"], 0o644)
    assert offline(node, "-t")[0] == 77


def test_a_node_joins_with_an_admins_certificate(nodes):
    authority = Authority(nodes)
    access, first = guarded([with_https(nodes.node(http_tls_clients="ask", http_tls_client_ca=authority.path), authority).start()])
    access.ask("PUT", "/v1/access/nodes", {"admin": True, "certificate": "joiner"})
    own = authority.issue("joiner")
    node = nodes.node("n2", join=f"https://{first.https}", cluster_tls_ca=authority.path, cluster_tls_certificate=own, cluster_tls_key=own).start()
    wait_until(lambda: is_ready(node), "the join")


def test_a_denial_permits_no_repair(nodes):
    access, _, node, _ = guarded(nodes.cluster(3))
    node.stop()
    pathlib.Path(node.data, "identity").write_bytes(b"damaged")
    assert node.launch().wait_exit() == 74
    assert re.search(r"will not repair itself.*\[cluster\] token_file", node.log())
    assert pathlib.Path(node.data, "identity").read_bytes() == b"damaged"
    with_token(node, access.admin).start()
    wait_until(lambda: is_ready(node), "the repair")
    assert (put(node, ""), put(node, access.admin)) == (401, 200)


def test_with_lock_passes_its_token_in_no_argument(nodes):
    access, node = guarded([nodes.node().start()])
    token, spy = access.principal("app", "app/"), pathlib.Path(nodes.directory, "curl")
    spy.write_text('#!/bin/sh\n{ echo "$@"; env; } >>"$0.seen"\nPATH=${PATH#*:} exec curl "$@"\n')
    spy.chmod(0o700)

    def run(**more):
        environment = {"PATH": f"{nodes.directory}:{os.environ['PATH']}", "HOLDFAST_NODES": node.url, **nodes.environment(), **more}
        return subprocess.run([f"{ROOT}/etc/examples/with-lock", "app/l", "cat"], input="in", env=environment, capture_output=True, text=True, timeout=PATIENCE, check=False)

    assert run().returncode == 69
    done = run(HOLDFAST_TOKEN_FILE=write_private(node.data + ".token", token + "\n"))
    seen = spy.with_suffix(".seen").read_text() + done.stderr
    assert (done.returncode, done.stdout) == (0, "in") and "/renew" in seen and token not in seen
