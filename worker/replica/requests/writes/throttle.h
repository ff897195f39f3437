#ifndef WORKER_REPLICA_REQUESTS_WRITES_THROTTLE_H
#define WORKER_REPLICA_REQUESTS_WRITES_THROTTLE_H

#include "worker/replica/base/context.h"

/*
 * Slows down writes while the log exceeds its budget and the extra budget for images (log/compaction.h). The
 * leader proposes writes at a rate that falls as the log grows, so that the image or checkpoint that prevents
 * compaction can finish. This file decides the rate; the writes wait in write_turns.h.
 */
void throttle_init(struct replica *r);
/* Call it once a turn, before requests are routed. Begins or ends throttling. */
void throttle_turn(struct replica *r);
/* Are writes being slowed now? */
bool throttle_is_on(const struct replica *r);
/* May a write be proposed now? It may be of any size: otherwise one larger than the refill would wait forever. */
bool throttle_admits(const struct replica *r);
/* A write of this size was proposed. */
void throttle_spend(struct replica *r, size_t bytes);
/* Counts a write that is queued. */
void throttle_note_held(struct replica *r);
/* When writes that wait should be tried again; INSTANT_NEVER while they are not slowed. */
struct instant throttle_refill_at(const struct replica *r);

#endif
