"""The continuous backup of three nodes, encrypted, with values that compress to half: what it costs, loses and takes to restore."""

import contextlib
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time

from machine import Cluster, cpu_seconds, show_machine
from nodes import BUILD, ROOT, kill_those, wait_until
from offline import offline
from s3_mock import BUCKET, S3
from shipping import Target, make_identity, put, wait_shipped
from under_load import Load, clock_us, metric_of, status

sys.path.append(os.path.join(ROOT, "tests", "compatibility"))

from s3_servers import Minio  # noqa: E402 (it is found by the line above)

SECONDS_MOST = 3600


@contextlib.contextmanager
def shipping_cluster(kind):
    """Yields the cluster, its target and MinIO. `kind` is none, directory, s3 or hanging."""
    cluster = Cluster()
    server = Minio(cluster.nodes) if kind in ("s3", "hanging") else None
    target = server.target() if server else Target(cluster.nodes, encrypted=True)
    cluster.options |= {} if kind == "none" else target.options | {"backup_interval": None}
    with cluster:
        if kind != "none":
            wait_shipped(*cluster.all)
        if kind == "hanging":
            server.process.send_signal(signal.SIGSTOP)
        yield cluster, target, server


def write(cluster, arguments):
    load = Load(cluster.nodes, cluster.all, *f"--noise --connections 64 --prefix k/ --timeout 30000 {arguments}".split(), history=False)
    load.process.wait(SECONDS_MOST)
    return load.finish()["writes"]


def bench_shipping(seconds, rounds):
    rates = {kind: [] for kind in ("none", "directory", "s3", "hanging")}
    for _ in range(rounds):
        for kind, found in rates.items():
            with shipping_cluster(kind) as (cluster, _, server):
                write(cluster, "--keys 100000 --duration 2")
                found.append(write(cluster, f"--keys 100000 --duration {seconds}")["per_second"])
                own, minio = sum(map(cpu_seconds, cluster.all)), cpu_seconds(server) if server else 0
                print(f"{kind}: {found[-1]:.0f} puts/s; processor time of the nodes {own:.1f} s, of MinIO {minio:.1f} s", flush=True)
    for kind, found in rates.items():
        print(f"{kind}: {statistics.median(found):.0f} puts/s, {statistics.median(found) / statistics.median(rates['none']):.2f} of none")


def time_restore(target, *more):
    node = target.nodes.node("restored", **target.keys)
    command = ["/usr/bin/time", "-f", "%e %M", *node.command(), "--restore", target.url, *more]
    done = subprocess.run(command, env=target.nodes.environment(), capture_output=True, text=True, timeout=SECONDS_MOST, check=True)
    shutil.rmtree(node.data)
    seconds, kib = done.stderr.split()[-2:]
    return f"{seconds} s and {int(kib) >> 10} MiB"


def bench_restore(entries, keys=400_000):
    """A restore begins with the newest base. For the second figure the later bases are removed, so that it applies all entries."""
    with shipping_cluster("directory") as (cluster, target, _):
        show_machine(cluster.nodes.directory)
        began = time.monotonic()
        write(cluster, f"--value-size 1024 --count {keys}")
        bases = target.files("base")
        write(cluster, f"--value-size 1024 --count {entries} --keys {keys}")
        took = time.monotonic() - began
        wait_shipped(*cluster.all)
        cluster.nodes.end_in_order()
        for node in cluster.all:
            shutil.rmtree(node.data)
        print(f"{keys} keys and {entries} entries were written in {took:.1f} s; the restore takes {time_restore(target)}", flush=True)
        for path in set(target.files("base")) - set(bases):
            path.unlink()
        print(f"with all entries it takes {time_restore(target)}")


def bench_deltas():
    """The deltas are a second apart. The second restore goes to the time of the 1,000th, so it also reads later ones."""
    for count in 2000, 20000:
        with Cluster(1) as cluster, S3() as s3:
            target = Target(cluster.nodes, f"s3://{BUCKET}", s3.credentials(), encrypted=True)
            subprocess.run([f"{BUILD}/tests/bench/deltas", target.path, str(count), target.options["backup_recipients"]], check=True)
            s3.objects = {str(path.relative_to(target.path)): path.read_bytes() for path in target.files("*")}
            s3.delay, s3.page = 0.03, 1000
            for goal, more in ("the newest point", []), ("an early time", ["--until", f"{count - 1000}s"]):
                s3.counts.clear()
                print(f"{count} deltas, to {goal}: {time_restore(target, *more)}; {s3.counts['get']} reads, {s3.counts['list']} lists, "
                      f"{s3.most['requests']} at once", flush=True)


def bench_disaster(seconds):
    with shipping_cluster("s3") as (cluster, target, _):
        standby = target.standby(backup_interval=None).start()
        wait_until(lambda: metric_of(standby, "standby_revision"))
        load, lags, end = Load(cluster.nodes, cluster.all, "--rate", "2000", "--drain", "100"), [], time.monotonic() + seconds
        while (began := time.monotonic()) < end:
            revision = status(cluster.all[0])["revision"]
            wait_until(lambda: metric_of(standby, "standby_revision") >= revision)
            lags.append(time.monotonic() - began)
            time.sleep(len(lags) * 0.37 % 1)
        kill_those([pid for node in cluster.all for pid in node.pids()])
        killed_us, began = clock_us(), time.monotonic()
        load.process.terminate()
        code, said = offline(standby, "--promote")
        assert code == 0 and put(standby, "new"), said
        print(f"the standby lags by {max(lags):.1f} s at most, and serves {time.monotonic() - began:.1f} s after the command")
        load.process.communicate()
        revision = target.point()[0]
        with open(load.history, encoding="ascii") as history:
            lost = [int(at) for at, made in re.findall(r"(?m)^(\d+) \d+ ok put \S+ \S+ (\d+)", history.read()) if int(made) > revision]
        print(f"{len(lost)} acknowledged writes of the last {(killed_us - min(lost, default=killed_us)) / 1e6:.2f} s are lost")


def bench_away(deltas=2000):
    """Once with a base behind the deltas, and once without it."""
    with S3() as s3, Cluster(1) as cluster:
        target = Target(cluster.nodes, f"s3://{BUCKET}", s3.credentials(), encrypted=True)
        primary = cluster.nodes.node("primary", **target.options).start()
        put(primary, "k")
        standbys = [target.standby(backup_interval=None).start() for _ in range(2)]
        for standby in standbys:
            wait_until(lambda standby=standby: metric_of(standby, "standby_revision"))
            standby.stop()
        while sum("/delta/" in key for key in list(s3.objects)) < deltas:
            put(primary, "k")
            time.sleep(0.03)
        primary.stop()
        primary.options["backup-recipients"] += "," + make_identity(target.path / "second.key")[1]
        primary.start().wait_log("shipped a new full backup")
        primary.stop()
        s3.delay, s3.page = 0.03, 1000
        for standby, what in zip(standbys, ("and a new base", "alone")):
            before, began = s3.counts["get"] + s3.counts["list"], time.monotonic()
            code, said = offline(standby.start(), "--promote", "--force")
            assert code == 0, said
            took, requests = time.monotonic() - began, s3.counts["get"] + s3.counts["list"] - before
            print(f"{deltas} deltas {what}: started and promoted in {took:.1f} s, with {requests} requests\n{said}", flush=True)
            for key in sorted(key for key in s3.objects if "/base/" in key)[1:]:
                s3.store(key, None)
