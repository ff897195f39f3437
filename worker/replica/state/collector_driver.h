#ifndef WORKER_REPLICA_STATE_COLLECTOR_DRIVER_H
#define WORKER_REPLICA_STATE_COLLECTOR_DRIVER_H

#include "worker/replica/base/context.h"

/*
 * Runs the collector of the value files (worker/kv/values/collector.h) in steps on the state lane, and removes the files that it has
 * dropped on the maintenance lane. When disk space gets short, the window gives up the files that only it needs.
 */
void collection_init(struct replica *r);
void collection_fini(struct replica *r);

/* Call it once a turn. */
void collection_turn(struct replica *r);
struct instant collection_deadline(const struct replica *r);
/* The collector has work that no entry has caused. */
void collection_wake(struct replica *r);

/* The B-tree and the value files on disk, as of the collector's last step; zeros before its first. */
struct state_size {
	uint64_t bytes;
	uint64_t used_bytes; /* without the garbage in value files */
	uint64_t value_bytes; /* of the live values alone */
};
struct state_size collection_state_size(const struct replica *r);
/* Likewise, the retired value files and the archive. */
uint64_t collection_window_bytes(const struct replica *r);

#endif
