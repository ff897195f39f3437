#include "worker/api/consul/session.h"

#include <stdlib.h>

#include "common/text/text.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"

#define LIST_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* A list of sessions. While it blocks, it asks for pages of one session, only to learn the index. */
struct session_listing {
	struct consul_poll poll;
	bool blocks;
	/* Of the first page, so that a change between two pages ends the client's next wait. */
	uint64_t index;
	struct buf json;
};

static void put_sessions_page(struct operation *op, uint64_t after, bool blocks)
{
	operation_of_step(op, REQUEST_READ,
	    &(struct kv_step){
		.kind = STEP_LIST_SESSIONS, .flags = KV_EXTENDED, .lease = after, .limit = blocks ? 1 : 0 });
}

/* note.list is the name of the node whose sessions are wanted, or NULL. */
static enum err parse_sessions(const struct request *q, const struct bytes *node, struct operation *op)
{
	struct consul_query query;
	enum err e;

	if ((e = consul_take_query(q, op, &query)) != ERR_OK || (e = consul_take_read(op, &query)) != ERR_OK)
		return e;
	if (node != NULL) {
		text_percent_decode(*node, false, &op->key);
		if (op->key.size == 0)
			return consul_refuse(op, 400, "Missing node name");
		op->note.list = blob_new(buf_bytes(&op->key));
	}
	put_sessions_page(op, 0, op->note.consul.index != 0);
	return consul_check_datacenter(op, &query);
}

enum err consul_parse_session_list(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	return parse_sessions(q, NULL, op);
}

enum err consul_parse_session_node(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_sessions(q, &rest, op);
}

/* --- the call --- */

static void begin_session_list(struct call *c, const struct request *q)
{
	struct session_listing *l = c->data = xcalloc(1, sizeof(*l));

	(void)q;
	l->poll = consul_poll_begin(c);
	l->blocks = c->note.consul.index != 0;
	c->env->ask(c, NULL);
}

static void ask_for_sessions(struct call *c, struct session_listing *l, uint64_t after)
{
	operation_clear(c->env->operation);
	c->env->operation->level = l->poll.level;
	put_sessions_page(c->env->operation, after, l->blocks);
	c->env->ask(c, NULL);
}

static bool is_of_wanted_node(const struct note *note, const struct kv_session *s)
{
	struct bytes wanted;

	if (note->list == NULL)
		return true;
	wanted = blob_bytes(note->list);
	return wanted.size == s->node.size &&
	       strncasecmp((const char *)wanted.data, (const char *)s->node.data, wanted.size) == 0;
}

/* Returns the lease at which the page ends. */
static uint64_t take_sessions(const struct note *note, struct bytes page, struct buf *json)
{
	struct reader records = reader_of(page);
	struct kv_session s = { 0 };

	while (records.left > 0 && kv_session_get(&records, &s))
		if (s.create != 0 && is_of_wanted_node(note, &s)) {
			buf_append_text(json, json->size > 0 ? "," : "");
			consul_put_session(json, &s);
		}
	return s.lease;
}

static void take_sessions_page(struct call *c, struct session_listing *l, const struct answer *a)
{
	struct kv_step_result page = consul_first_step(a);
	uint64_t last = take_sessions(&c->note, page.records, &l->json);
	struct response *out = c->env->response;

	l->index = l->index != 0 ? l->index : page.count;
	c->held = l->json.size;
	if (page.more && l->json.size <= LIST_BYTES_MAX && c->env->held <= c->env->held_max) {
		ask_for_sessions(c, l, last);
		return;
	}
	c->state = CALL_ANSWERED;
	c->endless = false;
	if (page.more) {
		consul_fail(out, 500,
		    "the list of sessions needs more memory than is left for it; ask for those of one node");
		return;
	}
	response_clear(out);
	buf_append_text(&out->own, "[");
	buf_append(&out->own, buf_bytes(&l->json));
	buf_append_text(&out->own, "]");
	consul_read_headers(a, l->index, out);
	consul_reply(&c->note, 200, out);
}

static void answer_session_list(struct call *c, const struct call_answer *given)
{
	struct session_listing *l = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	a.note = &c->note;
	c->note.consul.leaderless = c->env->node.leaderless;
	if (a.error != ERR_OK) {
		c->endless = false;
		call_render(c, given);
	} else if (!l->blocks) {
		take_sessions_page(c, l, &a);
	} else if (!consul_poll_goes_on(c, &l->poll, consul_first_step(&a).count)) {
		l->blocks = false;
		ask_for_sessions(c, l, 0);
	}
	buf_free(&why);
}

static void tick_session_list(struct call *c)
{
	struct session_listing *l = c->data;

	if (consul_poll_take_turn(c, &l->poll))
		ask_for_sessions(c, l, 0);
}

static void end_session_list(struct call *c)
{
	struct session_listing *l = c->data;

	if (l != NULL)
		buf_free(&l->json);
	free(l);
}

const struct call_ops consul_session_list_call = {
	.begin = begin_session_list,
	.answer = answer_session_list,
	.tick = tick_session_list,
	.stop = tick_session_list,
	.end = end_session_list,
};
