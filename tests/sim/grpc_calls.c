#include "tests/sim/grpc_calls.h"

#include <assert.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/text/text.h"
#include "tests/sim/http_workers.h"
#include "tests/sim/universe.h"
#include "worker/api/etcd/rpc/transport.h"
#include "worker/http_worker/role.h"

static const struct event_kind wire_kind;
static const struct service etcd_service = { .grpc = &etcd };

static bool has_input(const struct sim_call *c)
{
	return c->given && !c->held && (c->input.size > 0 || c->half_closed != c->end_told);
}

static void wake_call(struct sim_call *c)
{
	struct universe *u = c->universe;
	bool stalls = c->exchange.endless && !u->healed && random_below(&c->dice, 100) == 0;

	if (c->due)
		return;
	c->due = true;
	universe_add(u, dice_span_skewed(&c->dice, span_us(20), span_ms(stalls ? 3000 : 2)), &wire_kind,
	    NOBODY, (uint64_t)(c - u->calls->list), 0, NULL);
}

/* ---- the exchange, as the HTTP worker sees it ---- */

static void read_status(struct sim_call *c, struct bytes lines)
{
	struct header h;
	uint64_t code;

	while (header_next(&lines, &h))
		if (text_is(h.name, "grpc-status") && text_number(h.value, &code))
			c->code = (enum grpc_code)code;
		else if (text_is(h.name, "grpc-message"))
			buf_append(&c->why, h.value);
}

static bool add_piece(struct exchange *x, struct bytes piece)
{
	struct sim_call *c = (struct sim_call *)x;

	assert(c->given);
	buf_append(&c->unsent, piece);
	wake_call(c);
	return true;
}

static void finish_exchange(struct exchange *x, struct bytes trailers)
{
	struct sim_call *c = (struct sim_call *)x;

	assert(c->given);
	c->given = false;
	read_status(c, trailers);
	wake_call(c);
}

static void answer_exchange(struct exchange *x, const struct response *r)
{
	add_piece(x, r->body);
	read_status((struct sim_call *)x, buf_bytes(&r->head));
	finish_exchange(x, buf_bytes(&r->trailers));
}

static bool begin_exchange(struct exchange *x, const struct response *r)
{
	(void)r;
	return ((struct sim_call *)x)->given;
}

static void break_exchange(struct exchange *x)
{
	struct sim_call *c = (struct sim_call *)x;

	buf_clear(&c->unsent);
	buf_clear(&c->received);
	finish_exchange(x, bytes_text("grpc-status: 14\r\ngrpc-message: the connection is lost\r\n"));
}

static void hold_exchange(struct exchange *x, bool held)
{
	((struct sim_call *)x)->held = held;
	wake_call((struct sim_call *)x);
}

static size_t unsent_of_exchange(const struct exchange *x)
{
	return ((const struct sim_call *)x)->unsent.size;
}

static const struct exchange_ops sim_exchange_ops = { .answer = answer_exchange,
	.begin = begin_exchange,
	.piece = add_piece,
	.finish = finish_exchange,
	.break_off = break_exchange,
	.hold = hold_exchange,
	.unsent = unsent_of_exchange };

/* ---- the wire ---- */

static size_t draw_piece(struct sim_call *c, size_t size)
{
	return size == 0 || random_below(&c->dice, 4) != 0 ? size : (size_t)dice_between(&c->dice, 1, size);
}

static void carry_bytes(struct sim_call *c, struct http *h)
{
	size_t size;

	if (has_input(c)) {
		size = draw_piece(c, c->input.size);
		c->end_told = c->half_closed && size == c->input.size;
		calls_input(c->exchange.tag, bytes_of(c->input.data, size), c->end_told);
		buf_consume(&c->input, size);
	}
	size = draw_piece(c, c->unsent.size);
	buf_append(&c->received, bytes_of(c->unsent.data, size));
	buf_consume(&c->unsent, size);
	if (c->given && size > 0)
		calls_flow(c->exchange.tag);
	calls_flush(h);
}

static void deliver_messages(struct universe *u, struct sim_call *c)
{
	while (c->node != NULL && c->received.size >= GRPC_PREFIX_BYTES) {
		struct blob *message;
		uint32_t size;

		memcpy(&size, c->received.data + 1, sizeof(size));
		size = be32toh(size);
		if (c->received.size - GRPC_PREFIX_BYTES < size)
			return;
		message = blob_new(bytes_of(c->received.data + GRPC_PREFIX_BYTES, size));
		buf_consume(&c->received, GRPC_PREFIX_BYTES + size);
		c->handlers->message(u, c, blob_bytes(message));
		blob_unref(message);
	}
}

static void on_wire(struct universe *u, const struct event *e)
{
	struct sim_call *c = &u->calls->list[e->a];
	const struct node *n = c->node;

	c->due = false;
	if (n == NULL)
		return;
	carry_bytes(c, c->http);
	deliver_messages(u, c);
	if (c->node != NULL && (c->unsent.size > 0 || has_input(c))) {
		wake_call(c);
	} else if (c->node != NULL && !c->given) {
		if (c->received.size > 0 || c->code == GRPC_UNKNOWN)
			universe_fail(
			    u, "n%d ends a call inside a message, or without a status", n->number + 1);
		if (c->code != GRPC_OK)
			story_tell(u, n->number, "ends a call with %s: %s", grpc_code_name(c->code),
			    buf_text(&c->why));
		c->node = NULL;
		memory_allotment_release(&c->exchange.allotment);
		c->handlers->end(u, c, c->code, buf_text(&c->why));
	}
}

static const struct event_kind wire_kind = { "gRPC", on_wire };

/* ---- the client ---- */

struct node *grpc_calls_choose(struct sim_call *c)
{
	struct universe *u = c->universe;
	struct node *n = &u->nodes[random_below(&c->dice, (uint64_t)u->plan.nodes)];

	if (model_last(&u->model)->level < FEATURE_LEVEL_ETCD || users_await_admin(u) ||
	    sim_http_of(n) == NULL)
		return NULL;
	return !u->healed || laws_member(u, n) ? n : NULL;
}

static void frame_message(struct buf *to, const ProtobufCMessage *message)
{
	uint32_t size = htobe32((uint32_t)protobuf_c_message_get_packed_size(message));

	buf_extend(to, 1);
	buf_append(to, bytes_of(&size, sizeof(size)));
	proto_pack(to, message);
}

static void add_metadata(struct request *q, const char *name, const char *value)
{
	q->headers[q->header_count++] = (struct header){ bytes_text(name), bytes_text(value) };
}

void sim_call_begin(
    struct sim_call *c, struct node *n, const char *path, bool needs_leader, const ProtobufCMessage *request)
{
	const struct dialect *const dialects[] = { &etcd, NULL };
	struct request q = { .method = METHOD_POST, .path = bytes_text(path) };
	struct match m = route_find(dialects, DIALECTS_ALL, q.method, q.path);
	bool streamed = match_has(&m, ROUTE_STREAM);
	char timeout[16];

	assert(c->node == NULL);
	c->exchange = (struct exchange){
		.ops = &sim_exchange_ops, .service = &etcd_service, .streamed = streamed, .version = HTTP_2
	};
	c->node = n;
	c->http = sim_http_of(n);
	c->given = true;
	c->held = c->end_told = false;
	c->half_closed = streamed && request != NULL;
	c->code = GRPC_UNKNOWN;
	c->input.size = c->unsent.size = c->received.size = c->why.size = 0;
	add_metadata(&q, "content-type", "application/grpc");
	if (needs_leader)
		add_metadata(&q, "hasleader", "true");
	if (request != NULL && !c->universe->healed && random_below(&c->dice, 2) == 0) {
		snprintf(timeout, sizeof(timeout), "%um", (unsigned)dice_skewed(&c->dice, 20, 20000));
		add_metadata(&q, "grpc-timeout", timeout);
	}
	if (request != NULL)
		frame_message(&c->input, request);
	if (!streamed) {
		q.body = buf_bytes(&c->input);
		buf_clear(&c->input);
	}
	operation_clear(&c->http->operation);
	calls_begin(c->http, &c->exchange, &m, &q, 0);
	wake_call(c);
}

void sim_call_send(struct sim_call *c, const ProtobufCMessage *message)
{
	frame_message(&c->input, message);
	wake_call(c);
}

void sim_call_cancel(struct sim_call *c)
{
	if (c->given)
		calls_drop(c->exchange.tag);
	c->given = false;
	c->node = NULL;
	memory_allotment_release(&c->exchange.allotment);
}

size_t grpc_calls_allotted(const struct node *n)
{
	const struct sim_calls *all = n->universe->calls;
	size_t allotted = 0;

	for (size_t i = 0; all != NULL && i < all->count; i++)
		allotted += all->list[i].node == n ? all->list[i].exchange.allotment.bytes : 0;
	return allotted;
}

void grpc_calls_on_loss(const struct node *n)
{
	struct sim_calls *all = n->universe->calls;

	for (struct sim_call *c = all->list; c < all->list + all->count; c++) {
		if (c->node != n || !c->given)
			continue;
		calls_drop(c->exchange.tag);
		break_exchange(&c->exchange);
	}
}

struct sim_call *grpc_calls_new(struct universe *u, const struct sim_call_handlers *handlers, size_t owner)
{
	struct sim_call *c;

	if (u->calls == NULL)
		u->calls = xcalloc(1, sizeof(*u->calls));
	assert(u->calls->count < SIM_CALLS_MAX);
	c = &u->calls->list[u->calls->count++];
	*c = (struct sim_call){ .universe = u, .handlers = handlers, .owner = owner };
	c->dice.state = (u->plan.seed ^ 0x67525043) * SIM_CALLS_MAX + u->calls->count;
	return c;
}

void grpc_calls_fini(struct universe *u)
{
	for (size_t i = 0; u->calls != NULL && i < u->calls->count; i++) {
		struct sim_call *c = &u->calls->list[i];

		buf_free(&c->input);
		buf_free(&c->unsent);
		buf_free(&c->received);
		buf_free(&c->why);
	}
	free(u->calls);
}
