#ifndef WORKER_REPLICA_APPLY_H
#define WORKER_REPLICA_APPLY_H

#include "worker/replica/base/context.h"

/*
 * The state lane applies committed entries in order. All entries of a turn are committed in one transaction, together
 * with the applied index. The lane also answers reads (requests/reads.c) and reads slices of an image
 * (state/scan.c).
 */
void apply_init(struct replica *r);
void apply_fini(struct replica *r);
/* Commits what a turn of the state lane has applied; called by the lane (work_lane_new()). */
enum err apply_finish(struct replica *r);

/* Submits the committed entries to the state lane, as far as the disk has space for them. The others wait. */
void apply_committed(struct replica *r, const struct raft_ready *rd);
/* Call it once a turn. Submits waiting entries that fit now. */
void apply_resume(struct replica *r);
/* State and log on disk have been replaced by an image: entries submitted from now on are applied to that state. */
void apply_image(struct replica *r);
/* Asks for a checkpoint of the state. How soon depends on the volume applied and on the log's length. */
void apply_want_checkpoint(struct replica *r);

#endif
