#ifndef WORKER_REPLICA_SNAPSHOT_PRESENT_H
#define WORKER_REPLICA_SNAPSHOT_PRESENT_H

#include "worker/replica/base/context.h"

/*
 * Finds the cluster's present for a heartbeat of the continuous backup, without an entry in the log. Writes are dated by the leader, so it
 * first asks for the leader's clock. Then a read index shows that a majority still had that leader, or covers the writes of the next one.
 */
struct present {
	uint64_t index; /* this node has applied it; 0: the present is not known */
	uint64_t wall_ms; /* no later entry was dated at or before it. */
};

void present_init(struct replica *r);

/* Call it with each report of the shipper, which keeps the time. Returns each present once. */
struct present present_take(struct replica *r, bool is_wanted);
/* Then the shipper's next message to the leader must ask for it. */
bool present_needs_clock(const struct replica *r);
void present_tell_clock(struct replica *r, uint64_t to);
void on_clock(struct replica *r, uint64_t from, const struct peer_clock *m);

/* Call it before raft runs. Asks for a read index once the leader's clock has come. */
void present_question(struct replica *r);
void present_read_done(struct replica *r, const struct raft_read_done *done);

#endif
