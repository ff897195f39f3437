#ifndef WORKER_REPLICA_STATE_SCRUBBER_H
#define WORKER_REPLICA_STATE_SCRUBBER_H

#include "worker/replica/base/context.h"

/*
 * Decides when the state is scrubbed (worker/kv/scrub.h): after every start, after an error of the disk, and
 * options.scrub after the last scrub has ended. The steps take a tenth of the state lane's time. Damage ends the node like any
 * other damage of the state.
 */
void scrubber_init(struct replica *r);
void scrubber_fini(struct replica *r);

/* Call it once a turn. */
void scrubber_turn(struct replica *r);
struct instant scrubber_deadline(const struct replica *r);

#endif
