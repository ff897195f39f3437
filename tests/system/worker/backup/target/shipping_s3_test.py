"""The continuous backup on a mock of S3. tests/compatibility/s3_test.py has real servers."""

import gzip
import os
import pathlib
import ssl
import subprocess
import time

import pytest

from credentials import Authority
from ctl import Ctl, ready
from nodes import wait_until
from offline import offline
from s3_mock import BUCKET, KEY_ID, REGION, S3, SECRET, error
from shipping import SHORT_LOG, Target, outrun_the_log, private_file, put, ship, shipper_of, wait_shipped
from under_load import metric_of

URL = f"s3://{BUCKET}/a b+c=d&é/prod"


@pytest.fixture
def s3():
    with S3() as server:
        yield server


@pytest.mark.parametrize("style, url", [("path", URL), ("virtual", URL), ("virtual", f"s3://{BUCKET}")])
def test_requests_are_signed_and_lists_are_paged(nodes, s3, style, url):
    target = Target(nodes, url, s3.credentials(addressing_style=style))
    node = nodes.node(**target.options).start()
    points = [ship(node, n) for n in range(8)]
    assert target.point() == points[-1] and target.point("--until", 6) == points[4]
    assert " 1-9 " in Ctl(nodes)(f"backup --verify '{url}' {target.flags}").out
    assert {"path", "virtual"} & set(s3.counts) == {style} and all(f"s3://{BUCKET}/{key}".startswith(url + "/") for key in s3.objects)


def node_with_large_state(nodes, target):
    node = nodes.node().start()
    for n in range(18):
        put(node, n, os.urandom(1 << 20))
    node.stop()
    node.options |= target.options
    return node.start()


def test_each_request_outlives_passing_faults_and_a_download_goes_on_where_it_broke(nodes, s3):
    target = Target(nodes, URL, s3.credentials(), encrypted=True)
    s3.faults |= {"list": [error(503, "SlowDown"), "cut"], "begin": [error(500, "InternalError")]}
    s3.faults |= {"put": [(502, b"<html>"), (200, b"<html/>"), "drop"]}
    s3.faults |= {"part": [None, error(400, "RequestTimeout"), "drop"], "complete": [error(200, "InternalError"), (200, b"   ")]}
    node = node_with_large_state(nodes, target)
    wait_shipped(node)
    s3.faults["put"] += [(200, b"Please log in")] * 2
    last = ship(node, "a")
    assert metric_of(node, "backup_shipping_failures_total") == 0 and (s3.counts["begin"], s3.counts["complete"]) == (2, 3)
    for s3.has_ranges in True, False:
        s3.faults["get"] = ["cut", error(503, "SlowDown"), "cut"]
        assert target.point() == last and not any(s3.faults.values())


def test_a_failed_upload_is_aborted_and_made_again(nodes, s3):
    target = Target(nodes, URL, s3.credentials())
    s3.faults["part"] = [None, error(403, "AccessDenied")]
    node = node_with_large_state(nodes, target)
    assert wait_shipped(node) == target.point()
    assert s3.counts["abort"] == s3.counts["complete"] == 1 and not s3.uploads and "403 AccessDenied" in node.log()


@pytest.mark.parametrize("fault, uploads", [("drop", 1), (error(404, "NoSuchUpload"), 2)])
def test_an_upload_that_the_server_has_forgotten_counts_only_if_its_file_is_there(nodes, s3, fault, uploads):
    target = Target(nodes, URL, s3.credentials())
    s3.faults["complete"] = [fault]
    node = node_with_large_state(nodes, target)
    assert wait_shipped(node) == target.point()
    assert (s3.counts["begin"], metric_of(node, "backup_shipping_failures_total")) == (uploads, uploads - 1)


def has_in_memory(pid, secret):
    with open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            if line.endswith(("[heap]", "[stack]")):
                start, end = (int(word, 16) for word in line.split()[0].split("-"))
                if secret.encode() in os.pread(memory.fileno(), end - start, start):
                    return True
    return False


def test_credentials_are_read_again_and_only_the_backup_worker_gets_them(nodes, s3):
    s3.token = "first/token+="
    target = Target(nodes, URL, s3.credentials())
    ctl, node = ready(nodes, **target.options, supervisor_certificate_poll="100ms", log_level="debug")
    ship(node, "a")
    s3.token = "second/token+="
    put(node, "b"), node.wait_log("ExpiredToken")
    private_file(target.keys["credentials"], s3.credentials())
    assert wait_shipped(node) == target.point()
    ctl("support bundle.tar.gz")
    shown = node.log() + gzip.decompress(pathlib.Path(nodes.directory, "bundle.tar.gz").read_bytes()).decode()
    assert "ExpiredToken" in shown and SECRET not in shown and "/token+=" not in shown
    assert [name for name, pid in node.workers().items() if has_in_memory(pid, SECRET)] == ["backup"]


def test_bad_credentials_and_bad_certificates_do_not_block_each_other(nodes, s3):
    target, authority = Target(nodes, URL, s3.credentials()), Authority(nodes)
    pem = pathlib.Path(authority.issue("127.0.0.1"))
    tls = {"peer_tls_certificate": pem, "peer_tls_key": pem, "peer_tls_ca": authority.path}
    node = nodes.node(**target.options, **tls, supervisor_certificate_poll="100ms").start()
    pem.write_text("cut"), node.wait_log("certificates were not loaded")
    s3.token = "new"
    target.keys["credentials"].write_text(s3.credentials()), ship(node, "a")
    target.keys["credentials"].unlink(), node.wait_log("backup were not loaded")
    os.rename(authority.issue("127.0.0.1"), pem), node.wait_log("certificates were loaded")


def test_variables_stand_in_for_the_file(nodes, s3):
    variables = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_REGION": REGION, "AWS_ENDPOINT_URL_S3": s3.endpoint}
    node = nodes.node(backup_target=URL).start(**variables)
    ship(node, "a")
    assert " 1-2 " in Ctl(nodes)(f"backup --list '{URL}'", **variables).out
    assert [name for name, pid in node.workers().items() if has_in_memory(pid, SECRET)] == ["backup"]


def test_a_node_with_wrong_credentials_leaves_the_shipping_to_another(nodes, s3):
    good, bad = (Target(nodes, URL, s3.credentials(aws_secret_access_key=secret)) for secret in (SECRET, "wrong"))

    def prepare(node):
        node.options |= (good if node.id == "n3" else bad).options
        return node

    cluster = nodes.cluster(3, prepare)
    assert wait_shipped(*cluster) == good.point() and shipper_of(cluster).id == "n3"
    for node in cluster[:2]:
        node.wait_log("cannot use the target.*SignatureDoesNotMatch")


def test_a_slow_node_finishes_its_base_although_another_steps_in(nodes, s3):
    target = Target(nodes, URL, s3.credentials())
    s3.sleepless.add("list"), s3.awake.clear()
    _, *cluster = ready(nodes, 3, **target.options)
    first = shipper_of(cluster)
    wait_until(lambda: s3.counts["put"] > 0), put(first, "a")
    wait_until(lambda: any(metric_of(node, "backup_shipping") for node in cluster if node is not first), "a second shipper")
    time.sleep(1)
    assert "no longer ships" not in first.log()
    s3.awake.set()
    assert wait_shipped(*cluster) == target.point() and shipper_of(cluster)


def test_a_forced_promotion_does_not_wait_for_a_silent_target(nodes, s3):
    target = Target(nodes, URL, s3.credentials())
    node, standby = nodes.node(**target.options).start(), target.standby().start()
    ship(node, "a"), wait_until(lambda: metric_of(standby, "standby_revision") == 2)
    s3.sleepless |= {"list", "put"}
    s3.awake.clear(), ship(node, "b")
    code, said = offline(standby, "--promote", "--force")
    assert code == 0 and "later writes may be lost" in said and "not responded for 2 s" in said


def test_versioning_is_told_once_and_long_before_a_pruning(nodes, s3):
    node = nodes.node(**Target(nodes, URL, s3.credentials()).options).start()
    ship(node, "a"), ship(node, "b")
    assert "lifecycle rule" not in node.log()
    s3.is_versioned = True
    ship(node, "c"), node.wait_log("lifecycle rule"), ship(node, "d")
    assert node.log().count("lifecycle rule") == 1 and not s3.counts["delete"]


def test_a_verification_tells_the_heartbeat_and_refuses_a_span_beyond_it(nodes, s3):
    target, ctl = Target(nodes, URL, s3.credentials()), Ctl(nodes)
    node, verify = nodes.node(**target.options).start(), f"backup --verify '{URL}' {target.flags}"
    ship(node, "a"), wait_until(lambda: any(key.endswith("/heartbeat") for key in list(s3.objects)))
    report = ctl.json(verify)
    assert [beat["history"] for beat in report["heartbeats"]] == [report["spans"][0]["history"]] and not report["problems"]
    assert "last heartbeat" in ctl(f"{verify} --since 1h").err
    assert "whole" not in ctl(f"{verify} --since 999999", status=8).out


def test_a_hanging_target_holds_neither_writes_nor_the_log_nor_a_stop(nodes, s3):
    target = Target(nodes, URL, s3.credentials())
    node = nodes.node(**target.options, **SHORT_LOG).start()
    ship(node, "a")
    s3.awake.clear()
    put(node, "b"), wait_until(lambda: s3.counts["put"] > 1)
    outrun_the_log(node)
    assert node.stop() == 0 and "killing" not in node.log()
    s3.awake.set()
    assert ship(node.start(), "c") == target.point()


@pytest.mark.parametrize("url, change, status, cause", [
    ("s3://absent", {}, 1, "NoSuchBucket"),
    (URL, {"aws_secret_access_key": "wrong"}, 7, "SignatureDoesNotMatch"),
    (URL, {"region": "us-east-1"}, 1, f"set region = {REGION}"),
    (URL, {"endpoint_url": "http://127.0.0.1:1"}, 1, "cannot reach S3"),
    (URL, {}, 10, "no cluster has shipped"),
])
def test_a_wrong_setting_is_named(nodes, s3, url, change, status, cause):
    assert cause in Ctl(nodes)(f"backup --list '{url}' {Target(nodes, url, s3.credentials(**change)).flags}", status=status).err


def test_a_server_with_its_own_authority_needs_ca_bundle(nodes, tmp_path):
    pem = tmp_path / "s3.pem"
    subprocess.run(f"openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout {pem}.key -out {pem}", shell=True, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pem, f"{pem}.key")
    with S3(tls) as s3:
        target = Target(nodes, URL, s3.credentials(ca_bundle=pem))
        assert ship(nodes.node(**target.options).start(), "a") == target.point()
        assert "ca_bundle" in Target(nodes, URL, s3.credentials()).restore(status=69)[1]
