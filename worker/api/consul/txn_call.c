#include "worker/api/consul/txn.h"

#include <stdlib.h>

#include "worker/api/consul/json.h"
#include "worker/api/consul/reply.h"
#include "worker/api/pager.h"

/*
 * Runs a txn, and sends its results in pieces. If the trees of a txn that only reads are too large for one result, the txn runs again
 * with one key of each. The other keys then follow in pages, as of the revision of that result.
 */
struct txn_call {
	enum read_level level;
	bool cuts_trees;
	struct buf result; /* the steps; the next two fields borrow from it */
	struct txn_outcomes outcomes; /* those that have not been sent */
	struct reader records; /* likewise, of the last outcome */
	struct pager tree; /* the rest of the last outcome, while `tree.page.more` */
	uint64_t revision, age_ms;
	bool has_entries;
	unsigned depth; /* of pretty JSON */
};

static void begin_txn_call(struct call *c, const struct request *q)
{
	struct txn_call *t = c->data = xcalloc(1, sizeof(*t));

	(void)q;
	t->level = c->env->operation->level;
	c->env->ask(c, NULL);
}

/* Returns false if the txn has no tree. */
static bool ask_with_cut_trees(struct call *c, struct txn_call *t)
{
	struct txn_outcomes all = { .list = reader_of(blob_bytes(c->note.list)) };
	struct operation *op = c->env->operation;

	operation_clear(op);
	op->kind = REQUEST_READ;
	op->level = t->level;
	op->patient = true;
	operation_begin_steps(op);
	for (struct txn_outcome o; consul_next_outcome(&all, &o);) {
		o.op.limit = 1;
		t->cuts_trees |= o.op.verb == VERB_GET_TREE;
		consul_put_step(&op->txn, &o.op, true);
	}
	operation_end(op);
	if (t->cuts_trees)
		c->env->ask(c, NULL);
	return t->cuts_trees;
}

static void put_txn_entry(struct txn_call *t, struct buf *to, const struct kv_record *record)
{
	buf_append_text(to, t->has_entries ? ",{\"KV\":" : "{\"Results\":[{\"KV\":");
	consul_put_entry(to, record);
	buf_append_text(to, "}");
	t->has_entries = true;
}

static void begin_txn_outcome(struct txn_call *t, struct buf *to, const struct txn_outcome *o)
{
	t->records = reader_of(o->step.records);
	/* For an absent key, Consul repeats the operation's own fields. */
	if (o->op.verb == VERB_GET_OR_EMPTY && o->step.records.size == 0)
		put_txn_entry(t, to,
		    &(struct kv_record){ .key = o->op.key, .flags = o->op.flags, .modify = o->op.index });
	if (o->op.verb != VERB_GET_TREE || !o->step.more)
		return;
	t->records.left = 0;
	pager_fini(&t->tree);
	pager_init(&t->tree, &(struct kv_step){ .kind = STEP_RANGE, .key = o->op.key }, LEVEL_STALE);
	t->tree.revision = t->revision;
	t->tree.page.more = 1;
}

static void send_txn_json(struct call *c, struct txn_call *t, struct buf *json)
{
	consul_put_json(&c->out, buf_bytes(json), c->note.pretty, &t->depth);
	if (c->state == CALL_FINISHED && c->note.pretty)
		buf_append_text(&c->out, "\n");
	buf_free(json);
}

/* Sends `json`, which may be empty, with what follows it. */
static void send_txn_piece(struct call *c, struct txn_call *t, struct buf *json)
{
	struct kv_record record;
	struct txn_outcome o;

	while (c->state == CALL_OPEN && !t->tree.page.more && json->size < CONSUL_PIECE_BYTES)
		if (t->records.left > 0 && kv_record_get(&t->records, &record)) {
			put_txn_entry(t, json, &record);
		} else if (consul_next_outcome(&t->outcomes, &o)) {
			begin_txn_outcome(t, json, &o);
		} else {
			buf_append_text(
			    json, t->has_entries ? "],\"Errors\":null" : "{\"Results\":[],\"Errors\":null");
			consul_put_txn_end(json, &(struct answer){ .age_ms = t->age_ms, .note = &c->note });
			c->state = CALL_FINISHED;
		}
	send_txn_json(c, t, json);
	if (t->tree.page.more) {
		operation_clear(c->env->operation);
		pager_ask(&t->tree, NULL, c->env->operation);
		c->env->ask(c, NULL);
	} else {
		c->has_more = c->state == CALL_OPEN;
	}
}

static void on_txn_result(struct call *c, struct txn_call *t, const struct answer *a)
{
	buf_append(&t->result, a->result.steps);
	c->held = t->result.size;
	t->outcomes =
	    (struct txn_outcomes){ reader_of(blob_bytes(c->note.list)), reader_of(buf_bytes(&t->result)) };
	t->revision = a->result.revision;
	c->spared = t->cuts_trees ? t->revision : 0;
	t->age_ms = a->age_ms;
	send_txn_piece(c, t, &(struct buf){ 0 });
}

static void on_tree_page(struct call *c, struct txn_call *t, const struct answer *a)
{
	struct buf json = { 0 };

	pager_receive(&t->tree, &a->result);
	if (t->tree.page.partial) {
		consul_fail_call(c, 403, "Permission denied");
		return;
	}
	for (struct kv_record record; pager_next_key(&t->tree, &record);)
		put_txn_entry(t, &json, &record);
	send_txn_piece(c, t, &json);
}

static void answer_txn_call(struct call *c, const struct call_answer *given)
{
	struct txn_call *t = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);
	bool may_cut = a.result.error == ERR_TOO_LARGE && !c->note.write && !t->cuts_trees;

	if (a.error == ERR_OK && t->tree.page.more)
		on_tree_page(c, t, &a);
	else if (a.error == ERR_OK)
		on_txn_result(c, t, &a);
	else if (!may_cut || !ask_with_cut_trees(c, t))
		consul_render_call(c, given);
	buf_free(&why);
}

static void continue_txn_call(struct call *c)
{
	struct txn_call *t = c->data;

	if (!t->tree.page.more)
		send_txn_piece(c, t, &(struct buf){ 0 });
}

static void render_txn_head(struct call *c, struct response *out)
{
	const struct txn_call *t = c->data;

	response_clear(out);
	out->status = 200;
	if (!c->note.write)
		consul_read_headers(&(struct answer){ .age_ms = t->age_ms, .note = &c->note }, 0, out);
	response_header(out, "Content-Type", "application/json");
}

static void end_txn_call(struct call *c)
{
	struct txn_call *t = c->data;

	if (t != NULL) {
		buf_free(&t->result);
		pager_fini(&t->tree);
	}
	free(t);
}

const struct call_ops consul_txn_call = {
	.begin = begin_txn_call,
	.answer = answer_txn_call,
	.flows = continue_txn_call,
	.head = render_txn_head,
	.end = end_txn_call,
};
