"""Acts of maintenance: compaction, defragmentation, alarms, checks, snapshot and restore."""

import json
import os
import shutil

from acts.members import restart_one
from etcd_users import b64


def compact(s):
    """Revisions differ, because a client may repeat a write. So they are counted from the present one."""
    now = int(s.must("kv/range", key=b64("a"))["header"]["revision"])
    commands = [["compact", str(now), *["--physical"] * s.dice.randrange(2)], ["get", "a", f"--rev={now - 1}"],
                ["get", "a", f"--rev={now}"], ["compact", str(now + s.dice.choice([-1, 0, 1000]))]]
    s.note("compact", [s.cluster.etcdctl(*command).replace(f"revision {now}", "revision NOW") for command in commands])


def defragment(s):
    """One member at a time, because etcd may not yet know a simple token that another member has just made."""
    s.note("defrag", [s.cluster.etcdctl("defrag", at=[member]) for member in s.cluster.members])


def alarm(s):
    """etcdctl cannot raise one."""
    member = s.dice.choice(s.cluster.members)
    s.must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=str(int(s.cluster.ids[member.id], 16)))
    s.cluster.settle()
    s.note(f"raise NOSPACE for {member.id}", [s.cluster.etcdctl("alarm", "list", at=[s.dice.choice(s.cluster.members)]), health(s)])
    s.dice.choice([compact, defragment, restart_one])(s)
    s.note("alarm disarm", [s.cluster.etcdctl("alarm", "disarm"), s.cluster.etcdctl("alarm", "list")])


def health(s, **how):
    return sorted(s.cluster.etcdctl("endpoint", "health", **how).splitlines())


def check(s):
    """What a probe or a cron job asks, also as a caller without rights."""
    cluster = s.cluster
    printed = {"health": health(s), "health without a user": health(s, user=""), "auth": cluster.etcdctl("auth", "status").split("\n")[0]}
    if cluster.tls:
        printed["health with a stranger's certificate"] = health(s, user="", certificate=cluster.tls.issue("probe"))
    printed["auth status without a user"] = cluster.etcdctl("auth", "status", user="").split("\n")[0]
    if s.auth:
        printed["compaction by app"] = cluster.etcdctl("compact", "1000000", user=f"app:{s.passwords['app']}")
    printed["hashes"] = len({cluster.as_root(member, "maintenance/hashkv").get("hash") for member in cluster.members})
    statuses = [cluster.call(member, "maintenance/status") for member in cluster.members]
    printed["errors"] = json.dumps([status.get("errors") for status in statuses])
    s.note("check the members", printed)


def save_and_restore(s):
    """The event after the snapshot is lost. The clients are stopped for the restore, as etcd's manual demands."""
    cluster, path = s.cluster, os.path.join(s.cluster.nodes.directory, "snapshot.db")
    marks, printed = s.marks, cluster.etcdctl("snapshot", "save", path, at=[s.dice.choice(cluster.members)])
    s.note("snapshot save", printed)
    s.stop_clients()
    for member in cluster.members:
        member.kill_all()
        shutil.rmtree(member.data)
    printed = [cluster.etcdctl("snapshot", "restore", path, *cluster.identity_of(member), at=[member]) for member in cluster.members]
    s.marks = marks
    cluster.start(*cluster.members)
    s.restart_clients()
    s.note("snapshot restore", printed, restarted=True)
