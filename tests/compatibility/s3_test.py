"""The continuous backup on MinIO, SeaweedFS and rclone, encrypted.

It tries a base of 100 MB, a lost site, 50 restores after kills and an outage, and a namespace of Kubernetes that comes back.
"""

import os
import random
import re
import shutil
import signal
import time

import pytest

from api_client import Api
from clusters import Holdfast
from control_plane import ControlPlane
from ctl import Ctl
from install import tell
from nodes import PATIENCE, kill_those, wait_until
from offline import offline
from s3_servers import BUCKET, KMS_KEY, LockedMinio, Minio, Rclone, Seaweed
from shipping import GAP_PAUSE, indexed_point_of, outrun_the_log, point_of, put, ship, shipper_of, wait_shipped
from under_load import Load, leader_of, metric_of

on_both = pytest.mark.parametrize("server", [Minio, Seaweed])


def spans_of(nodes, target, command="--verify", **how):
    return Ctl(nodes).json(f"backup {command} '{target.url}' {target.flags}", **how)["spans"]


def node_with_megabytes(nodes, count, target):
    """Its first base has that many. `node.filled` is the point of the last write, whose hash the backup's record changes later."""
    node = nodes.node().start()
    for n in range(count):
        put(node, n, os.urandom(1 << 20))
    node.filled = point_of(node)
    node.stop()
    node.options |= target.options
    return node.start()


@pytest.mark.parametrize("server", [Minio, Seaweed, Rclone])
def test_a_base_of_100_megabytes_and_its_deltas_come_back(nodes, server):
    target = server(nodes).target()
    node = node_with_megabytes(nodes, 100, target)
    assert wait_shipped(node)[0] == node.filled[0]
    last = [ship(node, f"later{n}") for n in range(40)][-1]
    assert metric_of(node, "backup_shipping_failures_total") == 0 and metric_of(node, "backup_shipped_bytes_total") > 100 << 20
    assert node.stop() == 0 and target.point("--until", node.filled[0]) == node.filled and target.point() == last
    assert [span["to"]["revision"] for span in spans_of(nodes, target)] == [last[0]]


@pytest.mark.parametrize("settings, kind", [({"server_side_encryption": "AES256"}, "SSE-S3"), ({"sse_kms_key_id": KMS_KEY}, "SSE-KMS")])
def test_the_server_encrypts_whole_files_and_those_in_parts(nodes, settings, kind):
    s3 = LockedMinio(nodes)
    target = s3.target("prod", **settings)
    node = node_with_megabytes(nodes, 9, target)
    assert wait_shipped(node) and ship(node, "a") == target.point() and node.stop() == 0
    files = s3.mc("find", f"s3/{BUCKET}").split()
    assert len(files) >= 2 and all(kind in s3.mc("stat", name) for name in files)


def test_object_lock_takes_heartbeats_and_keeps_what_was_deleted(nodes):
    s3 = LockedMinio(nodes)
    s3.mc("retention", "set", "--default", "compliance", "1d", f"s3/{BUCKET}")
    s3.mc("ilm", "rule", "add", "--prefix", "prod/", "--noncurrent-expire-days", "7", "--expire-delete-marker", f"s3/{BUCKET}")
    target = s3.target("prod")
    node = nodes.node(**target.options, backup_heartbeat="1s").start()
    last = [ship(node, n) for n in range(10)][-1]
    wait_until(lambda: s3.mc("ls", "--recursive", "--versions", f"s3/{BUCKET}").count("/heartbeat") >= 3, "heartbeats")
    assert metric_of(node, "backup_shipping_failures_total") == 0 and node.stop() == 0
    files = s3.mc("find", f"s3/{BUCKET}").split()
    s3.mc("rm", *[name for name in files if "/delta/" in name][-4:], *(name for name in files if name.endswith("/heartbeat")))
    assert "delete markers" in target.restore()[1]
    s3.mc("undo", "--recursive", "--force", "--action", "DELETE", f"s3/{BUCKET}/prod/")
    assert target.point() == last and "delete markers" not in target.restore()[1]

    node.options["backup_retention"] = "4s"
    node.start()
    wait_until(lambda: ship(node, "a") and "lifecycle rule" in node.log(), "the warning about versions")


def test_the_check_and_a_restore_tell_histories_behind_real_delete_markers_apart(nodes):
    s3 = LockedMinio(nodes)
    target, histories = s3.target("prod"), []
    for name in "old", "new":
        node = nodes.node(name, **target.options).start()
        point = ship(node, name)
        histories.append(Ctl(nodes, node).json(f"backup --check {target.flags}")["history"])
        node.stop()
    s3.mc("rm", "--recursive", "--force", f"s3/{BUCKET}/prod/{histories[0]}/")
    assert target.point() == point and len(spans_of(nodes, target)) == 1
    s3.mc("rm", "--recursive", "--force", f"s3/{BUCKET}/prod/{histories[1]}/")
    assert f"all files of {histories[1]} were deleted" in target.restore(status=64)[1]


@on_both
def test_parts_names_of_hosts_and_removal(nodes, server):
    s3 = server(nodes)
    target = s3.target(addressing_style="virtual")
    node = nodes.node(**target.options, backup_retention="4s").start()
    full = [put(node, n, os.urandom(1 << 20)) for n in range(20)][-1]
    wait_until(lambda: ship(node, "a") and spans_of(nodes, target, "--list")[0]["from"]["revision"] > full, "the end of old chains")
    last = wait_shipped(node)
    Ctl(nodes, node)(f"backup --check {target.flags}")
    assert metric_of(node, "backup_shipping_failures_total") == 0
    assert node.stop() == 0 and len(spans_of(nodes, target)) == 1 and target.point() == last
    assert "SignatureDoesNotMatch" in s3.target(aws_secret_access_key="wrong").restore(status=77)[1]


@on_both
def test_a_lost_site_comes_back_from_more_than_a_page_of_files_and_from_its_standby(nodes, server):
    target = server(nodes).target()
    cluster, standby = Holdfast(nodes, **target.options, backup_heartbeat="1s").members, target.standby(backup_interval=None).start()
    wait_shipped(*cluster)  # if the very first upload stalls, another node begins with a base of its own
    load = Load(nodes, cluster, "--rate", "2000", "--keys", "5000", "--value-size", "1", "--drain", "100")
    wait_until(lambda: sum(metric_of(node, "backup_shipped_files_total") for node in cluster) > 1050, "many files", 20 * PATIENCE)
    assert sum(metric_of(node, "backup_shipping_failures_total") for node in cluster) == 0
    promised = metric_of(cluster[0], "backup_point_revision")
    kill_those([pid for node in cluster for pid in node.pids()])
    load.process.terminate(), load.process.communicate()
    for node in cluster:
        shutil.rmtree(node.data)
    assert offline(standby, "--promote")[0] == 0
    restored, said = target.restore()
    revision = int(re.search(r"as of revision=(\d+)", said)[1])
    with open(load.history, encoding="ascii") as history:
        writes = sorted((int(made), key, value) for key, value, made in re.findall(r" ok put (\S+) (\S+) (\d+)", history.read()))
    # The target may also have the last writes, whose answers were lost.
    answered = {made for made, _, _ in writes}
    for node in restored.start(), standby:
        pages = [Api(node)(f"GET /v1/kv?limit=1000&prefix={thousand}") for thousand in {key[:-3] for _, key, _ in writes}]
        found = {r["key"]: (r["modify"], r["value"]) for page in pages for r in page["keys"]}
        for key, record in {key: (made, value) for made, key, value in writes if made <= revision}.items():
            assert found[key] == record or (found[key][0] > record[0] and found[key][0] not in answered)
    assert revision >= promised and [span["to"]["revision"] for span in spans_of(nodes, target)] == [revision]
    tell(f"{server.__name__}: {sum(made > revision for made in answered)} of {len(writes)} acknowledged writes were lost")


@on_both
def test_random_revisions_after_kills_and_an_outage_have_the_hashes_of_the_cluster(nodes, server):
    s3 = server(nodes)
    target, points = s3.target(), {}
    cluster = Holdfast(nodes, **target.options | {"backup_interval": None}, log_segment="4MiB", log_budget="32MiB", log_image_budget="4MiB")
    members = cluster.members
    wait_shipped(*members)
    load = Load(nodes, members, *"--rate 500 --keys 2000 --deletes 10 --tokens".split())

    def sample(seconds):
        for _ in range(10 * seconds):
            points.setdefault(*indexed_point_of(leader_of(members)))
            time.sleep(0.1)

    def kill_in_turn():
        for choose in shipper_of, leader_of:
            (victim := choose(members)).kill_all()
            sample(4), victim.start(), sample(2)

    kill_in_turn()
    before = metric_of(shipper_of(members), "backup_point_revision")
    s3.process.send_signal(signal.SIGSTOP)
    sample(3)
    for node in members:
        outrun_the_log(node)
    s3.process.send_signal(signal.SIGCONT)
    after = point_of(leader_of(members))[0]
    wait_until(lambda: sample(1) or metric_of(members[0], "backup_point_revision") > after, "the end of the gap", 2 * PATIENCE)
    assert not [node.id for node in members if GAP_PAUSE in node.log()]
    kill_in_turn(), load.stop(), wait_shipped(*members)
    first, second = spans_of(nodes, target, status=10)
    gap = range(first["to"]["revision"] + 1, second["from"]["revision"])
    assert gap.start > before and "there is a gap" in target.restore("--until", gap.start, status=65)[1]
    tell(f"{server.__name__}: the outage had the revisions {before + 1:.0f} to {after}, and the gap has {gap.start} to {gap[-1]}")
    revisions, compared = list({revision for revision, _ in points.values() if revision not in gap}), 0
    random.shuffle(revisions)
    while compared < 50:
        index, point = target.indexed_point("--until", revision := revisions.pop())
        # A delete of an absent key stores its token but makes no revision. So the sample may be of another entry of this revision.
        assert point[0] == revision and point == points.get(index, point)
        compared += index in points


def test_a_deleted_namespace_of_kubernetes_comes_back_behind_a_compaction(nodes):
    target = Minio(nodes).target("prod")
    cluster = Holdfast(nodes, **target.options)
    plane, ctl = ControlPlane(nodes, cluster.endpoints()), Ctl(nodes, *cluster.members)
    plane.start_controllers("--leader-elect=false")

    def objects(namespace):
        kinds = "deployments,replicasets,pods,services,secrets,configmaps"
        return plane.kubectl("-n", namespace, "get", kinds, "-o", "custom-columns=:kind,:metadata.name,:metadata.uid,:data")

    for name in "shop", "blog":
        plane.kubectl("create", "namespace", name)
        for what in "deployment web --image=web --replicas=3", "service clusterip web --tcp=80", "secret generic s --from-literal=a=b":
            plane.kubectl("-n", name, "create", *what.split())
    wait_until(lambda: all(objects(name).count("Pod ") == 3 for name in ("shop", "blog")), "the pods")
    shop, good = objects("shop"), point_of(cluster.leader())[0]
    plane.kubectl("delete", "namespace", "shop")
    plane.kubectl("-n", "blog", "create", "configmap", "later"), plane.kubectl("-n", "blog", "delete", "secret", "s")
    blog = objects("blog")
    ctl(f"compact {point_of(cluster.leader())[0]}")
    ctl(f"revert --prefix /registry/ --to {good} --dry-run", status=8)
    # Its garbage collector remembers the owners as deleted, and would delete the pods again.
    plane.controllers.terminate(), plane.controllers.wait(PATIENCE)
    said = ctl(f"revert --from {target.url} {target.flags} --to {good} --yes '/registry/*/shop/*' /registry/namespaces/shop").out
    plane.start_controllers("--leader-elect=false")
    plane.kubectl("-n", "shop", "scale", "deployment", "web", "--replicas=4")
    wait_until(lambda: objects("shop").count("Pod ") >= 4, "the controllers at work in the namespace")
    assert set(shop.splitlines()) < set(objects("shop").splitlines()) and objects("blog") == blog
    tell(said.splitlines()[-1])
