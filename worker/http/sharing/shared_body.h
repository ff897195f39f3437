#ifndef WORKER_HTTP_SHARING_SHARED_BODY_H
#define WORKER_HTTP_SHARING_SHARED_BODY_H

#include "common/buf.h"
#include "worker/http/sharing/memory_pool.h"

/*
 * Large bodies of answers that wait for their clients. Equal ones are kept once, so that any number of slow readers of one value
 * take the memory of one.
 */
struct shared_body;

/* Zeroed memory is an empty table. */
struct shared_bodies {
	struct shared_body *table;
	size_t bytes; /* of those without an allotment, each counted once */
};

/* Returns a reference to an equal body. A new one takes over the allotment, which may be empty; otherwise that is released. It also takes the
 * memory of `movable`, which holds exactly the body. If that is NULL, it is a copy. */
struct shared_body *shared_body_ref(
    struct shared_bodies *all, struct bytes body, struct buf *movable, struct memory_allotment *allotment);
void shared_body_unref(struct shared_bodies *all, struct shared_body *b);
/* Returns the part of its size that falls to one reference. */
size_t shared_body_part(const struct shared_body *b);
/* Valid as long as the reference. */
struct bytes shared_body_bytes(const struct shared_body *b);

#endif
