#include "worker/api/consul/read.h"

#include <stdlib.h>

#include "worker/api/consul/blocking.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/key_list.h"
#include "worker/api/consul/key_stream.h"
#include "worker/api/consul/reply.h"
#include "worker/api/denial.h"

/* How often a read begins again because its revision was dropped, or its grants have changed, before the first byte was sent. */
#define RESTARTS_MAX 3

/* The state of a list or a blocking query. A plain read of one key has none. It first finds its index, then it may wait for a higher
 * one, and then it sends the body. */
struct key_read {
	struct blocking_query query; /* the key of its step is the one key, or the prefix */
	struct key_list list;
	struct key_stream stream;
	bool sends; /* the stream has begun, and the query has no flight */
	struct instant began; /* when the last read began */
	uint64_t age_ms; /* of what it sends */
	unsigned restarts;
	bool has_changed; /* a watch has had an event, or may have missed one */
	/* Of the last read, while it waits: */
	uint64_t revision;
	bool filtered;
};

static bool is_list(const struct call *c)
{
	return c->note.variant == FORM_ENTRIES || c->note.variant == FORM_KEYS;
}

/* --- one key --- */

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
			response_header(out, "Content-Type", consul_type_of_raw(record.value));
	} else {
		buf_append_text(&out->own, "[");
		consul_put_entry(&out->own, &record);
		buf_append_text(&out->own, "]");
		consul_reply(a->note, 200, out);
	}
}

/* --- flights --- */

static void ask_next_page(struct call *c)
{
	struct key_read *r = c->data;

	operation_clear(c->env->operation);
	if (is_list(c))
		key_list_ask(&r->list, &r->query.pager, c->env->operation);
	else
		pager_ask(&r->query.pager, NULL, c->env->operation);
	blocking_ask(c, &r->query);
}

static void drop_list(struct call *c)
{
	struct key_read *r = c->data;

	key_stream_fini(&r->stream);
	r->sends = false;
	c->spared = 0;
	key_list_reset(c, &r->list);
	pager_rewind(&r->query.pager);
}

/* A query that may have to wait reads no values. After a restart it does, because a small list then needs no past. */
static void begin_reading(struct call *c)
{
	struct key_read *r = c->data;

	r->began = c->env->now(c);
	drop_list(c);
	r->list.collects = blocking_is_over(c, &r->query) || r->restarts > 0;
	ask_next_page(c);
}

static void begin_watching(struct call *c, uint64_t revision)
{
	struct key_read *r = c->data;
	struct blocking_query *b = &r->query;
	const struct kv_keys keys = { .scope = is_list(c) ? SCOPE_PREFIX : SCOPE_KEY,
		.key = b->pager.step.key };
	/* Otherwise the watch needs a grant for the whole prefix, so its events prove that the client still has one. */
	const uint8_t narrowing = r->filtered ? WATCH_READABLE : 0;

	long_poll_watch(c, &b->poll,
	    &(struct watch_target){ &keys, 1, WATCH_PUTS | WATCH_DELETES | WATCH_KEYS_ONLY | narrowing,
		b->pager.level, revision });
}

/* A query that waits holds no answer. */
static void note_waiting(struct call *c)
{
	struct key_read *r = c->data;

	r->filtered = r->list.filtered;
	r->restarts = 0;
	drop_list(c);
	blocking_wait(c, &r->query);
}

/* Decides about a read that has found its index. Returns true if the call goes on, and false if the client gets what was read. */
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
	r->revision = revision;
	r->query.poll.read_time = instant_between(r->began, c->env->now(c));
	begin_watching(c, index > asked ? asked : revision);
	return true;
}

/* --- the response --- */

static void begin_sending(struct call *c, const struct key_view *view)
{
	struct key_read *r = c->data;

	blocking_end_wait(c, &r->query);
	key_stream_init(c, &r->stream, &r->query.pager.step, view);
	r->sends = true;
	c->spared = view->revision;
	if (is_list(c))
		key_stream_prepend(c, &r->stream, &r->list.json, r->list.is_whole ? NULL : &r->list.after);
	key_list_reset(c, &r->list);
	key_stream_continue(c, &r->stream);
}

static void send_list(struct call *c)
{
	const struct key_read *r = c->data;

	begin_sending(
	    c, &(struct key_view){ r->query.pager.revision, r->list.index, r->list.filtered, NULL });
}

static void render_read_head(struct call *c, struct response *out)
{
	const struct key_read *r = c->data;

	response_clear(out);
	out->status = r->stream.found ? 200 : 404;
	if (r->stream.found && r->stream.content_type != NULL)
		response_header(out, "Content-Type", r->stream.content_type);
	if (r->stream.view.filtered)
		response_header(out, "X-Consul-Results-Filtered-By-ACLs", "true");
	consul_read_headers(
	    &(struct answer){ .age_ms = r->age_ms, .note = &c->note }, r->stream.view.index, out);
}

static void finish_with_answer(struct call *c, const struct call_answer *given)
{
	blocking_end_wait(c, &((struct key_read *)c->data)->query);
	consul_render_call(c, given);
}

/* --- answers --- */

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
	r->list = (struct key_list){ .index = c->env->node.revision, .filtered = true, .is_whole = true };
	send_list(c);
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
		if (key_list_add_page(c, &r->list, pager, &a->result)) {
			c->spared = pager->revision;
			ask_next_page(c);
		} else if (!waits_for_change(c, r->list.index, pager->revision)) {
			send_list(c);
		}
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

static void on_stream_page(struct call *c, const struct call_answer *given, const struct answer *a)
{
	struct key_read *r = c->data;
	bool is_outdated = a->error == ERR_OK || a->error == ERR_COMPACTED || denial_is(a->error);

	if (key_stream_receive(c, &r->stream, a))
		return;
	if (is_outdated && !c->begun && r->restarts++ < RESTARTS_MAX)
		begin_reading(c);
	else if (a->error != ERR_OK)
		finish_with_answer(c, given);
	else
		consul_fail_call(c, 500, "the grants have changed while the list was read; repeat it");
}

static void on_read_result(struct call *c, const struct call_answer *given)
{
	struct key_read *r = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	if (r->sends)
		on_stream_page(c, given, &a);
	else if (is_list(c))
		on_list_page(c, given, &a);
	else
		on_lookup(c, given, &a);
	buf_free(&why);
}

/*
 * A change after the query's read has happened while the client waited, so the state at its revision is a linearizable answer. That
 * revision is the new index, and the watch has judged the client's grants at it. So the query needs no further read of its own.
 */
static void on_watched_change(struct call *c, struct kv_events *events)
{
	struct key_read *r = c->data;
	uint64_t changed = 0;

	for (struct watch_event event; kv_events_next(events, &event);)
		changed = event.record.modify;
	r->has_changed = true;
	if (changed <= r->revision || changed <= c->note.wait_index) {
		begin_reading(c);
		return;
	}
	r->age_ms = 0;
	begin_sending(c, &(struct key_view){ changed, changed, r->filtered, c->note.list });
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
	blocking_init(c, &r->query, &step);
	begin_reading(c);
}

static void tick_key_read(struct call *c)
{
	struct key_read *r = c->data;

	if (r == NULL)
		return;
	blocking_give_way(c, &r->query);
	if (r->sends)
		key_stream_continue(c, &r->stream);
	else if (!r->query.poll.asked &&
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
		on_watched_change(c, &events);
		break;
	case LONG_POLL_NOTHING:
		r->has_changed |= r->query.poll.watch == 0;
		tick_key_read(c);
		break;
	}
}

static void end_key_read(struct call *c)
{
	struct key_read *r = c->data;

	if (r != NULL) {
		drop_list(c);
		pager_fini(&r->query.pager);
	}
	free(r);
}

const struct call_ops consul_read_call = {
	.begin = begin_key_read,
	.answer = answer_key_read,
	.flows = tick_key_read,
	.tick = tick_key_read,
	.stop = tick_key_read,
	.head = render_read_head,
	.end = end_key_read,
};
