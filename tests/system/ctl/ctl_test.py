"""The commands of holdfastctl, its settings and its fail-over."""
# needs: documents

import base64
import http.server
import json
import os
import pathlib
import re
import ssl
import subprocess
import tarfile
import threading

import pytest

from backup_file import read_backup, with_level
from credentials import Authority, new_secret, with_https, with_secrets, write_private
from ctl import Ctl, Relay, ready
from documents import examples, read
from guarded import ask, guarded
from nodes import PATIENCE, free_port, wait_until
from under_load import leader_of

BYTES = bytes(range(256))


def lines_of(count):
    return "".join(f'{{"key":"k/{n:05}","value":"{n}"}}\n' for n in range(count)).encode()


def test_the_mistakes_of_a_beginner_get_advice(nodes):
    ctl, node = ready(nodes)
    assert "holdfastd --restore" in ctl("restore file", 2).err
    assert "export '' FILE" in ctl("export all.jsonl").err
    ctl("put app/ x")
    assert "add --prefix" in ctl("watch app/ --since 1 -n 1").err
    assert ctl("watch -p app/ --since 1 -n 1").err == ""
    reason = b"long " * 40 + b"end"
    with Relay(node, lambda *_: b"HTTP/1.0 401 No\r\n\r\n" + reason) as relay:
        assert reason.decode() in ctl(f"wait-ready -e {relay.http}", 7).err


def test_mistakes_say_what_to_try(nodes):
    ctl = Ctl(nodes)
    for line, said in {
        "": "usage:", "stauts": 'try "status"', "lease": "lease grant TTL", "get": "KEY", "get a b": "KEY", "lock a": "-- CMD",
        "get a --ttl 1s": "does not take --ttl", "get a --lev stale": "no option", "get a -t": "needs a value",
        "get a -t 5": "not a time", "get a -o xml": "table json", "get a -e no:where": "HOST:PORT", "get ''": "empty",
        "del -p ''": "--all", "put -": "both", "put a b --type 'a\nb: c'": "line break", "put a b --fence ''": "empty",
        "bench --keys 0": "between", "access set a app/": "RIGHTS:PREFIX", "get a -c absent": "cannot read",
    }.items():
        assert said in ctl(line, 2).err
    assert "--if-absent" in ctl("put --help").out


def test_every_command_says_that_nobody_answers(nodes):
    ctl, nobody = Ctl(nodes), f"127.0.0.1:{free_port()}"
    for line in ("get a,put a b,del a,list,watch,txn,compact 1,lease grant 1s,lock a -- true,run -- true,export,import,status,"
                 "members,add a b:1,remove a,transfer,wait-ready -t 10ms,backup b,access list,config,bench").split(","):
        assert f"{nobody}: Connection refused" in ctl(line, 5, lines_of(1), HOLDFAST_ENDPOINTS=nobody).err
    assert not os.listdir(nodes.directory)


def test_keys_and_values_are_any_bytes(nodes):
    ctl, _ = ready(nodes)
    ctl("put .. --type image/png", stdin=BYTES)
    assert ctl("get ..").raw == BYTES
    record = ctl.json("get ..")
    assert base64.b64decode(record["value64"]) == BYTES and record["content_type"] == "image/png"
    ctl("put - -- -v", stdin=BYTES)
    assert ctl("get -", stdin=BYTES).raw == b"-v"
    assert ctl("list -0 --values").raw == BYTES + b"\0-v\0..\0" + BYTES + b"\0"
    assert re.fullmatch(r"\\x00[ -~]*\\xff\n\.\.\n", ctl("list").out)
    assert ctl.json("del -", stdin=BYTES)["deleted"] == 1
    ctl("get -", 3, BYTES)
    with open("/dev/full", "wb") as full:
        assert ctl.start("get ..", to=full).wait(PATIENCE) == 1


def test_neither_a_value_nor_a_node_controls_the_terminal(nodes):
    ctl, node = ready(nodes)
    ctl("put a", stdin="\033]52;c;eA==\a\x9b2J".encode())
    ctl("put text", stdin="C:\\é\n\tb".encode())
    written = ctl.json("history text")["time"]
    assert ctl.on_terminal("get text") == f"C:\\é\r\n\tb\r\nholdfastctl: revision 3, {written}\r\n"
    lines = ("get a", "get a -o json", "list --values -o json", "watch --since 1 -n 1 -o json", "export")
    assert [line for line in lines if re.search("[\033\x9b]", ctl.on_terminal(line))] == []
    with Relay(node, lambda n, answer: b'HTTP/1.0 200 OK\r\nHoldfast-Revision: 1\r\n\r\n{"lease":"\\u001bc"}') as relay:
        assert ctl(f"lease grant 1s -e {relay.http}").out == "\\x1bc\n"


def test_conditions_transactions_and_the_past(nodes):
    ctl, _ = ready(nodes)
    first = ctl.json("put a 1 --if-absent")["revision"]
    ctl("put a 2 --if-absent", 4)
    ctl(f"put a 2 --if-revision {first}")
    ctl(f"del a --if-revision {first}", 4)
    swap = b'{"if":[{"key":"a","value":{"=":"2"}}],"then":[{"put":{"key":"a","value":"3"}}]}'
    ctl("txn", 0, swap)
    ctl("txn", 4, swap)
    ctl("txn", 1, b"{")
    assert ctl(f"get a --revision {first}").out == "1"
    ctl(f"compact {first + 2}")
    ctl(f"get a --revision {first}", 8)
    ctl(f"watch --since {first}", 8)


def test_pages_are_one_snapshot(nodes):
    ctl, node = ready(nodes)
    ctl("import", stdin=lines_of(10050))
    assert ctl("list k/ --count").out == "10050\n"
    assert ctl("list k/ --reverse --after k/00009 -n 2 --values").out == "k/00008\t8\nk/00007\t7\n"
    with Relay(node, lambda n, answer: (n > 1 or ctl("del k/09999")) and answer) as relay:
        assert ctl(f"list -e {relay.http}").out.split() == [f"k/{n:05}" for n in range(10050)]
    before = ctl.json("put other 1")["revision"]
    assert ctl.json("del -p k/") == {"revision": before + 1, "deleted": 10049}


def test_a_write_whose_answer_is_lost_takes_effect_once(nodes):
    ctl, node = ready(nodes)
    with Relay(node, lambda n, answer: answer if n == 3 else b"") as relay:  # the third request is a read
        both = f"-e {relay.http},{node.http}"
        ctl(f"{both} put keyed 1")
        assert relay.count == 1
        assert "may or may not" in ctl(f"{both} put bare 1 --once", 6).err
        ctl(f"{both} access set somebody", 6)
        assert relay.count == 4
        assert [ctl.json(f"{both} get {key}")["version"] for key in ("keyed", "bare")] == [1, 1]
    ctl(f"{both} put unsent 1 --once")


@pytest.mark.parametrize("status", [401, 503])
def test_a_later_refusal_does_not_settle_an_unknown_outcome(nodes, status):
    ctl, node = ready(nodes)
    refusal = b"HTTP/1.0 %d No\r\nHoldfast-Revision: 1\r\nHoldfast-Applied: no\r\n\r\n" % status
    with Relay(node, lambda n, answer: b"" if n == 1 else refusal) as relay:
        ctl(f"-e {relay.http} -t 1s put a 1", 6)


def test_a_refusal_after_a_reused_connection_broke_settles_nothing(nodes):
    class Node(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        answers = [b"200 OK", None, b"401 No"]

        def do_GET(self):
            if status := self.answers.pop(0):
                self.wfile.write(b'HTTP/1.1 %s\r\nHoldfast-Revision: 1\r\nContent-Length: 13\r\n\r\n{"more":true}' % status)
            self.close_connection = not status

        do_DELETE = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Node) as server:
        server.timeout = PATIENCE
        process = Ctl(nodes).start(f"del -p a -e 127.0.0.1:{server.server_port}")
        server.handle_request()
        server.handle_request()
        Ctl.finish(process, 6)


def test_members_status_and_a_node_that_hangs(nodes):
    ctl, a, b, c = ready(nodes, 3, raft_election="1s")
    assert "n2 leads" in ctl("transfer n2").out
    assert re.search(r"\nn1 +follower .*\nn2 +leader .*\nn3 +follower ", ctl(f"status -e {b.http}").out)
    assert "\033[32mleader" in ctl.on_terminal("status") and "\033" not in ctl.on_terminal("status", NO_COLOR="1")
    d = nodes.node("n4")
    assert "start the node first" in ctl(f"add n4 {d.peer}", 1).err
    d.start()
    assert re.search("n4 +voter", ctl(f"add n4 {d.peer} --voter").out)
    ctl("remove n4")
    ctl("remove n9", 3)
    assert "n4" not in ctl("members").out
    a.freeze()
    ctl("put a 1 -t 6s")
    a.kill_all()
    assert re.search("n1 +unreachable", ctl("status", 9).out)
    assert [bool(n["problem"]) for n in ctl.json("status", status=9)] == [True, False, False]
    ctl(f"wait-ready -e {c.http}")
    ctl(f"wait-ready -e {c.http} --cluster -t 200ms", 5)


def test_settings_come_from_flag_variable_and_file_in_this_order(nodes):
    ctl = Ctl(nodes)
    del ctl.env["HOLDFAST_CONFIG"]
    os.makedirs(nodes.directory + "/.config/holdfast")
    path = write_private(nodes.directory + "/.config/holdfast/client.conf", f"endpoints = {'unix:/absent/a, ' * 30}unix:/file\n")
    assert "unix:/file" in ctl("members", 5).err
    assert "unix:/variable" in ctl("members", 5, HOLDFAST_ENDPOINTS="unix:/variable").err
    assert "unix:/flag" in ctl("members -e unix:/flag", 5, HOLDFAST_ENDPOINTS="unix:/variable").err
    write_private(path, re.sub(r"#(?=\w)", "", read("etc/client.conf")))
    ctl("completion bash")
    write_private(path, "\nendpoint = a:1\n")
    assert "client.conf:2" in ctl("members", 2).err


def test_tls_client_certificates_and_unix_sockets(nodes):
    authority = Authority(nodes)
    node = with_https(nodes.node(http_tls_clients="require", http_tls_client_ca=authority.path), authority)
    node.http = f"unix:{nodes.directory}/socket"
    ctl, own = Ctl(nodes, node.start()), authority.issue("app")
    ctl("put a 1")
    shown = f"--tls-certificate {own} --tls-key {own}"
    assert ctl(f"get a -e {node.https} --tls-ca {authority.path} {shown}").out == "1"
    assert "--tls-ca" in ctl(f"get a -e https://{node.https} {shown}", 5).err
    ctl(f"get a -e {node.https.replace('127.0.0.1', 'localhost')} --tls-ca {authority.path} {shown}", 5)
    ctl(f"get a -t 1s -e {node.https} --tls-ca {authority.path}", 5)


def test_access(nodes):
    authority = Authority(nodes)
    ctl, node, _ = ready(nodes, 2, prepare=lambda n: with_https(n, authority) if n.id == "n1" else n, raft_election="1s")
    assert "--admin" in ctl("access enable", 1).err
    ctl.env["HOLDFAST_TOKEN_FILE"] = write_private(nodes.directory + "/token", ctl("access set root --admin").out)
    app = ctl("access set app read,write:app/ locks,write:a:b").out.strip()
    ctl("access enable")
    assert "read,write:app/ locks,write:a:b\n" in ctl("access show app").out
    assert ctl("access list").out.endswith("access control is on\n")
    ctl("put app/a 1", HOLDFAST_TOKEN=app)
    for line in ("put b 1", "config", "backup b", "watch"):
        ctl(line, 7, HOLDFAST_TOKEN=app)
    assert "--token-file" in ctl("status", 7, HOLDFAST_TOKEN_FILE="").err
    assert "not checked" in ctl("doctor --read-only", HOLDFAST_TOKEN=app).out
    new = ctl("access token app").out.strip()
    ctl("get app/a", 7, HOLDFAST_TOKEN=app)
    ctl("get app/a", HOLDFAST_TOKEN=new)
    # n2 advertises plain HTTP, which must not get the token.
    assert "n2: this request needs a valid token" in ctl(f"status -e {node.https} --tls-ca {authority.path}", 9).err
    ctl("access delete app")
    ctl("access show app", 3)
    ctl("access disable")
    ctl("put b 1", HOLDFAST_TOKEN_FILE="")


def test_the_token_for_a_unix_socket_does_not_cross_the_network_in_plain_text(nodes):
    ctl, a, b = ready(nodes, 2, raft_election="1s")
    ctl.env["HOLDFAST_TOKEN"] = guarded([a, b])[0].admin
    with Relay(a, lambda n, answer: answer, nodes.directory + "/socket") as relay:
        assert "n2: this request needs a valid token" in ctl(f"status -e {relay.http}", 9).err


def test_an_export_is_imported_unchanged(nodes):
    ctl, _ = ready(nodes)
    ctl("put - '' --type a/b", stdin=BYTES)
    ctl("put large", stdin=bytes(1536 * 1024))
    ctl("put binary", stdin=BYTES)
    before = ctl("list -0 --values").raw
    ctl("put leased 1 --lease " + ctl("lease grant 1h").out.strip())
    assert "%" in ctl.on_terminal("export '' dump")
    ctl("del -p '' --all")
    assert ctl("export").out == ""
    assert ctl.json("import dump") == {"keys": 3, "skipped": 1}
    assert ctl("list -0 --values").raw == before and ctl.json("get -", stdin=BYTES)["content_type"] == "a/b"
    assert "line 2 " in ctl("import", 1, lines_of(1) + b'{"key":"a"}').err
    ctl("put odd 1 --type 'a/b; name=é'")
    assert "content type is left out" in ctl("import", stdin=ctl("export odd").raw).err


def test_an_export_does_not_make_expiring_keys_permanent(nodes):
    ctl, node = ready(nodes)
    ctl("put gone 1 --ttl 1h")
    ctl("put session 1 --ttl 1h")
    revision = ctl.json("put stays 1")["revision"]
    ctl("del gone")
    dump = ctl(f"export --revision {revision} --unknown-ttl 1s").raw
    ctl("del -p '' --all")
    assert ctl.json("import", stdin=dump)["keys"] == 3
    session, stays = (ask(node, "", f"GET /v1/kv/{key}?ttl=1").headers for key in ("session", "stays"))
    assert 3000_000 < int(session["Holdfast-TTL"].removesuffix("ms")) <= 3600_000 and "Holdfast-TTL" not in stays
    wait_until(lambda: ask(node, "", "GET /v1/kv/gone").status_code == 404)


@pytest.mark.parametrize("again", ["lock j -- holdfastctl", ""])
def test_an_import_is_resumed_after_its_lock_has_ended(nodes, again):
    ctl, node = ready(nodes)
    pathlib.Path(nodes.directory, "dump").write_bytes(lines_of(1200))
    with Relay(node, lambda n, answer: answer if n < 2 else b"") as relay:
        ctl(f"lock j -- sh -c '! holdfastctl import dump --resume mark -t 2s -e {relay.http}'")
    assert "imported 1200 keys" in ctl(f"{again} import dump --resume mark").out
    assert ctl("list k/ --count").out == "1200\n"


def test_import_and_export_are_resumed(nodes):
    ctl, node = ready(nodes)
    dump = pathlib.Path(nodes.directory, "dump")

    def kill_at_third_answer(line):
        with Relay(node, lambda n, answer: answer if n < 3 else process.kill() or b"") as relay:
            process = ctl.start(f"{line} -e {relay.http}")
            ctl.finish(process, -9, lines_of(2500))

    kill_at_third_answer("import --resume mark")
    assert ctl("list --count").out == "1500\n"
    ctl("import --resume mark", 2, lines_of(2500).replace(b"k/", b"x/"))
    assert ctl.json("import --resume mark", stdin=lines_of(2500))["keys"] == 2500
    whole = ctl("export k/").raw
    assert [json.loads(line)["version"] for line in whole.splitlines()] == [1] * 2500
    kill_at_third_answer("export k/ dump --resume mark")
    assert not dump.exists()
    with open(f"{dump}.partial", "ab") as partial:
        partial.write(b'{"torn')
    ctl("del k/02000")
    ctl("export x/ dump --resume mark", 2)
    ctl("export k/ dump --resume mark")
    assert dump.read_bytes() == whole and not dump.with_name("mark").exists()


def test_only_a_whole_backup_gets_its_name(nodes):
    ctl, node = ready(nodes)
    path = pathlib.Path(nodes.directory, "backup")
    ctl("put a", stdin=BYTES * 400)
    with Relay(node, lambda n, answer: answer[:50000]) as relay:
        assert "starting over" in ctl(f"backup backup -e {relay.http},{node.http}").err
        whole = path.read_bytes()
        ctl(f"backup backup -e {relay.http}", 5)
        relay.alter = lambda n, answer: answer.replace(b"XYZ", b"xyz", 1)
        ctl(f"backup backup -e {relay.http}", 10)
    assert path.read_bytes() == whole and path.stat().st_mode & 0o777 == 0o600
    assert read_backup(whole).keys[b"a"].value == BYTES * 400
    assert ctl.json("backup --verify backup")["revision"] == read_backup(ctl("backup -").raw).revision
    for damaged in (b"", whole[:-1], whole[:-25], whole + b"x", whole.replace(b"XYZ", b"xyz", 1)):
        ctl("backup --verify -", 10, damaged)
    later = with_level(whole, 1000)
    ctl("backup --verify -", 0, later)
    assert "upgrade" in ctl("backup --verify -", 1, later[:-25]).err


def test_config_and_support(nodes):
    secret, path = new_secret(), write_private(nodes.directory + "/conf", "")
    ctl, a, b, c = ready(nodes, 3, prepare=lambda n: with_secrets(n, secret), config=path, log_segment=None)
    ctl("put private-key private-value")
    token = ctl.env["HOLDFAST_TOKEN"] = ctl("access set root --admin").out.strip()
    write_private(path, "[log]\nsegment = 1MiB\n")
    a.hang_up()
    wait_until(lambda: '64MiB ("1MiB" waits for a restart)' in ctl("config n1").out)
    ctl("config n9", 3)
    c.stop()
    leader_of([a, b])
    ctl("support s.tar.gz")
    with tarfile.open(nodes.directory + "/s.tar.gz", "r:gz") as archive:
        files = {m.name.removeprefix("holdfast-support/"): archive.extractfile(m).read().decode() for m in archive}
    assert "n3" in files["missing.txt"] and "reload_refused" in files["doctor.json"]
    for name, text in {"status.json": '"term"', "metrics.txt": "holdfast_term", "config.json": "secret_file",
                       "log.txt": "worker is ready"}.items():
        assert text in files[f"node-n1/{name}"] and text in files[f"node-n2/{name}"]
    assert not re.search(f"{secret}|{token}|private-", "".join(files.values()))


def test_bench_counts_its_writes_and_leaves_no_key(nodes):
    ctl, node = ready(nodes)
    before = ctl.json("put bench/mine 1")["revision"]
    writes = ctl.json("bench --duration 300ms --keys 10 --connections 40")["write"]
    assert 0 < writes["p50"] <= writes["p99"] <= writes["max"]
    assert ctl.json("list --count") == {"count": 1, "revision": before + writes["requests"] + 2}
    assert "requests/s" in ctl.on_terminal("bench --duration 1100ms --connections 1 --writes 100")
    ctl(f"bench --duration 200ms -e {node.http},unix:/absent", 9)


ASK_SHELL = {
    "bash": 'source script; COMP_LINE=$LINE COMP_POINT=${#LINE} COMP_CWORD=0 COMP_WORDS=("${LINE##* }"); _holdfastctl; echo ${COMPREPLY[@]}',
    "zsh": 'compdef() { :; }; compadd() { shift; print -- ${(M)@:#$PREFIX*}; }; source ./script; words=(${=LINE}); CURRENT=$#words; PREFIX=$words[-1]; _holdfastctl',
    "fish": "source script; complete -C $LINE | cut -f1 | string match -- (string split ' ' -- $LINE)[-1]'*'; true",
}


@pytest.mark.parametrize("shell", ASK_SHELL)
def test_completion(nodes, shell):
    ctl = Ctl(nodes)
    write_private(nodes.directory + "/script", ctl(f"completion {shell}").out)
    for line, offers in {"l": "lease list lock locks login logout", "-e a:1 lease re": "renew revoke", "put a --if": "--if-absent --if-revision",
                         "get --level s": "stale", "completion z": "zsh", "status --pre": ""}.items():
        env = ctl.env | {"LINE": "holdfastctl " + line}
        said = subprocess.check_output([shell, "-c", ASK_SHELL[shell]], env=env, cwd=nodes.directory, text=True, timeout=PATIENCE)
        assert sorted(said.split()) == offers.split()


def test_the_examples_of_the_readme_work(nodes):
    ctl, _ = ready(nodes)
    ctl("put greeting hello")  # as `make demo` does
    shown = [e for e in examples(read("README.md")) if e[0].startswith("build/holdfastctl ")]
    assert len(shown) >= 5
    for command, expected in shown:
        words = re.findall("[A-Za-z]+", expected.split("\n")[0])
        assert re.findall("[A-Za-z]+", ctl(command.split(" ", 1)[1]).out.split("\n")[0]) == words


def test_a_backup_goes_into_a_directory_that_it_may_not_read(nodes):
    ctl, drop_box = ready(nodes)[0], pathlib.Path(nodes.directory, "drop-box")
    drop_box.mkdir(0o300)
    like_a_user = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    try:
        subprocess.run([*like_a_user, "holdfastctl", "backup", drop_box / "file"], env=ctl.env, check=True, timeout=PATIENCE)
    finally:
        drop_box.chmod(0o700)
    ctl(f"backup --verify {drop_box}/file")


@pytest.mark.filterwarnings("ignore:ssl.TLSVersion.TLSv1:DeprecationWarning")
@pytest.mark.parametrize("version", ["TLSv1_1", "TLSv1_2"])
def test_it_needs_tls_1_2_even_where_the_system_allows_less(nodes, version):
    authority, context, requests = Authority(nodes), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.minimum_version = context.maximum_version = ssl.TLSVersion[version]
    context.load_cert_chain(authority.issue("127.0.0.1"))
    lenient = write_private(f"{nodes.directory}/openssl.cnf", "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n"
                            "[c]\nMinProtocol = TLSv1\nCipherString = DEFAULT:@SECLEVEL=0\n")
    ca = write_private(f"{nodes.directory}/ca.pem", authority.pem)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.path)
            self.send_error(400)

    with http.server.HTTPServer(("127.0.0.1", free_port()), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        process = Ctl(nodes).start(f"--endpoints https://127.0.0.1:{server.server_port} --tls-ca {ca} --timeout 3s get k",
                                   {"OPENSSL_CONF": lenient})
        said = process.communicate(timeout=PATIENCE)[1]
        server.shutdown()
    assert process.returncode != 0 and bool(requests) == (version == "TLSv1_2"), said
