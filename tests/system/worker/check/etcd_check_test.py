"""etcd --holdfast-check, beside Debian's etcd. After each finding comes its remedy, and then the swap."""
# tier: full

import concurrent.futures
import os
import pathlib
import socket
import subprocess
import threading

import pytest
import requests

from credentials import Authority
from etcd_data import client_of, files_of_etcd, launch_etcd, serving
from etcd_users import User, b64
from launched import LAUNCHER, REAL_ETCD, flags_of, launch
from migrations import run_check
from nodes import PATIENCE
from small_disks import MIB, FILLER, fill, small_fixture  # noqa: F401
from wired import peer_tls, start_wired_etcds, swap_wired, wire, wired_flags, writes

PLAIN, WITH_TLS = "http://127.0.0.1:{p}", "https://127.0.0.9:{p}"
# One walk of the database then outlasts many commits, as that of a large one does.
SLOW_READS = ["strace", "-f", "--seccomp-bpf", "-o", "/dev/null", "-e", "trace=pread64", "-e", "inject=pread64:delay_enter=300"]


def check(node, *flags, **how):
    return run_check("--holdfast-check", *flags_of(node), *wired_flags(node), *flags, **how)


def assert_findings(lines, *phrases):
    assert len(lines) == len(phrases) and all(any(phrase in line for line in lines) for phrase in phrases), lines


def start(nodes, names, url=PLAIN, *flags):
    return start_wired_etcds([wire(nodes.node(name), url, None, *flags) for name in names])


def restart_etcd(node, *flags):
    node.stop()
    writes([launch_etcd(node, *wired_flags(node), *flags)])


def check_and_swap(members):
    for node in members:
        assert_findings(check(node)["problem"])
    swap_wired(members)


def test_a_sound_member_passes_and_nothing_is_touched(nodes, tmp_path):
    a, b, c = members = start(nodes, "abc")
    trace = tmp_path / "trace"
    found = check(a, "--max-wals=9", f"--log-outputs={tmp_path}/log", before=["strace", "-f", "-o", trace])
    assert_findings(found["problem"] + found["warning"])
    assert_findings(found["note"], "--max-wals is ignored", "(b) can be reached", "(c) can be reached", "listen address matches",
                    "3 members have the same data")
    # A process keeps its memory out of core dumps, which touches no file.
    for line in (line for line in trace.read_text().splitlines() if '"/proc/self/coredump_filter"' not in line):
        assert not any(f" {name}(" in line for name in ("flock", "listen", "mkdir", "mkdirat", "rename", "unlink", "fsync")), line
        assert not any(word in line for word in ("O_CREAT", "O_RDWR|", "F_SETLK", "F_OFD_SETLK")), line
    for node in members:
        node.stop()
    before = files_of_etcd(a), sorted(pathlib.Path(a.data).rglob("*"))
    assert_findings(check(a)["warning"], "(b) does not answer", "(c) does not answer")
    assert any("not checked: the members and their data" in line for line in check(a)["note"])
    assert (files_of_etcd(a), sorted(pathlib.Path(a.data).rglob("*"))) == before
    writes([launch_etcd(node, *wired_flags(node)) for node in members])
    a.stop()
    launch(a).wait_log("waits until a majority")
    assert_findings(check(b)["problem"])
    swap_wired(members)
    assert_findings(check(c)["note"], "already belongs to Holdfast")


def test_the_flags_may_come_from_variables_a_file_or_the_running_etcd(nodes, tmp_path):
    (node,) = start(nodes, "a")
    settings = dict(flag[2:].split("=") for flag in [*flags_of(node), "--enable-v2=true"])
    (tmp_path / "c.yaml").write_text("".join(f"{name}: {value}\n" for name, value in settings.items()))
    variables = {"ETCD_" + name.upper().replace("-", "_"): value for name, value in settings.items()}
    assert_findings(run_check("--holdfast-check", env=variables)["problem"], "--enable-v2 is refused")
    assert_findings(run_check("--config-file=c.yaml", "--holdfast-check", cwd=tmp_path)["problem"], "--enable-v2 is refused")
    node.stop()
    node.command = lambda: ["env", "-C", nodes.directory, "ETCD_ENABLE_V2=true", REAL_ETCD, *flags_of(node), "--data-dir=a"]
    serving(node.launch())
    assert_findings(run_check(f"--holdfast-check={node.process.pid}", cwd=tmp_path)["problem"], "--enable-v2 is refused")
    assert_findings(check(node, f"--data-dir={tmp_path}/none")["problem"], "has no etcd data")
    assert os.listdir(tmp_path) == ["c.yaml"]


def test_a_pid_that_is_not_etcds_is_named(nodes):
    node = serving(launch(nodes.node()))
    for pid, cause in {0: "etcd is stopped", os.getpid(): "is not etcd", node.process.pid: "is already running Holdfast"}.items():
        done = subprocess.run([LAUNCHER, f"--holdfast-check={pid}"], capture_output=True, text=True, timeout=PATIENCE, check=False)
        assert done.returncode == 1 and cause in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="takes root")
def test_a_directory_that_another_user_has_left_is_a_warning(nodes):
    (node,) = start(nodes, "a")
    os.mkdir(left := f"{node.data}/member/holdfast", 0o700)
    os.chown(left, 65534, 65534)
    assert_findings(check(node)["warning"], "has a different owner")


def test_all_findings_come_at_once(nodes):
    (node,) = start(nodes, "a")
    restart_etcd(node, "--enable-v2")
    user, long_keys = User(node), [letter * 5000 for letter in "xy"]
    for key in long_keys:
        user.must("kv/put", key=b64(key))
    assert requests.put(f"{node.url}/v2/keys/old", data={"value": "1"}, timeout=PATIENCE).ok
    for alarm in "NOSPACE", "CORRUPT":
        user.must("maintenance/alarm", action="ACTIVATE", alarm=alarm, memberID=1)
    found = check(node, "--enable-v2", "--discovery=a", "--name=" + "n" * 513, "--listen-client-urls=https://127.0.0.1:1",
                  "--cert-file=/nonexistent", "--key-file=/nonexistent", "--auto-compaction-retention=soon")
    assert_findings(found["problem"], "--enable-v2 is refused", "--discovery is refused", "512", "/nonexistent",
                    "--auto-compaction-retention", "the key xxx", "the key yyy", "CORRUPT")
    assert_findings(found["warning"], "NOSPACE", "v2 API")
    for alarm in "NOSPACE", "CORRUPT":
        user.must("maintenance/alarm", action="DEACTIVATE", alarm=alarm, memberID=1)
    for key in long_keys:
        user.must("kv/deleterange", key=b64(key))
    user.must("kv/compaction", revision=user.must("kv/put", key=b64("k"))["header"]["revision"], physical=True)
    check_and_swap([node])


def test_the_names_of_all_members_are_judged(nodes):
    members = start(nodes, "abcde")
    for node, name in zip(members[1:], ("a", "with blank", "n" * 513)):
        restart_etcd(node, f"--name={name}")
    writes(members)
    assert_findings(check(members[0])["problem"], "two members have the name a", "at most 512 bytes")
    for node in members[1:4]:
        restart_etcd(node)
    writes(members)
    assert_findings(check(members[0])["problem"])
    for node in members:
        node.stop()
    writes([launch(node) for node in members])


def test_too_little_room_is_a_problem(nodes, small):
    (node,) = start_wired_etcds([wire(small(nodes.node(), 400 * MIB), PLAIN)])
    fill(node, leave=20 * MIB)
    assert_findings(check(node)["problem"], "Free some space")
    os.unlink(f"{node.data}/{FILLER}")
    check_and_swap([node])


def test_a_member_that_is_silent_and_a_listener_elsewhere_are_problems(nodes):
    a, b, c = members = start(nodes, "abc")
    assert_findings(check(a, "--listen-peer-urls=" + a.urls[0].replace("0.0.1", "0.0.2"))["problem"], "where it would not listen")
    c.stop()
    with socket.create_server(("127.0.0.1", int(c.peer.split(":")[1]))):
        assert_findings(check(a)["problem"], f"(c) does not answer at {c.urls[0]}: no response in time")
    writes([launch_etcd(c, *wired_flags(c))])
    check_and_swap(members)


def test_one_url_that_answers_is_enough(nodes):
    layout = "http://127.0.0.2:{p},http://127.0.0.9:{p}", "http://127.0.0.9:{p}"
    members = start_wired_etcds([wire(nodes.node(name), *layout) for name in "ab"])
    assert f"though not at {members[1].urls[0]}" in "".join(check(members[0])["note"])
    check_and_swap(members)


def test_a_certificate_that_etcd_takes_by_its_resolver_is_no_problem(nodes):
    """Calls come from 127.0.0.1, which is localhost."""
    members = start(nodes, "ab", WITH_TLS, *peer_tls(Authority(nodes), "127.0.0.9", "localhost"))
    check_and_swap(members)


@pytest.mark.parametrize("wrong, phrases", [
    ("host", ["would not be able to reach this member"]),
    ("authority", ["the certificate of the other side is refused"]),
    ("scheme", ["would not be able to reach this member", "would not be able to reach member"]),
])
def test_certificates_are_judged_both_ways(nodes, wrong, phrases):
    authority = Authority(nodes)
    a, b = members = start(nodes, "ab", WITH_TLS, *peer_tls(authority, "127.0.0.9", "127.0.0.1"))
    flags = {"host": peer_tls(authority, "127.0.0.1"), "authority": peer_tls(Authority(nodes), "127.0.0.9", "127.0.0.1"),
             "scheme": [f"--listen-peer-urls={a.urls[0].replace('https', 'http')}"]}[wrong]
    if wrong == "scheme":
        assert_findings(run_check("--holdfast-check", *flags_of(a), *flags)["problem"], *phrases)
    else:
        assert_findings(check(a, *flags)["problem"], *phrases)
    a.stop()
    launch(a, *wired_flags(a)).wait_log("waits until a majority")
    assert_findings(check(b)["problem"])
    swap_wired(members)


def test_files_that_change_give_no_false_finding_and_hide_no_true_one(nodes):
    (node,) = start(nodes, "a", PLAIN, "--backend-batch-interval=40ms", "--snapshot-count=200")
    client, done = client_of(User(node)), threading.Event()
    for i in range(400):
        client("Put", key=b"big%d" % i, value=bytes(50_000))

    def change(number):
        count = 0
        while not done.is_set():
            count += 1
            revision = client("Put", key=b"%d/%d" % (number, count % 50), value=bytes(3000)).header.revision
            if number == 0 and count % 100 == 0:
                client("Compaction", revision=revision)
        return count

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(change, number) for number in range(3)]
        try:
            for _ in range(8):
                found = check(node)
                assert_findings(found["problem"] + found["warning"])
            assert_findings(check(node, before=SLOW_READS)["problem"])
            client("Put", key=b"z" * 5000)
            for _ in range(8):
                assert_findings(check(node)["problem"], "the key zzz")
        finally:
            done.set()
        assert all(writer.result() > 0 for writer in writers)


def test_a_forgotten_force_new_cluster_is_named(nodes):
    a, b = start(nodes, "ab")
    assert_findings(check(a, "--force-new-cluster")["problem"], "--force-new-cluster")
    for node in a, b:
        node.stop()
    found = check(a, "--force-new-cluster")
    assert_findings(found["problem"])
    assert_findings(found["warning"], "--force-new-cluster")
