"""holdfastd --restore names a file that is no backup."""

from ctl_import_test import ETCD_SNAPSHOT, FOREIGN
from offline import offline


def test_a_foreign_file_is_named(nodes):
    node = nodes.node()
    named = {ETCD_SNAPSHOT: "a snapshot of etcd", b'{"error":"no leader is known"}': "it is JSON"}
    for content, name in (dict.fromkeys(FOREIGN, "another format") | named).items():
        status, message = offline(node, "--restore", "-", text=content)
        assert status == 65 and name in message
        assert ("cannot be restored" if content == ETCD_SNAPSHOT else "a Holdfast backup") in message
