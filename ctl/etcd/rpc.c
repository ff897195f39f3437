#include "ctl/etcd/rpc.h"

#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "common/text/text.h"
#include "common/text/url.h"
#include "common/wire.h"
#include "config.h"
#include "ctl/io/output.h"

#define WINDOW_BYTES (4 << 20)
#define READ_BYTES (64 * 1024)
/* What a call may receive while its caller waits for another one. Only small responses are awaited together. */
#define UNREAD_BYTES_MAX ((size_t)1 << 20)
#define WHY_BYTES_MAX 1000

struct rpc_channel {
	const struct endpoint *endpoint;
	struct connection *connection;
	nghttp2_session *session;
	LIST_HEAD(, rpc) calls; /* those that have not ended */
	struct rpc *awaited;
	bool greeted; /* the server has sent a frame */
	struct buf out;
};

struct rpc {
	LIST_ENTRY(rpc) in_channel;
	struct rpc_channel *channel; /* NULL: it has ended */
	int32_t id;
	bool stream;
	struct buf request; /* what is not sent yet */
	struct pieces pieces;
	uint64_t responses;
	struct instant last_received;
	bool has_status;
	uint64_t status;
	struct buf why;
};

/* --- the end of a call --- */

static void detach_rpc(struct rpc *r)
{
	if (r->channel == NULL)
		return;
	LIST_REMOVE(r, in_channel);
	nghttp2_session_set_stream_user_data(r->channel->session, r->id, NULL);
	r->channel = NULL;
}

static void cancel_rpc(struct rpc *r)
{
	if (r->channel != NULL)
		nghttp2_submit_rst_stream(r->channel->session, NGHTTP2_FLAG_NONE, r->id, NGHTTP2_CANCEL);
	detach_rpc(r);
}

static void fail_rpc(struct rpc *r, enum rpc_code code, const char *why)
{
	cancel_rpc(r);
	r->has_status = true;
	r->status = code;
	buf_clear(&r->why);
	buf_append_text(&r->why, why);
}

static void fail_rpc_channel(struct rpc_channel *c, const char *why)
{
	bool maybe_tls = !c->greeted && c->endpoint->kind == ENDPOINT_PLAIN;

	for (struct rpc *r = LIST_FIRST(&c->calls), *next; r != NULL; r = next) {
		next = LIST_NEXT(r, in_channel);
		fail_rpc(r, RPC_UNAVAILABLE, why);
		if (maybe_tls)
			buf_append_text(&r->why, "; is it etcd's client port, and does it need https://?");
	}
}

/* --- what nghttp2 reports --- */

static int on_rpc_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name_data,
    size_t name_size, const uint8_t *value_data, size_t value_size, uint8_t flags, void *arg)
{
	struct rpc *r = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
	struct bytes name = bytes_of(name_data, name_size),
		     value = bytes_of(value_data, MIN(value_size, WHY_BYTES_MAX));

	(void)flags, (void)arg;
	if (r == NULL)
		return 0;
	if (text_is(name, ":status") && !text_is(value, "200")) {
		fail_rpc(r, RPC_UNAVAILABLE, "it does not speak gRPC: HTTP ");
		buf_append(&r->why, value);
	} else if (text_is(name, "grpc-status")) {
		r->has_status = text_number(value, &r->status);
	} else if (text_is(name, "grpc-message")) {
		buf_clear(&r->why);
		text_percent_decode(value, false, &r->why);
	}
	return 0;
}

static int on_rpc_data(
    nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t size, void *arg)
{
	struct rpc *r = nghttp2_session_get_stream_user_data(session, id);
	const struct rpc_channel *c = arg;

	(void)flags;
	if (r == NULL)
		return 0;
	pieces_add(&r->pieces, bytes_of(data, size));
	r->last_received = clock_now();
	if (r != c->awaited && r->pieces.in.size > UNREAD_BYTES_MAX)
		fail_rpc(r, RPC_DATA_LOSS, "its response is too large");
	return 0;
}

static int on_rpc_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	(void)session, (void)frame;
	((struct rpc_channel *)arg)->greeted = true;
	return 0;
}

static int on_rpc_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg)
{
	struct rpc *r = nghttp2_session_get_stream_user_data(session, id);

	(void)arg;
	if (r == NULL)
		return 0;
	detach_rpc(r);
	if (!r->has_status) {
		fail_rpc(r, RPC_UNAVAILABLE, "the call was aborted: ");
		buf_append_text(&r->why, nghttp2_http2_strerror(error));
	}
	return 0;
}

static ssize_t on_rpc_request_wanted(nghttp2_session *session, int32_t id, uint8_t *to, size_t room,
    uint32_t *flags, nghttp2_data_source *source, void *arg)
{
	struct rpc *r = nghttp2_session_get_stream_user_data(session, id);
	size_t size;

	(void)source, (void)arg;
	if (r == NULL)
		return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
	size = MIN(room, r->request.size);
	memcpy(to, r->request.data, size);
	buf_consume(&r->request, size);
	if (r->request.size == 0)
		*flags |= NGHTTP2_DATA_FLAG_EOF | (r->stream ? NGHTTP2_DATA_FLAG_NO_END_STREAM : 0);
	return (ssize_t)size;
}

/* --- the channel --- */

static void start_rpc_session(struct rpc_channel *c)
{
	const nghttp2_settings_entry settings[] = { { NGHTTP2_SETTINGS_ENABLE_PUSH, 0 },
		{ NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES } };
	nghttp2_session_callbacks *callbacks;

	if (nghttp2_session_callbacks_new(&callbacks) != 0)
		quit(EXIT_FAILED, "cannot start nghttp2");
	nghttp2_session_callbacks_set_on_header_callback(callbacks, on_rpc_header);
	nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_rpc_data);
	nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_rpc_frame);
	nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_rpc_close);
	if (nghttp2_session_client_new(&c->session, callbacks, c) != 0 ||
	    nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, settings, 2) != 0 ||
	    nghttp2_session_set_local_window_size(c->session, NGHTTP2_FLAG_NONE, 0, WINDOW_BYTES) != 0)
		quit(EXIT_FAILED, "cannot start nghttp2");
	nghttp2_session_callbacks_del(callbacks);
}

struct rpc_channel *rpc_channel_open(const struct endpoint *e, struct span limit, struct buf *why)
{
	struct connection *connection = connection_open(e, limit, why);
	struct rpc_channel *c;

	if (connection == NULL)
		return NULL;
	c = xcalloc(1, sizeof(*c));
	c->endpoint = e;
	c->connection = connection;
	start_rpc_session(c);
	return c;
}

void rpc_channel_close(struct rpc_channel *c)
{
	if (c == NULL)
		return;
	fail_rpc_channel(c, "the connection was abandoned");
	nghttp2_session_del(c->session);
	connection_close(c->connection);
	buf_free(&c->out);
	free(c);
}

/* Sends what is queued, and receives once. False if nothing has come by the deadline. */
static bool turn_rpc_channel(struct rpc_channel *c, struct instant deadline)
{
	uint8_t in[READ_BYTES];
	SCOPED_BUF why = { 0 }, unsent = { 0 };
	const uint8_t *frame;
	ssize_t size, used;
	bool sent;

	buf_clear(&c->out);
	while ((size = nghttp2_session_mem_send(c->session, &frame)) > 0)
		buf_append(&c->out, bytes_of(frame, (size_t)size));
	if (c->awaited->channel == NULL)
		return true;
	if (size < 0 || !nghttp2_session_want_read(c->session)) {
		fail_rpc_channel(c, "the connection was closed, or does not carry HTTP/2");
		return true;
	}
	/* After a failed write there may still be a better reason to read, such as an alert of TLS. */
	sent = connection_write(c->connection, buf_bytes(&c->out), &unsent);
	size = connection_read(c->connection, in, sizeof(in), sent ? deadline : clock_now(), &why);
	if (size > 0 && (used = nghttp2_session_mem_recv(c->session, in, (size_t)size)) < 0)
		buf_printf(&why, "it does not speak HTTP/2: %s", nghttp2_strerror((int)used));
	if (why.size > 0 || !sent)
		fail_rpc_channel(c, buf_text(why.size > 0 ? &why : &unsent));
	return size != 0 || !sent;
}

/* --- calls --- */

static nghttp2_nv make_rpc_header(const char *name, struct bytes value)
{
	return (nghttp2_nv){ (uint8_t *)name, (uint8_t *)value.data, strlen(name), value.size, 0 };
}

struct rpc *rpc_start(
    struct rpc_channel *c, const char *path, bool stream, struct bytes token, struct bytes request)
{
	const nghttp2_nv headers[] = {
		make_rpc_header(":method", bytes_text("POST")),
		make_rpc_header(":scheme", bytes_text(endpoint_scheme(c->endpoint))),
		make_rpc_header(":authority", c->endpoint->bare),
		make_rpc_header(":path", bytes_text(path)),
		make_rpc_header("content-type", bytes_text("application/grpc")),
		make_rpc_header("te", bytes_text("trailers")),
		make_rpc_header("user-agent", bytes_text("holdfastctl/" PACKAGE_VERSION)),
		/* A member without a leader refuses at once, instead of falling silent. */
		make_rpc_header("hasleader", bytes_text("true")),
		make_rpc_header("token", token),
	};
	const nghttp2_data_provider body = { .read_callback = on_rpc_request_wanted };
	size_t count = countof(headers) - (token.size == 0);
	struct rpc *r = xcalloc(1, sizeof(*r));

	r->stream = stream;
	wire_put_u8(&r->request, 0);
	wire_put_u32(&r->request, __builtin_bswap32((uint32_t)request.size));
	buf_append(&r->request, request);
	if ((r->id = nghttp2_submit_request(c->session, NULL, headers, count, &body, r)) < 0) {
		fail_rpc(r, RPC_UNAVAILABLE, nghttp2_strerror(r->id));
		return r;
	}
	r->channel = c;
	LIST_INSERT_HEAD(&c->calls, r, in_channel);
	return r;
}

void rpc_free(struct rpc *r)
{
	if (r == NULL)
		return;
	cancel_rpc(r);
	buf_free(&r->request);
	pieces_free(&r->pieces);
	buf_free(&r->why);
	free(r);
}

/* An answer that merely stops must not pass for a short one. */
static enum rpc_result conclude_rpc(struct rpc *r)
{
	if (r->status == RPC_OK && r->stream)
		fail_rpc(r, RPC_UNAVAILABLE, "the stream was closed");
	else if (r->status == RPC_OK && (r->responses != 1 || !pieces_are_done(&r->pieces)))
		fail_rpc(r, RPC_INTERNAL, "its response is not exactly one complete message");
	return RPC_ENDED;
}

enum rpc_result rpc_read(struct rpc *r, struct span silence, struct piece *out)
{
	enum pieces_result result;

	r->last_received = clock_now();
	while ((result = pieces_next(&r->pieces, out)) == PIECES_INCOMPLETE) {
		struct instant deadline = instant_add(r->last_received, silence), before = r->last_received;

		if (r->channel == NULL)
			return conclude_rpc(r);
		r->channel->awaited = r;
		/* Pings must not keep a call alive. */
		if (!turn_rpc_channel(r->channel, deadline) ||
		    (r->channel != NULL && r->last_received.ns == before.ns &&
			instant_passed(deadline, clock_now())))
			return RPC_SILENT;
	}
	if (result == PIECES_READ) {
		r->responses += out->last;
		return RPC_PIECE;
	}
	fail_rpc(r, RPC_DATA_LOSS,
	    result == PIECES_TOO_LARGE ? "it has a record of more than 12 MiB" : "its response is malformed");
	return RPC_ENDED;
}

uint64_t rpc_status(const struct rpc *r)
{
	return r->status;
}

const char *rpc_why(struct rpc *r)
{
	return buf_text(&r->why);
}
