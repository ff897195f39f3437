#ifndef WORKER_API_CONSUL_KEY_STREAM_H
#define WORKER_API_CONSUL_KEY_STREAM_H

#include "worker/api/consul/shared_page.h"
#include "worker/api/pager.h"

/*
 * Sends the body of GET /v1/kv as of one revision, as fast as the client takes it. It holds one page at a time. Streams with the same
 * parameters and the same index have the same body, so they share their pages if their clients may see the same keys.
 */

/* What the client is to get. Its own read, or its own watch, must have shown all this. */
struct key_view {
	uint64_t revision;
	uint64_t index; /* the keys have not changed from here to `revision` */
	bool filtered; /* the client may read only some of the keys */
	/* If it is filtered: the client's credential, if its grants were judged at `index` itself. Otherwise NULL. Borrowed. */
	const struct blob *credential;
};

/* Zeroed memory is a stream that has not begun. */
struct key_stream {
	struct key_view view;
	struct pager pager; /* its revision is that of the view, or a later one with the same keys */
	struct page_reader reader;
	size_t sent; /* of the page */
	bool asked; /* a flight is under way */
	bool found; /* the body has a key */
	const char *content_type;
};

/* `step` is a STEP_LOOKUP, a STEP_RANGE or a STEP_LIST_FOLDER. */
void key_stream_init(
    struct call *c, struct key_stream *s, const struct kv_step *step, const struct key_view *view);
/* The stream can begin again afterwards. */
void key_stream_fini(struct key_stream *s);
/* Takes the beginning of a list from key_list_put_page(). The rest follows the key `after`; NULL: there is none. */
void key_stream_prepend(struct call *c, struct key_stream *s, struct buf *json, const struct buf *after);

/* Sends the next piece, or asks for a page, or finishes the call. Call it for a tick, and when the client has taken the body. */
void key_stream_continue(struct call *c, struct key_stream *s);
/* Takes the answer to its flight, and continues. Returns false if it cannot: the flight has failed, the revision is lost, or the
 * grants have changed. */
bool key_stream_receive(struct call *c, struct key_stream *s, const struct answer *a);

#endif
