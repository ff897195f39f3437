#ifndef CTL_ETCD_COPY_H
#define CTL_ETCD_COPY_H

#include "build/etcd.pb-c.h"
#include "common/buf.h"
#include "worker/kv/builder.h"

/*
 * Checks the records, events and leases that etcd sends, and puts them into a builder. Each function returns the error of the
 * builder, or else ERR_BAD_REQUEST for something that Holdfast cannot hold or that is malformed. It then appends a sentence to `why`.
 */
struct copy {
	struct builder *builder;
	int64_t revision; /* all events up to this one are applied */
	int64_t needed; /* the copy has something of this revision, so it is no snapshot of an earlier one */
	bool amid; /* the present watch has sent a part of the next revision */
	uint64_t bytes; /* of the keys and values that it was given */
	struct buf why;
};

enum err copy_record(struct copy *c, const Etcd__KeyValue *record);
/* Takes a piece of a response to a watch of all keys. ERR_COMPACTED: events are lost. */
enum err copy_events(struct copy *c, const Etcd__WatchResponse *response, bool last);
/* Can Holdfast hold this lease, as one of `count`? */
enum err copy_check_lease(struct copy *c, int64_t id, uint64_t count);
enum err copy_lease(struct copy *c, int64_t id, int64_t ttl_s);

#endif
