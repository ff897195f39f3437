#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "common/threshold.h"
#include "common/ipc/ipc_area.h"
#include "common/ipc/ipc_inside.h"
#include "common/ipc/ipc_link.h"
#include "common/report/log.h"

/*
 * A connection between an HTTP worker, which dials, and the consensus worker, which listens, over a byte stream.
 *
 * A connection is a session: a message reaches this run of the peer or is lost. It begins with a greeting from each
 * side, {u64 GREETING, u64 generation}, the dialer's first. Frames follow. When the connection ends, the session
 * ends, even if both processes go on.
 */
#define GREETING UINT64_C(0x54534146444c4f48)
#define GREETING_BYTES 16
/* How long a peer may take to greet. In the meantime other peers wait, and one of them may be the real worker. */
#define GREETING_DUE_MS 2000
/* How much is received at once, unless a frame is longer. */
#define RECEIVE_BYTES (64 * 1024)
/* A smaller result is cheaper in the socket. */
#define AREA_RESULT_BYTES_LEAST threshold((size_t)8 * 1024, 1)
/* An acknowledgement waits this long for another message to travel with. */
#define AREA_TAKEN_MS 5
/* An area that is unused for this long, or twice as long, gives its pages back. */
#define AREA_IDLE_MS 2000

struct ipc_stream {
	struct ipc ipc;
	struct ipc_link *link;
	bool listens, up;
	uint64_t generation;
	struct loop_timer *greeting_due; /* for listeners */
	struct buf in; /* received, but not processed yet */
	struct buf out; /* its last ipc.taken bytes are unsent; lent to the link unless that is 0 */
	struct loop_timer *area_idle;
	struct stream_area {
		/* The listener's side: */
		struct ipc_area *written;
		bool is_offered, is_accepted;
		bool has_pages; /* and so `area_idle` is set */
		struct buf answer;
		/* The dialer's: */
		struct bytes read;
		uint64_t taken;
	} area;
};

static struct ipc_stream *stream_of(struct ipc *i)
{
	return (struct ipc_stream *)(void *)((char *)i - offsetof(struct ipc_stream, ipc));
}

/* --- sending --- */

static struct bytes rest_of(const struct ipc_stream *s)
{
	return bytes_of(s->out.data + (s->out.size - s->ipc.taken), s->ipc.taken);
}

static void send_on_stream(struct ipc *i)
{
	struct ipc_stream *s = stream_of(i);
	struct bytes frames = ipc_next(i, SIZE_MAX);

	if (!s->up || i->taken > 0 || frames.size == 0)
		return;
	ipc_left(i, ipc_link_send(s->link, frames));
	if (ipc_waiting(i) > 0)
		ipc_link_send_rest(s->link, ipc_take(i, &s->out));
}

/* Goes on with the unsent bytes of `out`. */
static void send_out(struct ipc_stream *s)
{
	if (s->ipc.taken > 0)
		s->ipc.taken -= ipc_link_send(s->link, rest_of(s));
	if (s->ipc.taken > 0)
		ipc_link_send_rest(s->link, rest_of(s));
	else
		ipc_clear(&s->out);
}

/* The kernel has taken a part of the rest, so it may take more. */
static void on_stream_sent(void *arg, size_t size)
{
	struct ipc_stream *s = arg;

	assert(size <= s->ipc.taken);
	s->ipc.taken -= size;
	send_out(s);
	if (s->ipc.taken == 0)
		ipc_send_waiting(&s->ipc);
}

/* These are the first bytes of a connection. Frames wait behind them. */
static void greet(struct ipc_stream *s)
{
	assert(s->out.size == 0);
	wire_put_u64(&s->out, GREETING);
	wire_put_u64(&s->out, s->generation);
	s->ipc.taken = s->out.size;
	send_out(s);
}

/* --- large results --- */

static void trim_area_later(struct ipc_stream *s)
{
	s->area.has_pages = true;
	loop_timer_set(s->area_idle, instant_add(loop_now(s->ipc.loop), span_ms(AREA_IDLE_MS)));
}

static void on_area_idle(void *arg)
{
	struct ipc_stream *s = arg;

	s->area.has_pages = false;
	if (!ipc_area_trim(s->area.written))
		trim_area_later(s);
}

/* Returns whether a result of this size should go to the area. Until the peer has accepted one, all go through the socket. */
static bool prepare_area(struct ipc_stream *s, size_t size)
{
	struct ipc_area_offer offer;

	if (size < AREA_RESULT_BYTES_LEAST || !s->ipc.here)
		return false;
	if (!s->area.is_offered) {
		s->area.is_offered = true;
		if ((s->area.written = ipc_area_new(&offer)) != NULL)
			ipc_send_area_offer(&s->ipc, &offer);
		else
			log_info("large responses will take more CPU time, because shared memory is "
				 "unavailable: %s",
			    strerror(errno));
	}
	if (s->area.is_accepted && !s->area.has_pages)
		trim_area_later(s);
	return s->area.is_accepted;
}

struct ipc_loan *ipc_lend(struct ipc *i, size_t size)
{
	struct ipc_stream *s = stream_of(i);

	return prepare_area(s, size) ? ipc_area_lend(s->area.written, size) : NULL;
}

void ipc_send_any_answer(struct ipc *i, const struct ipc_answer *a)
{
	struct ipc_stream *s = stream_of(i);
	struct ipc_answer head;
	uint32_t offset;

	if (!prepare_area(s, a->result.size) || !ipc_area_place(s->area.written, a->result, &offset)) {
		ipc_send_answer(i, a);
		return;
	}
	head = *a;
	head.result.size = 0;
	buf_clear(&s->area.answer);
	ipc_answer_put(&s->area.answer, &head);
	ipc_send_area_answer(
	    i, &(struct ipc_area_answer){ offset, (uint32_t)a->result.size, buf_bytes(&s->area.answer) });
}

static bool accept_area(struct ipc_stream *s, struct reader *r)
{
	struct ipc_area_offer m;

	if (!ipc_area_offer_get(r, &m) || s->area.read.size > 0)
		return false;
	s->area.read = ipc_area_map(&m);
	if (s->area.read.size > 0)
		ipc_send_area_taken(&s->ipc, &(struct ipc_area_taken){ 0 });
	else
		log_info("large responses will take more CPU time, because this worker cannot map their "
			 "shared memory");
	return true;
}

static bool answer_from_area(struct ipc_stream *s, struct reader *r)
{
	struct ipc_area_answer m;
	struct ipc_answer a;
	struct reader head;

	if (!ipc_area_answer_get(r, &m) || m.size == 0 || (uint64_t)m.offset + m.size > s->area.read.size)
		return false;
	head = reader_of(m.answer);
	if (!ipc_answer_get(&head, &a))
		return false;
	a.result = bytes_of(s->area.read.data + m.offset, m.size);
	s->ipc.handlers->answer(s->ipc.arg, &a);
	/* Not before: a handler may flush, and the peer would then reuse the block. */
	ipc_defer_area_taken(&s->ipc, &(struct ipc_area_taken){ ++s->area.taken }, span_ms(AREA_TAKEN_MS));
	return true;
}

static bool free_taken_results(struct ipc_stream *s, struct reader *r)
{
	struct ipc_area_taken m;

	s->area.is_accepted = ipc_area_taken_get(r, &m) && s->area.written != NULL &&
			      ipc_area_acknowledge(s->area.written, m.count);
	return s->area.is_accepted;
}

static bool take_area_message(struct ipc *i, enum ipc_type type, struct reader *r)
{
	if (type == IPC_AREA_OFFER)
		return accept_area(stream_of(i), r);
	return type == IPC_AREA_ANSWER ? answer_from_area(stream_of(i), r)
				       : free_taken_results(stream_of(i), r);
}

static void forget_area(struct ipc_stream *s)
{
	loop_timer_set(s->area_idle, INSTANT_NEVER);
	ipc_area_close(s->area.written);
	ipc_area_unmap(&s->area.read);
	buf_free(&s->area.answer);
	s->area = (struct stream_area){ 0 };
}

/* --- receiving --- */

static void receive_up_to(struct ipc_stream *s, size_t size)
{
	ipc_link_receive(s->link, buf_reserve(&s->in, size), size);
}

static void on_up(void *arg)
{
	struct ipc_stream *s = arg;

	s->up = true;
	if (s->listens)
		loop_timer_set(s->greeting_due, instant_add(loop_now(s->ipc.loop), span_ms(GREETING_DUE_MS)));
	else
		greet(s);
	receive_up_to(s, RECEIVE_BYTES);
}

static void on_down(void *arg)
{
	struct ipc_stream *s = arg;

	s->up = false;
	loop_timer_set(s->greeting_due, INSTANT_NEVER);
	ipc_clear(&s->in);
	ipc_clear(&s->out);
	s->ipc.taken = 0; /* a greeting can be unsent before the peer is here */
	forget_area(s);
	ipc_lose(&s->ipc);
}

static void on_greeting_due(void *arg)
{
	struct ipc_stream *s = arg;

	log_warnx("closed a connection to the socket of an http worker: the process did not identify itself");
	ipc_link_hang_up(s->link);
}

static bool take_greeting(struct ipc_stream *s)
{
	struct reader r = reader_of(buf_bytes(&s->in));
	uint64_t greeting = wire_get_u64(&r), peer = wire_get_u64(&r);

	if (r.bad)
		return true;
	if (greeting != GREETING) {
		log_warnx(
		    "closed a connection between workers: the other process is not a worker of this node");
		return false;
	}
	loop_timer_set(s->greeting_due, INSTANT_NEVER);
	buf_consume(&s->in, GREETING_BYTES);
	if (s->listens)
		greet(s);
	s->ipc.here = true;
	if (s->ipc.handlers->here != NULL)
		s->ipc.handlers->here(s->ipc.arg, peer);
	return true;
}

static bool take_frames(struct ipc_stream *s)
{
	size_t taken, next, left;

	if (!ipc_dispatch_whole(&s->ipc, buf_bytes(&s->in), &taken, &next))
		return false;
	left = s->in.size - taken;
	if (left == 0)
		ipc_clear(&s->in);
	else
		buf_consume(&s->in, taken);
	/* For a long frame, receive exactly its rest. So the bytes that must be moved afterwards are always few. */
	receive_up_to(s, next > RECEIVE_BYTES ? next - left : RECEIVE_BYTES);
	return true;
}

static bool on_stream_received(void *arg, size_t size)
{
	struct ipc_stream *s = arg;

	s->in.size += size;
	if (!s->ipc.here && !take_greeting(s))
		return false;
	if (s->ipc.here)
		return take_frames(s);
	receive_up_to(s, RECEIVE_BYTES);
	return true;
}

/* --- opening and closing --- */

static void close_stream(struct ipc *i)
{
	struct ipc_stream *s = stream_of(i);

	ipc_link_close(s->link);
	forget_area(s);
	loop_timer_free(s->area_idle);
	loop_timer_free(s->greeting_due);
	buf_free(&s->in);
	buf_free(&s->out);
	ipc_fini(i);
	free(s);
}

static const struct ipc_ops stream_ops = { send_on_stream, close_stream };
static const struct ipc_link_events link_events = { on_up, on_stream_received, on_stream_sent, on_down };

static struct ipc_stream *new_stream(
    struct loop *l, bool listens, uint64_t generation, const struct ipc_handlers *handlers, void *arg)
{
	struct ipc_stream *s = xcalloc(1, sizeof(*s));

	assert(generation != 0);
	ipc_init(&s->ipc, &stream_ops, l, handlers, arg);
	s->ipc.in = listens ? IPC_HTTP_TO_CONSENSUS : IPC_CONSENSUS_TO_HTTP;
	s->ipc.out = listens ? IPC_CONSENSUS_TO_HTTP : IPC_HTTP_TO_CONSENSUS;
	s->ipc.bytes_max = IPC_STREAM_BYTES_MAX;
	s->ipc.take_own = take_area_message;
	s->area_idle = loop_timer_new(l, on_area_idle, s);
	s->listens = listens;
	s->generation = generation;
	s->greeting_due = loop_timer_new(l, on_greeting_due, s);
	return s;
}

static enum err finish_opening(struct ipc **out, struct ipc_stream *s, enum err e)
{
	*out = NULL;
	if (e == ERR_OK)
		*out = &s->ipc;
	else
		close_stream(&s->ipc);
	return e;
}

enum err ipc_listen(struct ipc **out, struct loop *l, const char *path, uint64_t generation,
    const struct ipc_handlers *handlers, void *arg)
{
	struct ipc_stream *s = new_stream(l, true, generation, handlers, arg);

	return finish_opening(out, s, ipc_link_listen(&s->link, l, path, &link_events, s));
}

enum err ipc_dial(struct ipc **out, struct loop *l, const char *path, uint64_t generation,
    const struct ipc_handlers *handlers, void *arg)
{
	struct ipc_stream *s = new_stream(l, false, generation, handlers, arg);

	return finish_opening(out, s, ipc_link_dial(&s->link, l, path, &link_events, s));
}
