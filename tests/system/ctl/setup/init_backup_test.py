"""holdfastctl init --backup, and the options and files that all nodes share."""

import pathlib
import re
import subprocess

import pytest

from kits import Kit
from nodes import PATIENCE, SUPERVISOR, wait_until
from s3_mock import BUCKET, S3
from shipping import findings, make_identity, private_file

TARGET = "s3://bucket/prod"
KEYS = "aws_access_key_id = AKIA\naws_secret_access_key = secret\nendpoint_url = http://127.0.0.1:9\n"
BACKUP = f"--backup {TARGET} --credentials s3"


@pytest.fixture
def kit(nodes):
    made = Kit(nodes)
    private_file(made.path.with_name("s3"), KEYS)
    return made


def options_of(kit, host):
    """As a node reads them from a copy of its folder."""
    words = [SUPERVISOR, "-c", f"{kit.copy_folder(host)}/holdfast.conf", "--data", kit.path.with_name("unused")]
    subprocess.run([*words, "-t"], check=True, env={}, capture_output=True)
    sections = re.findall(r"(?ms)^\[(\w+)\]$(.*?)(?=^\[|\Z)", subprocess.check_output([*words, "-T"], env={}, text=True))
    return {f"{section}.{name}": value for section, lines in sections for name, value in re.findall(r"(?m)^(\w+) = ?(.*)", lines)}


def append(path, text):
    path.write_text(path.read_text() + text)


def public_key(path):
    return subprocess.check_output(["age-keygen", "-y", path], text=True).split()[-1]


def holders_of_secret_keys(kit):
    return {str(path.relative_to(kit.path)) for path in kit.path.rglob("*") if path.is_file() and b"AGE-SECRET" in path.read_bytes()}


def test_a_new_cluster_ships_by_the_printed_steps(nodes):
    with S3() as s3:
        private_file(pathlib.Path(nodes.directory, "s3"), s3.credentials())
        kit = Kit(nodes, 1, f"--backup s3://{BUCKET}/prod --credentials s3")
        assert not s3.objects and holders_of_secret_keys(kit) == {"backup.key"}
        kit.up()("put a 1")
        check = re.search(r"holdfastctl (backup --check.*)", kit("init prod").out)[1]
        assert "the key opens its newest files" in kit(check).out
        assert not {code for code in findings(kit) if "backup" in code}
        kit.running["127.0.0.1"].stop()


def test_the_printed_check_fails_for_a_target_that_was_never_installed(nodes, tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    old.mkdir()
    new.mkdir()
    kit = Kit(nodes, 1, f"--backup {old}")
    kit.up()("put a 1")
    kit(re.search(r"holdfastctl (backup --check.*)", kit("init prod").out)[1])
    check = re.search(r"holdfastctl (backup --check.*)", kit(f"init prod --backup {new}").out)[1]
    assert "has no full backup" in kit(f"{check} --timeout 1s", 10).err


def test_an_encrypted_backup_without_its_key_brings_a_warning(kit):
    assert "backup.key" not in kit(f"init prod {BACKUP}").err
    (kit.path / "backup.key").unlink()
    assert "warning: the backup is encrypted, but prod/backup.key is missing" in kit("init prod").err
    kit(f"init prod {BACKUP}")
    assert "is missing" not in kit("init prod").err


def test_every_command_that_refreshes_the_nodes_warns_once_of_a_missing_key(kit):
    kit(f"init prod {BACKUP}")
    assert "backup.key" not in kit("cert renew prod").err
    (kit.path / "backup.key").unlink()
    for line in "init prod", "cert renew prod", "cert node prod 127.0.0.9", "cert replace-ca prod add":
        assert kit(line).err.count("the backup is encrypted, but prod/backup.key is missing") == 1


def test_an_existing_directory_gets_it_and_so_does_a_later_node(kit):
    assert "For a backup" in kit("init prod").out
    kit(f"init prod {BACKUP}")
    key, before = (kit.path / "backup.key").read_bytes(), kit.files()
    kit(f"init prod {BACKUP}")
    assert kit.files() == before
    kit("cert node prod 127.0.0.4")
    assert "had the target s3://bucket/prod" in kit("init prod --backup s3://bucket/moved").err
    for host in *kit.hosts, "127.0.0.4":
        options = options_of(kit, host)
        assert (options["backup.target"], options["backup.recipients"]) == ("s3://bucket/moved", public_key(kit.path / "backup.key"))
        assert pathlib.Path(options["backup.credentials_file"]).read_text() == KEYS
    assert (kit.path / "backup.key").read_bytes() == key and holders_of_secret_keys(kit) == {"backup.key"}
    assert {path.stat().st_mode & 0o777 for path in kit.path.rglob("backup*")} == {0o600}


def test_no_recipient_is_dropped_and_the_last_key_of_the_file_is_added(kit):
    old = [make_identity(kit.path.with_name(name))[1] for name in ("a.key", "b.key", "c.key")]
    append(kit.path / "127.0.0.1/holdfast.conf", f"[backup]\nrecipients = {old[0]},\n  {old[1]}\ntarget = /old\nretention = 9d\n")
    append(kit.path / "127.0.0.2/holdfast.conf", f"[backup] recipients = {old[2]}\nkeep = 3\n")
    assert "kept the other recipients" in kit(f"init prod {BACKUP}").err
    wanted = {*old, public_key(kit.path / "backup.key")}
    append(kit.path / "backup.key", subprocess.run(["age-keygen"], capture_output=True, text=True, check=True).stdout)
    kit(f"init prod {BACKUP}")
    first, second, third = (options_of(kit, host) for host in kit.hosts)
    assert set(first["backup.recipients"].split(", ")) == wanted | {public_key(kit.path / "backup.key")} != wanted
    assert first["backup.recipients"] == second["backup.recipients"] == third["backup.recipients"]
    assert (first["backup.target"], second["backup.keep"]) == (TARGET, "3") and first["backup.retention"] != third["backup.retention"]


def test_lost_shared_options_are_rebuilt_from_a_node_with_their_recipients(kit):
    kit(f"init prod {BACKUP}")
    old, node, shared = public_key(kit.path / "backup.key"), kit.path / "127.0.0.1", kit.path / "_shared"
    (kit.path / "backup.key").unlink()
    shared.rename(kit.path.with_name("lost"))
    advice = kit(f"init prod {BACKUP}", 1).err
    assert "copy the lines between BEGIN SHARED and END SHARED" in advice
    assert "into prod/_shared/options.conf" in advice and advice.endswith("repeat this command\n")
    shared.mkdir()
    (shared / "options.conf").write_text(re.search(r"(?s)BEGIN SHARED.*?\n(.*)# END SHARED", (node / "holdfast.conf").read_text())[1])
    private_file(shared / "backup-credentials", (node / "backup-credentials").read_text())
    kit(f"init prod --backup {TARGET}")
    assert options_of(kit, "127.0.0.2")["backup.recipients"] == f"{old}, {public_key(kit.path / 'backup.key')}"


@pytest.mark.parametrize("hosts", ["", "127.0.0.9"])
def test_bad_input_names_its_cause_and_changes_nothing(kit, hosts):
    kit(f"init prod {BACKUP}")
    for name, text in {"half": "aws_access_key_id = AKIA\n", "empty": "", "noise": "<html>\n"}.items():
        private_file(kit.path.with_name(name), text)
    before = kit.files()
    for flags, (code, cause) in {
        "--backup https://key:hush@s3.example.com/bucket": (2, "endpoint_url in the credentials"),
        "--backup s3://": (2, "bucket is missing"),
        "--backup backups": (2, "absolute path"),
        "--backup ''": (2, "--backup"),
        "--backup 's3://bucket/a\nkeep = 1'": (2, "--backup"),
        "--backup s3://bucket/e6f747454ee4bc0e-1": (2, "generation"),
        "--backup /mnt/backups --credentials s3": (2, "a directory needs none"),
        "--credentials s3": (2, "needs --backup"),
        f"--backup {TARGET} --credentials missing": (1, "missing"),
        f"--backup {TARGET} --credentials half": (2, "aws_secret_access_key"),
        f"--backup {TARGET} --credentials empty": (2, "--credentials: empty"),
        f"--backup {TARGET} --credentials noise": (2, "--credentials: noise"),
    }.items():
        said = kit(f"init {'new' if hosts else 'prod'} {hosts} {flags}", code, AWS_ACCESS_KEY_ID="a", AWS_SECRET_ACCESS_KEY="b").err
        assert cause in said and "hush" not in said and kit.files() == before, flags


def test_a_damaged_key_is_not_replaced(kit):
    kit(f"init prod {BACKUP}")
    (kit.path / "backup.key").write_text((kit.path / "backup.key").read_text()[:-9])
    before = kit.files()
    assert "mistyped or truncated" in kit("init prod --backup /elsewhere", 1).err and kit.files() == before


def test_shared_options_and_files_reach_every_node_and_leave_again(kit):
    shared = kit.path / "_shared"
    kit("init prod")
    private_file(shared / "audit.crt", "private")
    (shared / "options.conf").write_bytes("[window]\r\nage = 2h ; short\r\n[http]\r\ndialects = all\r\n".encode("utf-8-sig"))
    assert "keeps its own [http] dialects" in kit("cert renew prod").err
    append(kit.path / "127.0.0.1/holdfast.conf", "[window]\nage = 3h\n")
    kit("init prod")
    options = [options_of(kit, host) for host in kit.hosts[:2]]
    assert [(o["window.age"], o["http.dialects"]) for o in options] == [("3h", "etcd"), ("2h", "etcd")]
    assert (kit.path / "127.0.0.3/audit.crt").stat().st_mode & 0o777 == 0o600
    (shared / "audit.crt").unlink()
    (shared / "options.conf").write_text("")
    kit("init prod")
    assert not list(kit.path.rglob("audit.crt")) and "SHARED" not in (kit.path / "127.0.0.3/holdfast.conf").read_text()


@pytest.mark.parametrize("name, change, cause", [
    ("_shared/options.conf", "retension = 9d\n", "options.conf:9: there is no option"),
    ("_shared/options.conf", "follow = /elsewhere\n", "every node a standby"),
    ("_shared/backup.key", "secret", "cannot be copied to all nodes"),
    ("_shared/node.key", "secret", "cannot be copied to all nodes"),
    ("127.0.0.3/holdfast.conf", None, "holdfast.conf were edited"),
    ("127.0.0.3/notes", "own", "would replace the node's own file"),
])
def test_a_refresh_that_would_lose_something_changes_nothing(kit, name, change, cause):
    kit(f"init prod {BACKUP}")
    (kit.path / "_shared/notes").write_text("shared")
    path = kit.path / name
    old = path.read_text() if path.exists() else ""
    path.write_text(old + change if change else old.replace(TARGET, "s3://bucket/mine"))
    before = kit.files()
    for command in "init prod", "init prod --backup /elsewhere", "cert node prod 127.0.0.4", "cert renew prod":
        assert cause in kit(command, 1).err and kit.files() == before, command


def test_a_standby_has_the_key_and_no_target_until_it_is_promoted(nodes, tmp_path):
    assert "first run" in (kit := Kit(nodes, 1))("cert node prod 127.0.0.2 --standby", 1).err
    kit(f"init prod --backup {tmp_path}")
    kit("cert node prod 127.0.0.2 --standby")
    assert options_of(kit, "127.0.0.2")["backup.target"] == "" and "127.0.0.2" not in options_of(kit, "127.0.0.1")["cluster.members"]
    assert holders_of_secret_keys(kit) == {"backup.key", "127.0.0.2/backup.key"}
    kit.up().node("127.0.0.2").start()
    revision = kit.json("put a 1")["revision"]
    doctor = "-c prod/127.0.0.2/client.conf doctor"  # it fails until the standby has a state
    wait_until(lambda: f"standby at revision {revision}".encode() in kit.start(doctor).communicate(timeout=PATIENCE)[0])
    kit(doctor)
    for line in ("get a", "put b 1", "status", "wait-ready", "wait-ready --cluster", "config", "backup taken.backup",
                 f"backup --check {tmp_path} --identity prod/backup.key"):
        kit("-c prod/127.0.0.2/client.conf " + line)
    kit.running["127.0.0.1"].kill_all()
    assert "standby at revision" in kit(doctor, 9).out
    for line in "get a", "status", "wait-ready", "wait-ready --cluster":
        kit("-c prod/127.0.0.2/client.conf -t 1s " + line, 5)

    conf = kit.path / "127.0.0.2/holdfast.conf"
    conf.write_text(re.sub(r"(?m)^follow = .*\n", "", conf.read_text()))
    kit("cert remove prod 127.0.0.1")
    assert options_of(kit, "127.0.0.2")["backup.target"] == str(tmp_path) and holders_of_secret_keys(kit) == {"backup.key"}
    assert "primary" not in (kit.path / "127.0.0.2/client.conf").read_text()


def test_a_promoted_standby_never_leads_to_the_old_primary(nodes, tmp_path):
    kit, there = Kit(nodes, 1, f"--backup {tmp_path}"), "-c prod/127.0.0.2/client.conf "
    kit("cert node prod 127.0.0.2 --standby")
    kit("cert renew prod")
    assert (kit.path / "127.0.0.2/client.conf").read_text().count("primary =") == 1
    primary, standby = kit.up().running["127.0.0.1"], kit.node("127.0.0.2").start()
    revision = kit.json("put a 1")["revision"]
    wait_until(lambda: f"standby at revision {revision}".encode() in kit.start(there + "doctor").communicate(timeout=PATIENCE)[0])
    primary.stop()
    subprocess.run([SUPERVISOR, "--promote", "--force", standby.data], check=True, timeout=2 * PATIENCE)
    for line in "wait-ready", "wait-ready --cluster", "status", "put a 2":
        kit(there + line)
    assert "127.0.0.1" not in kit.start(there + "doctor").communicate(timeout=PATIENCE)[0].decode()
    standby.stop()
    primary.start()
    kit("wait-ready")
    kit(there + "-t 1s put a lost", 5)
    assert kit("get a").out == "1"


def test_a_refresh_takes_no_key_from_a_standby(kit):
    kit(f"init prod {BACKUP}")
    kit("cert node prod 127.0.0.4 --standby")
    key, copy = kit.path / "backup.key", kit.path / "127.0.0.4/backup.key"
    away = key.rename(kit.path.with_name("safe.key"))
    assert "keeps its backup.key" in kit("cert renew prod").err and copy.read_bytes() == away.read_bytes()
    assert options_of(kit, "127.0.0.4")["backup.identity_file"].endswith("/backup.key")
    assert "127.0.0.5 cannot read the backup" in kit("cert node prod 127.0.0.5 --standby").err
    away.rename(key)
    append(copy, make_identity(kit.path.with_name("more.key"))[0].read_text())
    assert "keeps its backup.key" in kit("init prod").err and copy.read_text().count("AGE-SECRET") == 2
    copy.unlink()
    assert not kit("init prod").err and copy.read_bytes() == key.read_bytes() == (kit.path / "127.0.0.5/backup.key").read_bytes()
    assert "follows another target" not in kit(f"init prod --backup {TARGET}/").err
    assert "follows another target" in kit(f"init prod --backup {TARGET[:-1]}").err


def test_credentials_with_other_profiles_get_a_warning(kit):
    assert not kit(f"init prod {BACKUP}").err
    private_file(kit.path.with_name("all"), f"[default]\n{KEYS}[admin]\n{KEYS}")
    said = kit(f"init prod --backup {TARGET} --credentials all", AWS_PROFILE="admin").err
    assert "all has several profiles" in said and "do not have your AWS_PROFILE" in said


def test_no_node_is_made_that_has_nobody_to_join(nodes):
    kit = Kit(nodes, 1, f"--backup {nodes.directory}")
    kit("cert node prod 127.0.0.2 --standby")
    kit("cert remove prod 127.0.0.1")
    before = kit.files()
    assert "only standbys" in kit("cert node prod 127.0.0.3", 1).err and kit.files() == before
