#include "worker/api/etcd/keys/watch_request.h"

/* The time between progress marks that the client does not get. They keep the position in the window. */
#define SILENT_MARK_MS 10000

static bool parse_watched_keys(const Etcd__WatchCreateRequest *q, struct kv_keys *keys, struct buf *why)
{
	const struct bytes zero = bytes_of("", 1), end = proto_bytes(q->range_end);

	keys->scope = end.size == 0 ? SCOPE_KEY : SCOPE_INTERVAL;
	keys->key = q->key.len == 0 ? zero : proto_bytes(q->key);
	keys->to = bytes_equal(end, zero) ? bytes_text("") : end;
	if (keys->to.size > 0 && bytes_compare(keys->key, keys->to) >= 0)
		buf_append_text(why, "mvcc: watcher range is empty");
	else if (keys->key.size > KV_KEY_BYTES_MAX || keys->to.size > KV_KEY_BYTES_MAX)
		etcd_fail_with(why, GRPC_INVALID_ARGUMENT,
		    "a key of the watch has more than %d bytes, the limit", KV_KEY_BYTES_MAX);
	return why->size == 0;
}

static uint8_t flags_of_watch_request(const Etcd__WatchCreateRequest *q)
{
	unsigned flags = WATCH_PUTS | WATCH_DELETES | WATCH_AT_COMPACTION | (q->prev_kv ? WATCH_PREVIOUS : 0);

	for (size_t i = 0; i < q->n_filters; i++)
		if (q->filters[i] == ETCD__FILTER__NOPUT)
			flags &= ~(unsigned)WATCH_PUTS;
		else if (q->filters[i] == ETCD__FILTER__NODELETE)
			flags &= ~(unsigned)WATCH_DELETES;
	return (uint8_t)flags;
}

bool watch_request_parse(const Etcd__WatchCreateRequest *q, uint32_t progress_ms, struct operation *op)
{
	struct kv_watch wants = { .flags = flags_of_watch_request(q),
		.progress_ms = q->progress_notify ? progress_ms : SILENT_MARK_MS };
	struct kv_keys keys;

	if (q->start_revision < 0) {
		etcd_fail(&op->why, ETCD_COMPACTED);
		return false;
	}
	if (!parse_watched_keys(q, &keys, &op->why))
		return false;
	/* A position is the revision before the start, but 0 means the present. Revision 1 has no events. */
	wants.revision = (uint64_t)(q->start_revision > 1 ? q->start_revision - 1 : q->start_revision);
	kv_keys_put(&op->key, &keys);
	wants.keys = buf_bytes(&op->key);
	op->kind = REQUEST_WATCH;
	kv_watch_put(&op->txn, &wants);
	return true;
}
