#ifndef WORKER_REPLICA_REQUESTS_READS_FETCHES_H
#define WORKER_REPLICA_REQUESTS_READS_FETCHES_H

#include "worker/replica/base/context.h"
#include "worker/replica/state/state.h"

/*
 * Reads whose values or pages of the archive are not in the page cache wait for the device on the fetch lane, so that the state lane goes on with
 * writes and other reads (docs/decisions/0049). The device reads all of them at the same time.
 *
 * Such a read stays in STAGE_READING. Afterwards it is queued again, and repeats its slice.
 */

/* Takes the fetches of a batch that has come back from the state lane, and gives them to the fetch lane. */
void fetches_submit(struct replica *r, struct read_batch *batch);
/* Frees what still waits for the lane. */
void fetches_fini(struct replica *r);

#endif
