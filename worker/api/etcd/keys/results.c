#include "worker/api/etcd/keys/results.h"

#include "common/varint.h"

enum { FIELD_RANGE_KVS = 2, FIELD_RANGE_MORE, FIELD_RANGE_COUNT };
enum { FIELD_PUT_PREV_KV = 2 };
enum { FIELD_DELETED = 2, FIELD_DELETE_PREV_KVS };
enum { FIELD_TXN_SUCCEEDED = 2, FIELD_TXN_RESPONSES };
enum { FIELD_OP_RANGE = 1, FIELD_OP_PUT, FIELD_OP_DELETE, FIELD_OP_TXN };

void etcd_put_range_record(struct buf *out, const struct kv_record *record)
{
	proto_put_key_value(out, FIELD_RANGE_KVS, record);
}

void etcd_put_range_summary(struct buf *out, uint64_t count, bool more)
{
	proto_put_integer(out, FIELD_RANGE_MORE, more);
	proto_put_integer(out, FIELD_RANGE_COUNT, (int64_t)count);
}

size_t etcd_range_summary_bytes(uint64_t count, bool more)
{
	return (more ? 1 + varint_bytes(more) : 0) + (count != 0 ? 1 + varint_bytes(count) : 0);
}

static void put_step_records(struct buf *out, unsigned number, const struct kv_step_result *step)
{
	struct kv_record record;

	for (struct reader r = reader_of(step->records); r.left > 0 && kv_record_get(&r, &record);)
		proto_put_key_value(out, number, &record);
}

static bool is_deletion(const struct kv_step_result *step)
{
	return step->kind == STEP_DELETE || step->kind == STEP_DELETE_RANGE;
}

/* The gateway keeps the order of the fields if it encodes in parts. */
void etcd_put_step_response(struct buf *out, Etcd__Header *header, const struct kv_step_result *step)
{
	proto_put_header(out, header);
	if (step->kind == STEP_PUT) {
		put_step_records(out, FIELD_PUT_PREV_KV, step);
	} else if (is_deletion(step)) {
		proto_put_integer(out, FIELD_DELETED, (int64_t)step->count);
		put_step_records(out, FIELD_DELETE_PREV_KVS, step);
	} else {
		put_step_records(out, FIELD_RANGE_KVS, step);
		/* The `more` of a STEP_GET does not mean that records were left out. */
		etcd_put_range_summary(out, step->count, step->kind == STEP_SELECT && step->more);
	}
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

static unsigned choose_response_field(const struct kv_step_result *step)
{
	if (step->kind == STEP_TXN)
		return FIELD_OP_TXN;
	if (step->kind == STEP_PUT)
		return FIELD_OP_PUT;
	return is_deletion(step) ? FIELD_OP_DELETE : FIELD_OP_RANGE;
}

/* As in etcd, the header of an operation has only a revision, and that of a nested txn is empty. The revision is the old one
 * until the first change; *seen follows that. */
static void put_txn_level(
    struct buf *out, Etcd__Header *header, const struct kv_result *result, uint64_t *seen)
{
	struct kv_step_result step;
	struct buf inner = { 0 };

	proto_put_header(out, header);
	proto_put_integer(out, FIELD_TXN_SUCCEEDED, result->error == ERR_OK && !result->otherwise);
	for (struct reader r = reader_of(result->steps); r.left > 0 && kv_step_result_get(&r, &step);) {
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
		proto_begin_field(out, FIELD_TXN_RESPONSES, proto_field_bytes(inner.size));
		proto_begin_field(out, choose_response_field(&step), inner.size);
		buf_append(out, buf_bytes(&inner));
	}
	buf_free(&inner);
}

void etcd_put_txn_response(struct buf *out, Etcd__Header *header, const struct kv_result *result)
{
	uint64_t seen = result->revision - has_made_revision(result->steps);

	put_txn_level(out, header, result, &seen);
}
