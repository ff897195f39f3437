#include "worker/api/etcd/locks/queue.h"

/* A slash, and a lease in hexadecimal. */
#define SUFFIX_BYTES_MAX 17

enum grpc_code queue_parse_name(struct bytes name, size_t key_bytes_max, struct buf *prefix, struct buf *why)
{
	if (name.size + SUFFIX_BYTES_MAX > key_bytes_max)
		return etcd_fail_with(why, GRPC_INVALID_ARGUMENT,
		    "the keys of this name have up to %zu bytes, the limit is %zu ([limits] key)",
		    name.size + SUFFIX_BYTES_MAX, key_bytes_max);
	buf_append(prefix, name);
	buf_append_text(prefix, "/");
	return GRPC_OK;
}

static void put_queue_step(
    struct buf *steps, struct bytes prefix, uint8_t flags, struct kv_selection selection)
{
	struct buf encoded = { 0 };

	selection.order = ORDER_CREATE;
	kv_selection_put(&encoded, &selection);
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_SELECT,
			       .key = prefix,
			       .value = buf_bytes(&encoded),
			       .limit = 1,
			       .flags = flags });
	buf_free(&encoded);
}

void queue_put_first_step(struct buf *steps, struct bytes prefix, uint8_t flags)
{
	put_queue_step(steps, prefix, flags, (struct kv_selection){ 0 });
}

void queue_put_predecessor_step(struct buf *steps, struct bytes prefix, uint64_t create)
{
	/* No key is created at revision 1, so the bound is never 0, which would be none. */
	put_queue_step(
	    steps, prefix, KV_KEYS_ONLY, (struct kv_selection){ .descending = 1, .create_most = create - 1 });
}

struct kv_record queue_next_record(struct reader *steps)
{
	struct kv_step_result step;
	struct kv_record record;
	struct reader records;

	if (!kv_step_result_get(steps, &step))
		return (struct kv_record){ 0 };
	records = reader_of(step.records);
	return kv_record_get(&records, &record) ? record : (struct kv_record){ 0 };
}

void queue_read_first(struct operation *op, struct bytes prefix)
{
	op->kind = REQUEST_READ;
	operation_begin_steps(op);
	queue_put_first_step(&op->txn, prefix, 0);
	operation_end(op);
}

enum grpc_code queue_fail_stuck(struct buf *why)
{
	return etcd_fail_with(why, GRPC_UNAVAILABLE, "this node is cut off; repeat the call on another");
}
