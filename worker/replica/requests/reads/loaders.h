#ifndef WORKER_REPLICA_REQUESTS_READS_LOADERS_H
#define WORKER_REPLICA_REQUESTS_READS_LOADERS_H

#include "worker/kv/read.h"
#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * The load lanes read the values of large results and check them, so that the state lane only finds their stubs
 * (docs/decisions/0076). They never wait for the device: the fetch lane adds the values that were not cached. If a value cannot be read or is
 * not right, the read is queued again, and the state lane reads all its values.
 *
 * Such a read stays in STAGE_READING.
 */

/* Gets the complete result of a read, and borrows it. */
typedef void loaded_handler(struct replica *r, struct pending *p, struct bytes result);

/* May this read leave placeholders in its result? Not while the load lanes have enough to do, because nothing else bounds their results. */
bool loaders_accept(struct replica *r, const struct pending *p);
/* Takes the draft. `done` is called on the loop, unless the read has ended or is queued again. */
void loaders_submit(struct replica *r, const struct pending *p, struct kv_draft *draft, loaded_handler *done);

#endif
