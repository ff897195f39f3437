#include "worker/api/etcd/keys/results.h"

#define FIELD_RANGE_KVS 2
#define FIELD_DELETE_PREV_KVS 3

void etcd_put_range_record(struct buf *out, const struct kv_record *record)
{
	proto_put_key_value(out, FIELD_RANGE_KVS, record);
}

static Etcd__RangeResponse make_range_summary(Etcd__Header *header, uint64_t count, bool more)
{
	Etcd__RangeResponse part = ETCD__RANGE_RESPONSE__INIT;

	part.header = header;
	part.count = (int64_t)count;
	part.more = more;
	return part;
}

void etcd_put_range_summary(struct buf *out, Etcd__Header *header, uint64_t count, bool more)
{
	Etcd__RangeResponse part = make_range_summary(header, count, more);

	proto_pack(out, &part.base);
}

size_t etcd_range_summary_bytes(uint64_t count, bool more)
{
	Etcd__RangeResponse part = make_range_summary(NULL, count, more);

	return protobuf_c_message_get_packed_size(&part.base);
}

static void put_range_response(struct buf *out, Etcd__Header *header, const struct kv_step_result *step)
{
	struct kv_record record;

	/* The gateway keeps the order of the fields if it encodes in parts. */
	etcd_put_range_summary(out, header, 0, false);
	for (struct reader r = reader_of(step->records); r.left > 0 && kv_record_get(&r, &record);)
		etcd_put_range_record(out, &record);
	/* The `more` of a STEP_GET does not mean that records were left out. */
	etcd_put_range_summary(out, NULL, step->count, step->kind == STEP_SELECT && step->more);
}

static void put_put_response(struct buf *out, Etcd__Header *header, const struct kv_step_result *step)
{
	Etcd__PutResponse response = ETCD__PUT_RESPONSE__INIT;
	struct reader r = reader_of(step->records);
	struct kv_record record;
	Etcd__KeyValue previous;

	response.header = header;
	if (r.left > 0 && kv_record_get(&r, &record)) {
		previous = proto_key_value(&record);
		response.prev_kv = &previous;
	}
	proto_pack(out, &response.base);
}

static void put_delete_response(struct buf *out, Etcd__Header *header, const struct kv_step_result *step)
{
	Etcd__DeleteRangeResponse summary = ETCD__DELETE_RANGE_RESPONSE__INIT;
	struct kv_record record;

	summary.header = header;
	summary.deleted = (int64_t)step->count;
	proto_pack(out, &summary.base);
	for (struct reader r = reader_of(step->records); r.left > 0 && kv_record_get(&r, &record);)
		proto_put_key_value(out, FIELD_DELETE_PREV_KVS, &record);
}

static bool is_deletion(const struct kv_step_result *step)
{
	return step->kind == STEP_DELETE || step->kind == STEP_DELETE_RANGE;
}

void etcd_put_step_response(struct buf *out, Etcd__Header *header, const struct kv_step_result *step)
{
	if (step->kind == STEP_PUT)
		put_put_response(out, header, step);
	else if (is_deletion(step))
		put_delete_response(out, header, step);
	else
		put_range_response(out, header, step);
}

enum grpc_code etcd_render_step(struct unary_call *c, const struct answer *a)
{
	Etcd__Header header = unary_header(c, a->result.revision);
	struct kv_step_result step = unary_first_step(a);

	etcd_put_step_response(c->out, &header, &step);
	return GRPC_OK;
}

/* --- txns --- */

static struct kv_result nested_result_of(const struct kv_step_result *step)
{
	struct reader r = reader_of(step->records);
	struct kv_result result;

	kv_result_get(&r, &result);
	return result;
}

static bool has_changed_key(const struct kv_step_result *step)
{
	return step->kind == STEP_PUT || (is_deletion(step) && step->count > 0);
}

static bool has_made_revision(struct bytes steps)
{
	struct kv_step_result step;

	for (struct reader r = reader_of(steps); r.left > 0 && kv_step_result_get(&r, &step);)
		if (has_changed_key(&step) ||
		    (step.kind == STEP_TXN && has_made_revision(nested_result_of(&step).steps)))
			return true;
	return false;
}

static ProtobufCBinaryData *choose_response_field(Etcd__ResponseOp *op, const struct kv_step_result *step)
{
	if (step->kind == STEP_TXN)
		return &op->txn;
	if (step->kind == STEP_PUT)
		return &op->put;
	return is_deletion(step) ? &op->delete_range : &op->range;
}

/* As in etcd, the header of an operation has only a revision, and that of a nested txn is empty. The revision is the old one
 * until the first change; *seen follows that. */
static void put_txn_level(
    struct buf *out, Etcd__Header *header, const struct kv_result *result, uint64_t *seen)
{
	Etcd__TxnResponse summary = ETCD__TXN_RESPONSE__INIT;
	struct kv_step_result step;
	struct buf inner = { 0 };

	summary.header = header;
	summary.succeeded = result->error == ERR_OK && !result->otherwise;
	proto_pack(out, &summary.base);
	for (struct reader r = reader_of(result->steps); r.left > 0 && kv_step_result_get(&r, &step);) {
		Etcd__ResponseOp op = ETCD__RESPONSE_OP__INIT, *list = &op;
		Etcd__TxnResponse part = ETCD__TXN_RESPONSE__INIT;
		Etcd__Header own = ETCD__HEADER__INIT;

		buf_clear(&inner);
		if (step.kind == STEP_TXN) {
			struct kv_result nested = nested_result_of(&step);

			put_txn_level(&inner, &own, &nested, seen);
		} else {
			*seen = has_changed_key(&step) ? result->revision : *seen;
			own.revision = (int64_t)*seen;
			etcd_put_step_response(&inner, &own, &step);
		}
		*choose_response_field(&op, &step) = proto_data(buf_bytes(&inner));
		part.n_responses = 1;
		part.responses = &list;
		proto_pack(out, &part.base);
	}
	buf_free(&inner);
}

void etcd_put_txn_response(struct buf *out, Etcd__Header *header, const struct kv_result *result)
{
	uint64_t seen = result->revision - has_made_revision(result->steps);

	put_txn_level(out, header, result, &seen);
}
