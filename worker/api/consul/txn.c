#include "worker/api/consul/txn.h"

#include "worker/api/consul/decode.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"

#define OPERATIONS_MAX 128

/* A txn that is being parsed. Its steps go into the operation. */
struct txn_parser {
	struct decoder decoder;
	struct buf list, value;
	bool writes, lacks_key;
	const char *unserved; /* the kind of an operation that is not on keys */
	size_t longest_key, longest_value;
};

static void parse_key_operation(struct txn_parser *p, json_t *object)
{
	struct decoder *d = &p->decoder;
	struct consul_op o = { 0 };
	struct bytes verb = { NULL, 0 };

	d->fields = "KVTxnOp.KV";
	decode_string(d, object, "Verb", &verb);
	decode_string(d, object, "Key", &o.key);
	decode_bytes(d, object, "Value", &p->value);
	decode_unsigned(d, object, "Flags", &o.flags);
	decode_unsigned(d, object, "Index", &o.index);
	decode_string(d, object, "Session", &o.session);
	decode_tenant(d, object);
	o.verb = consul_verb_named(verb);
	o.value = buf_bytes(&p->value);
	p->writes |= consul_verb_writes(o.verb);
	p->lacks_key |= consul_op_lacks_key(&o);
	p->longest_key = o.key.size > p->longest_key ? o.key.size : p->longest_key;
	p->longest_value = o.value.size > p->longest_value ? o.value.size : p->longest_value;
	consul_put_step(&d->op->txn, &o, true);
	consul_txn_note(&p->list, verb, &o);
}

/* An operation of no known kind is left out, and does not count in OpIndex. */
static void parse_txn_operation(struct txn_parser *p, json_t *object)
{
	static const char *const others[] = { "Node", "Service", "Check" };
	json_t *on_key = decode_member(object, "KV");

	p->decoder.fields = "TxnOp";
	if (decode_container(&p->decoder, on_key, false, "KV", "api.KVTxnOp")) {
		parse_key_operation(p, on_key);
		return;
	}
	for (size_t i = 0; i < countof(others); i++) {
		json_t *other = decode_member(object, others[i]);

		if (other != NULL && !json_is_null(other))
			p->unserved = others[i];
	}
}

static enum err parse_txn_body(struct txn_parser *p, struct bytes body)
{
	struct decoder *d = &p->decoder;
	json_t *document = decode_body(d, body);
	size_t count = json_array_size(document);

	decode_container(d, document, true, NULL, "api.TxnOps");
	operation_begin_steps(d->op);
	for (size_t i = 0; i < count && d->error == ERR_OK; i++)
		if (decode_container(d, json_array_get(document, i), false, NULL, "api.TxnOp"))
			parse_txn_operation(p, json_array_get(document, i));
	operation_end(d->op);
	json_decref(document);
	if (d->error == ERR_OK && count > OPERATIONS_MAX)
		return consul_refuse(
		    d->op, 413, "Transaction contains too many operations (%zu > %d)", count, OPERATIONS_MAX);
	return d->error;
}

static enum err check_parsed_txn(
    const struct txn_parser *p, struct operation *op, const struct consul_query *query)
{
	enum err e;

	if (p->unserved != NULL)
		return consul_refuse(op, 501,
		    "Holdfast is a store for keys and has no catalog, so a transaction cannot have a %s "
		    "operation",
		    p->unserved);
	if ((!p->writes && (e = consul_parse_read_options(op, query)) != ERR_OK) ||
	    (e = consul_check_datacenter(op, query)) != ERR_OK ||
	    (e = operation_check_value(op, p->longest_value)) != ERR_OK)
		return e;
	if (p->longest_key > op->limits->key_bytes)
		return consul_refuse(op, 413,
		    "Key too large: it has %zu bytes, the limit is %zu ([limits] key)", p->longest_key,
		    op->limits->key_bytes);
	if (!p->lacks_key)
		return ERR_OK;
	op->note.variant = TXN_LACKS_KEY;
	op->note.stale = false; /* nothing is read, so the answer has no age */
	return ERR_BAD_REQUEST;
}

enum err consul_parse_txn(const struct request *q, struct bytes rest, struct operation *op)
{
	struct txn_parser p = { .decoder = { .op = op, .failed = "Failed to parse body" } };
	struct consul_query query;
	enum err e;

	(void)rest;
	if ((e = consul_parse_read_query(q, op, &query)) == ERR_OK &&
	    (e = consul_check_size(op, q->body.size, "txn_max_req_len")) == ERR_OK &&
	    (e = parse_txn_body(&p, q->body)) == ERR_OK) {
		op->kind = p.writes ? REQUEST_WRITE : REQUEST_READ;
		op->note.write = p.writes;
		op->patient = !p.writes;
		op->note.list = blob_new(buf_bytes(&p.list));
		if (!p.writes || (e = consul_check_separators(q, op)) == ERR_OK)
			e = check_parsed_txn(&p, op, &query);
	}
	buf_free(&p.list);
	buf_free(&p.value);
	return e;
}
