#include <assert.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/random.h"
#include "tests/fuzz/common/client.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/http/http2/http2.h"
#include "worker/http/message/head.h"

/*
 * The frames that a client sends after its preface, cut anywhere. The handlers answer in every way, in an order that follows
 * from the input, while the server is paused, released and drained.
 *
 * A request that reaches a handler could have come over HTTP/1.1. Each exchange ends once, and no handler hears of it
 * afterwards. When the client has closed, the server holds nothing.
 */
#define BODY_MOST 4096
#define OPEN_MOST 64
#define TURNS_MOST 20000

struct open_exchange {
	struct exchange *x; /* NULL: the slot is free */
	bool begun, held, told_end, head_only;
};

static struct {
	struct fuzz_loop events;
	struct server *server;
	struct response response;
	struct random random;
	struct open_exchange open[OPEN_MOST];
	bool paused;
} world;

static bool one_in(uint64_t n)
{
	return random_below(&world.random, n) == 0;
}

static struct bytes some_bytes(void)
{
	static const uint8_t zeros[100000];

	return bytes_of(zeros, 1 + (size_t)random_below(&world.random, one_in(8) ? sizeof(zeros) : 100));
}

static const struct response *some_response(bool stream)
{
	struct response *r = &world.response;

	response_clear(r);
	r->status = 200;
	r->stream = stream;
	r->bare = one_in(2);
	if (!stream && one_in(2))
		r->body = some_bytes();
	if (!stream && one_in(2))
		header_put(&r->trailers, "grpc-status", bytes_text("0"));
	return r;
}

/* Returns false if the exchange is over. */
static bool act_on(struct open_exchange *o)
{
	if (o->x->streamed && one_in(4)) {
		o->held = !o->held;
		exchange_hold(o->x, o->held);
		return true;
	}
	if (!o->begun && (o->head_only || one_in(2))) {
		exchange_answer(o->x, some_response(false));
		return false;
	}
	if (!o->begun) {
		o->begun = true;
		o->x->endless = one_in(2);
		return exchange_begin(o->x, some_response(true));
	}
	if (!one_in(3))
		return exchange_piece(o->x, some_bytes());
	if (one_in(3))
		exchange_break(o->x);
	else
		exchange_finish_with(o->x, bytes_text(one_in(2) ? "grpc-status: 0\r\n" : ""));
	return false;
}

static void act_on_some(void)
{
	for (struct open_exchange *o = world.open; o < world.open + OPEN_MOST; o++)
		if (o->x != NULL && one_in(3) && !act_on(o))
			o->x = NULL;
}

/* --- the server's handlers --- */

static size_t on_body_max(void *arg, const struct exchange *x, const struct request *q, const char **option)
{
	(void)arg, (void)x, (void)q;
	*option = "[http] body_max";
	return BODY_MOST;
}

static bool on_passes(void *arg, const struct exchange *x, const struct request *q)
{
	(void)arg, (void)x;
	return q->method == METHOD_HEAD;
}

static bool on_streams(void *arg, const struct exchange *x, const struct request *q)
{
	(void)arg, (void)x;
	return q->method == METHOD_POST;
}

static void check_request(const struct request *q)
{
	assert(
	    q->path.size > 0 && q->path.data[0] == '/' && head_is_value(q->path) && head_is_value(q->query));
	assert(q->body.size <= BODY_MOST && request_header_count(q, "host") <= 1);
	assert(request_header(q, "transfer-encoding") == NULL);
	for (size_t i = 0; i < q->header_count; i++)
		assert(field_is_token(q->headers[i].name) && head_is_value(q->headers[i].value));
}

static void on_request(void *arg, struct exchange *x, const struct request *q)
{
	assert(!world.paused || on_passes(arg, x, q));
	for (x->tag = 0; x->tag < OPEN_MOST && world.open[x->tag].x != NULL;)
		x->tag++;
	if (x->tag == OPEN_MOST) {
		exchange_answer(x, some_response(false));
		return;
	}
	world.open[x->tag] = (struct open_exchange){ .x = x, .head_only = q->method == METHOD_HEAD };
	act_on_some();
	check_request(q); /* it stays valid during the call */
}

static void on_body(void *arg, uint64_t tag, struct bytes piece, bool last)
{
	struct open_exchange *o = &world.open[tag];

	(void)arg;
	assert(o->x != NULL && o->x->streamed && !o->held && !o->told_end && !world.paused &&
	       (piece.size > 0 || last));
	o->told_end = last;
	act_on_some();
}

static void on_gone(void *arg, uint64_t tag)
{
	(void)arg;
	assert(world.open[tag].x != NULL);
	world.open[tag].x = NULL;
	act_on_some();
}

static void on_flows(void *arg, uint64_t tag)
{
	(void)arg;
	assert(world.open[tag].x != NULL && world.open[tag].begun);
	act_on_some();
}

static void on_refuse(void *arg, const struct exchange *x, const struct request *q, enum err e,
    struct bytes why, struct response *out)
{
	(void)arg, (void)x, (void)q;
	out->status = err_http(e);
	out->body = why;
}

static void on_empty(void *arg)
{
	(void)arg;
}

static const struct server_handlers handlers = { on_body_max, on_passes, on_request, on_gone, on_flows,
	on_refuse, on_empty, on_streams, on_body, NULL, NULL };

/* --- the client --- */

static void disturb(void)
{
	act_on_some();
	if (one_in(8)) {
		world.paused = !world.paused;
		server_pause(world.server, world.paused);
	}
	if (one_in(100))
		server_drain(world.server);
	if (one_in(200))
		server_stop(world.server);
}

static void say(int fd, struct bytes what)
{
	size_t most = what.size / 8 + 4;

	for (int i = 0; i < TURNS_MOST && what.size > 0; i++) {
		size_t size = 1 + (size_t)random_below(&world.random, most);
		ssize_t sent = send(fd, what.data, size < what.size ? size : what.size, MSG_NOSIGNAL);

		if (sent > 0)
			what = bytes_of(what.data + sent, what.size - (size_t)sent);
		fuzz_loop_turn(&world.events);
		disturb();
		if (one_in(2) && !fuzz_drain(fd))
			return;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span calm = span_ms(600000);
	const struct server_options o = { 16, calm, calm, calm, 0, 256 * 1024, 0, NULL };
	int fds[2], made = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds);

	assert(made == 0);
	if (world.events.loop == NULL)
		world.events = fuzz_loop_new();
	world.random = (struct random){ fuzz_seed(bytes_of(data, size)) };
	world.paused = false;
	world.server = server_new(world.events.loop, &o, &handlers, NULL);
	server_take(world.server, fds[0], NULL);
	send(fds[1], HTTP2_PREFACE, sizeof(HTTP2_PREFACE) - 1, MSG_NOSIGNAL);
	say(fds[1], bytes_of(data, size));
	fuzz_loop_turn(&world.events);
	close(fds[1]);
	for (int i = 0; i < TURNS_MOST && server_connections(world.server) > 0; i++)
		fuzz_loop_turn(&world.events);
	assert(server_connections(world.server) == 0 && server_traffic(world.server).http2.streams == 0);
	assert(server_unsent(world.server) == 0 && server_backlog(world.server) == 0);
	for (size_t i = 0; i < OPEN_MOST; i++)
		assert(world.open[i].x == NULL);
	server_free(world.server);
	return 0;
}
