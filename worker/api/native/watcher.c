#include "worker/api/native/watcher.h"

#include <assert.h>

#include "common/text/json_string.h"
#include "worker/api/denial.h"
#include "worker/api/native/result.h"
#include "common/text/text.h"

/* The milliseconds after which an EventSource connects again. It remembers them, so each start resets the short time. */
#define RETRY_USUAL "retry: 1000\n"
#define RETRY_AT_ONCE "retry: 50\n"

static void put_event_id(const struct watcher *w, struct buf *out)
{
	text_put_number(out, w->revision + (w->part != 0));
	if (w->part != 0)
		native_put_number(out, ".", w->part);
}

/* Appends all that comes before the members of the event's data. Its id is the watcher's position. */
static void open_event(const struct watcher *w, const char *type, struct buf *out)
{
	bool sse = w->form == WATCHER_SSE;

	buf_append_text(out, sse ? "event: " : "{\"type\":\"");
	buf_append_text(out, type);
	if (w->form != WATCHER_POLL) {
		buf_append_text(out, sse ? "\nid: " : "\",\"id\":\"");
		put_event_id(w, out);
	}
	buf_append_text(out, sse ? "\ndata: {" : "\",");
}

static void close_event(const struct watcher *w, struct buf *out)
{
	static const char *const ends[] = {
		[WATCHER_SSE] = "}\n\n", [WATCHER_LINES] = "}\n", [WATCHER_POLL] = "}"
	};

	buf_append_text(out, ends[w->form]);
}

/* A notice is an event that is no change. */
static void open_notice(const struct watcher *w, const char *type, const char *retry, struct buf *out)
{
	if (w->form == WATCHER_SSE)
		buf_append_text(out, retry);
	open_event(w, type, out);
	native_put_number(out, "\"revision\":", w->revision);
}

static const char *name_of_change(const struct watcher *w, const struct kv_record *r)
{
	if (w->locks)
		return r->version != 0 ? "held" : "free";
	return r->version != 0 ? "put" : "delete";
}

static void put_event_record(const struct watcher *w, const struct kv_record *r, struct buf *out)
{
	if (!w->locks) {
		native_put_record(out, r);
		return;
	}
	native_put_bytes(out, "lock", r->key);
	if (r->version != 0)
		native_put_holder(out, r->create, r->lease, r->value);
	native_put_number(out, ",\"modify\":", r->modify);
}

static void put_change_event(struct watcher *w, const struct watch_event *e, struct buf *out)
{
	w->revision = e->last ? e->record.modify : e->record.modify - 1;
	w->part = e->last ? 0 : e->number;
	w->marks = 0;
	open_event(w, name_of_change(w, &e->record), out);
	if (w->form != WATCHER_SSE) {
		native_put_number(out, "\"revision\":", e->record.modify);
		buf_append_text(out, e->last ? ",\"last\":true," : ",");
	}
	put_event_record(w, &e->record, out);
	if (e->previous.version != 0) {
		buf_append_text(out, ",\"previous\":{");
		put_event_record(w, &e->previous, out);
		buf_append_text(out, "}");
	} else if (w->previous)
		buf_append_text(out, ",\"previous\":null");
	close_event(w, out);
}

static void put_start_event(const struct watcher *w, uint64_t present, struct buf *out)
{
	open_notice(w, "start", RETRY_USUAL, out);
	native_put_number(out, ",\"present\":", present);
	close_event(w, out);
}

/* Every mark sends something, which keeps proxies from closing the connection. JSON lines have no comments. */
static void put_progress_mark(struct watcher *w, struct buf *out)
{
	if (w->form == WATCHER_LINES || ++w->marks == w->marks_per_progress) {
		w->marks = 0;
		open_notice(w, "progress", "", out);
		close_event(w, out);
		return;
	}
	/* An id without data is no event, but an EventSource resumes from it. So a quiet watch stays in the window. */
	buf_append_text(out, ":\nid: ");
	put_event_id(w, out);
	buf_append_text(out, "\n\n");
}

static void open_poll(struct watcher *w, uint64_t revision, struct buf *out)
{
	w->poll_revision = revision;
	native_put_number(out, "{\"revision\":", revision);
	buf_append_text(out, ",\"events\":[");
}

static void close_poll(struct watcher *w, struct buf *out)
{
	buf_append_text(out, "]}\n");
	w->complete = true;
}

/* A poll has the whole revisions of its first piece with events. If that has only a part of one, the poll has that revision.
 * So its end is known from the beginning, and a huge revision need not be collected in memory. */
static void put_polled(struct watcher *w, const struct watch_event *e, uint64_t whole, struct buf *out)
{
	if (w->poll_revision == 0)
		open_poll(w, e->record.modify > whole ? e->record.modify : whole, out);
	else if (e->record.modify <= w->poll_revision)
		buf_append_text(out, ",");
	else
		return;
	put_change_event(w, e, out);
}

static bool put_piece_text(struct watcher *w, struct kv_events piece, uint64_t present, struct buf *out)
{
	bool is_mark = piece.events.size == 0;
	struct watch_event event;

	while (w->started && kv_events_next(&piece, &event)) {
		if (w->form == WATCHER_POLL)
			put_polled(w, &event, piece.revision, out);
		else
			put_change_event(w, &event, out);
	}
	w->revision = piece.revision;
	w->part = piece.part;
	if (w->form == WATCHER_POLL) {
		if (w->poll_revision != 0 && w->revision >= w->poll_revision)
			close_poll(w, out);
	} else if (!w->started)
		put_start_event(w, present, out);
	else if (is_mark)
		put_progress_mark(w, out);
	w->started = true;
	return piece.events.size == 0;
}

bool watcher_take(struct watcher *w, struct bytes encoded, uint64_t present, struct buf *out)
{
	struct reader r = reader_of(encoded);
	struct watcher before = *w;
	size_t size = out->size;
	struct kv_events piece;

	assert(!w->complete);
	if (kv_events_get(&r, &piece) && reader_done(&r) && piece.revision != 0 &&
	    put_piece_text(w, piece, present, out))
		return true;
	*w = before;
	out->size = size;
	return false;
}

bool watcher_take_shared(struct watcher *w, struct shared_piece *p, uint64_t present, struct buf *out)
{
	struct buf *text = &p->forms[w->form == WATCHER_SSE ? PIECE_SSE : PIECE_LINES];
	struct reader r = reader_of(buf_bytes(&p->events));
	struct kv_events piece;

	if (w->form == WATCHER_POLL)
		return watcher_take(w, buf_bytes(&p->events), present, out);
	if (text->size == 0 && !watcher_take(w, buf_bytes(&p->events), present, text))
		return false;
	kv_events_get(&r, &piece);
	w->revision = piece.revision;
	w->part = w->marks = 0;
	buf_append(out, buf_bytes(text));
	return true;
}

void watcher_end(struct watcher *w, struct buf *out)
{
	assert(w->poll_revision == 0);
	if (w->form == WATCHER_POLL) {
		open_poll(w, w->revision, out);
		close_poll(w, out);
	} else {
		open_notice(w, "reconnect", RETRY_AT_ONCE, out);
		close_event(w, out);
		w->complete = true;
	}
}

/* A client that knows nothing of clusters reads its keys again after `compacted`. After any other event it would resume. */
static enum err event_of_error(enum err e)
{
	if (e == ERR_OTHER_CLUSTER)
		return ERR_COMPACTED;
	return denial_is(e) ? ERR_FORBIDDEN : e;
}

void watcher_fail(struct watcher *w, enum err e, struct bytes text, uint64_t oldest, struct buf *out)
{
	assert(w->form != WATCHER_POLL);
	open_notice(w, err_name(event_of_error(e)), RETRY_USUAL, out);
	buf_append_text(out, ",\"error\":");
	if (denial_is(e) || text.size == 0 || !text_put_json(out, text))
		text_put_json(out, bytes_text(err_text(e)));
	buf_append_text(out, ",\"code\":");
	text_put_json(out, bytes_text(err_name(e)));
	if (denial_is(e))
		denial_put_needs(text, out);
	if (event_of_error(e) == ERR_COMPACTED)
		native_put_number(out, ",\"oldest\":", oldest);
	close_event(w, out);
	w->complete = true;
}
