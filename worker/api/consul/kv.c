#include "common/text/url.h"
#include "worker/api/consul/consul.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/read.h"
#include "worker/api/consul/reply.h"
#include "worker/api/consul/verb.h"

/* The requests of /v1/kv, and the answers to its writes. Mistakes are found in Consul's order, so that a request with several gets
 * the same answer. */

/* Leaves the key in op->key. Consul checks the parameters of reads in writes too. */
static enum err parse_key_request(
    const struct request *q, struct bytes rest, struct operation *op, struct consul_query *query)
{
	enum err e = consul_parse_query(q, op, query);

	if (e != ERR_OK || (e = consul_parse_read_options(op, query)) != ERR_OK)
		return e;
	text_percent_decode(rest, false, &op->key); /* the whole path was checked */
	return op->key.size > 0 ? operation_check_key(op, buf_bytes(&op->key), true) : ERR_OK;
}

static enum err require_key_name(struct operation *op)
{
	return op->key.size > 0 ? ERR_OK : consul_refuse(op, 400, "Missing key name");
}

enum err consul_parse_get(const struct request *q, struct bytes rest, struct operation *op)
{
	struct consul_query query;
	enum err e = parse_key_request(q, rest, op, &query);

	if (e != ERR_OK)
		return e;
	op->kind = REQUEST_READ;
	if (op->note.wait_index != 0)
		op->note.list = blob_new(op->credential);
	if (consul_has(&query, CONSUL_KEYS)) {
		op->note.variant = FORM_KEYS;
		buf_append(&op->to,
		    query.values[consul_has(&query, CONSUL_SEPARATOR) ? CONSUL_SEPARATOR : CONSUL_SEPERATOR]);
		/* No key contains such a separator. */
		if (op->to.size > KV_KEY_BYTES_MAX)
			buf_clear(&op->to);
	} else if (consul_has(&query, CONSUL_RECURSE)) {
		op->note.variant = FORM_ENTRIES;
	} else {
		op->note.variant = consul_has(&query, CONSUL_RAW) ? FORM_RAW : FORM_ENTRY;
		e = require_key_name(op);
	}
	return e != ERR_OK ? e : consul_check_datacenter(op, &query);
}

static enum err make_write(struct operation *op, const struct consul_query *query, struct consul_op *o)
{
	o->key = buf_bytes(&op->key);
	op->kind = REQUEST_WRITE;
	op->level = LEVEL_LINEARIZABLE;
	operation_begin_steps(op);
	consul_put_step(&op->txn, o, false);
	operation_end(op);
	return consul_check_datacenter(op, query);
}

enum err consul_parse_put(const struct request *q, struct bytes rest, struct operation *op)
{
	const unsigned exclusive = 1U << CONSUL_CAS | 1U << CONSUL_ACQUIRE | 1U << CONSUL_RELEASE;
	struct consul_op o = { .verb = VERB_SET, .value = q->body };
	struct consul_query query;
	enum err e;

	if ((e = parse_key_request(q, rest, op, &query)) != ERR_OK || (e = require_key_name(op)) != ERR_OK ||
	    (e = consul_check_conflict(q, op, &query, exclusive)) != ERR_OK ||
	    (e = consul_parse_number(op, &query, CONSUL_FLAGS, &o.flags)) != ERR_OK ||
	    (e = consul_parse_number(op, &query, CONSUL_CAS, &o.index)) != ERR_OK ||
	    (e = consul_check_size(op, q->body.size, "kv_max_value_size")) != ERR_OK ||
	    (e = operation_check_value(op, q->body.size)) != ERR_OK)
		return e;
	if (consul_has(&query, CONSUL_CAS)) {
		o.verb = VERB_CAS;
	} else if ((query.seen & exclusive) != 0) {
		o.verb = consul_has(&query, CONSUL_ACQUIRE) ? VERB_LOCK : VERB_UNLOCK;
		o.session = query.values[o.verb == VERB_LOCK ? CONSUL_ACQUIRE : CONSUL_RELEASE];
		op->note.list = blob_new(o.session);
	}
	return make_write(op, &query, &o);
}

enum err consul_parse_delete(const struct request *q, struct bytes rest, struct operation *op)
{
	struct consul_op o = { .verb = VERB_DELETE_TREE };
	struct consul_query query;
	enum err e;

	if ((e = parse_key_request(q, rest, op, &query)) != ERR_OK ||
	    (e = consul_check_conflict(q, op, &query, 1U << CONSUL_RECURSE | 1U << CONSUL_CAS)) != ERR_OK)
		return e;
	op->patient = consul_has(&query, CONSUL_RECURSE);
	if (!consul_has(&query, CONSUL_RECURSE)) {
		o.verb = consul_has(&query, CONSUL_CAS) ? VERB_DELETE_CAS : VERB_DELETE;
		if ((e = require_key_name(op)) != ERR_OK ||
		    (e = consul_parse_number(op, &query, CONSUL_CAS, &o.index)) != ERR_OK)
			return e;
	}
	return make_write(op, &query, &o);
}

void consul_render_write(const struct answer *a, struct response *out)
{
	consul_reply_bool(a->note, true, out);
}

void consul_write_error(const struct answer *a, struct response *out)
{
	struct buf why = { 0 };

	if (a->error != ERR_CONFLICT || a->result.steps.size == 0) {
		consul_error(a, out);
	} else if (consul_first_verdict(&a->result) != VERDICT_NO_SESSION) {
		consul_reply_bool(a->note, false, out);
	} else {
		consul_put_session_error(&why, blob_bytes(a->note->list));
		consul_fail(out, 500, "%s", buf_text(&why));
		buf_free(&why);
	}
}
