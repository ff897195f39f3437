"""Today's programs go on with the directory that an earlier `holdfastctl init` has written, and with the cluster that it has founded."""

import os
import shutil

from either import SMALL, Node, requires, run
from nodes import port_of
from verdict import unless

HOST = "127.0.0.1"


def ctl(build, line, client=None):
    status, out, err = run([build.ctl, *line.split()], env={"HOLDFAST_CONFIG": f"{client}/client.conf"} if client else None)
    assert status == 0, f"holdfastctl {line}: {err}"
    return out.strip()


def test_a_directory_of_init(old, new, verdict, nodes):
    requires(old.has("holdfastctl init"))
    node = Node(nodes, HOST)

    def restart(build):
        if node.is_running():
            node.stop()
        node.start(build, [build.holdfastd, "-c", os.path.abspath(f"prod/{HOST}/holdfast.conf"), "--data", node.data, *SMALL])
        ctl(build, "wait-ready --cluster", "first-admin")

    def probe(name, build, client):
        value = ctl(build, "get kept", client)
        verdict.probe(f"init: {name}", unless(value == "red", f"the key has {value!r}"))

    ctl(old, f"init prod {HOST} --http-port {port_of(node.http)} --peer-port {port_of(node.peer)}")
    shutil.copytree("prod/admin", "first-admin")
    restart(old)
    ctl(old, "put kept red", "first-admin")
    restart(new)
    probe("the node starts with its old files, and the admin's still work", new, "first-admin")
    ctl(new, "cert renew prod")
    ctl(new, "cert client prod shop")
    restart(new)
    ctl(new, "cert check prod")
    probe("the old client trusts a renewed certificate", old, "first-admin")
    ctl(new, "access set shop --certificate-name urn:holdfast:client:shop read:kept", "prod/admin")
    probe("the old CA issues a new client", new, "prod/shop")
