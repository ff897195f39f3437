"""Clusters with a continuous backup, and restores of it."""

import glob
import itertools
import json
import pathlib
import re
import shutil
import subprocess

import requests

from nodes import PATIENCE, bearer, wait_until
from offline import offline
from under_load import leader_of, metric_of, status

numbers = itertools.count()


class Target:
    """A directory, or with `url` and the text of `credentials` a bucket."""

    def __init__(self, nodes, url=None, credentials=None, encrypted=False):
        self.nodes, self.path = nodes, pathlib.Path(nodes.directory, f"target{next(numbers)}")
        self.path.mkdir()
        self.url, self.keys = url or str(self.path), {}
        self.options = {"backup_target": self.url, "backup_interval": "100ms"}
        if credentials:
            self.options["credentials"] = self.keys["credentials"] = private_file(self.path.with_suffix(".s3"), credentials)
        if encrypted:
            self.keys["identity"], self.options["backup_recipients"] = make_identity(self.path.with_suffix(".key"))

    @property
    def flags(self):
        return " ".join(f"--{name} {path}" for name, path in self.keys.items())

    def files(self, kind):
        # A pruning removes folders, and Path.glob() fails on one that vanishes.
        return sorted(self.path / name for name in glob.glob(f"*/{kind}/**/*.zst*", root_dir=self.path, recursive=True))

    def lose_history(self):
        """Takes its only history away in one step, because a shipper may be writing into it."""
        (history,) = self.path.iterdir()
        history.rename(self.path.with_name(f"lost{next(numbers)}"))

    def restore(self, *more, history="", status=0):
        """(a node that has not been started, what the restore has said)"""
        node = self.nodes.node(f"r{next(numbers)}", **self.keys)
        code, said = offline(node, "--restore", f"{self.url}/{history}", *map(str, more))
        assert code == status, said
        return node, said

    def indexed_point(self, *more, **how):
        """(the log index, (the revision, the state hash)) to which a restore leads"""
        node, said = self.restore(*more, **how)
        shutil.rmtree(node.data)
        index, state_hash = re.search(r"index=(\d+) hash=(\w+)", said).groups()
        return int(index), (int(re.search(r"as of revision=(\d+)", said)[1]), state_hash)

    def point(self, *more, **how):
        return self.indexed_point(*more, **how)[1]

    def standby(self, **options):
        return self.nodes.node(f"s{next(numbers)}", **{"backup_follow": self.url, "backup_interval": "100ms"} | self.keys | options)


def private_file(path, text):
    path.touch(0o600)
    path.write_text(text)
    return path


def make_identity(path):
    """(its file, its recipient)"""
    subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    return path, re.search(r"age1\w+", path.read_text())[0]


def put(node, key, value="v"):
    answer = requests.put(f"{node.url}/v1/kv/{key}", data=value, headers=bearer(), timeout=PATIENCE)
    answer.raise_for_status()
    return answer.json()["revision"]


def indexed_point_of(node):
    now = status(node)
    return now["applied"], (now["revision"], now["hash"])


def point_of(node):
    return indexed_point_of(node)[1]


def awaits_record(now):
    """That entry follows the first base, and changes the hash within a revision. Earlier feature levels have none."""
    return now.get("backup", "continuous") != "continuous"


def wait_shipped(*cluster):
    """Returns the present point, once the target has it."""
    leader, applied = leader_of(cluster), max(now["applied"] for now in map(status, cluster) if now)
    # A follower may apply a write, and answer it, before the leader does.
    wait_until(lambda: status(leader)["applied"] >= applied)
    wait_until(lambda: not awaits_record(status(leader)), "the backup's record")
    records = "backup" in status(leader)
    index, point = indexed_point_of(leader)
    wait_until(lambda: metric_of(leader, "backup_point_revision") == point[0], f"revision {point[0]} on the target")
    wait_until(lambda: not records or metric_of(leader, "backup_point_index") >= index, f"index {index} on the target")
    # The first entries of a new cluster change the hash within revision 1.
    return point_of(leader) if point[0] == 1 else point


def ship(node, key, value="v"):
    """The record of the backup comes first, so that a restore to the revision of this write has the returned hash."""
    if awaits_record(status(node)) or not status(node)["cluster"]:
        requests.delete(f"{node.url}/v1/kv/absent", headers=bearer(), timeout=PATIENCE)  # a lone node founds its cluster for a write
        wait_until(lambda: (now := status(node))["applied"] > 1 and not awaits_record(now), "the backup's record")
    put(node, key, value)
    return wait_shipped(node)


def findings(ctl, flags=""):
    """The codes of what doctor finds. It writes nothing, and a busy machine may make it find a problem."""
    process = ctl.start(f"-o json doctor --read-only {flags}")
    return {finding["code"] for finding in json.loads(process.communicate(timeout=2 * PATIENCE)[0])["findings"]}


def wait_followed(standby, point):
    wait_until(lambda: metric_of(standby, "standby_revision") == point[0], f"revision {point[0]} on the standby")
    return standby


def promote(standby, *more, status=0):
    code, said = offline(standby, "--promote", *more)
    assert code == status, said
    return said


def history_of(node, timeline=1):
    return f"{status(node)['cluster']}-{timeline}"


def copy_data(node, to):
    """Of a node that has stopped, or is frozen."""
    shutil.copytree(node.data, to, symlinks=True, ignore=shutil.ignore_patterns("*.sock"))


def shipper_of(cluster):
    def find():
        shippers = [node for node in cluster if metric_of(node, "backup_shipping")]
        return len(shippers) == 1 and shippers[0]

    return wait_until(find, "exactly one shipper")


def outrun_the_log(node, follower=None):
    """Writes until the log has lost all that it has now. The node `follower` keeps up with each write."""
    last = status(node)["applied"]

    def has_moved_on():
        revision = put(node, "ballast", b"x" * (1 << 20))
        wait_until(lambda: not follower or point_of(follower)[0] >= revision)
        return status(node)["first"] > last + 2

    wait_until(has_moved_on, "a compaction of the log", 4 * PATIENCE)


SHORT_LOG = {"log_segment": "1MiB", "log_budget": "4MiB", "log_image_budget": "1MiB"}
GAP_PAUSE = "is leaving the continuous backup to the other nodes"  # in the log
