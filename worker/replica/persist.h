#ifndef WORKER_REPLICA_PERSIST_H
#define WORKER_REPLICA_PERSIST_H

#include "worker/replica/base/context.h"

/*
 * The log lane appends entries and syncs them. Writes that queue up during a sync share the next one (group commit).
 * A promise of raft is sent when its ticket is durable.
 */
void persist_init(struct replica *r);
void persist_fini(struct replica *r);
/* Syncs what a turn of the log lane has appended; called by the lane (work_lane_new()). */
enum err persist_finish(struct replica *r);

/* Submits what raft wants to be durable. */
void persist_ready(struct replica *r, const struct raft_ready *rd);
/* Sends rd's promises when its ticket is durable, which may be at once. */
void persist_promises(struct replica *r, const struct raft_ready *rd);
/* Reads entries for a follower that needs older ones than raft keeps in memory. */
void persist_fetch(struct replica *r, const struct raft_fetch *fetch);
void send_messages(struct replica *r, const struct raft_message *messages, size_t count);

/* Tells raft about the sync that is under way (raft_set_sync()), and logs a disk that is slow or hangs. */
void persist_tick(struct replica *r);
struct instant persist_deadline(const struct replica *r);

#endif
