"""What init and cert write, and what they refuse. No node runs."""
# sanitized: ci

import datetime
import json
import re
import shlex
import shutil
import subprocess

import pytest
import yaml
from cryptography import x509

from kits import Kit
from nodes import SUPERVISOR

LONG = "a" * 63 + ".example.com"


@pytest.fixture
def kit(nodes):
    return Kit(nodes)


def refusal(kit, line, status):
    before = kit.files()
    said = kit(line, status).err
    assert kit.files() == before
    return said


def certificate(path):
    return x509.load_pem_x509_certificate(path.read_bytes())


def names_in(path):
    return [str(name.value) for name in certificate(path).extensions.get_extension_for_class(x509.SubjectAlternativeName).value]


def check_node(folder):
    done = subprocess.run([SUPERVISOR, "-t", "-c", folder / "holdfast.conf"], cwd="/tmp", capture_output=True, text=True, check=False)
    assert done.returncode == 0 and " warn " not in done.stderr, done.stderr


MISTAKES = {
    "init new a b": "odd number",
    "init a b c": '"a" is the directory',
    "init new a b A.": "named twice",
    "init new a:8443": "--http-port",
    "init new https://a": "scheme",
    "init new root@a": "user",
    "init new ../a": "path",
    "init new ..": "each part",
    "init new a_b": "only ASCII",
    "init new '*.a'": "only ASCII",
    "init new 10.0.0.256": "four numbers",
    "init new 10.0.1": "four numbers",
    "init new 0.0.0.0": "reach the machine",
    "init new fe80::1%eth0": "no zone",
    f"init new {'a.' * 200}a": "253",
    f"init new {LONG} {LONG}m b": "first 64",
    "init new admin": "reserved for another directory",
    "init new localhost a b": "loopback",
    f"init new {' '.join(f'h{i}' for i in range(33))}": "at most 32",
    "init new a --http-port 443": "1024",
    "init new a --http-port 9000": "must differ",
    "init new a --days 0": "--days",
    "init new a --names b,urn:holdfast:admin": "not the DNS name",
    "init new a --nodes": "needs --days",
    "init prod --nodes": "for a new DIR",
    "cert replace-ca prod switch --nodes": "needs --days",
    "cert renew prod admin --nodes": "not both",
    "cert node prod 127.0.0.4,127.0.0.5": "one host",
    "cert replace-ca prod next": "add, switch and finish",
    **{f"cert client prod {name}": "reserved" for name in ("admin", "Admin", "nodes", "root", "anonymous", "ca")},
    **{f"cert client prod {name}": "not a valid client name"
       for name in ("urn:holdfast:node", "urn:holdfast:admin", "a,URI:b", "../a", "''", "a" * 65)},
}
FAILURES = {
    "init prod a": "already exists",
    "init . a": "already exists",
    "init no/such a": "No such file",
    "cert node prod 127.0.0.1": "already exists",
    "cert client prod prometheus": "already exists",
    "cert client prod/admin a": "holdfastctl init created",
    "cert renew nowhere": "No such file",
    "cert replace-ca prod switch": "first step is add",
    "install prod": "not a node's directory",
}


def test_a_mistake_is_named_and_changes_nothing(kit):
    for status, table in (2, MISTAKES), (1, FAILURES), (3, {"cert renew prod nobody": "no node or client"}):
        for line, words in table.items():
            assert words in refusal(kit, line, status), line


@pytest.mark.parametrize("loss", ["rm *.key", "truncate -s 99 *.key", "mv ca.key x; mv cl*.key ca.key; mv x clients-ca.key"])
def test_a_lost_key_signs_nothing_and_the_ca_can_be_replaced(kit, loss):
    subprocess.run(loss, shell=True, cwd=kit.path / "ca/current", check=True)
    for line in "renew prod", "client prod shop", "node prod 127.0.0.4":
        assert "the CA key prod/ca/current/" in refusal(kit, f"cert {line}", 1)
    for step in "add", "switch", "finish":
        kit(f"cert replace-ca prod {step} --unchecked")
    kit("cert node prod 127.0.0.4")
    check_node(kit.path / "127.0.0.4")


def test_hosts_may_be_typed_in_any_usual_way_and_the_directory_may_move(kit):
    kit(f"init new/ 'KV1.Example.com., [FD00::0:1]' 10.0.0.1,fd00::2 {LONG} --names 'LB.example.com 10.0.0.9'")
    moved = kit.path.with_name("new").rename(kit.path.with_name("it's; a #1 $dir"))
    kit(f"cert node {shlex.quote(str(moved))} later")
    for host in "kv1.example.com", "fd00::1", "10.0.0.1", "fd00::2", LONG, "later":
        check_node(moved / host)
        assert names_in(moved / host / "node.crt") == ["urn:holdfast:node", host, "lb.example.com", "10.0.0.9", "localhost", "127.0.0.1"]


def test_keys_are_private_and_those_of_the_cas_are_in_no_other_folder(kit):
    keys = {path: text for path, text in kit.files().items() if text and b"PRIVATE KEY" in text}
    assert len(keys) == len(set(keys.values())) == 7 and all(text.count(b"BEGIN") == 1 for text in keys.values())
    assert {path.stat().st_mode & 0o077 for path in [kit.path, *keys]} == {0}


def test_a_renewal_changes_only_certificates(nodes):
    kit = Kit(nodes, flags="--days 40")
    before = kit.files()
    kit("cert renew prod")
    changed = [path for path, text in kit.files().items() if before[path] != text]
    assert sorted(path.name for path in changed) == ["client.crt"] * 2 + ["node.crt"] * 3
    listed = {row["file"]: row["expires"] for row in map(json.loads, kit("cert list prod -o json").out.splitlines())}
    for path in changed:
        made = certificate(path)
        assert round((made.not_valid_after - made.not_valid_before) / datetime.timedelta(days=1)) == 41
        assert listed[str(path.relative_to(kit.path))].startswith(made.not_valid_after.isoformat())


def lifetimes(kit):
    made = {path.parent.name: certificate(path) for name in ("node", "client") for path in kit.path.glob(f"*/{name}.crt")}
    return {name: round((one.not_valid_after - one.not_valid_before) / datetime.timedelta(days=1)) - 1 for name, one in made.items()}


@pytest.mark.parametrize("line", ["renew prod", "replace-ca prod switch --unchecked"])
def test_each_changed_lifetime_is_told_and_a_longer_one_is_a_warning(nodes, line):
    kit = Kit(nodes, 1)
    for words in "client prod guest --days 1", "client prod same --days 90", "replace-ca prod add":
        assert not kit(f"cert {words}").err
    ran = kit(f"cert {line} --days 90")
    assert set(lifetimes(kit).values()) == {90} and "lifetime" not in ran.out
    told = re.findall(r"(warning: )?the lifetime of (\S+) \w+ from (\d+) to 90 days", ran.err)
    assert told == [("", "127.0.0.1", "730"), ("", "admin", "3650"), ("warning: ", "guest", "1"), ("", "prometheus", "3650")]
    assert not kit(f"cert {line} --days 90").err
    (kit.path / "guest/days").write_text("soon")
    assert "does not contain a number of days" in kit("cert renew prod guest", 1).err
    assert "is now 2 days" in kit("cert renew prod guest --days 2").err


def test_a_lifetime_can_be_limited_to_the_nodes(nodes):
    kit = Kit(nodes, 1, "--days 40 --nodes")
    kit("cert client prod guest --days 1")
    clients = {"admin": 3650, "prometheus": 3650, "guest": 1}
    assert lifetimes(kit) == clients | {"127.0.0.1": 40}
    before = kit.files()
    assert re.findall("renewed (.*)", kit("cert renew prod --days 90 --nodes").out) == ["127.0.0.1"]
    assert {path.parent.name for path, text in kit.files().items() if before[path] != text} == {"127.0.0.1"}
    assert lifetimes(kit) == clients | {"127.0.0.1": 90}
    kit("cert replace-ca prod add")
    kit("cert replace-ca prod switch --unchecked --days 30 --nodes")
    assert lifetimes(kit) == clients | {"127.0.0.1": 30}
    assert "--nodes" in kit("init other 127.0.0.1 --days 40").err


def test_the_printed_token_ends_with_a_short_certificate(kit):
    printed = kit("cert client prod brief --days 7").out
    end = certificate(kit.path / "brief/client.crt").not_valid_after
    assert f" --expires {end.isoformat()}Z --save-token prod/brief/token\n" in printed
    assert "--expires" not in kit("cert client prod shop").out
    for name in "brief", "shop":
        (kit.path / name / "token").write_text("saved")
    assert re.findall(r"the token in (\S+)", kit("cert renew prod").err) == ["prod/brief/token"]


def test_edits_stay_while_the_lists_follow_the_folders(kit):
    conf, own = kit.path / "127.0.0.1/holdfast.conf", kit.path / "admin/client.conf"
    edited = conf.read_text() + "[raft]\nelection = 1s\n"
    conf.write_text(edited, encoding="utf-16")
    assert "holdfast.conf: line 1 is not UTF-8" in kit("cert node prod 127.0.0.4", 1).err
    conf.write_text(edited, encoding="utf-8-sig", newline="\r\n")
    own.write_text("endpoints = https://balancer\n")
    shutil.copytree(kit.path / "127.0.0.2", kit.path / "127.0.0.2.old")
    told = kit("cert node prod 127.0.0.4").err
    assert "127.0.0.2.old was skipped" in told and "admin/client.conf keeps its list" in told
    assert f"join = {', '.join(f'https://127.0.0.{i}:{kit.port}' for i in (2, 3, 4))}\n" in conf.read_text()
    assert "election = 1s" in conf.read_text() and own.read_text() == "endpoints = https://balancer\n"
    assert "127.0.0.4" in (kit.path / "prometheus/prometheus.yml").read_text()


@pytest.mark.parametrize("old, new", [(r"(\w+) = ", r"\1="), (r"(\w+) = ", r"  \1    = "), ("join", "JOIN"), (", ", ",\n    ")])
def test_a_list_that_was_reformatted_is_kept_up_to_date(kit, old, new):
    conf, job = kit.path / "127.0.0.1/holdfast.conf", kit.path / "prometheus/prometheus.yml"
    conf.write_text(re.sub(r"(?m)^(join|members).*", lambda line: re.sub(old, new, line[0]), conf.read_text()))
    job.write_text(re.sub(r"targets:.*", "targets: &n\n        - a:1\n        - b:1\n        labels: {site: x}\nx: *n", job.read_text()))
    assert "warning" not in kit("cert node prod 127.0.0.4").err
    shown = subprocess.run([SUPERVISOR, "-T", "-c", conf], capture_output=True, text=True, check=True).stdout
    assert [line.count(",") for line in re.findall(r"(?m)^(?:members|join) = .*127.0.0.4.*", shown)] == [3, 2]
    assert "bootstrap = yes" in shown
    (scraped,) = yaml.safe_load(job.read_text())["scrape_configs"][0]["static_configs"]
    assert (len(scraped["targets"]), scraped["labels"]) == (4, {"site": "x"})


def test_a_mark_without_its_list_gets_a_warning(kit):
    conf = kit.path / "127.0.0.1/holdfast.conf"
    conf.write_text(conf.read_text().replace("join =", "replace = no\njoin ="))
    assert "127.0.0.1/holdfast.conf was not updated" in kit("cert node prod 127.0.0.4").err


def test_prometheus_gets_the_alerts(kit):
    (name,) = yaml.safe_load((kit.path / "prometheus/prometheus.yml").read_text())["rule_files"]
    (alerts,) = (kit.path / "prometheus").glob(name)
    assert "HoldfastNoLeader" in alerts.read_text()
    assert "*" in name, "Prometheus refuses a missing file, but not a pattern that matches none"
    alerts.unlink()
    kit("cert renew prod")
    assert alerts.exists()


def test_an_interrupted_switch_cannot_be_finished_but_goes_on(kit):
    kit("cert replace-ca prod add")
    keys = {path.read_bytes() for path in kit.path.glob("*/*.key")}
    for old, new in ("current", "previous"), ("next", "current"):
        assert "next step is switch" in refusal(kit, "cert replace-ca prod finish --unchecked", 1)
        (kit.path / "ca" / old).rename(kit.path / "ca" / new)
    assert "next step is switch" in refusal(kit, "cert replace-ca prod finish --unchecked", 1)
    kit("cert replace-ca prod switch")
    switched = kit.files()
    kit("cert replace-ca prod switch")
    assert kit.files() == switched and not keys & set(switched.values())
    kit("cert replace-ca prod finish --unchecked")
    check_node(kit.path / "127.0.0.1")


@pytest.mark.parametrize("verb, host", [("node", "127.0.0.4"), ("remove", "127.0.0.2")])
def test_a_change_of_nodes_that_stops_halfway_can_be_repeated(kit, verb, host):
    def lists(folder):
        return {path.relative_to(folder): path.read_text() for path in folder.glob("*/*") if path.suffix in (".conf", ".yml")}

    control = shutil.copytree(kit.path, kit.path.with_name("control"))
    kit(f"cert {verb} control {host}")
    obstacle = kit.path / "127.0.0.3/all-ca.crt"
    obstacle.unlink()
    obstacle.mkdir()
    kit(f"cert {verb} prod {host}", 1)
    obstacle.rmdir()
    kit(f"cert {verb} prod {host}")
    assert lists(kit.path) == lists(control)


def test_names_and_lifetimes_outlast_the_loss_of_the_cas(nodes):
    kit = Kit(nodes, 1, "--names lb.example.com")
    kit("cert client prod brief --days 7")
    subprocess.run("rm -r ca; mkdir -p ca/current; cp 127*/ca.crt 127*/clients-ca.crt ca/current", shell=True, cwd=kit.path, check=True)
    for step in "add", "switch", "finish":
        kit(f"cert replace-ca prod {step} --unchecked")
    kit("cert renew prod")
    brief = certificate(kit.path / "brief/client.crt")
    assert round((brief.not_valid_after - brief.not_valid_before) / datetime.timedelta(days=1)) == 8
    assert "lb.example.com" in names_in(kit.path / "127.0.0.1/node.crt")


def issue(kit, name):
    """Returns the URIs of a new client. The printed command links the first, and a second one comes with a warning."""
    ran = kit(f"cert client prod {name}")
    uris = names_in(kit.path / name / "client.crt")
    assert re.findall(r"urn:\S+", ran.out) == uris[:1] and uris[-1] == f"urn:holdfast:client:{name}"
    assert ("usable again" in ran.err) == (len(uris) > 1)
    return uris


def test_each_reissue_of_a_name_gets_a_new_uri_that_renewals_keep(kit):
    kit("cert remove prod 127.0.0.3")
    issued = [issue(kit, "bob")]
    for _ in range(2):
        kit("cert remove prod bob")
        issued.append(issue(kit, "bob"))
    assert [len(uris) for uris in issued] == [1, 2, 2] and issued[1] != issued[2]
    assert [len(issue(kit, name)) for name in ("bo", "bobby", "127.0.0.3")] == [1, 1, 1]
    for line in "renew prod", *(f"replace-ca prod {step} --unchecked" for step in ("add", "switch", "finish")):
        assert "warning" not in kit(f"cert {line}").err and names_in(kit.path / "bob/client.crt") == issued[2]
    assert f'"{issued[2][0]}"' in kit("cert list prod -o json").out
    (kit.path / "bob/client.crt").unlink()
    assert "usable again" in kit("cert renew prod bob").err and len(names_in(kit.path / "bob/client.crt")) == 2
    kit("cert remove prod admin")
    assert "usable again" in kit("cert renew prod admin").err


def test_a_renamed_client_keeps_its_uris_but_a_copy_or_a_foreign_certificate_does_not(kit):
    first = issue(kit, "bob")
    (kit.path / "bob").rename(kit.path / "former")
    second = issue(kit, "bob")
    kit("init other 127.0.0.1")
    kit("cert client other ann")
    for source, name in ("prod/bob", "copy"), ("prod/admin", "deputy"), ("other/ann", "foreign"):
        shutil.copytree(kit.path.parent / source, kit.path / name)
    kit("cert renew prod")
    assert len(second) == 2 and [names_in(kit.path / name / "client.crt") for name in ("former", "bob")] == [first, second]
    for name in "copy", "deputy", "foreign":
        assert names_in(kit.path / name / "client.crt") == [f"urn:holdfast:client:{name}"]


def test_a_standby_is_scraped_but_is_neither_member_nor_endpoint(kit):
    kit("cert node prod 127.0.0.4")
    with open(kit.path / "127.0.0.4/holdfast.conf", "a", encoding="ascii") as conf:
        conf.write("[backup]\nfollow = /target\n")
    kit("cert renew prod 127.0.0.4")
    naming = {str(path.relative_to(kit.path)) for path, text in kit.files().items() if text and b"127.0.0.4" in text}
    assert naming == {"127.0.0.4/holdfast.conf", "127.0.0.4/client.conf", "prometheus/prometheus.yml"}


@pytest.mark.parametrize("size", [2048, 4096, 8192])
def test_a_configuration_whose_size_is_a_power_of_two_is_read(kit, size):
    conf = kit.path / "127.0.0.1/holdfast.conf"
    text = conf.read_text()
    conf.write_text(text + "#" * (size - len(text) - 1) + "\n")
    assert conf.stat().st_size == size
    for line in "cert list prod", "cert renew prod", "cert node prod 127.0.0.4":
        kit(line, MALLOC_PERTURB_="165")
    check_node(conf.parent)
