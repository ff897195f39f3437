"""Watches and ranges at the very revision of a compaction. tests/unit/worker/replica/requests/watch_test.c has the race without chance."""

import pytest
from etcd3 import etcdrpc
from etcd_streams_test import Watches, connect
from nodes import PATIENCE


def put(kv):
    return kv.Put(etcdrpc.PutRequest(key=b"k", value=b"v"), PATIENCE).header.revision


def first_response(channel, revision):
    with Watches(channel, None) as watches:
        assert not watches.create(b"k", start_revision=revision).canceled
        return next(watches)


@pytest.mark.parametrize("members", [1, 3])
def test_a_watch_and_a_range_race_the_compaction_of_their_revision(nodes, members):
    cluster = nodes.cluster(members)
    for node in cluster:
        with connect(cluster[0]) as writer, connect(node) as reader:
            kv = etcdrpc.KVStub(writer)
            for _ in range(300 // members):
                revision = put(kv)
                with Watches(reader, None) as watches:
                    compaction = kv.Compact.future(etcdrpc.CompactionRequest(revision=revision), PATIENCE)
                    found = etcdrpc.KVStub(reader).Range.future(etcdrpc.RangeRequest(key=b"k", revision=revision), PATIENCE)
                    watches.create(b"k", start_revision=revision)
                    response = next(watches)
                assert response.compact_revision == 0 and response.events[0].kv.mod_revision == revision
                assert found.result().kvs[0].mod_revision == revision and compaction.result()


def test_a_watch_can_start_at_the_compact_revision_that_it_is_told(nodes):
    node = nodes.node().start()
    with connect(node) as channel:
        kv = etcdrpc.KVStub(channel)
        revisions = [put(kv) for _ in range(4)]
        for compacted in revisions:
            kv.Compact(etcdrpc.CompactionRequest(revision=compacted), PATIENCE)
            assert [first_response(channel, start).compact_revision for start in range(1, compacted)] == [compacted] * (compacted - 1)
            assert first_response(channel, compacted).events[0].kv.mod_revision == compacted
        etcdrpc.MaintenanceStub(channel).Defragment(etcdrpc.DefragmentRequest(), PATIENCE)
    node.stop()
    with connect(node.start()) as channel:
        assert first_response(channel, revisions[-1]).events[0].kv.mod_revision == revisions[-1]
