#ifndef WORKER_HTTP_SHARING_BODY_ROOM_H
#define WORKER_HTTP_SHARING_BODY_ROOM_H

#include <sys/queue.h>

#include "worker/http/sharing/memory_pool.h"
#include "worker/http/sharing/source.h"
#include "common/clock.h"

/*
 * A large body is read only when the node has room for all of it, so bodies that are half read never wait for each other. The
 * room is kept until the answer, because the consensus worker has a copy for that time. For worker/http/ only.
 *
 * A body that arrives slowly *gives way* when a client that holds less waits for room. It is still read, but what has arrived of it
 * counts among the server's buffers, as a small body does.
 */
struct server_core;

/* A body up to this size needs no room. */
#define BODY_FREE_BYTES ((size_t)48 * 1024)

/* Zeroed memory is that of a new request. */
struct body_room {
	struct memory_allotment allotment;
	struct instant until; /* while it waits: the deadline. While it arrives: from when on it is slow */
	void (*changed)(struct memory_allotment *c);
	bool arrives; /* it has room, and is in body_rooms.arriving */
	bool gave_way;
	LIST_ENTRY(body_room) in_arriving;
};

/* Those of one server. */
struct body_rooms {
	LIST_HEAD(, body_room) arriving; /* newest first */
	struct loop_timer *timer;
	bool looks; /* the timer is set */
};

void body_rooms_init(struct server_core *s);
void body_rooms_fini(struct server_core *s);

/* May a body of up to `size` bytes be read? `changed` is called when it gets its room later, or gives way. That must only have the
 * connection count its buffers and ask again. */
bool body_room_ask(struct server_core *s, struct body_room *r, const struct source *source, size_t size,
    void (*changed)(struct memory_allotment *c));
/* Has it waited beyond its deadline? */
bool body_room_is_late(const struct server_core *s, const struct body_room *r);
/* The body is complete. Gives back the room that it has not needed. */
void body_room_fit(struct body_room *r, size_t size);
/* Gives back all room, and ends the wait. */
void body_room_release(struct body_room *r);
/* Returns how many of the bytes that have arrived are not covered by the room. */
size_t body_room_excess(const struct body_room *r, size_t size);

#endif
