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
	/* The newest revision of any copied record. The copy is consistent only once `revision` has reached it. */
	int64_t needed;
	bool amid; /* the current watch has sent some events of `revision` + 1, but not all */
	uint64_t bytes; /* of all keys and values that etcd has sent */
	uint64_t orphans; /* keys that etcd keeps although it lacks their lease */
	struct buf why;
};

enum err copy_record(struct copy *c, const Etcd__KeyValue *record);
/* Applies a piece of a response to a watch of all keys. ERR_COMPACTED: events are lost. */
enum err copy_events(struct copy *c, const Etcd__WatchResponse *response, bool last);
/* Can Holdfast hold this lease, as one of `count`? */
enum err copy_check_lease(struct copy *c, int64_t id, uint64_t count);
enum err copy_lease(struct copy *c, int64_t id, int64_t ttl_s);

#endif
