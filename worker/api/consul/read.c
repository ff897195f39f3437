#include "worker/api/consul/read.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/text/text.h"
#include "worker/api/consul/blocking.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/listing.h"
#include "worker/api/consul/reply.h"
#include "worker/api/denial.h"

/* Marks keep the position from which a watch goes on under a new consensus worker. */
#define MARK_MS 30000
/* After a watch has failed, the next read waits for this long, or for so many times as long as the last one took. */
#define PAUSE_MS 200
#define PAUSE_READS 10
/* How often a list begins again because its revision was dropped between two pages. */
#define RESTARTS_MAX 3

enum read_stage { READ_READING, READ_WATCHING, READ_PAUSING };

/* A call has one flight at a time. A read of one key that does not block needs none of this. */
struct key_read {
	enum read_stage stage;
	enum read_level level;
	struct listing listing; /* its prefix is also the one key */
	struct instant until; /* of the wait */
	struct instant began, due; /* of the last read, and of the next one while it pauses */
	struct span took; /* the last read */
	uint64_t age_ms; /* of a list's first page */
	uint64_t watch; /* its flight */
	bool watch_is_open; /* that flight has had an answer, and is not over */
	unsigned restarts;
	bool polls; /* the client has no grant for the whole prefix, which a watch needs */
	bool has_changed; /* a watch has had an event, or may have missed one */
	uint8_t names[]; /* prefix and separator */
};

static bool is_list(const struct call *c)
{
	return c->note.consul.data == FORM_ENTRIES || c->note.consul.data == FORM_KEYS;
}

static bool is_wait_over(const struct call *c)
{
	const struct key_read *r = c->data;

	return c->note.consul.index == 0 || c->env->node.stopping || instant_passed(r->until, c->env->now(c));
}

/* --- flights --- */

static void ask_lookup(struct call *c, struct bytes key)
{
	operation_of_step(
	    c->env->operation, REQUEST_READ, &(struct kv_step){ .kind = STEP_LOOKUP, .key = key });
	c->env->ask(c, NULL);
}

static void ask_next_page(struct call *c)
{
	const struct key_read *r = c->data;

	operation_clear(c->env->operation);
	listing_ask(&r->listing, r->level, c->env->operation);
	c->env->ask(c, NULL);
}

static void begin_reading(struct call *c)
{
	struct key_read *r = c->data;

	if (r->watch_is_open)
		c->env->cancel(c, r->watch);
	r->watch_is_open = false;
	r->stage = READ_READING;
	r->began = c->env->now(c);
	listing_reset(&r->listing);
	if (is_list(c)) {
		ask_next_page(c);
		return;
	}
	operation_clear(c->env->operation);
	c->env->operation->level = r->level;
	ask_lookup(c, r->listing.prefix);
}

static void begin_watching(struct call *c, uint64_t revision)
{
	struct operation *op = c->env->operation;
	struct key_read *r = c->data;
	struct buf keys = { 0 };

	kv_keys_put(&keys,
	    &(struct kv_keys){ .scope = is_list(c) ? SCOPE_PREFIX : SCOPE_KEY, .key = r->listing.prefix });
	operation_clear(op);
	op->kind = REQUEST_WATCH;
	op->level = r->level;
	kv_watch_put(&op->txn, &(struct kv_watch){ .revision = revision,
				   .flags = WATCH_PUTS | WATCH_DELETES,
				   .progress_ms = MARK_MS,
				   .keys = buf_bytes(&keys) });
	buf_free(&keys);
	r->stage = READ_WATCHING;
	r->watch = c->env->ask(c, NULL);
}

static void begin_pausing(struct call *c)
{
	struct key_read *r = c->data;

	r->stage = READ_PAUSING;
	r->due =
	    instant_add(c->env->now(c), (struct span){ MAX(span_ms(PAUSE_MS).ns, r->took.ns * PAUSE_READS) });
}

/* A query that waits holds no answer. */
static void note_waiting(struct call *c)
{
	struct key_read *r = c->data;

	listing_reset(&r->listing);
	c->held = 0;
	c->waits = c->endless = true;
}

/* Decides about a read that is complete. Returns true if the call goes on, and false if the client gets what was read. */
static bool waits_for_change(struct call *c, uint64_t index, uint64_t revision)
{
	struct key_read *r = c->data;
	uint64_t asked = c->note.consul.index;
	/* Such an index may have risen by a write elsewhere (LISTING_INDEX_KEYS_MAX). The events since the client's index tell. */
	bool is_vague = r->listing.separator.size > 0 && index == revision && !r->has_changed;

	r->took = instant_between(r->began, c->env->now(c));
	/* The client may have its index from a node that is ahead of this one, and must not get a lower one. */
	if (is_wait_over(c) && r->level == LEVEL_STALE && revision < asked) {
		r->level = LEVEL_LINEARIZABLE;
		begin_reading(c);
		return true;
	}
	if (is_wait_over(c) || (index > asked && !is_vague))
		return false;
	note_waiting(c);
	if (r->polls)
		begin_pausing(c);
	else
		begin_watching(c, index > asked ? asked : revision);
	return true;
}

/* --- answers --- */

/* A restore raises the index of every key above its modify revision. But clients also use the index for `cas`, so only
 * those get the higher one who have seen more than the key has now. */
static uint64_t index_of_lookup(const struct kv_step_result *found, uint64_t asked)
{
	struct reader records = reader_of(found->records);
	struct kv_record record;

	return kv_record_get(&records, &record) && asked <= record.modify ? record.modify : found->count;
}

void consul_render_key(const struct answer *a, struct response *out)
{
	struct reader steps = reader_of(a->result.steps), records;
	struct kv_step_result found;
	struct kv_record record;

	kv_step_result_get(&steps, &found);
	consul_read_headers(a, index_of_lookup(&found, a->note->consul.index), out);
	records = reader_of(found.records);
	if (records.left == 0 || !kv_record_get(&records, &record)) {
		out->status = 404;
	} else if (a->note->consul.data == FORM_RAW) {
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
	/* Only the keys of the whole store are an empty list. */
	bool found = r->listing.count > 0 || (r->listing.keys_only && r->listing.prefix.size == 0);

	c->status = found ? 200 : 404;
	if (found) {
		c->out = r->listing.json;
		r->listing.json = (struct buf){ 0 };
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
	if (r->listing.filtered)
		response_header(out, "X-Consul-Results-Filtered-By-ACLs", "true");
	consul_read_headers(&(struct answer){ .age_ms = r->age_ms, .note = &c->note }, r->listing.index, out);
}

/* Returns false if it has answered that the list is too large. */
static bool has_room_for_list(struct call *c)
{
	const struct key_read *r = c->data;
	size_t size = c->held = r->listing.json.size;

	if (size > LISTING_BYTES_MAX)
		consul_fail(c->env->response, 413,
		    "the list is too large: it has more than %zu bytes; ask for a longer prefix",
		    LISTING_BYTES_MAX);
	else if (c->env->held - c->counted + size > c->env->held_max)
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

/* Consul leaves out the keys that the client may not read, even if that is all of them. No index tells when that changes. */
static void take_forbidden_list(struct call *c)
{
	struct key_read *r = c->data;

	listing_reset(&r->listing);
	if (!is_wait_over(c)) {
		note_waiting(c);
		r->stage = READ_PAUSING;
		r->due = r->until;
		return;
	}
	r->listing.index = c->env->node.revision;
	r->listing.filtered = true;
	buf_append_text(&r->listing.json, r->listing.pretty ? "[]\n" : "[]");
	finish_with_list(c);
}

static void take_list_page(struct call *c, const struct call_answer *given, const struct answer *a)
{
	struct key_read *r = c->data;
	bool complete;

	if (denial_is(a->error) && a->needs.size > 0) {
		take_forbidden_list(c);
	} else if (a->error == ERR_COMPACTED && r->restarts++ < RESTARTS_MAX) {
		begin_reading(c);
	} else if (a->error != ERR_OK) {
		finish_with_answer(c, given);
	} else {
		if (r->listing.revision == 0)
			r->age_ms = a->age_ms;
		complete = listing_take(&r->listing, &a->result);
		if (!has_room_for_list(c))
			return;
		if (!complete)
			ask_next_page(c);
		else if (!waits_for_change(c, r->listing.index, r->listing.revision))
			finish_with_list(c);
	}
}

static void take_lookup(struct call *c, const struct call_answer *given, const struct answer *a)
{
	struct reader steps = reader_of(a->result.steps);
	struct kv_step_result found;

	if (a->error != ERR_OK || !kv_step_result_get(&steps, &found) ||
	    !waits_for_change(c, index_of_lookup(&found, c->note.consul.index), a->result.revision))
		finish_with_answer(c, given);
}

/* Whatever has ended a watch, the next read either shows it to the client or makes up for it. */
static void take_watch_answer(struct call *c, const struct ipc_answer *a)
{
	struct reader piece = reader_of(a->result);
	struct key_read *r = c->data;
	struct kv_events events;

	r->watch_is_open = a->error == ERR_OK;
	if (a->error != ERR_OK) {
		r->has_changed = true;
		r->polls |= denial_is((enum err)a->error);
		begin_pausing(c);
	} else if (kv_events_get(&piece, &events) && events.events.size > 0) {
		r->has_changed = true;
		begin_reading(c);
	}
	if (r->stage != READ_READING && is_wait_over(c))
		begin_reading(c);
}

/* --- the call --- */

static void begin_key_read(struct call *c, const struct request *q)
{
	const struct operation *op = c->env->operation;
	struct key_read *r;

	(void)q;
	if (!is_list(c) && c->note.consul.index == 0) {
		ask_lookup(c, buf_bytes(&op->key));
		return;
	}
	r = c->data = xcalloc(1, sizeof(*r) + op->key.size + op->to.size);
	if (op->key.size > 0)
		memcpy(r->names, op->key.data, op->key.size);
	if (op->to.size > 0)
		memcpy(r->names + op->key.size, op->to.data, op->to.size);
	r->listing = (struct listing){ .prefix = bytes_of(r->names, op->key.size),
		.separator = bytes_of(r->names + op->key.size, op->to.size),
		.keys_only = c->note.consul.data == FORM_KEYS,
		.pretty = c->note.consul.pretty };
	r->level = op->level;
	r->until = consul_wait_until(c);
	begin_reading(c);
}

static void answer_key_read(struct call *c, const struct call_answer *given)
{
	struct buf why = { 0 };
	struct answer a;

	c->note.consul.leaderless = c->env->node.leaderless;
	if (c->data == NULL) {
		call_render(c, given);
		return;
	}
	if (given->kind == REQUEST_WATCH) {
		take_watch_answer(c, given->from);
		return;
	}
	a = dialect_decode(given->kind, given->from, &why);
	if (is_list(c))
		take_list_page(c, given, &a);
	else
		take_lookup(c, given, &a);
	buf_free(&why);
}

/* A watch that has not begun cannot be cancelled. Its first answer comes soon. */
static void tick_key_read(struct call *c)
{
	const struct key_read *r = c->data;

	if (r == NULL || r->stage == READ_READING || (r->stage == READ_WATCHING && !r->watch_is_open))
		return;
	if (is_wait_over(c) || (r->stage == READ_PAUSING && instant_passed(r->due, c->env->now(c))))
		begin_reading(c);
}

static void end_key_read(struct call *c)
{
	struct key_read *r = c->data;

	if (r != NULL)
		listing_reset(&r->listing);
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
