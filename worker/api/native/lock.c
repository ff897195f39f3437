#include "common/text/quantity.h"
#include "common/text/url.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/life.h"
#include "worker/api/native/range.h"
#include "worker/api/native/result.h"

/* The routes under /v1/locks. */

#define HOUR_MS (60 * 60 * 1000)

/* --- requests --- */

static enum err take_lock_name(struct operation *op, struct bytes rest)
{
	if (!text_percent_decode(rest, false, &op->key))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "in the name a %% is not followed by two hexadecimal digits");
	return operation_check_lock(op, buf_bytes(&op->key), true);
}

/* Makes the operation of a step for the lock op->key. */
static enum err ask_about_lock(struct operation *op, enum request_kind kind, struct kv_step step)
{
	if (step.value.size > KV_LOCK_VALUE_BYTES_MAX)
		return operation_refuse(op, ERR_TOO_LARGE,
		    "the value has %zu bytes, the limit for a lock is %d", step.value.size,
		    KV_LOCK_VALUE_BYTES_MAX);
	step.key = buf_bytes(&op->key);
	step.flags = KV_EXTENDED;
	operation_of_step(op, kind, &step);
	return ERR_OK;
}

/* Zero is allowed, because a client may compute the time that it has left. */
static enum err take_lock_span(
    struct operation *op, json_t *body, const char *name, uint32_t most_ms, uint32_t *out)
{
	json_t *member = json_object_get(body, name);
	struct bytes text = field_text(member);
	uint64_t ms;

	if (member == NULL)
		return ERR_OK;
	if (!quantity_parse_ms(text, &ms) || ms > most_ms)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "%s must be a duration such as 500ms or 30s, from 0s to %uh", name, most_ms / HOUR_MS);
	*out = (uint32_t)ms;
	return ERR_OK;
}

/* The id of the lock's own lease, for a request with an Idempotency-Key. Every repetition names the same lease, and so gets the
 * same token or place. The first answer must not be replayed instead: by then another client may hold the lock. */
static uint64_t hash_lock_request(const struct operation *op, struct kv_step step)
{
	uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */
	struct buf all = { 0 };

	step.key = buf_bytes(&op->key);
	step.flags = KV_EXTENDED;
	wire_put_bytes(&all, op->credential);
	wire_put_bytes(&all, op->token);
	kv_step_put(&all, &step);
	for (size_t i = 0; i < all.size; i++)
		hash = (hash ^ all.data[i]) * UINT64_C(0x100000001b3);
	buf_free(&all);
	return hash;
}

static enum err take_lock_request(struct operation *op, json_t *body)
{
	struct kv_step step = { .kind = STEP_LOCK };
	struct buf value = { 0 };
	enum err e;

	if ((e = life_of_object(op, body, &step)) != ERR_OK ||
	    (e = take_lock_span(op, body, "wait", KV_LOCK_WAIT_MS_MAX, &op->wait_ms)) != ERR_OK ||
	    (e = take_lock_span(op, body, "delay", KV_LOCK_DELAY_MS_MAX, &step.delay_ms)) != ERR_OK)
		return e;
	if (step.ttl_ms == 0 && step.lease == 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "it needs a ttl or a lease, as in {\"ttl\":\"10s\"}");
	if ((e = field_optional(op, body, "value", &value)) == ERR_OK) {
		step.value = buf_bytes(&value);
		if (step.ttl_ms != 0)
			step.lease = (op->token.size > 0 ? hash_lock_request(op, step) : op->random) %
					 KV_LEASE_ID_MAX +
				     1;
		e = ask_about_lock(op, REQUEST_LOCK, step);
	}
	buf_free(&value);
	return e;
}

enum err native_parse_lock(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e = take_lock_name(op, rest);

	if (e != ERR_OK)
		return e;
	return field_take_body(op, q->body, "ttl, lease, value, value64, wait, delay", take_lock_request);
}

enum err native_parse_get_lock(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_step step = { .kind = STEP_GET_LOCK };
	enum err e;

	(void)q;
	if ((e = take_lock_name(op, rest)) != ERR_OK || (e = life_of_query(op, &step)) != ERR_OK)
		return e;
	return ask_about_lock(op, REQUEST_READ, step);
}

enum err native_parse_list_locks(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_step step = { .kind = STEP_LIST_LOCKS,
		.key = buf_bytes(&op->key),
		.after = buf_bytes(&op->after),
		.limit = native_page_limit(&op->parameters.extent) };

	(void)q;
	(void)rest;
	operation_of_step(op, REQUEST_READ, &step);
	return ERR_OK;
}

static enum err ask_as_holder(struct operation *op, struct bytes rest, struct kv_step step)
{
	enum err e = take_lock_name(op, rest);

	if (e != ERR_OK)
		return e;
	if ((step.number = op->parameters.token) == 0)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "the parameter token is missing; POST takes the lock, and answers with it");
	return ask_about_lock(op, REQUEST_WRITE, step);
}

enum err native_parse_proclaim(const struct request *q, struct bytes rest, struct operation *op)
{
	return ask_as_holder(op, rest, (struct kv_step){ .kind = STEP_PROCLAIM, .value = q->body });
}

enum err native_parse_unlock(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	return ask_as_holder(op, rest, (struct kv_step){ .kind = STEP_UNLOCK });
}

/* --- answers --- */

static bool take_lock_result(const struct answer *a, struct kv_step_result *step, struct kv_lock *lock)
{
	bool good = native_first_step(a, step);
	struct reader r = reader_of(step->records);

	return kv_lock_get(&r, lock) && good;
}

static void put_lock_line(struct buf *to, const struct kv_lock *lock)
{
	native_put_number(to, ",\"waiters\":", lock->waiters);
	if (lock->place != 0)
		native_put_number(to, ",\"place\":", lock->place);
	buf_append_text(to, lock->delayed != 0 ? ",\"delayed\":true" : ",\"delayed\":false");
}

/* For the state machine this outcome is no error. */
static void render_held(const struct answer *a, const struct kv_lock *lock, struct response *out)
{
	buf_printf(&out->own, "{\"error\":\"%s\",\"code\":\"%s\",\"applied\":\"no\"", err_text(ERR_HELD),
	    err_name(ERR_HELD));
	/* Not named "token": a script that ignores the status would take it for its own, and pass every fence. */
	if (lock->token != 0) {
		native_put_number(&out->own, ",\"holder_token\":", lock->token);
		buf_append_text(&out->own, ",");
		native_put_bytes(&out->own, "value", lock->value);
	}
	put_lock_line(&out->own, lock);
	buf_append_text(&out->own, "}");
	response_header(out, "Holdfast-Applied", "no");
	native_finish_json(a, err_http(ERR_HELD), out);
}

void native_render_lock(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	struct kv_lock lock;
	bool good = take_lock_result(a, &step, &lock);

	if (good && step.holds == 0) {
		render_held(a, &lock, out);
		return;
	}
	native_put_number(&out->own, "{\"token\":", lock.token);
	native_put_lease_id(&out->own, ",\"lease\":", lock.lease);
	native_end_body(a, good, out);
}

/* Whoever reports the error does not know what an earlier consensus worker has done with the request. */
void native_lock_error(const struct answer *a, struct response *out)
{
	struct answer told = *a;

	if (a->note->orphaned)
		told.applied = APPLIED_UNKNOWN;
	native_error(&told, out);
}

void native_render_lock_state(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	struct kv_lock lock;
	bool good = take_lock_result(a, &step, &lock);

	native_begin_body(out, a->result.revision);
	buf_append_text(&out->own, lock.token != 0 ? "\"held\":true" : "\"held\":false");
	if (lock.token != 0)
		native_put_holder(&out->own, lock.token, lock.lease, lock.value);
	put_lock_line(&out->own, &lock);
	native_end_body(a, good, out);
}

void native_render_list_locks(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	struct kv_record lock = { 0 };

	native_begin_body(out, a->result.revision);
	buf_append_text(&out->own, "\"locks\":[");
	for (uint64_t i = 0; i < step.count && kv_record_get(&records, &lock); i++) {
		buf_append_text(&out->own, i == 0 ? "{" : ",{");
		native_put_bytes(&out->own, "lock", lock.key);
		native_put_holder(&out->own, lock.create, lock.lease, lock.value);
		native_put_number(&out->own, ",\"waiters\":", wire_get_u32(&records));
		buf_append_text(&out->own, "}");
	}
	native_end_page(&out->own, step.more != 0, lock.key);
	if (step.partial)
		buf_append_text(&out->own, ",\"partial\":true");
	native_end_body(a, good && reader_done(&records), out);
}

void native_render_unlock(const struct answer *a, struct response *out)
{
	native_begin_body(out, a->result.revision);
	buf_append_text(&out->own, "\"released\":true");
	native_end_body(a, true, out);
}
