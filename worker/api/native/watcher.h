#ifndef WORKER_API_NATIVE_WATCHER_H
#define WORKER_API_NATIVE_WATCHER_H

#include "common/buf.h"
#include "common/clock.h"
#include "common/err.h"
#include "worker/api/shared_pieces.h"

/*
 * The body of an answer to GET /v1/watch. A watcher turns the pieces of the consensus worker (worker/replica/requests/watches/watch.h) into
 * text, and remembers how far the client has got. All functions append to `out`.
 */
enum watcher_form {
	WATCHER_SSE, /* server-sent events */
	WATCHER_LINES, /* a JSON object on each line */
	WATCHER_POLL, /* one JSON object with the first whole revisions */
};

struct watcher {
	/* From the request: */
	enum watcher_form form;
	uint32_t wait_ms; /* POLL */
	uint32_t marks_per_progress; /* SSE: this many marks in a row make a progress event; 0: never */
	bool previous;
	bool locks; /* the events are of a lock */
	bool reconnects; /* it has a Last-Event-ID */
	bool had_event; /* which is above `since`, and so no echo of it */

	bool started; /* the first piece was taken */
	bool complete; /* the body has ended */
	uint64_t revision; /* with `part` the position, as in kv_watch */
	uint32_t part;
	uint32_t marks; /* since the last event */
	struct instant poll_until; /* POLL, once it has started */
	uint64_t poll_revision; /* POLL: the body has begun, and ends with this revision; else 0 */
};

/* Takes an encoded kv_events from a node whose revision is `present`. A poll appends nothing until it has an event. Returns
 * false, and changes nothing, if the piece is malformed. */
bool watcher_take(struct watcher *w, struct bytes piece, uint64_t present, struct buf *out);
/* Like watcher_take() for a shared piece, whose text it copies if another watcher has made it. */
bool watcher_take_shared(struct watcher *w, struct shared_piece *p, uint64_t present, struct buf *out);
/* Completes the body, so that the client asks again from its position. Not for a poll whose body has begun. */
void watcher_end(struct watcher *w, struct buf *out);
/* Completes the body with an event that is named after the error. `text` may be empty; `oldest` is for ERR_COMPACTED. Not
 * for a poll. */
void watcher_fail(struct watcher *w, enum err e, struct bytes text, uint64_t oldest, struct buf *out);

#endif
