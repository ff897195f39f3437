#ifndef WORKER_REPLICA_REQUESTS_THROTTLE_H
#define WORKER_REPLICA_REQUESTS_THROTTLE_H

#include "worker/replica/base/context.h"

/*
 * Slows down writes while the log exceeds its budget and the extra budget for images (log/compaction.h). The
 * leader proposes writes at a rate that falls as the log grows, so that the image or checkpoint that prevents
 * compaction can finish. Writes wait in order and are not refused unless their time runs out. This node's own writes
 * wait in STAGE_HELD, forwarded ones in a separate list.
 */
void throttle_init(struct replica *r);
void throttle_fini(struct replica *r);
/* Must this leader queue new writes? */
bool throttle_holds(const struct replica *r);
/* Queues a write that another node has forwarded. It is refused when `left` is over. False if too many are queued
 * already. */
bool throttle_hold_forward(struct replica *r, uint64_t from, const struct peer_forward *m, struct span left);
/* Call it once a turn. Begins or ends throttling, and proposes the writes that may go on. */
void throttle_turn(struct replica *r);
/* A former leader drops the forwarded writes that it holds: their origins send them to the next leader. */
void throttle_leader_changed(struct replica *r);
/* Are writes being slowed now? */
bool throttle_is_on(const struct replica *r);
/* Counts a write that is queued. */
void throttle_note_held(struct replica *r);
struct instant throttle_deadline(const struct replica *r);

#endif
