#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "worker/http/http2/http2_conn.h"

/*
 * The library's session. Its callbacks note what has happened in the streams, and call no handler. `arg` is the connection.
 */

/* One byte of input can stand for a header of 4 KiB. So the library is paused when the heads of one call have this size.
 * That also lets at most 128 requests begin, before other connections have their turn. */
#define DECODED_BYTES_MAX ((size_t)256 * 1024)
#define DECODED_STREAM_BYTES ((size_t)2 * 1024)
/* While the server has much work, few may begin: they would only wait, in memory of their own. */
#define DECODED_WAITING_STREAM_BYTES (DECODED_BYTES_MAX / 8)
#define DECODED_FIELD_BYTES ((size_t)32)

/* The library visits every stream for a SETTINGS frame. */
#define SETTINGS_COST_EACH_STREAM (HTTP2_FRAME_COST / 32)

/* A client may answer each frame of an answer with a ping and two window updates. It has also sent the request. */
#define SENT_FRAME_REFUND (HTTP2_FRAME_COST * 8)

/* The answer to this ping proves that the client has read the first GOAWAY. */
static const uint8_t drain_ping[8] = { 'd', 'r', 'a', 'i', 'n', 'i', 'n', 'g' };

/* --- memory: never lacking, and wiped because it may have held a token --- */

static void *allocate_for_nghttp2(size_t size, void *arg)
{
	(void)arg;
	return xmalloc(size);
}

static void *allocate_zeroed_for_nghttp2(size_t count, size_t size, void *arg)
{
	(void)arg;
	return xcalloc(count, size);
}

static void free_for_nghttp2(void *memory, void *arg)
{
	(void)arg;
	if (memory == NULL)
		return;
	explicit_bzero(memory, malloc_usable_size(memory));
	free(memory);
}

/* The library grows only arrays of pointers in this way. */
static void *reallocate_for_nghttp2(void *memory, size_t size, void *arg)
{
	(void)arg;
	return xrealloc(memory, size);
}

/* --- input --- */

static struct http2_stream *find_http2_stream(const struct http2 *c, int32_t id)
{
	return nghttp2_session_get_stream_user_data(c->session, id);
}

/* The library does not report the frames that it ignores. They cost only their bytes. */
static int on_frame_begun(nghttp2_session *session, const nghttp2_frame_hd *frame, void *arg)
{
	struct http2 *c = arg;

	(void)session;
	http2_spend(c,
	    frame->type == NGHTTP2_SETTINGS ? SETTINGS_COST_EACH_STREAM * c->streams_max : HTTP2_FRAME_COST);
	return 0;
}

static int on_headers_begun(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	/* Streams take turns. By default a long answer would hold up all later ones. */
	static const nghttp2_extpri in_turns = { NGHTTP2_EXTPRI_DEFAULT_URGENCY, 1 };
	struct http2 *c = arg;
	int32_t id = frame->hd.stream_id;

	/* The library opens streams until it has sent the GOAWAY, which promises that they were not served. */
	if (frame->headers.cat != NGHTTP2_HCAT_REQUEST || c->phase >= HTTP2_LEAVING)
		return 0;
	c->decoded += core_has_much_work(c->server, c->connection.account) ? DECODED_WAITING_STREAM_BYTES
									   : DECODED_STREAM_BYTES;
	c->head_begun = loop_now(c->server->loop);
	http2_must(nghttp2_session_set_stream_user_data(session, id, http2_stream_new(c, id)));
	http2_must(nghttp2_session_change_extpri_stream_priority(session, id, &in_turns, 1));
	return 0;
}

static int on_field(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
    size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags, void *arg)
{
	struct http2 *c = arg;
	struct http2_stream *st = find_http2_stream(c, frame->hd.stream_id);

	(void)session, (void)flags;
	if (st != NULL && st->phase == HTTP2_RECEIVING_HEAD)
		http2_head_add(&st->head, bytes_of(name, name_size), bytes_of(value, value_size));
	else if (st != NULL)
		http2_head_add_trailer(&st->head, bytes_of(name, name_size), bytes_of(value, value_size));
	c->decoded += name_size + value_size + DECODED_FIELD_BYTES;
	if (c->decoded <= DECODED_BYTES_MAX)
		return 0;
	c->unread = true;
	return NGHTTP2_ERR_PAUSE;
}

static int on_data(
    nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t size, void *arg)
{
	struct http2 *c = arg;
	struct http2_stream *st = find_http2_stream(c, id);

	(void)session, (void)flags;
	c->uncredited += size;
	if (st == NULL || st->phase == HTTP2_ENDED)
		return 0;
	http2_spend(c, -(HTTP2_FRAME_COST + HTTP2_FRAME_HEADER_BYTES));
	if (st->phase < HTTP2_SENDING_FINAL)
		http2_stream_add_body(st, bytes_of(data, size));
	st->received += size;
	st->uncredited += size;
	http2_stream_wake(st);
	return 0;
}

static void end_field_block(struct http2_stream *st, const nghttp2_frame *frame)
{
	if (st->phase == HTTP2_RECEIVING_HEAD) {
		http2_head_end(&st->head);
		http2_spend(st->conn, -(int64_t)frame->hd.length);
		http2_stream_enter(st, HTTP2_HEAD_RECEIVED);
	} else if (!st->ended)
		http2_head_fail(&st->head, ERR_BAD_REQUEST, "trailers must end the request");
}

static int receive_ping(struct http2 *c, const nghttp2_ping *ping)
{
	if ((ping->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
		c->active = loop_now(c->server->loop);
		return http2_ping_receive(c, ping->opaque_data) ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
	}
	if (c->phase == HTTP2_DRAINING && memcmp(ping->opaque_data, drain_ping, sizeof(drain_ping)) == 0)
		http2_go_away(c);
	return 0;
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct http2_stream *st;

	(void)session;
	if (frame->hd.type == NGHTTP2_PING)
		return receive_ping(arg, &frame->ping);
	if ((frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
	    (st = find_http2_stream(arg, frame->hd.stream_id)) == NULL)
		return 0;
	st->ended |= (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
	if (frame->hd.type == NGHTTP2_HEADERS)
		end_field_block(st, frame);
	http2_stream_wake(st);
	return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t id, uint32_t code, void *arg)
{
	struct http2_stream *st = find_http2_stream(arg, id);

	(void)session, (void)code;
	if (st != NULL)
		http2_stream_close(st);
	return 0;
}

/* --- output --- */

static int write_data_frame(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *header,
    size_t size, nghttp2_data_source *source, void *arg)
{
	struct http2 *c = arg;
	struct buf *frames = &c->server->frames.all;

	(void)session, (void)source;
	buf_append(frames, bytes_of(header, HTTP2_FRAME_HEADER_BYTES));
	http2_answer_write(find_http2_stream(c, frame->hd.stream_id), size);
	return frames->size >= HTTP2_WRITE_BYTES ? NGHTTP2_ERR_PAUSE : 0;
}

/* A reset tells the client that it need not send the rest of its request (RFC 9113 §8.1). But curl 7.88 loses an answer that
 * arrives together with one. So only gRPC gets it at once. */
static void end_early_answer(struct http2_stream *st)
{
	if (st->head.is_grpc) {
		http2_stream_reset(st, NGHTTP2_NO_ERROR);
	} else if (st->phase == HTTP2_SENDING_FINAL) {
		http2_stream_enter(st, HTTP2_ANSWER_SENT);
		st->answered = loop_now(st->conn->server->loop);
	}
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct http2 *c = arg;
	struct http2_stream *st;

	/* The ping is queued only after the GOAWAY has left, because it would overtake that frame. */
	if (frame->hd.type == NGHTTP2_GOAWAY && c->phase == HTTP2_DRAINING)
		http2_must(nghttp2_submit_ping(session, NGHTTP2_FLAG_NONE, drain_ping));
	if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
		return 0;
	http2_spend(c, -SENT_FRAME_REFUND);
	if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
	    (st = find_http2_stream(c, frame->hd.stream_id)) != NULL && !st->ended)
		end_early_answer(st);
	return 0;
}

/* Headers beyond the library's limit. The client must not wait for them. */
static int on_frame_dropped(nghttp2_session *session, const nghttp2_frame *frame, int error, void *arg)
{
	struct http2_stream *st = find_http2_stream(arg, frame->hd.stream_id);

	(void)session;
	if (st != NULL && error == NGHTTP2_ERR_FRAME_SIZE_ERROR)
		http2_stream_reset(st, NGHTTP2_INTERNAL_ERROR);
	return 0;
}

/* --- the session --- */

static nghttp2_session_callbacks *new_callbacks(void)
{
	nghttp2_session_callbacks *all;

	http2_must(nghttp2_session_callbacks_new(&all));
	nghttp2_session_callbacks_set_on_begin_frame_callback(all, on_frame_begun);
	nghttp2_session_callbacks_set_on_begin_headers_callback(all, on_headers_begun);
	nghttp2_session_callbacks_set_on_header_callback(all, on_field);
	nghttp2_session_callbacks_set_on_data_chunk_recv_callback(all, on_data);
	nghttp2_session_callbacks_set_on_frame_recv_callback(all, on_frame_received);
	nghttp2_session_callbacks_set_on_stream_close_callback(all, on_stream_closed);
	nghttp2_session_callbacks_set_send_data_callback(all, write_data_frame);
	nghttp2_session_callbacks_set_on_frame_send_callback(all, on_frame_sent);
	nghttp2_session_callbacks_set_on_frame_not_send_callback(all, on_frame_dropped);
	return all;
}

/* New in nghttp2 1.67. It is weak, because the library that runs may be newer or older than the headers. */
#pragma weak nghttp2_option_set_glitch_rate_limit
/* NOLINTNEXTLINE(readability-redundant-declaration): older headers lack it */
void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate);

static nghttp2_option *new_session_options(void)
{
	nghttp2_option *o;

	http2_must(nghttp2_option_new(&o));
	nghttp2_option_set_no_http_messaging(o, 1); /* see http2_head.h */
	nghttp2_option_set_no_auto_window_update(o, 1);
	nghttp2_option_set_no_auto_ping_ack(o, 1);
	nghttp2_option_set_no_closed_streams(o, 1);
	nghttp2_option_set_max_continuations(o, 8);
	/* The library allows 33 resets a second, but gRPC ends every watch with one. The budget limits them instead. */
	nghttp2_option_set_stream_reset_rate_limit(o, UINT32_MAX, UINT32_MAX);
	/* The budget also limits the frames that the library ignores, among them those that preview_frame() has disguised. */
	if (nghttp2_option_set_glitch_rate_limit != NULL)
		nghttp2_option_set_glitch_rate_limit(o, UINT32_MAX, UINT32_MAX);
	return o;
}

void http2_session_open(struct http2 *c)
{
	static const nghttp2_settings_entry settings[] = {
		{ NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, SERVER_STREAMS_MAX },
		{ NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTP2_STREAM_WINDOW },
		{ NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1 },
	};
	nghttp2_mem memory = { NULL, allocate_for_nghttp2, free_for_nghttp2, allocate_zeroed_for_nghttp2,
		reallocate_for_nghttp2 };
	nghttp2_session_callbacks *callbacks = new_callbacks();
	nghttp2_option *options = new_session_options();

	c->streams_max = SERVER_STREAMS_MAX;
	http2_must(nghttp2_session_server_new3(&c->session, callbacks, c, options, &memory));
	nghttp2_session_callbacks_del(callbacks);
	nghttp2_option_del(options);
	http2_must(nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, settings, countof(settings)));
	http2_must(
	    nghttp2_session_set_local_window_size(c->session, NGHTTP2_FLAG_NONE, 0, HTTP2_CONNECTION_WINDOW));
}

/* The limit never falls again: streams that are on their way would be refused. */
void http2_session_widen(struct http2 *c)
{
	nghttp2_settings_entry limit = { NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, 0 };

	if (c->endless + SERVER_STREAMS_MAX / 2 <= c->streams_max || c->phase != HTTP2_OPEN)
		return;
	limit.value = c->streams_max = (uint32_t)c->endless + SERVER_STREAMS_MAX;
	http2_must(nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, &limit, 1));
}
