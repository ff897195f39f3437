#include "worker/consensus/joining/etcd_outline.h"

#include <sys/param.h>

#define OUTLINE_PAIR_BYTES (2 * sizeof(uint64_t))

struct takeover etcd_outline_files(const struct etcd_load *l, struct buf *outline)
{
	const struct etcd_directory *d = l->directory;
	struct takeover t = { .own.applied = l->index,
		.has_data = l->digests[0].revision > 1 || (d != NULL && d->has_more),
		.written_by = l->cluster,
		.may_undo_restore = l->is_own };

	for (size_t i = 0; i < TAKEOVER_DIGESTS; i++) {
		wire_put_u64(outline, l->digests[i].revision);
		wire_put_u64(outline, l->digests[i].sum);
	}
	if (d != NULL) {
		const struct wal_position committed =
		    etcd_wal_position(&d->wal, MAX(d->wal.commit, d->consistent_index));

		t.committed = (struct raft_pos){ committed.term, committed.index };
		etcd_wal_put_terms(
		    &d->wal, TAKEOVER_OUTLINE_BYTES_MAX / OUTLINE_PAIR_BYTES - TAKEOVER_DIGESTS, outline);
	}
	t.own.outline = buf_bytes(outline);
	return t;
}
