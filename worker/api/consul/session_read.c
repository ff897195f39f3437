#include "common/text/url.h"
#include "worker/api/consul/session.h"

#include <stdlib.h>

#include "common/text/text.h"
#include "worker/api/consul/blocking.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"

/*
 * Reads one session or a list of them. Sessions are no keys, so no watch follows them. Instead the consensus worker tells the HTTP
 * worker each new index of sessions (struct call_node), and a query that waits reads again when that is above the client's.
 */
struct session_read {
	struct blocking_query query;
	/* Of the first page, so that a change between two pages ends the client's next wait. */
	uint64_t index;
	uint64_t age_ms;
	struct buf json; /* not sent yet */
	bool has_sessions;
	unsigned depth; /* of pretty JSON */
};

/* note.list is the name of the node whose sessions are wanted, or NULL. */
static enum err parse_sessions(const struct request *q, const struct bytes *node, struct operation *op)
{
	struct consul_query query;
	enum err e;

	if ((e = consul_parse_query(q, op, &query)) != ERR_OK ||
	    (e = consul_parse_read_options(op, &query)) != ERR_OK)
		return e;
	if (node != NULL) {
		text_percent_decode(*node, false, &op->key);
		if (op->key.size == 0)
			return consul_refuse(op, 400, "Missing node name");
		op->note.list = blob_new(buf_bytes(&op->key));
	}
	operation_of_step(
	    op, REQUEST_READ, &(struct kv_step){ .kind = STEP_LIST_SESSIONS, .flags = KV_EXTENDED });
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

/* Will the next read probably only show that the query must wait? A node that does not know its index has UINT64_MAX. */
static bool is_probe_of_sessions(const struct call *c, const struct blocking_query *b)
{
	uint64_t index = c->env->node.sessions_index;

	return b->pager.revision == 0 && !blocking_is_over(c, b) &&
	       (index <= c->note.wait_index || index == UINT64_MAX);
}

static void ask_for_sessions(struct call *c)
{
	struct session_read *r = c->data;

	if (r->query.pager.step.kind == STEP_LIST_SESSIONS)
		r->query.pager.step.limit = is_probe_of_sessions(c, &r->query) ? 1 : 0;
	operation_clear(c->env->operation);
	pager_ask(&r->query.pager, NULL, c->env->operation);
	blocking_ask(c, &r->query);
}

/* The operation of the parse function has one step. */
static void begin_session_read(struct call *c, const struct request *q)
{
	struct session_read *r = c->data = xcalloc(1, sizeof(*r));
	struct reader encoded = reader_of(buf_bytes(&c->env->operation->txn));
	struct kv_step step;
	struct kv_txn txn;

	(void)q;
	kv_txn_get(&encoded, &txn);
	encoded = reader_of(txn.steps);
	kv_step_get(&encoded, &step);
	blocking_init(c, &r->query, &step);
	ask_for_sessions(c);
}

/* Decides about a first page. Returns true if the call goes on, and false if the client gets what was read. */
static bool waits_for_sessions(struct call *c, const struct answer *a)
{
	struct session_read *r = c->data;
	uint64_t index = consul_first_step(a).sessions_index;

	r->index = index;
	r->age_ms = a->age_ms;
	if (blocking_raise_level(c, &r->query, index)) {
		ask_for_sessions(c);
		return true;
	}
	if (index > c->note.wait_index || blocking_is_over(c, &r->query))
		return false;
	blocking_wait(c, &r->query);
	/* A node that does not know its index of sessions makes the query poll, so every further read waits for a pause. */
	long_poll_pause(c, &r->query.poll);
	return true;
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

/* Short pages are sent together, so that a small list is either whole or an error. */
static void add_sessions_page(struct call *c, const struct answer *a)
{
	struct session_read *r = c->data;
	struct pager *pager = &r->query.pager;
	struct kv_session session;

	pager_receive(pager, &a->result);
	while (pager_next_session(pager, &session))
		if (is_of_wanted_node(&c->note, &session)) {
			buf_append_text(&r->json, r->has_sessions ? "," : "[");
			consul_put_session(&r->json, &session);
			r->has_sessions = true;
		}
	if (!pager->page.more) {
		buf_append_text(&r->json, r->has_sessions ? "]" : "[]");
		buf_append_text(&r->json, c->note.pretty ? "\n" : "");
		c->state = CALL_FINISHED;
	}
	if (!pager->page.more || r->json.size >= CONSUL_PIECE_BYTES) {
		consul_put_json(&c->out, buf_bytes(&r->json), c->note.pretty, &r->depth);
		buf_free(&r->json);
	}
	c->held = r->json.size;
	if (pager->page.more)
		ask_for_sessions(c);
}

static void render_sessions_head(struct call *c, struct response *out)
{
	const struct session_read *r = c->data;

	response_clear(out);
	out->status = 200;
	consul_read_headers(&(struct answer){ .age_ms = r->age_ms, .note = &c->note }, r->index, out);
	response_header(out, "Content-Type", "application/json");
}

static void answer_session_read(struct call *c, const struct call_answer *given)
{
	struct session_read *r = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);
	bool is_first_page = a.error == ERR_OK && r->query.pager.revision == 0;

	long_poll_receive(c, &r->query.poll, given, &(struct kv_events){ 0 });
	c->note.leaderless = c->env->node.leaderless;
	if (!is_first_page || !waits_for_sessions(c, &a)) {
		blocking_end_wait(c, &r->query);
		if (a.error == ERR_OK && r->query.pager.step.kind == STEP_LIST_SESSIONS)
			add_sessions_page(c, &a);
		else
			consul_render_call(c, given);
	}
	buf_free(&why);
}

/* A node that is cut off learns of no change. The read then reports that, as it does when a watch of keys has ended. */
static bool may_sessions_have_changed(const struct call *c, enum read_level level)
{
	const struct call_node *node = &c->env->node;

	return node->sessions_index > c->note.wait_index || (node->cut_off && level != LEVEL_STALE);
}

static void tick_session_read(struct call *c)
{
	struct blocking_query *b = &((struct session_read *)c->data)->query;

	blocking_give_way(c, b);
	if ((!b->poll.asked && blocking_is_over(c, b)) ||
	    (long_poll_is_due(c, &b->poll) && may_sessions_have_changed(c, b->pager.level)))
		ask_for_sessions(c);
}

static void end_session_read(struct call *c)
{
	struct session_read *r = c->data;

	if (r != NULL) {
		pager_fini(&r->query.pager);
		buf_free(&r->json);
	}
	free(r);
}

const struct call_ops consul_session_read_call = {
	.begin = begin_session_read,
	.answer = answer_session_read,
	.tick = tick_session_read,
	.stop = tick_session_read,
	.head = render_sessions_head,
	.end = end_session_read,
};
