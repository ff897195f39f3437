#ifndef WORKER_REPLICA_REQUESTS_FETCHES_H
#define WORKER_REPLICA_REQUESTS_FETCHES_H

#include "worker/kv/values/value_files.h"
#include "worker/replica/base/context.h"

/*
 * Reads whose values are not in the page cache wait for the device on the fetch lane, so that the state lane goes on with
 * writes and other reads (docs/decisions/0049). The device reads all of their values at the same time.
 *
 * Such a read stays in STAGE_READING. Afterwards it is marked as `fetched`, and is queued again.
 */
struct fetches;

/* Adds the fetch for the request with this number, and takes it. *fetches NULL: begins a batch. For any thread. */
void fetches_add(struct fetches **fetches, uint64_t number, struct value_fetch *fetch);
/* Takes a batch, and gives it to the lane. Accepts NULL. */
void fetches_submit(struct replica *r, struct fetches *fetches);
/* Frees what still waits for the lane. */
void fetches_fini(struct replica *r);
/* Frees a batch that was not submitted. Accepts NULL. */
void fetches_free(struct fetches *fetches);

#endif
