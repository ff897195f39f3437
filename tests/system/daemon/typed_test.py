"""Files as people and their editors save them: configuration, secrets, tokens, certificates and imports; and holdfastd -t."""

import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import textwrap

import pytest
import requests
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa

from credentials import Authority, new_secret, with_certificate, with_https
from ctl import ready, wait_connected
from forger import crc32c
from nodes import BUILD, HTTP_WORKERS, PATIENCE, ROOT
from offline import offline

HOLDFASTD = os.path.join(BUILD, "holdfastd")
WIDE_ENCODINGS = ("utf-16", "utf-16-le", "utf-16-be", "utf-32")


def save(nodes, name, content):
    path = pathlib.Path(nodes.directory, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    path.chmod(0o600)
    return str(path)


def holdfastd(nodes, *words, **env):
    done = subprocess.run([HOLDFASTD, *words], cwd=nodes.directory, env={"HOME": nodes.directory, **env}, capture_output=True,
                          text=True, timeout=PATIENCE, check=False)
    return done.returncode, done.stdout, done.stderr


def printed(nodes, *words, **env):
    status, out, err = holdfastd(nodes, "-T", *words, **env)
    assert status == 0, err
    return out, err


def get_over_tls(node, authority, certificate=None):
    return requests.get(f"https://{node.https}/livez", verify=authority.path, cert=certificate, timeout=PATIENCE).status_code


def test_an_option_on_the_line_of_its_section_counts(nodes):
    a = Authority(nodes)
    node = with_https(nodes.node(), a)
    node.options["config"] = save(nodes, "one.conf", f"[http] tls_clients = require\n[http] tls_client_ca = {a.path}\n")
    node.start()
    assert get_over_tls(node, a, a.issue("client")) == 200
    with pytest.raises(requests.ConnectionError):
        get_over_tls(node, a)


def refusal(nodes, *words, **env):
    """What a start says, if holdfastd -t says the same."""
    (status, _, said), start = holdfastd(nodes, "-t", *words, **env), holdfastd(nodes, *words, **env)
    assert status == start[0] == 78 and said.splitlines()[-1] == start[2].splitlines()[-1], said
    return said


def test_a_comment_that_may_be_a_mistyped_member_is_refused(nodes):
    text = "[node]\nid = n1\n[cluster]\nmembers = n1=127.0.0.1:9000 ; n2=127.0.0.2:900O\n"
    assert "typo.conf:4: [cluster] members: a ; is ambiguous" in refusal(nodes, "-c", save(nodes, "typo.conf", text))


def test_flags_and_variables_are_not_repaired(nodes):
    for words, env, cause in [
        (["--data", "\u201cd\u201d"], {}, "typographic"),
        ([], {"IDENTIFIER": "\u201cn1\u201d"}, "typographic"),
        ([], {"JOIN": "127.0.0.1:1;127.0.0.1:2"}, "put commas"),
        (["--limits-key", "16KiB"], {}, "4KiB"),
        (["--limits-value", "4MiB", "--http-body-max", "2MiB"], {}, "must not exceed"),
    ]:
        assert cause in refusal(nodes, *words, **env)


def test_what_is_not_read_as_it_was_meant_is_named(nodes):
    for text, wanted, words in [
        ("[node] data = /x [http] ui = no", 0, "a line of its own"),
        ("[node] data = /x id=n1", 0, "a line of its own"),
        ("[node] data = /x [y] z=1", 0, ""),
        ('[node] data = "/x id=n1"', 0, ""),
        ("[state] scrub = off", 78, "you may mean 0s"),
        ("[raft] image_rate = Unlimited", 78, "you may mean 0,"),
        ("[cluster] replace_after = off", 78, "you may mean never"),
        ("[raft] election = off", 78, "1d\n"),
        ("[http] listen = off", 0, "as a host name"),
        ("[audit] file = none", 0, "as a file name"),
    ]:
        status, _, err = holdfastd(nodes, "-T", "-c", save(nodes, "a.conf", text + "\n"))
        assert status == wanted and (words in err if words else err == ""), (text, err)


def test_a_configuration_is_utf8_and_the_advice_converts_any_other(nodes):
    text = "# é\n[node]\nid = n1\ndata = /srv/é\n"
    wanted = printed(nodes, "-c", save(nodes, "clean.conf", text))
    save(nodes, "etc/conf.d/a.conf", text.replace("\n", "\r\n").encode("utf-8-sig"))
    assert printed(nodes, "-c", "etc") == wanted
    for encoding in *WIDE_ENCODINGS, "cp1252":
        save(nodes, "etc/conf.d/a.conf", text.encode(encoding))
        assert "a.conf: line 1 is not UTF-8" in refusal(nodes, "-c", "etc")
    for end in "\r", "\r\r\n":
        assert re.search("line 1 has a CR.*mac2unix", refusal(nodes, "-c", save(nodes, "a.conf", text.replace("\n", end))))
    saved = text.replace("\n", "\r\n").encode("utf-16")
    advice = re.search("convert it with ([^,]*)", refusal(nodes, "-c", save(nodes, "a.conf", saved)))[1]
    converted = subprocess.run(advice.split(), input=saved, capture_output=True, timeout=PATIENCE, check=True).stdout
    assert printed(nodes, "-c", save(nodes, "a.conf", converted)) == wanted


def test_data_under_a_name_in_typographic_quotes_stays_in_use(nodes):
    conf = save(nodes, "a.conf", "[node]\nid = n1\ndata = \u201ca\u201d\n")
    os.mkdir(os.path.join(nodes.directory, "\u201ca\u201d"))
    assert "a.conf:3: [node] data" in refusal(nodes, "-c", conf)
    old = nodes.node("n1").start()
    old.stop()
    os.rename(old.data, os.path.join(nodes.directory, "\u201ca\u201d"))
    kept, said = printed(nodes, "-c", conf)
    assert "\ndata = ./\u201ca\u201d\n" in kept and "exists under that literal name" in said


@pytest.mark.parametrize("node_id, data", [('"n1"', '"/srv/a"'), ("\u00a0n1", "~/a")])
def test_a_node_keeps_the_literal_names_that_it_has_data_under(nodes, node_id, data):
    conf = save(nodes, "a.conf", f"[node]\nid = {node_id}\ndata = {data}\n[cluster]\nmembers = {node_id}=127.0.0.1:9000\n")
    fresh, said = printed(nodes, "-c", conf)
    assert "\nid = n1\n" in fresh and re.search(r"\ndata = /.*/a\n", fresh) and said == ""
    old = nodes.node("n1").start()
    old.stop()
    rename_node(old, node_id)
    os.renames(old.data, os.path.join(nodes.directory, data))
    kept, said = printed(nodes, "-c", conf)
    assert "exists under that literal name" in said and "the node keeps that name" in said
    assert printed(nodes, "-c", save(nodes, "b.conf", kept))[0] == kept != fresh
    command = [HOLDFASTD, "-c", conf, "--http", old.http, "--peer", old.peer, "--members", f"{node_id}={old.peer}"]
    old.command = lambda: ["env", "-C", nodes.directory, f"HOME={nodes.directory}", *command, "--http-workers", str(HTTP_WORKERS)]
    old.start()
    assert requests.put(old.url + "/v1/kv/a", timeout=PATIENCE).status_code == 201
    assert not os.path.exists(nodes.directory + "/a")


def rename_node(node, name):
    """Makes the identity that an earlier version wrote for this name."""
    path = pathlib.Path(node.data, "identity")
    record = path.read_bytes()[:-4]
    record = record[:4] + len(name.encode()).to_bytes(4, "little") + name.encode() + record[8 + len(node.id):]
    path.write_bytes(record + crc32c(record).to_bytes(4, "little"))


def test_each_authority_of_a_bundle_is_trusted(nodes):
    first, marked, disabled = (Authority(nodes) for _ in range(3))
    bundle = first.pem.encode() + marked.pem.replace("\n", "\r\n").encode("utf-8-sig") + textwrap.indent(disabled.pem, "# ").encode()
    node = with_https(nodes.node(http_tls_clients="require", http_tls_client_ca=save(nodes, "bundle", bundle)), first).start()
    for authority in (first, marked):
        assert get_over_tls(node, first, authority.issue("client")) == 200
    with pytest.raises(requests.ConnectionError):
        get_over_tls(node, first, disabled.issue("client"))


def test_a_mangled_authority_is_refused_with_its_line(nodes):
    first, second = Authority(nodes), Authority(nodes)
    line = first.pem.count("\n") + 1
    for bundle, wanted in [
        ((first.pem + textwrap.indent(second.pem, "    ")).encode(), f"line {line} belongs to a damaged block"),
        (first.pem.encode() + second.pem.encode("utf-16"), f"line {line} is not UTF-8"),
        ((first.pem.strip() + second.pem).encode(), "line 1 belongs to a damaged block"),
    ]:
        for option in "--cluster-tls-ca", "--access-login-key-file":
            assert wanted in refusal(nodes, option, save(nodes, "bundle", bundle))


def test_secrets_and_tokens_are_utf8(nodes):
    secret = new_secret()
    forms = [f"{secret}\r\n".encode("utf-8-sig"), f"\n{secret}".encode(), f' "{secret}"\u00a0 \n\n'.encode()]
    for form in *(f"{secret}\r\n".encode(e) for e in WIDE_ENCODINGS), f"\u201c{secret}\u201d".encode():
        for option in "--peer-secret-file", "--cluster-token-file":
            assert re.search("line 1|typographic", said := refusal(nodes, option, save(nodes, "secret", form))) and secret[9:] not in said
    for form in forms:
        path = save(nodes, "secret", form)
        status, said = offline(nodes.node(), "-t", "--peer-secret-file", path, "--cluster-token-file", path)
        assert status == 0 and re.fullmatch(".*info: no configuration file was read.*\nthe configuration is good\n", said)
    files = iter(forms)

    def with_next_file(node):
        node.options["peer-secret-file"] = save(nodes, node.id + ".secret", next(files))
        return node

    a, b, c = nodes.cluster(3, with_next_file)
    wait_connected([a, b, c])
    for option in ("--peer-secret-file", "--cluster-token-file"):
        status, said = offline(nodes.node(), "-t", option, save(nodes, "secret", secret[:9] + "\u200b" + secret[9:]))
        assert status == 78 and "a zero-width space" in said and secret[9:] not in said


def test_a_weak_authority_is_named(nodes):
    strong, weak = Authority(nodes), Authority(nodes)
    weak.key = rsa.generate_private_key(65537, 1024)
    weak.pem = weak.sign(weak.name, weak.key, 90, x509.BasicConstraints(ca=True, path_length=None))
    for node, wanted in [
        (with_certificate(nodes.node(), weak, strong), 78),
        (with_certificate(nodes.node("n2"), strong, weak), 0),
        (nodes.node(cluster_tls_ca=save(nodes, "weak", weak.pem)), 78),
    ]:
        status, said = offline(node, "-t")
        assert status == wanted and "has a key of 1024 bits" in said


def test_the_test_finds_what_a_start_refuses(nodes):
    used = nodes.node("used").start()
    used.stop()
    node, file = nodes.node(), save(nodes, "foreign/passwd", "")
    members = ",".join([f"{node.id}={node.peer}", *(f"m{n}=127.0.0.1:{n + 1}" for n in range(32))])
    for flags, wanted in [
        (["--members", members], "at most 32 members"),
        (["--data", file], "is not a directory"),
        (["--data", file + "/below"], "one of its parents is a file"),
        (["--data", os.path.dirname(file)], "passwd"),
        (["--node-run", os.path.dirname(file)], "passwd"),
        (["--data", used.data], f"belongs to node {used.id}"),
        (["--join", node.http], "lists only this node"),
        *[(["--node-user", "no-such-user"], "there is no user")] * (os.geteuid() == 0),
    ]:
        status, said = offline(node, "-t", *flags)
        assert wanted in said and status == offline(node, *flags)[0] != 0, flags


def test_the_test_names_its_files_and_missing_directories(nodes):
    save(nodes, "etc/holdfast.conf", f"[node]\ndata = d\n[audit]\nfile = {nodes.directory}/logs/audit\n")
    save(nodes, "etc/conf.d/a.conf", f"[backup]\ndirectory = {nodes.directory}/backups\n")
    status, out, err = holdfastd(nodes, "-t", "-c", "etc")
    assert (status, out) == (0, "the configuration is good\n") and "read etc/holdfast.conf, etc/conf.d/a.conf\n" in err
    assert re.findall(r"warning: (.*): there is no directory", err) == ["[audit] file", "[backup] directory"]
    for name in ("logs", "backups"):
        os.mkdir(os.path.join(nodes.directory, name))
    assert "warning" not in holdfastd(nodes, "-t", "-c", "etc")[2]
    assert ("no configuration file was read" in holdfastd(nodes, "-t", "d")[2]) != os.path.exists("/etc/holdfast")


def test_a_mounted_file_wins_over_the_defaults_of_the_image(nodes):
    with open(os.path.join(ROOT, "docker", "Dockerfile"), encoding="utf-8") as f:
        image = dict(pair.split("=") for pair in re.search(r"^ENV (.*)", f.read(), re.MULTILINE)[1].split())
    image = {name: value.replace("/var/lib/holdfast", nodes.directory + "/n1") for name, value in image.items()}

    def settings(text, **env):
        out = printed(nodes, "-c", save(nodes, "mounted.conf", text), **image | env)[0]
        return [re.search(f"^{name} = (.*)", out, re.MULTILINE)[1] for name in ("data", "listen")]

    mounted = "[node]\ndata = /srv/a\n[http]\nlisten = 127.0.0.1:81\n"
    assert settings("") == [nodes.directory + "/n1", ":8080"]
    assert settings(mounted) == ["/srv/a", "127.0.0.1:81"]
    assert settings(mounted, DATA_DIR="/srv/b", PORT="82") == ["/srv/b", ":82"]
    nodes.node("n1").start().stop()
    assert settings(mounted) == [nodes.directory + "/n1", "127.0.0.1:81"]


def test_an_import_is_utf8(nodes):
    ctl, _ = ready(nodes)
    records = [{"key": f"k{n}", "value": "café 上\U0001f600" * 3000} for n in range(4)]
    text = "".join(json.dumps(r, ensure_ascii=False) + end for r, end in zip(records, ("\r\n", "\n", "\u00a0\n\n", "")))
    for encoding in WIDE_ENCODINGS:
        assert "line 1 is not UTF-8" in ctl("import", 1, text.encode(encoding)).err
    assert "line 1 has a CR without an LF" in ctl("import", 1, text.replace("\r\n", "\r").encode()).err
    assert ctl.json("import", stdin=text.encode("utf-8-sig"))["keys"] == 4
    assert ctl("get k3").out == records[3]["value"]


def test_a_wrong_line_of_an_import_is_named_with_its_cause(nodes):
    ctl, _ = ready(nodes)
    for line, wanted in {
        b'{"key":"a","value":"caf\xe9"}': "line 3 is not UTF-8",
        b'{"key":"a","value":1}': "line 3: value must be a string",
        b'{"key":"a","value":"1","ttl":"60"}': "line 3: ttl must be a duration",
        b'{"key":"a","value":"1","value64":"Mg=="}': "line 3 has both value and value64",
        b'{"key":"a","value":"1","value":"2"}': "line 3 .*duplicate",
        b'{"key64":"YQ","value":"1"}': "line 3: key64 must be a string in base64",
        b'[{"key":"a","value":"1"}]': "line 3 .*one object on each line",
        b'{\n"key":"a"}': "line 3 .*must end on the line",
    }.items():
        assert re.search(wanted + ".*; 0 lines are imported", ctl("import", 1, b'{"key":"b","value":""}\n\n' + line).err)
    ctl("get b", 3)


def test_holdfastctl_reads_times_and_addresses_like_the_server(nodes):
    ctl, node = ready(nodes)
    ctl(f"put a 1 --ttl '1h 30m' -t '20.5 s' -e HTTP://{node.http}/")
    ctl("get a", HOLDFAST_ENDPOINTS=f'"{node.http}"\r', HOLDFAST_TIMEOUT="'1d'")
    assert requests.put(node.url + "/v1/kv/b", params={"ttl": "1h30m", "timeout": "5 s"}, timeout=PATIENCE).status_code == 201


@pytest.mark.parametrize("lines", ["[node] data = new\nid = {host}", "[node] id = new", "[node] id = new\n[node] data = new"])
def test_a_node_keeps_the_place_that_it_got_while_a_line_was_ignored(nodes, lines):
    host = socket.gethostname()
    conf = save(nodes, "a.conf", lines.format(host=host) + "\n")
    fresh, warnings = printed(nodes, "-c", conf)
    assert re.search(r"\ndata = \S*new\n", fresh) and warnings == ""
    old = nodes.node("n1").start()
    old.stop()
    rename_node(old, host)
    former = shutil.copytree(old.data, os.path.join(nodes.directory, f"holdfast-{host}"), symlinks=True)
    kept, warnings = printed(nodes, "-c", conf)
    assert f"\nid = {host}\n" in kept and f"\ndata = ./holdfast-{host}\n" in kept and "keeps using both" in warnings
    assert "\ndata = /other\n" in printed(nodes, "-c", conf, "--data", "/other")[0]

    rename_node(old, re.search(r"\nid = (.*)", fresh)[1])
    os.rename(old.data, os.path.join(nodes.directory, re.search(r"\ndata = (.*)", fresh)[1]))
    assert os.path.exists(former) and printed(nodes, "-c", conf) == (fresh, "")


def test_an_item_behind_a_semicolon_is_a_comment_with_a_warning(nodes):
    text, warnings = printed(nodes, "-c", save(nodes, "a.conf", "[http]\nlisten = 127.0.0.1:1 ; 127.0.0.1:2\n"))
    assert "\nlisten = 127.0.0.1:1\n" in text and '"; 127.0.0.1:2" is a comment' in warnings


def test_a_body_in_utf16_is_not_ignored(nodes):
    ctl, node = ready(nodes)
    ctl("put a 1")
    assert requests.delete(node.url + "/v1/kv/a", data='{"if": []}'.encode("utf-16"), timeout=PATIENCE).status_code == 400
    assert ctl("get a").out == "1"
