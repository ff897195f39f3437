#ifndef WORKER_REPLICA_REQUESTS_PAST_BACKFILLER_H
#define WORKER_REPLICA_REQUESTS_PAST_BACKFILLER_H

#include "worker/replica/base/context.h"

/*
 * Fetches the past that this node lacks from the other members, in the background (worker/kv/history/backfill.h). It alternates
 * between a step on the state lane and a read, which finds its member as any read of the past does (past_ask.h). The archiver
 * writes the segments. While nobody has more, or the window has no room, it tries again ever more rarely.
 */
void backfiller_init(struct replica *r);
void backfiller_fini(struct replica *r);

/* Call it once a turn, before requests are routed. */
void backfiller_turn(struct replica *r);
struct instant backfiller_deadline(const struct replica *r);

#endif
