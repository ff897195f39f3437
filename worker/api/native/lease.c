#include <string.h>

#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/life.h"
#include "worker/api/native/range.h"
#include "worker/api/native/result.h"

/* The routes under /v1/leases. */

/* --- requests --- */

static enum err take_lease_end(struct operation *op, json_t *end, struct kv_step *step)
{
	if (field_is(end, "detach"))
		step->options = KV_DETACH;
	else if (end != NULL && !field_is(end, "delete"))
		return operation_refuse(op, ERR_BAD_REQUEST, "end must be delete or detach");
	return ERR_OK;
}

static enum err take_grant(struct operation *op, json_t *body)
{
	struct kv_step step = { .kind = STEP_GRANT };
	enum err e;

	if ((e = life_of_object(op, body, &step)) != ERR_OK ||
	    (e = life_lease_field(op, body, "id", &step.lease)) != ERR_OK ||
	    (e = take_lease_end(op, json_object_get(body, "end"), &step)) != ERR_OK)
		return e;
	if (step.ttl_ms == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "it needs a ttl, as in {\"ttl\":\"30s\"}");
	operation_of_step(op, REQUEST_WRITE, &step);
	return ERR_OK;
}

enum err native_parse_grant(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	return field_take_body(op, q->body, "ttl, id, end", take_grant);
}

static enum err ask_about_lease(
    struct operation *op, enum request_kind kind, struct bytes id, struct kv_step step)
{
	enum err e = life_parse_lease(op, id, "the lease", &step.lease);

	if (bytes_has(id, '/'))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "to renew a lease, send POST /v1/leases/ID/renew");
	step.flags = KV_EXTENDED;
	if (e == ERR_OK)
		operation_of_step(op, kind, &step);
	return e;
}

enum err native_parse_renew(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	/* Repeating a renewal does no harm, but a replayed answer would promise time that the lease does not have. */
	op->token = (struct bytes){ 0 };
	return ask_about_lease(op, REQUEST_READ, rest, (struct kv_step){ .kind = STEP_RENEW });
}

enum err native_parse_get_lease(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_step step = { .kind = STEP_GET_LEASE,
		.after = buf_bytes(&op->after),
		.limit = native_page_limit(&op->parameters.extent) };

	(void)q;
	return ask_about_lease(op, REQUEST_READ, rest, step);
}

enum err native_parse_list_leases(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	return life_parse_list(op, STEP_LIST_LEASES);
}

enum err native_parse_revoke(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	return ask_about_lease(op, REQUEST_WRITE, rest, (struct kv_step){ .kind = STEP_REVOKE });
}

/* --- answers --- */

/* Appends the next lease as members of an object, and returns its id. */
static uint64_t put_json_lease(struct buf *to, struct reader *records, bool with_left)
{
	struct kv_lease lease;
	bool seconds;

	kv_lease_get(records, &lease);
	seconds = lease.ttl_ms % 1000 == 0;
	native_put_lease_id(to, "\"lease\":", lease.id);
	native_put_number(to, ",\"ttl\":\"", seconds ? lease.ttl_ms / 1000 : lease.ttl_ms);
	buf_append_text(to, seconds ? "s\"" : "ms\"");
	if (with_left) {
		native_put_number(to, ",\"left\":\"", lease.left_ms);
		buf_append_text(to, "ms\"");
	}
	if (lease.detaches != 0)
		buf_append_text(to, ",\"end\":\"detach\"");
	return lease.id;
}

/* Returns a reader of the step's records, which has failed if there is no step. */
static struct reader begin_lease_body(
    const struct answer *a, struct kv_step_result *step, struct response *out)
{
	bool good = native_first_step(a, step);
	struct reader records = reader_of(step->records);

	records.bad = !good;
	buf_append_text(&out->own, "{");
	return records;
}

static bool render_one_lease(const struct answer *a, bool with_left, struct response *out)
{
	struct kv_step_result step;
	struct reader records = begin_lease_body(a, &step, out);

	put_json_lease(&out->own, &records, with_left);
	native_end_body(a, reader_done(&records), out);
	return reader_done(&records);
}

void native_render_grant(const struct answer *a, struct response *out)
{
	if (render_one_lease(a, false, out))
		out->status = 201;
}

void native_render_renew(const struct answer *a, struct response *out)
{
	render_one_lease(a, true, out);
}

void native_render_get_lease(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	struct reader records = begin_lease_body(a, &step, out);
	struct kv_record record = { 0 };

	put_json_lease(&out->own, &records, true);
	buf_append_text(&out->own, ",\"keys\":[");
	for (uint64_t i = 0; i < step.count && kv_record_get(&records, &record); i++) {
		buf_append_text(&out->own, i == 0 ? "{" : ",{");
		native_put_bytes(&out->own, "key", record.key);
		buf_append_text(&out->own, "}");
	}
	native_end_page(&out->own, step.more != 0, record.key);
	native_end_body(a, reader_done(&records), out);
}

static void put_json_lease_details(struct buf *to, struct reader *records)
{
	struct kv_lease_details details;

	kv_lease_details_get(records, &details);
	if (details.owner.size > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "owner", details.owner);
	} else if (details.owned != 0) {
		buf_append_text(to, ",\"owner_deleted\":true");
	}
	if (details.shown != 0)
		native_put_number(to, ",\"key_count\":", details.keys);
	if (details.keys > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "key", details.first_key);
	}
}

void native_render_list_leases(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	struct reader records = begin_lease_body(a, &step, out);
	struct kv_lease left_out;
	uint64_t last = 0;

	buf_append_text(&out->own, "\"leases\":[");
	for (uint64_t i = 0; i < step.count && !records.bad; i++) {
		buf_append_text(&out->own, i == 0 ? "{" : ",{");
		last = put_json_lease(&out->own, &records, true);
		if (a->note->verbose)
			put_json_lease_details(&out->own, &records);
		buf_append_text(&out->own, "}");
	}
	if (records.left > 0 && kv_lease_get(&records, &left_out))
		last = left_out.id;
	if (step.more != 0)
		native_put_lease_id(&out->own, "],\"next\":", last);
	else
		buf_append_text(&out->own, "],\"next\":null");
	native_end_body(a, reader_done(&records), out);
}

void native_render_revoke(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	bool good = native_first_step(a, &step);

	native_begin_body(out, a->result.revision);
	native_put_number(&out->own, "\"keys\":", step.count);
	buf_append_text(&out->own, step.more != 0 ? ",\"more\":true" : ",\"more\":false");
	native_end_body(a, good, out);
}
