"""The program etcd: its flags, its file and its directory, and the probes and metrics that it turns on."""

import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess

import pytest
import requests

from credentials import Authority
from ctl import Ctl
from etcd_members import call, peer_url
from launched import LAUNCHER, REAL_ETCD, flags_of, launch, launch_cluster
from nodes import PATIENCE, free_port, wait_until
from under_load import leader_of

YAML = "name: one\nwal-dir:\nwatch-progress-notify-interval: 7000000000\npeer-transport-security:\n  auto-tls: false\n"


def run(directory, *flags, program=LAUNCHER, **variables):
    return subprocess.run([program, *flags], cwd=directory, env=variables, capture_output=True, text=True, timeout=PATIENCE, check=False)


def get(url):
    return requests.get(url, timeout=PATIENCE)


@pytest.mark.parametrize("flags, variables, status, cause", [
    ("--no-such", {}, 2, "flag provided but not defined: -no-such"),
    ("--election-timeout soon", {}, 2, "a whole number"),
    ("-name a", {"ETCD_NAME": "a"}, 1, "conflicting environment variable"),
    ("--discovery=a", {}, 1, "--discovery is refused"),
    ("--listen-client-urls=https://127.0.0.1:1 --cert-file=a --key-file=a", {"ETCD_CLIENT_CERT_AUTH": "true"}, 1,
     "needs --trusted-ca-file"),
    ("--listen-client-urls=127.0.0.1:1", {}, 1, "URLs such as"),
    ("--holdfast-http-workers=many", {}, 1, "http-workers"),
    ("--client-cert-auth=", {}, 2, "flag needs an argument"),
    ("--client-cert-auth false", {}, 1, "a switch takes its value after ="),
    ("", {"ETCD_ELECTION_TIMEOUT": "soon"}, 1, "ETCD_ELECTION_TIMEOUT must be a whole number"),
    ("", {"ETCD_CONFIG_FILE": "/"}, 1, "cannot read /"),
    ("--config-file=/dev/zero", {}, 1, "it has more than"),
    ("--auth-token=jwt,priv-key=a,sign-method=RS256,ttl=soon", {}, 1, "the ttl of --auth-token"),
    ("--listen-client-urls=https://127.0.0.1:1 --cert-file=a --key-file=a --client-cert-file=a", {}, 1, "needs --client-key-file"),
    ("--holdfast-check=etcd", {}, 2, "expected none or the pid"),
    ("--holdfast-check=99999999 --name=a", {}, 1, "cannot read /proc/99999999"),
])
def test_a_wrong_flag_gets_its_cause_and_leaves_no_directory(tmp_path, flags, variables, status, cause):
    done = run(tmp_path, *flags.split(), "--holdfast-print", **variables)
    assert done.returncode == status and cause in done.stderr and not os.listdir(tmp_path)


@pytest.mark.parametrize("flags, notice", [
    ("--log-output=stderr,stdout", "only stderr is used"),
    ("--auto-compaction-mode=revision --auto-compaction-retention=9", "--auto-compaction-retention is ignored"),
    ("--initial-advertise-peer-urls=https://127.0.0.1:1", "but --listen-peer-urls does not"),
])
def test_a_flag_without_its_full_effect_gets_a_notice(tmp_path, flags, notice):
    done = run(tmp_path, *flags.split(), "--holdfast-print")
    assert done.returncode == 0 and notice in done.stderr


def test_help_and_version_have_what_scripts_seek_in_those_of_etcd(tmp_path):
    def flags_in(done):
        return set(re.findall(r"(?m)^ *--(?:experimental-)?([a-z0-9-]+)", done.stdout + done.stderr))

    theirs = flags_in(run(tmp_path, "--help", program=REAL_ETCD))
    assert len(theirs) > 50 and theirs <= flags_in(run(tmp_path, "--help"))
    for program in REAL_ETCD, LAUNCHER:
        assert re.match(r"etcd Version: 3\.\d+\.\d+\n", run(tmp_path, "--version", program=program).stdout)
    assert not os.listdir(tmp_path)


def test_a_forced_cluster_that_cannot_be_made_is_not_started(nodes):
    (node,) = launch_cluster(nodes, 1)
    wait_until(lambda: "header" in call(node, "kv/put", key="YQ=="), "a write")
    node.stop()
    shutil.rmtree(f"{node.data}/member/holdfast/log")
    assert launch(node, "--force-new-cluster").wait_exit() == 1
    assert re.search(r"(?s)the log is missing.*--force-new-cluster failed", node.log())


def test_yaml_as_people_save_it_reads_like_the_flags(tmp_path):
    def read(data):
        (tmp_path / "c.yaml").write_bytes(data)
        return run(tmp_path, "--config-file=c.yaml", "--name=flag", "--holdfast-print", ETCD_DATA_DIR="variable", JOIN="127.0.0.1:1")

    wanted = run(tmp_path, "-name", "one", "--experimental-watch-progress-notify-interval=7s", "--holdfast-print").stdout
    assert "watch_progress = 7s" in wanted
    for text in YAML, YAML.replace("\n", "\r\n"), YAML.replace("dir:", "dir: ~"), "# a\xa0b\n" + YAML:
        assert [read(text.encode(encoding)).stdout for encoding in ("utf-8", "utf-8-sig")] == [wanted] * 2
    mangled = YAML.replace("  ", "\t"), YAML.replace(" ", "\xa0"), YAML.replace("\n", "\r"), YAML + "data-dir: \u201cd\u201d"
    for data in *map(str.encode, mangled), YAML.encode("utf-16"), b"# caf\xe9\n" + YAML.encode():
        done = read(data)
        assert done.returncode == 1 and re.search(r"c.yaml: line \d", done.stderr), data
    for wrong in "election-timeout: soon", "  trusted-ca: a", "a: b: c", "[a]: b":
        done = read((YAML + wrong).encode())
        assert done.returncode == 1 and "c.yaml: line 6: " in done.stderr


def test_yaml_keeps_a_protection_and_takes_the_forms_that_templates_make(nodes, tmp_path):
    authority = Authority(nodes)
    own = authority.issue("127.0.0.1")
    (tmp_path / "c.yaml").write_text(f"""listen-client-urls: https://127.0.0.1:1
client-transport-security: {{cert-file: {own}, key-file: {own}, trusted-ca-file: {authority.path}}}
trusted-ca-file:
<<: [{{quota-backend-bytes: 8.589934592e+09}}, {{quota-backend-bytes: 1, max-request-bytes: 0, cors: "*,http://a"}}]
""")
    said = run(tmp_path, "--config-file=c.yaml", "--holdfast-print").stdout
    assert "tls_clients = require" in said and "quota = 8GiB" in said
    assert "unrecognized environment variable ETCD_NAEM" in run(tmp_path, "--holdfast-print", ETCD_NAEM="a").stderr


def test_a_list_that_contradicts_the_advertised_url_is_refused(nodes):
    node = launch(nodes.node(), "--initial-cluster=n1=http://127.0.0.1:1")
    assert node.wait_exit() == 1 and "an address that differs from --initial-advertise-peer-urls" in node.log()


def test_a_copy_under_another_name_and_address_takes_no_members_place(nodes):
    *others, original = launch_cluster(nodes, 3)
    original.stop()
    copy = nodes.node("copy")
    shutil.copytree(original.data, copy.data, symlinks=True, ignore=shutil.ignore_patterns("run"))
    launch(copy)
    others[0].wait_log("claims the incarnation of a member")
    copy.stop()
    assert "header" in call(original.start(), "kv/put", key="YQ==")
    assert {m["name"] for m in call(others[0], "cluster/member/list")["members"]} == {"n1", "n2", "n3"}


def test_doctor_names_a_member_that_has_never_started(nodes):
    (node,) = launch_cluster(nodes, 1)
    call(node, "cluster/member/add", peerURLs=[f"http://127.0.0.1:{free_port()}"])
    assert b"has never started" in Ctl(nodes, node).start("doctor").communicate(timeout=PATIENCE)[0]


def test_etcd_does_not_start_on_the_directory(nodes):
    ours = launch(nodes.node("ours"), "--force-new-cluster")
    wait_until(lambda: "header" in call(ours, "kv/put", key="YQ=="), "a write")
    assert ours.stop() == -signal.SIGTERM and os.listdir(ours.data) == ["member"]
    assert "this is Holdfast" in [json.loads(line) for line in ours.log().splitlines()][0]["msg"]
    for _ in range(2):
        done = run(nodes.directory, *flags_of(ours), program=REAL_ETCD)
        assert done.returncode != 0 and "illegal tag" in done.stderr
    ours.launch()
    wait_until(lambda: call(ours, "kv/range", key="YQ==").get("count") == "1", "the key")


def test_every_listed_url_is_opened(nodes):
    node, urls = nodes.node(), [f"http://127.0.0.1:{free_port()}" for _ in range(5)]
    launch(node, f"--listen-client-urls={urls[0]},{urls[1]}", f"--listen-client-http-urls={urls[2]}",
           f"--listen-metrics-urls={urls[3]},{urls[4]}").wait_workers()
    assert all(get(url + "/livez").ok for url in urls)


def test_the_first_message_to_systemd_is_ready_and_a_new_name_is_listed_by_then(nodes):
    node = nodes.node()
    for name in "first", "second":
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(f"{nodes.directory}/{name}")
            systemd.settimeout(PATIENCE)
            launch(node, f"--name={name}", NOTIFY_SOCKET=systemd.getsockname())
            assert systemd.recv(999).startswith(b"READY=1")
        assert [m["name"] for m in call(node, "cluster/member/list")["members"]] == [name]
        node.stop()


def test_clients_need_a_certificate_and_a_listed_suite(nodes):
    authority, node = Authority(nodes), nodes.node()
    own, node.url = authority.issue("127.0.0.1"), f"https://{node.http}"
    launch(node, f"--cert-file={own}", f"--key-file={own}", f"--trusted-ca-file={authority.path}",
           "--cipher-suites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305").wait_log("all workers have started")

    def suite_for(context):
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        with context.wrap_socket(socket.create_connection(node.http.split(":"), PATIENCE), server_hostname="127.0.0.1") as s:
            return s.cipher()[0]

    assert "CHACHA20" in suite_for(authority.client(own))
    with pytest.raises(OSError):
        suite_for(authority.client())


def test_the_metrics_port_has_probes_and_metrics_as_in_etcd_and_no_keys(nodes):
    ports = {nodes.node(name): f"http://127.0.0.1:{free_port()}" for name in "ab"}
    members = ",".join(f"{n.id}={peer_url(n)}" for n in ports)
    for n, url in ports.items():
        launch(n, f"--initial-cluster={members}", f"--listen-metrics-urls={url}", "--quota-backend-bytes=5000", "--election-timeout=500")
    node = leader_of(list(ports))
    port, other = ports[node], next(n for n in ports if n is not node)

    def probes():
        return [get(f"{port}/{path}").ok for path in ("livez", "readyz", "health", "health?serializable=true", "health?exclude=NOSPACE")]

    def metric(series):
        return float(re.search(rf"(?m)^{series} (\S+)$", get(port + "/metrics").text)[1])

    wait_until(lambda: all(probes()), "the probes")
    assert get(port + "/readyz").text == "ok\n" and get(port + "/health").json() == {"health": "true", "reason": ""}
    assert "header" in call(node, "kv/put", key="YQ==", value="eHh4" * 100) and call(node, "kv/put")["code"] == 3
    assert {get(port + path).status_code for path in ("/v1/kv/a", "/v1/backup", "/v3/kv/range", "/ui/")} == {404}
    for code in "OK", "InvalidArgument":
        assert metric(f'grpc_server_handled_total{{grpc_code="{code}",grpc_method="Put",.*}}') == 1
    wait_until(lambda: metric("etcd_mvcc_db_total_size_in_bytes") == 301, "the size")
    assert metric("etcd_server_quota_backend_bytes") == 5000 and metric("etcd_server_has_leader") == 1
    to = f'{{To="{int(call(other, "maintenance/status")["header"]["member_id"]):x}"}}'
    for series in "process_resident_memory_bytes", "etcd_disk_wal_fsync_duration_seconds_count", "etcd_network_peer_round_trip.*count" + to:
        assert metric(series) > 0
    call(node, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE")
    assert probes() == [True, True, False, False, True]
    call(node, "maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE")
    other.kill_all()
    wait_until(lambda: metric("etcd_server_has_leader") == 0, "the loss of the leader")
    assert probes() == [True, False, False, True, False] and metric("etcd_network_peer_sent_failures_total" + to) > 0
