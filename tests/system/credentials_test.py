"""The files of secrets, keys and certificates, and the options that name them."""

import os
import re
import stat
import subprocess
import time

import pytest
import requests
from cryptography import x509

import documents
from credentials import Authority, new_secret, with_certificate, with_https, with_secrets, write_private
from metric_text import scrape
from nodes import BUILD, PATIENCE, free_port, read_text, wait_until
from offline import offline


def test_make_secret_writes_a_private_file_once(nodes):
    one, two = nodes.directory + "/one", nodes.directory + "/two"
    node = nodes.node()
    assert offline(node, "--make-secret", one) == offline(node, "--make-secret", two) == (0, "")
    first = read_text(one)
    assert re.fullmatch(r"[0-9a-f]{64}\n", first) and first != read_text(two)
    assert stat.S_IMODE(os.stat(one).st_mode) == 0o600
    code, said = offline(node, "--make-secret", one)
    assert code == 73 and "is not overwritten" in said and read_text(one) == first
    code, said = offline(node, "--peer-secret-file", one, "-T")
    assert code == 0 and one in said and first.strip() not in said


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
        ("--peer-secret-file " + file(f"{secret}\n" * 17), "more than 16 secrets"),
        ("--peer-secret-file " + file("#" * 100000), "limit .* is 96 KiB"),
        ("--peer-secret-file /nowhere", "cannot read /nowhere: No such file"),
        ("--peer-secret-file " + fifo, "is not a regular file"),
        ("--peer-protect require", r"needs \[peer\] secret_file or tls_certificate"),
        (f"--peer-tls-ca {a.path}", "tls_certificate: it is missing"),
        (peer() + " --peer-secret-file " + file(secret), "can't be combined"),
        (peer() + " --join 127.0.0.1:1", r"set \[peer\] tls_names"),
        (peer(key=a.issue("n1")), "is not the key of"),
        (peer(*[a.issue("www")] * 2), "other nodes would refuse .* the id n1"),
        (peer(*[a.issue("n1", days=-1)] * 2), "is not valid now"),
        (peer(key=a.path), "has no private key"),
        (peer(ca=file(a.pem + a.pem[:200])), "or a damaged one"),
        (peer(ca=Authority(nodes).path), "must be signed by an authority"),
        (peer(for_servers, for_servers), "for servers and for clients: .*purpose"),
        ("--http tls://127.0.0.1:1", r"needs \[http\] tls_certificate and tls_key"),
        (f"--http-tls-certificate {own} --http-tls-key {own}", "no address begins with tls://"),
        ("--http 127.0.0.1:1,:1", "two of the listeners need"),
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


def test_the_recipe_works(nodes):
    recipe = documents.section(documents.read("docs", "SECURITY.md"), "A protected cluster in ten lines")
    script = re.search(r"```sh\n(.*?)```", recipe, re.DOTALL)[1]
    assert len(script.splitlines()) <= 10
    script += re.search(r"```sh\n(.*?)```", documents.section(recipe, "Give each client its rights"), re.DOTALL)[1]
    script = script.replace("8443", str(free_port())).replace("9000", str(free_port()))
    environment = {**os.environ, **nodes.environment(), "PATH": f"{BUILD}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-ec", script], cwd=nodes.directory, env=environment, capture_output=True, text=True, timeout=4 * PATIENCE, check=False)
    print(script, done.stdout, sep="\n")
    assert re.match(r'\{"revision":\d+\}hello', done.stdout), done
    assert done.stdout.endswith(re.search(r"```text\n(.*?)```", recipe, re.DOTALL)[1]), done


def test_the_recipe_for_an_authority_works(nodes):
    recipe = documents.section(documents.read("docs", "SECURITY.md"), "With your own authority")
    script, conf = re.findall(r"```\w+\n(.*?)```", recipe, re.DOTALL)
    subprocess.run(["bash", "-ec", script], cwd=nodes.directory, capture_output=True, timeout=PATIENCE, check=True)
    node = nodes.node(config=write_private(nodes.directory + "/conf", conf.replace("/etc/holdfast", nodes.directory)))
    node.https = f"127.0.0.1:{free_port()}"
    node.start()
    command = f"curl -sS --cacert ca.crt --cert app.crt --key app.key --connect-to ::{node.https} https://10.0.0.1/livez --noproxy *"
    assert subprocess.check_output(command.split(), cwd=nodes.directory, timeout=PATIENCE) == b"live\n"
