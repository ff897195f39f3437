#include "worker/http_worker/streams.h"

#include "common/log.h"

/* Call it before ending the exchange, which may begin the connection's next request: that needs the slot. */
static void end_stream(struct http *h, struct flight *f, bool whole)
{
	h->streams--;
	if (!whole)
		metric_add(h->worker->metrics->http_broken_streams_total, 1);
	flights_remove(h->flights, f);
}

void stream_drop(struct http *h, struct flight *f)
{
	end_stream(h, f, false);
}

void stream_feed(struct http *h, struct flight *f)
{
	struct instant late = instant_add(loop_now(h->worker->loop), h->worker->conf->limits_request);
	uint32_t bytes = flight_credit(f, FLIGHT_WINDOW_BYTES, exchange_unsent(f->exchange));

	/* While the consensus worker has credit, its next piece is due like any answer. Without credit the stream waits
	 * for the client, and the server decides whether that one is too slow. */
	f->until = f->stream.owed > 0 ? late : INSTANT_NEVER;
	if (bytes > 0)
		ipc_send_credit(h->ipc, &(struct ipc_credit){ f->id, bytes });
}

/* The exchange has reported by its result that the client is gone. The handler gone() is not called then. */
static void cancel_stream(struct http *h, struct flight *f)
{
	ipc_send_cancel(h->ipc, &(struct ipc_cancel){ .id = f->id });
	end_stream(h, f, false);
}

void stream_begin(struct http *h, struct flight *f)
{
	h->streams++;
	f->stream.begun = true;
	if (exchange_begin(f->exchange, &h->response))
		stream_feed(h, f);
	else
		cancel_stream(h, f);
}

static void break_stream(struct http *h, struct flight *f, struct bytes why)
{
	struct exchange *exchange = f->exchange;

	log_warnx("an answer was interrupted route=%s: %.*s", f->match.route->pattern, (int)why.size,
	    (const char *)why.data);
	end_stream(h, f, false);
	exchange_break(exchange);
}

void stream_break(struct http *h, struct flight *f, const char *why)
{
	break_stream(h, f, bytes_text(why));
}

static void finish_stream(struct http *h, struct flight *f)
{
	struct exchange *exchange = f->exchange;

	end_stream(h, f, true);
	exchange_finish(exchange);
}

void stream_take(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	flight_received(f, a->result.size);
	if (a->error != ERR_OK)
		break_stream(h, f, a->text.size > 0 ? a->text : bytes_text(err_text((enum err)a->error)));
	else if (a->result.size > 0 && !exchange_piece(f->exchange, a->result))
		cancel_stream(h, f);
	else if (a->more != 0)
		stream_feed(h, f);
	else
		finish_stream(h, f);
}
