#include "worker/api/consul/read.h"

#include <stdlib.h>

#include "common/text/text.h"
#include "worker/api/consul/blocking.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/key_list.h"
#include "worker/api/consul/reply.h"
#include "worker/api/denial.h"

/* How often a list begins again because its revision was dropped between two pages. */
#define RESTARTS_MAX 3

/* The state of a list or a blocking query. A plain read of one key has none. */
struct key_read {
	struct blocking_query query; /* the key of its step is the one key, or the prefix */
	struct key_list list;
	struct instant began; /* when the last read began */
	uint64_t age_ms; /* of a list's first page */
	unsigned restarts;
	bool polls; /* the client has no grant for the whole prefix, which a watch needs */
	bool has_changed; /* a watch has had an event, or may have missed one */
};

static bool is_list(const struct call *c)
{
	return c->note.variant == FORM_ENTRIES || c->note.variant == FORM_KEYS;
}

/* --- flights --- */

static void ask_next_page(struct call *c)
{
	struct key_read *r = c->data;

	operation_clear(c->env->operation);
	if (is_list(c))
		key_list_ask(&r->query.pager, c->env->operation);
	else
		pager_ask(&r->query.pager, NULL, c->env->operation);
	long_poll_ask(c, &r->query.poll);
}

static void drop_list(struct call *c)
{
	struct key_read *r = c->data;

	key_list_reset(&r->list);
	pager_rewind(&r->query.pager);
	c->held = 0;
}

static void begin_reading(struct call *c)
{
	struct key_read *r = c->data;

	r->began = c->env->now(c);
	drop_list(c);
	ask_next_page(c);
}

static void begin_watching(struct call *c, uint64_t revision)
{
	struct blocking_query *b = &((struct key_read *)c->data)->query;
	const struct kv_keys keys = { .scope = is_list(c) ? SCOPE_PREFIX : SCOPE_KEY,
		.key = b->pager.step.key };

	long_poll_watch(c, &b->poll,
	    &(struct watch_target){ &keys, 1, WATCH_PUTS | WATCH_DELETES, b->pager.level, revision });
}

/* A query that waits holds no answer. */
static void note_waiting(struct call *c)
{
	drop_list(c);
	c->waits = c->endless = true;
}

/* Decides about a read that is complete. Returns true if the call goes on, and false if the client gets what was read. */
static bool waits_for_change(struct call *c, uint64_t index, uint64_t revision)
{
	struct key_read *r = c->data;
	uint64_t asked = c->note.wait_index;
	/* The index of large folders is the present revision (KEY_LIST_INDEX_KEYS_MAX), so a write elsewhere may have raised it. A
	 * watch from the client's index then shows whether the prefix has changed. */
	bool is_inexact =
	    r->query.pager.step.kind == STEP_LIST_FOLDER && index == revision && !r->has_changed;

	if (blocking_raise_level(c, &r->query, revision)) {
		begin_reading(c);
		return true;
	}
	if (blocking_is_over(c, &r->query) || (index > asked && !is_inexact))
		return false;
	note_waiting(c);
	r->query.poll.read_time = instant_between(r->began, c->env->now(c));
	if (r->polls)
		long_poll_pause(c, &r->query.poll);
	else
		begin_watching(c, index > asked ? asked : revision);
	return true;
}

/* --- answers --- */

/* A restore raises the index of every key above its modify revision. But clients also use the index for `cas`, so
 * a client gets the raised index only if its own is above the modify revision. */
static uint64_t index_of_lookup(const struct kv_step_result *found, uint64_t asked)
{
	struct reader records = reader_of(found->records);
	struct kv_record record;

	return kv_record_get(&records, &record) && asked <= record.modify ? record.modify
									  : found->last_change;
}

void consul_render_key(const struct answer *a, struct response *out)
{
	struct reader steps = reader_of(a->result.steps), records;
	struct kv_step_result found;
	struct kv_record record;

	kv_step_result_get(&steps, &found);
	consul_read_headers(a, index_of_lookup(&found, a->note->wait_index), out);
	records = reader_of(found.records);
	if (records.left == 0 || !kv_record_get(&records, &record)) {
		out->status = 404;
	} else if (a->note->variant == FORM_RAW) {
		out->status = 200;
		out->body = record.value;
		if (record.value.size > 0)
			response_header(out, "Content-Type",
			    text_is_plain(record.value) ? "text/plain; charset=utf-8"
							: "application/octet-stream");
	} else {
		buf_append_text(&out->own, "[");
		consul_put_entry(&out->own, &record);
		buf_append_text(&out->own, "]");
		consul_reply(a->note, 200, out);
	}
}

static void finish_with_answer(struct call *c, const struct call_answer *given)
{
	c->endless = false;
	call_render(c, given);
}

static void finish_with_list(struct call *c)
{
	struct key_read *r = c->data;
	/* An empty list is 404, except for the keys of the whole store. */
	bool found = r->list.count > 0 || (c->note.variant == FORM_KEYS && r->query.pager.step.key.size == 0);

	c->status = found ? 200 : 404;
	if (found) {
		c->out = r->list.json;
		r->list.json = (struct buf){ 0 };
	}
	c->held = 0;
	c->endless = false;
	c->state = CALL_FINISHED;
}

static void render_list_head(struct call *c, struct response *out)
{
	const struct key_read *r = c->data;

	response_clear(out);
	out->status = c->status;
	if (c->status == 200)
		response_header(out, "Content-Type", "application/json");
	if (r->list.filtered)
		response_header(out, "X-Consul-Results-Filtered-By-ACLs", "true");
	consul_read_headers(&(struct answer){ .age_ms = r->age_ms, .note = &c->note }, r->list.index, out);
}

/* If the list is too large, answers the call with an error and returns false. */
static bool has_room_for_list(struct call *c)
{
	const struct key_read *r = c->data;
	size_t size = c->held = r->list.json.size;

	if (size > KEY_LIST_BYTES_MAX)
		consul_fail(c->env->response, 413,
		    "the list is too large: it has more than %zu bytes; ask for a longer prefix",
		    KEY_LIST_BYTES_MAX);
	else if (size > call_room(c))
		consul_fail(c->env->response, 500,
		    "the lists that this HTTP worker is collecting would take more than %zu bytes; repeat it "
		    "later, "
		    "or ask for a longer prefix",
		    c->env->held_max);
	else
		return true;
	c->state = CALL_ANSWERED;
	return false;
}

/* Consul leaves out the keys that the client may not read, even if that is all of them. No index shows when the grants change,
 * so such a query waits for its whole time. */
static void on_forbidden_list(struct call *c)
{
	struct key_read *r = c->data;

	if (!blocking_is_over(c, &r->query)) {
		note_waiting(c);
		return;
	}
	drop_list(c);
	r->list.index = c->env->node.revision;
	r->list.filtered = true;
	buf_append_text(&r->list.json, r->list.pretty ? "[]\n" : "[]");
	finish_with_list(c);
}

static void on_list_page(struct call *c, const struct call_answer *given, const struct answer *a)
{
	struct key_read *r = c->data;
	struct pager *pager = &r->query.pager;

	if (denial_is(a->error) && a->needs.size > 0) {
		on_forbidden_list(c);
	} else if (pager_has_lost_revision(pager, a) && r->restarts++ < RESTARTS_MAX) {
		begin_reading(c);
	} else if (a->error != ERR_OK) {
		finish_with_answer(c, given);
	} else {
		if (pager->revision == 0)
			r->age_ms = a->age_ms;
		key_list_add_page(&r->list, pager, &a->result);
		if (!has_room_for_list(c))
			return;
		if (pager->page.more)
			ask_next_page(c);
		else if (!waits_for_change(c, r->list.index, pager->revision))
			finish_with_list(c);
	}
}

static void on_lookup(struct call *c, const struct call_answer *given, const struct answer *a)
{
	struct reader steps = reader_of(a->result.steps);
	struct kv_step_result found;

	if (a->error != ERR_OK || !kv_step_result_get(&steps, &found) ||
	    !waits_for_change(c, index_of_lookup(&found, c->note.wait_index), a->result.revision))
		finish_with_answer(c, given);
}

static void on_read_result(struct call *c, const struct call_answer *given)
{
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	if (is_list(c))
		on_list_page(c, given, &a);
	else
		on_lookup(c, given, &a);
	buf_free(&why);
}

/* --- the call --- */

static struct kv_step step_of_read(const struct call *c)
{
	const struct operation *op = c->env->operation;
	struct kv_step step = { .kind = STEP_LOOKUP, .key = buf_bytes(&op->key) };

	if (is_list(c)) {
		step.kind = op->to.size > 0 ? STEP_LIST_FOLDER : STEP_RANGE;
		step.value = buf_bytes(&op->to);
		step.flags = c->note.variant == FORM_KEYS ? KV_KEYS_ONLY : 0;
	}
	return step;
}

static void begin_key_read(struct call *c, const struct request *q)
{
	struct kv_step step = step_of_read(c);
	struct key_read *r;

	(void)q;
	if (!is_list(c) && c->note.wait_index == 0) {
		operation_of_step(c->env->operation, REQUEST_READ, &step);
		c->env->ask(c, NULL);
		return;
	}
	r = c->data = xcalloc(1, sizeof(*r));
	r->list.pretty = c->note.pretty;
	blocking_init(c, &r->query, &step);
	begin_reading(c);
}

static void tick_key_read(struct call *c)
{
	const struct key_read *r = c->data;

	if (r != NULL && !r->query.poll.asked &&
	    (blocking_is_over(c, &r->query) || long_poll_is_due(c, &r->query.poll)))
		begin_reading(c);
}

static void answer_key_read(struct call *c, const struct call_answer *given)
{
	struct key_read *r = c->data;
	struct kv_events events;

	c->note.leaderless = c->env->node.leaderless;
	if (r == NULL) {
		call_render(c, given);
		return;
	}
	switch (long_poll_receive(c, &r->query.poll, given, &events)) {
	case LONG_POLL_RESULT:
		on_read_result(c, given);
		break;
	case LONG_POLL_EVENTS:
		r->has_changed = true;
		begin_reading(c);
		break;
	case LONG_POLL_NOTHING:
		r->has_changed |= r->query.poll.watch == 0;
		r->polls |= denial_is((enum err)given->from->error);
		tick_key_read(c);
		break;
	}
}

static void end_key_read(struct call *c)
{
	struct key_read *r = c->data;

	if (r != NULL) {
		key_list_reset(&r->list);
		pager_fini(&r->query.pager);
	}
	free(r);
}

const struct call_ops consul_read_call = {
	.begin = begin_key_read,
	.answer = answer_key_read,
	.tick = tick_key_read,
	.stop = tick_key_read,
	.head = render_list_head,
	.end = end_key_read,
};
