#include <string.h>

#include "common/text/url.h"
#include "worker/api/accept.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/change_query.h"
#include "worker/api/native/range.h"
#include "common/text/text.h"

/* GET /v1/watch: the request, and the head of the answer. watcher.c makes the body. */

/* The longest time between two progress marks. They keep the position in the window, and the connection open. */
#define MARK_MS_MAX 10000
#define WATCH_SPAN_MS_MAX (60 * 60 * 1000)

static bool query_has(const struct operation *op, uint64_t parameters)
{
	return (op->parameters.seen & parameters) != 0;
}

/* --- keys --- */

/* Appends the keys that op->key and op->to describe. */
static enum err add_watched(struct operation *op, enum kv_scope scope, struct buf *keys)
{
	kv_keys_put(keys, &(struct kv_keys){ (uint8_t)scope, buf_bytes(&op->key), buf_bytes(&op->to) });
	return scope == SCOPE_KEY ? operation_check_key(op, buf_bytes(&op->key), true)
				  : native_range_check_order(op);
}

/* If the next `range` of the query is KIND:KEY, moves the query past it and sets *key, which is still encoded. */
static bool next_range_is(struct bytes *query, const char *kind, struct bytes *key)
{
	static const char *const colons[] = { ":", "%3a" };
	struct bytes rest = *query, name = { 0 }, value;

	while (!bytes_equal(name, bytes_text("range")))
		if (!text_query_next(&rest, &name, &value))
			return false;
	for (size_t i = 0; i < 2 && bytes_begins(value, bytes_text(kind)); i++) {
		size_t end = strlen(kind) + strlen(colons[i]);

		if (value.size >= end &&
		    text_is(bytes_of(value.data + strlen(kind), strlen(colons[i])), colons[i])) {
			*key = bytes_from(value, end);
			*query = rest;
			return true;
		}
	}
	return false;
}

/* An interval takes two parameters, because any separator could be part of a key. */
static enum err add_next_range(struct operation *op, struct bytes *query, struct buf *keys)
{
	struct bytes key, to = { 0 };
	enum kv_scope scope;
	enum err e;

	if (next_range_is(query, "key", &key))
		scope = SCOPE_KEY;
	else if (next_range_is(query, "prefix", &key))
		scope = SCOPE_PREFIX;
	else if (next_range_is(query, "from", &key))
		scope = SCOPE_INTERVAL;
	else
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "range must be key:KEY, prefix:PREFIX or from:KEY; range=to:KEY may follow a from");
	op->parameters.ranges -= scope == SCOPE_INTERVAL && next_range_is(query, "to", &to) ? 2 : 1;
	if ((e = meaning_take_key(op, key, &op->key)) != ERR_OK ||
	    (e = meaning_take_key(op, to, &op->to)) != ERR_OK)
		return e;
	return add_watched(op, scope, keys);
}

static enum err parse_watched(struct operation *op, struct bytes query, struct buf *keys)
{
	bool key = query_has(op, PARAMETER_KEY), interval = query_has(op, PARAMETER_FROM | PARAMETER_TO);
	bool lock = query_has(op, PARAMETER_LOCK);
	enum err e = ERR_OK;

	if (key + lock + interval + query_has(op, PARAMETER_PREFIX) + query_has(op, PARAMETER_RANGE) > 1)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "give either key, or prefix, or from and to, or range, or lock");
	if (!query_has(op, PARAMETER_RANGE))
		return add_watched(op,
		    key || lock ? SCOPE_KEY
		    : interval  ? SCOPE_INTERVAL
				: SCOPE_PREFIX,
		    keys);
	for (size_t count = 0; e == ERR_OK && op->parameters.ranges > 0; count++) {
		if (count == KV_WATCH_RANGES_MAX)
			return operation_refuse(op, ERR_TOO_LARGE,
			    "the watch has more than %d ranges, the limit", KV_WATCH_RANGES_MAX);
		e = add_next_range(op, &query, keys);
	}
	return e;
}

/* --- position, filter and form --- */

static bool parse_event_id(struct bytes id, struct watcher *w)
{
	uint64_t revision;
	uint32_t part;

	if (!change_query_parse_id(id, &revision, &part))
		return false;
	/* The first change has revision 2, so 0 means the same as 1. */
	w->revision = revision == 0 ? 1 : revision - (part != 0);
	w->part = part;
	return true;
}

static enum err parse_watch_position(struct operation *op, const struct request *q)
{
	const struct bytes *id = request_header(q, "last-event-id");
	struct watcher *w = &op->note.watcher;
	uint64_t since;

	if (query_has(op, PARAMETER_SINCE) && !parse_event_id(op->parameters.since, w))
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "since must be a revision or the id of an event, such as 17 or 18.2");
	since = w->revision;
	/* The header wins, because a browser repeats its first URL. */
	w->reconnects = id != NULL && id->size > 0;
	if (request_header_count(q, "last-event-id") > 1 || (w->reconnects && !parse_event_id(*id, w)))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "Last-Event-ID must be the id of one event, such as 17 or 18.2");
	w->had_event = w->revision > since;
	return ERR_OK;
}

static enum err parse_watch_filter(struct operation *op, struct kv_watch *wants)
{
	enum err e;

	if (op->note.watcher.locks && query_has(op, PARAMETER_ONLY))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "only is for keys; a watch of a lock has all its events");
	if ((e = change_query_parse_only(op, &wants->flags)) != ERR_OK)
		return e;
	if (op->note.watcher.previous)
		wants->flags |= WATCH_PREVIOUS;
	if (op->note.watcher.locks)
		wants->flags |= WATCH_LOCKS;
	return ERR_OK;
}

static enum err parse_watch_span(struct operation *op, const char *name, struct bytes text, uint32_t *out)
{
	uint64_t ms;

	if (!meaning_parse_span(text, &ms) || ms > WATCH_SPAN_MS_MAX)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "%s must be a duration such as 500ms or 30s, from 1ms to 60m", name);
	*out = (uint32_t)ms;
	return ERR_OK;
}

static enum err parse_long_poll(struct operation *op, struct kv_watch *wants)
{
	struct watcher *w = &op->note.watcher;
	enum err e = parse_watch_span(op, "wait", op->parameters.wait, &w->wait_ms);

	if (query_has(op, PARAMETER_PROGRESS))
		return operation_refuse(op, ERR_BAD_REQUEST, "give either wait or progress");
	if (w->part != 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "with wait, since must be a whole revision");
	w->form = WATCHER_POLL;
	/* Even a short poll needs a mark. Otherwise its empty answers would repeat one revision until that leaves the window. */
	wants->progress_ms = w->wait_ms / 3 < MARK_MS_MAX ? w->wait_ms / 3 : MARK_MS_MAX;
	return e;
}

static enum err parse_watch_form(struct operation *op, const struct request *q, struct kv_watch *wants)
{
	struct watcher *w = &op->note.watcher;
	enum err e;

	if (query_has(op, PARAMETER_WAIT))
		return parse_long_poll(op, wants);
	w->form =
	    accept_prefers(q, "application/x-ndjson", "text/event-stream") ? WATCHER_LINES : WATCHER_SSE;
	wants->progress_ms = MARK_MS_MAX;
	if (!query_has(op, PARAMETER_PROGRESS))
		return ERR_OK;
	if ((e = parse_watch_span(op, "progress", op->parameters.progress, &wants->progress_ms)) != ERR_OK)
		return e;
	w->marks_per_progress = (wants->progress_ms + MARK_MS_MAX - 1) / MARK_MS_MAX;
	wants->progress_ms /= w->marks_per_progress;
	return ERR_OK;
}

enum err native_parse_watch(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_watch wants = { 0 };
	struct buf keys = { 0 };
	enum err e;

	(void)rest;
	op->kind = REQUEST_WATCH;
	op->note.stale = false; /* a stream has no single age */
	if ((e = parse_watch_position(op, q)) == ERR_OK && (e = parse_watch_filter(op, &wants)) == ERR_OK &&
	    (e = parse_watch_form(op, q, &wants)) == ERR_OK &&
	    (e = parse_watched(op, q->query, &keys)) == ERR_OK) {
		wants.revision = op->note.watcher.revision;
		wants.part = op->note.watcher.part;
		wants.keys = buf_bytes(&keys);
		kv_watch_put(&op->txn, &wants);
	}
	buf_free(&keys);
	return e;
}

/* --- the answer --- */

void native_render_watch(const struct answer *a, struct response *out)
{
	static const char *const types[] = {
		[WATCHER_SSE] = "text/event-stream",
		[WATCHER_LINES] = "application/x-ndjson",
		[WATCHER_POLL] = "application/json",
	};

	out->status = 200;
	native_headers(a, out);
	response_header(out, "Content-Type", types[a->note->watcher.form]);
	response_header(out, "X-Accel-Buffering", "no");
}

/* An EventSource gives up for good after any status but 200. One that reconnects must outlast the troubles of a node. */
void native_watch_error(const struct answer *a, struct response *out)
{
	struct watcher w = a->note->watcher;

	if (!w.reconnects || w.form != WATCHER_SSE || err_http(a->error) < 500) {
		native_error(a, out);
		return;
	}
	native_render_watch(a, out);
	watcher_fail(&w, a->error, a->text, 0, &out->own);
	response_own_body(out);
}
