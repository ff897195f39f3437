#ifndef WORKER_REPLICA_APPLY_H
#define WORKER_REPLICA_APPLY_H

#include "worker/replica/base/context.h"

/* Passes committed entries and installed images to the state (state/applier.h), and the results to the parts that wait for them. */
void apply_init(struct replica *r);
void apply_fini(struct replica *r);

/* Submits the committed entries to the state lane, as far as the disk has space for them. The others wait. */
void apply_committed(struct replica *r, const struct raft_ready *rd);
/* Call it once a turn. Submits waiting entries that fit now. */
void apply_resume(struct replica *r);
/* State and log on disk have been replaced by an image: entries submitted from now on are applied to that state. */
void apply_image(struct replica *r);

#endif
