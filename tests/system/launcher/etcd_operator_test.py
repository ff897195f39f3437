"""What an operator of etcd types, or gets wrong, on the way to a protected cluster."""
# tier: full

import contextlib
import json
import os
import pwd
import select
import shutil
import socket
import socketserver
import subprocess
import threading

import pytest
import requests

from credentials import Authority, with_certificate, with_https
from ctl import Ctl, ready
from ctl_etcd_test import Etcd, enable_auth
from nodes import BUILD, PATIENCE, free_port, wait_until
from offline import offline
from under_load import status


def start_with_client_certificates(nodes, authority, mode="require"):
    """Returns (a Ctl for the node's TLS port, the node)."""
    node = with_https(nodes.node(http_tls_clients=mode, http_tls_client_ca=authority.path), authority).start()
    ctl = Ctl(nodes)
    ctl.env["HOLDFAST_ENDPOINTS"] = f"https://{node.https}"
    return ctl, node


def etcdctl_variables(authority):
    own = authority.issue("root")
    return {"ETCDCTL_CACERT": authority.path, "ETCDCTL_CERT": own, "ETCDCTL_KEY": own}


MISTAKES = [("n2", "cluster-tls-ca"), ("n1", "peer-tls-names"), ("n2", "peer-tls-names"), ("n2", "peer-tls-ca")]


@pytest.mark.parametrize("who, option", MISTAKES)
def test_a_join_that_fails_for_a_certificate_says_so(nodes, who, option):
    authority = Authority(nodes)
    n1, n2 = (with_https(with_certificate(nodes.node(name), authority), authority) for name in ("n1", "n2"))
    n2.options |= {"join": f"127.0.0.1:{free_port()}, https://{n1.https}", "peer-tls-names": "n1, n2"}
    n1.options["peer-tls-names"] = "n1, n2"
    mistaken = n1 if who == "n1" else n2
    if option == "peer-tls-ca":
        with_certificate(mistaken, Authority(nodes))
    else:
        mistaken.options[option] = Authority(nodes).path if option == "cluster-tls-ca" else "other"
    n1.start()
    Ctl(nodes, n1)("put a 1")
    n2.start()
    ctl = Ctl(nodes, n2)
    reason = wait_until(lambda: "certificate" in (err := ctl("wait-ready --timeout 1s", 5).err) and err, "the reason in wait-ready")
    assert n1.https in reason and "bootstrap" not in reason and "its log" not in reason

    def doctor_names_it():
        return [f for f in ctl.json("doctor", status=9)["findings"] if "certificate" in f["text"] and "tls_names" in f["remedy"]]

    wait_until(doctor_names_it, "the reason in doctor")
    n2.wait_log("warning: this node has not yet been added .*certificate")


def test_nodes_without_a_cluster_do_not_quote_each_other(nodes):
    n1, n2 = nodes.node("n1", limits_request="100ms"), nodes.node("n2")
    n1.options["join"], n2.options["join"] = n2.http, n1.http
    n1.start()
    n2.start().wait_log("retrying: this node has not yet been added")
    assert status(n2)["problem"].count("has not yet been added") == 1


@pytest.mark.parametrize("start", ["", "x"])
def test_a_long_refusal_of_a_seed_is_cut(nodes, start):
    body = json.dumps({"code": "unreachable", "error": start + "é" * 5000}).encode()

    def refuse(client):
        with contextlib.suppress(OSError):
            client.recv(65536)
            client.sendall(b"HTTP/1.1 409 Conflict\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
            client.shutdown(socket.SHUT_WR)
            client.recv(65536)

    with serving(refuse) as address:
        node = nodes.node(join=address).start()
        problem = wait_until(lambda: "é" in (text := status(node).get("problem", "")) and text, "the refusal in the status")
    assert 100 < problem.count("é") <= 200 and "\ufffd" not in problem


def test_the_options_of_etcdctl_work_in_every_command(nodes):
    authority = Authority(nodes)
    ctl, node = start_with_client_certificates(nodes, authority)
    own = authority.issue("root")
    files = f"--cacert {authority.path} --cert {own} --key {own}"
    for line in ("wait-ready", "put a 1", "backup file", f"status -e {node.https}"):
        ctl(f"{line} {files}")
    assert "--cacert cannot be combined with --tls-ca" in ctl(f"status {files} --tls-ca {authority.path}", 2).err
    assert "--key names the private key" in ctl("put --key color blue", 2).err
    etcd = Etcd(nodes, authority=authority)
    etcd("Put", key=b"a", value=b"1")
    ctl(f"compare --values-only --etcd {etcd.https} {files}")


def test_the_variables_of_etcdctl_stand_in_for_missing_files(nodes):
    authority, other = Authority(nodes), Authority(nodes)
    ctl, _ = start_with_client_certificates(nodes, authority)
    variables = etcdctl_variables(authority)
    ctl("put a 1", 5)
    assert not ctl("put a 1 --once", **variables).err
    ctl(f"put b 1 --tls-ca {authority.path}", **variables)
    assert ctl.json("get a", **variables)["version"] == 1
    ctl(f"get a --tls-ca {other.path}", 5, **variables)
    etcd = Etcd(nodes, authority=other)
    for address in (etcd.https, etcd.https.removeprefix("https://")):
        assert not ctl(f"backup file --from-etcd {address}", **etcdctl_variables(other)).err
    own = f"--tls-ca {authority.path} --tls-certificate {variables['ETCDCTL_CERT']}"
    assert "2 keys differ" in ctl(f"compare --etcd {etcd.https} {own} --cacert {other.path}", 4, **etcdctl_variables(other)).out


@contextlib.contextmanager
def serving(handle):
    """Yields the address of a server that calls handle() with each connection."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), lambda connection, *_: handle(connection)) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def relay_to(address, sent, drops):
    """A handler that appends what clients send to `sent`, and closes the first `drops` connections instead of answering."""
    host, port = address.removeprefix("https://").split(":")
    dropped = iter(range(drops))

    def copy(source, target, log):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                log.append(data)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)

    def handle(client):
        if next(dropped, None) is not None:
            sent.append(client.recv(65536))
            return
        with socket.create_connection((host, int(port))) as server:
            back = threading.Thread(target=copy, args=(server, client, []))
            back.start()
            copy(client, server, sent)
            back.join()

    return handle


def test_the_variables_of_etcdctl_keep_a_password_from_plain_text(nodes):
    authority, other = Authority(nodes), Authority(nodes)
    etcd, ctl = Etcd(nodes, authority=authority), Ctl(nodes)
    enable_auth(etcd)
    for signer, drops, code in ((authority, 0, 0), (authority, 1, 0), (other, 0, 5)):
        sent = []
        with serving(relay_to(etcd.https, sent, drops)) as address:
            ctl(f"backup file --from-etcd {address} --user root:se:cret", code, **etcdctl_variables(signer))
        assert sent[0][0] == 0x16 and b"se:cret" not in b"".join(sent)
        assert (b"PRI * HTTP" in b"".join(sent)) == (drops > 0)
    assert "in clear text" in ctl(f"backup file --from-etcd {etcd.http} --user root:se:cret", **etcdctl_variables(authority)).err


def test_a_variable_of_etcdctl_replaces_no_option_for_etcd(nodes):
    authority, other = Authority(nodes), Authority(nodes)
    etcd, ctl = Etcd(nodes, authority=authority), Ctl(nodes)
    variables = etcdctl_variables(authority)
    own, line = variables["ETCDCTL_CERT"], f"backup file --from-etcd {etcd.https}"
    for certificate in ("", f" --cert {own}"):
        assert "not accepted" in ctl(f"{line} --tls-ca {other.path}{certificate}", 5, **variables).err
    ctl(f"{line} --tls-ca {authority.path}", ETCDCTL_CERT=own, ETCDCTL_KEY=own)
    ctl(f"{line} --tls-certificate {own}", ETCDCTL_CACERT=authority.path, ETCDCTL_KEY=other.issue("root"))
    ctl(f"backup file --from-etcd {etcd.http} --tls-ca {authority.path}", 5, ETCDCTL_KEY=own)


def test_a_broken_handshake_does_not_commit_to_the_variables_of_etcdctl(nodes):
    authority = Authority(nodes)
    ctl, node = start_with_client_certificates(nodes, authority, "ask")
    with serving(relay_to(node.https, [], 1)) as address:
        ctl(f"wait-ready -e https://{address} --tls-ca {authority.path}", ETCDCTL_CERT="/nowhere")


def test_the_variables_of_etcdctl_break_nothing_that_works_without_them(nodes):
    authority = Authority(nodes)
    ctl, node = start_with_client_certificates(nodes, authority, "ask")
    etcd = Etcd(nodes, authority=authority)
    own = f"--tls-ca {authority.path} --tls-certificate {authority.issue('root')}"
    foreign = etcdctl_variables(Authority(nodes))
    for variables in (foreign, dict.fromkeys(foreign, "/nowhere")):
        assert not ctl(f"put a 1 -e {node.http}", **variables).err
        assert not ctl(f"put a 1 --tls-ca {authority.path}", **variables).err
        assert not ctl(f"backup file --from-etcd {etcd.http}", **variables).err
        ctl(f"backup file --from-etcd {node.peer},127.0.0.1:{free_port()},{etcd.http}", **variables)
        assert not ctl(f"backup file --from-etcd {etcd.https} {own}", **variables).err


def test_a_copy_of_etcd_counts_the_users_that_it_lacks(nodes):
    etcd, ctl = Etcd(nodes), Ctl(nodes)
    line = f"backup file --from-etcd {etcd.http}"
    assert not ctl(line).err
    enable_auth(etcd)
    assert "has etcd's users" in ctl(f"{line} --user root:se:cret").err
    for words in ("role add reader", "role grant-permission reader read  --prefix", "user grant-role guest reader"):
        subprocess.run(["etcdctl", "--endpoints", etcd.http, "--user", "root:se:cret", *words.split(" ")], check=True, timeout=PATIENCE)
    assert "only root may count" in ctl(f"{line} --user guest:se:cret").err


def test_a_snapshot_that_breaks_off_is_not_called_damaged(nodes):
    etcd, bolt_magic = Etcd(nodes), bytes.fromhex("edda0ced")
    enable_auth(etcd)

    def relay_until_the_snapshot(client):
        with contextlib.suppress(OSError), socket.create_connection(etcd.http.removeprefix("http://").split(":")) as server:
            while (source := select.select([client, server], [], [])[0][0]) and (data := source.recv(65536)) and bolt_magic not in data:
                (server if source is client else client).sendall(data)

    with serving(relay_until_the_snapshot) as address:
        said = Ctl(nodes)(f"backup file --from-etcd {address} --user root:se:cret").err
    assert "from its snapshot: etcd did not send all of it" in said


def test_a_grant_takes_etcds_word_for_both_rights(nodes):
    ctl, _ = ready(nodes)
    ctl("access set app readwrite:/app/")
    assert "read,write:/app/" in ctl("access show app").out


def test_doctor_warns_of_open_access(nodes):
    def warnings(ctl):
        return [(f["severity"], f["text"]) for f in ctl.json("doctor --read-only")["findings"] if f["code"] == "open_access"]

    assert warnings(ready(nodes)[0]) == []
    node = with_https(nodes.node("tls"), Authority(nodes)).start()
    ctl = Ctl(nodes, node)
    text = f"access control is off: every client that reaches tls at {node.https} may read and change everything"
    assert warnings(ctl) == [("warning", text)]
    ctl.env["HOLDFAST_TOKEN"] = ctl("access set admin --admin").out.strip()
    ctl("access enable")
    assert warnings(ctl) == []
    node = nodes.node("wide")
    ctl = Ctl(nodes, node)
    node.options["http-advertise"], node.http = node.http, node.http.replace("127.0.0.1", "")
    node.start()
    assert len(warnings(ctl)) == 1


def test_a_backup_is_restored_over_an_unused_node_only(nodes):
    ctl, old = ready(nodes)
    ctl("put a 1")
    ctl("backup file")
    old.stop()
    new = nodes.node("new").start()
    new.stop()
    # An unused identity alone does not prove that the state is empty.
    shutil.copy(f"{new.data}/identity", old.data)
    for name in set(os.listdir(old.data)) - set(os.listdir(new.data)):
        subprocess.run(["rm", "-r", f"{old.data}/{name}"], check=True)
    code, output = offline(old, "--restore", f"{nodes.directory}/file")
    assert code == 73, output
    subprocess.run(output.split("run as root: ")[1], shell=True, check=True)
    for node in (old, new):
        code, output = offline(node, "--restore", f"{nodes.directory}/file")
        assert code == 0, output
    assert requests.get(new.start().url + "/v1/kv/a", timeout=PATIENCE).text == "1"


def test_a_failed_restore_leaves_an_unused_node_as_it_was(nodes):
    ctl, old = ready(nodes)
    ctl("put a 1")
    backup = requests.get(f"{old.url}/v1/backup", timeout=PATIENCE).content
    new = nodes.node("new").start()
    for text in (b"no backup", backup[:-1]):
        new.stop()
        code, output = offline(new, "--restore", "-", text=text)
        assert code == 65 and "is unchanged" in output, output
        new.start()
    new.stop()
    assert offline(new, "--restore", "-", text=backup)[0] == 0


def test_the_advice_of_a_restore_works_for_any_path(nodes):
    ctl, node = ready(nodes)
    ctl("put a 1")
    ctl("backup file")
    node.stop()
    real = f"{nodes.directory}/it's $here"
    os.rename(node.data, real)
    os.symlink(real, node.data)
    node.data += "/"
    before = os.stat(real).st_ino
    for _ in range(2):
        code, output = offline(node, "--restore", f"{nodes.directory}/file")
        assert code == 73, output
        subprocess.run(output.split("run as root: ")[1], shell=True, check=True)
        assert os.stat(real).st_ino == before, "a mount point could not be moved"
        assert offline(node, "--restore", f"{nodes.directory}/file")[0] == 0
    assert sum(os.path.exists(f"{nodes.directory}/{name}/identity") for name in os.listdir(nodes.directory) if ".old." in name) == 2


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can become somebody else")
def test_a_restore_says_how_to_make_its_directory(nodes):
    os.chmod(nodes.directory, 0o755)
    for name in ("holdfastd", "holdfast-worker"):
        shutil.copy(f"{BUILD}/{name}", nodes.directory)
    user = pwd.getpwnam("nobody")
    command = [f"{nodes.directory}/holdfastd", "--restore", "-", f"{nodes.directory}/data"]
    ids = {"user": user.pw_uid, "group": user.pw_gid}
    done = subprocess.run(command, input="", capture_output=True, text=True, **ids, timeout=PATIENCE, check=False)
    assert done.returncode == 73 and f"run as root: install -d -m 700 -o {user.pw_uid} -g {user.pw_gid} {command[-1]}" in done.stderr
