#include "worker/http_worker/calls/writing.h"

#include <sys/param.h>

#include "common/threshold.h"
#include "worker/http_worker/calls/dispatch.h"
#include "worker/http_worker/calls/served_call.h"
#include "worker/http_worker/meters/grpc_meter.h"

/* A larger body leaves in pieces of this size, so that the server does not copy all of it. */
#define PIECE_BYTES threshold((size_t)4 * 1024 * 1024, 256)

/* Counts the response in h->response. `a` is the answer that has led to it, or NULL. */
static void count_response(const struct served_call *s, const struct ipc_answer *a)
{
	struct http *h = s->http;
	struct span took = instant_between(s->begun, s->answered);
	int status = s->call.status != 0 ? s->call.status : h->response.status;

	if (s->call.waits) {
		meter_count(h->meter, &s->call.match, status);
		return;
	}
	meter_answered(h->meter, &s->call.match, status, took);
	if (took.ns + s->unread.ns >= h->worker->conf->log_slow.ns && !s->call.endless) {
		struct slow_request q = { status, took, s->unread, h->worker->conf->log_slow, a, s->waits,
			s->trace };

		waits_note(&q.waits, LIMIT_NONE, s->answered);
		meter_slow(h->meter, &s->call.match, &q, http_now(h));
	}
}

bool writing_send_head(struct served_call *s, const struct ipc_answer *a)
{
	count_response(s, a);
	s->http->response.stream = s->call.begun = true;
	s->exchange->budgeted = !s->call.endless;
	if (exchange_begin(s->exchange, &s->http->response))
		return true;
	served_call_close(s);
	return false;
}

/* The next three return false like writing_send_head(). */

static bool write_in_pieces(struct served_call *s, struct bytes rest)
{
	while (rest.size > 0) {
		const uint8_t *end = s->call.in_lines ? memchr(rest.data, '\n', rest.size) : NULL;
		size_t size = end != NULL ? (size_t)(end + 1 - rest.data) : rest.size;

		if (!exchange_piece(s->exchange, bytes_of(rest.data, size))) {
			served_call_close(s);
			return false;
		}
		rest = bytes_from(rest, size);
	}
	return true;
}

static bool begin_call_body(struct served_call *s, const struct ipc_answer *a)
{
	if (s->call.begun)
		return true;
	s->ops->head(&s->call, &s->http->response);
	return writing_send_head(s, a);
}

static bool move_collected(struct served_call *s)
{
	if (s->call.in_lines)
		return write_in_pieces(s, buf_bytes(&s->call.out));
	if (exchange_move_piece(s->exchange, &s->call.out))
		return true;
	served_call_close(s);
	return false;
}

void writing_send_collected(struct served_call *s, const struct ipc_answer *a)
{
	const size_t size = s->call.out.size;

	grpc_meter_bytes(s, 0, size);
	served_call_set_unwritten(s, false);
	if (!begin_call_body(s, a) || (size > 0 && !move_collected(s)))
		return;
	if (!s->call.endless)
		pacing_note_write(s, size);
	/* An idle watch holds no buffer, and neither does a call that waits for its client. */
	buf_free(&s->call.out);
	pacing_advance(s);
	dispatch_feed(s);
}

/* The server wipes only a body that the response owns. */
static void move_secret_body(struct response *r, struct buf *body)
{
	buf_append(&r->own, buf_bytes(body));
	buf_wipe(body);
	response_own_body(r);
	r->secret = true;
}

void writing_send_whole(struct served_call *s, const struct ipc_answer *a)
{
	struct response *r = &s->http->response;
	struct buf body = s->call.out;

	grpc_meter_bytes(s, 0, body.size);
	if (s->call.state == CALL_FINISHED) {
		s->ops->head(&s->call, r);
		r->body = buf_bytes(&body);
		if (s->signs_in && body.size > 0)
			move_secret_body(r, &body);
		else
			r->movable = &body;
	}
	count_response(s, a);
	s->call.out = (struct buf){ 0 };
	pacing_hand_over(s, r->body.size);
	exchange_answer(served_call_close(s), r);
	r->movable = NULL;
	buf_free(&body);
}

static void write_end(struct served_call *s)
{
	struct response *r = &s->http->response;

	response_clear(r);
	if (s->ops->trailers != NULL)
		s->ops->trailers(&s->call, &r->trailers);
	pacing_hand_over(s, exchange_unsent(s->exchange) > 0 ? s->pacing.unsent : 0);
	exchange_finish_with(served_call_close(s), buf_bytes(&r->trailers));
}

void writing_send_rest(struct served_call *s, const struct ipc_answer *a)
{
	const struct call *c = &s->call;

	if (!c->begun && (c->endless || c->out.size <= PIECE_BYTES)) {
		writing_send_whole(s, a);
		return;
	}
	dispatch_abandon(s);
	served_call_set_unwritten(s, false);
	pacing_finish(s);
	if (s->written == 0)
		grpc_meter_bytes(s, 0, c->out.size);
	/* A stream of HTTP/2 that has nothing else to send takes the buffer over, whatever its size. */
	if (c->out.size > 0 && (c->begun ? c->out.size <= PIECE_BYTES : s->exchange->version == HTTP_2)) {
		s->written = c->out.size;
		if (!begin_call_body(s, a) || !move_collected(s))
			return;
		pacing_note_write(s, s->written);
	}
	while (s->written < c->out.size) {
		size_t size = c->endless ? c->out.size : MIN(c->out.size - s->written, PIECE_BYTES);

		if (s->written > 0 && exchange_unsent(s->exchange) > SERVER_PIECES_LOW)
			return;
		if (!begin_call_body(s, a) || !write_in_pieces(s, bytes_of(c->out.data + s->written, size)))
			return;
		s->written += size;
		pacing_note_write(s, size);
	}
	write_end(s);
}
