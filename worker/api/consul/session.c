#include "worker/api/consul/session.h"

#include <inttypes.h>

#include "common/text/url.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"
#include "worker/api/consul/uuid.h"

/* Makes the operation of this step, for the session in the path. note.list is its id. */
static enum err parse_on_session(
    const struct request *q, struct bytes rest, struct operation *op, struct kv_step step)
{
	struct consul_query query;
	enum err e;

	if ((e = consul_parse_query(q, op, &query)) != ERR_OK ||
	    (step.kind != STEP_REVOKE && (e = consul_parse_read_options(op, &query)) != ERR_OK))
		return e;
	text_percent_decode(rest, false, &op->key);
	if (op->key.size == 0)
		return consul_refuse(op, 400, "Missing session");
	if ((e = consul_check_datacenter(op, &query)) != ERR_OK)
		return e;
	op->note.list = blob_new(buf_bytes(&op->key));
	if (consul_put_uuid_mistake(&op->why, buf_bytes(&op->key))) {
		op->note.stale = false; /* nothing is read, so the answer has no age */
		return consul_refuse(op, 500, "%s", buf_text(&op->why));
	}
	step.flags = KV_EXTENDED;
	/* An id that names no session is looked up too, so that the caller's token is checked. A lease that is no session stands in for it. */
	if ((step.lease = consul_lease_of_uuid(buf_bytes(&op->key))) == 0)
		step.lease = KV_LEASE_ID_MAX;
	operation_of_step(op, step.kind == STEP_REVOKE ? REQUEST_WRITE : REQUEST_READ, &step);
	return ERR_OK;
}

enum err consul_parse_session_destroy(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_on_session(q, rest, op, (struct kv_step){ .kind = STEP_REVOKE, .options = KV_SESSION });
}

void consul_render_session_destroy(const struct answer *a, struct response *out)
{
	consul_reply_bool(a->note, true, out);
}

void consul_session_destroy_error(const struct answer *a, struct response *out)
{
	if (a->error == ERR_NO_LEASE)
		consul_render_session_destroy(a, out);
	else
		consul_error(a, out);
}

enum err consul_parse_session_renew(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_on_session(q, rest, op, (struct kv_step){ .kind = STEP_RENEW, .options = KV_SESSION });
}

void consul_session_renew_error(const struct answer *a, struct response *out)
{
	struct bytes id;

	if (a->error != ERR_NO_LEASE) {
		consul_error(a, out);
		return;
	}
	id = blob_bytes(a->note->list);
	consul_fail(out, 404, "Session id '%.*s' not found", (int)id.size, (const char *)id.data);
}

enum err consul_parse_session_info(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_on_session(q, rest, op, (struct kv_step){ .kind = STEP_GET_SESSION });
}

/* Consul finds a malformed id while it reads, so the refusal has the headers of a read. */
void consul_session_info_error(const struct answer *a, struct response *out)
{
	consul_error(a, out);
	if (a->note->refusal_status != 0 && a->note->list != NULL)
		consul_read_headers(a, 1, out);
}

/* Empty bytes stand for null. */
static void put_session_checks(struct buf *to, const char *before, struct bytes json)
{
	buf_append_text(to, before);
	buf_append(to, json.size > 0 ? json : bytes_text("null"));
}

void consul_put_session(struct buf *to, const struct kv_session *s)
{
	buf_append_text(to, "{\"ID\":\"");
	consul_put_uuid(to, s->lease);
	buf_append_text(to, "\",\"Name\":");
	consul_put_string(to, s->name);
	buf_append_text(to, ",\"Node\":");
	consul_put_string(to, s->node);
	buf_printf(to, ",\"LockDelay\":%" PRId64 ",\"Behavior\":\"%s\",\"TTL\":", (int64_t)s->lock_delay_ns,
	    s->detaches ? "release" : "delete");
	consul_put_string(to, s->ttl);
	put_session_checks(to, ",\"NodeChecks\":", s->node_checks);
	put_session_checks(to, ",\"ServiceChecks\":", s->service_checks);
	buf_printf(to, ",\"CreateIndex\":%" PRIu64 ",\"ModifyIndex\":%" PRIu64 "}", s->create, s->create);
}

struct kv_step_result consul_first_step(const struct answer *a)
{
	struct reader steps = reader_of(a->result.steps);
	struct kv_step_result first;

	kv_step_result_get(&steps, &first);
	return first;
}

void consul_render_session(const struct answer *a, struct response *out)
{
	struct kv_step_result step = consul_first_step(a);
	struct reader records = reader_of(step.records);
	struct kv_session session;

	buf_append_text(&out->own, "[");
	if (kv_session_get(&records, &session))
		consul_put_session(&out->own, &session);
	buf_append_text(&out->own, "]");
	if (step.kind == STEP_GET_SESSION)
		consul_read_headers(a, step.sessions_index, out);
	consul_reply(a->note, 200, out);
}
