"""The files of secrets, keys and certificates, and the options that name them."""
# needs: documents

import os
import re
import signal
import stat
import subprocess
import time

import pytest
import requests
from cryptography import x509

import documents
from credentials import Authority, new_secret, with_certificate, with_https, with_secrets, write_private
from failing_call import Fault
from metric_text import scrape
from nodes import BUILD, PATIENCE, free_port, is_alive, read_text, wait_until
from offline import offline


def test_make_secret_writes_a_private_file_once(nodes):
    one, two = nodes.directory + "/one", nodes.directory + "/two"
    node = nodes.node()
    assert offline(node, "--make-secret", one) == offline(node, "--make-secret", two) == (0, "")
    first = read_text(one)
    assert re.fullmatch(r"[0-9a-f]{64}\n", first) and first != read_text(two)
    assert stat.S_IMODE(os.stat(one).st_mode) == 0o600
    code, said = offline(node, "--make-secret", one)
    assert code == 73 and "was not overwritten" in said and read_text(one) == first
    code, said = offline(node, "--peer-secret-file", one, "-T")
    assert code == 0 and one in said and first.strip() not in said


def test_make_secret_fails_unless_the_file_and_its_name_are_durable(nodes):
    folder, node, failed = nodes.directory + "/secrets", nodes.node(), []
    os.mkdir(folder)
    while True:
        fault = Fault(folder, len(failed))
        code, _ = offline(node, "--make-secret", folder + "/one", **fault.variables)
        if not fault.call():
            break
        assert code == 73 and os.listdir(folder) == [], fault.call()
        failed.append(fault.call())
    assert code == 0 and [call.split()[1].rstrip("/") for call in failed if call.startswith("fsync")] == [folder + "/one", folder]


@pytest.mark.parametrize("option", ["peer-secret-file", "http-tls-key"])
def test_a_key_that_others_can_read_is_refused(nodes, option):
    node = with_https(with_secrets(nodes.node(), new_secret()), Authority(nodes))
    path = node.options[option]
    if os.geteuid() == 0:
        os.chmod(path, 0o640)
        assert offline(node, "-t")[0] == 0
        os.chown(path, 1, 1)
    for mode in (0o644, 0o604, 0o640, 0o620):
        os.chmod(path, mode)
        code, said = offline(node)
        assert code == 77 and f"other users have access to {path} (mode 0{mode:o})" in said


def test_mistakes_are_named(nodes):
    a = Authority(nodes)
    own, secret = a.issue("n1"), new_secret()
    for_servers = a.issue("n1", extensions=[x509.ExtendedKeyUsage([x509.OID_SERVER_AUTH])])
    os.mkfifo(fifo := nodes.directory + "/fifo", 0o600)

    def file(text):
        return write_private(f"{nodes.directory}/{new_secret()[:8]}", text)

    def peer(certificate=own, key=own, ca=a.path):
        return f"--peer-tls-certificate {certificate} --peer-tls-key {key} --peer-tls-ca {ca}"

    for flags, wanted in [
        ("--peer-secret-file " + file(f"# old\r\n\r\n {secret.upper()} \r\n"), "the configuration is good"),
        ("--peer-secret-file " + file(f"{secret}\n{secret[1:]}\n"), "line 2 of .* is not 64 hexadecimal digits"),
        ("--peer-secret-file " + file(""), "has no secret"),
        ("--peer-secret-file " + file(f"{secret}\n" * 17), "more than the limit of 16 secrets"),
        ("--peer-secret-file " + file("#" * 100000), "limit .* is 96 KiB"),
        ("--peer-secret-file /nowhere", "cannot read /nowhere: No such file"),
        ("--peer-secret-file " + fifo, "is not a regular file"),
        ("--peer-protect require", r"needs \[peer\] secret_file or tls_certificate"),
        (f"--peer-tls-ca {a.path}", "tls_certificate: it is missing"),
        (peer() + " --peer-secret-file " + file(secret), "can't be combined"),
        (peer() + " --join 127.0.0.1:1", r"set \[peer\] tls_names"),
        (peer(key=a.issue("n1")), "is not the key of"),
        (peer(*[a.issue("www")] * 2), "other nodes would refuse .* the id n1"),
        (peer(*[a.issue("n1", days=-1)] * 2), "is not currently valid"),
        (peer(key=a.path), "has no private key"),
        (peer(ca=file(a.pem + a.pem[:200])), "or is corrupt"),
        (peer(ca=Authority(nodes).path), "must be signed by a CA"),
        (peer(for_servers, for_servers), "for servers and for clients: .*purpose"),
        ("--http tls://127.0.0.1:1", r"needs \[http\] tls_certificate and tls_key"),
        (f"--http-tls-certificate {own} --http-tls-key {own}", "no address begins with tls://"),
        ("--http 127.0.0.1:1,:1", "two of the listeners use"),
        ("--http unix:/run/x", "other nodes cannot reach a Unix socket"),
        ("--cluster-tls-ca " + file("nothing"), "has no certificate"),
    ]:
        code, said = offline(nodes.node(), "-t", *flags.split())
        assert re.search(wanted, said) and code == (0 if "is good" in wanted else 78), (flags, said)
        assert secret[1:] not in said


def test_expiry_is_in_the_metrics_and_from_14_days_on_in_the_log(nodes):
    a = Authority(nodes)
    node = with_https(with_certificate(nodes.node(), a, days=15), a, days=13).start()

    def days_left():
        samples = scrape(node).samples.items()
        return {labels[0][1]: round((v - time.time()) / 86400) for (name, labels), v in samples if "certificate_expiry" in name}

    assert days_left() == {"http_tls_certificate": 13, "peer_tls_certificate": 15, "peer_tls_ca": 3650, "cluster_tls_ca": 3650}
    assert re.findall(r"\((\[\w+\] \w+)\) expires on", node.log()) == ["[http] tls_certificate"]
    with_https(node, a, days=90).hang_up()
    wait_until(lambda: days_left()["http_tls_certificate"] == 90, "the new time")


@pytest.mark.parametrize("host, secret, warns", [("127.0.0.1", False, False), ("", False, True), ("", True, False)])
def test_an_open_peer_port_is_warned_of(nodes, host, secret, warns):
    node = nodes.node()
    node.options["peer-advertise"], node.peer = node.peer, node.peer.replace("127.0.0.1", host)
    (with_secrets(node, new_secret()) if secret else node).start()
    verbose = requests.get(node.url + "/readyz?verbose", timeout=PATIENCE).text
    assert ("the peer port is not protected" in node.log(), "warn security: the peer port" in verbose) == (warns, warns)


def follow_the_recipe(nodes):
    """Runs the steps of the recipe, and checks its examples. Returns the nodes' HTTPS port, their peer port and their pids."""
    recipe = documents.section(documents.read("docs/operate/BY-HAND.md"), "A protected cluster")
    steps, shown = re.findall(r"```sh\n(.*?)```", recipe, re.DOTALL), list(documents.examples(recipe))
    assert len(steps) == 5 and len(shown) >= 3
    script = "".join(steps) + "".join(f"{command} >shown.{i} 2>&1 || true\n" for i, (command, _) in enumerate(shown))
    script = script.replace("curl ", "curl -sS ") + 'holdfastctl doctor --read-only\necho "${pids[@]}" >pids\n'
    https, peer = str(free_port()), str(free_port())
    in_bash(nodes, script.replace("8443", https).replace("9443", peer))
    for i, (command, output) in enumerate(shown):
        assert read_text(f"{nodes.directory}/shown.{i}").startswith(output.removesuffix("...")), command
    return https, peer, read_text(nodes.directory + "/pids").split()


def in_bash(nodes, script):
    environment = {**os.environ, **nodes.environment(), "PATH": f"{BUILD}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-ec", script], cwd=nodes.directory, env=environment, capture_output=True, text=True, timeout=4 * PATIENCE, check=False)
    assert done.returncode == 0, done
    return done.stdout


# A write and a read under app/ in each dialect, as arguments of curl.
WRITES = ["/v1/kv/app/a -X PUT -d 1", "/set?key=app/a\\&val=2", """/key -d '{"app/a": "3"}'""", "/key/app%2Fb -X DELETE"]
WRITES += ["""/key -d '{"key":"app/a","value":"4"}'""", """/keys/app%2Fa/ -d '{"value": "5"}'"""]
READS = ["/v1/kv/app/a", "/get?key=app/a", "/key/app%2Fa", "/key/app%2Fa?level=consistent", "/key?key=app/a", "/keys/app%2Fa/"]


def test_the_recipe_gives_each_client_its_rights(nodes):
    https, _, _ = follow_the_recipe(nodes)
    for name in ("peer.secret", "http.key", "admin.token", "nodes.token", "app.token"):
        assert stat.S_IMODE(os.stat(f"{nodes.directory}/{name}").st_mode) == 0o600
    ctl = f"holdfastctl -e 127.0.0.1:{https} --tls-ca ca.crt --token-file admin.token"
    in_bash(nodes, f"{ctl} access set reader read: >reader.token; {ctl} put app/a 0; {ctl} put other 0; touch nobody.token")

    def statuses(request):
        curl = f"curl -sS --cacert ca.crt -H @- -o /dev/null -w '%{{http_code}} ' https://127.0.0.1:{https}{request}"
        return in_bash(nodes, f"for who in admin app reader nobody; do sed 's/^/Authorization: Bearer /' $who.token | {curl}; done").strip()

    expected = dict.fromkeys(WRITES, "200 200 403 401") | dict.fromkeys(READS, "200 200 200 401")
    expected |= dict.fromkeys(["/v1/kv/other -X PUT -d 1", "/v1/backup"], "200 403 403 401") | {"/ui/": "200 200 200 200"}
    assert {request: statuses(request) for request in expected} == expected


@pytest.mark.parametrize("require", [False, True], ids=["tokens", "client certificates too"])
def test_a_node_of_the_recipe_repairs_itself(nodes, require):
    https, peer, pids = follow_the_recipe(nodes)
    ctl = f"holdfastctl -e 127.0.0.3:{https} --tls-ca ca.crt --token-file admin.token"
    assert in_bash(nodes, f"{ctl} config").count("[cluster] token_file") == 3
    if require:
        in_bash(nodes, "printf '[http]\\ntls_clients = require\\ntls_client_ca = ca.crt\\n' >>holdfast.conf")
        in_bash(nodes, "\n".join(f"holdfastd --reload {pid}" for pid in pids))
        ctl += " --tls-certificate http.crt --tls-key http.key"
    os.kill(int(pids[2]), signal.SIGTERM)
    wait_until(lambda: not is_alive(int(pids[2])), "n3 to stop")
    start = f"holdfastd -c holdfast.conf --id n3 --http tls://127.0.0.3:{https} --peer 127.0.0.3:{peer} >n3.log 2>&1 &"
    in_bash(nodes, f"echo damaged >holdfast-n3/identity; {start} {ctl} wait-ready --cluster --timeout 1m")
    assert in_bash(nodes, f"{ctl} get --level stale app/color") == "blue"
    assert "set aside" in read_text(nodes.directory + "/n3.log")


def test_the_recipe_for_an_authority_works(nodes):
    recipe = documents.section(documents.read("docs/operate/BY-HAND.md"), "With your own CA")
    script, conf = re.findall(r"```\w+\n(.*?)```", recipe, re.DOTALL)
    subprocess.run(["bash", "-ec", script], cwd=nodes.directory, capture_output=True, timeout=PATIENCE, check=True)
    node = nodes.node(config=write_private(nodes.directory + "/conf", conf.replace("/etc/holdfast", nodes.directory)))
    node.https = f"127.0.0.1:{free_port()}"
    node.start()
    command = f"curl -sS --cacert ca.crt --cert app.crt --key app.key --connect-to ::{node.https} https://10.0.0.1/livez --noproxy *"
    assert subprocess.check_output(command.split(), cwd=nodes.directory, timeout=PATIENCE) == b"live\n"
