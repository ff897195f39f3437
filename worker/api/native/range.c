#include "worker/api/native/range.h"

enum err native_range_scope(struct operation *op, bool prefix, bool interval, enum kv_scope *scope)
{
	if (prefix && interval)
		return operation_refuse(op, ERR_BAD_REQUEST, "give either prefix, or from and to");
	*scope = interval ? SCOPE_INTERVAL : SCOPE_PREFIX;
	return ERR_OK;
}

enum err native_range_check_order(struct operation *op)
{
	/* As an empty range, swapped ends would satisfy a compare that is meant to guard the keys between them. */
	if (op->to.size > 0 && bytes_compare(buf_bytes(&op->key), buf_bytes(&op->to)) > 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "from is above to; from is the low end, also with reverse");
	return ERR_OK;
}

uint32_t native_page_limit(const struct extent *extent)
{
	return extent->limit > 0 && extent->limit < KV_PAGE_KEYS_MAX ? (uint32_t)extent->limit
								     : KV_PAGE_KEYS_MAX;
}

static struct kv_step make_step(
    enum kv_step_kind kind, const struct operation *op, const struct shape *shape, enum kv_scope scope)
{
	return (struct kv_step){
		.kind = (uint8_t)kind,
		.key = buf_bytes(&op->key),
		.flags =
		    (uint8_t)((scope == SCOPE_INTERVAL ? KV_INTERVAL : 0) |
			      (shape->as_of != 0 ? KV_REVISION : 0) | (shape->previous ? KV_PREVIOUS : 0)),
		.to = buf_bytes(&op->to),
		.revision = shape->as_of,
	};
}

void native_add_get(struct buf *steps, const struct operation *op, const struct shape *shape)
{
	struct kv_step get = make_step(STEP_GET, op, shape, SCOPE_KEY);

	kv_step_put(steps, &get);
}

enum err native_add_list(
    struct buf *steps, struct operation *op, const struct shape *shape, const struct extent *extent)
{
	struct kv_step page =
	    make_step(shape->folders ? STEP_LIST_FOLDER : STEP_RANGE, op, shape, extent->scope);
	struct kv_step count = make_step(STEP_COUNT, op, shape, extent->scope);

	if (shape->folders && op->separator.size == 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "the separator is empty; give one such as /, or leave it out");
	if (shape->folders && extent->scope == SCOPE_INTERVAL)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "a separator goes with prefix, not with from and to; use after to begin further on");
	page.value = buf_bytes(&op->separator);
	page.after = buf_bytes(&op->after);
	page.limit = native_page_limit(extent);
	if (shape->keys_only)
		page.flags |= KV_KEYS_ONLY;
	if (extent->reverse)
		page.flags |= KV_REVERSE;
	kv_step_put(steps, &page);
	if (shape->count)
		kv_step_put(steps, &count);
	return ERR_OK;
}

enum err native_add_delete(
    struct buf *steps, struct operation *op, const struct shape *shape, const struct extent *extent)
{
	struct kv_step step =
	    make_step(extent->scope == SCOPE_KEY ? STEP_DELETE : STEP_DELETE_RANGE, op, shape, extent->scope);

	/* An unset variable in a script must not widen a delete to the first or the last key. */
	if (extent->scope == SCOPE_INTERVAL && (step.key.size == 0 || step.to.size == 0))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "a delete needs both from and to, and neither may be empty");
	/* Every feature level takes this many. The answer says if there are more. */
	step.limit =
	    extent->limit < KV_SMALL_DELETE_KEYS_MAX ? (uint32_t)extent->limit : KV_SMALL_DELETE_KEYS_MAX;
	kv_step_put(steps, &step);
	return ERR_OK;
}
