#include <assert.h>
#include <stdlib.h>

#include "tests/fuzz/common/fuzz.h"
#include "worker/consensus/joining/initial_cluster.h"
#include "worker/raft/config.h"

/* Any text as [etcd] initial_cluster of the node n1: it is refused with a reason, or gives a configuration that has this node. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char id[] = "n1", urls[] = "http://h:1", token[] = "t";
	struct conf c = { .node_id = id,
		.etcd_peer_urls = urls,
		.etcd_initial_cluster_token = token,
		.etcd_initial_cluster = bytes_dup_text(bytes_of(data, size)) };
	struct initial_cluster initial;
	struct raft_config config;
	struct buf why = { 0 };
	struct raft_member own;

	if (initial_cluster_parse(&c, &initial, &why)) {
		bool found = raft_config_get(&config, 1, initial.members) &&
			     raft_config_find_listed(&config, initial.member_id, &own);

		assert(found && bytes_equal(own.id, bytes_text(id)) &&
		       config.quorum.incoming.count == config.count);
		raft_config_free(&config);
	}
	assert((initial.members == NULL) == (why.size > 0));
	blob_unref(initial.members);
	free(c.etcd_initial_cluster);
	buf_free(&why);
	return 0;
}
