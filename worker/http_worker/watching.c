#include "worker/http_worker/watching.h"

/* This much text is worth a write of its own. */
#define COLLECTED_BYTES_MAX ((size_t)32 * 1024)

bool watching_has(const struct flight *f)
{
	return f->watch.open;
}

static bool is_waiting_poll(const struct flight *f)
{
	return f->note.watcher.form == WATCHER_POLL && f->note.watcher.poll_revision == 0;
}

/* Call it before ending the exchange, which may begin the connection's next request: that needs the slot. */
void watching_drop(struct http *h, struct flight *f)
{
	if (f->sent)
		ipc_send_cancel(h->ipc, &(struct ipc_cancel){ .id = f->id });
	h->watches--;
	flights_remove(h->flights, f);
}

void watching_feed(struct http *h, struct flight *f)
{
	size_t unsent = exchange_unsent(f->exchange) + f->watch.text.size;
	uint32_t bytes =
	    f->watch.suspended ? 0 : flight_credit(f, (size_t)h->worker->conf->http_watch_buffer, unsent);

	if (bytes > 0)
		ipc_send_credit(h->ipc, &(struct ipc_credit){ f->id, bytes });
}

/* --- writing --- */

/* Sends h->response as the whole answer. */
static void answer_watcher(struct http *h, struct flight *f)
{
	struct exchange *exchange = f->exchange;

	meter_answered(h->meter, &f->match, h->response.status, f->watch.opening);
	watching_drop(h, f);
	exchange_answer(exchange, &h->response);
}

static void break_watch(struct http *h, struct flight *f)
{
	struct exchange *exchange = f->exchange;

	watching_drop(h, f);
	exchange_break(exchange);
}

/* Returns false if the flight was removed: the text was the whole body, or the client is gone. */
static bool write_watch_head(struct http *h, struct flight *f)
{
	dialect_render_local(&f->match, &f->note, h->revision, NULL, &h->response);
	if (f->note.watcher.complete) {
		buf_append(&h->response.own, buf_bytes(&f->watch.text));
		response_own_body(&h->response);
		answer_watcher(h, f);
		return false;
	}
	meter_answered(h->meter, &f->match, h->response.status, f->watch.opening);
	h->response.stream = f->stream.begun = true;
	if (exchange_begin(f->exchange, &h->response))
		return true;
	watching_drop(h, f);
	return false;
}

static void write_watch_text(struct http *h, struct flight *f)
{
	struct exchange *exchange = f->exchange;

	if (!f->stream.begun && !write_watch_head(h, f))
		return;
	if (!exchange_piece(exchange, buf_bytes(&f->watch.text)))
		watching_drop(h, f);
	else if (f->note.watcher.complete) {
		watching_drop(h, f);
		exchange_finish(exchange);
	} else {
		buf_free(&f->watch.text); /* an idle watch holds no buffer */
		watching_feed(h, f);
	}
}

void watching_flush(struct http *h)
{
	for (struct reader ids = reader_of(buf_bytes(&h->unwritten)); ids.left > 0;) {
		struct flight *f = flights_find(h->flights, wire_get_u64(&ids));

		if (f != NULL && f->watch.text.size > 0)
			write_watch_text(h, f);
	}
	buf_clear(&h->unwritten);
}

/* --- the end --- */

static void dismiss_watcher(struct http *h, struct flight *f)
{
	watcher_end(&f->note.watcher, &f->watch.text);
	write_watch_text(h, f);
}

static void fail_watcher(struct http *h, struct flight *f, struct ipc_answer a)
{
	a.revision = h->revision;
	if (f->note.watcher.form != WATCHER_POLL) {
		watcher_fail(&f->note.watcher, (enum err)a.error, a.text, a.floor, &f->watch.text);
		write_watch_text(h, f);
	} else if (f->stream.begun)
		break_watch(h, f); /* a part of a revision must not look complete */
	else {
		dialect_render(&f->match, f->kind, &f->note, &a, NULL, &h->response);
		answer_watcher(h, f);
	}
}

void watching_look_after(struct http *h, struct flight *f)
{
	struct instant now = loop_now(h->worker->loop);

	if (f->watch.suspended && instant_passed(f->until, now))
		fail_watcher(h, f, (struct ipc_answer){ .error = ERR_STARTING });
	else if (is_waiting_poll(f) && instant_passed(f->watch.poll_until, now))
		dismiss_watcher(h, f);
}

void watching_stop(struct http *h)
{
	struct flight *f;
	size_t at = 0;

	while ((f = flights_next(h->flights, &at)) != NULL) {
		/* A poll whose body has begun ends by itself. */
		if (!watching_has(f) || f->note.watcher.poll_revision != 0)
			continue;
		/* A client that does not read must not hold up the stop. It resumes after the last event that it has got. */
		if (f->stream.begun && exchange_unsent(f->exchange) > 0)
			break_watch(h, f);
		else
			dismiss_watcher(h, f);
	}
}

/* --- the consensus worker --- */

static void begin_watching(struct http *h, struct flight *f)
{
	struct instant now = loop_now(h->worker->loop);

	h->watches++;
	f->watch.open = true;
	f->watch.opening = instant_between(f->begun, now);
	f->watch.poll_until = instant_add(now, span_ms(f->note.watcher.wait_ms));
	f->exchange->endless = true;
}

static void take_watch_piece(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	struct watcher *w = &f->note.watcher;
	bool listed = f->watch.text.size > 0;

	if (!watcher_take(w, a->result, a->revision, &f->watch.text))
		fail_watcher(h, f, (struct ipc_answer){ .error = ERR_INTERNAL });
	else if (h->stopping && w->poll_revision == 0)
		dismiss_watcher(h, f);
	else if (w->complete || f->watch.text.size >= COLLECTED_BYTES_MAX)
		write_watch_text(h, f);
	else if (f->watch.text.size == 0)
		watching_feed(h, f);
	else if (!listed)
		wire_put_u64(&h->unwritten, f->id);
}

/* The node has applied all that its cluster had when the request came, so an event of this cluster cannot be later. */
static bool resumes_in_future(const struct flight *f, const struct ipc_answer *first)
{
	const struct watcher *w = &f->note.watcher;

	return w->had_event && f->level == LEVEL_LINEARIZABLE &&
	       w->revision + (w->part != 0) > first->revision;
}

static void refuse_foreign_id(struct http *h, struct flight *f)
{
	static const char why[] =
	    "the Last-Event-ID is above the revision of this cluster, so it is from another "
	    "one; read the keys again";
	struct ipc_answer a = {
		.error = ERR_OTHER_CLUSTER, .revision = h->revision, .text = bytes_text(why)
	};

	begin_watching(h, f);
	dialect_render(&f->match, f->kind, &f->note, &a, NULL, &h->response);
	answer_watcher(h, f);
}

/* The first answer of each consensus worker costs no credit. */
void watching_take(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	if (a->error != ERR_OK) {
		f->sent = false; /* there is nothing left to cancel */
		fail_watcher(h, f, *a);
	} else if (f->watch.suspended) {
		f->watch.suspended = false; /* the answer only repeats the position */
		watching_feed(h, f);
	} else if (!watching_has(f) && resumes_in_future(f, a)) {
		refuse_foreign_id(h, f);
	} else {
		if (watching_has(f))
			flight_received(f, a->result.size);
		else
			begin_watching(h, f);
		take_watch_piece(h, f, a);
	}
}

void watching_suspend(struct http *h, struct flight *f)
{
	struct reader r = reader_of(buf_bytes(&f->kept));
	struct buf again = { 0 };
	struct kv_watch wants;

	if (f->cluster == 0)
		f->cluster = h->cluster;
	kv_watch_get(&r, &wants);
	wants.revision = f->note.watcher.revision;
	wants.part = f->note.watcher.part;
	wants.flags |= WATCH_RESUMED;
	kv_watch_put(&again, &wants);
	flight_drop_kept(h->flights, f);
	flight_keep(h->flights, f, (struct bytes){ 0 }, buf_bytes(&again));
	buf_free(&again);
	/* Workers that die one after the other must not keep the client waiting for ever. */
	if (!f->watch.suspended)
		f->until = instant_add(loop_now(h->worker->loop), h->worker->conf->limits_request);
	f->watch.suspended = true;
	f->sent = false;
	f->stream.owed = 0;
}
