"""The packages on one clean machine: install, upgrade, remove, purge."""
# needs: documents

import re

import pytest

from packages import FROM, Debian, packages_of  # first: it sets the path

import documents
from nodes import wait_until

KEY = "http://127.0.0.1:8080/v1/kv/color"
CONF = "/etc/holdfast/conf.d/test.conf"
DIALOG = "DEBIAN_FRONTEND=teletype"


@pytest.fixture(scope="module")
def booted():
    with Debian("install") as made:
        yield made


@pytest.fixture
def debian(booted):
    """Without Holdfast. Its libraries stay from test to test."""
    yield booted
    booted.must("dpkg --purge holdfast holdfast-client holdfast-doc; rm -rf /etc/holdfast /var/l??/holdfast; systemctl reset-failed")


@pytest.fixture
def old(debian):
    """With a node of the previous release, which has a key."""
    debian.install(FROM[0])
    debian.must(f"curl -fsS -X PUT -d red {KEY}")
    return debian


def test_an_installation_starts_one_node_on_loopback(debian):
    folder = packages_of("HEAD").name
    debian.must(f"mkdir -p /tmp/build; ln -s /debs/{folder} /tmp/build/deb")
    shown = [e for e in documents.examples(documents.section(documents.read("README.md"), "Install")) if "make" not in e[0]]
    assert len(shown) >= 3
    for command, output in shown:
        assert output in debian.must("cd /tmp; bash", command.removeprefix("sudo ") + "\n")
    assert debian.runs("HEAD") and debian.must("systemctl is-enabled holdfast") == "enabled\n"
    listening = debian.must("awk '$4 == \"0A\" { print $2 }' /proc/net/tcp*").split()
    assert set(listening) == {f"0100007F:{port:04X}" for port in (8080, 9000)}


def test_an_upgrade_restarts_a_ready_node_in_order(old):
    before = old.pid()
    old.install("HEAD")
    assert old.runs("HEAD") and old.must(f"curl -fsS {KEY}") == "red"
    assert "stopped status=0" in old.must(f"journalctl -o cat _PID={before}")


def test_an_upgrade_leaves_a_node_that_is_not_ready(debian):
    debian.write(CONF, "[cluster]\njoin = 127.0.0.1:1\n")
    debian.install(FROM[0])
    before = debian.pid()
    assert "is not restarted, because /readyz" in debian.install("HEAD")
    assert debian.pid() == before != 0


def test_an_upgrade_leaves_a_node_that_would_not_start_again(old):
    old.write(CONF, "[log]\nlevle = info\n")
    assert "refuses its configuration" in old.install("HEAD")
    assert old.runs(FROM[0])


def test_an_upgrade_starts_no_stopped_node(old):
    old.must("systemctl stop holdfast")
    old.install("HEAD")
    assert old.pid() == 0


@pytest.mark.parametrize("way_out", ["systemctl stop holdfast", "systemctl disable holdfast", f"rm {CONF}"])
def test_apt_fails_if_the_node_does_not_come_back(old, way_out):
    old.write(CONF, "[node]\ndata = /proc/nowhere\n")
    with pytest.raises(AssertionError, match="is not ready after its restart"):
        old.install("HEAD")
    assert "is not ready after its restart" in old.must("! dpkg --configure -a 2>&1")
    said = old.must(f"{way_out} && dpkg --configure -a 2>&1")
    if way_out.startswith("systemctl"):
        assert "holdfast.service has failed" in said and old.pid() == 0
    else:
        assert old.must(f"curl -fsS {KEY}") == "red" and "unfinished" not in old.must("systemctl list-units --all")


def test_an_upgrade_leaves_a_node_whose_host_name_has_changed(old):
    before, name = old.pid(), old.must("hostname; hostname other").strip()
    try:
        assert f"Set [node] id = {name}," in old.install("HEAD") and old.pid() == before
        old.write(CONF, f"[node]\nid = {name}\n")
        assert "restarting" in old.install("HEAD") and old.must(f"curl -fsS {KEY}") == "red"
    finally:
        old.must(f"hostname {name}")


def test_a_share_that_is_mounted_late_neither_stops_the_service_nor_stays_read_only(debian):
    """With the line that docs/operate/BACKUP.md gives."""
    debian.install("HEAD")
    debian.write("/run/systemd/system/holdfast.service.d/late.conf", "[Service]\nReadWritePaths=-/mnt/late\n")
    try:
        debian.must("systemctl daemon-reload && systemctl restart holdfast && holdfastctl wait-ready")
        debian.must("mkdir /mnt/late && mount -t tmpfs share /mnt/late")
        debian.must(f"nsenter --mount --target {debian.pid()} touch /mnt/late/backup && test -e /mnt/late/backup")
    finally:
        debian.must("umount /mnt/late; rm -rf /run/systemd/system/holdfast.service.d /mnt/late")


@pytest.mark.parametrize("tidy", ["rm -r /var/lib/holdfast/*", "test -e /var/lib/holdfast/identity"], ids=["emptied", "left"])
def test_instances_keep_their_place_after_a_removal_and_a_purge(debian, tidy):
    debian.install("HEAD")
    debian.write("/etc/holdfast/n2/holdfast.conf", "[node]\nid = n2\n")
    debian.must(f"holdfastctl wait-ready && systemctl disable --now holdfast && {tidy} && systemctl enable --now holdfast@n2")
    debian.must("holdfastctl put color red && dpkg --remove holdfast")
    debian.install("HEAD")
    assert debian.must("holdfastctl get color") == "red"
    debian.must("dpkg --purge holdfast")
    advice = re.search("To run them: (.*)", debian.install("HEAD"))
    assert debian.pid() == 0 and debian.run("systemctl is-enabled holdfast").stdout == "disabled\n"
    assert debian.must(f"{advice[1]} && holdfastctl get color") == "red"


def test_instances_are_restarted_and_stopped_whatever_they_listen_on(debian):
    debian.install("HEAD")
    debian.must("apt-get install openssl")
    debian.must("cd /etc/holdfast; openssl req -x509 -newkey ed25519 -nodes -subj /CN=n -keyout key -out crt; chown holdfast key")
    tls = "\ntls_certificate = /etc/holdfast/crt\ntls_key = /etc/holdfast/key"
    closed = f"tls://127.0.0.1:8002, unix:/run/holdfast-2/http{tls}\ntls_clients = require\ntls_client_ca = /etc/holdfast/crt"
    debian.must("systemctl disable --now holdfast")
    before = {}
    for i, listen in enumerate([":8000", f"tls://:8001{tls}", closed]):
        debian.write(f"/etc/holdfast/{i}/holdfast.conf", f"[http]\nlisten = {listen}\n[peer]\nlisten = 127.0.0.1:900{i}\n")
        debian.must(f"systemctl start holdfast@{i}")
        before[f"holdfast@{i}"] = debian.pid(f"holdfast@{i}")
    debian.install("HEAD")
    assert [unit for unit, pid in before.items() if debian.pid(unit) in (0, pid)] == []
    assert debian.run("systemctl is-enabled holdfast").stdout == "disabled\n"
    debian.must("apt-get remove holdfast && ! pgrep ^holdfast")


def test_the_service_restarts_beside_an_instance(debian):
    debian.install("HEAD")
    debian.write("/etc/holdfast/n2/holdfast.conf", "[http]\nlisten = 127.0.0.1:8002\n[peer]\nlisten = 127.0.0.1:9002\n")
    debian.must("holdfastctl put color red && systemctl stop holdfast && systemctl start holdfast@n2 && systemctl start holdfast")
    debian.must("systemctl stop holdfast && test -S /run/holdfast-n2/http-0.sock")


def test_the_first_node_grows_to_three_instances(debian):
    debian.install("HEAD")
    debian.must("holdfastctl put color red")
    debian.must("sh -e", *documents.scripts_of("docs/operate/INSTALL.md", "Three nodes on one machine"))
    assert debian.must("systemctl stop holdfast@$(hostname) && holdfastctl get color") == "red"
    assert re.search(r"1\. problem: holdfast@.* is inactive", debian.run("holdfastctl doctor").stdout)


def test_the_continuous_backup_works_under_the_unit_as_its_page_says(debian):
    target = "/var/backups/holdfast"
    lose_node = "systemctl stop holdfast && find /var/lib/holdfast -mindepth 1 -delete"

    def follow(heading, flags="", number=0):
        script = documents.scripts_of("docs/operate/BACKUP.md", heading)[number]
        script = script.replace(" --credentials s3", "").replace(" --restore", f"{flags} --restore")
        return debian.must(f"cd /root; TARGET={target} sh -e", script.replace("s3://my-bucket/production", target))

    debian.install("HEAD")
    debian.must("apt-get install age && age-keygen -o /root/backup.key && holdfastctl put color red")
    debian.write(CONF, f"[backup]\ntarget = {target}\nrecipients = {debian.must('age-keygen -y /root/backup.key')}")
    debian.must("systemctl reload holdfast")
    wait_until(lambda: "backup was current" in debian.run("holdfastctl doctor").stdout)
    follow("Check the backup")
    debian.must(f"holdfastctl put color blue && {lose_node}")
    assert "as of revision=3 " in follow("A drill")

    debian.write(CONF, f"[backup]\nfollow = {target}\nidentity_file = /etc/holdfast/backup.key\n")
    debian.must("install -m 600 -o holdfast /root/backup.key /etc/holdfast && systemctl start holdfast")
    wait_until(lambda: "a standby at revision 3 " in debian.must("systemctl status holdfast"))
    debian.install("HEAD")
    assert "promoted" in follow("Promote the standby") and debian.must("holdfastctl get color") == "blue"

    debian.must(f"rm {CONF} && {lose_node}")
    follow("Restore a lost cluster", flags=" --until 2", number=1)
    assert debian.must(f"rm -r {target}/* && systemctl start holdfast && holdfastctl get color") == "red"


def test_a_removal_keeps_the_data_for_the_next_installation(old):
    old.must("apt-get remove holdfast && ! pgrep ^holdfast")
    old.install("HEAD")
    assert old.must(f"curl -fsS {KEY}") == "red"


@pytest.mark.parametrize("frontend, answer", [("", ""), (DIALOG, "no\n"), (DIALOG, "yes\n")], ids=["unattended", "no", "yes"])
def test_a_purge_deletes_the_data_only_after_a_yes(debian, frontend, answer):
    debian.install("HEAD")
    debian.must("systemctl enable holdfast@n2")
    said = debian.must(f"{frontend} dpkg --purge holdfast holdfast-client holdfast-doc", answer)
    assert ("Delete the data of Holdfast?" in said) == bool(frontend)
    left = debian.must("find /etc /usr /var/backups /var/lib/holdfast* /var/log -name '*holdfast*' -prune 2>/dev/null; true").split()
    assert left == ([] if answer == "yes\n" else ["/var/lib/holdfast"])


def test_autopkgtest(debian):
    debian.install("HEAD", ("holdfast", "holdfast-client", "python3-holdfast"))
    debian.must(f"apt-get install autopkgtest dpkg-dev && tar -xf /debs/{packages_of('HEAD').name}/*.tar.xz -C /tmp")
    debian.must("autopkgtest --no-built-binaries --summary /tmp/summary /tmp/holdfast/ -- null")
    assert re.fullmatch(r"service +PASS\ncluster +PASS\npython +PASS\n", debian.must("cat /tmp/summary"))
