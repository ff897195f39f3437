#include "worker/http/http2/http2.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "worker/http/http2/http2_conn.h"
#include "worker/tls/client_names.h"
#include "worker/tls/tls_stream.h"

/* The most system calls of one flush, before other connections have their turn. */
#define FLUSH_WRITES_MAX 8

/* The most SETTINGS frames in one call of the library, which visits every stream for each. */
#define READ_SETTINGS_MAX 2

/* The memory of a frame in the library's queue. */
#define QUEUED_FRAME_BYTES ((size_t)256)

/* RFC 9113 §4.1 */
#define FRAME_TYPE_AT 3
#define FRAME_STREAM_AT 5
#define FRAME_TYPE_UNKNOWN 0xff

static struct http2 *http2_of(struct connection *connection)
{
	return (struct http2 *)((char *)connection - offsetof(struct http2, connection));
}

static void ask_http2_flush(struct http2 *c)
{
	core_ask_flush(c->server, &c->connection);
}

/* --- input --- */

/* DATA may be on its way when the node resets a stream (RFC 9113 §5.1). The library drops it without a word, so it is counted here. */
static void prepay_data(struct http2 *c, size_t length)
{
	size_t allowed = MIN(length, c->body_credit);

	c->body_credit -= allowed;
	c->prepaid += allowed;
}

/* Python's gRPC resets a stream that it has not begun, if a deadline passes very early. The library would end the connection with
 * all its calls, and has no option against that. So such a frame gets a type that it ignores. Returns the frame's length. */
static size_t preview_frame(struct http2 *c, uint8_t *header)
{
	uint32_t length, id;

	memcpy(&length, header, sizeof(length));
	memcpy(&id, header + FRAME_STREAM_AT, sizeof(id));
	length = ntohl(length) >> 8;
	id = ntohl(id) & INT32_MAX;
	if (header[FRAME_TYPE_AT] == NGHTTP2_DATA) {
		prepay_data(c, length);
	} else if (id > c->last_begun && header[FRAME_TYPE_AT] == NGHTTP2_HEADERS) {
		c->last_begun = id;
		/* That is the window until the client has read the settings. */
		http2_allow_body(c, NGHTTP2_INITIAL_WINDOW_SIZE);
	} else if (id > c->last_begun && header[FRAME_TYPE_AT] == NGHTTP2_RST_STREAM) {
		header[FRAME_TYPE_AT] = FRAME_TYPE_UNKNOWN;
	}
	return length;
}

/* Sees the header of each frame before the library does. Returns the input that the library may have. */
static struct bytes preview_frames(struct http2 *c, struct bytes in)
{
	unsigned settings = 0;

	while (c->previewed < in.size && in.size - c->previewed >= HTTP2_FRAME_HEADER_BYTES) {
		uint8_t *header = (uint8_t *)(uintptr_t)in.data + c->previewed;

		if (header[FRAME_TYPE_AT] == NGHTTP2_SETTINGS && ++settings > READ_SETTINGS_MAX) {
			c->unread = true;
			break;
		}
		c->previewed += HTTP2_FRAME_HEADER_BYTES + preview_frame(c, header);
	}
	return bytes_of(in.data, MIN(c->previewed, in.size));
}

static void spend_on_input(struct http2 *c, size_t bytes)
{
	size_t prepaid = MIN(bytes, c->prepaid);

	c->prepaid -= prepaid;
	http2_spend(c, (int64_t)(bytes - prepaid));
}

/* After an error of its own the library allows no further call, not even for a GOAWAY. */
static void read_frames(struct http2 *c)
{
	struct bytes in = conn_io_input(&c->io);
	ssize_t used;

	c->unread = false;
	c->decoded = 0;
	if (c->phase >= HTTP2_LINGER) {
		conn_io_drop(&c->io, in.size);
		return;
	}
	in = preview_frames(c, in);
	used = nghttp2_session_mem_recv(c->session, in.size > 0 ? in.data : (const uint8_t *)"", in.size);
	if (used < 0) {
		c->server->http2.floods += used != NGHTTP2_ERR_BAD_CLIENT_MAGIC;
		http2_die(c);
		return;
	}
	conn_io_drop(&c->io, (size_t)used);
	c->previewed -= (size_t)used;
	spend_on_input(c, (size_t)used);
	http2_check_budget(c);
}

/* A client that sends a request in parts may hold back the next until this one is acknowledged. */
static bool awaits_rest(const struct http2 *c)
{
	const struct http2_stream *last = TAILQ_LAST(&c->streams, http2_streams);

	return last != NULL && !last->ended && last->phase <= HTTP2_RECEIVING_BODY;
}

static void on_http2_received(void *arg)
{
	struct http2 *c = arg;

	read_frames(c);
	http2_work(c);
	if (awaits_rest(c))
		conn_io_acknowledge(&c->io);
	ask_http2_flush(c);
}

static void on_http2_sent(void *arg)
{
	ask_http2_flush(arg);
}

/* A client that closes its sending side could give no more credit, so it is gone too. */
static void on_http2_lost(void *arg)
{
	http2_die(arg);
	http2_work(arg);
}

/* --- output --- */

/* Fills the server's `frames`. Returns false on an error of the library. */
static bool gather_frames(struct http2 *c)
{
	struct buf *frames = &c->server->frames.all;
	const uint8_t *data;
	ssize_t size = 0;

	buf_clear(frames);
	buf_reserve_exactly(
	    frames, 2 * HTTP2_WRITE_BYTES); /* growing could leave a copy of a secret behind */
	c->io.secret = c->finite = false;
	while (frames->size < HTTP2_WRITE_BYTES && (size = nghttp2_session_mem_send(c->session, &data)) > 0)
		buf_append(frames, bytes_of(data, (size_t)size));
	return size >= 0;
}

/* Frames are made only while the socket takes them. The rest stays in its streams, where it can still be cancelled. */
static void write_frames(struct http2 *c)
{
	struct buf *frames = &c->server->frames.all;

	for (int writes = 0; c->phase != HTTP2_DEAD && conn_io_unsent(&c->io) == 0 && !c->shut; writes++) {
		struct iovec parts[FRAMES_PARTS_MAX];
		int count;
		bool good;

		if (writes == FLUSH_WRITES_MAX || (writes > 0 && slices_is_over(&c->server->slices))) {
			ask_http2_flush(c);
			return;
		}
		good = gather_frames(c);
		count = frames_list(&c->server->frames, parts);
		good = good && (count == 0 || core_send(&c->connection, &c->io, parts, count));
		if (c->io.secret)
			buf_wipe(frames);
		if (!good)
			http2_die(c);
		if (frames->size < HTTP2_WRITE_BYTES)
			return;
	}
}

static void charge_http2(struct http2 *c)
{
	size_t waiting = conn_io_unsent(&c->io), unsent = c->finite ? waiting : 0;
	size_t buffered = unsent + nghttp2_session_get_outbound_queue_size(c->session) * QUEUED_FRAME_BYTES;

	c->buffered = c->buffered - c->charge.buffered + buffered;
	core_charge(c->server, &c->charge, buffered, unsent, waiting - unsent);
}

/* As with HTTP/1.1, an answer that leaves at once needs no room. One that stays while the server is full is dropped. */
static void drop_new_output(struct http2 *c)
{
	struct http2_stream *st;

	if (conn_io_unsent(&c->io) > 0 && c->buffered > c->settled) {
		core_log_cut(c->server, c->connection.account, LIMIT_BUFFERS);
		http2_die(c);
		return;
	}
	TAILQ_FOREACH (st, &c->streams, link)
		if (st->grew_in == c->flushes && !st->exchange.endless && !st->exchange.budgeted &&
		    http2_stream_unsent(st).size > 0)
			http2_stream_cut(st, LIMIT_BUFFERS);
}

/* --- the operations of the server --- */

static void free_http2(struct connection *connection)
{
	struct http2 *c = http2_of(connection);
	struct server_core *s = c->server;
	struct http2_stream *st;

	nghttp2_session_del(c->session);
	while ((st = TAILQ_FIRST(&c->streams)) != NULL)
		http2_stream_free(st);
	conn_io_close(&c->io);
	core_charge(s, &c->charge, 0, 0, 0);
	core_remove(s, &c->connection, &c->model.source);
	buf_free(&c->model.names);
	free(c->refusal_text);
	free(c);
	s->http2.connections--;
	core_report_empty(s);
}

/* The library is done after either side's GOAWAY and the last stream, and after a violation of the protocol. */
static void close_if_done(struct http2 *c)
{
	if (c->shut || conn_io_unsent(&c->io) > 0 || nghttp2_session_want_write(c->session) ||
	    nghttp2_session_want_read(c->session))
		return;
	conn_io_shut(&c->io);
	c->shut = true;
	if (c->hasty)
		http2_die(c);
	else
		http2_linger(c);
}

static void flush_http2(struct connection *connection)
{
	struct http2 *c = http2_of(connection);
	struct server_core *s = c->server;

	if (c->unread && !c->io.held)
		read_frames(c);
	s->turn_again |= http2_work(c);
	core_withdraw_flush(s, connection); /* what has asked for another flush is written now */
	http2_session_widen(c);
	write_frames(c);
	s->turn_again |= http2_work(c);
	if (c->phase != HTTP2_DEAD) {
		charge_http2(c);
		close_if_done(c);
	}
	if (c->phase != HTTP2_DEAD && core_lacks_room(s, connection->account))
		drop_new_output(c);
	c->settled = c->buffered;
	c->flushes++;
	if (c->phase == HTTP2_DEAD) {
		s->turn_again |= http2_work(c);
		free_http2(connection);
	} else if (c->unread && !c->io.held)
		ask_http2_flush(c);
}

static void check_http2_timeouts(struct connection *connection)
{
	struct http2 *c = http2_of(connection);
	uint32_t streams_max = c->streams_max;

	http2_check_timeouts(c);
	http2_session_widen(c);
	if (http2_ping_release(c) || !TAILQ_EMPTY(&c->due) || c->streams_max != streams_max)
		ask_http2_flush(c);
}

static void release_http2(struct connection *connection)
{
	struct http2 *c = http2_of(connection);
	struct http2_stream *st;

	while ((st = TAILQ_FIRST(&c->waiting)) != NULL)
		http2_stream_wake(st);
	http2_work(c);
	ask_http2_flush(c);
}

/* RFC 9113 §6.8: requests that are on their way are still served. The final GOAWAY follows after a round trip. */
static void drain_http2(struct connection *connection)
{
	struct http2 *c = http2_of(connection);

	if (c->phase != HTTP2_OPEN)
		return;
	c->phase = HTTP2_DRAINING;
	http2_must(nghttp2_submit_shutdown_notice(c->session));
	ask_http2_flush(c);
}

static void stop_http2(struct connection *connection)
{
	struct http2 *c = http2_of(connection);

	c->hasty = TAILQ_EMPTY(&c->streams) && conn_io_unsent(&c->io) == 0;
	http2_go_away(c);
}

static void drop_http2(struct connection *connection)
{
	on_http2_lost(http2_of(connection));
}

/* Unsent frames count for the first stream, because only streams have tokens. */
static void visit_held_of_http2(struct connection *connection, exchange_held_visitor visit, void *arg)
{
	const struct http2 *c = http2_of(connection);
	const struct http2_stream *st = TAILQ_FIRST(&c->streams);

	visit(arg, st != NULL ? &st->exchange : &c->model, conn_io_unsent(&c->io));
	for (; st != NULL; st = TAILQ_NEXT(st, link))
		visit(arg, &st->exchange, st->shared != NULL ? shared_body_part(st->shared) : st->out.size);
}

static void shed_http2(struct charge *charge)
{
	http2_cut_off((struct http2 *)((char *)charge - offsetof(struct http2, charge)));
}

/* --- the beginning --- */

static struct http2 *new_http2(
    struct server_core *s, struct byte_stream *stream, const struct service *service, struct source source)
{
	static const struct conn_io_events events = { .received = on_http2_received,
		.sent = on_http2_sent,
		.ended = on_http2_lost,
		.lost = on_http2_lost };
	static const struct connection_ops ops = {
		.check_timeouts = check_http2_timeouts,
		.release = release_http2,
		.flush = flush_http2,
		.drain = drain_http2,
		.stop = stop_http2,
		.drop = drop_http2,
		.visit_held = visit_held_of_http2,
		.free = free_http2,
	};
	struct http2 *c = xcalloc(1, sizeof(*c));

	c->server = s;
	c->model = (struct exchange){ .ops = &http2_exchange_ops,
		.service = service,
		.source = source,
		.tls = tls_stream_is(stream),
		.version = HTTP_2 };
	client_names_put(stream, &c->model.names);
	TAILQ_INIT(&c->streams);
	TAILQ_INIT(&c->due);
	TAILQ_INIT(&c->waiting);
	TAILQ_INIT(&c->behind_work);
	core_add(s, &c->connection, &ops, &source);
	c->charge = (struct charge){ .account = c->connection.account, .shed = shed_http2 };
	c->deadline = INSTANT_NEVER;
	c->active = c->probed = c->budget_filled = loop_now(s->loop);
	conn_io_open(&c->io, &c->connection.task, stream, &events, c, &s->traffic);
	c->previewed = NGHTTP2_CLIENT_MAGIC_LEN;
	http2_session_open(c);
	s->http2.connections++;
	if (s->stopping)
		drain_http2(&c->connection);
	ask_http2_flush(c);
	return c;
}

void http2_open(struct server_core *s, struct byte_stream *stream, const struct service *service,
    struct source source, enum err refusal, const char *why)
{
	struct http2 *c = new_http2(s, stream, service, source);

	if (refusal == ERR_OK)
		return;
	c->refusal = refusal;
	c->refusal_text = xstrdup(why);
	c->deadline = instant_add(loop_now(s->loop), span_ms(CORE_LINGER_MS));
}

void http2_take_over(
    struct server_core *s, struct conn_io *from, const struct service *service, struct source source)
{
	struct http2 *c = new_http2(s, conn_io_detach(from), service, source);

	conn_io_preload(&c->io, from);
	read_frames(c);
}
