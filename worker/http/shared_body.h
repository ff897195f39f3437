#ifndef WORKER_HTTP_SHARED_BODY_H
#define WORKER_HTTP_SHARED_BODY_H

#include "common/buf.h"

/*
 * Large bodies of answers that wait for their clients. Equal ones are kept once, so that any number of slow readers of one value
 * take the memory of one.
 */
struct shared_body;

/* Zeroed memory is an empty table. */
struct shared_bodies {
	struct shared_body *table;
	size_t bytes; /* of all, each counted once */
};

/* Returns a reference to a copy. */
struct shared_body *shared_body_ref(struct shared_bodies *all, struct bytes body);
void shared_body_unref(struct shared_bodies *all, struct shared_body *b);
/* Valid as long as the reference. */
struct bytes shared_body_bytes(const struct shared_body *b);

#endif
