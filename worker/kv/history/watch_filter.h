#ifndef WORKER_KV_HISTORY_WATCH_FILTER_H
#define WORKER_KV_HISTORY_WATCH_FILTER_H

#include "worker/kv/table/range.h"

/* The ranges of one watch, sorted, so that a key is tested in logarithmic time. Zeroed memory is a filter that admits all keys. */
struct watch_filter {
	struct filter_range *ranges;
	size_t count;
};

/* Borrows the encoded kv_keys, which must be valid. */
void watch_filter_init(struct watch_filter *f, struct bytes keys, size_t count);
void watch_filter_fini(struct watch_filter *f);
bool watch_filter_admits(const struct watch_filter *f, struct bytes key);

#endif
