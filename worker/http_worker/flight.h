#ifndef WORKER_HTTP_WORKER_FLIGHT_H
#define WORKER_HTTP_WORKER_FLIGHT_H

#include "common/clock.h"
#include "worker/api/dialect.h"
#include "worker/http/server.h"
#include "worker/http/trace.h"

/*
 * The table of requests in flight. A request is in flight while it waits for the consensus worker, and until its stream
 * ends if it is answered by one. Slots are reused without allocation. The id of a request contains its slot and a
 * counter of the slot's uses, so a late answer is never taken for the answer to a newer request.
 *
 * Each stream has a window: FLIGHT_WINDOW_BYTES, or [http] watch_buffer for a watch.
 * The credit that the consensus worker has not used yet and the bytes
 * that the client has not taken yet must fit into it. So a slow client costs little memory.
 */
#define FLIGHT_WINDOW_BYTES ((size_t)1024 * 1024)

struct flight {
	uint64_t id;
	bool used;
	bool sent; /* to the consensus worker that is running now */
	struct exchange *exchange;
	struct match match; /* `rest` is not valid any more */
	struct note note;
	struct trace trace;
	enum request_kind kind;
	enum read_level level;
	uint64_t min_revision;
	uint64_t
	    cluster; /* the one that the client has named, or that a watch has had answers from; 0: none */
	bool leader_only;
	bool delayed; /* its token is not valid, and it gets that answer at `until` */
	struct audit_entry *audit; /* audit.h; one allocation, or NULL; owned */
	bool head_only; /* the method is HEAD */
	struct {
		bool begun; /* the client has got the head of a stream, which has not ended yet */
		/* Credit in bytes that the consensus worker has not used yet; negative after a piece that was larger. */
		int64_t owed;
	} stream;
	struct {
		bool open; /* it has had its first answer */
		bool
		    suspended; /* waits for the first answer of a new consensus worker, which is due at `until` */
		struct span opening; /* the time that the first answer took */
		struct instant poll_until;
		struct buf text; /* rendered in this turn, and not written yet */
	} watch;
	uint32_t wait_ms; /* for a lock or a measurement, from `begun` on; 0: the client is no waiter */
	struct instant begun;
	struct instant until; /* when the answer is due; for a stream: when its next piece is due */
	/* Token and operation, one after the other, for sending the request later or again. Empty for a write that was
	 * sent, because a write is never sent twice. */
	struct buf kept;
	size_t token_bytes;
};

struct flights;

/* Makes a table for at most `max` requests at a time. */
struct flights *flights_new(size_t max);
/* Accepts NULL. */
void flights_free(struct flights *t);
/* Uses a free slot, and asserts that there is one. */
struct flight *flights_add(struct flights *t);
/* Returns NULL if that request is not in flight any more. */
struct flight *flights_find(const struct flights *t, uint64_t id);
void flights_remove(struct flights *t, struct flight *f);
size_t flights_count(const struct flights *t);
/* Returns the next request, or NULL after the last one. Begin with *at = 0. The caller may add and remove requests
 * while it iterates. It may or may not see those that it adds. */
struct flight *flights_next(const struct flights *t, size_t *at);

/* Copies token and operation, for sending them later or again. */
void flight_keep(struct flights *t, struct flight *f, struct bytes token, struct bytes operation);
/* Returns the credit in bytes to give now, and counts it as owed. `unsent` bytes of the stream wait for the client.
 * Returns 0 if the credit would be too small to be worth a message. */
uint32_t flight_credit(struct flight *f, size_t window, size_t unsent);
/* Notes that the consensus worker has sent this many bytes of the stream. */
void flight_received(struct flight *f, size_t size);

/* Drops the copy that flight_keep() made. */
void flight_drop_kept(struct flights *t, struct flight *f);
/* The total size of these copies, in bytes. Watches and requests for locks keep theirs for long, so each has its own total. */
size_t flights_kept(const struct flights *t, enum request_kind kind);

#endif
