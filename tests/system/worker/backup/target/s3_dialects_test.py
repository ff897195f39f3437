"""The ways in which servers of S3 differ, on the mock."""

import os

import pytest

from ctl import Ctl
from nodes import wait_until
from s3_mock import BUCKET, S3, error
from shipping import Target, put, ship, wait_shipped
from under_load import metric_of

URL = f"s3://{BUCKET}/prod"


@pytest.fixture
def s3():
    with S3() as server:
        yield server


def ship_a_base_in_parts(nodes, target):
    node = nodes.node().start()
    for n in range(9):
        put(node, n, os.urandom(1 << 20))
    node.stop()
    node.options |= target.options
    node.start()
    wait_until(lambda: metric_of(node, "backup_point_revision") or metric_of(node, "backup_shipping_failures_total"), "an attempt")
    assert "S3 responded to" not in node.log()
    return node


def test_results_may_have_other_roots_but_a_page_is_no_result(nodes, s3):
    s3.roots = {b"MultipartUploadResult": b"MultipartUpload", b"ListBucketResult": b"ListObjectsV2Output"}
    s3.faults["complete"] = [(200, b"<html><body>Welcome</body></html>")]
    target = Target(nodes, URL, s3.credentials())
    assert wait_shipped(ship_a_base_in_parts(nodes, target)) == target.point() and s3.counts["complete"] == 2


def test_a_policy_may_demand_the_headers_for_encryption(nodes, s3):
    key = "arn:aws:kms:eu-test-1:111122223333:key/1234"
    s3.encryption = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": key}
    target = Target(nodes, URL, s3.credentials(sse_kms_key_id=key))
    node = ship_a_base_in_parts(nodes, target)
    assert ship(node, "a") == target.point() and node.stop() == 0
    s3.encryption = {"x-amz-server-side-encryption": "AES256"}
    target.keys["credentials"].write_text(s3.credentials(server_side_encryption="AES256"))
    assert ship(node.start(), "b") == target.point() and "S3 responded to" not in node.log()


def test_throttling_and_a_passing_redirect_end_no_restore(nodes, s3):
    target = Target(nodes, URL, s3.credentials())
    node = nodes.node(**target.options).start()
    last = ship(node, "a")
    node.stop()
    with S3() as other:
        redirect = (*error(307, "TemporaryRedirect"), {"Location": f"{other.endpoint}/{BUCKET}?a=b"})
        s3.faults |= {"get": [error(400, "KMS.ThrottlingException"), redirect], "list": [error(403, "RequestThrottled")]}
        assert target.point() == last and not any(s3.faults.values())
        s3.refuse("list", answer=redirect)
        assert f"it redirects to localhost:{other.server_port}, so" in target.restore(status=69)[1] and not other.counts


def test_an_endpoint_may_have_a_path_but_its_bucket_gets_a_hint(nodes, s3):
    wrong = Target(nodes, URL, s3.credentials(endpoint_url=f"{s3.endpoint}/{BUCKET}"))
    assert f'remove "{BUCKET}" from it' in Ctl(nodes)(f"backup --list {URL} {wrong.flags}", status=8).err
    s3.base_path = f"/storage/{BUCKET}"
    target = Target(nodes, URL, s3.credentials(endpoint_url=s3.endpoint + s3.base_path))
    assert ship(nodes.node(**target.options).start(), "a") == target.point()


def test_a_download_does_not_go_on_in_a_file_that_was_replaced(nodes, s3):
    target = Target(nodes, URL, s3.credentials())
    node = nodes.node(**target.options).start()
    ship(node, "a"), node.stop()
    base = s3.objects[max(key for key in s3.objects if "/base/" in key)]
    s3.refuse("get", "/base/", (200, base[:9], {"Content-Length": len(base), "ETag": "earlier", "Connection": "close"}), times=1)
    assert "the file was replaced" in target.restore(status=69)[1]
