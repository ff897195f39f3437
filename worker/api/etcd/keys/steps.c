#include "worker/api/etcd/keys/steps.h"

static enum grpc_code check_etcd_key_size(struct operation *op, size_t size, size_t most)
{
	if (size <= most)
		return GRPC_OK;
	return etcd_fail_with(&op->why, GRPC_INVALID_ARGUMENT,
	    "a key has %zu bytes, the limit is %zu ([limits] key)", size, most);
}

/* Sets *to to the end of the interval. A `range_end` of one zero byte means that the interval has no end. */
static enum grpc_code parse_etcd_interval(
    struct operation *op, ProtobufCBinaryData key, ProtobufCBinaryData end, struct bytes *to)
{
	*to = bytes_of(end.data, end.len == 1 && end.data[0] == 0 ? 0 : end.len);
	if (key.len == 0)
		return etcd_fail(&op->why, ETCD_EMPTY_KEY);
	return check_etcd_key_size(op, key.len > end.len ? key.len : end.len, KV_KEY_BYTES_MAX);
}

enum grpc_code etcd_put_step(struct operation *op, const Etcd__PutRequest *q, struct kv_step *out)
{
	*out = (struct kv_step){
		.kind = STEP_PUT,
		.key = proto_bytes(q->key),
		.value = proto_bytes(q->value),
		.options =
		    (uint16_t)((q->ignore_value ? KV_KEEP_VALUE : 0) | (q->ignore_lease ? KV_KEEP_LEASE : 0)),
		.lease = (uint64_t)q->lease,
	};
	out->flags = (uint8_t)((q->prev_kv ? KV_PREVIOUS : 0) |
			       (out->options != 0 || q->lease != 0 ? KV_EXTENDED : 0));
	if (q->key.len == 0)
		return etcd_fail(&op->why, ETCD_EMPTY_KEY);
	if (q->ignore_value && q->value.len > 0)
		return etcd_fail(&op->why, ETCD_VALUE_PROVIDED);
	if (q->ignore_lease && q->lease != 0)
		return etcd_fail(&op->why, ETCD_LEASE_PROVIDED);
	if (q->value.len > op->limits->value_bytes)
		return etcd_fail(&op->why, ETCD_TOO_LARGE);
	return check_etcd_key_size(op, q->key.len, op->limits->key_bytes);
}

enum grpc_code etcd_delete_step(struct operation *op, const Etcd__DeleteRangeRequest *q, struct kv_step *out)
{
	bool one = q->range_end.len == 0;

	*out = (struct kv_step){
		.kind = one ? STEP_DELETE : STEP_DELETE_RANGE,
		.key = proto_bytes(q->key),
		.flags = (uint8_t)((q->prev_kv ? KV_PREVIOUS : 0) | (one ? 0 : KV_INTERVAL)),
	};
	return parse_etcd_interval(op, q->key, q->range_end, &out->to);
}

/* No revision is below a negative maximum. */
static void parse_revision_bounds(int64_t min, int64_t max, uint64_t *least, uint64_t *most)
{
	*least = max < 0 ? UINT64_MAX : min > 0 ? (uint64_t)min : 0;
	*most = max > 0 ? (uint64_t)max : 0;
}

static bool parse_selection(const Etcd__RangeRequest *q, struct kv_selection *out)
{
	static const uint8_t orders[] = {
		[ETCD__SORT_TARGET__BY_KEY] = ORDER_KEY,
		[ETCD__SORT_TARGET__BY_VERSION] = ORDER_VERSION,
		[ETCD__SORT_TARGET__BY_CREATE] = ORDER_CREATE,
		[ETCD__SORT_TARGET__BY_MOD] = ORDER_MODIFY,
		[ETCD__SORT_TARGET__BY_VALUE] = ORDER_VALUE,
	};

	if ((uint32_t)q->sort_target >= sizeof(orders) || (uint32_t)q->sort_order > ETCD__SORT_ORDER__DESCEND)
		return false;
	*out = (struct kv_selection){
		.order = orders[q->sort_target],
		.descending = q->sort_order == ETCD__SORT_ORDER__DESCEND,
		.count_only = q->count_only != 0,
	};
	parse_revision_bounds(
	    q->min_create_revision, q->max_create_revision, &out->create_least, &out->create_most);
	parse_revision_bounds(
	    q->min_mod_revision, q->max_mod_revision, &out->modify_least, &out->modify_most);
	return true;
}

enum grpc_code etcd_range_step(
    struct operation *op, const Etcd__RangeRequest *q, struct kv_step *out, struct kv_selection *selection)
{
	enum grpc_code code;

	*out = (struct kv_step){ .kind = STEP_GET, .key = proto_bytes(q->key) };
	*selection = (struct kv_selection){ 0 };
	if ((code = parse_etcd_interval(op, q->key, q->range_end, &out->to)) != GRPC_OK)
		return code;
	if (!parse_selection(q, selection))
		return etcd_fail(&op->why, ETCD_INVALID_SORT);
	if (q->revision > 0) {
		out->flags = KV_REVISION;
		out->revision = (uint64_t)q->revision;
	}
	/* A STEP_GET may answer at a compacted revision, which etcd refuses. */
	if (q->revision <= 0 && q->range_end.len == 0 && !q->keys_only && !q->count_only &&
	    !kv_selection_filters(selection))
		return GRPC_OK;
	out->kind = STEP_SELECT;
	out->flags |= q->keys_only ? KV_KEYS_ONLY : 0;
	/* A key of the greatest length is read as a prefix: no other key begins with it, and its successor would be too long. */
	if (q->range_end.len == 0 && q->key.len == KV_KEY_BYTES_MAX)
		return GRPC_OK;
	out->flags |= KV_INTERVAL;
	if (q->range_end.len == 0) {
		buf_clear(&op->to);
		buf_append(&op->to, out->key);
		buf_extend(&op->to, 1);
		out->to = buf_bytes(&op->to);
	}
	return GRPC_OK;
}

/* An operand of another target counts as 0, or as empty. */
static int64_t parse_operand(const Etcd__Compare *q, struct kv_guard *g)
{
	switch (q->target) {
	case ETCD__TARGET__VERSION:
		g->target = TARGET_VERSION;
		return q->operand_case == ETCD__COMPARE__OPERAND_VERSION ? q->version : 0;
	case ETCD__TARGET__CREATE:
		g->target = TARGET_CREATE;
		return q->operand_case == ETCD__COMPARE__OPERAND_CREATE_REVISION ? q->create_revision : 0;
	case ETCD__TARGET__MOD:
		g->target = TARGET_MODIFY;
		return q->operand_case == ETCD__COMPARE__OPERAND_MOD_REVISION ? q->mod_revision : 0;
	case ETCD__TARGET__LEASE:
		g->target = TARGET_LEASE;
		return q->operand_case == ETCD__COMPARE__OPERAND_LEASE ? q->lease : 0;
	default:
		g->target = TARGET_VALUE;
		if (q->operand_case == ETCD__COMPARE__OPERAND_VALUE)
			g->value = proto_bytes(q->value);
		return 0;
	}
}

enum grpc_code etcd_compare_guard(struct operation *op, const Etcd__Compare *q, struct kv_guard *out)
{
	static const uint8_t relations[] = {
		[ETCD__RELATION__EQUAL] = RELATION_EQUAL,
		[ETCD__RELATION__GREATER] = RELATION_GREATER,
		[ETCD__RELATION__LESS] = RELATION_LESS,
		[ETCD__RELATION__NOT_EQUAL] = RELATION_UNEQUAL,
	};
	int64_t operand;

	*out = (struct kv_guard){ .kind = GUARD_COMPARE,
		.key = proto_bytes(q->key),
		.scope = q->range_end.len == 0 ? SCOPE_KEY : SCOPE_INTERVAL };
	if ((uint32_t)q->result >= sizeof(relations) || (uint32_t)q->target > ETCD__TARGET__LEASE)
		return etcd_fail_with(
		    &op->why, GRPC_INVALID_ARGUMENT, "a compare has an unknown result or target");
	out->relation = relations[q->result];
	operand = parse_operand(q, out);
	out->number = (uint64_t)operand;
	if (operand < 0 && out->target == TARGET_LEASE) {
		/* Equality needs no sign, and so no feature level. */
		if (out->relation == RELATION_LESS || out->relation == RELATION_GREATER)
			out->target = TARGET_SIGNED_LEASE;
	} else if (operand < 0) {
		/* The other numbers are all above a negative operand. So the compare always holds, or never. */
		out->number =
		    out->relation == RELATION_GREATER || out->relation == RELATION_UNEQUAL ? UINT64_MAX : 0;
		out->relation = RELATION_LESS;
	}
	if (out->value.size > (size_t)KV_VALUE_BYTES_MAX && out->value.size > op->limits->value_bytes)
		return etcd_fail(&op->why, ETCD_TOO_LARGE);
	return parse_etcd_interval(op, q->key, q->range_end, &out->to);
}
