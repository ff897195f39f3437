#ifndef WORKER_HTTP_BODY_ROOM_H
#define WORKER_HTTP_BODY_ROOM_H

#include "worker/http/memory_pool.h"
#include "worker/http/source.h"
#include "common/clock.h"

/*
 * A large body is read only when the node has room for all of it, so bodies that are half read never wait for each other. The
 * room is kept until the answer, because the consensus worker has a copy for that time. For the files of this folder only.
 */
struct server_core;

/* A body up to this size needs no room. */
#define BODY_FREE_BYTES ((size_t)48 * 1024)

/* Zeroed memory is that of a new request. */
struct body_room {
	struct memory_claim claim;
	struct instant until; /* while it waits: the deadline */
};

/* May a body of up to `size` bytes be read? If not, `granted` is called later, and must only have the connection ask again. */
bool body_room_ask(struct server_core *s, struct body_room *r, const struct source *source, size_t size,
    void (*granted)(struct memory_claim *c));
/* Has it waited beyond its deadline? */
bool body_room_is_late(const struct server_core *s, const struct body_room *r);
/* The body is complete. Gives back the room that it has not needed. */
void body_room_fit(struct body_room *r, size_t size);
/* Returns how many of the bytes that have arrived are not covered by the room. */
size_t body_room_excess(const struct body_room *r, size_t size);

#endif
