#include "worker/api/etcd/keys/watch_events.h"

enum {
	FIELD_WATCH_ID = 2,
	FIELD_WATCH_CREATED,
	FIELD_WATCH_CANCELED,
	FIELD_WATCH_COMPACT_REVISION,
	FIELD_WATCH_CANCEL_REASON,
	FIELD_WATCH_FRAGMENT,
	FIELD_WATCH_EVENTS = 11
};
enum { FIELD_EVENT_TYPE = 1, FIELD_EVENT_KV, FIELD_EVENT_PREV_KV };
#define EVENT_TYPE_BYTES 2 /* of that field; a put has none */
#define AROUND_SHARED_BYTES 16 /* gRPC's prefix and the watch's id */

/* Returns the start of the message. */
static size_t pack_watch_head(struct call *c, int64_t id, uint64_t revision)
{
	const Etcd__Header header = grpc_header(c, revision);
	const size_t start = grpc_begin_message(c);

	proto_put_header(&c->out, &header);
	proto_put_integer(&c->out, FIELD_WATCH_ID, id);
	return start;
}

void watch_events_put_notice(struct call *c, Etcd__WatchResponse response, uint64_t revision)
{
	const size_t start = pack_watch_head(c, response.watch_id, revision);

	proto_put_integer(&c->out, FIELD_WATCH_CREATED, response.created);
	proto_put_integer(&c->out, FIELD_WATCH_CANCELED, response.canceled);
	proto_put_integer(&c->out, FIELD_WATCH_COMPACT_REVISION, response.compact_revision);
	if (response.cancel_reason[0] != '\0') {
		proto_begin_field(&c->out, FIELD_WATCH_CANCEL_REASON, strlen(response.cancel_reason));
		buf_append_text(&c->out, response.cancel_reason);
	}
	grpc_end_message(c, start, &etcd__watch_response__descriptor);
}

static void pack_watch_event(struct buf *out, const struct watch_event *e)
{
	const bool deletes = e->record.version == 0, has_previous = e->previous.version != 0;

	proto_begin_field(out, FIELD_WATCH_EVENTS,
	    (deletes ? EVENT_TYPE_BYTES : 0) + proto_key_value_bytes(&e->record) +
		(has_previous ? proto_key_value_bytes(&e->previous) : 0));
	proto_put_integer(out, FIELD_EVENT_TYPE, deletes ? ETCD__EVENT_TYPE__DELETE : ETCD__EVENT_TYPE__PUT);
	proto_put_key_value(out, FIELD_EVENT_KV, &e->record);
	if (has_previous)
		proto_put_key_value(out, FIELD_EVENT_PREV_KV, &e->previous);
}

/* Returns how many bytes at the beginning of the events make the next response. Their size here is an upper bound for that in etcd's encoding. */
static size_t measure_response(const struct watch_events *w, struct kv_events rest)
{
	size_t all = rest.events.size, taken = 0;
	struct watch_event e;

	if (!w->fragment || all <= WATCH_FRAGMENT_BYTES)
		return all;
	while (kv_events_next(&rest, &e) && (taken == 0 || all - rest.events.size <= WATCH_FRAGMENT_BYTES))
		taken = all - rest.events.size;
	return taken;
}

/* The fragments follow each other without a gap, because etcd's client can merge only one response at a time. */
static void put_whole_revisions(struct call *c, const struct watch_events *w, struct kv_events whole)
{
	while (whole.events.size > 0) {
		const size_t left = whole.events.size - measure_response(w, whole);
		const size_t start = pack_watch_head(c, w->id, whole.revision);
		struct watch_event e;

		proto_put_integer(&c->out, FIELD_WATCH_FRAGMENT, left > 0);
		buf_reserve(&c->out, whole.events.size - left);
		while (whole.events.size > left && kv_events_next(&whole, &e))
			pack_watch_event(&c->out, &e);
		grpc_end_message(c, start, &etcd__watch_response__descriptor);
	}
}

/* Sets *size to the bytes of the events up to the piece's revision. Returns false if an event is malformed. */
static bool measure_whole_revisions(struct kv_events piece, size_t *size)
{
	size_t all = piece.events.size;
	struct watch_event e;

	*size = 0;
	while (kv_events_next(&piece, &e))
		if (e.record.modify <= piece.revision)
			*size = all - piece.events.size;
	return piece.events.size == 0;
}

bool watch_events_receive(struct call *c, struct watch_events *w, struct kv_events piece)
{
	struct bytes whole = piece.events;

	if (!measure_whole_revisions(piece, &whole.size))
		return false;
	c->held -= w->partial.size;
	if (whole.size > 0 && w->partial.size > 0) {
		buf_append(&w->partial, whole);
		put_whole_revisions(c, w, (struct kv_events){ piece.revision, 0, buf_bytes(&w->partial) });
		buf_free(&w->partial);
	} else {
		put_whole_revisions(c, w, (struct kv_events){ piece.revision, 0, whole });
	}
	buf_append(&w->partial, bytes_from(piece.events, whole.size));
	c->held += w->partial.size;
	w->revision = piece.revision;
	return true;
}

/* All of a response but the watch's id. */
static void pack_shared_response(const struct call *c, struct kv_events piece, struct buf *out)
{
	const Etcd__Header header = grpc_header(c, piece.revision);
	struct watch_event e;

	proto_put_header(out, &header);
	while (kv_events_next(&piece, &e))
		pack_watch_event(out, &e);
}

bool watch_events_receive_shared(
    struct call *c, struct watch_events *w, struct kv_events piece, struct shared_piece *shared)
{
	struct buf *response = &shared->forms[PIECE_ETCD];
	size_t start;

	if (w->partial.size > 0)
		return watch_events_receive(c, w, piece);
	if (response->size == 0)
		pack_shared_response(c, piece, response);
	buf_reserve(&c->out, response->size + AROUND_SHARED_BYTES);
	start = grpc_begin_message(c);
	buf_append(&c->out, buf_bytes(response));
	proto_put_integer(&c->out, FIELD_WATCH_ID, w->id);
	grpc_end_message(c, start, &etcd__watch_response__descriptor);
	w->revision = piece.revision;
	return true;
}

void watch_events_fini(struct call *c, struct watch_events *w)
{
	c->held -= w->partial.size;
	buf_free(&w->partial);
}
